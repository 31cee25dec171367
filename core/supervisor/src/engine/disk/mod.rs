//! A node's simulated disk. It tracks which changes are durable and which ones a power loss may discard.
//!
//! `core/supervisor/README.md` states the rules.
//!
//! The real files act as the page cache, and syncs never reach the real disk. Until a change is durable, the disk keeps
//! the earlier state. The `pages` module keeps data and sizes, and the `journal` module keeps names. Every change has a
//! sequence number, called its stamp. The `durability` module decides when a change becomes durable.
mod aim;
mod call_log;
mod commands;
mod damage;
mod durability;
mod ext4;
mod faults;
pub mod handles;
mod journal;
mod loss;
mod mapped;
mod nameless;
mod open_file;
mod outcomes;
mod pages;
mod power;
mod reservations;
mod sharing;
mod start_scripts;
mod sync_counts;
#[cfg(test)]
mod tests;
mod unreached;
mod write_back;
mod write_cache;

pub use aim::Moment;
pub use durability::{Scope, Sync};
pub use faults::{Access, Effect};
pub use journal::{Action, Removed};
pub use open_file::{Listing, OpenFile};
pub use outcomes::{Activity, Choices, Outcome};
pub use pages::{PAGE, Resize};
pub use sharing::disks_of;

use super::kernel::root::Root;
use crate::config::FileSystem;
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
use std::rc::Rc;

/// The device and inode numbers of a file on the host. The numbers differ between runs, so no behavior may depend on
/// how these IDs sort.
pub type FileId = (u64, u64);
/// The sequence number of a change to a disk.
type Stamp = u64;

/// The maximum memory, in bytes, for the undo data of one disk. Above this limit, the oldest changes become durable.
const MEMORY_MAX: usize = 64 << 20;
/// Every byte of a file.
pub const WHOLE: Range<u64> = 0..u64::MAX;

#[derive(Default)]
pub struct Disk {
    /// The directories that are on this disk, as the node sees them.
    directories: Vec<PathBuf>,
    /// Those of `directories` that are for temporary files, such as `/tmp`.
    temporary: Vec<PathBuf>,
    file_system: FileSystem,
    shares: Vec<sharing::Share>,
    stamp: Stamp,
    files: BTreeMap<FileId, DirtyFile>,
    journal: Journal,
    write_cache: VecDeque<write_cache::CachedWrite>,
    write_backs: Vec<write_back::WriteBack>,
    rewrites: ext4::Rewrites,
    /// The syncs that have begun but not ended. A sync whose process was killed stays until the journal's next timer.
    syncs: Vec<Sync>,
    /// The value of `stamp` when a sync or the timer last committed the journal.
    last_commit: Stamp,
    /// The value of `stamp` when the node last sent something to another.
    last_message: Stamp,
    /// The files that the node has created and never synced, and the stamp of their creation.
    never_synced: BTreeMap<FileId, Stamp>,
    shadows: BTreeMap<FileId, Shadow>,
    nameless: BTreeMap<FileId, nameless::Nameless>,
    /// The offset up to which each file has reserved space.
    reserved: BTreeMap<FileId, u64>,
    unreached: unreached::Unreached,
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
    scripts: start_scripts::StartScripts,
    log: Option<call_log::CallLog>,
    /// `None` until the harness has asked for the counts.
    sync_counts: Option<sync_counts::SyncCounts>,
}

