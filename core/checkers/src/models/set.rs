//! A set with `add`, `remove` and `read`, which returns all elements as a list.
use super::value_numbers::ValueNumbers;
use super::{Call, Model, Readable, Unreadable};
use crate::json;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum SetOp {
    Add(u32),
    Remove(u32),
    /// A read that returned these elements, sorted. Duplicates are retained, so a read that returned an element twice
    /// matches no state.
    Read(Vec<u32>),
}

#[derive(Clone, Debug, Default)]
pub struct Set {
    names: ValueNumbers,
    has_removals: bool,
}

impl Model for Set {
    /// The set's sorted elements, or `None` if they are unknown.
    type State = Option<Vec<u32>>;
    type Op = SetOp;

    fn initial(&self) -> Self::State {
        Some(Vec::new())
    }

    fn unknown(&self) -> Option<Self::State> {
        Some(None)
    }

    fn step(&self, state: &Self::State, op: &SetOp) -> Option<Self::State> {
        let Some(state) = state else {
            let SetOp::Read(elements) = op else { return Some(None) };
            return elements.windows(2).all(|pair| pair[0] < pair[1]).then(|| Some(elements.clone()));
        };
        let next = match op {
            SetOp::Add(element) => Some(match state.binary_search(element) {
                Ok(_) => state.clone(),
                Err(at) => [&state[..at], &[*element], &state[at..]].concat(),
            }),
            SetOp::Remove(element) => Some(match state.binary_search(element) {
                Ok(at) => [&state[..at], &state[at + 1..]].concat(),
                Err(_) => state.clone(),
            }),
            SetOp::Read(elements) => (state == elements).then(|| state.clone()),
        };
        next.map(Some)
    }

    fn heap_bytes(&self, state: &Self::State) -> usize {
        size_of_val(state.as_deref().unwrap_or_default())
    }

    fn is_read_only(&self, op: &SetOp) -> bool {
        matches!(op, SetOp::Read(_))
    }

    fn may_lead_to(&self, state: &Self::State, op: &SetOp) -> bool {
        match op {
            SetOp::Read(elements) if !self.has_removals => {
                state.iter().flatten().all(|element| elements.binary_search(element).is_ok())
            }
            _ => true,
        }
    }
}

impl Readable for Set {
    const NULL_IF_EMPTY: Option<&'static str> = Some("read");

    fn read(&mut self, call: Call<'_>) -> Result<Option<SetOp>, Unreadable> {
        match call.f {
            "add" => Ok(Some(SetOp::Add(self.names.number(call.asked())))),
            "remove" => {
                self.has_removals = true;
                Ok(Some(SetOp::Remove(self.names.number(call.asked()))))
            }
            "read" if call.is_pending() => Ok(None),
            "read" => {
                let answer = call.answer();
                let list = if answer == "null" { Some(Vec::new()) } else { json::elements(answer) };
                let list = list.ok_or_else(|| format!("a read of a set returns a list, not {answer}"))?;
                let mut elements: Vec<u32> = list.into_iter().map(|element| self.names.number(element)).collect();
                elements.sort_unstable();
                Ok(Some(SetOp::Read(elements)))
            }
            _ => Err(call.unknown_f("a set supports add, remove and read")),
        }
    }
}
