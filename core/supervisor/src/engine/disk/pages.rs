//! The unsynced data of one file: the earlier contents of each dirty page, and the file's earlier sizes.
use super::Stamp;
use super::handles::{data_chunks, is_zero, read_padded};
use std::collections::BTreeMap;
use std::fs::File;
use std::ops::Range;
use std::path::{Path, PathBuf};

pub const PAGE: u64 = 4096;
/// The unit that a disk writes atomically.
pub const SECTOR: usize = 512;
/// The number of bytes that are read from a file at once.
pub const CHUNK: u64 = 64 * PAGE;
/// The memory overhead of recording one change, including its map entry but not the bytes that it replaced.
const CHANGE_MEMORY: usize = 128;

pub struct Change {
    pub stamp: Stamp,
    /// The changed bytes, as offsets in the page.
    within: Range<u16>,
    /// The contents of the changed range before the change. Empty if the range held only zeros.
    old: Box<[u8]>,
    /// Whether the change may allocate or free blocks. Such a change survives a power loss only if all earlier journal
    /// entries survive.
    pub needs_journal: bool,
    /// The stamp at which the page's write-back failed. `Stamp::MAX` means that there was no failure.
    failed_at: Stamp,
}

/// A page number, paired with a change to that page.
pub type Overwritten = (u64, Change);

impl Change {
    /// Creates the undo record for a write at the file offset `at`. `old` holds the overwritten bytes, which must lie
    /// within one page.
    ///
    /// A page that holds only zeros counts as a hole, because the host's real holes depend on its file system.
    pub fn of(at: u64, old: &[u8], is_rest_zero: impl FnOnce() -> bool) -> Overwritten {
        let (start, was_zero) = ((at % PAGE) as u16, is_zero(old));
        let within = start..start + old.len() as u16;
        let needs_journal = was_zero && is_rest_zero();
        let old = if was_zero { Box::default() } else { old.into() };
        (at / PAGE, Change { stamp: 0, within, old, needs_journal, failed_at: Stamp::MAX })
    }
    pub fn spans_sectors(&self) -> bool {
        usize::from(self.within.end).div_ceil(SECTOR) > usize::from(self.within.start) / SECTOR + 1
    }
    pub fn has_failed(&self) -> bool {
        self.failed_at != Stamp::MAX
    }
    fn is_dirty_at(&self, stamp: Stamp) -> bool {
        self.stamp <= stamp && stamp < self.failed_at
    }
    pub fn revert(&self, page: &mut [u8]) {
        let bytes = &mut page[self.within.start.into()..self.within.end.into()];
        match self.old.is_empty() {
            true => bytes.fill(0),
            false => bytes.copy_from_slice(&self.old),
        }
    }
    fn memory(&self) -> usize {
        CHANGE_MEMORY + self.old.len()
    }
}

/// Returns the numbers of the pages that overlap `bytes`.
pub fn pages_of(bytes: Range<u64>) -> Range<u64> {
    bytes.start / PAGE..bytes.end.div_ceil(PAGE).max(bytes.start / PAGE)
}

fn is_zero_page(file: &File, page: u64) -> bool {
    let mut bytes = [0; PAGE as usize];
    read_padded(file, &mut bytes, page * PAGE);
    is_zero(&bytes)
}

/// Returns the undo records for overwriting the range `bytes` of a file whose size is `size`.
pub fn overwritten(file: &File, bytes: Range<u64>, size: u64) -> Vec<Overwritten> {
    let mut changes = vec![];
    let mut chunk = vec![0; (bytes.end - bytes.start).min(CHUNK) as usize];
    let mut at = bytes.start;
    while at < bytes.end {
        let end = bytes.end.min(at - at % PAGE + CHUNK);
        let mut rest = &mut chunk[..(end - at) as usize];
        let (present, absent) = rest.split_at_mut((size.clamp(at, end) - at) as usize);
        read_padded(file, present, at);
        absent.fill(0);
        while !rest.is_empty() {
            let (old, after) = rest.split_at_mut(rest.len().min((PAGE - at % PAGE) as usize));
            let is_rest_zero = || old.len() as u64 == PAGE || at - at % PAGE >= size || is_zero_page(file, at / PAGE);
            changes.push(Change::of(at, old, is_rest_zero));
            (at, rest) = (at + old.len() as u64, after);
        }
    }
    changes
}

/// The state of a file before a truncation or an `fallocate`.
pub struct Resize {
    pub(super) size: u64,
    pub(super) bytes: Range<u64>,
    /// The data that the resize discards, or `None` if the data is too large to save.
    pub(super) discarded: Option<Vec<Overwritten>>,
}

impl Resize {
    pub(super) fn prepare(file: &File, size: u64, bytes: Range<u64>, memory_max: usize) -> Resize {
        let (mut discarded, mut memory) = (vec![], 0);
        for chunk in data_chunks(file, bytes.start..bytes.end.min(size), CHUNK) {
            if memory > memory_max {
                break;
            }
            for (page, change) in overwritten(file, chunk, size).into_iter().filter(|(_, one)| !one.old.is_empty()) {
                memory += change.memory();
                discarded.push((page, Change { needs_journal: true, ..change }));
            }
        }
        Resize { size, bytes, discarded: (memory <= memory_max).then_some(discarded) }
    }
}

