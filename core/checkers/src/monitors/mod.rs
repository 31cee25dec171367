//! Monitors: algorithms that check the linearizability of one data type in near-linear time, without a search.
//!
//! Searches are expensive because the position of an operation in the linearization is unknown. If all elements are
//! distinct, the results narrow down that position: they show which read saw which additions, and which dequeue took
//! which element. A monitor looks for a few forbidden patterns, and a history is linearizable if and only if it
//! contains none. Cases that a monitor cannot decide, such as duplicate elements or unsupported types, go to the
//! search.
mod counter;
mod lifetimes;
mod permits;
mod priority_queue;
mod queue;
mod segment_trees;
mod set;
mod stack;
mod unknown_takes;

use crate::model::Timed;
use crate::models::{
    Counter, CounterOp, Kv, MultiRegister, PermitOp, Permits, PriorityQueue, PriorityQueueOp, Queue, QueueOp, Readable,
    Set, SetOp, Stack, StackOp,
};

/// A data type that may have a monitor, which is a specialized check that needs no search.
pub trait Monitored: Readable {
    /// Checks whether the operations are linearizable without a search. Returns `Judgement::Undecided` if a search is
    /// needed.
    fn judge(&self, _ops: &[Timed<Self::Op>]) -> Judgement<Self::Op> {
        Judgement::Undecided
    }
}

impl Monitored for Kv {}
impl Monitored for MultiRegister<'_> {}

impl Monitored for Counter {
    fn judge(&self, ops: &[Timed<CounterOp>]) -> Judgement<CounterOp> {
        counter::judge(ops)
    }
}

impl Monitored for Permits {
    fn judge(&self, ops: &[Timed<PermitOp>]) -> Judgement<PermitOp> {
        permits::judge(ops, self.all)
    }
}

impl Monitored for PriorityQueue {
    fn judge(&self, ops: &[Timed<PriorityQueueOp>]) -> Judgement<PriorityQueueOp> {
        priority_queue::judge(ops)
    }
}

impl Monitored for Queue {
    fn judge(&self, ops: &[Timed<QueueOp>]) -> Judgement<QueueOp> {
        queue::judge(ops)
    }
}

impl Monitored for Set {
    fn judge(&self, ops: &[Timed<SetOp>]) -> Judgement<SetOp> {
        set::judge(ops)
    }
}

impl Monitored for Stack {
    fn judge(&self, ops: &[Timed<StackOp>]) -> Judgement<StackOp> {
        stack::judge(ops)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Judgement<O> {
    Linearizable,
    Violation(Pattern<O>),
    Undecided,
}

/// A group of operations that a monitor found to have no linearization.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pattern<O> {
    pub kind: &'static str,
    /// The index and a copy of each operation in the group. The copy of a read may list only the elements that matter
    /// to the violation.
    pub ops: Vec<(u32, O)>,
    /// The explanation, in which `{0}` stands for the first operation, `{1}` for the second, and so on.
    pub text: String,
}

impl<O: Clone> Pattern<O> {
    fn of(kind: &'static str, ops: &[Timed<O>], members: &[u32], text: &str) -> Judgement<O> {
        let ops = members.iter().map(|&op| (op, ops[op as usize].op.clone())).collect();
        Judgement::Violation(Self { kind, ops, text: text.to_owned() })
    }
}
