//! The adapter that implements [`Machine`] for a [`Model`].
use super::Model;
use crate::intern::{FastMap, FastSet, map_bytes};
use crate::model::{Interval, Machine};
use crate::search::discard;

/// A machine that numbers a model's states as they are reached, and caches every transition.
///
/// It hides the model's type, so that the search is compiled once for all models. A cached transition needs no dynamic
/// call.
pub struct Interned<'a> {
    states: Box<dyn Machine + 'a>,
    transitions: FastMap<(u32, u32), Option<u32>>,
}

impl<'a> Interned<'a> {
    pub fn new<M: Model>(model: &'a M, ops: Vec<M::Op>) -> Self {
        Self { states: Box::new(States::new(model, ops)), transitions: FastMap::default() }
    }

    /// Builds the machine and the intervals for these operations. Equal actions get equal numbers.
    pub fn numbered<'o, M: Model>(
        model: &'a M,
        ops: impl Iterator<Item = (i64, i64, &'o M::Op)>,
    ) -> (Self, Vec<Interval>)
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
}

impl Machine for Interned<'_> {
    fn initial(&mut self) -> u32 {
        self.states.initial()
    }

    fn unknown(&mut self) -> Option<u32> {
        self.states.unknown()
    }

    fn step(&mut self, state: u32, action: u32) -> Option<u32> {
        *self.transitions.entry((state, action)).or_insert_with(|| self.states.step(state, action))
    }

    fn is_read_only(&self, action: u32) -> bool {
        self.states.is_read_only(action)
    }

    fn may_lead_to(&self, state: u32, action: u32) -> bool {
        self.states.may_lead_to(state, action)
    }

    fn may_wait(&self, pending: u32, action: u32) -> bool {
        self.states.may_wait(pending, action)
    }

    fn keep_only(&mut self, states: &FastSet<u32>) {
        self.transitions = FastMap::default();
        self.states.keep_only(states);
    }

    fn bytes(&self) -> usize {
        self.states.bytes() + map_bytes(&self.transitions)
    }
}

/// The numbered states and actions of a model.
struct States<'a, M: Model> {
    model: &'a M,
    ops: Vec<M::Op>,
    states: FastMap<u32, M::State>,
    numbers: FastMap<M::State, u32>,
    next_number: u32,
    heap_bytes: usize,
}

/// The maximum allocator overhead of a small allocation.
const ALLOCATION_BYTES: usize = 24;

impl<'a, M: Model> States<'a, M> {
    fn new(model: &'a M, ops: Vec<M::Op>) -> Self {
        Self { model, ops, states: FastMap::default(), numbers: FastMap::default(), next_number: 0, heap_bytes: 0 }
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

impl<M: Model> Drop for States<'_, M> {
    fn drop(&mut self) {
        let (states, numbers) = (std::mem::take(&mut self.states), std::mem::take(&mut self.numbers));
        discard(states.len(), (states, numbers));
    }
}

impl<M: Model> Machine for States<'_, M> {
    fn initial(&mut self) -> u32 {
        self.number(self.model.initial())
    }

    fn unknown(&mut self) -> Option<u32> {
        let state = self.model.unknown()?;
        Some(self.number(state))
    }

    fn step(&mut self, state: u32, action: u32) -> Option<u32> {
        let next = self.model.step(&self.states[&state], &self.ops[action as usize])?;
        Some(self.number(next))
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
        self.states.shrink_to_fit();
        self.numbers.shrink_to_fit();
        self.heap_bytes = self.states.values().map(|state| self.allocated(state)).sum();
    }

    fn bytes(&self) -> usize {
        let maps = map_bytes(&self.states) + map_bytes(&self.numbers);
        maps + self.heap_bytes + self.model.own_bytes()
    }
}
