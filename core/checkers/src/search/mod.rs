//! Linearizability of any data type, by a search that is bounded in time and memory.
//!
//! The problem is NP-complete. The classic search (Wing and Gong 1993, Lowe 2017) tries, at each point, every operation
//! that no other remaining operation precedes. Six optimizations reduce the search space:
//!
//! - A *configuration* is a set of linearized operations and the resulting state. Each configuration that fails is
//!   remembered as a 16-byte fingerprint (`memo`).
//! - A read-only operation that fits the state is linearized immediately, since delaying it gains nothing.
//! - Of several candidates with the same action, only the first to return is tried. If a linearization takes another of
//!   these candidates first, exchanging the two also gives a linearization.
//! - A crashed operation is tried last, and only if it helps to make the next completed operation possible.
//! - Candidates are tried in order of their returns, which is the order in which most stores serve them.
//! - When the search is stuck, it checks whether a short time window around that point is impossible from any state
//!   (`window`). Without this, refuting a history requires exploring everything before the violation, which is why
//!   other tools run out of memory.
//!
//! A *cut* is a point at which no completed operation is open. After a cut, the rest of the search depends only on the
//! state. The search continues from the first state that it reaches at a cut. It backtracks to find another state only
//! if the first state fails.
//!
//! When the stored states and failed configurations fill a quarter of the memory, the search discards them at a cut. It
//! keeps only the states on its current path. The search thus needs memory only for that path and for the longest
//! segment between two cuts.
//!
//! Two alternatives were rejected. The first is to collect all end states of a segment, so that its path can be
//! discarded too. That requires an exhaustive search of every segment, and queues and stacks have exponentially many
//! end states. The second is to search segments in parallel. Each segment would then have to start either from the end
//! states of its predecessor or from all states. Besides, keys and independent parts already occupy every core.
mod budget_check;
mod candidates;
mod crashes;
mod detours;
mod dfs;
mod discard;
mod memo;
mod remaining;
mod window;

use crate::brute;
use crate::fast_verdict::FastVerdict;
use crate::limits::Limits;
use crate::model::{Interval, Machine};
use dfs::{Dfs, Step};
pub use discard::discard;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    Linearizable,
    Illegal(Refutation),
    Unknown(Stopped),
}

/// Evidence that no linearization exists.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refutation {
    /// The indices of operations that have no linearization, even without the rest of the history.
    pub ops: Vec<u32>,
    /// The time at which the conflict starts, if known.
    ///
    /// The operations conflict no matter what the state was at that time. Operations called earlier may already have
    /// taken effect.
    pub span_start: Option<i64>,
    /// The first operation that cannot be linearized. The operations that returned before it are linearizable.
    pub stuck_at: u32,
}

/// The progress of a search that exhausted its budget.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stopped {
    pub out_of: Resource,
    pub configurations: u64,
    /// The operations that returned before this time are known to be linearizable.
    pub linearizable_before: i64,
}

