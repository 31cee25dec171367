//! Assembly of history rows from the fields of events. Fields may arrive in any order, and omitted fields get default
//! values.

use std::collections::HashMap;
use std::io::Read;

use super::cursor::{Cursor, Step, Stop};
use super::marks;
use super::rebalances;
use super::source::Source;
use super::words::{plain, respelled_function};
use crate::columns::Columns;
use crate::error::{Error, Result};
use crate::history::{EVENTS_MAX, History, Provenance};
use crate::json;
use crate::kind::Kind;
use crate::note::{Correction, Notes};

/// The recognized fields of an event. All other fields are ignored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Field {
    Time,
    Process,
    Type,
    F,
    Key,
    Value,
    Node,
    Error,
}

impl Field {
    pub fn name(self) -> &'static str {
        match self {
            Field::Time => "time",
            Field::Process => "process",
            Field::Type => "type",
            Field::F => "f",
            Field::Key => "key",
            Field::Value => "value",
            Field::Node => "node",
            Field::Error => "error",
        }
    }

    pub fn named(name: &[u8]) -> Option<Field> {
        Some(match name {
            b"time" => Field::Time,
            b"process" => Field::Process,
            b"type" => Field::Type,
            b"f" => Field::F,
            b"key" => Field::Key,
            b"value" => Field::Value,
            b"node" => Field::Node,
            b"error" => Field::Error,
            _ => return None,
        })
    }
}

/// The state of the event being read. Its text fields are written directly to the columns.
#[derive(Default)]
pub struct Draft {
    pub time: Option<i64>,
    pub process: Option<i64>,
    /// The index of the process's name in `Events::names`, if the file gives a name instead of a process number.
    name: Option<usize>,
    pub kind: Option<Kind>,
    seen: u8,
    /// The phase of the run that the event belongs to. Set only if the event has a flag such as `final?`. See `marks`.
    pub phase: Option<&'static str>,
    /// The JSON of the event's `rebalance-log`, unless that is empty.
    rebalances: Option<Vec<u8>>,
}

impl Draft {
    /// Marks a field as seen. Returns false if the field is a duplicate.
    pub fn see(&mut self, field: Field) -> bool {
        let bit = 1 << field as u8;
        let new = self.seen & bit == 0;
        self.seen |= bit;
        new
    }

    /// Returns whether the event being read already has a value for `field`. Only the time, process and type are
    /// tracked, so other fields yield false.
    pub fn has_value(&self, field: Field) -> bool {
        match field {
            Field::Time => self.time.is_some(),
            Field::Process => self.process.is_some(),
            Field::Type => self.kind.is_some(),
            _ => false,
        }
    }

    fn has(&self, field: Field) -> bool {
        self.seen & 1 << field as u8 != 0
    }
}

/// A builder that collects the events of a history as they are read.
pub struct Events {
    pub columns: Columns,
    /// A buffer for parsed values that are not stored.
    pub scratch: Vec<u8>,
    lines: Vec<u32>,
    untimed: usize,
    /// The process names, numbered in order of appearance.
    names: HashMap<String, usize>,
    /// The rows that still need a process number. If a row names its process, the entry also holds the index of that
    /// name.
    unnumbered: Vec<(u32, Option<usize>)>,
    /// The rows that have a phase flag, with the name of the phase.
    pub flagged: Vec<(usize, &'static str)>,
    pub notes: Notes,
    /// True if the order between events of different processes is unknown.
    pub lacks_order: bool,
    pub truncated: bool,
}

/// The placeholder for a missing timestamp.
const NO_TIME: i64 = i64::MIN;

/// The placeholder for a missing process number. `number_processes` replaces the placeholder after reading.
const NO_PROCESS: i64 = -1;

impl Events {
    pub fn new() -> Events {
        Events {
            columns: Columns::new(),
            scratch: Vec::new(),
            lines: Vec::new(),
            untimed: 0,
            names: HashMap::new(),
            unnumbered: Vec::new(),
            flagged: Vec::new(),
            notes: Notes::default(),
            lacks_order: false,
            truncated: false,
        }
    }

