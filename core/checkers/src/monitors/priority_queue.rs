//! Monitor for priority queues of distinct numbers.
//!
//! A complete history is linearizable if and only if two conditions hold. First, every element was enqueued before it
//! was dequeued. Second, each dequeue of an element X can take effect at a moment when the queue may have held nothing
//! smaller than X. That moment must be during the dequeue, and the enqueue of X must have been called by then. A
//! dequeue that found the queue empty counts as taking an element larger than all others.
//!
//! To see that the conditions suffice, remove the largest element and linearize the rest. Let `t` be a moment at which
//! no other element was certainly present. Each of the other elements can then have left by `t` or arrived after `t`.
//! Put the first group before the second group, and preserve the order within each group. The result is again a
//! linearization, in which the queue is empty at `t`. The largest element can be dequeued at `t`. Because it is the
//! largest, it affects no earlier dequeue (compare Lee and Mathur, "Efficient decrease-and-conquer linearizability
//! monitoring", 2024).
//!
//! An indeterminate dequeue may have removed an element X that was never seen again. Suppose that another dequeue D
//! took an element larger than X, or found the queue empty. If X was enqueued before the first moment at which D can
//! take effect, X must have been removed by the last such moment.
use super::lifetimes::{self, Lifetimes, Move, Spans, shortest_cover};
use super::unknown_takes::{self, Collection, Demands};
use super::{Judgement, Pattern};
use crate::model::NEVER;
use crate::model::Timed;
use crate::models::PriorityQueueOp;

type Ops<'a> = &'a [Timed<PriorityQueueOp>];
type Lifetime = lifetimes::Lifetime<i128>;

/// Checks whether a priority queue is linearizable. Takes O(n log n) unless there are several ways to match
/// indeterminate dequeues to elements.
pub fn judge(ops: Ops<'_>) -> Judgement<PriorityQueueOp> {
    unknown_takes::judge(&Smallest, ops)
}

struct Smallest;

impl Collection for Smallest {
    type Op = PriorityQueueOp;
    type Value = i128;

    fn lifetimes(&self, ops: Ops<'_>) -> Result<Lifetimes<i128>, Judgement<PriorityQueueOp>> {
        Lifetimes::of(ops, |op| match *op {
            PriorityQueueOp::Enqueue(number) => Move::Put(number),
            PriorityQueueOp::Dequeue(number) => Move::Take(number),
            PriorityQueueOp::Empty => Move::Empty,
            PriorityQueueOp::DequeueUnknown => Move::TakeUnknown,
        })
    }

    fn unseen(&self, value: i128) -> PriorityQueueOp {
        PriorityQueueOp::Enqueue(value)
    }

    fn violation(&self, ops: Ops<'_>, elements: &[Lifetime]) -> Option<Judgement<PriorityQueueOp>> {
        let mut smaller = Spans::default();
        find_overtaking(ops, elements, &mut smaller)
            .or_else(|| lifetimes::false_empty(ops, elements, is_empty, &smaller, "queue"))
    }

    fn deadlines(&self, ops: Ops<'_>, lifetimes: &Lifetimes<i128>) -> Vec<i64> {
        // Compute when each element can have been taken, in order of value, and then when the queue can have been
        // empty.
        let mut by_value: Vec<&Lifetime> = lifetimes.taken.iter().collect();
        by_value.sort_by_cached_key(|element| element.value);
        let mut smaller = Spans::default();
        let mut moments: Vec<(i128, (i64, i64))> = Vec::new();
        for element in by_value {
            let (enqueue, dequeue) = (&ops[element.put as usize], element.take.map(|dequeue| &ops[dequeue as usize]));
            let free = dequeue.and_then(|dequeue| smaller.free(enqueue.call.max(dequeue.call), dequeue.ret));
            moments.extend(free.map(|free| (element.value, free)));
            smaller.add(element);
        }
        let mut demands = Demands::default();
        let empties = ops.iter().filter(|timed| is_empty(&timed.op));
        empties.filter_map(|timed| smaller.free(timed.call, timed.ret)).for_each(|free| demands.add(free));
        let mut deadlines = vec![NEVER; lifetimes.left.len()];
        let mut left: Vec<usize> = (0..lifetimes.left.len()).collect();
        left.sort_by_cached_key(|&at| !lifetimes.left[at].value);
        for at in left {
            let element = &lifetimes.left[at];
            while let Some(&(_, free)) = moments.last().filter(|&&(value, _)| value > element.value) {
                demands.add(free);
                moments.pop();
            }
            deadlines[at] = demands.deadline(element.from);
        }
        deadlines
    }
}

fn is_empty(op: &PriorityQueueOp) -> bool {
    *op == PriorityQueueOp::Empty
}

/// Finds a dequeue that returned an element although a smaller element was certainly in the queue.
fn find_overtaking(ops: Ops<'_>, elements: &[Lifetime], smaller: &mut Spans) -> Option<Judgement<PriorityQueueOp>> {
    let mut by_value: Vec<&Lifetime> = elements.iter().collect();
    by_value.sort_by_cached_key(|element| element.value);
    for (rank, element) in by_value.iter().enumerate() {
        if let Some(dequeue) = element.take {
            let (enqueue, dequeued) = (&ops[element.put as usize], &ops[dequeue as usize]);
            let first = enqueue.call.max(dequeued.call);
            if smaller.cover(first, dequeued.ret) {
                let cover = shortest_cover(by_value[..rank].iter().copied(), first - 1, dequeued.ret + 1);
                let members: Vec<u32> = element.ops().chain(cover.iter().flat_map(|life| life.ops())).collect();
                let text = "{1} took the element of {0}, but the queue held a smaller element at every moment when that was possible.";
                return Some(Pattern::of("out-of-order", ops, &members, text));
            }
        }
        smaller.add(element);
    }
    None
}
