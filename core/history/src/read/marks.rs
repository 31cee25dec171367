//! Conversion of Jepsen's per-operation flags, such as `final?`, to phase markers. A phase marker is an event that
//! marks the start of a phase of the run. Checkers use the markers to recognize final reads.

use std::collections::{HashMap, HashSet};

use super::events::Events;
use crate::columns::Columns;
use crate::error::Result;
use crate::kind::Kind;
use crate::note::Correction;

/// Returns the name of the phase that `flag` stands for, or `None` if `flag` is not a phase flag.
pub fn phase_of(flag: &[u8]) -> Option<&'static str> {
    match flag {
        b"final?" => Some("final"),
        // The last polls of the kafka workload read every log from its beginning.
        b"seek-to-beginning?" => Some("catch-up"),
        _ => None,
    }
}

/// Inserts a marker event at the start of each phase, such as the final reads.
///
/// The marker normally goes before the first invocation that has the phase's flag. However, unflagged operations with
/// the same function may follow, such as an ordinary read after a final read. The marker then goes after those
/// operations, so that they do not count as part of the phase.
pub fn insert(events: &mut Events) -> Result<()> {
    let flagged = std::mem::take(&mut events.flagged);
    let mut phases: Vec<&str> = flagged.iter().map(|&(_, phase)| phase).collect();
    phases.sort_unstable();
    phases.dedup();
    let mut marks = Vec::new();
    for phase in phases {
        let rows = flagged.iter().filter(|(_, other)| *other == phase).map(|&(row, _)| row).collect();
        let calls = invocations(&events.columns, &rows);
        let after = last_unflagged(&events.columns, &calls);
        let early = calls.iter().filter(|&&row| Some(row) < after).count();
        if early > 0 {
            events.notes.add_some(Correction::NotFinal, None, early);
        }
        marks.extend(calls.into_iter().filter(|&row| Some(row) > after).min().map(|row| (row, phase)));
    }
    marks.sort_unstable();
    marks.into_iter().rev().try_for_each(|(row, phase)| insert_mark(events, row, phase))
}

fn is_call(columns: &Columns, row: usize) -> bool {
    columns.kind[row] == Kind::Invoke as u8 && columns.process[row] >= 0
}

/// Returns the row of the invocation for each event in `rows`. For an invocation, that is the event's own row.
fn invocations(columns: &Columns, rows: &HashSet<usize>) -> HashSet<usize> {
    let (mut open, mut calls) = (HashMap::new(), HashSet::new());
    for row in 0..columns.len() {
        if is_call(columns, row) {
            open.insert(columns.process[row], row);
        }
        if rows.contains(&row) {
            calls.extend(open.get(&columns.process[row]));
        }
    }
    calls
}

fn last_unflagged(columns: &Columns, calls: &HashSet<usize>) -> Option<usize> {
    let functions: HashSet<_> = calls.iter().map(|&row| columns.f.get(row)).collect();
    (0..columns.len())
        .rfind(|&row| is_call(columns, row) && !calls.contains(&row) && functions.contains(&columns.f.get(row)))
}

fn insert_mark(events: &mut Events, row: usize, phase: &str) -> Result<()> {
    let columns = &mut events.columns;
    let mut rest = Columns::new();
    for later in row..columns.len() {
        rest.copy(columns, later)?;
        rest.kind.push(columns.kind[later]);
    }
    columns.truncate(row);
    columns.push(rest.time[0], -1, Kind::Info, "phase", [None, Some(&format!("\"{phase}\""))])?;
    for later in 0..rest.len() {
        columns.copy(&rest, later)?;
        columns.kind.push(rest.kind[later]);
    }
    events.repeat_line(row);
    Ok(())
}
