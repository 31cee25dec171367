//! Returns the root file system of a stopped container to the state of its image.
//!
//! A mounted overlay may be changed only through its mount. That can remove what the container has added, but cannot
//! restore a file of the image.
use super::Engine;
use super::disk::handles::{link_to, mount_of, pin};
use crate::config::Image;
use std::fs;
use std::io::Result;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

/// What the writable layer of a container holds.
#[derive(Default)]
struct Changes {
    /// The paths that the image lacks, relative to the root. A directory follows its contents.
    added: Vec<PathBuf>,
    has_changed_image: bool,
}

impl Changes {
    fn of(image: &Image) -> Result<Changes> {
        let mut changes = Changes::default();
        let mut unread = vec![PathBuf::new()];
        while let Some(directory) = unread.pop() {
            for entry in fs::read_dir(Path::new(&image.upper).join(&directory))? {
                let entry = entry?;
                let (path, is_directory) = (directory.join(entry.file_name()), entry.file_type()?.is_dir());
                let original =
                    image.layers.iter().rev().find_map(|layer| Path::new(layer).join(&path).symlink_metadata().ok());
                match original {
                    Some(original) => changes.has_changed_image |= !(is_directory && original.is_dir()),
                    None => changes.added.push(path.clone()),
                }
                unread.extend(is_directory.then_some(path));
            }
        }
        changes.added.reverse();
        Ok(changes)
    }
}

impl Engine {
    fn writable_layer(&self, node: usize) -> Option<Result<Changes>> {
        self.config.nodes.get(node.checked_sub(1)?)?.image.as_ref().map(Changes::of)
    }

    /// Returns whether `node` is a container whose root `remove_added_files` cannot restore.
    pub(super) fn has_changed_image(&self, node: usize) -> bool {
        self.writable_layer(node).is_some_and(|changes| changes.map_or(true, |changes| changes.has_changed_image))
    }

    /// Deletes what a stopped container has added to its root, except for mount points. Its disk must be synced.
    pub(super) fn remove_added_files(&self, node: usize) {
        let Some(Ok(changes)) = self.writable_layer(node) else { return };
        let open = |path: &Path| self.root(node).open(Path::new("/").join(path).as_os_str().as_bytes(), libc::O_PATH);
        let Ok(root) = open(Path::new("")) else { return };
        for (parent, name) in changes.added.iter().filter_map(|path| path.parent().zip(path.file_name())) {
            let Ok(directory) = open(parent) else { continue };
            let path = link_to(&directory).join(name);
            let mount = pin(&path, libc::O_NOFOLLOW).map_or(0, |file| mount_of(&file)); // 0 if it is unknown
            if mount != 0 && mount == mount_of(&root) {
                let _ = fs::remove_file(&path).or_else(|_| fs::remove_dir(&path));
            }
        }
    }
}
