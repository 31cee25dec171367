//! Shrinks the operations behind a refuted outline to a short proof of a wrong refusal.
//!
//! Reads and refusals can always be dropped. A write can be dropped with its reads, unless it is a *rival*: a write
//! that might have replaced a refused value in time. The proof must show why the rivals did not.
use super::op::{Action, INITIAL, RegisterHistory, RegisterOp, Value};
use super::outline::Outline;
use crate::fast_verdict::FastVerdict;
use crate::intern::{FastMap, FastSet};
use crate::limits::Limits;
use crate::search::fast_verdict;
use crate::shrinking::shrink;

/// Returns the operations of a short proof. `sources` must conflict, and must be sorted by call.
pub fn shortened(sources: &[RegisterOp], limits: Limits) -> Vec<RegisterOp> {
    let kept = shrink((0..sources.len() as u32).collect(), limits, |kept, rest| {
        let rest = with_rivals(sources, &rest);
        (rest.len() < kept.len() && is_refuted(&standing_alone(sources, &rest), limits)).then_some(rest)
    });
    standing_alone(sources, &kept)
}

/// Returns `kept` and the rivals of its refusals, as ascending indices into `sources`.
fn with_rivals(sources: &[RegisterOp], kept: &[u32]) -> Vec<u32> {
    let kept_ops = || kept.iter().map(|&index| &sources[index as usize]);
    let mut stays_until: FastMap<Value, i64> = FastMap::default();
    for op in kept_ops() {
        for value in op.action.written().into_iter().chain(op.action.observed().filter(|_| !op.is_pending())) {
            stays_until.insert(value, op.call);
        }
    }
    // The periods in which a write would explain a refusal.
    let mut periods: Vec<(i64, i64)> = Vec::new();
    let mut refused: FastSet<Value> = FastSet::default();
    for op in kept_ops() {
        let Action::Not(value) = op.action else { continue };
        let start = stays_until.get(&value).copied().unwrap_or(i64::MIN);
        if start <= op.ret {
            periods.push((start, op.ret));
            refused.insert(value);
        }
    }
    periods.sort_unstable();
    for at in 1..periods.len() {
        periods[at].1 = periods[at].1.max(periods[at - 1].1);
    }
    let is_rival = |op: &RegisterOp| match op.action {
        Action::Read(_) | Action::Not(_) => false,
        Action::Cas(from, _) if op.is_pending() && !refused.contains(&from) => false,
        _ => periods[..periods.partition_point(|&(start, _)| start <= op.ret)]
            .last()
            .is_some_and(|&(_, end)| op.call <= end),
    };
    let mut all = kept.to_vec();
    all.extend((0u32..).zip(sources).filter(|(_, op)| is_rival(op)).map(|(index, _)| index));
    all.sort_unstable();
    all.dedup();
    all
}

/// Returns the `kept` operations as a history of their own. If the writer of a value is missing, the reads of that value
/// are left out, and a compare-and-set that found it becomes a plain write.
fn standing_alone(sources: &[RegisterOp], kept: &[u32]) -> Vec<RegisterOp> {
    let ops = || kept.iter().map(|&index| sources[index as usize]);
    let written: FastSet<Value> = ops().filter_map(|op| op.action.written()).chain([INITIAL]).collect();
    let observed: FastSet<Value> = ops().filter_map(|op| op.action.observed()).collect();
    let alone = |op: RegisterOp| match op.action {
        action if action.observed().is_none_or(|value| written.contains(&value)) => Some(op),
        Action::Cas(_, to) if !op.is_pending() || observed.contains(&to) => {
            Some(RegisterOp { action: Action::Write(to), ..op })
        }
        _ => None,
    };
    ops().filter_map(alone).collect()
}

fn is_refuted(ops: &[RegisterOp], limits: Limits) -> bool {
    Outline::of(&RegisterHistory::renumbered(ops).0).is_some_and(|mut outline| {
        fast_verdict(&mut outline.machine, &outline.ops, limits.linear(ops.len())) == FastVerdict::Violation
    })
}
