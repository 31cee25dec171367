//! A stack model that leaves concurrent pushes unordered until a pop reveals their order.
//!
//! Suppose that a search fixes the order of two concurrent pushes. It discovers a wrong choice only much later, when
//! the elements are popped. This model therefore fixes no order. Consecutive pushes in a linearization may be reordered
//! in any way that their times allow, so they form an unordered *layer*. A pop takes an element that can be last in the
//! top layer. Pushes after that pop form a new layer.
//!
//! Suppose that a pop can take either X or Y, which have the same value, and that the push of X was called later. The
//! pop then takes X. This choice is safe because Y has to follow fewer elements than X does, and a layer never grows
//! after a pop.
//!
//! An indeterminate pop may take any element, so histories with such a pop use the plain stack model.
use super::{Model, StackOp};
use crate::model::Timed;
use crate::sorting::sort_by_integer;

struct Element {
    value: u32,
    call: i64,
    ret: i64,
}

pub struct LazyStack {
    /// The elements of all pushes, sorted by the push's call time.
    elements: Vec<Element>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum LateOp {
    /// A push of the element with this index.
    Push(u32),
    /// A pop of this value.
    Pop(u32),
    Empty,
}

/// The contents of the stack, grouped into layers. A layer holds consecutive pushes whose order is not fixed yet.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Layers {
    /// True if the stack may hold unknown elements below its known layers.
    on_unknown: bool,
    /// True if the next push joins the top layer instead of starting a new layer.
    is_open: bool,
    /// The stack's elements, bottom layer first. Each layer is sorted by the call time of its pushes, and its first
    /// element has the `FIRST` bit set.
    held: Vec<u32>,
}

const FIRST: u32 = 1 << 31;

impl Layers {
    fn empty(on_unknown: bool) -> Self {
        Self { on_unknown, is_open: false, held: Vec::new() }
    }

    /// Returns the index at which the top layer begins.
    fn top(&self) -> usize {
        self.held.iter().rposition(|element| element & FIRST != 0).unwrap_or(0)
    }

    fn with_top(&self, is_open: bool, below: usize, mut layer: Vec<u32>) -> Self {
        if let Some(first) = layer.first_mut() {
            *first |= FIRST;
        }
        Self { on_unknown: self.on_unknown, is_open, held: [&self.held[..below], &layer].concat() }
    }
}

impl LazyStack {
    /// Builds the model and translates the operations. Returns `None` if the model does not support them.
    pub fn new(ops: &[&Timed<StackOp>]) -> Option<(Self, Vec<LateOp>)> {
        let mut order: Vec<u32> = Vec::new();
        let mut late: Vec<LateOp> = Vec::with_capacity(ops.len());
        for (i, timed) in (0u32..).zip(ops) {
            late.push(match timed.op {
                StackOp::Push(_) => LateOp::Push(0),
                StackOp::Pop(value) => LateOp::Pop(value),
                StackOp::Empty => LateOp::Empty,
                StackOp::PopUnknown => return None,
            });
            order.extend(matches!(timed.op, StackOp::Push(_)).then_some(i));
        }
        sort_by_integer(&mut order, |&i| ops[i as usize].call);
        let mut elements = Vec::with_capacity(order.len());
        for i in order {
            let Timed { call, ret, op, .. } = *ops[i as usize];
            if let StackOp::Push(value) = op {
                late[i as usize] = LateOp::Push(elements.len() as u32);
                elements.push(Element { value, call, ret });
            }
        }
        Some((Self { elements }, late))
    }

    /// Returns the elements of the top layer, with the `FIRST` bit cleared.
    fn layer(&self, state: &Layers) -> Vec<u32> {
        state.held[state.top()..].iter().map(|element| element & !FIRST).collect()
    }
}

impl Model for LazyStack {
    type State = Layers;
    type Op = LateOp;

    fn initial(&self) -> Layers {
        Layers::empty(false)
    }

    fn unknown(&self) -> Option<Layers> {
        Some(Layers::empty(true))
    }

    fn step(&self, state: &Layers, op: &LateOp) -> Option<Layers> {
        match *op {
            LateOp::Push(element) if state.is_open => {
                let mut layer = self.layer(state);
                layer.insert(layer.partition_point(|&other| other < element), element);
                Some(state.with_top(true, state.top(), layer))
            }
            LateOp::Push(element) => Some(state.with_top(true, state.held.len(), vec![element])),
            LateOp::Pop(_) if state.held.is_empty() => state.on_unknown.then(|| state.clone()),
            LateOp::Pop(value) => {
                let mut layer = self.layer(state);
                let latest = self.elements[*layer.last()? as usize].call;
                let is_next = |&element: &u32| {
                    let Element { value: of, ret, .. } = self.elements[element as usize];
                    of == value && ret >= latest
                };
                layer.remove(layer.iter().rposition(is_next)?);
                Some(state.with_top(false, state.top(), layer))
            }
            LateOp::Empty => state.held.is_empty().then(|| self.initial()),
        }
    }

    fn heap_bytes(&self, state: &Layers) -> usize {
        size_of_val(state.held.as_slice())
    }

    fn is_read_only(&self, op: &LateOp) -> bool {
        matches!(op, LateOp::Empty)
    }
}
