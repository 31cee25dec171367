//! The outcomes of a power loss: the kinds of state that a sweep tries in turn. See `docs/faults.md#crash-points`.
//!
//! An outcome only selects among the states that `power` and `damage` allow, so none is ever impossible. Listing the
//! outcomes reads no file, and may therefore list two that leave the same bytes.
use super::damage::{Pages, Progress};
use super::handles::path_of;
use super::journal::{Action, Entry};
use super::pages::{Change, DirtyFile, PAGE, pages_of};
use super::{Disk, FileId, Stamp};
use crate::engine::triggers::general_name;
use std::ops::Range;
use std::path::Path;

/// The number of files, the latest first, that are examined at a point. An older one had its turn when it was written.
const FILES_MAX: usize = 4;
/// The number of dirty pages of a file that are examined, so that a point takes constant time.
const PAGES_MAX: usize = 16;

/// What survives of the unsynced changes.
#[derive(Clone, Debug, PartialEq)]
pub enum Outcome {
    Nothing,
    Everything,
    Names,
    /// The names up to the last removal or replacement. The first visit of a point often has no old file to lose.
    Removals,
    Data,
    /// The data of the files with this general name.
    Only(String),
    Without(String),
    /// The data of the file that was written last.
    LatestFile,
    Pages(Pages),
}

const NAMES: [(&str, Outcome); 12] = [
    ("nothing", Outcome::Nothing),
    ("everything", Outcome::Everything),
    ("names", Outcome::Names),
    ("removals", Outcome::Removals),
    ("data", Outcome::Data),
    ("latest-file", Outcome::LatestFile),
    ("sizes", Outcome::Pages(Pages::None)),
    ("first-page", Outcome::Pages(Pages::First)),
    ("no-first-page", Outcome::Pages(Pages::AllButFirst)),
    ("no-middle-page", Outcome::Pages(Pages::AllButMiddle)),
    ("no-last-page", Outcome::Pages(Pages::AllButLast)),
    ("torn-pages", Outcome::Pages(Pages::Torn)),
];

impl Outcome {
    pub fn read(name: &str) -> Option<Outcome> {
        match name.split_once(' ') {
            Some(("only", file)) => Some(Outcome::Only(general_name(file))),
            Some(("without", file)) => Some(Outcome::Without(general_name(file))),
            _ => NAMES.into_iter().find(|(known, _)| *known == name).map(|(_, outcome)| outcome),
        }
    }
    pub fn name(&self) -> String {
        match self {
            Outcome::Only(file) => format!("only {file}"),
            Outcome::Without(file) => format!("without {file}"),
            _ => NAMES.iter().find(|(_, known)| known == self).map_or("", |(name, _)| name).into(),
        }
    }
}

/// What a node does with data at a point.
pub enum Activity<'a> {
    None,
    Write,
    Sync,
    /// A synchronous write, which the disk records only when it ends.
    SyncedWrite(&'a Path, Range<u64>),
}

/// The names of the outcomes at a point, the most harmful first.
#[derive(Default)]
pub struct Choices {
    /// Those that differ from each other.
    pub all: Vec<String>,
    /// Those that a sweep tries here. It meets the states of the others at a neighbouring point.
    pub swept: Vec<String>,
}

/// A summary of the unsynced data of one file.
struct Unsynced {
    name: String,
    pages: usize,
    /// The number of leading pages that may be lost although later ones survive. ext4 only cuts an append short.
    independent_pages: usize,
    can_tear: bool,
    survives_without_journal: bool,
    /// Whether the node has sent a message since it wrote the data, which may have been an acknowledgement.
    precedes_message: bool,
}

impl Unsynced {
    /// Describes data that the disk has not recorded yet.
    fn presumed(name: String, pages: usize) -> Self {
        Unsynced {
            name,
            pages,
            independent_pages: pages,
            can_tear: true,
            survives_without_journal: true,
            precedes_message: false,
        }
    }
}

