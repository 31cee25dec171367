//! Multiple registers, accessed atomically by a list of `["r", key, value]` and `["w", key, value]` steps.
use std::sync::Arc;

use super::value_numbers::ValueNumbers;
use super::{Call, Model, Readable, Unreadable};
use crate::initial::Initial;
use crate::json;

/// A read or write of one register within an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Micro {
    pub write: bool,
    pub register: u32,
    pub value: u32,
}

/// A set of registers. Registers that are never accessed by the same operation are independent.
#[derive(Clone, Debug)]
pub struct MultiRegister<'a> {
    initial: Arc<Initial<'a>>,
    registers: ValueNumbers,
    values: ValueNumbers,
    first: Vec<u32>,
}

impl Default for MultiRegister<'_> {
    fn default() -> Self {
        Self::holding(Initial::of("null"))
    }
}

impl<'a> MultiRegister<'a> {
    pub fn holding(initial: Initial<'a>) -> Self {
        let mut values = ValueNumbers::default();
        values.number(initial.others());
        Self { initial: Arc::new(initial), registers: ValueNumbers::default(), values, first: Vec::new() }
    }

    fn register(&mut self, name: &str) -> u32 {
        let register = self.registers.number(name);
        if register as usize == self.first.len() {
            self.first.push(self.values.number(self.initial.of_key(name)));
        }
        register
    }
}

/// The interned default initial value. It applies to every register that has no initial value of its own.
const OTHERS: u32 = 0;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Held {
    /// The (register, value) pairs of the registers that no longer hold their initial values, sorted by register.
    pub values: Vec<(u32, u32)>,
    /// True if only the listed registers have known values.
    pub is_unknown: bool,
}

impl Held {
    fn set(&mut self, register: u32, value: u32, first: u32) {
        let is_first = !self.is_unknown && value == first;
        match self.values.binary_search_by_key(&register, |&(register, _)| register) {
            Ok(at) if is_first => drop(self.values.remove(at)),
            Ok(at) => self.values[at].1 = value,
            Err(_) if is_first => {}
            Err(at) => self.values.insert(at, (register, value)),
        }
    }
}

impl Model for MultiRegister<'_> {
    type State = Held;
    type Op = Vec<Micro>;

    fn initial(&self) -> Held {
        Held { is_unknown: false, values: Vec::new() }
    }

    fn unknown(&self) -> Option<Held> {
        Some(Held { is_unknown: true, values: Vec::new() })
    }

    fn step(&self, state: &Held, op: &Vec<Micro>) -> Option<Held> {
        let mut state = state.clone();
        for micro in op {
            let first = self.first.get(micro.register as usize).copied().unwrap_or(OTHERS);
            let changed = state.values.binary_search_by_key(&micro.register, |&(register, _)| register);
            let held = changed.map_or((!state.is_unknown).then_some(first), |at| Some(state.values[at].1));
            if !micro.write && held.is_some_and(|held| held != micro.value) {
                return None;
            }
            // Reading an unknown value makes it known.
            state.set(micro.register, micro.value, first);
        }
        Some(state)
    }

    fn heap_bytes(&self, state: &Held) -> usize {
        size_of_val(state.values.as_slice())
    }

    fn is_read_only(&self, op: &Vec<Micro>) -> bool {
        op.iter().all(|micro| !micro.write)
    }
}

impl Readable for MultiRegister<'_> {
    fn read(&mut self, call: Call<'_>) -> Result<Option<Vec<Micro>>, Unreadable> {
        let list = if call.is_pending() { call.asked() } else { call.answer() };
        let wrong =
            || format!("an operation on several registers is a list of [\"r\" or \"w\", register, value], not {list}");
        let mut op = Vec::new();
        for micro in json::elements(list).ok_or_else(wrong)? {
            let parts = json::elements(micro).ok_or_else(wrong)?;
            let &[f, register, value] = parts.as_slice() else { return Err(wrong().into()) };
            let write = match f {
                "\"w\"" | "\"write\"" => true,
                "\"r\"" | "\"read\"" => false,
                _ => return Err(wrong().into()),
            };
            // The reads of a pending operation have no known result.
            if write || !call.is_pending() {
                op.push(Micro { write, register: self.register(register), value: self.values.number(value) });
            }
        }
        Ok((!op.is_empty()).then_some(op))
    }

    fn objects(&self, op: &Vec<Micro>) -> Vec<u32> {
        op.iter().map(|micro| micro.register).collect()
    }
}
