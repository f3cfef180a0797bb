//! Mounts of a part of a volume.
//!
//! A container can replace any element of a sub path by a link while another one starts. So the runtime is never given
//! that path: the part is opened inside the volume, and the open file is bound where only the kubelet can write.

use std::fs::File;
use std::io;
use std::os::fd::AsFd as _;
use std::path::Path;

use rustix::fs::{Mode, fstat};

use super::mounter::Mounter;
use super::{Directory, create_private, if_present};

/// Opens a part of a volume; a missing one is created as a directory with the volume's mode.
pub(crate) fn open(volume: &Path, sub_path: &Path) -> io::Result<File> {
    let volume = Directory::open(volume)?;
    if let Some(part) = if_present(volume.resolve(sub_path))? {
        return Ok(part.into());
    }
    volume.create_directories(sub_path, Mode::from_raw_mode(fstat(&volume)?.st_mode))?;
    volume.resolve(sub_path).map(File::from)
}

/// Binds an open part at `target`, in place of what an earlier run of the container had there.
pub(crate) fn bind(
    mounter: &(dyn Mounter + 'static),
    part: &File,
    target: &Path,
) -> io::Result<()> {
    mounter.clear(target)?;
    if part.metadata()?.is_dir() {
        create_private(target)?;
    } else {
        target.parent().map_or(Ok(()), create_private)?;
        File::create_new(target)?;
    }
    mounter.bind(part.as_fd(), target)
}