impl Disk {
    /// Returns the outcomes at a point.
    ///
    /// Unsynced changes accumulate until a sync, so a sweep tries their partial losses there. It tries them earlier only
    /// if a name changes, or if the node has sent a message without a sync.
    pub fn outcomes(&self, activity: &Activity) -> Choices {
        let files = self.unsynced_files(activity);
        let all = self.differing_outcomes(&files);
        let is_overdue = |name: &String| files.iter().any(|file| file.name == *name && file.precedes_message);
        let has_overdue_name = self.entries_of_server().next().is_some_and(|entry| entry.stamp <= self.last_message);
        let is_swept = |outcome: &&Outcome| match (activity, outcome) {
            (Activity::Sync | Activity::SyncedWrite(..), _) => **outcome != Outcome::Everything || all.len() == 1,
            (_, Outcome::Everything) => true,
            (_, Outcome::Nothing) => has_overdue_name,
            (_, Outcome::Without(name)) => is_overdue(name),
            (Activity::Write, _) => files.first().is_some_and(|file| file.precedes_message),
            (Activity::None, _) => matches!(outcome, Outcome::Names | Outcome::Removals | Outcome::Data),
        };
        let swept = all.iter().filter(is_swept).map(Outcome::name).collect();
        Choices { all: all.iter().map(Outcome::name).collect(), swept }
    }

    fn differing_outcomes(&self, files: &[Unsynced]) -> Vec<Outcome> {
        let has_names = self.entries_of_server().any(|entry| !self.brings_data(entry));
        let mut outcomes = vec![];
        if has_names && !files.is_empty() {
            outcomes.push(Outcome::Names);
            let has_removal = self.entries_of_server().any(|entry| entry.removed().is_some());
            outcomes.extend(has_removal.then_some(Outcome::Removals));
        }
        if has_names || !files.is_empty() {
            outcomes.push(Outcome::Nothing);
        }
        if has_names && files.iter().any(|file| file.survives_without_journal) {
            outcomes.push(Outcome::Data);
        }
        outcomes.extend(of_single_files(files));
        outcomes.extend(self.of_pages(files));
        outcomes.push(Outcome::Everything);
        outcomes
    }

    fn of_pages(&self, files: &[Unsynced]) -> impl Iterator<Item = Outcome> + use<> {
        let any = |holds: fn(&Unsynced) -> bool| files.iter().any(holds);
        let grows = |file: &DirtyFile| !file.uncommitted_sizes().is_empty() && !file.pages.is_empty();
        let choices = [
            (Pages::First, any(|file| file.pages > 1)),
            (Pages::AllButFirst, any(|file| file.pages > 1 && file.independent_pages > 0)),
            (Pages::AllButMiddle, any(|file| file.pages > 2 && file.independent_pages > file.pages / 2)),
            (Pages::AllButLast, any(|file| file.pages > 2)),
            (Pages::Torn, any(|file| file.can_tear)),
            (Pages::None, !self.is_ext4() && self.files_of_server().any(|(_, file)| grows(file))),
        ];
        choices.into_iter().filter(|(_, differs)| *differs).map(|(pages, _)| Outcome::Pages(pages))
    }

    fn unsynced_files(&self, activity: &Activity) -> Vec<Unsynced> {
        let mut dirty: Vec<_> = self.files_of_server().collect();
        dirty.sort_by_cached_key(|(_, file)| Stamp::MAX - file.last_stamp);
        let summaries = dirty.into_iter().filter_map(|(id, file)| self.unsynced(*id, file));
        let mut files: Vec<_> = summaries.take(FILES_MAX).collect();
        if let Activity::SyncedWrite(path, bytes) = activity {
            files.push(Unsynced::presumed(self.general_name(path), pages_of(bytes.clone()).count()));
        }
        if matches!(activity, Activity::Sync | Activity::SyncedWrite(..)) {
            // A sync has found only the stores in its own range. Others may be in any mapped file.
            for mapped in self.mapped_files().into_iter().take(FILES_MAX) {
                let name = self.general_name(&path_of(mapped));
                match files.iter_mut().find(|file| file.name == name) {
                    Some(file) => file.pages = file.pages.max(2),
                    None => files.push(Unsynced { can_tear: false, ..Unsynced::presumed(name, 1) }),
                }
            }
        }
        files
    }

    /// Returns `None` if the file's only changes are truncations, or data whose sync has failed.
    fn unsynced(&self, id: FileId, file: &DirtyFile) -> Option<Unsynced> {
        let entries = || self.journal.entries.iter().filter(|entry| entry.file == id);
        let resize = entries().rfind(|entry| matches!(entry.action, Action::Resize(_))).map(|entry| entry.stamp);
        let latest = file.pages.iter().take(PAGES_MAX).filter_map(|(page, changes)| Some((*page, changes.last()?)));
        let written: Vec<(u64, &Change)> =
            latest.filter(|(_, change)| !change.has_failed() && Some(change.stamp) != resize).collect();

        let is_append = |(stamp, _): &&(Stamp, u64)| resize.is_none_or(|resize| resize < *stamp);
        let first_appended = file.uncommitted_sizes().iter().find(is_append).map_or(u64::MAX, |(_, size)| size / PAGE);
        let independent = || written.iter().filter(|(page, _)| !self.is_ext4() || *page < first_appended);
        let horizon = self.entries_of_server().next().map_or(Stamp::MAX, |entry| entry.stamp);
        let has_overwrite = written.iter().any(|(page, change)| *page < first_appended && !change.needs_journal);
        (!written.is_empty()).then(|| Unsynced {
            name: self.general_name(&file.path),
            pages: written.len(),
            independent_pages: independent().count(),
            can_tear: independent().any(|(_, change)| change.spans_sectors()),
            survives_without_journal: file.first_stamp < horizon || has_overwrite,
            precedes_message: file.first_stamp <= self.last_message,
        })
    }

