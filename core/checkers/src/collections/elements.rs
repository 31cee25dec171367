//! The elements of a set, each with the operations that added it and the times of those operations.
use super::object::{Object, Op, Outcome};
use super::scan;
use crate::events::{Events, Malformed};
use crate::intern::Interner;
use crate::model::NEVER;

pub const NO_INDEX: u32 = u32::MAX;

/// A summary of the operations that added one element.
#[derive(Clone, Copy, Debug)]
pub struct Element {
    /// The earliest call time among the adds that did not fail, or `NEVER` if there was no such add.
    pub called: i64,
    /// The row of the add whose call time is `called`. This is the first add that did not fail.
    pub caller: u32,
    /// The earliest time at which an add was acknowledged, or `NEVER` if no add was acknowledged.
    pub acknowledged: i64,
    /// The row of the add that was acknowledged first.
    pub add: u32,
    /// The row of an add that failed, or `NO_INDEX` if no add failed.
    pub failed: u32,
}

const UNSEEN_ELEMENT: Element =
    Element { called: NEVER, caller: NO_INDEX, acknowledged: NEVER, add: NO_INDEX, failed: NO_INDEX };

impl Element {
    pub fn may_be_added(&self) -> bool {
        self.called != NEVER
    }

    fn take(&mut self, op: &Op) {
        if op.outcome == Outcome::Failed {
            self.failed = op.row;
            return;
        }
        if op.outcome == Outcome::Ok && op.ret < self.acknowledged {
            (self.acknowledged, self.add) = (op.ret, op.row);
        }
        if op.call < self.called {
            (self.called, self.caller) = (op.call, op.row);
        }
    }
}

/// The interned elements of one set.
pub struct Elements<'a> {
    texts: Interner<'a>,
    known: Vec<Element>,
}

impl<'a> Elements<'a> {
    /// Parses the adds of a set. Also returns the completed reads.
    pub fn read<E: Events>(object: &Object<'a, E>) -> Result<(Self, Vec<Op>), Malformed> {
        let mut elements = Self { texts: Interner::new("null", object.len()), known: vec![UNSEEN_ELEMENT] };
        let mut reads = Vec::new();
        for op in object.ops() {
            match object.f(&op) {
                "add" => {
                    let value = object.asked(&op);
                    let value = value.ok_or_else(|| object.malformed_call(&op, "an add needs an element"))?;
                    let number = elements.number(value);
                    elements.known[number].take(&op);
                }
                "read" if op.outcome == Outcome::Ok => reads.push(op),
                "read" => {}
                _ => return Err(object.unknown_f(&op, "a set", "add and read")),
            }
        }
        Ok((elements, reads))
    }

    #[inline]
    pub fn number(&mut self, text: &'a str) -> usize {
        let number = self.texts.number(text) as usize;
        if number == self.known.len() {
            self.known.push(UNSEEN_ELEMENT);
        }
        number
    }

    /// Calls `visit` with the element number of every item that a read returned, including duplicates.
    pub fn visit<E: Events>(
        &mut self,
        object: &Object<'a, E>,
        read: &Op,
        mut visit: impl FnMut(usize, &Element),
    ) -> Result<(), Malformed> {
        let text = object.answer(read).unwrap_or("null");
        for item in scan::items(text) {
            let Ok(item) = item else {
                let found = super::object::short(text);
                return Err(object.malformed_answer(read, format!("a read of a set returns a list, not {found}")));
            };
            let number = self.number(item);
            visit(number, &self.known[number]);
        }
        Ok(())
    }

    pub fn len(&self) -> usize {
        self.known.len()
    }

    pub fn into_parts(self) -> (Vec<&'a str>, Vec<Element>) {
        (self.texts.into_texts(), self.known)
    }
}

pub fn times_in<E: Events>(object: &Object<'_, E>, read: &Op, text: &str) -> usize {
    scan::items(object.answer(read).unwrap_or("null")).filter(|item| *item == Ok(text)).count()
}

/// Explains why a read should not have returned an element. The element was never added, its add failed, or its add
/// began after the read returned.
pub fn unexpected<E: Events>(object: &Object<'_, E>, read: &Op, text: &str, element: &Element) -> (String, Vec<u32>) {
    let (value, reader, at) = (super::object::short(text), object.who(read.row), object.at(read.ret));
    let saw = format!("Process {reader} read {value} at {at}");
    if element.may_be_added() {
        let (adder, called) = (object.who(element.caller), object.at(element.called));
        let explanation = format!("{saw}, but its first add, by process {adder}, was not invoked until {called}.");
        return (explanation, vec![read.row, element.caller]);
    }
    if element.failed != NO_INDEX {
        let adder = object.who(element.failed);
        return (format!("{saw}, although the add by process {adder} had failed."), vec![read.row, element.failed]);
    }
    (format!("{saw}, which was never added."), vec![read.row])
}
