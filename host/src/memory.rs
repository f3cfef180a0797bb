//! A [`Disk`] in the memory of this process, for `--in-memory`: syncs do nothing, and everything ends with the process.
//!
//! Files are sparse: only blocks that were written take memory, so preallocation is free. Paths are compared as they
//! are written; `..` is a name like any other. The disk has no capacity of its own: the store's quota bounds it.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::{DirectoryLock, Disk, Entry, File, OpenMode, Space};

/// The unit in which files take memory.
const BLOCK: u64 = 4096;

/// What [`Disk::space`] reports as free: so much that nobody economises.
const FREE: u64 = 1 << 40;

/// A file system in memory, empty at first.
#[derive(Debug, Default)]
pub struct MemoryDisk {
    tree: Mutex<Tree>,
    locked: Arc<Mutex<BTreeSet<PathBuf>>>,
}

/// Files and directories by path. The root and the working directory always exist.
#[derive(Debug, Default)]
struct Tree(BTreeMap<PathBuf, Node>);

#[derive(Debug, Clone)]
enum Node {
    Directory,
    File(Arc<Mutex<Content>>),
}

/// Invariant: bytes of a block that lie beyond `length` are zeros.
#[derive(Debug, Default)]
struct Content {
    blocks: BTreeMap<u64, Box<[u8]>>,
    length: u64,
}

#[derive(Debug)]
struct MemoryFile {
    content: Arc<Mutex<Content>>,
    mode: OpenMode,
}

#[derive(Debug)]
struct MemoryLock {
    path: PathBuf,
    locked: Arc<Mutex<BTreeSet<PathBuf>>>,
}

impl DirectoryLock for MemoryLock {}

impl Drop for MemoryLock {
    fn drop(&mut self) {
        hold(&self.locked).remove(&self.path);
    }
}

fn hold<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn index(bytes: u64) -> usize {
    usize::try_from(bytes).unwrap_or(usize::MAX)
}

/// Cuts a range of a file at block borders: the block's number, the range in it, and the range in the caller's buffer.
fn pieces(start: u64, end: u64) -> impl Iterator<Item = (u64, Range<usize>, Range<usize>)> {
    (start / BLOCK..end.div_ceil(BLOCK)).map(move |number| {
        let base = number * BLOCK;
        let (from, to) = (start.max(base), end.min(base.saturating_add(BLOCK)));
        (number, index(from - base)..index(to - base), index(from - start)..index(to - start))
    })
}

impl MemoryFile {
    fn writable(&self) -> io::Result<MutexGuard<'_, Content>> {
        match self.mode {
            OpenMode::Read => Err(ErrorKind::PermissionDenied.into()),
            OpenMode::ReadWrite | OpenMode::CreateNew => Ok(hold(&self.content)),
        }
    }
}

impl File for MemoryFile {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        let content = hold(&self.content);
        let length = content.length.saturating_sub(offset).min(buffer.len() as u64);
        for (number, in_block, in_buffer) in pieces(offset, offset + length) {
            match content.blocks.get(&number) {
                Some(block) => buffer[in_buffer].copy_from_slice(&block[in_block]),
                None => buffer[in_buffer].fill(0),
            }
        }
        Ok(index(length))
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        if bytes.is_empty() {
            return Ok(());
        }
        let mut content = self.writable()?;
        let end = offset.checked_add(bytes.len() as u64).ok_or(ErrorKind::FileTooLarge)?;
        for (number, in_block, in_buffer) in pieces(offset, end) {
            let block =
                content.blocks.entry(number).or_insert_with(|| vec![0; index(BLOCK)].into());
            block[in_block].copy_from_slice(&bytes[in_buffer]);
        }
        content.length = content.length.max(end);
        Ok(())
    }

    fn sync(&self) -> io::Result<()> {
        Ok(())
    }

    fn write_synced(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.write_at(bytes, offset)
    }

    fn allocate(&self, length: u64) -> io::Result<()> {
        let mut content = self.writable()?;
        content.length = content.length.max(length);
        Ok(())
    }

    fn set_length(&self, length: u64) -> io::Result<()> {
        let mut content = self.writable()?;
        drop(content.blocks.split_off(&length.div_ceil(BLOCK)));
        if let Some(last) = content.blocks.get_mut(&(length / BLOCK)) {
            last[index(length % BLOCK)..].fill(0);
        }
        content.length = length;
        Ok(())
    }

    fn length(&self) -> io::Result<u64> {
        Ok(hold(&self.content).length)
    }
}

impl Tree {
    /// What a path names; an error if its parent is no directory.
    fn find(&self, path: &Path) -> io::Result<Option<&Node>> {
        let Some(parent) = path.parent().filter(|_| path != Path::new(".")) else {
            return Ok(Some(&Node::Directory));
        };
        self.directory(parent)?;
        Ok(self.0.get(path))
    }

