//! Monitor for FIFO queues of distinct elements.
//!
//! A history without indeterminate operations is linearizable if and only if none of the following happens (Bouajjani,
//! Emmi, Enea and Hamza, "On reducing linearizability to state reachability", ICALP 2015):
//!
//! - An element is dequeued before it is enqueued.
//! - An element is dequeued twice.
//! - Two elements are dequeued out of order.
//! - A dequeue finds the queue empty, although the queue is certainly non-empty throughout that dequeue.
//!
//! An indeterminate dequeue either took nothing or took an element that was never seen again. It may have taken that
//! element at any time after its call. No search is needed to find out what it took. Sort the unseen elements by the
//! return of their enqueues, sort the indeterminate dequeues by call, and match the two lists in order. If the history
//! is linearizable at all, it is linearizable with this matching.
//!
//! Proof: only two things can force an element x to have left by a moment m. First, a dequeue found the queue empty at
//! m, after x was enqueued. Second, a dequeue returned at m, and its element was enqueued strictly after x. Both
//! reasons also apply to every element that comes before x in the sorted list. The elements that must have left by m
//! are therefore the first k in that list, for some k.
//!
//! Removing these elements requires only that k dequeues were called by m. If so, the first k dequeues were called by
//! m, and the matching assigns them to these elements. An indeterminate dequeue never returned, so it can be linearized
//! last and never takes an element too early.
use super::lifetimes::{self, Lifetimes, Move, Spans};
use super::unknown_takes::blame_takers;
use super::{Judgement, Pattern};
use crate::model::Timed;
use crate::models::QueueOp;
use crate::sorting::sort_by_integer;

type Ops<'a> = &'a [Timed<QueueOp>];
type Lifetime = lifetimes::Lifetime<u32>;

/// Checks whether a FIFO queue is linearizable, in O(n log n).
pub fn judge(ops: Ops<'_>) -> Judgement<QueueOp> {
    let movement = |op: &QueueOp| match *op {
        QueueOp::Enqueue(value) => Move::Put(value),
        QueueOp::Dequeue(value) => Move::Take(value),
        QueueOp::Empty => Move::Empty,
        QueueOp::DequeueUnknown => Move::TakeUnknown,
    };
    let lifetimes = match Lifetimes::of(ops, movement) {
        Ok(lifetimes) => lifetimes,
        Err(judgement) => return judgement,
    };
    let takers = lifetimes.takers.iter().map(|&taker| Some(taker)).chain(std::iter::repeat(None));
    let left =
        lifetimes.left.iter().zip(takers).map(|(&life, taker)| taker.map_or(life, |taker| life.taken_by(taker, ops)));
    let elements: Vec<Lifetime> = lifetimes.taken.iter().copied().chain(left).collect();
    match find_violation(ops, &elements) {
        None => Judgement::Linearizable,
        // Prefer a proof from elements that were seen again, which needs the fewest operations.
        Some(found) => find_violation(ops, &lifetimes.taken)
            .unwrap_or_else(|| blame_takers(ops, &lifetimes, found, |_| QueueOp::Enqueue(lifetimes.left[0].value))),
    }
}

fn find_violation(ops: Ops<'_>, elements: &[Lifetime]) -> Option<Judgement<QueueOp>> {
    let is_empty = |op: &QueueOp| *op == QueueOp::Empty;
    find_overtaking(ops, elements)
        .or_else(|| lifetimes::false_empty(ops, elements, is_empty, &Spans::of(elements), "queue"))
}

/// Finds two elements that were dequeued in the opposite order of their enqueues.
fn find_overtaking(ops: Ops<'_>, elements: &[Lifetime]) -> Option<Judgement<QueueOp>> {
    let mut by_enqueue: Vec<&Lifetime> = elements.iter().collect();
    sort_by_integer(&mut by_enqueue, |element| element.from);
    // For each prefix, the element that was taken last.
    let mut last_taken: Vec<&Lifetime> = Vec::with_capacity(by_enqueue.len());
    for &element in &by_enqueue {
        let longest = last_taken.last().copied().filter(|longest| longest.to >= element.to);
        last_taken.push(longest.unwrap_or(element));
    }
    elements.iter().find_map(|second| {
        let dequeue = second.take?;
        let (call, ret) = (ops[second.put as usize].call, ops[dequeue as usize].ret);
        let before = by_enqueue.partition_point(|element| element.from < call);
        if ret >= last_taken.get(before.checked_sub(1)?)?.to {
            return None;
        }
        // The earliest element that was overtaken.
        let first = by_enqueue[last_taken.partition_point(|longest| longest.to <= ret)];
        let is_known = |&dequeue: &u32| ops[dequeue as usize].op != QueueOp::DequeueUnknown;
        Some(match first.take.filter(is_known) {
            Some(late) => {
                let members = [first.put, second.put, dequeue, late];
                let text = "{0} came before {1}, but their elements left in the other order, by {3} and {2}.";
                Pattern::of("out-of-order", ops, &members, text)
            }
            None => {
                let members = [first.put, second.put, dequeue];
                let text = "{0} came before {1}, but {2} took the second element, and the first was never seen again.";
                Pattern::of("out-of-order", ops, &members, text)
            }
        })
    })
}
