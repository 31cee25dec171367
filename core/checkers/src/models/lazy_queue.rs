//! A FIFO queue model that leaves concurrent enqueues unordered until a dequeue reveals their order.
//!
//! Suppose that a search fixes the order of two concurrent enqueues. It discovers a wrong choice only when the elements
//! are dequeued, perhaps a thousand operations later. To correct that choice, it must first backtrack over all choices
//! in between.
//!
//! This model therefore fixes no order. Its state is the set of enqueued elements that have not been dequeued. A
//! dequeue may take any element that has the dequeued value and can be first in the queue. An element can be first if
//! its enqueue was called before any of the other enqueues returned.
//!
//! Soundness: once dequeues are matched to enqueues, all elements are distinct. A history of distinct elements is
//! linearizable unless one of four patterns occurs (Henzinger, Sezgin and Vafeiadis, CONCUR 2013; see
//! `monitors/queue.rs`). A search over this model cannot produce any of these patterns.
//!
//! Completeness: suppose that a dequeue can take either X or Y, which have the same value, and that the enqueue of X
//! returned first. The dequeue then takes X. This choice rules out no continuation, because Y has to precede fewer
//! elements than X does, and no later element has to precede Y.
//!
//! An indeterminate dequeue may take any element, so histories with such a dequeue use the plain queue model.
use super::{Model, QueueOp};
use crate::model::Timed;
use crate::sorting::sort_by_integer;

struct Element {
    value: u32,
    call: i64,
    ret: i64,
}

pub struct LazyQueue {
    /// The elements of all enqueues, sorted by the enqueue's return time.
    elements: Vec<Element>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum LateOp {
    /// An enqueue of the element with this index.
    Enqueue(u32),
    /// A dequeue of this value.
    Dequeue(u32),
    Empty,
}

impl LazyQueue {
    /// Builds the model and translates the operations. Returns `None` if the model does not support them.
    pub fn new(ops: &[&Timed<QueueOp>]) -> Option<(Self, Vec<LateOp>)> {
        let mut order: Vec<u32> = Vec::new();
        let mut late: Vec<LateOp> = Vec::with_capacity(ops.len());
        for (i, timed) in (0u32..).zip(ops) {
            late.push(match timed.op {
                QueueOp::Enqueue(_) => LateOp::Enqueue(0),
                QueueOp::Dequeue(value) => LateOp::Dequeue(value),
                QueueOp::Empty => LateOp::Empty,
                QueueOp::DequeueUnknown => return None,
            });
            order.extend(matches!(timed.op, QueueOp::Enqueue(_)).then_some(i));
        }
        sort_by_integer(&mut order, |&i| ops[i as usize].ret);
        let mut elements = Vec::with_capacity(order.len());
        for i in order {
            let Timed { call, ret, op, .. } = *ops[i as usize];
            if let QueueOp::Enqueue(value) = op {
                late[i as usize] = LateOp::Enqueue(elements.len() as u32);
                elements.push(Element { value, call, ret });
            }
        }
        Some((Self { elements }, late))
    }
}

impl Model for LazyQueue {
    /// The queued elements, sorted by return time, or `None` if unknown.
    type State = Option<Vec<u32>>;
    type Op = LateOp;

    fn initial(&self) -> Self::State {
        Some(Vec::new())
    }

    fn unknown(&self) -> Option<Self::State> {
        Some(None)
    }

    fn step(&self, state: &Self::State, op: &LateOp) -> Option<Self::State> {
        let Some(held) = state else {
            return Some((*op == LateOp::Empty).then(Vec::new));
        };
        let next = match *op {
            LateOp::Enqueue(element) => {
                let at = held.partition_point(|&other| other < element);
                Some([&held[..at], &[element], &held[at..]].concat())
            }
            LateOp::Dequeue(value) => {
                let earliest = self.elements[*held.first()? as usize].ret;
                let is_next = |&element: &u32| {
                    let Element { value: of, call, .. } = self.elements[element as usize];
                    of == value && call <= earliest
                };
                let at = held.iter().position(is_next)?;
                Some([&held[..at], &held[at + 1..]].concat())
            }
            LateOp::Empty => held.is_empty().then(Vec::new),
        };
        next.map(Some)
    }

    fn heap_bytes(&self, state: &Self::State) -> usize {
        size_of_val(state.as_deref().unwrap_or_default())
    }

    fn is_read_only(&self, op: &LateOp) -> bool {
        matches!(op, LateOp::Empty)
    }
}
