//! A FIFO queue. `enqueue` adds a value, `dequeue` returns the oldest value or null, and `drain` dequeues until the
//! queue is empty.
use super::lazy_queue::LazyQueue;
use super::value_numbers::ValueNumbers;
use super::{Call, Interned, Model, Readable, Unreadable, drained};
use crate::limits::Limits;
use crate::model::Timed;
use crate::search::{Answer, search};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum QueueOp {
    Enqueue(u32),
    Dequeue(u32),
    /// A dequeue that found the queue empty.
    Empty,
    /// An indeterminate dequeue. If it took effect, it removed the first element.
    DequeueUnknown,
}

#[derive(Clone, Debug, Default)]
pub struct Queue {
    names: ValueNumbers,
}

impl Model for Queue {
    /// The queue's elements, or `None` if they are unknown.
    type State = Option<Vec<u32>>;
    type Op = QueueOp;

    fn initial(&self) -> Self::State {
        Some(Vec::new())
    }

    fn unknown(&self) -> Option<Self::State> {
        Some(None)
    }

    fn step(&self, state: &Self::State, op: &QueueOp) -> Option<Self::State> {
        let Some(state) = state else {
            // The state stays unknown unless the queue was found empty.
            return Some((*op == QueueOp::Empty).then(Vec::new));
        };
        let next = match *op {
            QueueOp::Enqueue(value) => Some([state.as_slice(), &[value]].concat()),
            QueueOp::Dequeue(value) => (state.first() == Some(&value)).then(|| state[1..].to_vec()),
            QueueOp::Empty => state.is_empty().then(Vec::new),
            QueueOp::DequeueUnknown => Some(state.get(1..).unwrap_or_default().to_vec()),
        };
        next.map(Some)
    }

    fn heap_bytes(&self, state: &Self::State) -> usize {
        size_of_val(state.as_deref().unwrap_or_default())
    }

    /// Lets the search postpone an indeterminate dequeue until after an enqueue. Swapping the two is always valid.
    fn may_wait(&self, pending: &QueueOp, op: &QueueOp) -> bool {
        matches!((pending, op), (QueueOp::DequeueUnknown, QueueOp::Enqueue(_)))
    }

    fn is_read_only(&self, op: &QueueOp) -> bool {
        matches!(op, QueueOp::Empty)
    }
}

impl Readable for Queue {
    const NULL_IF_EMPTY: Option<&'static str> = Some("dequeue");

    fn read(&mut self, call: Call<'_>) -> Result<Option<QueueOp>, Unreadable> {
        match call.f {
            "enqueue" => Ok(Some(QueueOp::Enqueue(self.names.number(call.asked())))),
            "dequeue" if call.is_pending() => Ok(Some(QueueOp::DequeueUnknown)),
            "dequeue" if call.answer() == "null" => Ok(Some(QueueOp::Empty)),
            "dequeue" => Ok(Some(QueueOp::Dequeue(self.names.number(call.answer())))),
            _ => Err(call.unknown_f("a queue supports enqueue, dequeue and drain")),
        }
    }

    fn drain(&mut self, call: Call<'_>) -> Result<Vec<QueueOp>, Unreadable> {
        let elements = drained(&call)?.into_iter().map(|element| QueueOp::Dequeue(self.names.number(element)));
        Ok(elements.chain([QueueOp::Empty]).collect())
    }

    fn search(&self, ops: &[&Timed<QueueOp>], limits: Limits) -> Option<Answer> {
        let (model, late) = LazyQueue::new(ops)?;
        let timed = ops.iter().zip(&late).map(|(timed, op)| (timed.call, timed.ret, op));
        let (mut machine, ops) = Interned::numbered(&model, timed);
        Some(search(&mut machine, &ops, limits))
    }
}
