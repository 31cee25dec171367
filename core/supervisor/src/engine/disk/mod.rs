//! A node's simulated disk. It tracks which changes are durable and which ones a power loss may discard.
//!
//! `docs/disk-model.md` states the rules, and lists the file systems that follow these rules.
//!
//! The real files act as the page cache, and syncs never reach the real disk. Until a change is durable, the disk keeps
//! the earlier state. The `pages` module keeps data and sizes, and the `journal` module keeps names. Every change has a
//! sequence number, called its stamp. A sync covers the changes that were stamped before the sync began.
mod aim;
mod commands;
mod faults;
pub mod handles;
mod journal;
mod mapped;
mod open_file;
mod pages;
mod power;
#[cfg(test)]
mod tests;

pub use aim::Moment;
pub use faults::{Access, Effect};
pub use journal::{Action, Removed};
pub use open_file::{Listing, OpenFile};
pub use pages::Resize;

use super::clock::SECOND;
use super::kernel::root::Root;
use handles::{id_of, mount_of};
use journal::{Entry, Journal};
use mapped::Shadow;
use pages::{DirtyFile, Overwritten};
use std::collections::{BTreeMap, VecDeque};
use std::fs::{File, Metadata};
use std::ops::Range;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

/// The device and inode numbers of a file on the host. The numbers differ between runs, so no behavior may depend on
/// how these IDs sort.
pub type FileId = (u64, u64);
/// The sequence number of a change to a disk.
type Stamp = u64;

/// A change is written back without a sync when it reaches this age. The value is Linux's default for
/// `vm.dirty_expire_centisecs`.
const DIRTY_EXPIRY: u64 = 30 * SECOND;
/// The maximum memory, in bytes, for the undo data of one disk. Above this limit, the oldest changes become durable.
const MEMORY_MAX: usize = 64 << 20;
/// Every byte of a file.
pub const WHOLE: Range<u64> = 0..u64::MAX;

/// The scope of a sync: the changes that it makes durable.
#[derive(Clone, Debug)]
pub enum Scope {
    Everything,
    Directory(PathBuf),
    File {
        id: FileId,
        path: PathBuf,
        bytes: Range<u64>,
        /// The file's size when the sync began. Ignored if the sync covers the whole file.
        size: u64,
        /// Whether the sync is an `fdatasync` or one of its equivalents.
        is_data_only: bool,
    },
}

/// A sync that has begun. It has no effect until it is finished.
#[derive(Clone, Debug)]
pub struct Sync {
    scope: Scope,
    stamp: Stamp,
}

impl Scope {
    pub fn path(&self) -> &Path {
        match self {
            Scope::Everything => Path::new("/"),
            Scope::Directory(path) | Scope::File { path, .. } => path,
        }
    }
}

impl Sync {
    pub fn path(&self) -> &Path {
        self.scope.path()
    }
}

#[derive(Default)]
pub struct Disk {
    /// The directories that are on this disk, as the node sees them.
    directories: Vec<PathBuf>,
    stamp: Stamp,
    files: BTreeMap<FileId, DirtyFile>,
    journal: Journal,
    shadows: BTreeMap<FileId, Shadow>,
    /// Whether a program has mapped a file read-only. A later `mprotect` could make such a mapping writable.
    pub has_protected_mapping: bool,
    /// Samples that are used to estimate the age of a change. About once a second, the disk records the virtual time
    /// and the stamp of the latest change.
    ages: VecDeque<(u64, Stamp)>,
    /// An upper bound on the memory that `files` occupies.
    memory: usize,
    power_losses: u64,
    fault: Option<faults::Fault>,
    /// The threads that are blocked by a `Hang` fault.
    hung: Vec<i32>,
    aiming: aim::Aiming,
}

