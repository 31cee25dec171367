//! Brute-force linearizability check, which confirms violations by trying every order of a small history.
//!
//! Every violation that a faster algorithm finds is reduced to a few operations and checked again by this module. The
//! module shares no code with those algorithms and is meant to be obviously correct. It builds linearizations one
//! operation at a time. A partial linearization, or *prefix*, is stored as a set of operations and the resulting state.
//! An operation can be appended if no other remaining operation precedes it.
use crate::intern::FastSet;
use crate::model::{Interval, Machine};

/// The maximum number of operations, limited because a prefix is stored as a bit set.
pub const OPS_MAX: usize = 64;
const PREFIXES_MAX: usize = 200_000;

/// Returns whether the operations are linearizable, or `None` if there are too many operations or prefixes to try.
pub fn is_linearizable(machine: &mut impl Machine, ops: &[Interval]) -> Option<bool> {
    let start = machine.initial();
    is_possible(machine, start, ops, &|op| !ops[op].is_pending())
}

/// Like `is_linearizable`, but starts in state `start`. Only the operations for which `is_required` returns true must
/// take effect. Every other operation may take effect within its interval, or not at all.
pub fn is_possible(
    machine: &mut impl Machine,
    start: u32,
    ops: &[Interval],
    is_required: &dyn Fn(usize) -> bool,
) -> Option<bool> {
    if ops.len() > OPS_MAX {
        return None;
    }
    let set = |is_in: &dyn Fn(usize) -> bool| (0..ops.len()).filter(|&i| is_in(i)).fold(0u64, |set, i| set | 1 << i);
    let required = set(is_required);
    // Of two equivalent operations, the one that was called and returned no later can be ordered first.
    let is_first = |i: usize, j: usize| {
        let (a, b) = (&ops[i], &ops[j]);
        let is_like = a.action == b.action && is_required(i) == is_required(j) && (is_required(i) || a.ret == b.ret);
        is_like && a.call <= b.call && a.ret <= b.ret && (i < j || (a.call, a.ret) != (b.call, b.ret))
    };
    // For each operation, the sets of operations that must precede it and that must follow it.
    let is_earlier = |i: usize, j: usize| is_required(i) && ops[i].ret < ops[j].call || is_first(i, j);
    let earlier: Vec<u64> = (0..ops.len()).map(|j| set(&|i| i != j && is_earlier(i, j))).collect();
    let later: Vec<u64> = ops.iter().map(|op| set(&|i| op.ret < ops[i].call)).collect();
    let mut seen: FastSet<(u64, u32)> = FastSet::default();
    let mut open = vec![(0u64, start)];
    while let Some((done, state)) = open.pop() {
        if done & required == required {
            return Some(true);
        }
        if seen.len() > PREFIXES_MAX {
            return None;
        }
        for (i, op) in ops.iter().enumerate() {
            let is_done = done >> i & 1 == 1;
            if is_done || earlier[i] & !done != 0 || later[i] & done != 0 {
                continue;
            }
            if let Some(next) = machine.step(state, op.action)
                && seen.insert((done | 1 << i, next))
            {
                open.push((done | 1 << i, next));
            }
        }
    }
    Some(false)
}
