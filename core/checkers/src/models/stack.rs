//! A stack. `push` adds a value; `pop` returns the newest value, or null if the stack is empty.
use super::lazy_stack::LazyStack;
use super::value_numbers::ValueNumbers;
use super::{Call, Interned, Model, Readable, Unreadable};
use crate::limits::Limits;
use crate::model::Timed;
use crate::search::{Answer, search};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum StackOp {
    Push(u32),
    Pop(u32),
    /// A pop that found the stack empty.
    Empty,
    /// An indeterminate pop. If it took effect, it removed the top element.
    PopUnknown,
}

#[derive(Clone, Debug, Default)]
pub struct Stack {
    names: ValueNumbers,
}

/// The contents of a stack, with the newest element last.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Held {
    /// True if the stack may hold unknown elements below its known elements.
    pub on_unknown: bool,
    pub known: Vec<u32>,
}

impl Model for Stack {
    type State = Held;
    type Op = StackOp;

    fn initial(&self) -> Held {
        Held { on_unknown: false, known: Vec::new() }
    }

    fn unknown(&self) -> Option<Held> {
        Some(Held { on_unknown: true, known: Vec::new() })
    }

    fn step(&self, Held { on_unknown, known }: &Held, op: &StackOp) -> Option<Held> {
        let on_unknown = *on_unknown;
        let below = &known[..known.len().saturating_sub(1)];
        match *op {
            StackOp::Push(value) => Some(Held { on_unknown, known: [known.as_slice(), &[value]].concat() }),
            StackOp::Pop(value) => {
                let fits = known.last().map_or(on_unknown, |&last| last == value);
                fits.then(|| Held { on_unknown, known: below.to_vec() })
            }
            StackOp::Empty => known.is_empty().then(|| self.initial()),
            StackOp::PopUnknown => Some(Held { on_unknown, known: below.to_vec() }),
        }
    }

    fn heap_bytes(&self, state: &Held) -> usize {
        size_of_val(state.known.as_slice())
    }

    /// Lets the search postpone an indeterminate pop until after a push.
    ///
    /// The pop can wait until the pushed element has been popped. If that element is never popped, nothing below it is
    /// seen again, so the indeterminate pop has no observable effect.
    fn may_wait(&self, pending: &StackOp, op: &StackOp) -> bool {
        matches!((pending, op), (StackOp::PopUnknown, StackOp::Push(_)))
    }

    fn is_read_only(&self, op: &StackOp) -> bool {
        matches!(op, StackOp::Empty)
    }
}

impl Readable for Stack {
    const NULL_IF_EMPTY: Option<&'static str> = Some("pop");

    fn read(&mut self, call: Call<'_>) -> Result<Option<StackOp>, Unreadable> {
        match call.f {
            "push" => Ok(Some(StackOp::Push(self.names.number(call.asked())))),
            "pop" if call.is_pending() => Ok(Some(StackOp::PopUnknown)),
            "pop" if call.answer() == "null" => Ok(Some(StackOp::Empty)),
            "pop" => Ok(Some(StackOp::Pop(self.names.number(call.answer())))),
            _ => Err(call.unknown_f("a stack supports push and pop")),
        }
    }

    fn search(&self, ops: &[&Timed<StackOp>], limits: Limits) -> Option<Answer> {
        let (model, late) = LazyStack::new(ops)?;
        let timed = ops.iter().zip(&late).map(|(timed, op)| (timed.call, timed.ret, op));
        let (mut machine, ops) = Interned::numbered(&model, timed);
        Some(search(&mut machine, &ops, limits))
    }
}