    /// Stores one field of the event being read.
    ///
    /// The caller must have put the field's canonical JSON in `scratch`. `at` is the field's position in the input. For
    /// the value and error fields, use `push_json` instead.
    pub fn push_field(&mut self, cursor: &mut Cursor<'_>, at: usize, draft: &mut Draft, field: Field) -> Step<()> {
        let json = self.scratch.as_slice();
        // Fast path for the usual form of each field.
        match field {
            Field::Time => draft.time = digits(json),
            Field::Process => draft.process = digits(json),
            Field::Type => draft.kind = Kind::from_name(json::inside(json)),
            _ => {}
        }
        if draft.has_value(field) {
            return Ok(());
        }
        let text = std::str::from_utf8(json).unwrap_or_default();
        let is_null = json == b"null";
        let inside = text.strip_prefix('"').and_then(|text| text.strip_suffix('"'));
        let number = || text.parse().ok();
        let number_inside = || inside.and_then(parse_integer);
        let wanted = match field {
            Field::Time => {
                draft.time = number().or_else(|| number_inside().inspect(|_| cursor.correct(Correction::NumberAsText)));
                (draft.time.is_none() && !is_null).then_some("a time in integer nanoseconds")
            }
            Field::Process => {
                draft.process = number();
                match inside {
                    Some(name) if draft.process.is_none() => {
                        let name = plain(name).into_owned();
                        self.push_process(cursor, draft, &name);
                    }
                    _ => {}
                }
                (draft.process.is_none() && !is_null).then_some("a process: an integer, a name or nemesis")
            }
            Field::Type => {
                draft.kind = inside.and_then(|name| Kind::from_name(plain(name).as_bytes()));
                cursor.correct(Correction::Spelling);
                draft.kind.is_none().then_some("a type: invoke, ok, fail or info")
            }
            // A null function is treated as absent.
            Field::F if is_null => {
                draft.seen &= !(1 << Field::F as u8);
                None
            }
            Field::F if inside.is_none() => Some("a name for f"),
            _ => {
                if let Some(name) = inside.filter(|_| field == Field::F).and_then(respelled_function) {
                    cursor.correct(Correction::Spelling);
                    self.scratch = format!("\"{name}\"").into_bytes();
                }
                self.push_label(at, field)?;
                None
            }
        };
        match wanted {
            Some(wanted) => {
                cursor.at = at;
                cursor.expected(wanted)
            }
            None => Ok(()),
        }
    }

    /// Sets the draft's process from the string `name`. A string that starts with `nemesis` becomes process -1. A
    /// numeric string becomes that number. Any other string is recorded as a name, which `number_processes` later
    /// replaces with a number.
    fn push_process(&mut self, cursor: &mut Cursor<'_>, draft: &mut Draft, name: &str) {
        draft.process = if name.starts_with("nemesis") { Some(-1) } else { parse_integer(name) };
        if draft.process.is_some() {
            if !name.starts_with("nemesis") {
                cursor.correct(Correction::NumberAsText);
            }
            return;
        }
        cursor.correct(Correction::Process);
        draft.process = Some(NO_PROCESS);
        let next = self.names.len();
        draft.name = Some(*self.names.entry(name.to_owned()).or_insert(next));
    }

    /// Appends the JSON in `scratch` to the `f`, `key` or `node` column. A string is stored without its quotes. JSON
    /// `null` becomes a null row. Any other value is stored as JSON.
    pub fn push_label(&mut self, at: usize, field: Field) -> Step<()> {
        let json = self.scratch.as_slice();
        let column = match field {
            Field::Key => &mut self.columns.key,
            Field::F => &mut self.columns.f,
            _ => &mut self.columns.node,
        };
        match json {
            b"null" => {}
            [b'"', inside @ .., b'"'] if !inside.contains(&b'\\') => column.open().extend_from_slice(inside),
            [b'"', ..] => {
                let Some(text) = unquoted(json) else {
                    return Err(Stop::Bad(at, "a name contains half a surrogate pair".to_owned()));
                };
                column.open().extend_from_slice(text.as_bytes());
            }
            _ => column.open().extend_from_slice(json),
        }
        column.commit(json != b"null").map_err(|error| Stop::Bad(at, error.to_string()))
    }

    /// Assigns the event to `phase` if `scratch` holds the JSON `true`. The caller must have put the value of a phase
    /// flag, such as `final?`, in `scratch`.
    #[inline]
    pub fn push_flag(&self, draft: &mut Draft, phase: Option<&'static str>) {
        if phase.is_some() && self.scratch == b"true" {
            draft.phase = phase;
        }
    }

    /// Takes the event's `rebalance-log`, which the caller must have put in `scratch`.
    pub fn push_rebalances(&self, draft: &mut Draft) {
        draft.rebalances = self.scratch.starts_with(b"[{").then(|| self.scratch.clone());
    }

    /// Calls `push`, which parses an event's value or error and writes it directly to the column for `field`.
    pub fn push_json(&mut self, at: usize, field: Field, push: impl FnOnce(&mut Vec<u8>) -> Step<()>) -> Step<()> {
        let column = match field {
            Field::Value => &mut self.columns.value,
            _ => &mut self.columns.error,
        };
        push(column.open())?;
        column.commit_json().map_err(|error| Stop::Bad(at, error.to_string()))
    }

