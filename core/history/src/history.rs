//! The `History` type, which stores all events of a run in columns.

use std::borrow::Cow;
use std::ops::Range;
use std::sync::{Arc, OnceLock};

use crate::arrow::{Column, NO_ORDER, NO_TIMES};
use crate::columns::{Columns, FinishedText};
use crate::error::{Error, Result};
use crate::kind::Kind;
use crate::note::Note;
use crate::pairing::{self, NONE, Problem};
use crate::repair::{self, Repaired};
use crate::timeline::Timeline;

/// The maximum number of events in a history, chosen so that an event index fits in 32 bits.
pub const EVENTS_MAX: usize = u32::MAX as usize - 1;

/// The immutable, ordered record of all events in a run. A history is the only input of the checkers.
///
/// Rows are numbered consecutively from 0. In a history that was read or recorded, the row number is the event's index.
/// In a history that [`History::select`] returns, events keep their original indices; see [`History::index`].
pub struct History {
    columns: Columns<FinishedText>,
    partner: Vec<u32>,
    lines: Option<Vec<u32>>,
    origin: Option<Vec<u32>>,
    is_timed: bool,
    /// True if there are several events and all of them have the same time.
    is_constant: bool,
    lacks_order: bool,
    /// True if the history was sorted by time, or was selected from a sorted history.
    is_in_order: bool,
    truncated: bool,
    notes: Vec<Note>,
    by_key: OnceLock<Vec<(Box<str>, Vec<u32>)>>,
    timeline: OnceLock<Timeline>,
}

/// The information that a reader collects about a file in addition to its columns.
#[derive(Default)]
pub struct Provenance {
    /// The 1-based line number of each event, for text files.
    pub lines: Option<Vec<u32>>,
    /// True if the events have no timestamps. The event index is then used as the time in nanoseconds.
    pub timeless: bool,
    /// True if the file orders events only within each process, not between processes.
    pub lacks_order: bool,
    pub truncated: bool,
    pub notes: Vec<Note>,
}

impl History {
    /// Builds a history from columns that were read, and pairs invocations with completions.
    pub(crate) fn from_columns(columns: Columns, provenance: Provenance) -> Result<History> {
        let mut history = History::unpaired(columns.finish()?, provenance)?;
        history.partner = pairing::pair(&history);
        history.notes.extend(pairing::changed_keys(&history));
        Ok(history)
    }

    pub(crate) fn from_paired(columns: Columns, partner: Vec<u32>) -> Result<History> {
        let mut history = History::unpaired(columns.finish()?, Provenance::default())?;
        history.partner = partner;
        Ok(history)
    }

    /// Renumbers the events consecutively, starting at `row`. The recorder uses this when it returns the tail of a
    /// history.
    pub(crate) fn numbered_from(mut self, row: usize) -> History {
        self.origin = Some((row..row + self.len()).map(|index| index as u32).collect());
        self
    }

    /// Adds a note that names the file from which the history was read. The note is for users who specified only a
    /// directory.
    pub(crate) fn with_file(mut self, name: &str) -> History {
        self.notes.insert(0, Note { line: None, message: format!("the history was read from {name}") });
        self
    }

    fn unpaired(columns: Columns<FinishedText>, provenance: Provenance) -> Result<History> {
        if columns.kind.len() > EVENTS_MAX {
            return Err(Error::malformed(format!("more than {EVENTS_MAX} events")));
        }
        let time = &columns.time;
        Ok(History {
            is_constant: time.len() > 1 && time.iter().all(|&other| other == time[0]),
            columns,
            partner: Vec::new(),
            lines: provenance.lines,
            origin: None,
            is_timed: !provenance.timeless,
            lacks_order: provenance.lacks_order,
            is_in_order: false,
            truncated: provenance.truncated,
            notes: provenance.notes,
            by_key: OnceLock::new(),
            timeline: OnceLock::new(),
        })
    }

