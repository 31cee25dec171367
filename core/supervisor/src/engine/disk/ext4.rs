//! The rules of ext4 with its default options that go beyond what each sync promises.
//!
//! ext4 has one journal and commits it in order, so a sync that needs the journal makes the metadata of every file
//! durable. See `ext4_sync_file`, `ext4_da_write_end`, `ext4_rename` and `ext4_release_file` in Linux.
use super::pages::PAGE;
use super::{Disk, FileId, OpenFile, Scope, Stamp, Sync, WHOLE};
use crate::engine::clock::SECOND;
use std::collections::BTreeMap;
use std::ops::Range;
use std::os::unix::ffi::OsStrExt;
use std::rc::{Rc, Weak};

/// The age at which a journal entry is committed without a sync. Ages are sampled once a second, so no entry outlasts
/// ext4's commit interval of 5 s.
pub const COMMIT_AGE: u64 = 4 * SECOND;

/// The state for `auto_da_alloc`: closing a file that was truncated to nothing starts the write-back of its data.
#[derive(Default)]
pub struct Rewrites {
    /// The files that were recently truncated to nothing, and the stamp of that truncation.
    truncated: BTreeMap<FileId, Stamp>,
    /// The descriptors through which those files have been written. The engine drops a descriptor when it is closed.
    writers: Vec<(FileId, Weak<OpenFile>)>,
}

impl Rewrites {
    pub fn truncated(&mut self, id: FileId, stamp: Stamp) {
        self.truncated.insert(id, stamp);
    }
    pub fn written(&mut self, file: &Rc<OpenFile>) {
        let is_known = || self.writers.iter().any(|(_, writer)| writer.as_ptr() == Rc::as_ptr(file));
        if self.truncated.contains_key(&file.id) && !is_known() {
            self.writers.push((file.id, Rc::downgrade(file)));
        }
    }
    /// Forgets the truncations up to `stamp`.
    pub fn expire(&mut self, stamp: Stamp) {
        self.truncated.retain(|_, truncation| *truncation > stamp);
    }
    pub fn forget(&mut self, id: FileId) {
        self.truncated.remove(&id);
    }
    /// Returns a rewritten file that has been closed, unless an earlier call has reported that close.
    fn next_closed(&mut self) -> Option<FileId> {
        let place = self.writers.iter().position(|(_, writer)| writer.strong_count() == 0)?;
        Some(self.writers.remove(place).0)
    }
}

impl Disk {
    /// Returns whether a sync commits the whole journal, even if none of its entries concerns the synced file.
    pub(super) fn commits_journal(&self, scope: &Scope, stamp: Stamp) -> bool {
        self.is_ext4()
            && match scope {
                // An overwrite in place changes no metadata that `fdatasync` needs.
                Scope::File { id, path, is_data_only: true, .. } => {
                    let is_untracked =
                        path.as_os_str().as_bytes().ends_with(b" (deleted)") && self.journal.removed(*id).is_none();
                    is_untracked || self.allocates(*id, stamp)
                }
                // `fsync` skips the journal only if not even the file's times or mode have changed, which the disk does
                // not track.
                _ => true,
            }
    }

    /// Returns the size that a write to `bytes` puts into the journal at once. `size` is the size before the write.
    ///
    /// Growth within an allocated block is journaled without its data. Other growth waits for the write-back.
    pub(super) fn journaled_size(&self, id: FileId, size: u64, bytes: &Range<u64>) -> Option<u64> {
        let block_end = size.next_multiple_of(PAGE);
        let grows_in_block = self.is_ext4() && size < block_end && size < bytes.end && bytes.start < block_end;
        let is_allocated = || self.files.get(&id).is_some_and(|file| file.is_allocated(size / PAGE));
        (grows_in_block && is_allocated()).then_some(bytes.end.min(block_end))
    }

    /// Returns the syncs in progress that write the end of the file `id` as it was at `stamp`.
    fn syncs_of(&self, id: FileId, stamp: Stamp) -> impl Iterator<Item = &Sync> {
        self.syncs.iter().filter(move |sync| sync.stamp >= stamp && sync.scope.has_end_of(id))
    }

    /// Returns whether the commit of an append at `stamp` can precede its data, and so leave zeros.
    ///
    /// A file's own sync writes the data before it commits. Zeros need another sync, or the journal's timer, before that
    /// write begins.
    pub(super) fn is_committed_before_data(&self, id: FileId, stamp: Stamp) -> bool {
        let write_begins = self.syncs_of(id, stamp).next().map_or(Stamp::MAX, |sync| sync.stamp);
        let is_committing =
            |sync: &Sync| (stamp..write_begins).contains(&sync.stamp) && self.commits_journal(&sync.scope, sync.stamp);
        (write_begins == Stamp::MAX && stamp <= self.last_commit) || self.syncs.iter().any(is_committing)
    }

    /// Returns whether the file `id` is being synced while something else commits the journal.
    pub(super) fn sync_races_with_commit(&self, id: FileId) -> bool {
        let Some(own) = self.syncs_of(id, 0).next() else { return false };
        let is_committing = |other: &Sync| other.stamp != own.stamp && self.commits_journal(&other.scope, other.stamp);
        own.stamp <= self.last_commit || self.syncs.iter().any(is_committing)
    }

    /// Starts the write-back of a file that is about to replace another one by a rename (`auto_da_alloc`).
    pub(super) fn flush_replacement(&mut self, id: FileId) {
        if self.is_ext4() && self.has_new_blocks(id) {
            self.start_write_back(id, WHOLE, 0);
        }
    }

    /// Starts the write-back of the rewritten files that have been closed since the previous change (`auto_da_alloc`).
    pub(super) fn flush_closed_files(&mut self) {
        while let Some(id) = self.rewrites.next_closed() {
            if self.has_new_blocks(id) {
                self.start_next_write_back(id, WHOLE, 0);
            }
        }
    }

    fn has_new_blocks(&self, id: FileId) -> bool {
        self.files.get(&id).is_some_and(|file| file.has_new_blocks(Stamp::MAX))
    }
}