    fn directory(&self, path: &Path) -> io::Result<()> {
        match self.find(path)?.ok_or(ErrorKind::NotFound)? {
            Node::Directory => Ok(()),
            Node::File(_) => Err(ErrorKind::NotADirectory.into()),
        }
    }

    fn file(&self, path: &Path) -> io::Result<Arc<Mutex<Content>>> {
        match self.find(path)?.ok_or(ErrorKind::NotFound)? {
            Node::Directory => Err(ErrorKind::IsADirectory.into()),
            Node::File(content) => Ok(Arc::clone(content)),
        }
    }

    fn entries(&self, path: &Path) -> io::Result<Vec<Entry>> {
        self.directory(path)?;
        let children = self.0.iter().filter(|(child, _)| child.parent() == Some(path));
        let entries = children.filter_map(|(child, node)| {
            let name = child.file_name()?.to_str()?.to_owned();
            Some(Entry { name, is_dir: matches!(node, Node::Directory) })
        });
        Ok(entries.collect())
    }

    fn create(&mut self, path: &Path, node: Node) -> io::Result<()> {
        if self.find(path)?.is_some() {
            return Err(ErrorKind::AlreadyExists.into());
        }
        self.0.insert(path.to_owned(), node);
        Ok(())
    }

    fn remove_file(&mut self, path: &Path) -> io::Result<()> {
        self.file(path)?;
        self.0.remove(path);
        Ok(())
    }

    fn remove_dir(&mut self, path: &Path) -> io::Result<()> {
        if !self.entries(path)?.is_empty() {
            return Err(ErrorKind::DirectoryNotEmpty.into());
        }
        self.0.remove(path);
        Ok(())
    }

    fn rename(&mut self, from: &Path, to: &Path) -> io::Result<()> {
        let (source, target) = (self.find(from)?, self.find(to)?);
        match (source.ok_or(ErrorKind::NotFound)?, target) {
            _ if from == to => return Ok(()),
            _ if to.starts_with(from) => return Err(ErrorKind::InvalidInput.into()),
            (Node::File(one), Some(Node::File(other))) if Arc::ptr_eq(one, other) => return Ok(()),
            (Node::File(_), Some(_)) => self.remove_file(to)?,
            (Node::Directory, Some(_)) => self.remove_dir(to)?,
            (_, None) => {}
        }
        let renamed = |(path, node): (PathBuf, Node)| match path.strip_prefix(from) {
            Ok(below) => (to.join(below), node),
            Err(_) => (path, node),
        };
        self.0 = std::mem::take(&mut self.0).into_iter().map(renamed).collect();
        Ok(())
    }
}

impl Disk for MemoryDisk {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>> {
        let mut tree = hold(&self.tree);
        if mode == OpenMode::CreateNew {
            tree.create(path, Node::File(Arc::default()))?;
        }
        Ok(Arc::new(MemoryFile { content: tree.file(path)?, mode }))
    }

    fn read_dir(&self, path: &Path) -> io::Result<Vec<Entry>> {
        hold(&self.tree).entries(path)
    }

    fn create_dir(&self, path: &Path) -> io::Result<()> {
        let mut tree = hold(&self.tree);
        let mut level = PathBuf::new();
        for name in path {
            level.push(name);
            if tree.find(&level)?.is_none() {
                tree.create(&level, Node::Directory)?;
            }
        }
        tree.directory(path).map_err(|_| ErrorKind::AlreadyExists.into())
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        hold(&self.tree).remove_file(path)
    }

    fn remove_dir(&self, path: &Path) -> io::Result<()> {
        hold(&self.tree).remove_dir(path)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        hold(&self.tree).rename(from, to)
    }

    fn link(&self, from: &Path, to: &Path) -> io::Result<()> {
        let mut tree = hold(&self.tree);
        tree.find(from)?.ok_or(ErrorKind::NotFound)?;
        if tree.find(to)?.is_some() {
            return Err(ErrorKind::AlreadyExists.into());
        }
        let content = tree.file(from)?;
        tree.create(to, Node::File(content))
    }

    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        hold(&self.tree).directory(path)
    }

    fn lock(&self, path: &Path) -> io::Result<Box<dyn DirectoryLock>> {
        hold(&self.tree).directory(path)?;
        if !hold(&self.locked).insert(path.to_owned()) {
            return Err(ErrorKind::WouldBlock.into());
        }
        Ok(Box::new(MemoryLock { path: path.to_owned(), locked: Arc::clone(&self.locked) }))
    }

    fn space(&self, _: &Path) -> io::Result<Space> {
        Ok(Space { free: FREE, total: FREE })
    }
}
