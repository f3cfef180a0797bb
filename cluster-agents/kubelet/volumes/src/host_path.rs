//! `hostPath` volumes: a path of the node, checked against its type.

use std::fs::{self, DirBuilder, FileType, OpenOptions};
use std::io;
use std::os::unix::fs::{DirBuilderExt as _, FileTypeExt as _, OpenOptionsExt as _};
use std::path::Path;

use crate::disk::{blocking, has_backstep};
use crate::set_up::{Place, Prepared};
use crate::spec::HostPath;
use crate::usage::Meter;

pub(crate) async fn prepare(source: HostPath) -> Result<Prepared, String> {
    if has_backstep(&source.path) {
        return Err(format!("invalid HostPath `{}`: must not contain '..'", source.path));
    }
    let place = Place::Host(source.path.clone().into());
    blocking(move || check_type(Path::new(&source.path), &source.type_)).await?;
    Ok(Prepared::new(place, Meter::None))
}

fn check_type(path: &Path, type_: &str) -> io::Result<()> {
    match type_ {
        "" => return Ok(()),
        _ if path.exists() => {}
        "DirectoryOrCreate" => DirBuilder::new().recursive(true).mode(0o755).create(path)?,
        "FileOrCreate" => {
            drop(OpenOptions::new().append(true).create(true).mode(0o644).open(path)?)
        }
        _ => {}
    }
    let (is_right, noun): (fn(&FileType) -> bool, _) = match type_ {
        "Directory" | "DirectoryOrCreate" => (FileType::is_dir, "directory"),
        "File" | "FileOrCreate" => (FileType::is_file, "file"),
        "Socket" => (FileType::is_socket, "socket file"),
        "CharDevice" => (FileType::is_char_device, "character device"),
        "BlockDevice" => (FileType::is_block_device, "block device"),
        _ => return Err(io::Error::other(format!("{type_} is an invalid volume type"))),
    };
    if fs::metadata(path).is_ok_and(|found| is_right(&found.file_type())) {
        return Ok(());
    }
    Err(io::Error::other(format!("hostPath type check failed: {} is not a {noun}", path.display())))
}
