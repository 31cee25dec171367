//! Detection of lost writes. A write is lost if it was acknowledged, but a later operation shows that it is gone.
//!
//! A stale read does not prove a loss, because a replica may simply have lagged. Two kinds of operation can show that a
//! write is gone. The first is a successful compare-and-set, which saw the value that it replaced. The second is a
//! final read, made after all faults have healed and the system has settled. If such an operation saw a value older
//! than an acknowledged write, that write is lost. If a value was written once but several compare-and-sets replaced
//! it, all but one of those compare-and-sets are also lost.
//!
//! A value without a writer proves no loss, because its age is unknown. It may stem from a write that was reported as
//! failed, and that replaced the acknowledged ones.
use super::ambiguous::Ambiguous;
use super::op::{INITIAL, RegisterHistory, RegisterOp, Value};
use crate::model::NEVER;
use crate::sorting::sort_by_integer;

/// An acknowledged write, and the operation that shows it was lost. Both fields are indices into `ops`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LostWrite {
    pub write: u32,
    pub shown_by: u32,
}

/// What the compare-and-sets and final reads of one register show.
#[derive(Clone, Debug)]
pub struct Losses {
    pub lost: Vec<LostWrite>,
    /// An operation that saw a value which was written twice. `lost` may then be incomplete.
    pub ambiguous: Option<Ambiguous>,
    /// The index in `ops` of an operation that saw a value which was never written.
    pub unwritten: Option<u32>,
}

/// Returns all lost writes, sorted by the `write` field. Takes O(n log n).
///
/// Reads with an id of at least `final_from` are final reads, made after the system has settled.
///
/// A compare-and-set or a final read may have seen a value that was written twice. The function then assumes that the
/// operation saw the later write, so the result may omit some lost writes.
pub fn lost_writes(history: &RegisterHistory, final_from: Option<u32>) -> Vec<LostWrite> {
    let written = last_written(history);
    let mut lost = overlooked(history, &written, final_from);
    lost.extend(forked(history, &lost));
    sort_by_integer(&mut lost, |lost| lost.write as i64);
    lost
}

/// Returns, for each value, the time at which its last writer returned. Any write invoked after that time is newer than
/// the value. The time is `NEVER` for a value without a writer.
fn last_written(history: &RegisterHistory) -> Vec<i64> {
    let mut written = vec![None; history.values as usize];
    written[INITIAL as usize] = Some(i64::MIN);
    for op in &history.ops {
        if let Some(value) = op.action.written() {
            let last = &mut written[value as usize];
            *last = Some(op.ret).max(*last);
        }
    }
    written.into_iter().map(|last| last.unwrap_or(NEVER)).collect()
}

/// Returns the first compare-and-set or final read that saw a value which no operation has even tried to write.
pub fn unwritten(history: &RegisterHistory, final_from: Option<u32>) -> Option<u32> {
    let mut is_known = vec![false; history.values as usize];
    let written = history.ops.iter().filter_map(|op| op.action.written());
    for value in written.chain(history.aborted.iter().map(|&(_, value)| value)).chain([INITIAL]) {
        is_known[value as usize] = true;
    }
    let saw_unwritten = |op: &RegisterOp| op.action.observed().is_some_and(|value| !is_known[value as usize]);
    history.ops.iter().position(|op| decides(op, final_from) && saw_unwritten(op)).map(|index| index as u32)
}

fn is_acknowledged_write(op: &RegisterOp) -> bool {
    !op.is_pending() && op.action.written().is_some()
}

/// Returns whether an operation can show that a write is lost: a successful compare-and-set, or a final read.
pub fn decides(op: &RegisterOp, final_from: Option<u32>) -> bool {
    !op.is_pending() && (op.action.written().is_some() || final_from.is_some_and(|first| op.id >= first))
}

/// Finds acknowledged writes that left no effect.
///
/// For example, a write of 1 returns, then a write of 2 runs and returns. If a later compare-and-set or final read
/// still sees 1, the write of 2 is lost.
fn overlooked(history: &RegisterHistory, written: &[i64], final_from: Option<u32>) -> Vec<LostWrite> {
    let decides = |op: &RegisterOp| decides(op, final_from);
    let mut deciding: Vec<(i64, i64, u32)> = (0u32..)
        .zip(&history.ops)
        .filter(|(_, op)| decides(op))
        .filter_map(|(index, op)| Some((op.call, written[op.action.observed()? as usize], index)))
        .collect();
    deciding.sort_unstable();
    // For each suffix by invocation, find the operation that saw the oldest value.
    for i in (1..deciding.len()).rev() {
        let (_, seen_later, by) = deciding[i];
        if seen_later < deciding[i - 1].1 {
            (deciding[i - 1].1, deciding[i - 1].2) = (seen_later, by);
        }
    }
    let shows = |op: &RegisterOp| {
        let later = deciding.partition_point(|&(call, ..)| call <= op.ret);
        deciding.get(later).filter(|&&(_, seen, _)| seen < op.call).map(|&(.., by)| by)
    };
    (0u32..)
        .zip(&history.ops)
        .filter(|(_, op)| is_acknowledged_write(op))
        .filter_map(|(write, op)| shows(op).map(|shown_by| LostWrite { write, shown_by }))
        .collect()
}

/// Finds lost compare-and-sets. For example, if 5 was written once and three compare-and-sets replaced it, two of them
/// are lost.
///
/// The history does not show which of the compare-and-sets were lost. This function blames those in `known` first, and
/// then those that returned earliest.
fn forked(history: &RegisterHistory, known: &[LostWrite]) -> Vec<LostWrite> {
    let mut sources = vec![0usize; history.values as usize];
    sources[INITIAL as usize] = 1;
    let mut successors: Vec<(Value, i64, u32)> = Vec::new();
    for (index, op) in (0u32..).zip(&history.ops) {
        if let Some(value) = op.action.written() {
            sources[value as usize] += 1;
        }
        if let (Some(from), true) = (op.action.observed(), is_acknowledged_write(op)) {
            successors.push((from, op.ret, index));
        }
    }
    successors.sort_unstable();
    let is_known = |write: u32| known.binary_search_by_key(&write, |lost| lost.write).is_ok();
    let mut lost = Vec::new();
    for group in successors.chunk_by(|a, b| a.0 == b.0) {
        let surplus = group.len().saturating_sub(sources[group[0].0 as usize].max(1));
        let already = group.iter().filter(|successor| is_known(successor.2)).count();
        let survivor = group[group.len() - 1].2;
        let more = group.iter().filter(|successor| !is_known(successor.2)).take(surplus.saturating_sub(already));
        lost.extend(more.map(|&(.., write)| LostWrite { write, shown_by: survivor }));
    }
    lost
}
