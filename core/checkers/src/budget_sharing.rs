//! Scheduling of many searches under one budget.
//!
//! The searches run in *rounds*. A round runs each unfinished search with the same step limit, and the limit grows from
//! round to round. Scheduling stops after the first round that finds a violation. If an easy search finds a violation,
//! the report therefore does not wait for the hard searches.
//!
//! The limit counts steps instead of time. A search therefore ends in the same round on every machine, and with any
//! number of threads.
use crate::limits::Limits;
use crate::parallel;
use crate::sorting::sort_by_integer;

/// The step limit of each search in the first round. Only hard or long searches need a later round.
const FIRST_TURN: u64 = 1 << 15;

/// The factor by which a search's step limit grows from one round to the next.
///
/// Every round restarts the search. With this factor, all earlier rounds together cost a seventh of the current round.
const GROWTH: u64 = 8;

/// The minimum number of steps per operation. A search skips a round if the round's step limit is less than this number
/// times the number of operations.
const STEPS_PER_OPERATION: u64 = 16;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Turn {
    /// The search reached its step limit or the deadline. A later round may finish it.
    Unfinished,
    Violation,
    /// The search ended without a violation, and more steps would not change its result.
    Finished,
}

/// Calls `search` for each item, in parallel. Stops when all searches finish, a search finds a violation, or time runs
/// out. `sizes` holds the number of operations in each item.
///
/// Returns one result per item. The result is `None` if the item was skipped because another item has a violation. Set
/// `has_violation` if a violation is already known. In that case, only the first round runs.
pub fn share_budget<A: Send>(
    sizes: &[usize],
    limits: Limits,
    mut has_violation: bool,
    turn_of: fn(&A) -> Turn,
    search: &(dyn Fn(usize, Limits) -> A + Sync),
) -> Vec<Option<A>> {
    let mut open: Vec<usize> = (0..sizes.len()).collect();
    sort_by_integer(&mut open, |&item| !(sizes[item] as i64));
    let memory_bytes = limits.memory_bytes / rayon::current_num_threads().min(open.len()).max(1);
    let mut answers: Vec<Option<A>> = sizes.iter().map(|_| None).collect();
    let mut steps = FIRST_TURN;
    while !open.is_empty() {
        if open.len() == 1 && !has_violation {
            steps = u64::MAX;
        }
        // After the deadline, a search is started only so that it reports a timeout.
        let due: Vec<(usize, bool)> = open
            .iter()
            .filter(|&&item| sizes[item] as u64 <= steps / STEPS_PER_OPERATION)
            .map(|&item| (item, answers[item].is_none()))
            .collect();
        let take_turn = |&(item, is_first): &(usize, bool)| {
            (is_first || !limits.is_over()).then(|| (item, search(item, Limits { memory_bytes, steps, ..limits })))
        };
        for (item, answer) in parallel::map(&due, take_turn).into_iter().flatten() {
            has_violation |= turn_of(&answer) == Turn::Violation;
            answers[item] = Some(answer);
        }
        open.retain(|&item| answers[item].as_ref().is_none_or(|answer| turn_of(answer) == Turn::Unfinished));
        if has_violation {
            open.drain(..).for_each(|item| answers[item] = None);
        } else if steps == u64::MAX || limits.is_over() {
            open.retain(|&item| answers[item].is_none());
        }
        steps = steps.saturating_mul(GROWTH);
    }
    answers
}
