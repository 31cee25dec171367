//! The device's volatile cache. It holds the data of `O_DIRECT` writes and of `sync_file_range`.
//!
//! These calls promise nothing, but every sync and every commit of the journal flushes the cache of the whole device.
use super::journal::{Action, Entry};
use super::{Disk, FileId, Stamp};
use std::ops::Range;

/// The maximum number of writes in the cache. Above this limit, the oldest write becomes durable.
const WRITES_MAX: usize = 4096;

pub struct CachedWrite {
    stamp: Stamp,
    file: FileId,
    bytes: Range<u64>,
}

impl Disk {
    /// Records that the range `bytes` of a file has been sent to the device. `size` is the file's current size.
    pub fn submit(&mut self, file: FileId, bytes: Range<u64>, size: u64) {
        if !self.files.contains_key(&file) {
            return;
        }
        let stamp = self.next_stamp();
        self.write_cache.push_back(CachedWrite { stamp, file, bytes: bytes.clone() });
        if self.allocates(file, stamp) {
            self.add_entry(Entry { stamp, file, action: Action::Allocate(bytes, size) });
        }
        if self.write_cache.len() > WRITES_MAX {
            self.flush_cache(self.write_cache[0].stamp);
        }
    }
    /// Makes the cached writes up to `stamp` durable, except in blocks whose allocation is not yet committed.
    pub(super) fn flush_cache(&mut self, stamp: Stamp) {
        while self.write_cache.front().is_some_and(|write| write.stamp <= stamp) {
            let Some(write) = self.write_cache.pop_front() else { return };
            self.change_file(write.file, |file| file.write_in_place(write.stamp, write.bytes));
        }
    }
}
