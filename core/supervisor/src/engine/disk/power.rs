//! Simulated power loss. A random subset of the unsynced changes survives. The other changes are reverted in the real
//! files.
use super::handles::{id_of, link_to, read_padded, reopen};
use super::journal::{Action, Entry, Reverter};
use super::pages::{Change, DirtyFile, PAGE};
use super::{Disk, FileId, Stamp};
use crate::engine::kernel::root::Root;
use crate::engine::random::Random;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::Result;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

/// The unit that a disk writes atomically.
const SECTOR: usize = 512;
/// The probability that a power loss discards all unsynced changes. This is the usual fate of recently written data.
const TOTAL_LOSS: f64 = 0.25;
/// The probability that a power loss tears a page while the page is being written.
const TEARING: f64 = 0.2;

#[derive(Default, Debug)]
pub struct FileLoss {
    pub name: String,
    /// The number of unsynced bytes that were lost. `kept` is the number of unsynced bytes that survived.
    pub lost: u64,
    pub kept: u64,
    pub torn_pages: u64,
    /// The file's durable size, its size just before the power loss, and its size afterwards.
    pub sizes: [u64; 3],
}

#[derive(Default, Debug)]
pub struct Loss {
    pub files: Vec<FileLoss>,
    /// A description of each lost directory change, such as a rename.
    pub lost_names: Vec<String>,
    pub kept_names: usize,
    /// Whether the power loss kept a journal entry but discarded an earlier one. Never true on ext4.
    pub is_reordered: bool,
    /// The files that the power loss deleted or recreated. See [`Reverter::replaced`].
    pub replaced: Vec<(FileId, Option<FileId>)>,
}

/// The progress of one file's write-back at the moment of a power loss.
#[derive(Clone, Copy)]
enum Progress {
    /// The disk received every change up to this stamp, and no later change.
    UpTo(Stamp),
    /// Each page reached the disk with this probability. Whether the new file size reached the disk is decided
    /// separately, also at random.
    Scattered(f64),
}

struct Chooser<'a> {
    random: &'a mut Random,
    progress: Progress,
    /// The stamp of the first journal entry that was lost. Later changes that depend on the journal are lost too.
    horizon: Stamp,
}

impl Chooser<'_> {
    fn below(&mut self, end: usize) -> usize {
        self.random.within((0, end as u64)) as usize
    }
    /// Decides the fate of one page. Returns the number of its changes that survive, and whether the page is torn.
    fn page(&mut self, changes: &[Change]) -> (usize, bool) {
        let possible = changes.iter().take_while(|one| !one.needs_journal || one.stamp < self.horizon).count();
        let (count, is_torn) = match self.progress {
            Progress::UpTo(stamp) => (changes[..possible].partition_point(|change| change.stamp <= stamp), false),
            Progress::Scattered(share) if possible > 0 && self.random.bernoulli(share) => {
                let count = if self.random.bernoulli(0.5) { possible } else { 1 + self.below(possible) };
                (count, self.random.bernoulli(TEARING))
            }
            Progress::Scattered(_) => (0, false),
        };
        let count = changes[..count].iter().rposition(|change| !change.has_failed()).map_or(0, |last| last + 1);
        (count, is_torn)
    }
    fn size(&mut self, changes: &[(Stamp, u64)], current: u64) -> u64 {
        let after = |count: usize| changes.get(count).map_or(current, |(_, before)| *before);
        let possible = changes.partition_point(|(stamp, _)| *stamp < self.horizon);
        match self.progress {
            Progress::UpTo(last) => after(changes[..possible].partition_point(|(stamp, _)| *stamp <= last)),
            Progress::Scattered(_) => match self.below(4) {
                0 => after(self.below(possible + 1)),
                // Write-back extends a file page by page.
                1 => {
                    let page = self.random.within((after(0) / PAGE, after(possible) / PAGE)) + 1;
                    after(possible).min(page * PAGE)
                }
                _ => after(possible),
            },
        }
    }
}

