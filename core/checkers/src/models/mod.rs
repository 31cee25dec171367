//! Sequential specifications of data types.
mod counter;
mod kv;
mod lazy_queue;
mod lazy_stack;
mod multi_register;
mod permits;
mod priority_queue;
mod queue;
mod set;
mod stack;
mod value_numbers;

use std::hash::Hash;

use crate::intern::{map_bytes, FastMap, FastSet};
use crate::limits::Limits;
use crate::model::Timed;
use crate::model::{Interval, Machine};
use crate::search::{discard, Answer};

pub use counter::{Counter, CounterOp};
pub use kv::{Kv, KvOp};
pub use multi_register::{Micro, MultiRegister};
pub use permits::{PermitOp, Permits};
pub use priority_queue::{PriorityQueue, PriorityQueueOp};
pub use queue::{Queue, QueueOp};
pub use set::{Set, SetOp};
pub use stack::{Held as StackHeld, Stack, StackOp};

/// A sequential data type. An operation includes its observed result, unless the client received none.
pub trait Model: Sync {
    type State: Clone + Eq + Hash + Send + 'static;
    type Op: Clone + Eq + Hash + Send + Sync;

    fn initial(&self) -> Self::State;

    /// Returns the state after `op`, or `None` if the operation's result is impossible in this state.
    fn step(&self, state: &Self::State, op: &Self::Op) -> Option<Self::State>;

    /// Returns whether `op` always leaves the state unchanged. An operation that only turns an unknown state into a
    /// known state also counts as read-only.
    fn is_read_only(&self, op: &Self::Op) -> bool;

    /// Returns whether `op` might be possible in some state reachable from `state`. Returning true is always safe.
    fn may_lead_to(&self, _state: &Self::State, _op: &Self::Op) -> bool {
        true
    }

    /// Returns whether the search may postpone the indeterminate operation `pending` until after `op` (see
    /// `Machine::may_wait`).
    fn may_wait(&self, _pending: &Self::Op, _op: &Self::Op) -> bool {
        false
    }

    /// Returns a state that stands for any possible state, if the type has one (see `Machine::unknown`).
    fn unknown(&self) -> Option<Self::State> {
        None
    }

    /// Returns the heap memory that a state owns.
    fn heap_bytes(&self, _state: &Self::State) -> usize {
        0
    }

    /// Returns the memory that the model itself uses to store states.
    fn own_bytes(&self) -> usize {
        0
    }
}

/// One client operation, as text.
#[derive(Clone, Copy, Debug)]
pub struct Call<'a> {
    pub f: &'a str,
    /// The value of the invocation, as JSON text.
    pub argument: Option<&'a str>,
    /// The value of the completion, or `None` if the operation is indeterminate.
    pub result: Option<Option<&'a str>>,
}

impl Call<'_> {
    pub fn is_pending(&self) -> bool {
        self.result.is_none()
    }

    /// Returns the result as JSON text, or "null" if there is none.
    pub fn answer(&self) -> &str {
        self.result.flatten().unwrap_or("null")
    }

    pub fn asked(&self) -> &str {
        self.argument.unwrap_or("null")
    }

    pub(crate) fn unknown_f(&self, what: &str) -> Unreadable {
        Unreadable { message: format!("{what}, not {:?}", self.f), unknown_f: true }
    }
}

/// An error for a call that the model cannot parse.
#[derive(Debug)]
pub struct Unreadable {
    pub message: String,
    /// True if the error is an unsupported function name (`f`).
    pub unknown_f: bool,
}

impl From<String> for Unreadable {
    fn from(message: String) -> Self {
        Self { message, unknown_f: false }
    }
}

/// A model that can parse its operations from a history, and may intern their values.
pub trait Readable: Model {
    /// The function that returns null if the object is empty. A refusal for that reason counts as the same answer.
    const NULL_IF_EMPTY: Option<&'static str> = None;