impl Disk {
    /// Creates the disk that holds `directories`, which are paths as the node sees them.
    pub fn of(directories: Vec<String>) -> Self {
        Disk { directories: directories.into_iter().map(PathBuf::from).collect(), ..Disk::default() }
    }
    /// Returns whether `file` is on this disk. `path` is the file's path as the node sees it.
    ///
    /// A file system that is mounted inside one of the disk's directories is not part of the disk.
    pub fn holds(&self, root: &Root, path: &Path, file: &File) -> bool {
        let mut above = self.directories.iter().filter(|directory| path.starts_with(directory));
        above.any(|directory| {
            let directory = root.open(directory.as_os_str().as_bytes(), libc::O_PATH);
            directory.is_ok_and(|directory| mount_of(&directory) == mount_of(file))
        })
    }
    /// Returns `path` relative to the disk directory that contains it (see `directories`).
    pub fn short_name(&self, path: &Path) -> String {
        let below = self.directories.iter().filter(|directory| directory.parent().is_some());
        let short = below.filter_map(|directory| path.strip_prefix(directory).ok()).next().unwrap_or(path);
        if short.as_os_str().is_empty() {
            return ".".into();
        }
        short.to_string_lossy().into_owned()
    }

    fn next_stamp(&mut self) -> Stamp {
        self.stamp += 1;
        self.stamp
    }
    /// Returns whether a file still has a name, or whether a power loss could restore its name.
    fn can_survive(&self, data: &Metadata) -> bool {
        data.nlink() > 0 || self.journal.removed(id_of(data)).is_some()
    }
    /// Records one change to a file. If the change resizes the file, `size` is the previous size.
    fn add_change(&mut self, id: FileId, path: &Path, pages: Vec<Overwritten>, size: Option<u64>) -> Stamp {
        let stamp = self.next_stamp();
        if !pages.is_empty() || size.is_some() {
            let file = self.files.entry(id).or_insert_with(|| DirtyFile::new(path, stamp));
            self.memory += file.add(stamp, pages, size);
        }
        stamp
    }

    /// Records that `bytes` of `file` are about to be written. `data` is the file's current metadata.
    pub fn before_write(&mut self, file: &File, data: &Metadata, path: &Path, bytes: Range<u64>) {
        if bytes.is_empty() || !self.can_survive(data) {
            return;
        }
        let (id, size) = (id_of(data), (bytes.end > data.len()).then_some(data.len()));
        // The next comparison with the shadow finds the written bytes.
        let pages = if self.shadows.contains_key(&id) { vec![] } else { pages::overwritten(file, bytes, data.len()) };
        self.add_change(id, path, pages, size);
        self.limit_memory();
    }
    /// Saves the data in the range `bytes`. Called before a truncation or an `fallocate` discards that data.
    pub fn before_resize(&mut self, file: &File, data: &Metadata, bytes: Range<u64>) -> Resize {
        self.find_stores(id_of(data), bytes.clone());
        Resize::prepare(file, data.len(), bytes, MEMORY_MAX / 2)
    }
    /// Records a successful truncation or `fallocate`. `data` is the file's metadata after the call.
    pub fn resized(&mut self, data: &Metadata, path: &Path, resize: Resize) {
        let id = id_of(data);
        if let Some(shadow) = self.shadows.get_mut(&id) {
            shadow.clear(resize.bytes.clone());
        }
        if !self.can_survive(data) {
            return;
        }
        let is_too_large = resize.discarded.is_none();
        let stamp = self.add_change(id, path, resize.discarded.unwrap_or_default(), Some(resize.size));
        self.add_entry(Entry { stamp, file: id, action: Action::Resize(resize.bytes) });
        if is_too_large {
            self.write_back(stamp);
        }
        self.limit_memory();
    }
    /// Records that a directory entry for `file` was created, removed or renamed.
    pub fn renamed(&mut self, file: FileId, action: Action) {
        let stamp = self.next_stamp();
        self.add_entry(Entry { stamp, file, action });
    }
    fn add_entry(&mut self, entry: Entry) {
        if let Some(overflow) = self.journal.add(entry) {
            self.commit(overflow, |_| true);
        }
    }

