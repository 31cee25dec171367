//! Repair of a history whose invocations and completions cannot all be paired.
//!
//! The repair never guesses. A completion without an invocation is omitted, because the operation's start time is
//! unknown.
//!
//! If a process invokes a second operation before the first completes, the later completions of that process are
//! ambiguous. The first operation and all later operations of that process therefore become indeterminate. Each gets a
//! new process number. This repair only makes the history more permissive. The alternative would be to pair each
//! completion with the latest invocation. If a client has two requests in flight, that could give a request the wrong
//! response.

use std::collections::{HashMap, HashSet};

use crate::error::{Error, Result};
use crate::history::History;
use crate::kind::Kind;
use crate::pairing::{Finding, walk};

/// A repaired history, with the ascending indices of the events that the repair affected.
pub struct Repaired {
    pub history: History,
    /// The events that were omitted, such as completions without an invocation.
    pub left_out: Vec<usize>,
    /// The invocations that became indeterminate. Any completions of these invocations were discarded.
    pub unanswered: Vec<usize>,
}

/// Repairs a history. A history without fatal problems is returned unchanged.
pub(crate) fn repair(history: &History) -> Result<Repaired> {
    let mut strays = HashSet::new();
    let mut overlapping: HashMap<i64, u32> = HashMap::new();
    walk(
        history,
        |_, _| {},
        |event, finding| match finding {
            Finding::StillOpen(earlier) if history.process(event as usize) >= 0 => {
                overlapping.entry(history.process(event as usize)).or_insert(earlier);
            }
            // Nemesis operations are not checked, so dropping the earlier event is enough.
            Finding::StillOpen(earlier) => drop(strays.insert(earlier)),
            Finding::NeverInvoked => drop(strays.insert(event)),
        },
    );
    let is_overlapping = |row: u32| overlapping.get(&history.process(row as usize)).is_some_and(|&first| row >= first);
    let mut fresh = history.processes().iter().max().copied().unwrap_or(0).max(0);
    let mut repaired = Repaired { history: history.select(&[])?, left_out: Vec::new(), unanswered: Vec::new() };
    let (mut rows, mut renamed) = (Vec::with_capacity(history.len()), HashMap::new());
    for row in 0..history.len() as u32 {
        let is_invocation = history.kind(row as usize) == Kind::Invoke;
        if is_overlapping(row) {
            if !is_invocation {
                continue;
            }
            fresh = fresh.checked_add(1).ok_or_else(|| Error::malformed("no unused process number remains"))?;
            renamed.insert(row, fresh);
            repaired.unanswered.push(history.index(row as usize));
        } else if strays.contains(&row) {
            repaired.left_out.push(history.index(row as usize));
            continue;
        }
        rows.push(row);
    }
    let process = |row: u32| renamed.get(&row).copied().unwrap_or_else(|| history.process(row as usize));
    repaired.history = history.selected(&rows, process)?;
    Ok(repaired)
}

#[cfg(test)]
mod tests {
    use crate::read;

    fn repaired(events: &[(i64, &str, &str)]) -> super::Repaired {
        let line = |(process, kind, f): &(i64, &str, &str)| {
            format!("{{\"process\":{process},\"type\":\"{kind}\",\"f\":\"{f}\"}}\n")
        };
        let text: String = events.iter().map(line).collect();
        super::repair(&read::read(text.as_bytes(), None).expect("a history")).expect("few processes")
    }

    #[test]
    fn what_keeps_the_rules_stays() {
        let found = repaired(&[(0, "invoke", "r"), (1, "invoke", "r"), (0, "ok", "r"), (-1, "info", "mark")]);
        assert_eq!((found.history.len(), found.left_out.len(), found.unanswered.len()), (4, 0, 0));
        assert_eq!(found.history.completion(0), Some(2));
    }

    #[test]
    fn answers_nobody_asked_for_are_left_out() {
        let found =
            repaired(&[(0, "ok", "r"), (0, "invoke", "r"), (0, "ok", "r"), (0, "fail", "r"), (-1, "ok", "kill")]);
        assert_eq!((found.left_out, found.unanswered), (vec![0, 3, 4], vec![]));
        assert_eq!(found.history.completion(0), Some(1));
        assert!(found.history.problems(1).is_empty());
    }

    #[test]
    fn where_operations_of_a_process_overlap_their_answers_are_forgotten() {
        let found = repaired(&[
            (0, "invoke", "r"),
            (0, "ok", "r"),
            (0, "invoke", "w"),
            (0, "invoke", "r"),
            (5, "invoke", "r"),
            (0, "ok", "r"),
            (0, "ok", "w"),
            (5, "ok", "r"),
            (0, "invoke", "r"),
            (0, "ok", "r"),
        ]);
        assert_eq!((found.left_out, found.unanswered), (vec![], vec![2, 3, 8]));
        let history = found.history;
        assert!(history.problems(1).is_empty());
        assert_eq!(history.processes(), [0, 0, 6, 7, 5, 5, 8]);
        assert_eq!((history.completion(0), history.completion(4)), (Some(1), Some(5)));
        assert_eq!([2, 3, 6].map(|row| history.completion(row)), [None; 3]);
    }

    #[test]
    fn nemeses_too() {
        let found =
            repaired(&[(-1, "invoke", "kill"), (-1, "invoke", "kill"), (-1, "info", "kill"), (0, "invoke", "r")]);
        assert_eq!((found.left_out, found.history.problems(1).len()), (vec![0], 0));
        assert_eq!(found.history.completion(0), Some(1));
    }
}
