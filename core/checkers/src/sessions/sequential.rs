//! Decides sequential consistency by a search over the order of writes.
//!
//! The reads imply some orderings, and a cycle among them proves a violation. Without a cycle, a greedy pass tries to
//! place all events. It can get stuck only at two writes of one key whose order is still open. The search then assumes
//! one order of the two, and the other if that leads to a cycle. Most histories need no assumption.
use super::answer::{Outcome, Reason};
use super::history::{NONE, SessionHistory};
use super::order::{Clocks, Order};
use super::views::saturate;
use crate::limits::Limits;
use std::time::Instant;

/// The assumption that one write precedes another write of the same key.
#[derive(Clone, Copy)]
struct Assumption {
    earlier: u32,
    later: u32,
    /// Whether the opposite order has been refuted.
    is_forced: bool,
}

pub fn judge(history: &SessionHistory, limits: Limits) -> Outcome {
    let writes = history.writes();
    let reads: Vec<u32> =
        (0..history.events.len() as u32).filter(|&e| history.events[e as usize].saw.is_some()).collect();
    let mut assumptions: Vec<Assumption> = Vec::new();
    let mut order = Order::new(history).with_reads();
    loop {
        match add_implied(history, &mut order, &reads, &writes, limits) {
            Outcome::Holds => {
                let Some(assumption) = place_greedily(history, &order) else { return Outcome::Holds };
                order.before[assumption.later as usize].push(assumption.earlier);
                assumptions.push(assumption);
            }
            Outcome::Violated(reason) => {
                if !reverse_last_open(&mut assumptions) {
                    return Outcome::Violated(reason);
                }
                order = Order::new(history).with_reads();
                for assumption in &assumptions {
                    order.before[assumption.later as usize].push(assumption.earlier);
                }
            }
            Outcome::OutOfBudget => return Outcome::OutOfBudget,
        }
    }
}

/// Reverses the last assumption whose opposite is untried, and drops those after it. Returns false if there is none.
fn reverse_last_open(assumptions: &mut Vec<Assumption>) -> bool {
    while let Some(refuted) = assumptions.pop() {
        if !refuted.is_forced {
            assumptions.push(Assumption { earlier: refuted.later, later: refuted.earlier, is_forced: true });
            return true;
        }
    }
    false
}

/// Adds every ordering that the reads imply. Returns `Holds` if these form no cycle.
fn add_implied(
    history: &SessionHistory,
    order: &mut Order<'_>,
    reads: &[u32],
    writes: &[Vec<Vec<u32>>],
    limits: Limits,
) -> Outcome {
    loop {
        match saturate(history, order, reads, writes, limits) {
            Outcome::Holds => {}
            other => return other,
        }
        let clocks = match order.clocks() {
            Ok(clocks) => clocks,
            Err(cycle) => return Outcome::Violated(Reason { cycle, reader: None }),
        };
        if !add_overwrites(history, order, reads, writes, &clocks) {
            return Outcome::Holds;
        }
        if Instant::now() > limits.deadline {
            return Outcome::OutOfBudget;
        }
    }
}

/// Adds edges that order each read before later writes. If a read saw write W, the read must precede every write that
/// overwrites W. Returns whether any edge was added.
fn add_overwrites(
    history: &SessionHistory,
    order: &mut Order<'_>,
    reads: &[u32],
    writes: &[Vec<Vec<u32>>],
    clocks: &Clocks,
) -> bool {
    let mut is_new = false;
    for &read in reads {
        let event = history.events[read as usize];
        let Some(seen) = event.saw else { continue };
        for of_session in &writes[event.key as usize] {
            let comes_after = |write: u32| write != read && (seen == NONE || clocks.precedes(history, seen, write));
            // Binary search applies, because once a write follows `seen`, so do the later writes of its session.
            let first = of_session.partition_point(|&write| seen != NONE && !clocks.precedes(history, seen, write));
            let Some(&write) = of_session[first..].iter().find(|&&write| comes_after(write)) else { continue };
            if !clocks.precedes(history, read, write) {
                order.before[write as usize].push(read);
                is_new = true;
            }
        }
    }
    is_new
}

/// Tries to place all events in a valid order. Each step takes the earliest recorded event that can come next. A write
/// must wait until all reads of the key's current value have been placed.
///
/// Returns `None` if all events were placed. Otherwise, a write waits for the readers of an earlier choice, and the
/// result is the assumption that this write comes first.
fn place_greedily(history: &SessionHistory, order: &Order<'_>) -> Option<Assumption> {
    let size = history.events.len();
    let mut after: Vec<Vec<u32>> = vec![Vec::new(); size];
    let mut waiting = vec![0u32; size];
    let mut readers = vec![0u32; size];
    let mut initial_readers = vec![0u32; history.keys as usize];
    for (index, event) in (0u32..).zip(&history.events) {
        let place = history.place(index) as usize;
        let previous = (place > 0).then(|| history.sessions[event.session as usize][place - 1]);
        for other in order.before[index as usize].iter().copied().chain(previous) {
            after[other as usize].push(index);
            waiting[index as usize] += 1;
        }
        match event.saw {
            Some(NONE) => initial_readers[event.key as usize] += 1,
            Some(writer) => readers[writer as usize] += 1,
            None => {}
        }
    }
    let mut current = vec![NONE; history.keys as usize];
    let mut ready: std::collections::BTreeSet<(u32, u32)> = (0u32..)
        .zip(&history.events)
        .filter(|&(index, _)| waiting[index as usize] == 0)
        .map(|(index, event)| (event.id, index))
        .collect();
    loop {
        let unread = |key: u32, current: &[u32], readers: &[u32], initial: &[u32]| match current[key as usize] {
            NONE => initial[key as usize],
            writer => readers[writer as usize],
        };
        let fits = |&&(_, index): &&(u32, u32)| {
            let event = history.events[index as usize];
            let sees = event.saw.is_none_or(|seen| seen == current[event.key as usize]);
            let own = u32::from(event.saw.is_some());
            sees && (!event.writes || unread(event.key, &current, &readers, &initial_readers) <= own)
        };
        let Some(&(id, index)) = ready.iter().find(fits) else { break };
        ready.remove(&(id, index));
        let event = history.events[index as usize];
        match event.saw {
            Some(NONE) => initial_readers[event.key as usize] -= 1,
            Some(writer) => readers[writer as usize] -= 1,
            None => {}
        }
        if event.writes {
            current[event.key as usize] = index;
        }
        for &next in &after[index as usize] {
            waiting[next as usize] -= 1;
            if waiting[next as usize] == 0 {
                ready.insert((history.events[next as usize].id, next));
            }
        }
    }
    // The order has no cycle, so some event is ready unless all are placed. A ready read always fits.
    let &(_, blocked) = ready.first()?;
    let blocker = current[history.events[blocked as usize].key as usize];
    Some(Assumption { earlier: blocked, later: blocker, is_forced: false })
}
