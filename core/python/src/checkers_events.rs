//! The view of a history that the checkers read.
use pyo3::prelude::*;
use splitbrain_checkers::events::{Events, Kind, Malformed};
use splitbrain_history::History;

use crate::history::MalformedHistory;

/// The events of a history in time order.
pub struct Timeline<'a>(&'a History);

impl<'a> Timeline<'a> {
    pub fn new(history: &'a History) -> Self {
        Self(history.in_order().map_or(history, |ordered| ordered))
    }

    /// Creates a timeline for a checker that needs only the order of events within each process. A history that has no
    /// order between processes is used as it is, without sorting.
    pub fn of_processes(history: &'a History) -> Self {
        if history.lacks_order() { Self(history) } else { Self::new(history) }
    }

    /// Returns the sorted event indices of the given invocation rows and of their completions.
    pub fn events_of(&self, invocations: impl IntoIterator<Item = u32>) -> Vec<usize> {
        let mut events: Vec<usize> = invocations
            .into_iter()
            .map(|row| row as usize)
            .flat_map(|row| [Some(row), self.0.completion(row)])
            .flatten()
            .map(|row| self.0.index(row))
            .collect();
        events.sort_unstable();
        events.dedup();
        events
    }

    /// Checks that the history is well formed. Returns an error that describes the first malformed event, if any.
    pub fn checked(&self) -> Result<(), Refusal> {
        match self.0.problems(1).into_iter().find(|problem| problem.fatal) {
            Some(problem) => Err(Refusal::at(problem.event, problem.line, &problem.message)),
            None => Ok(()),
        }
    }

    /// Adds the event's location to a checker's error about a malformed event.
    pub fn refusal(&self, malformed: Malformed) -> Refusal {
        let Malformed { row, message, unknown_f } = malformed;
        Refusal { unknown_f, ..Refusal::at(self.0.index(row), self.0.line(row), &message) }
    }
}

impl Events for Timeline<'_> {
    fn len(&self) -> usize {
        self.0.len()
    }

    fn time(&self, row: usize) -> i64 {
        self.0.time(row)
    }

    fn is_timed(&self) -> bool {
        self.0.has_times()
    }

    fn has_order(&self) -> bool {
        !self.0.lacks_order()
    }

    fn index(&self, row: usize) -> usize {
        self.0.index(row)
    }

    fn process(&self, row: usize) -> i64 {
        self.0.process(row)
    }

    fn kind(&self, row: usize) -> Kind {
        match self.0.kind(row) {
            splitbrain_history::Kind::Invoke => Kind::Invoke,
            splitbrain_history::Kind::Ok => Kind::Ok,
            splitbrain_history::Kind::Fail => Kind::Fail,
            splitbrain_history::Kind::Info => Kind::Info,
        }
    }

    fn f(&self, row: usize) -> &str {
        self.0.f(row)
    }

    fn key(&self, row: usize) -> Option<&str> {
        self.0.key(row)
    }

    fn value(&self, row: usize) -> Option<&str> {
        self.0.value(row)
    }

    fn error(&self, row: usize) -> Option<&str> {
        self.0.error(row)
    }

    fn partner(&self, row: usize) -> Option<usize> {
        self.0.completion(row).or_else(|| self.0.invocation(row))
    }
}

pub struct Refusal {
    message: String,
    line: Option<u64>,
    event: usize,
    unknown_f: bool,
}

impl Refusal {
    fn at(event: usize, line: Option<u64>, message: &str) -> Self {
        Self { message: format!("event {event}: {message}"), line, event, unknown_f: false }
    }
}

impl From<Refusal> for PyErr {
    fn from(refusal: Refusal) -> PyErr {
        MalformedHistory::new_err((refusal.message, refusal.line, refusal.event, refusal.unknown_f))
    }
}