pub struct DirtyFile {
    /// The file's path when it became dirty. The file may have been renamed since.
    pub path: PathBuf,
    pub first_stamp: Stamp,
    pub last_stamp: Stamp,
    /// The changes to each dirty page, oldest first.
    pub pages: BTreeMap<u64, Vec<Change>>,
    /// The stamp of each change to the size since the last write-back, and the size before that change.
    sizes: Vec<(Stamp, u64)>,
    /// The changes to the size up to this stamp are durable, with or without their data.
    size_committed: Stamp,
    /// The changes to the size up to this stamp are durable, and their data has reached the device before them.
    pub size_committed_after_data: Stamp,
}

impl DirtyFile {
    pub fn new(path: &Path, stamp: Stamp) -> Self {
        DirtyFile {
            path: path.into(),
            first_stamp: stamp,
            last_stamp: stamp,
            pages: BTreeMap::new(),
            sizes: vec![],
            size_committed: 0,
            size_committed_after_data: 0,
        }
    }
    /// Adds one change, and returns the memory that it occupies.
    pub fn add(&mut self, stamp: Stamp, pages: Vec<Overwritten>, size: Option<u64>) -> usize {
        self.last_stamp = stamp;
        self.sizes.extend(size.map(|size| (stamp, size)));
        let mut memory = CHANGE_MEMORY;
        for (page, change) in pages {
            memory += change.memory();
            self.pages.entry(page).or_insert_with(|| Vec::with_capacity(1)).push(Change { stamp, ..change });
        }
        memory
    }
    pub fn memory(&self) -> usize {
        self.pages.values().flatten().map(Change::memory).sum::<usize>() + CHANGE_MEMORY * self.sizes.len()
    }
    pub fn is_clean(&self) -> bool {
        self.pages.is_empty() && self.uncommitted_sizes().is_empty()
    }
    /// Returns the size at the last write-back, unless the size has not changed since.
    pub fn synced_size(&self) -> Option<u64> {
        self.sizes.first().map(|(_, before)| *before)
    }
    /// Returns the changes to the size after `size_committed`.
    pub fn uncommitted_sizes(&self) -> &[(Stamp, u64)] {
        &self.sizes[self.sizes.partition_point(|(stamp, _)| *stamp <= self.size_committed)..]
    }
    /// Returns whether any change up to and including `stamp` may have allocated blocks.
    pub fn allocates(&self, stamp: Stamp) -> bool {
        self.uncommitted_sizes().first().is_some_and(|(first, _)| *first <= stamp) || self.has_new_blocks(stamp)
    }
    /// Returns whether any change up to and including `stamp` is in a page that has no block on the device.
    pub fn has_new_blocks(&self, stamp: Stamp) -> bool {
        self.pages.values().flatten().any(|change| change.stamp <= stamp && change.needs_journal)
    }
    /// Returns whether `page` is dirty, and has a block on the device.
    pub fn is_allocated(&self, page: u64) -> bool {
        self.pages.get(&page).is_some_and(|changes| !changes.iter().any(|change| change.needs_journal))
    }

    /// Makes the changes up to `stamp` durable in every page that overlaps the range `bytes`. `size` is the size that
    /// the file had at `stamp`.
    pub fn write_back(&mut self, stamp: Stamp, bytes: Range<u64>, size: u64) {
        // A page is written whole, so rewriting any part of it also saves the changes that failed earlier.
        self.drop_changes(stamp, bytes.clone(), |changes| changes.iter().any(|change| change.is_dirty_at(stamp)));
        if bytes.end >= size {
            return self.sizes.retain(|(changed, _)| *changed > stamp);
        }
        for (_, before) in self.sizes.iter_mut().filter(|(changed, _)| *changed <= stamp) {
            *before = bytes.end.max(*before);
        }
    }
    /// Makes the changes up to `stamp` durable in those pages of the range `bytes` that need no journal entry.
    pub fn write_in_place(&mut self, stamp: Stamp, bytes: Range<u64>) {
        self.drop_changes(stamp, bytes, |changes| {
            changes.iter().any(|change| change.is_dirty_at(stamp))
                && !changes.iter().any(|change| change.stamp <= stamp && change.needs_journal)
        });
    }
    /// Makes the truncation or `fallocate` at `stamp` durable. After that, a power loss cannot bring back the data that
    /// the call discarded.
    pub fn commit_resize(&mut self, stamp: Stamp, bytes: Range<u64>) {
        self.drop_changes(stamp, bytes, |_| true);
        self.commit_size(stamp);
    }
    /// Makes the size that the file had at `stamp` durable, but not its data.
    pub fn commit_size(&mut self, stamp: Stamp) {
        self.size_committed = self.size_committed.max(stamp);
    }
    fn drop_changes(&mut self, stamp: Stamp, bytes: Range<u64>, is_written: impl Fn(&[Change]) -> bool) {
        let mut clean = vec![];
        for (page, changes) in self.pages.range_mut(pages_of(bytes)).filter(|(_, changes)| is_written(changes)) {
            changes.retain(|change| change.stamp > stamp);
            if changes.is_empty() {
                clean.push(*page);
            }
        }
        for page in clean {
            self.pages.remove(&page);
        }
    }
    /// Marks the pages that overlap `bytes` as clean without writing them. Returns whether any of the pages was dirty.
    pub fn fail(&mut self, now: Stamp, bytes: Range<u64>) -> bool {
        let changes = self.pages.range_mut(pages_of(bytes)).flat_map(|(_, changes)| changes);
        let mut was_dirty = false;
        for change in changes.filter(|change| !change.has_failed()) {
            (change.failed_at, was_dirty) = (now, true);
        }
        was_dirty
    }
}