fn differences(first: &[u8], second: &[u8]) -> u64 {
    first.iter().zip(second).filter(|(first, second)| first != second).count() as u64
}

/// Reverts each unsynced change to `file` unless the change survives the power loss.
fn damage(file: &File, dirty: &DirtyFile, mut chooser: Chooser) -> Result<FileLoss> {
    let before = file.metadata()?.len();
    let size = chooser.size(&dirty.sizes, before);
    let sizes = [dirty.sizes.first().map_or(before, |(_, size)| *size), before, size];
    // Space that was only allocated holds no data to lose.
    let cut_off = |page: &u64| before.min((page + 1) * PAGE).saturating_sub(size.max(page * PAGE));
    let mut loss = FileLoss { lost: dirty.pages.keys().map(cut_off).sum(), sizes, ..FileLoss::default() };
    file.set_len(size)?;
    for (page, changes) in dirty.pages.range(..size.div_ceil(PAGE)) {
        let (count, is_torn) = chooser.page(changes);
        let mut cached = [0; PAGE as usize];
        read_padded(file, &mut cached, page * PAGE);
        let mut survivor = cached;
        changes[count..].iter().rev().for_each(|change| change.revert(&mut survivor));
        let mut durable = survivor;
        changes[..count].iter().rev().for_each(|change| change.revert(&mut durable));

        let length = PAGE.min(size - page * PAGE) as usize;
        let (survivor, cached, durable) = (&mut survivor[..length], &cached[..length], &durable[..length]);
        let sectors = survivor.chunks(SECTOR).zip(durable.chunks(SECTOR)).zip((0..).step_by(SECTOR));
        // The write stops before one of the changed sectors, other than the first.
        let stops: Vec<usize> = sectors.filter(|((new, old), _)| new != old).map(|(_, at)| at).skip(1).collect();
        if is_torn && !stops.is_empty() {
            let stop = stops[chooser.below(stops.len())];
            survivor[stop..].copy_from_slice(&durable[stop..]);
            loss.torn_pages += 1;
        }
        loss.lost += differences(survivor, cached);
        loss.kept += differences(survivor, durable);
        if survivor != cached {
            file.write_all_at(survivor, page * PAGE)?;
        }
    }
    Ok(loss)
}

impl Disk {
    /// Discards a random subset of the unsynced changes, or all of them if `loses_all` is set. All processes of the
    /// node must have exited.
    pub fn lose_power(&mut self, root: &Root, random: &mut Random, loses_all: bool) -> Loss {
        self.check_mapped_files(|_| false);
        let loses_all = loses_all || random.bernoulli(TOTAL_LOSS);
        let count = self.journal.entries.len();
        let surviving = match random.within((0, 4)) {
            _ if loses_all => 0,
            0 | 1 => count,
            _ => random.within((0, count as u64 + 1)) as usize,
        };
        let has_name = |entry: &&Entry| entry.paths().next().is_some();
        let kept_names = self.journal.entries[..surviving].iter().filter(has_name).count();
        let horizon = self.journal.entries.get(surviving).map_or(Stamp::MAX, |entry| entry.stamp);
        self.commit_all(horizon - 1);

        let paths = self.find_dirty_files(root);
        let mut dirty: Vec<_> = std::mem::take(&mut self.files).into_iter().collect();
        dirty.sort_by_key(|(_, file)| file.first_stamp);
        let mut files = vec![];
        for (id, dirty) in dirty {
            let progress = match random.within((0, 8)) {
                _ if loses_all => Progress::UpTo(0),
                0 => Progress::UpTo(0),
                1 => Progress::UpTo(Stamp::MAX),
                2 | 3 => Progress::UpTo(random.within((dirty.first_stamp, dirty.last_stamp + 1))),
                other => Progress::Scattered([0.0, 0.5, 0.5, 0.9][other as usize - 4]),
            };
            let path = paths.get(&id).unwrap_or(&dirty.path);
            // A file that cannot be found or written keeps all its changes, which a power loss may also do.
            let Some(file) = self.open_dirty_file(root, id, path) else { continue };
            if let Ok(loss) = damage(&file, &dirty, Chooser { random, progress, horizon }) {
                files.push(FileLoss { name: self.short_name(path), ..loss });
            }
        }

        let journal = std::mem::take(&mut self.journal);
        let mut reverter = Reverter::new(root);
        let mut lost: Vec<_> = journal.entries.iter().rev().filter(|entry| reverter.revert(entry).is_ok()).collect();
        lost.reverse();
        let lost_names = lost.iter().filter_map(|entry| self.describe(entry)).collect();
        let is_reordered = lost.first().is_some_and(|entry| entry.stamp < journal.latest_durable);
        (self.ages, self.memory, self.has_protected_mapping, self.write_cache, self.rewrites) = Default::default();
        Loss { files, lost_names, kept_names, is_reordered, replaced: reverter.replaced }
    }