impl Stopped {
    /// Chooses which of two unfinished searches to report. Returns `later`, unless only `self` timed out. A timeout is
    /// preferred because more time could help.
    pub fn and(self, later: Stopped) -> Stopped {
        if self.out_of == Resource::Time && later.out_of != Resource::Time { self } else { later }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resource {
    /// The deadline has passed, or the search has taken all its steps.
    Time,
    Memory,
    /// The search gave up because the crashed operations have too many combinations.
    Crashes,
}

/// The number of configurations that the search explores before its first pause. During a pause, it looks for a
/// violation in a short time window.
///
/// Each later pause comes after four times as many configurations.
const FIRST_WINDOW_AFTER: u64 = 5_000;
const SEEDS: [u64; 2] = [0x5851_f42d_4c95_7f2d, 0x1405_7b7e_f767_814f];

/// Decides whether `ops` are linearizable from the machine's initial state.
pub fn search(machine: &mut impl Machine, ops: &[Interval], limits: Limits) -> Answer {
    let answer = search_seeded(machine, ops, limits, SEEDS[0]);
    match &answer {
        // Repeat under a second seed, so that a false alarm needs two collisions. Windows already use both seeds.
        Answer::Illegal(refutation) if refutation.span_start.is_none() => {
            match search_seeded(machine, ops, limits, SEEDS[1]) {
                Answer::Illegal(_) => answer,
                other => other,
            }
        }
        _ => answer,
    }
}

/// Like `search`, but returns only the verdict. Does not extract the conflicting operations, and does not repeat the
/// search with a second hash seed.
pub fn fast_verdict(machine: &mut impl Machine, ops: &[Interval], limits: Limits) -> FastVerdict {
    let mut dfs = Dfs::new(ops, &[], machine.initial(), SEEDS[0]).forgetful();
    match explore(&mut dfs, machine, ops, limits) {
        End::Found => FastVerdict::Linearizable,
        End::Exhausted | End::Refuted(_) => FastVerdict::Violation,
        End::OutOf(Resource::Time) => FastVerdict::OutOfTime,
        End::OutOf(_) => FastVerdict::OutOfBudget,
    }
}

fn search_seeded(machine: &mut impl Machine, ops: &[Interval], limits: Limits, seed: u64) -> Answer {
    let mut dfs = Dfs::new(ops, &[], machine.initial(), seed).forgetful();
    match explore(&mut dfs, machine, ops, limits) {
        End::Found => Answer::Linearizable,
        End::Refuted(refutation) => Answer::Illegal(refutation),
        End::Exhausted => {
            let shorter = dfs.stuck_at().and_then(|op| window::refute(machine, ops, op, limits));
            Answer::Illegal(shorter.unwrap_or_else(|| whole_prefix(ops, dfs.stuck_at())))
        }
        End::OutOf(out_of) => {
            let configurations = dfs.configurations();
            let linearizable_before = dfs.stuck_at().map_or(i64::MIN, |op| ops[op as usize].ret);
            Answer::Unknown(Stopped { out_of, configurations, linearizable_before })
        }
    }
}

/// The way in which a search ended.
enum End {
    Found,
    Exhausted,
    /// A short time window of the history has no linearization, so the full search was stopped early.
    Refuted(Refutation),
    OutOf(Resource),
}

fn explore(dfs: &mut Dfs, machine: &mut impl Machine, ops: &[Interval], limits: Limits) -> End {
    let mut interval = FIRST_WINDOW_AFTER;
    let mut tried = None;
    loop {
        match dfs.run(machine, limits, interval) {
            Step::Found => return End::Found,
            Step::Exhausted => return End::Exhausted,
            Step::OutOf(out_of) => return End::OutOf(out_of),
            Step::Paused => {
                interval *= 4;
                let stuck = dfs.stuck_at();
                if let Some(op) = stuck.filter(|_| tried != stuck) {
                    tried = stuck;
                    let memory_bytes = limits.memory_bytes.saturating_sub(dfs.own_bytes());
                    if let Some(refutation) = window::refute(machine, ops, op, Limits { memory_bytes, ..limits }) {
                        return End::Refuted(refutation);
                    }
                }
            }
        }
    }
}

/// Builds a proof from all operations that were invoked before the operation `stuck_at` returned. This is the fallback
/// when no shorter proof is found.
fn whole_prefix(ops: &[Interval], stuck_at: Option<u32>) -> Refutation {
    let stuck_at = stuck_at.unwrap_or(0);
    let end = ops.get(stuck_at as usize).map_or(i64::MAX, |op| op.ret);
    let ops = (0u32..).zip(ops).filter(|(_, op)| op.call <= end).map(|(index, _)| index).collect();
    Refutation { ops, span_start: None, stuck_at }
}

/// Reusable buffers for a series of small searches.
#[derive(Default)]
pub struct Searches(Dfs);

impl Searches {
    /// Returns whether `required` has no linearization from `start`, or `None` if undecided. Each operation in
    /// `optional` may take effect within its interval, or not at all.
    pub fn is_impossible(
        &mut self,
        machine: &mut impl Machine,
        start: u32,
        required: &[Interval],
        optional: &[Interval],
        limits: Limits,
    ) -> Option<bool> {
        window::is_refuted(&mut self.0, machine, start, (required, optional), limits, SEEDS[1])
    }
}

/// Like `is_span_impossible`, but uses brute force. Returns `None` if there are too many operations.
pub fn is_span_impossible_by_brute_force(
    machine: &mut impl Machine,
    ops: &[Interval],
    start: i64,
    end: i64,
) -> Option<bool> {
    let state = machine.unknown()?;
    let span = window::cut(ops, start, end);
    let required = span.required.len();
    let all: Vec<Interval> = span.required.into_iter().chain(span.optional).collect();
    brute::is_possible(machine, state, &all, &|op| op < required).map(|is_possible| !is_possible)
}

/// Returns true if the operations between `start` and `end` conflict, no matter what the starting state is. Returns
/// `None` if undecided.
///
/// To guard against hash collisions, two searches with different seeds must both find the conflict.
pub fn is_span_impossible(
    machine: &mut impl Machine,
    ops: &[Interval],
    start: i64,
    end: i64,
    limits: Limits,
) -> Option<bool> {
    let state = machine.unknown()?;
    let span = window::cut(ops, start, end);
    let (mut dfs, span) = (Dfs::default(), (span.required.as_slice(), span.optional.as_slice()));
    let mut is_refuted = |seed| window::is_refuted(&mut dfs, machine, state, span, limits, seed);
    Some(is_refuted(SEEDS[0])? && is_refuted(SEEDS[1])?)
}

/// Replaces the contents of a vector, reusing its allocation.
fn refill<T>(vector: &mut Vec<T>, items: impl IntoIterator<Item = T>) {
    vector.clear();
    vector.extend(items);
}
