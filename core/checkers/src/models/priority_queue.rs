//! A priority queue of integers, with `enqueue` and `dequeue`. A dequeue returns the smallest integer, or null if the
//! queue is empty.
use super::value_numbers::integer;
use super::{Call, Model, Readable, Unreadable, drained};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum PriorityQueueOp {
    Enqueue(i128),
    Dequeue(i128),
    /// A dequeue that found the queue empty.
    Empty,
    /// An indeterminate dequeue. If it took effect, it removed the smallest element.
    DequeueUnknown,
}

#[derive(Clone, Copy, Debug, Default)]
pub struct PriorityQueue;

impl Model for PriorityQueue {
    /// The queue's elements in descending order, or `None` if they are unknown.
    type State = Option<Vec<i128>>;
    type Op = PriorityQueueOp;

    fn initial(&self) -> Self::State {
        Some(Vec::new())
    }

    fn unknown(&self) -> Option<Self::State> {
        Some(None)
    }

    fn step(&self, state: &Self::State, op: &PriorityQueueOp) -> Option<Self::State> {
        let Some(state) = state else {
            // The state stays unknown unless the queue was found empty.
            return Some((*op == PriorityQueueOp::Empty).then(Vec::new));
        };
        let rest = &state[..state.len().saturating_sub(1)];
        let next = match *op {
            PriorityQueueOp::Enqueue(number) => {
                let at = state.partition_point(|&other| other > number);
                Some([&state[..at], &[number], &state[at..]].concat())
            }
            PriorityQueueOp::Dequeue(number) => (state.last() == Some(&number)).then(|| rest.to_vec()),
            PriorityQueueOp::Empty => state.is_empty().then(Vec::new),
            PriorityQueueOp::DequeueUnknown => Some(rest.to_vec()),
        };
        next.map(Some)
    }

    fn heap_bytes(&self, state: &Self::State) -> usize {
        size_of_val(state.as_deref().unwrap_or_default())
    }

    /// Lets the search postpone an indeterminate dequeue until after an enqueue.
    ///
    /// Let X be the element that the dequeue removed, and let Y be the new element. The dequeue can usually be moved to
    /// the position directly after the enqueue. If Y is smaller than X, the dequeue must instead wait until Y has been
    /// dequeued. If Y is never dequeued, no larger element is seen again, so the removal of X has no observable effect.
    fn may_wait(&self, pending: &PriorityQueueOp, op: &PriorityQueueOp) -> bool {
        matches!((pending, op), (PriorityQueueOp::DequeueUnknown, PriorityQueueOp::Enqueue(_)))
    }

    fn is_read_only(&self, op: &PriorityQueueOp) -> bool {
        matches!(op, PriorityQueueOp::Empty)
    }
}

impl Readable for PriorityQueue {
    const NULL_IF_EMPTY: Option<&'static str> = Some("dequeue");

    fn read(&mut self, call: Call<'_>) -> Result<Option<PriorityQueueOp>, Unreadable> {
        match call.f {
            "enqueue" => Ok(Some(PriorityQueueOp::Enqueue(integer(call.asked())?))),
            "dequeue" if call.is_pending() => Ok(Some(PriorityQueueOp::DequeueUnknown)),
            "dequeue" if call.answer() == "null" => Ok(Some(PriorityQueueOp::Empty)),
            "dequeue" => Ok(Some(PriorityQueueOp::Dequeue(integer(call.answer())?))),
            _ => Err(call.unknown_f("a priority queue supports enqueue, dequeue and drain")),
        }
    }

    fn drain(&mut self, call: Call<'_>) -> Result<Vec<PriorityQueueOp>, Unreadable> {
        let elements = drained(&call)?.into_iter().map(|element| integer(element).map(PriorityQueueOp::Dequeue));
        Ok(elements.chain([Ok(PriorityQueueOp::Empty)]).collect::<Result<_, String>>()?)
    }
}