    fn describe(&self, entry: &Entry) -> Option<String> {
        let name = |path: &Path| self.short_name(path);
        Some(match &entry.action {
            Action::Create(path) => format!("create {}", name(path)),
            Action::Remove(path, _) => format!("remove {}", name(path)),
            Action::Rename(from, to, _) => format!("rename {} to {}", name(from), name(to)),
            Action::Exchange(first, second, _) => format!("exchange {} and {}", name(first), name(second)),
            Action::Resize(_) | Action::Allocate(..) => return None,
        })
    }

    /// Opens the dirty file `id` for writing. Uses `path`, or the journal's descriptor if the file has been deleted.
    fn open_dirty_file(&self, root: &Root, id: FileId, path: &Path) -> Option<File> {
        match self.journal.removed(id) {
            Some(removed) => reopen(&link_to(&removed.file), true).ok(),
            None => reopen(&link_to(&open_if(root, path, id)?), true).ok(),
        }
    }
    /// Searches the disk for dirty files that have been renamed, and returns their current paths. The search is cheaper
    /// than keeping a descriptor open for every dirty file.
    fn find_dirty_files(&self, root: &Root) -> BTreeMap<FileId, PathBuf> {
        let has_moved = |(id, file): &(&FileId, &DirtyFile)| {
            self.journal.removed(**id).is_none() && open_if(root, &file.path, **id).is_none()
        };
        let mut missing: BTreeSet<FileId> = self.files.iter().filter(has_moved).map(|(id, _)| *id).collect();
        // The directories to search, the likeliest last.
        let mut directories = self.directories.clone();
        directories.sort_by_key(|directory| directory.components().count());
        directories.extend(missing.iter().filter_map(|id| Some(self.files[id].path.parent()?.to_owned())));
        let (mut found, mut searched) = (BTreeMap::new(), BTreeSet::new());
        while let Some(path) = directories.pop().filter(|_| !missing.is_empty()) {
            let Ok(directory) = root.open(path.as_os_str().as_bytes(), libc::O_PATH) else { continue };
            if !self.holds(root, &path, &directory) || !searched.insert(path.clone()) {
                continue;
            }
            let entries = fs::read_dir(link_to(&directory)).into_iter().flatten().flatten();
            let entries: BTreeMap<_, _> = entries.filter_map(|e| Some((e.file_name(), e.metadata().ok()?))).collect();
            for (name, data) in entries {
                if data.is_dir() {
                    directories.push(path.join(name));
                } else if missing.remove(&id_of(&data)) {
                    found.insert(id_of(&data), path.join(name));
                }
            }
        }
        found
    }
}

/// Returns an `O_PATH` descriptor for the node's `path` if that path names the file `id`.
fn open_if(root: &Root, path: &Path, id: FileId) -> Option<File> {
    let file = root.open(path.as_os_str().as_bytes(), libc::O_PATH).ok()?;
    (id_of(&file.metadata().ok()?) == id).then_some(file)
}