    pub fn begin_sync(&mut self, scope: Scope) -> Sync {
        match &scope {
            Scope::Everything => self.find_all_stores(),
            Scope::File { id, bytes, .. } => self.find_stores(*id, bytes.clone()),
            Scope::Directory(_) => {}
        }
        Sync { scope, stamp: self.next_stamp() }
    }
    /// Returns whether `sync` targets a single file and that file has no unsynced data.
    pub fn is_clean(&self, sync: &Sync) -> bool {
        matches!(&sync.scope, Scope::File { id, .. } if !self.files.contains_key(id))
    }
    pub fn finish_sync(&mut self, Sync { scope, stamp }: Sync) {
        match scope {
            Scope::Everything => self.write_back(stamp),
            Scope::Directory(path) => self.commit(stamp, |entry| entry.is_in(&path) || entry.leads_to(&path)),
            Scope::File { id, path, bytes, size, is_data_only } => {
                // An overwrite in place changes no metadata, so a file system may skip its journal.
                let has_names = !is_data_only || self.files.get(&id).is_some_and(|file| file.allocates(stamp));
                self.commit(stamp, |entry| match entry.action {
                    Action::Create(_) | Action::Resize(_) if entry.file == id => true,
                    _ => has_names && (entry.concerns(id) || entry.leads_to(&path)),
                });
                self.change_file(id, |file| file.write_back(stamp, bytes, size));
            }
        }
    }
    /// Makes a sync fail, and returns the files that had pages to write. As on Linux, the unwritten pages stay readable
    /// but are no longer dirty.
    pub fn fail_sync(&mut self, sync: Sync) -> Vec<FileId> {
        let now = self.next_stamp();
        let (only, bytes) = match sync.scope {
            Scope::Everything => (None, WHOLE),
            Scope::File { id, bytes, .. } => (Some(id), bytes),
            Scope::Directory(_) => return vec![],
        };
        let files = self.files.iter_mut().filter(|(id, _)| only.is_none_or(|only| only == **id));
        files.filter_map(|(id, file)| file.fail(now, bytes.clone()).then_some(*id)).collect()
    }
    /// Makes a file durable before a process outside the node changes it, so that a power loss cannot revert the
    /// change.
    pub fn hand_over(&mut self, id: FileId) {
        self.find_stores(id, WHOLE);
        self.commit(self.stamp, |entry| entry.concerns(id));
        self.files.remove(&id);
    }

    /// Writes back the changes that have expired at the time `now`.
    pub fn age(&mut self, now: u64) {
        let expired = self.ages.iter().take_while(|(time, _)| time + DIRTY_EXPIRY <= now).count();
        let latest = self.ages.drain(..expired).next_back();
        if let Some((_, stamp)) = latest {
            self.write_back(stamp);
        }
        self.limit_memory();
    }
    /// Records the latest stamp together with the time `now`. See `ages`.
    pub fn note_time(&mut self, now: u64) {
        self.ages.push_back((now, self.stamp));
    }
    /// Makes the oldest changes durable if the undo data exceeds `MEMORY_MAX`.
    fn limit_memory(&mut self) {
        if self.memory <= MEMORY_MAX {
            return;
        }
        let oldest = self.files.values().map(|file| file.first_stamp).min().unwrap_or(self.stamp);
        for quarter in 1..=5 {
            self.memory = self.files.values().map(DirtyFile::memory).sum();
            match quarter {
                _ if self.memory <= MEMORY_MAX / 2 => return,
                // Only pages whose sync failed are left. A write that reports an error may still reach the medium.
                5 => (self.files, self.memory) = Default::default(),
                _ => self.write_back(oldest + (self.stamp - oldest) * quarter / 4),
            }
        }
    }
    /// Makes every change up to `stamp` durable.
    fn write_back(&mut self, stamp: Stamp) {
        self.commit(stamp, |_| true);
        self.files.retain(|_, file| {
            file.write_back(stamp, WHOLE, 0);
            !file.is_clean()
        });
    }
    /// Commits the journal entries up to `stamp` that match `is_selected`. Also commits the entries on which they
    /// depend.
    fn commit(&mut self, stamp: Stamp, is_selected: impl Fn(&Entry) -> bool) {
        for entry in self.journal.take(stamp, is_selected) {
            if let Action::Resize(bytes) = &entry.action {
                self.change_file(entry.file, |file| file.commit_resize(entry.stamp, bytes.clone()));
            }
            // The host may now reuse the inode number, so nothing may refer to it.
            if let Some(removed) = entry.removed().filter(|removed| removed.was_last_name) {
                self.files.remove(&removed.id);
                self.shadows.remove(&removed.id);
                self.journal.forget(removed.id);
            }
        }
    }
    fn change_file(&mut self, id: FileId, change: impl FnOnce(&mut DirtyFile)) {
        if let Some(file) = self.files.get_mut(&id) {
            change(file);
            if file.is_clean() {
                self.files.remove(&id);
            }
        }
    }
}