    /// Completes the row by filling in its missing fields. `at` is the position where the event begins.
    pub fn finish(&mut self, cursor: &mut Cursor<'_>, at: usize, draft: &Draft) -> Step<()> {
        let bad = |error: Error| Stop::Bad(at, error.to_string());
        let Some(kind) = draft.kind else {
            return cursor.bad(at, "an event without a type; expected invoke, ok, fail or info");
        };
        let row = self.columns.len();
        if row >= EVENTS_MAX {
            return cursor.bad(at, format!("more than {EVENTS_MAX} events"));
        }
        let columns = &mut self.columns;
        let absent = [
            (Field::Key, &mut columns.key),
            (Field::Value, &mut columns.value),
            (Field::Node, &mut columns.node),
            (Field::Error, &mut columns.error),
        ];
        for (field, column) in absent {
            if !draft.has(field) {
                column.push(None).map_err(bad)?;
            }
        }
        if let Some(log) = draft.rebalances.as_deref().filter(|_| kind == Kind::Ok) {
            rebalances::add_to_last(&mut columns.error, log).map_err(bad)?;
        }
        if !draft.has(Field::F) {
            // A `fail` or `info` completion may omit its value.
            let is_answer = matches!(kind, Kind::Fail | Kind::Info);
            if !columns.value.last().map_or(is_answer, |value| value.starts_with(b"[[")) {
                return cursor.bad(at, "an event without a function (f) whose value is not a transaction; expected f");
            }
            cursor.correct(Correction::NoFunction);
            columns.f.push(Some("txn")).map_err(bad)?;
        }
        if draft.process.is_none() || draft.name.is_some() {
            self.unnumbered.push((row as u32, draft.name));
        }
        if let Some(phase) = draft.phase {
            self.flagged.push((row, phase));
        }
        self.untimed += usize::from(draft.time.is_none());
        columns.time.push(draft.time.unwrap_or(NO_TIME));
        columns.process.push(draft.process.unwrap_or(NO_PROCESS));
        columns.kind.push(kind as u8);
        Ok(())
    }

