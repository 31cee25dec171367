//! The operations of one register, with interned values.
use crate::intern::FastMap;
use crate::model::NEVER;

/// An interned register value. Two values are equal if their numbers are equal.
pub type Value = u32;

/// The value that the register holds before the first write.
pub const INITIAL: Value = 0;

/// The effect of an operation, including its result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Action {
    Read(Value),
    Write(Value),
    /// A successful compare-and-set from the first value to the second.
    Cas(Value, Value),
    /// A failed compare-and-set. It shows only that the register did not hold the expected value.
    Not(Value),
}

impl Action {
    pub fn written(self) -> Option<Value> {
        match self {
            Action::Write(to) | Action::Cas(_, to) => Some(to),
            Action::Read(_) | Action::Not(_) => None,
        }
    }

    /// Returns a copy of the action, changed to observe `value`. A compare-and-set then expects `value`. Any other
    /// action becomes a read of `value`.
    pub fn observing(self, value: Value) -> Action {
        match self {
            Action::Cas(_, to) => Action::Cas(value, to),
            _ => Action::Read(value),
        }
    }

    /// Returns the value that the register must have held before the action.
    pub fn observed(self) -> Option<Value> {
        match self {
            Action::Read(found) | Action::Cas(found, _) => Some(found),
            Action::Write(_) | Action::Not(_) => None,
        }
    }
}

/// One operation, which is open from `call` to `ret`. See [`crate::model::Interval`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RegisterOp {
    pub call: i64,
    pub ret: i64,
    pub action: Action,
    /// The operation's ID, which is the index of its invocation.
    pub id: u32,
}

impl RegisterOp {
    pub fn is_pending(&self) -> bool {
        self.ret == NEVER
    }

    /// Returns whether the operation is a compare-and-set that was refused without reporting a value.
    pub fn is_mismatch(&self) -> bool {
        matches!(self.action, Action::Not(_))
    }
}

/// The operations on one register.
///
/// Reads without a result are omitted, since it is unknown when or whether they took effect.
#[derive(Clone, Debug, Default)]
pub struct RegisterHistory {
    pub ops: Vec<RegisterOp>,
    /// An exclusive upper bound on the values, including `INITIAL`.
    pub values: u32,
    /// The ids and values of failed writes, which no operation may observe.
    pub aborted: Vec<(u32, Value)>,
}

impl RegisterHistory {
    /// Builds a history of a few operations of a larger one, with small numbers for its values. Also returns the new
    /// number of each value.
    pub fn renumbered(ops: &[RegisterOp]) -> (Self, FastMap<Value, Value>) {
        let mut numbers = FastMap::from_iter([(INITIAL, INITIAL)]);
        let mut number = |value: Value| {
            let next = numbers.len() as Value;
            *numbers.entry(value).or_insert(next)
        };
        let renumber = |op: &RegisterOp| {
            let action = match op.action {
                Action::Read(value) => Action::Read(number(value)),
                Action::Write(value) => Action::Write(number(value)),
                Action::Cas(from, to) => Action::Cas(number(from), number(to)),
                Action::Not(value) => Action::Not(number(value)),
            };
            RegisterOp { action, ..*op }
        };
        let ops = ops.iter().map(renumber).collect();
        (Self { ops, values: numbers.len() as Value, aborted: Vec::new() }, numbers)
    }

    pub fn has_mismatch(&self) -> bool {
        self.ops.iter().any(RegisterOp::is_mismatch)
    }
}