    /// Parses a call. Returns `Ok(None)` if it carries no information, such as a read without a result.
    fn read(&mut self, call: Call<'_>) -> Result<Option<Self::Op>, Unreadable>;

    /// Expands a `drain` into individual operations, for types that support it.
    fn drain(&mut self, call: Call<'_>) -> Result<Vec<Self::Op>, Unreadable> {
        self.read(call).map(Vec::from_iter)
    }

    /// Returns the objects that an operation touches, if the type consists of independent objects.
    fn objects(&self, _op: &Self::Op) -> Vec<u32> {
        Vec::new()
    }

    /// Runs a specialized search that is cheaper than the generic one, or returns `None` if none applies.
    fn search(&self, _ops: &[&Timed<Self::Op>], _limits: Limits) -> Option<Answer> {
        None
    }
}

/// Returns the elements that a queue's `drain` returned.
///
/// A drain dequeues until the queue is empty. The times of the individual dequeues are unknown, so each may have
/// happened at any time during the drain, in any order.
fn drained<'a>(call: &'a Call<'_>) -> Result<Vec<&'a str>, String> {
    if call.is_pending() {
        return Err("an indeterminate drain may have removed any values; use the total-queue checker".to_owned());
    }
    let answer = call.answer();
    let elements = if answer == "null" { Some(Vec::new()) } else { crate::json::elements(answer) };
    elements.ok_or_else(|| format!("a drain returns a list, not {answer}"))
}

/// An adapter that implements [`Machine`] for a [`Model`]. It numbers states as they are reached and caches every
/// transition.
pub struct Interned<'a, M: Model> {
    model: &'a M,
    ops: Vec<M::Op>,
    states: FastMap<u32, M::State>,
    numbers: FastMap<M::State, u32>,
    next_number: u32,
    transitions: FastMap<(u32, u32), Option<u32>>,
    heap_bytes: usize,
}

/// The maximum allocator overhead of a small allocation.
const ALLOCATION_BYTES: usize = 24;

impl<'a, M: Model> Interned<'a, M> {
    pub fn new(model: &'a M, ops: Vec<M::Op>) -> Self {
        let (states, numbers, transitions) = (FastMap::default(), FastMap::default(), FastMap::default());
        Self { model, ops, states, numbers, next_number: 0, transitions, heap_bytes: 0 }
    }

    /// Builds the machine and the intervals for these operations. Equal actions get equal numbers.
    pub fn numbered<'o>(model: &'a M, ops: impl Iterator<Item = (i64, i64, &'o M::Op)>) -> (Self, Vec<Interval>)
    where
        M::Op: 'o,
    {
        let mut actions: Vec<M::Op> = Vec::new();
        let mut numbers: FastMap<&M::Op, u32> = FastMap::default();
        let number = |(call, ret, op)| {
            let action = *numbers.entry(op).or_insert_with(|| {
                actions.push(op.clone());
                actions.len() as u32 - 1
            });
            Interval { call, ret, action }
        };
        let ops = ops.map(number).collect();
        (Self::new(model, actions), ops)
    }

    /// Returns the heap memory needed to store `state`. Each state is stored twice.
    fn allocated(&self, state: &M::State) -> usize {
        match self.model.heap_bytes(state) {
            0 => 0,
            bytes => 2 * (bytes + ALLOCATION_BYTES),
        }
    }

    fn number(&mut self, state: M::State) -> u32 {
        if let Some(&number) = self.numbers.get(&state) {
            return number;
        }
        let number = self.next_number;
        self.next_number += 1;
        self.heap_bytes += self.allocated(&state);
        self.numbers.insert(state.clone(), number);
        self.states.insert(number, state);
        number
    }
}

impl<M: Model> Drop for Interned<'_, M> {
    fn drop(&mut self) {
        let (states, numbers) = (std::mem::take(&mut self.states), std::mem::take(&mut self.numbers));
        discard(states.len(), (states, numbers));
    }
}

impl<M: Model> Machine for Interned<'_, M> {
    fn initial(&mut self) -> u32 {
        self.number(self.model.initial())
    }

    fn unknown(&mut self) -> Option<u32> {
        let state = self.model.unknown()?;
        Some(self.number(state))
    }

    fn step(&mut self, state: u32, action: u32) -> Option<u32> {
        if let Some(&known) = self.transitions.get(&(state, action)) {
            return known;
        }
        let next = self.model.step(&self.states[&state], &self.ops[action as usize]);
        let next = next.map(|next| self.number(next));
        self.transitions.insert((state, action), next);
        next
    }

    fn is_read_only(&self, action: u32) -> bool {
        self.model.is_read_only(&self.ops[action as usize])
    }

    fn may_lead_to(&self, state: u32, action: u32) -> bool {
        self.model.may_lead_to(&self.states[&state], &self.ops[action as usize])
    }

    fn may_wait(&self, pending: u32, action: u32) -> bool {
        self.model.may_wait(&self.ops[pending as usize], &self.ops[action as usize])
    }

    fn keep_only(&mut self, states: &FastSet<u32>) {
        self.states.retain(|number, _| states.contains(number));
        self.numbers.retain(|_, number| states.contains(number));
        self.transitions = FastMap::default();
        self.states.shrink_to_fit();
        self.numbers.shrink_to_fit();
        self.heap_bytes = self.states.values().map(|state| self.allocated(state)).sum();
    }

    fn bytes(&self) -> usize {
        let maps = map_bytes(&self.states) + map_bytes(&self.numbers) + map_bytes(&self.transitions);
        maps + self.heap_bytes + self.model.own_bytes()
    }
}
