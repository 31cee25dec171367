//! The attributes of files that would differ between hosts or runs: inode numbers, link counts and times.
use super::Files;
use super::owners::Ownership;
use crate::engine::collections::VecMap;
use crate::engine::disk::FileId;
use crate::engine::disk::handles::{file_system_of, id_of};
use std::collections::{BTreeMap, VecDeque};
use std::fs::{File, Metadata};
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::Path;

const FIRST_NUMBER: u64 = 1_000_000;
/// The maximum number of nameless files (deleted files, pipes and sockets) whose attributes are kept. The attributes
/// are needed while a program has such a file open.
const NAMELESS_MAX: usize = 1 << 14;

/// A time on a node's wall clock, as seconds and nanoseconds.
pub type Time = (i64, u32);

/// The times of a file. A time is `None` if it lies before the start of the run.
#[derive(Default, Clone, Copy)]
pub struct Times {
    pub accessed: Option<Time>,
    pub modified: Option<Time>,
    pub changed: Option<Time>,
    pub born: Option<Time>,
}

#[derive(Default, Clone)]
pub struct Inode {
    /// The file's simulated inode number on each node that has accessed the file.
    numbers: Vec<(usize, u64)>,
    pub times: Times,
    /// The owner and the mode that containers see, once they are known.
    pub ownership: Option<Ownership>,
    /// The number of hard links that the file had before the run, minus one. This number differs between installations,
    /// so it is subtracted from the link count that programs see.
    other_links: u64,
    is_deleted: bool,
    /// The serial number of the file's entry in `Inodes::nameless`.
    serial: u64,
}

impl Inode {
    pub fn links(&self, data: &Metadata) -> u64 {
        match data.nlink() {
            0 => 0,
            // btrfs and overlayfs do not count subdirectories either.
            _ if data.is_dir() => 1,
            links => links.saturating_sub(self.other_links).max(1),
        }
    }
}

#[derive(Default)]
pub struct Inodes {
    known: BTreeMap<FileId, Inode>,
    /// The number of files that each node has seen.
    seen: VecMap<usize, u64>,
    /// The files that have no name, each paired with its serial number. The oldest file comes first.
    nameless: VecDeque<(FileId, u64)>,
    serial: u64,
    /// Maps a device number to `true` if the device holds `/proc` or `/sys`.
    is_synthetic: VecMap<u64, bool>,
}

impl Files {
    /// Makes a directory and all files below it look as if they had existed before the run. The harness changes files
    /// unobserved, and the host may give a new file the inode number of a deleted one.
    pub(crate) fn forget_tree(&mut self, top: &Path) {
        let mut waiting = vec![top.to_path_buf()];
        while let Some(path) = waiting.pop() {
            let Ok(data) = path.symlink_metadata() else { continue };
            self.inodes.known.remove(&id_of(&data));
            if data.is_dir() {
                waiting.extend(path.read_dir().into_iter().flatten().flatten().map(|entry| entry.path()));
            }
        }
    }
}

impl Inodes {
    /// Returns the attributes of the file that has the metadata `data`.
    pub fn of(&mut self, data: &Metadata) -> &mut Inode {
        let id = id_of(data);
        // A deleted file cannot get a name, so the host has reused its inode number.
        if self.known.get(&id).is_none_or(|inode| inode.is_deleted && data.nlink() > 0) {
            self.known.insert(id, Inode { other_links: data.nlink().saturating_sub(1), ..Inode::default() });
            if data.nlink() == 0 || data.file_type().is_fifo() || data.file_type().is_socket() {
                self.forget_later(id);
            }
        }
        self.known.entry(id).or_default()
    }
    /// Returns a file's inode number on `node`. Each node numbers the files in the order in which it sees them.
    pub fn number(&mut self, node: usize, data: &Metadata) -> u64 {
        let next = FIRST_NUMBER + self.seen.get(&node).unwrap_or(&0);
        let numbers = &mut self.of(data).numbers;
        if let Some((_, number)) = numbers.iter().find(|(other, _)| *other == node) {
            return *number;
        }
        numbers.push((node, next));
        *self.seen.entry(node).or_default() += 1;
        next
    }
    /// Returns whether `file` is in `/proc` or `/sys`, where the kernel may change a file's inode number at any time.
    pub fn is_synthetic(&mut self, file: &File, data: &Metadata) -> bool {
        let is_synthetic = || matches!(file_system_of(file), libc::PROC_SUPER_MAGIC | libc::SYSFS_MAGIC);
        *self.is_synthetic.entry(data.dev()).or_insert_with(is_synthetic)
    }

    pub fn created(&mut self, data: &Metadata, now: Time) {
        let now = Some(now);
        let times = Times { accessed: now, modified: now, changed: now, born: now };
        self.known.insert(id_of(data), Inode { times, ..Inode::default() });
    }
    /// Records a new hard link to a file, including the first link to an `O_TMPFILE` file.
    pub fn linked(&mut self, data: &Metadata, now: Time) {
        let inode = self.of(data);
        (inode.times.changed, inode.serial) = (Some(now), 0);
    }
    /// Sets the modification and change times of a file that is already known.
    pub fn modified(&mut self, id: FileId, now: Time) {
        if let Some(inode) = self.known.get_mut(&id) {
            (inode.times.modified, inode.times.changed) = (Some(now), Some(now));
        }
    }
    /// Records that the last link to a file was removed.
    pub fn deleted(&mut self, id: FileId) {
        self.known.entry(id).or_default().is_deleted = true;
        self.forget_later(id);
    }
    /// Transfers the attributes of `old`, a deleted file, to `new`, which is a copy of that file.
    pub fn transfer(&mut self, old: FileId, new: FileId) {
        let inode = self.known.remove(&old).unwrap_or_default();
        self.known.insert(new, Inode { other_links: 0, is_deleted: false, serial: 0, ..inode });
    }
    pub fn forget_later(&mut self, id: FileId) {
        self.serial += 1;
        self.known.entry(id).or_default().serial = self.serial;
        self.nameless.push_back((id, self.serial));
        if self.nameless.len() > NAMELESS_MAX {
            let oldest = self.nameless.pop_front();
            if let Some((id, _)) = oldest.filter(|(id, serial)| self.known.get(id).is_some_and(|i| i.serial == *serial))
            {
                self.known.remove(&id);
            }
        }
    }
}
