//! Access to the operations on one object, such as a single set, queue or counter.
use super::report::Report;
use crate::events::{Events, Kind, Malformed, invocations_by_key, moment};
use crate::model::NEVER;
use crate::parallel;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    Ok,
    /// The operation did not happen.
    Failed,
    /// The operation may have happened, or may still happen.
    Unknown,
}

/// A client operation. `call` and `ret` are the rows of its invocation and completion, and serve as timestamps. `ret`
/// is `NEVER` if the operation is indeterminate.
#[derive(Clone, Copy, Debug)]
pub struct Op {
    pub row: u32,
    pub outcome: Outcome,
    pub call: i64,
    pub ret: i64,
    pub completion: Option<u32>,
}

/// The operations that are checked together: either the operations on one key, or all client operations of a history.
pub struct Object<'a, E> {
    pub events: &'a E,
    rows: &'a [u32],
}

/// Checks each key separately, in parallel. Events without a key form one object.
pub fn each_key<'a, E: Events>(
    events: &'a E,
    check: impl Fn(&Object<'_, E>) -> Result<Report, Malformed> + Sync,
) -> Result<Report, Malformed> {
    let groups: Vec<(Option<&'a str>, Vec<u32>)> = invocations_by_key(events);
    let reports = parallel::map(&groups, |(_, rows)| check(&Object { events, rows }));
    let mut all = Report::default();
    for (report, (key, rows)) in reports.into_iter().zip(&groups) {
        all.merge(report?, *key, rows.len());
    }
    Ok(all)
}

/// Checks all client operations as one object.
pub fn whole<E: Events>(
    events: &E,
    check: impl FnOnce(&Object<'_, E>) -> Result<Report, Malformed>,
) -> Result<Report, Malformed> {
    let is_client = |&row: &usize| events.kind(row) == Kind::Invoke && events.process(row) >= 0;
    let rows: Vec<u32> = (0..events.len()).filter(is_client).map(|row| row as u32).collect();
    let mut all = Report::default();
    all.merge(check(&Object { events, rows: &rows })?, None, rows.len());
    Ok(all)
}

impl<'a, E: Events> Object<'a, E> {
    /// Returns the operations in invocation order.
    pub fn ops(&self) -> impl Iterator<Item = Op> + '_ {
        self.rows.iter().map(|&row| self.op(row))
    }

    pub fn len(&self) -> usize {
        self.rows.len()
    }

    pub fn rows(&self) -> &'a [u32] {
        self.rows
    }

    pub fn op(&self, row: u32) -> Op {
        let events = self.events;
        let completion = events.partner(row as usize);
        let outcome = match completion.map(|row| events.kind(row)) {
            Some(Kind::Ok) => Outcome::Ok,
            Some(Kind::Fail) => Outcome::Failed,
            _ => Outcome::Unknown,
        };
        let ret = completion.filter(|_| outcome != Outcome::Unknown).map_or(NEVER, |row| row as i64);
        Op { row, outcome, call: i64::from(row), ret, completion: completion.map(|row| row as u32) }
    }

    pub fn f(&self, op: &Op) -> &'a str {
        self.events.f(op.row as usize)
    }

    /// Returns the value in the operation's invocation event.
    pub fn asked(&self, op: &Op) -> Option<&'a str> {
        self.events.value(op.row as usize)
    }

    /// Returns the value in the operation's completion event.
    pub fn answer(&self, op: &Op) -> Option<&'a str> {
        op.completion.and_then(|row| self.events.value(row as usize))
    }

    pub fn error(&self, op: &Op) -> Option<&'a str> {
        op.completion.and_then(|row| self.events.error(row as usize))
    }

    pub fn who(&self, row: u32) -> i64 {
        self.events.process(row as usize)
    }

    /// Formats a `call` or `ret` timestamp for use in an explanation.
    pub fn at(&self, moment: i64) -> String {
        self::moment(self.events, moment)
    }

    pub fn malformed_call(&self, op: &Op, message: impl Into<String>) -> Malformed {
        Malformed::at(op.row as usize, message)
    }

    pub fn malformed_answer(&self, op: &Op, message: impl Into<String>) -> Malformed {
        Malformed::at(op.completion.unwrap_or(op.row) as usize, message)
    }

    pub fn unknown_f(&self, op: &Op, what: &str, known: &str) -> Malformed {
        Malformed::unknown_f(op.row as usize, format!("{what} supports {known}, not {:?}", self.f(op)))
    }
}

pub fn short(text: &str) -> String {
    const CHARS_MAX: usize = 60;
    match text.char_indices().nth(CHARS_MAX) {
        Some((end, _)) => format!("{}...", &text[..end]),
        None => text.to_owned(),
    }
}