    pub fn len(&self) -> usize {
        self.columns.kind.len()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the time in nanoseconds since the run began, or the event index if the file has no timestamps.
    pub fn time(&self, row: usize) -> i64 {
        self.columns.time[row]
    }

    /// Returns the process number, which is negative for a nemesis.
    pub fn process(&self, row: usize) -> i64 {
        self.columns.process[row]
    }

    pub fn kind(&self, row: usize) -> Kind {
        match self.columns.kind[row] {
            0 => Kind::Invoke,
            1 => Kind::Ok,
            2 => Kind::Fail,
            // `Columns` accepts only the codes 0 to 3, so this code is 3.
            _ => Kind::Info,
        }
    }

    pub fn f(&self, row: usize) -> &str {
        self.columns.f.text(row)
    }

    pub fn key(&self, row: usize) -> Option<&str> {
        self.columns.key.get(row)
    }

    /// Returns the value as canonical JSON, or `None` for JSON `null`. Equal values have identical text.
    pub fn value(&self, row: usize) -> Option<&str> {
        self.columns.value.get(row)
    }

    pub fn node(&self, row: usize) -> Option<&str> {
        self.columns.node.get(row)
    }

    /// Returns the error as canonical JSON.
    pub fn error(&self, row: usize) -> Option<&str> {
        self.columns.error.get(row)
    }

    /// Returns the row of the completion for the invocation at `row`. Returns `None` if the operation never completed,
    /// or if `row` is not an invocation.
    pub fn completion(&self, row: usize) -> Option<usize> {
        self.partner(row, true)
    }

    /// Returns the row of the invocation for the completion at `row`. Returns `None` if the completion has no
    /// invocation, or if `row` is not a completion.
    pub fn invocation(&self, row: usize) -> Option<usize> {
        self.partner(row, false)
    }

    fn partner(&self, row: usize, of_invocation: bool) -> Option<usize> {
        let partner = self.partner[row];
        let is_invocation = self.columns.kind[row] == Kind::Invoke as u8;
        (partner != NONE && is_invocation == of_invocation).then_some(partner as usize)
    }

    /// Returns the event's original index, which is preserved when events are selected or sorted.
    pub fn index(&self, row: usize) -> usize {
        self.origin.as_ref().map_or(row, |origin| origin[row] as usize)
    }

    /// Returns the event's 1-based line number in its source file, or `None` if the source is not a text file.
    pub fn line(&self, row: usize) -> Option<u64> {
        self.lines.as_ref().map(|lines| u64::from(lines[row]))
    }

    /// Returns whether the events have meaningful times. The times are meaningless if the file has no timestamps or if
    /// all timestamps are equal. Checkers can then use only the order of the events.
    pub fn has_times(&self) -> bool {
        self.is_timed && !self.is_constant
    }

    /// Returns whether the source file has timestamps. Without timestamps, [`History::time`] returns event indices.
    pub fn is_timed(&self) -> bool {
        self.is_timed
    }

    /// Returns whether the order between events of different processes is unknown.
    pub fn lacks_order(&self) -> bool {
        self.lacks_order
    }

    pub fn timeline(&self) -> &Timeline {
        self.timeline.get_or_init(|| if self.is_in_order { Timeline::Rows } else { Timeline::of(self) })
    }

    /// Returns a copy of the history that is sorted by time. Returns `None` if the events are already in order, or if
    /// their order in time is unknown. See [`crate::timeline`].
    pub fn in_order(&self) -> Option<&Arc<History>> {
        match self.timeline() {
            Timeline::Reordered(reordered) => Some(&reordered.history),
            Timeline::Rows | Timeline::Backwards(_) => None,
        }
    }

    /// Returns notes that describe which input the reader corrected or omitted.
    pub fn notes(&self) -> &[Note] {
        &self.notes
    }

    /// Returns whether the source file was truncated. A truncated file lacks the last events of the run.
    pub fn truncated(&self) -> bool {
        self.truncated
    }

    /// Returns the whole time column, for bulk processing.
    pub fn times(&self) -> &[i64] {
        &self.columns.time
    }

    pub fn processes(&self) -> &[i64] {
        &self.columns.process
    }

    /// Returns the whole type column, as [`Kind`] codes.
    pub fn kinds(&self) -> &[u8] {
        &self.columns.kind
    }

    pub(crate) fn columns(&self) -> [Column<'_>; 8] {
        self.columns.views()
    }

    /// Returns the value for the `splitbrain.times` key in the Arrow schema's metadata. The value marks a history that
    /// has no timestamps, or no order between processes. Returns `None` for any other history.
    pub(crate) fn times_mark(&self) -> Option<&'static str> {
        match (self.is_timed, self.lacks_order) {
            (false, _) => Some(NO_TIMES),
            (_, true) => Some(NO_ORDER),
            _ => None,
        }
    }

    /// Groups the row numbers by key. Keys are listed in order of first appearance. Events without a key are omitted.
    pub fn by_key(&self) -> &[(Box<str>, Vec<u32>)] {
        self.by_key.get_or_init(|| {
            let mut places = std::collections::HashMap::<&str, usize>::new();
            let mut groups: Vec<(Box<str>, Vec<u32>)> = Vec::new();
            for row in 0..self.len() {
                let Some(key) = self.key(row) else { continue };
                let place = *places.entry(key).or_insert_with(|| {
                    groups.push((key.into(), Vec::new()));
                    groups.len() - 1
                });
                groups[place].1.push(row as u32);
            }
            groups
        })
    }

    /// Returns at most `limit` problems, such as unpaired events and decreasing timestamps. See [`Problem`].
    ///
    /// A sorted copy never has problems, because a history is sorted only if all its events can be paired.
    pub fn problems(&self, limit: usize) -> Vec<Problem> {
        if self.is_in_order {
            return Vec::new();
        }
        pairing::problems(self, limit)
    }

