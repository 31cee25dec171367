//! The effect of a power loss on the data and the size of one file.
use super::Stamp;
use super::handles::read_padded;
use super::loss::DataLoss;
use super::pages::{Change, DirtyFile, PAGE, SECTOR};
use crate::engine::random::Random;
use std::fs::File;
use std::io::Result;
use std::os::unix::fs::FileExt;

/// The probability that a power loss tears a page while the page is being written.
const TEARING: f64 = 0.2;

/// The progress of one file's write-back at the moment of a power loss.
#[derive(Clone, Copy)]
pub enum Progress {
    /// The disk received every change up to this stamp, and no later change.
    UpTo(Stamp),
    /// Each page reached the disk with this probability. Whether the new file size reached the disk is decided
    /// separately, also at random.
    Scattered(f64),
    /// Half of the pages reached the disk, and a file that grew across page boundaries ends at one of them.
    Interrupted,
    Pages(Pages),
}

/// Which of a file's dirty pages reached the disk.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Pages {
    None,
    First,
    AllButFirst,
    AllButMiddle,
    AllButLast,
    /// A part of each.
    Torn,
}

impl Pages {
    fn include(self, place: usize, count: usize) -> bool {
        match self {
            Pages::None => false,
            Pages::First => place == 0,
            Pages::AllButFirst => place > 0 || count == 1,
            Pages::AllButMiddle => place != count / 2 || count == 1,
            Pages::AllButLast => place + 1 < count || count == 1,
            Pages::Torn => true,
        }
    }
    /// Returns the page at which the write-back stopped, if it did.
    fn stop(self, dirty: &DirtyFile) -> Option<u64> {
        let mut later = dirty.pages.keys().copied().skip(1);
        match self {
            Pages::First => later.next(),
            Pages::AllButLast => later.next_back(),
            _ => None,
        }
    }
}

pub struct Chooser<'a> {
    pub random: &'a mut Random,
    pub progress: Progress,
    /// The stamp of the first journal entry that was lost. Later changes that depend on the journal are lost too.
    pub horizon: Stamp,
    /// Whether the file grows beyond its committed size only after the appended data has reached the disk.
    pub writes_data_first: bool,
}

impl Chooser<'_> {
    fn below(&mut self, end: usize) -> usize {
        self.random.within((0, end as u64)) as usize
    }
    /// Decides the fate of one page. Returns the number of its changes that survive, and whether the page is torn.
    /// The changes up to the stamp `written` always survive. The page is number `place` of `dirty_pages`.
    fn page(&mut self, changes: &[Change], written: Stamp, place: usize, dirty_pages: usize) -> (usize, bool) {
        let possible = changes.iter().take_while(|one| !one.needs_journal || one.stamp < self.horizon).count();
        let (count, is_torn) = match self.progress {
            Progress::Interrupted if self.random.bernoulli(0.5) => (possible, self.random.bernoulli(TEARING)),
            Progress::UpTo(stamp) => (changes[..possible].partition_point(|change| change.stamp <= stamp), false),
            Progress::Scattered(share) if possible > 0 && self.random.bernoulli(share) => {
                let count = if self.random.bernoulli(0.5) { possible } else { 1 + self.below(possible) };
                (count, self.random.bernoulli(TEARING))
            }
            Progress::Pages(pages) if pages.include(place, dirty_pages) => (possible, pages == Pages::Torn),
            Progress::Scattered(_) | Progress::Interrupted | Progress::Pages(_) => (0, false),
        };
        let required = changes.partition_point(|change| change.stamp <= written);
        let (count, is_torn) = (count.max(required), is_torn && required == 0);
        let count = changes[..count].iter().rposition(|change| !change.has_failed()).map_or(0, |last| last + 1);
        (count, is_torn)
    }
    /// Decides the size of a file whose size was `current`.
    fn size(&mut self, dirty: &DirtyFile, current: u64) -> u64 {
        let changes = dirty.uncommitted_sizes();
        let changes = &changes[changes.partition_point(|(stamp, _)| *stamp <= dirty.size_committed_after_data)..];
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
            Progress::Pages(pages) => {
                pages.stop(dirty).map_or(u64::MAX, |page| after(0).max(page * PAGE)).min(after(possible))
            }
            Progress::Interrupted => {
                // The growth up to the first boundary may be committed already.
                let least = after(0).max(dirty.synced_size().unwrap_or(current) + 1);
                let page = self.random.within((least.div_ceil(PAGE), after(possible).div_ceil(PAGE)));
                after(possible).min(page * PAGE)
            }
        }
    }
}

fn differences(first: &[u8], second: &[u8]) -> u64 {
    first.iter().zip(second).filter(|(first, second)| first != second).count() as u64
}

/// Returns the stamp of the change by which a file reached the size `size`, or 0 if it had that size before `changes`.
fn stamp_of_growth(changes: &[(Stamp, u64)], size: u64) -> Stamp {
    changes.iter().take_while(|(_, before)| *before < size).last().map_or(0, |(stamp, _)| *stamp)
}

/// Reverts each unsynced change to `file` unless the change survives the power loss.
pub fn damage(file: &File, dirty: &DirtyFile, mut chooser: Chooser) -> Result<DataLoss> {
    let size_before = file.metadata()?.len();
    let size = chooser.size(dirty, size_before);
    // Space that was only allocated holds no data to lose.
    let cut_off = |page: &u64| size_before.min((page + 1) * PAGE).saturating_sub(size.max(page * PAGE));
    let dropped = dirty.pages.keys().map(cut_off).sum();
    let synced_size = dirty.synced_size().unwrap_or(size_before);
    let mut loss = DataLoss { lost: dropped, dropped, synced_size, size_before, size, ..DataLoss::default() };
    file.set_len(size)?;

    let committed_size = dirty.uncommitted_sizes().first().map_or(size_before, |(_, before)| *before);
    let grown_at = stamp_of_growth(dirty.uncommitted_sizes(), size);
    for (place, (page, changes)) in dirty.pages.range(..size.div_ceil(PAGE)).enumerate() {
        let is_written = chooser.writes_data_first && *page >= committed_size / PAGE;
        let (count, is_torn) = chooser.page(changes, if is_written { grown_at } else { 0 }, place, dirty.pages.len());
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
        let lost = differences(survivor, cached);
        loss.lost += lost;
        if survivor.iter().zip(cached).all(|(new, old)| new == old || *new == 0) {
            loss.zeroed += lost;
        }
        loss.kept += differences(survivor, durable);
        let differs = |at: &usize| survivor[*at] != cached[*at];
        if let Some((first, last)) = (0..length).find(differs).zip((0..length).rfind(differs)) {
            loss.changed.push(page * PAGE + first as u64..page * PAGE + last as u64 + 1);
            file.write_all_at(survivor, page * PAGE)?;
        }
    }
    Ok(loss)
}
