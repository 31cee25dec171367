//! Finds a smaller history that violates the same guarantee.
use super::answer::{Guarantee, Outcome, Reason};
use super::dispatch::judge;
use super::history::{NONE, SessionHistory};
use crate::limits::Limits;
use std::collections::HashSet;
use std::time::Instant;

/// The maximum number of smaller histories to try while shrinking a violation.
const TRIES_MAX: usize = 4_000;

/// Returns a small set of events that still violates the guarantee. For every read in the set, the set also contains
/// the write that the read saw.
pub fn shrink(history: &SessionHistory, guarantee: Guarantee, reason: &Reason, limits: Limits) -> Vec<u32> {
    let fails = |events: &[u32]| matches!(judge(&history.select(events), guarantee, limits), Outcome::Violated(_));
    let mut events = supported(history, reason);
    if !fails(&events) {
        events = (0..history.events.len() as u32).collect();
    }
    let mut tries = 0;
    let mut size = events.len().next_power_of_two() / 2;
    while size > 0 && tries < TRIES_MAX {
        let mut at = 0;
        while at < events.len() && tries < TRIES_MAX && Instant::now() < limits.deadline {
            tries += 1;
            let rest = without(history, &events, at, size);
            if rest.len() < events.len() && fails(&rest) {
                events = rest;
            } else {
                at += size;
            }
        }
        size /= 2;
    }
    events
}

/// Returns the events in the cycle and in the reader's session. Also includes every write that these events read.
fn supported(history: &SessionHistory, reason: &Reason) -> Vec<u32> {
    let mut events = reason.cycle.clone();
    if let Some(reader) = reason.reader {
        events.extend(&history.sessions[reader as usize]);
    }
    let mut at = 0;
    let mut seen: HashSet<u32> = events.iter().copied().collect();
    while at < events.len() {
        if let Some(writer) = history.events[events[at] as usize].saw.filter(|&writer| writer != NONE)
            && seen.insert(writer)
        {
            events.push(writer);
        }
        at += 1;
    }
    events.sort_unstable();
    events.dedup();
    events
}

/// Returns a copy of `events` without the range `from..from + size`. A write stays if a remaining event read it.
fn without(history: &SessionHistory, events: &[u32], from: usize, size: usize) -> Vec<u32> {
    let chosen = from..(from + size).min(events.len());
    let mut kept: HashSet<u32> =
        events.iter().enumerate().filter(|(i, _)| !chosen.contains(i)).map(|(_, &event)| event).collect();
    let mut todo: Vec<u32> = kept.iter().copied().collect();
    while let Some(event) = todo.pop() {
        if let Some(writer) = history.events[event as usize].saw.filter(|&writer| writer != NONE)
            && kept.insert(writer)
        {
            todo.push(writer);
        }
    }
    events.iter().copied().filter(|event| kept.contains(event)).collect()
}