    fn entries_of_server(&self) -> impl Iterator<Item = &Entry> {
        self.journal.entries.iter().filter(|entry| !self.scripts.have_made(entry.stamp))
    }

    pub(super) fn files_of_server(&self) -> impl Iterator<Item = (&FileId, &DirtyFile)> {
        let is_of_script = |stamp| self.scripts.have_made(stamp);
        self.files.iter().filter(move |(_, file)| !(is_of_script(file.first_stamp) && is_of_script(file.last_stamp)))
    }

    fn general_name(&self, path: &Path) -> String {
        general_name(&self.short_name(path))
    }

    /// Returns whether the survival of `entry` implies that of its file's data.
    fn brings_data(&self, entry: &Entry) -> bool {
        match entry.action {
            Action::Append => !self.is_committed_before_data(entry.file, entry.stamp),
            Action::Allocate { .. } => true,
            _ => false,
        }
    }

    /// Returns the length of the shortest part of the journal that has every name, and every size without data.
    fn entries_up_to_last_name(&self) -> usize {
        self.journal.entries.iter().rposition(|entry| !self.brings_data(entry)).map_or(0, |last| last + 1)
    }

    fn entries_up_to_last_removal(&self) -> usize {
        self.journal.entries.iter().rposition(|entry| entry.removed().is_some()).map_or(0, |last| last + 1)
    }

    /// Returns how many entries of the journal survive.
    pub(super) fn surviving_entries(&self, outcome: &Outcome) -> usize {
        let loses_data = |file| matches!(self.progress(outcome, file), Progress::UpTo(0));
        let must_be_lost =
            |entry: &Entry| self.brings_data(entry) && self.files.get(&entry.file).is_some_and(loses_data);
        match outcome {
            Outcome::Nothing | Outcome::Data => 0,
            Outcome::Removals => self.entries_up_to_last_removal(),
            Outcome::Names => self.entries_up_to_last_name(),
            _ => self.journal.entries.iter().take_while(|entry| !must_be_lost(entry)).count(),
        }
    }

    /// Returns how much of a file's data survives.
    pub(super) fn progress(&self, outcome: &Outcome, file: &DirtyFile) -> Progress {
        let is_kept = match outcome {
            Outcome::Pages(pages) => return Progress::Pages(*pages),
            Outcome::Nothing | Outcome::Names | Outcome::Removals => false,
            Outcome::Everything | Outcome::Data => true,
            Outcome::Only(name) => self.general_name(&file.path) == *name,
            Outcome::Without(name) => self.general_name(&file.path) != *name,
            Outcome::LatestFile => self.files.values().all(|other| other.last_stamp <= file.last_stamp),
        };
        Progress::UpTo(if is_kept { Stamp::MAX } else { 0 })
    }
}

fn of_single_files(files: &[Unsynced]) -> Vec<Outcome> {
    let is_first_of_name =
        |(place, file): &(usize, &Unsynced)| files[..*place].iter().all(|other| other.name != file.name);
    let distinct: Vec<&Unsynced> = files.iter().enumerate().filter(is_first_of_name).map(|(_, file)| file).collect();
    let mut outcomes = vec![];
    for file in &distinct {
        // After a message, the same bytes are another state, because clients may know of the lost data.
        if distinct.len() > 2 || file.precedes_message {
            outcomes.push(Outcome::Without(file.name.clone()));
        }
        let other_is_left_out = distinct.iter().any(|other| other.name != file.name && other.precedes_message);
        if distinct.len() > 2 || (distinct.len() == 2 && !other_is_left_out) {
            outcomes.push(Outcome::Only(file.name.clone()));
        }
    }
    if distinct.len() < files.len() {
        outcomes.push(Outcome::LatestFile);
    }
    outcomes
}
