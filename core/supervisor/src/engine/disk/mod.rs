//! A node's simulated disk: a directory that loses unsynced changes on power loss and supports fault injection.
//!
//! The files are real, but syncs never reach the real disk. `undo` logs the changes that a power loss reverts.
mod faults;
mod mapped;
mod undo;

pub use faults::{Access, Effect, Impairment};
use std::collections::BTreeMap;
use std::fs::File;
use undo::Undo;

/// The device and inode numbers of a file.
pub type FileId = (u64, u64);

/// A file on a simulated disk that a program has opened and written to.
pub struct OpenFile {
    pub id: FileId,
    /// A duplicate of the program's descriptor. Both descriptors share one file offset.
    pub description: File,
    /// Whether each write blocks until the data is durable (`O_SYNC` or `O_DSYNC`).
    pub is_synchronous: bool,
    pub appends: bool,
}

pub struct Disk {
    /// The root directory of the disk, without a trailing slash.
    directory: String,
    log: Vec<Undo>,
    files: BTreeMap<FileId, File>,
    /// The contents of each memory-mapped file at its last sync.
    mapped: BTreeMap<FileId, Vec<u8>>,
    /// The number of removed or replaced files that were preserved in the trash directory.
    kept: u64,
    fault: Option<faults::Fault>,
    /// The threads that are blocked by a `Hang` fault.
    hung: Vec<i32>,
}

impl Disk {
    /// Creates the disk that holds `directories`, which are paths as the node sees them.
    #[allow(dead_code)]
    pub fn of(directories: Vec<String>) -> Self {
        Disk::new(directories.into_iter().next_back().unwrap_or_default())
    }
    pub fn new(directory: String) -> Self {
        let (files, mapped) = Default::default();
        Disk { directory, log: vec![], files, mapped, kept: 0, fault: None, hung: vec![] }
    }
    /// Returns whether `path` is on this disk. Whole path components are compared, so `/a/n10` is not on the disk
    /// `/a/n1`.
    pub fn holds(&self, path: &str) -> bool {
        path.strip_prefix(&self.directory).is_some_and(|rest| rest.starts_with('/'))
    }
    fn trash_directory(&self) -> String {
        format!("{}.kept", self.directory)
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        if self.kept > 0 {
            let _ = std::fs::remove_dir_all(self.trash_directory());
        }
    }
}
