//! The order of events in time, computed once for all checkers.
//!
//! Operation A precedes operation B if A completed before B was invoked. Timestamps determine this order. If two
//! timestamps are equal, the event that was logged first comes first. Operations of one process never overlap,
//! regardless of their timestamps. A history is therefore already in order if its timestamps ascend or are all equal.
//! (Tools without timestamps write 0 or -1 for every event.) The events are reordered in three cases:
//!
//! - *Jitter.* A client reads the clock some time before it logs the event, so events of different processes can be out
//!   of order by microseconds, or by milliseconds after a pause. Operation A then precedes operation B only if the
//!   timestamps and the order of events agree. A completion's time is raised to the latest time among the earlier
//!   events. An invocation's time is lowered to the earliest time among the later events. The adjustment never makes a
//!   process overlap with itself. If two processes both began their next operation within the jitter, the timestamps
//!   decide.
//! - *Late invocation.* A client may read the clock, spend seconds on connecting, and only then log its invocation. The
//!   invocation is moved to its timestamp. That can only make the operation concurrent with more others.
//! - *Logged at completion.* Some tools log an invocation and its completion together, when the operation ends. The
//!   order of events then carries no information about invocations, so the timestamps decide.
//!
//! The timestamp of a completion may also go back by more than the jitter limit, or timestamps may decrease within one
//! process. Such timestamps indicate that several clocks were used. Only the order of events is then usable, and the
//! user must explicitly choose to rely on that order.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use crate::history::History;
use crate::kind::Kind;
use crate::pairing::{Problem, walk};

/// The maximum time by which events of different processes may be out of order. In public histories, events are out of
/// order by up to 0.1 ms. A client that pauses between reading the clock and logging can add milliseconds.
pub const JITTER_NS_MAX: i64 = 10_000_000;

/// The order of a history's events in time.
pub enum Timeline {
    /// The rows are already in time order.
    Rows,
    /// The rows had to be sorted. Holds the sorted history and a note for the user.
    Reordered(Reordered),
    /// The timestamps decrease, so the real-time order is unknown. Only the order of the rows is usable.
    Backwards(Problem),
}

pub struct Reordered {
    pub history: Arc<History>,
    /// A description of the correction, or `None` if nothing had to be corrected.
    pub note: Option<String>,
}

impl Timeline {
    pub fn of(history: &History) -> Timeline {
        if history.lacks_order() {
            // Sessions are mutually unordered, so place every invocation before every completion.
            return reordered(history, |row| history.kind(row) != Kind::Invoke, None);
        }
        let is_sorted = || clients(history).map(|row| history.time(row)).is_sorted();
        if history.times().is_sorted() || is_sorted() || is_unpaired(history) {
            return Timeline::Rows;
        }
        if let Some((row, latest)) = first_time_regression(history) {
            let other = format!("the previous event of process {}", history.process(row));
            return Timeline::Backwards(backwards(history, row, latest, &other));
        }
        let is_paired = are_pairs(history);
        let counts = |row: usize| !is_paired || history.kind(row) != Kind::Invoke;
        let (mut latest, mut worst, mut events) = (i64::MIN, 0, 0usize);
        let mut late_invocations = HashSet::new();
        for row in clients(history).filter(|&row| counts(row)) {
            let time = history.time(row);
            let back = latest.saturating_sub(time);
            if back > JITTER_NS_MAX && history.kind(row) == Kind::Invoke {
                late_invocations.insert(row);
            } else if back > JITTER_NS_MAX {
                return Timeline::Backwards(backwards(history, row, latest, "an earlier event"));
            }
            worst = worst.max(back);
            events += usize::from(back > 0);
            latest = latest.max(time);
        }
        let note = if is_paired {
            "operations were logged as pairs on completion, so they are ordered by their timestamps".to_owned()
        } else {
            let (count, are) =
                if events == 1 { ("1 event".to_owned(), "is") } else { (format!("{events} events"), "are") };
            format!(
                "{count} {are} out of order by up to {} ms: operations of different processes count as concurrent where \
                 times and order of events disagree",
                worst as f64 / 1e6
            )
        };
        let places = places(history, is_paired, &late_invocations);
        reordered(history, |row| places[row], Some(note))
    }
}

fn reordered<K: Ord>(history: &History, place: impl Fn(usize) -> K, note: Option<String>) -> Timeline {
    let mut rows: Vec<u32> = (0..history.len() as u32).collect();
    rows.sort_by_key(|&row| place(row as usize));
    // Rearranging cannot fail, because the new history has the same size as the original.
    let reordered = |history| Timeline::Reordered(Reordered { history: Arc::new(history), note });
    history.rearranged(&rows).map_or(Timeline::Rows, reordered)
}

fn clients(history: &History) -> impl Iterator<Item = usize> + '_ {
    (0..history.len()).filter(|&row| history.process(row) >= 0)
}

/// Returns whether some event cannot be paired. A history with such an event is rejected rather than sorted.
fn is_unpaired(history: &History) -> bool {
    let mut found = false;
    walk(history, |_, _| {}, |_, _| found = true);
    found
}

/// Finds the first point at which a client's timestamps decrease. Returns the row of that event and the time of the
/// client's previous event.
fn first_time_regression(history: &History) -> Option<(usize, i64)> {
    let mut latest: HashMap<i64, i64> = HashMap::new();
    clients(history).find_map(|row| {
        let before = latest.insert(history.process(row), history.time(row))?;
        (history.time(row) < before).then_some((row, before))
    })
}

fn backwards(history: &History, row: usize, latest: i64, other: &str) -> Problem {
    let message = format!(
        "time goes backwards: {} ns after {latest} ns in {other}; expected ascending times, with at most {} ms \
         of skew between processes",
        history.time(row),
        JITTER_NS_MAX / 1_000_000,
    );
    Problem { event: history.index(row), line: history.line(row), message, fatal: false }
}

/// Returns true if every completion directly follows its invocation.
fn are_pairs(history: &History) -> bool {
    let mut before = None;
    clients(history).all(|row| {
        let invocation = history.invocation(row);
        let is_so = invocation.is_none() || invocation == before;
        before = Some(row);
        is_so
    })
}

/// Returns a `(time, flag)` sort key for each event. Events with equal keys keep their row order.
///
/// Some tools log each invocation together with its completion, so their row order cannot break ties. For such a
/// history, the flag breaks ties: at equal times, invocations sort before completions.
///
/// A late invocation does not lower the times of earlier rows, which would hide their order for as long as it was late.
fn places(history: &History, are_pairs: bool, late_invocations: &HashSet<usize>) -> Vec<(i64, bool)> {
    let mut places = vec![(i64::MAX, false); history.len()];
    let mut earliest = i64::MAX;
    for row in (0..history.len()).rev().filter(|&row| history.process(row) >= 0) {
        let time = history.time(row);
        if !late_invocations.contains(&row) {
            earliest = earliest.min(time);
        }
        places[row].0 = if are_pairs { time } else { earliest.min(time) };
    }
    let (mut latest, mut ended) = (i64::MIN, HashMap::new());
    for row in 0..history.len() {
        let process = history.process(row);
        if process >= 0 {
            latest = latest.max(history.time(row));
        }
        if process < 0 || history.kind(row) != Kind::Invoke {
            places[row] = (latest, are_pairs);
            ended.insert(process, row);
        } else if let Some(&before) = ended.get(&process) {
            places[before] = places[before].min((history.time(row), false));
            places[row] = places[row].max(places[before]);
        }
    }
    places
}
