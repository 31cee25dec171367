//! Pass-or-fail verdicts, for callers that do not need a proof.
//!
//! Building a readable proof takes one search for each operation that might be dropped, and the proof must then be
//! confirmed by brute force. For short histories, this work takes most of the time needed to report a violation. A fast
//! verdict has no proof to confirm, so it relies on a single algorithm.
use std::sync::atomic::{AtomicBool, Ordering};

use crate::budget_sharing::{Turn, share_budget};
use crate::limits::Limits;
use crate::parallel;

/// A verdict without a proof, ordered from best to worst. A history gets the worst verdict of its objects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FastVerdict {
    Linearizable,
    /// The check ran out of a resource other than time, such as memory.
    OutOfBudget,
    OutOfTime,
    Violation,
}

/// Returns the worst verdict among `count` objects, or `None` if there are no objects.
///
/// Tries `quickly` on each object first, then `by_search` on the undecided objects. Stops at the first violation, since
/// no verdict is worse.
pub fn fast_verdict_of(
    count: usize,
    limits: Limits,
    size: &dyn Fn(usize) -> usize,
    quickly: &(dyn Fn(usize) -> Option<FastVerdict> + Sync),
    by_search: &(dyn Fn(usize, Limits) -> FastVerdict + Sync),
) -> Option<FastVerdict> {
    let refuted = AtomicBool::new(false);
    let is_refuted = || refuted.load(Ordering::Relaxed);
    let noted = |verdict: FastVerdict| {
        if verdict == FastVerdict::Violation {
            refuted.store(true, Ordering::Relaxed);
        }
        verdict
    };
    let is_open = parallel::map_indices(count, &|object| !is_refuted() && quickly(object).map(noted).is_none());
    let open: Vec<usize> = (0..count).filter(|&object| is_open[object]).collect();
    if is_refuted() {
        return Some(FastVerdict::Violation);
    }
    let sizes: Vec<usize> = open.iter().map(|&object| size(object)).collect();
    let turn_of = |verdict: &FastVerdict| match verdict {
        FastVerdict::OutOfTime => Turn::Unfinished,
        FastVerdict::Violation => Turn::Violation,
        FastVerdict::Linearizable | FastVerdict::OutOfBudget => Turn::Finished,
    };
    let verdicts = share_budget(&sizes, limits, false, turn_of, &|at, limits| {
        if is_refuted() {
            return FastVerdict::Violation;
        }
        noted(by_search(open[at], limits))
    });
    verdicts.into_iter().flatten().max().or((count > 0).then_some(FastVerdict::Linearizable))
}
