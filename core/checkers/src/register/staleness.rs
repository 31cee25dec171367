//! Measures how stale the reads of a register are, in time (Delta-atomicity).
//!
//! A history is Delta-atomic if it becomes linearizable when the start of every read is *shifted* earlier by Delta. In
//! other words, each read returned a value that was current at most Delta before its invocation (Golab, Li and Shah,
//! PODC 2011). Shifting reads can remove ordering constraints but never adds any. Bisection therefore finds the
//! smallest sufficient shift, and the result is exact because times are integer nanoseconds. Compare-and-sets modify
//! the register and are not shifted.
use super::chains::{Chains, Extreme, Link, Obstacle};
use super::conflict::Conflict;
use super::op::{Action, RegisterHistory, RegisterOp};
use super::zones::{Zone, find_overlap};

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Staleness {
    /// The reads are stale by at most `delta` nanoseconds, and no smaller bound holds. Starting every read that much
    /// earlier makes the history linearizable. `worst` is the stalest read, or `None` if `delta` is zero.
    Within { delta: i64, worst: Option<Late> },
    /// The history has a violation that stale reads do not explain. `at_least` is a lower bound on the staleness of the
    /// reads.
    Unbounded { conflict: Conflict, at_least: i64, worst: Option<Late> },
    /// The values do not identify the write that each read saw, so only a lower bound is known.
    Undecided { at_least: i64, worst: Option<Late> },
}

/// A stale read. Before `read` was invoked, the operation `newer` had written or seen a newer value and returned.
///
/// Both fields are indices into the history's `ops`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Late {
    pub read: u32,
    pub newer: u32,
}

/// Computes the staleness of one register's reads. The staleness is how much earlier the reads would have to start for
/// the history to be linearizable.
pub fn staleness(history: &RegisterHistory) -> Staleness {
    match Chains::build(history).and_then(|chains| measure(history, &chains).map_err(Obstacle::Violation)) {
        Ok((delta, worst)) => Staleness::Within { delta, worst },
        Err(obstacle) => {
            let (at_least, worst) = latest_after_overwrite(history);
            match obstacle {
                Obstacle::Violation(conflict) => Staleness::Unbounded { conflict, at_least, worst },
                Obstacle::NotUnique(_) => Staleness::Undecided { at_least, worst },
            }
        }
    }
}

/// Computes a lower bound on the staleness of the reads, in O(n log n).
///
/// A value is certainly overwritten once a newer write is acknowledged. A write is newer if it began after all writes
/// of the value had returned. If a read still returns the old value, the read is stale by at least the time from that
/// acknowledgement to the read's invocation. The bound is the longest such time.
fn latest_after_overwrite(history: &RegisterHistory) -> (i64, Option<Late>) {
    let mut written = vec![i64::MIN; history.values as usize];
    let mut writes: Vec<(i64, i64, u32)> = Vec::new();
    for (index, op) in (0u32..).zip(&history.ops) {
        if let Some(value) = op.action.written() {
            written[value as usize] = op.ret.max(written[value as usize]);
            writes.push((op.call, op.ret, index));
        }
    }
    writes.sort_unstable();
    // For each suffix by invocation, find the write that was acknowledged first.
    for i in (1..writes.len()).rev() {
        if writes[i].1 < writes[i - 1].1 {
            (writes[i - 1].1, writes[i - 1].2) = (writes[i].1, writes[i].2);
        }
    }
    let mut needed = Needed::default();
    for (index, op) in (0u32..).zip(&history.ops) {
        let Action::Read(value) = op.action else { continue };
        let later = writes.partition_point(|&(call, ..)| call <= written[value as usize]);
        if let Some(&(_, acknowledged, newer)) = writes.get(later) {
            needed.at_least(Extreme { time: op.call, op: index }, acknowledged, newer);
        }
    }
    (needed.delta, needed.worst)
}

fn measure(history: &RegisterHistory, chains: &Chains) -> Result<(i64, Option<Late>), Conflict> {
    let mut needed = Needed::default();
    let mut spans = Vec::new();
    let mut cas_count = 0;
    for root in chains.roots() {
        let (span, length) = Span::of(&history.ops, chains.walk(&history.ops, root), &mut needed)?;
        cas_count += length - 1;
        spans.push(span);
    }
    if cas_count < chains.cas_count() {
        return Err(Conflict::Cycle { ops: chains.cycle(&history.ops) });
    }
    bisect(&history.ops, &spans, needed)
}

