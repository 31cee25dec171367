//! The interface through which checkers read a history. A history is a table with one row per event.

/// The type of an event. The discriminants match the `type` column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Invoke,
    Ok,
    Fail,
    Info,
}

/// A history in time order. Values and errors are canonical JSON text, with `None` for null.
///
/// Row numbers serve as logical time. Operation A precedes operation B if and only if the completion of A is in an
/// earlier row than the invocation of B. The implementation of this trait thus fixes one order for all checkers. Clock
/// times are used only to report times and durations.
pub trait Events: Sync {
    fn len(&self) -> usize;
    fn is_empty(&self) -> bool {
        self.len() == 0
    }
    /// Returns the time in nanoseconds. Times may decrease because of clock jitter.
    fn time(&self, row: usize) -> i64;
    fn is_timed(&self) -> bool;
    /// Returns false if events are ordered only within each process.
    fn has_order(&self) -> bool {
        true
    }
    /// Returns the event number that users see for `row`.
    fn index(&self, row: usize) -> usize {
        row
    }
    fn process(&self, row: usize) -> i64;
    fn kind(&self, row: usize) -> Kind;
    fn f(&self, row: usize) -> &str;
    fn key(&self, row: usize) -> Option<&str>;
    fn value(&self, row: usize) -> Option<&str>;
    fn error(&self, row: usize) -> Option<&str>;
    /// Returns the completion of an invocation, or the invocation of a completion.
    fn partner(&self, row: usize) -> Option<usize>;
}

/// An error at one event of an invalid history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Malformed {
    pub row: usize,
    pub message: String,
    /// True if the error is an unsupported function name (`f`).
    pub unknown_f: bool,
}

impl Malformed {
    pub fn at(row: usize, message: impl Into<String>) -> Self {
        Self { row, message: message.into(), unknown_f: false }
    }

    pub fn unknown_f(row: usize, message: impl Into<String>) -> Self {
        Self { row, message: message.into(), unknown_f: true }
    }
}

/// The client invocations, in row order.
pub struct Invocations<'a> {
    /// The keys, in order of first appearance.
    pub keys: Vec<Option<&'a str>>,
    /// The number of invocations per key.
    pub counts: Vec<usize>,
    /// The row and key number of each invocation.
    pub rows: Vec<(u32, u32)>,
}

impl<'a> Invocations<'a> {
    pub fn of(events: &'a impl Events) -> Self {
        let mut found = Self { keys: Vec::new(), counts: Vec::new(), rows: Vec::with_capacity(events.len() / 2 + 1) };
        let mut number = crate::intern::FastMap::default();
        for row in 0..events.len() {
            if events.kind(row) != Kind::Invoke || events.process(row) < 0 {
                continue;
            }
            let key = events.key(row);
            let number = *number.entry(key).or_insert_with(|| {
                found.keys.push(key);
                found.counts.push(0);
                found.keys.len() - 1
            });
            found.counts[number] += 1;
            found.rows.push((row as u32, number as u32));
        }
        found
    }
}

/// Groups the rows of client invocations by key, in order of first appearance.
pub fn invocations_by_key<'a>(events: &'a impl Events) -> Vec<(Option<&'a str>, Vec<u32>)> {
    let found = Invocations::of(events);
    let group = |(&key, &count): (&Option<&'a str>, &usize)| (key, Vec::with_capacity(count));
    let mut groups: Vec<(Option<&str>, Vec<u32>)> = found.keys.iter().zip(&found.counts).map(group).collect();
    for (row, key) in found.rows {
        groups[key as usize].1.push(row);
    }
    groups
}

/// Returns the row at which the harness marked the start of a phase, if any.
///
/// The final reads are repeated until a system has settled, so the last mark counts.
pub fn phase_mark(events: &impl Events, phase: &str) -> Option<usize> {
    let is_mark = |&row: &usize| {
        events.process(row) < 0
            && events.f(row) == "phase"
            && events.value(row).is_some_and(|v| v.trim_matches('"') == phase)
    };
    (0..events.len()).rfind(is_mark)
}

/// Formats the time of a row in milliseconds. Uses the event number instead if the history has no timestamps.
pub fn moment(events: &impl Events, row: i64) -> String {
    let row = place(events, row);
    if events.is_timed() { milliseconds(events.time(row)) } else { format!("event {}", events.index(row)) }
}

/// Returns the time between two rows in nanoseconds. Counts events instead if the history has no timestamps.
pub fn between(events: &impl Events, earlier: i64, later: i64) -> i64 {
    let (earlier, later) = (place(events, earlier), place(events, later));
    let passed = if events.is_timed() {
        events.time(later).saturating_sub(events.time(earlier))
    } else {
        later as i64 - earlier as i64
    };
    passed.max(0)
}

/// Clamps `row` to the range of rows that exist in the history.
fn place(events: &impl Events, row: i64) -> usize {
    row.clamp(0, events.len().saturating_sub(1) as i64) as usize
}

pub fn milliseconds(time: i64) -> String {
    let micros = (time + 500).div_euclid(1_000);
    let (millis, rest) = (micros.div_euclid(1_000), micros.rem_euclid(1_000));
    let fraction = if rest == 0 { String::new() } else { format!(".{rest:03}").trim_end_matches('0').to_owned() };
    format!("{}{fraction} ms", thousands(millis))
}

/// Formats 1204 as "1,204".
fn thousands(number: i64) -> String {
    let digits = number.unsigned_abs().to_string();
    let groups: Vec<&str> =
        digits.as_bytes().rchunks(3).rev().map(|group| std::str::from_utf8(group).unwrap_or_default()).collect();
    format!("{}{}", if number < 0 { "-" } else { "" }, groups.join(","))
}