    /// Reads all events from `source` by calling `next` repeatedly. The `next` callback parses one event from the
    /// buffered input and advances the cursor. The callback returns the event's start position, or `None` if no event
    /// remains.
    pub fn read_all<R: Read>(
        &mut self,
        source: &mut Source<R>,
        mut next: impl FnMut(&mut Events, &mut Cursor<'_>, bool) -> Step<Option<usize>>,
    ) -> Result<()> {
        loop {
            let row = self.columns.len();
            let mut cursor = Cursor::new(source.unread());
            match next(self, &mut cursor, source.ended()) {
                Ok(Some(begin)) => {
                    let (line, end) = (source.line(begin), cursor.at);
                    self.end_line(line);
                    if !cursor.corrections.is_empty() {
                        self.notes.add(cursor.corrections, Some(line));
                    }
                    source.consume(end);
                }
                Ok(None) if source.ended() => return Ok(()),
                Err(Stop::Short) if source.ended() => {
                    self.columns.truncate(row);
                    self.truncated = true;
                    return Ok(());
                }
                Ok(None) | Err(Stop::Short) => {
                    self.columns.truncate(row);
                    source.more_of_event()?;
                    self.columns.value.reserve(source.unread().len())?;
                }
                Err(Stop::Bad(place, message)) => return Err(Error::at(source.line(place), message)),
            }
        }
    }

    /// Assigns `line` to all rows added since the previous call.
    pub fn end_line(&mut self, line: u64) {
        self.lines.resize(self.columns.len(), u32::try_from(line).unwrap_or(u32::MAX));
    }

    /// Records a line number for an event that was inserted at `row`. The new event gets the line number of the event
    /// that follows.
    pub fn repeat_line(&mut self, row: usize) {
        if let Some(&line) = self.lines.get(row) {
            self.lines.insert(row, line);
        }
    }

    /// Discards the line numbers. They would be misleading when the parsed text was generated from a binary file.
    pub fn forget_lines(&mut self) {
        self.lines.clear();
        self.notes.forget_lines();
    }

    pub fn into_history(mut self) -> Result<History> {
        let timeless = self.untimed == self.columns.len();
        self.number_processes();
        if !self.flagged.is_empty() {
            marks::insert(&mut self)?;
        }
        self.fill_times(timeless);
        if self.lacks_invocations() {
            self.invoke_all()?;
        }
        let provenance = Provenance {
            // Binary formats have no line numbers.
            lines: (self.lines.len() == self.columns.len()).then_some(self.lines),
            timeless: timeless && !self.lacks_order,
            lacks_order: self.lacks_order,
            truncated: self.truncated,
            notes: self.notes.into_list(),
        };
        History::from_columns(self.columns, provenance)
    }

    /// Gives each event without a timestamp the time of the previous event. If no event has a timestamp, uses each
    /// event's index as its time.
    fn fill_times(&mut self, timeless: bool) {
        if timeless {
            self.columns.time = (0..self.columns.len() as i64).collect();
            return;
        }
        if self.untimed == 0 {
            return;
        }
        let times = &mut self.columns.time;
        let first = times.iter().position(|&time| time == NO_TIME).unwrap_or_default();
        self.notes.add_some(Correction::NoTime, self.lines.get(first).copied().map(u64::from), self.untimed);
        let mut before = times.iter().copied().find(|&time| time != NO_TIME).unwrap_or_default();
        for time in times {
            if *time == NO_TIME {
                *time = before;
            }
            before = *time;
        }
    }

    /// Assigns process numbers to named processes and to events without a process. The new numbers are higher than any
    /// process number in the file.
    fn number_processes(&mut self) {
        let columns = &mut self.columns;
        let free = columns.process.iter().copied().max().unwrap_or(NO_PROCESS).max(NO_PROCESS).saturating_add(1);
        let nameless: Vec<u32> =
            self.unnumbered.iter().filter(|(_, name)| name.is_none()).map(|&(row, _)| row).collect();
        // Completions without invocations may be unrelated, so each is assigned its own client.
        let is_one_client = nameless.iter().any(|&row| columns.kind[row as usize] == Kind::Invoke as u8);
        if let (true, Some(&first)) = (is_one_client, nameless.first()) {
            let line = self.lines.get(first as usize).copied().map(u64::from);
            self.notes.add_some(Correction::NoProcess, line, nameless.len());
        }
        let mut next = self.names.len();
        for &(row, name) in &self.unnumbered {
            columns.process[row as usize] = free.saturating_add(name.unwrap_or(next) as i64);
            next += usize::from(name.is_none() && !is_one_client);
        }
    }

    /// Returns whether all client events are transaction completions, with no invocations. Elle accepts such histories.
    fn lacks_invocations(&self) -> bool {
        let columns = &self.columns;
        let mut clients = (0..columns.len()).filter(|&row| columns.process[row] >= 0).peekable();
        let is_transaction = |row: usize| columns.value.get(row).is_some_and(|value| value.starts_with(b"[["));
        clients.peek().is_some() && clients.all(|row| columns.kind[row] != Kind::Invoke as u8 && is_transaction(row))
    }

    /// Inserts an invocation before each completion. The invocation times are unknown, so events are ordered only
    /// within each process.
    fn invoke_all(&mut self) -> Result<()> {
        let given = std::mem::replace(&mut self.columns, Columns::new());
        let lines = std::mem::take(&mut self.lines);
        for (row, line) in lines.into_iter().enumerate() {
            if given.process[row] >= 0 {
                self.columns.copy(&given, row)?;
                self.columns.kind.push(Kind::Invoke as u8);
                self.lines.push(line);
            }
            self.columns.copy(&given, row)?;
            self.columns.kind.push(given.kind[row]);
            self.lines.push(line);
        }
        self.columns.time.fill(0);
        self.lacks_order = true;
        self.notes.add_some(Correction::NoInvocation, None, 1);
        Ok(())
    }
}

/// Parses 1 to 18 decimal digits. Returns `None` for any other text.
#[inline]
pub fn digits(text: &[u8]) -> Option<i64> {
    if text.is_empty() || text.len() > 18 {
        return None;
    }
    let mut number = 0;
    for &byte in text {
        let digit = byte.wrapping_sub(b'0');
        if digit > 9 {
            return None;
        }
        number = number * 10 + i64::from(digit);
    }
    Some(number)
}

/// Parses an integer. A fractional part that consists only of zeros is allowed, as in `5.0`.
pub fn parse_integer(text: &str) -> Option<i64> {
    let text = text.trim();
    let digits = text.split_once('.').filter(|(_, zeros)| zeros.bytes().all(|byte| byte == b'0'));
    digits.map_or(text, |(digits, _)| digits).parse().ok()
}

/// Decodes a canonical JSON string. Returns `None` if the string contains a lone surrogate.
pub fn unquoted(json: &[u8]) -> Option<String> {
    let mut text = Vec::with_capacity(json.len());
    let mut inside = json.get(1..json.len() - 1)?.iter();
    while let Some(&byte) = inside.next() {
        if byte != b'\\' {
            text.push(byte);
            continue;
        }
        text.push(match inside.next()? {
            b'n' => b'\n',
            b'r' => b'\r',
            b't' => b'\t',
            b'b' => 0x08,
            b'f' => 0x0c,
            b'u' => {
                let digits = inside.as_slice().get(..4)?;
                inside.nth(3);
                // Canonical JSON uses this escape only for control characters and lone surrogates.
                u8::from_str_radix(std::str::from_utf8(digits).ok()?, 16).ok()?
            }
            &plain => plain,
        });
    }
    String::from_utf8(text).ok()
}
