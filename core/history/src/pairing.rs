//! Pairing of invocations with completions, and detection of unpaired events and decreasing timestamps.
//!
//! Pairing and the search for unpaired events share one pass over the history, so their results always agree. Pairing
//! is separate from reading. A caller can therefore inspect a malformed history and decide how to handle its problems.
//!
//! A client process has at most one open operation. Nemeses have negative process numbers. Several nemeses may run
//! concurrently under one number, because text formats name them all `:nemesis`. A nemesis process may therefore have
//! one open operation for each `f`. A nemesis may also record an `info` event without an invocation. Such an event
//! marks, for example, a phase of the run or a fault in a Jepsen history.

use std::collections::HashMap;

use crate::history::History;
use crate::kind::Kind;
use crate::note::Note;

/// The partner row of an unpaired event. Normally, an invocation and its completion are each other's partners.
pub const NONE: u32 = u32::MAX;

/// A defect in a history. Either an event cannot be paired, or its timestamp is lower than the previous timestamp.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// The index of the offending event.
    pub event: usize,
    /// The 1-based line number of the event, if the history was read from a text file.
    pub line: Option<u64>,
    pub message: String,
    /// True if the problem is an event that cannot be paired. False if the problem is a decreasing timestamp; see
    /// [`crate::timeline`].
    pub fatal: bool,
}

/// Process numbers below this limit are looked up in a vector, and higher numbers are looked up in a hash map. The
/// vector takes four bytes for every number up to the highest number seen.
const DIRECT_PROCESSES_MAX: i64 = 1 << 22;

/// The operation that each process has invoked but not yet completed.
#[derive(Default)]
struct Open<'a> {
    direct: Vec<u32>,
    sparse: HashMap<i64, u32>,
    nemeses: HashMap<(i64, &'a str), u32>,
}

impl<'a> Open<'a> {
    fn get(&self, process: i64, f: &'a str) -> Option<u32> {
        let found = if process < 0 {
            self.nemeses.get(&(process, f)).copied()
        } else if process < DIRECT_PROCESSES_MAX {
            self.direct.get(process as usize).copied()
        } else {
            self.sparse.get(&process).copied()
        };
        found.filter(|&event| event != NONE)
    }

    fn set(&mut self, process: i64, f: &'a str, event: u32) {
        if process < 0 {
            self.nemeses.insert((process, f), event);
        } else if process < DIRECT_PROCESSES_MAX {
            let place = process as usize;
            if place >= self.direct.len() {
                self.direct.resize(place + 1, NONE);
            }
            self.direct[place] = event;
        } else {
            self.sparse.insert(process, event);
        }
    }
}

pub(crate) enum Finding {
    StillOpen(u32),
    NeverInvoked,
}

/// Visits the events in order. Calls `found` with the rows of each invocation and its completion. Calls `wrong` for
/// each event that cannot be paired.
pub(crate) fn walk(history: &History, mut found: impl FnMut(u32, u32), mut wrong: impl FnMut(u32, Finding)) {
    let mut open = Open::default();
    for row in 0..history.len() {
        let (process, f, event) = (history.process(row), history.f(row), row as u32);
        let invocation = open.get(process, f);
        if history.kind(row) == Kind::Invoke {
            if let Some(earlier) = invocation {
                wrong(event, Finding::StillOpen(earlier));
            }
            open.set(process, f, event);
        } else if let Some(invocation) = invocation {
            found(invocation, event);
            open.set(process, f, NONE);
        } else if process >= 0 || history.kind(row) != Kind::Info {
            wrong(event, Finding::NeverInvoked);
        }
    }
}

/// Returns the row of each event's partner, which is the other event of the same operation. The entry of an unpaired
/// event is `NONE`.
pub fn pair(history: &History) -> Vec<u32> {
    let mut partner = vec![NONE; history.len()];
    walk(
        history,
        |invocation, completion| {
            partner[invocation as usize] = completion;
            partner[completion as usize] = invocation;
        },
        |_, _| {},
    );
    partner
}

/// Returns a note if some client's completion names another key than its invocation. Checkers use the invocation's key.
pub(crate) fn changed_keys(history: &History) -> Option<Note> {
    let is_changed = |&row: &usize| {
        let Some(call) = history.invocation(row) else { return false };
        history.process(row) >= 0 && history.key(row).is_some_and(|key| Some(key) != history.key(call))
    };
    let mut rows = (0..history.len()).filter(is_changed);
    let first = rows.next()?;
    let mut message = "a completion names another key than its invocation; the invocation's key is used".to_owned();
    let others = rows.count();
    if others > 0 {
        message += &format!(" ({} times)", others + 1);
    }
    Some(Note { line: history.line(first), message })
}

/// Returns at most `limit` problems. If the history has more problems than that, decreasing timestamps are omitted
/// first.
pub fn problems(history: &History, limit: usize) -> Vec<Problem> {
    let mut problems = Vec::new();
    let problem = |row, message, fatal| Problem { event: history.index(row), line: history.line(row), message, fatal };
    walk(
        history,
        |_, _| {},
        |event, finding| {
            if problems.len() < limit {
                let row = event as usize;
                problems.push(problem(row, unpaired(history, row, &finding), true));
            }
        },
    );
    for row in 1..history.len() {
        let (before, now) = (history.time(row - 1), history.time(row));
        if now < before && problems.len() < limit {
            let message = format!("time goes backwards: {now} ns after {before} ns in the previous event");
            problems.push(problem(row, message, false));
        }
    }
    problems.sort_by_key(|problem| problem.event);
    problems
}

fn unpaired(history: &History, row: usize, finding: &Finding) -> String {
    let (process, f, kind) = (history.process(row), history.f(row), history.kind(row).name());
    match finding {
        Finding::StillOpen(earlier) => format!(
            "process {process} invokes {f:?} while its operation of event {} is still open",
            history.index(*earlier as usize)
        ),
        Finding::NeverInvoked => {
            format!(
                "process {process} completes {f:?} ({kind}) but has no operation open; expected an earlier invocation"
            )
        }
    }
}