    /// Returns a copy of the history without the events that cannot be paired. See [`Repaired`].
    pub fn repaired(&self) -> Result<Repaired> {
        repair::repair(self)
    }

    /// Returns a history that contains only `rows`. The row numbers must be strictly ascending. An invocation and its
    /// completion stay paired if both are selected.
    pub fn select(&self, rows: &[u32]) -> Result<History> {
        self.selected(rows, |row| self.process(row as usize))
    }

    /// Selects rows like [`History::select`], but calls `process` to get the process number of each row.
    pub(crate) fn selected(&self, rows: &[u32], process: impl Fn(u32) -> i64) -> Result<History> {
        if let Some(pair) = rows.windows(2).find(|pair| pair[0] >= pair[1]) {
            return Err(Error::malformed(format!("selected rows must ascend, but {} follows {}", pair[1], pair[0])));
        }
        if let Some(&last) = rows.last().filter(|&&last| last as usize >= self.len()) {
            return Err(Error::malformed(format!("row {last} selected from a history of {} events", self.len())));
        }
        let place = |row: u32| rows.binary_search(&row).map_or(NONE, |place| place as u32);
        let mut history = self.taken(rows, process, place)?;
        history.is_in_order = self.is_in_order;
        Ok(history)
    }

    /// Returns a history with the events in the order of `rows`.
    pub(crate) fn rearranged(&self, rows: &[u32]) -> Result<History> {
        let mut places = vec![NONE; self.len()];
        (0u32..).zip(rows).for_each(|(place, &row)| places[row as usize] = place);
        let place = |row: u32| places.get(row as usize).copied().unwrap_or(NONE);
        let mut history = self.taken(rows, |row| self.process(row as usize), place)?;
        history.is_in_order = true;
        Ok(history)
    }

    /// Builds a new history from `rows`. The `place` callback maps an old row number to a new row number. The mapping
    /// keeps invocations paired with their completions.
    fn taken(&self, rows: &[u32], process: impl Fn(u32) -> i64, place: impl Fn(u32) -> u32) -> Result<History> {
        let mut columns = Columns::new();
        for &row in rows {
            columns.process.push(process(row));
            let row = row as usize;
            self.copy(row, self.f(row), self.key(row), self.value(row), &mut columns)?;
        }
        let provenance = Provenance {
            lines: self.lines.as_ref().map(|lines| rows.iter().map(|&row| lines[row as usize]).collect()),
            ..self.provenance()
        };
        let partner = rows.iter().map(|&row| place(self.partner[row as usize])).collect();
        let mut history = History::unpaired(columns.finish()?, provenance)?;
        history.partner = partner;
        history.origin = Some(rows.iter().map(|&row| self.index(row as usize) as u32).collect());
        Ok(history)
    }

    /// Returns the history's flags and reader notes as a `Provenance` without line numbers.
    fn provenance(&self) -> Provenance {
        let (timeless, lacks_order, truncated) = (!self.is_timed, self.lacks_order, self.truncated);
        Provenance { lines: None, timeless, lacks_order, truncated, notes: self.notes.clone() }
    }

    /// Returns a copy of the history in which each event has the function, key and value that `label` returns for its
    /// row.
    pub(crate) fn relabelled<'a>(
        &'a self,
        label: impl Fn(usize) -> (&'a str, Option<&'a str>, Option<Cow<'a, str>>),
    ) -> Result<History> {
        let mut columns = Columns::new();
        for row in 0..self.len() {
            let (f, key, value) = label(row);
            columns.process.push(self.process(row));
            self.copy(row, f, key, value.as_deref(), &mut columns)?;
        }
        let mut history =
            History::unpaired(columns.finish()?, Provenance { lines: self.lines.clone(), ..self.provenance() })?;
        history.is_in_order = self.is_in_order;
        history.partner.clone_from(&self.partner);
        history.origin.clone_from(&self.origin);
        Ok(history)
    }

    /// Appends the event at `row` to `columns`, with the given function, key and value. The caller must fill the
    /// `process` column.
    fn copy(&self, row: usize, f: &str, key: Option<&str>, value: Option<&str>, columns: &mut Columns) -> Result<()> {
        columns.time.push(self.time(row));
        columns.f.push(Some(f))?;
        columns.key.push(key)?;
        columns.value.push(value)?;
        columns.node.push(self.node(row))?;
        columns.error.push(self.error(row))?;
        columns.kind.push(self.columns.kind[row]);
        Ok(())
    }
}

/// Splits `len` rows into ranges of at most `rows` rows, for processing a long history in chunks.
pub fn chunks(len: usize, rows: usize) -> impl Iterator<Item = Range<usize>> {
    (0..len).step_by(rows).map(move |from| from..len.min(from + rows))
}