/// The greatest staleness found so far, and the read that showed it.
#[derive(Default)]
struct Needed {
    delta: i64,
    worst: Option<Late>,
}

impl Needed {
    fn at_least(&mut self, read: Extreme, ret: i64, newer: u32) {
        if read.time > ret && read.time - ret > self.delta {
            *self = Needed { delta: read.time - ret, worst: Some(Late { read: read.op, newer }) };
        }
    }
}

/// The time bounds of a chain of values. Unlike `Zone`, it tracks reads separately, so that they can be shifted.
///
/// `min` is the earliest return. `read` is the latest call of a read, and `fixed` is the latest call of any other
/// operation.
struct Span {
    min: Extreme,
    fixed: Extreme,
    read: Extreme,
}

impl Span {
    fn of(
        ops: &[RegisterOp],
        chain: impl Iterator<Item = Link>,
        needed: &mut Needed,
    ) -> Result<(Span, usize), Conflict> {
        let mut span = Span { min: Extreme::LATEST, fixed: Extreme::EARLIEST, read: Extreme::EARLIEST };
        let mut length = 0;
        for link in chain {
            length += 1;
            match link.writer {
                None => span.min = Extreme::EARLIEST,
                Some(writer) => {
                    let op = &ops[writer as usize];
                    span.check(op.ret, writer, needed)?;
                    span.min = span.min.min(op.ret, writer);
                    span.fixed = span.fixed.max(op.call, writer);
                }
            }
            let (first, last) = (link.reads.first_ret, link.reads.last_call);
            span.check(first.time, first.op, needed)?;
            span.min = span.min.min(first.time, first.op);
            span.read = span.read.max(last.time, last.op);
        }
        Ok((span, length))
    }

    fn check(&self, ret: i64, op: u32, needed: &mut Needed) -> Result<(), Conflict> {
        if ret < self.fixed.time {
            return Err(Conflict::Order { earlier: self.fixed.op, later: op });
        }
        needed.at_least(self.read, ret, op);
        Ok(())
    }

    fn shifted(&self, delta: i64) -> Zone {
        Zone { min: self.min, max: self.fixed.max(self.read.time.saturating_sub(delta), self.read.op) }
    }
}

fn bisect(ops: &[RegisterOp], spans: &[Span], needed: Needed) -> Result<(i64, Option<Late>), Conflict> {
    let overlap = |delta: i64| find_overlap(&spans.iter().map(|span| span.shifted(delta)).collect::<Vec<_>>());
    if overlap(needed.delta).is_none() {
        return Ok((needed.delta, needed.worst));
    }
    let latest = spans.iter().map(|span| span.read.time).max().unwrap_or(0);
    let earliest = ops.iter().map(|op| op.call).min().unwrap_or(0);
    let (mut too_small, mut enough) = (needed.delta, latest.saturating_sub(earliest).max(needed.delta) + 1);
    if let Some(conflict) = overlap(enough) {
        return Err(conflict);
    }
    while enough - too_small > 1 {
        let middle = too_small + (enough - too_small) / 2;
        if overlap(middle).is_some() {
            too_small = middle;
        } else {
            enough = middle;
        }
    }
    let worst = overlap(too_small).and_then(|conflict| late_read(ops, &conflict, enough));
    Ok((enough, worst))
}

/// Returns the read in `conflict` that is stale by exactly `delta`, if any.
fn late_read(ops: &[RegisterOp], conflict: &Conflict, delta: i64) -> Option<Late> {
    let Conflict::Zones { first, second, third, fourth } = *conflict else { return None };
    let is_late = |read: u32, newer: u32| {
        let read = &ops[read as usize];
        matches!(read.action, Action::Read(_)) && read.call - ops[newer as usize].ret == delta
    };
    [Some((fourth, third)), first.map(|first| (second, first))]
        .into_iter()
        .flatten()
        .find(|&(read, newer)| is_late(read, newer))
        .map(|(read, newer)| Late { read, newer })
}