impl Disk {
    /// Creates the disk that holds `directories`, which are paths as the node sees them.
    fn of(directories: Vec<String>, file_system: FileSystem) -> Self {
        Disk { directories: directories.into_iter().map(PathBuf::from).collect(), file_system, ..Disk::default() }
    }
    fn is_ext4(&self) -> bool {
        self.file_system == FileSystem::Ext4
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
    /// Returns `path` relative to the disk directory that contains it (see `directories`), unless that is temporary.
    pub fn short_name(&self, path: &Path) -> String {
        let is_named = |directory: &&PathBuf| directory.parent().is_some() && !self.temporary.contains(directory);
        let below = self.directories.iter().filter(is_named);
        let short = below.filter_map(|directory| path.strip_prefix(directory).ok()).next().unwrap_or(path);
        if short.as_os_str().is_empty() {
            return ".".into();
        }
        short.to_string_lossy().into_owned()
    }

    fn next_stamp(&mut self) -> Stamp {
        self.flush_closed_files();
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
        if self.can_survive(data) {
            self.add_write(file, id_of(data), path, bytes, data.len(), data.len());
        } else if let Some(nameless) = self.nameless.get_mut(&id_of(data)) {
            nameless.end = nameless.end.max(bytes.end);
        }
    }
    /// Records a write to a file of `old_size` bytes, which held only zeros from the offset `zeros` on.
    fn add_write(&mut self, file: &File, id: FileId, path: &Path, bytes: Range<u64>, old_size: u64, zeros: u64) {
        if bytes.is_empty() {
            return;
        }
        let size = (bytes.end > old_size).then_some(old_size);
        // The next comparison with the shadow finds the written bytes.
        let is_mapped = self.shadows.contains_key(&id);
        let pages = if is_mapped { vec![] } else { pages::overwritten(file, bytes.clone(), zeros) };
        let stamp = self.add_change(id, path, pages, size);
        if let Some(journaled) = self.journaled_size(id, old_size, &bytes) {
            self.add_entry(Entry { stamp, file: id, action: Action::Append });
            if journaled < bytes.end {
                self.add_change(id, path, vec![], Some(journaled));
            }
        }
        self.limit_memory();
    }
    /// Records the descriptor through which `bytes` are about to be written. Follows `before_write`.
    ///
    /// `flags` are the descriptor's current flags, and `size` is the file's size before the write.
    pub fn written_through(&mut self, file: &Rc<OpenFile>, flags: i32, bytes: Range<u64>, size: u64) {
        self.rewrites.written(file);
        if flags & libc::O_DIRECT != 0 {
            let size = size.max(bytes.end);
            self.submit(file.id, bytes, size);
        }
    }
    /// Saves the data in the range `bytes`. Called before a truncation or an `fallocate` discards that data.
    pub fn before_resize(&mut self, file: &File, data: &Metadata, bytes: Range<u64>) -> Resize {
        self.find_stores(id_of(data), bytes.clone());
        Resize::prepare(file, data.len(), bytes, MEMORY_MAX / 2)
    }
    /// Records a successful truncation or `fallocate`. `data` is the file's metadata after the call.
    pub fn resized(&mut self, data: &Metadata, path: &Path, resize: Resize) {
        let id = id_of(data);
        if resize.bytes.end == WHOLE.end && data.len() <= resize.size {
            self.reserved.remove(&id);
        }
        if let Some(nameless) = self.nameless.get_mut(&id).filter(|_| resize.bytes.end == WHOLE.end) {
            (nameless.size, nameless.end) = (data.len(), data.len());
        }
        if self.is_ext4() && data.len() == 0 && resize.bytes == WHOLE && self.can_survive(data) {
            self.rewrites.truncated(id, self.stamp + 1);
        }
        if resize.bytes.is_empty() || (resize.bytes.end == WHOLE.end && resize.size == data.len()) {
            return;
        }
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
        if matches!(action, Action::Rename(_, _, Some(_))) {
            self.flush_replacement(file);
        }
        let stamp = self.next_stamp();
        self.add_entry(Entry { stamp, file, action });
    }
    /// Records that the regular file `file` is new. Follows `renamed`.
    pub fn created(&mut self, file: FileId) {
        self.never_synced.insert(file, self.stamp);
        // The host may have reused the ID of a deleted file.
        self.reserved.remove(&file);
        self.nameless.remove(&file);
    }
    fn add_entry(&mut self, entry: Entry) {
        if let Some(overflow) = self.journal.add(entry) {
            self.commit_all(overflow);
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
