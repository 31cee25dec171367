//! Shrinks a history that has no valid order to a few transactions that still have no valid order.
use std::time::Instant;

use super::facts::{Facts, Order};
use super::problem::{Isolation, Problem};
use super::{Answer, Effort, solve};

/// Shrinks `members` to a subset that still has no valid order. Drops transactions from the end first, then from the
/// start, and then in ever smaller chunks.
///
/// When a transaction is dropped, the reads of its writes are ignored, so dropping never introduces a violation. If the
/// deadline passes, the result may not be minimal.
pub fn minimal(facts: &Facts, members: &[u32], order: Order, isolation: Isolation, effort: &Effort) -> Vec<u32> {
    let has_none = |members: &[u32]| {
        Instant::now() < effort.deadline
            && solve(&Problem::new(facts, members, order, isolation), effort) == Answer::NoOrder
    };
    reduced(members.to_vec(), has_none)
}

/// Shrinks `members` to a minimal subset that still satisfies `has_none`, which returns true if a subset has no valid
/// order.
pub fn reduced(mut members: Vec<u32>, has_none: impl Fn(&[u32]) -> bool) -> Vec<u32> {
    let end = least(members.len(), |end| has_none(&members[..end]));
    members.truncate(end);
    let kept = least(members.len(), |kept| has_none(&members[members.len() - kept..]));
    members.drain(..members.len() - kept);
    let mut size = members.len() / 2;
    while size > 0 {
        let (mut at, mut is_smaller) = (0, false);
        while at < members.len() {
            let end = (at + size).min(members.len());
            let rest = [&members[..at], &members[end..]].concat();
            if has_none(&rest) {
                members = rest;
                is_smaller = true;
            } else {
                at = end;
            }
        }
        size = if size == 1 && is_smaller { 1 } else { size / 2 };
    }
    members
}

/// Returns the smallest number that satisfies `holds`, by binary search. `holds` must be monotone, and true for `most`.
fn least(most: usize, holds: impl Fn(usize) -> bool) -> usize {
    let (mut low, mut high) = (0, most);
    while low + 1 < high {
        let middle = usize::midpoint(low, high);
        if holds(middle) {
            high = middle;
        } else {
            low = middle;
        }
    }
    high
}
