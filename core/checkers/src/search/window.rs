//! Proves that a history is not linearizable by searching only a short time window of it.
//!
//! Suppose that a history is cut at moments A and B. If the history is linearizable, the operations between the cuts
//! are linearizable from some state at A. An operation that is open at A may have taken effect earlier, and an
//! operation that is open at B may take effect later. A window is therefore searched from an *unknown* state, and every
//! operation that crosses a cut is optional. If the window has no linearization, the whole history has no linearization
//! either. Violations are nearly always local, so a small window usually suffices.
use super::dfs::{Dfs, Step};
use super::{Refutation, SEEDS};
use crate::limits::Limits;
use crate::model::{Interval, Machine, NEVER};

/// The number of completed operations in the first time window. Each later window is eight times as large.
const SMALLEST: usize = 16;
const LARGEST: usize = 8192;
/// The maximum number of configurations that the search explores in one window.
const CONFIGURATIONS_MAX: u64 = 200_000;

/// The operations of a time window.
///
/// The `optional` operations were called before the window, so they may already have taken effect. An optional
/// operation expires once the search linearizes an operation called after its return.
pub struct Span {
    pub required: Vec<Interval>,
    pub optional: Vec<Interval>,
    /// The indices of the required and optional operations.
    pub members: Vec<u32>,
}

/// Returns true if the operations in `span` cannot be linearized from the state `start`. Returns `None` if the budget
/// runs out.
pub fn is_refuted(
    dfs: &mut Dfs,
    machine: &mut impl Machine,
    start: u32,
    span: (&[Interval], &[Interval]),
    limits: Limits,
    seed: u64,
) -> Option<bool> {
    let (required, optional) = span;
    dfs.begin(required, optional, start, seed);
    match dfs.run(machine, limits, CONFIGURATIONS_MAX) {
        Step::Found => Some(false),
        Step::Exhausted => Some(true),
        Step::OutOf(_) | Step::Paused => None,
    }
}

/// Looks for a time window that is not linearizable. Every window tried ends at the return of the operation `stuck_at`.
///
/// To guard against hash collisions, each result is confirmed with a second seed.
pub fn refute(machine: &mut impl Machine, ops: &[Interval], stuck_at: u32, limits: Limits) -> Option<Refutation> {
    let state = machine.unknown()?;
    let end = ops[stuck_at as usize].ret;
    let mut returns: Vec<i64> = ops.iter().map(|op| op.ret).filter(|&ret| ret <= end).collect();
    returns.sort_unstable();
    let mut dfs = Dfs::default();
    let mut size = SMALLEST;
    while size <= LARGEST {
        let start = returns.len().checked_sub(size).map_or(i64::MIN, |first| returns[first]);
        let span = cut(ops, start, end);
        let parts = (span.required.as_slice(), span.optional.as_slice());
        let mut is_refuted = |seed| is_refuted(&mut dfs, machine, state, parts, limits, seed);
        if is_refuted(SEEDS[0])? && is_refuted(SEEDS[1])? {
            return Some(Refutation { ops: span.members, span_start: Some(start), stuck_at });
        }
        if start == i64::MIN {
            break;
        }
        size *= 8;
    }
    None
}

/// Returns the operations between two moments.
pub fn cut(ops: &[Interval], start: i64, end: i64) -> Span {
    let mut span = Span { required: Vec::new(), optional: Vec::new(), members: Vec::new() };
    for (index, op) in (0u32..).zip(ops).filter(|(_, op)| op.ret >= start && op.call <= end) {
        span.members.push(index);
        let ret = if op.ret > end { NEVER } else { op.ret };
        let part = if op.call >= start { &mut span.required } else { &mut span.optional };
        part.push(Interval { ret, ..*op });
    }
    span
}
