//! Checker for the contents of a queue: no value may be lost, fabricated or delivered twice. The order of delivery is
//! not checked.
//!
//! An acknowledged value that was never dequeued may still be in the queue. The value can be *lost* only if the queue
//! was found empty after the acknowledgement. Three things show that the queue is empty: a drain completes, a dequeue
//! returns nothing, or a dequeue fails with an "empty" error. The `drained` option declares that the queue is empty at
//! the end of the history.
//!
//! An indeterminate dequeue may have removed one of the missing values, and an indeterminate drain may have removed any
//! number of them. Such an operation counts only if it was invoked before the queue was found empty. The checker
//! matches missing values with these operations, and reports the unmatched values as lost.
//!
//! Values are matched in the order in which they were proved missing. This order is optimal. If an operation can have
//! removed one value, it can also have removed any value that was proved missing later.
//!
//! A value is *duplicated* if its dequeues outnumber its possible enqueues. It is *unexpected* if it was never
//! enqueued, or was dequeued before its enqueue began.
mod explain;
mod lost;

use super::confirm;
use super::object::{Object, Op, Outcome, each_key, short};
use super::report::Report;
use super::scan;
use crate::events::{Events, Malformed};
use crate::intern::Interner;

pub fn check_total_queue(events: &impl Events, drained: bool) -> Result<Report, Malformed> {
    each_key(events, |object| Queue::read(object)?.check(drained))
}

/// The interned number of a value, and an operation that enqueued or dequeued that value.
type ValueOp = (u32, Op);

struct Queue<'o, 'a, E> {
    object: &'o Object<'a, E>,
    texts: Vec<&'a str>,
    enqueues: Vec<ValueOp>,
    failed: Vec<ValueOp>,
    dequeues: Vec<ValueOp>,
    /// The operations that found the queue empty.
    empties: Vec<Op>,
    /// The indeterminate dequeues. Each may have removed one value.
    takers: Vec<Op>,
    /// The indeterminate drains. Each may have removed any number of values.
    drains: Vec<Op>,
}

impl<'o, 'a, E: Events> Queue<'o, 'a, E> {
    fn read(object: &'o Object<'a, E>) -> Result<Self, Malformed> {
        let mut texts = Interner::new("null", object.len());
        let (mut enqueues, mut failed, mut dequeues) = (Vec::new(), Vec::new(), Vec::new());
        let (mut empties, mut takers, mut drains) = (Vec::new(), Vec::new(), Vec::new());
        for op in object.ops() {
            match (object.f(&op), op.outcome) {
                ("enqueue", outcome) => {
                    let value = object.asked(&op);
                    let value = value.ok_or_else(|| object.malformed_call(&op, "an enqueue needs a value"))?;
                    let ops = if outcome == Outcome::Failed { &mut failed } else { &mut enqueues };
                    ops.push((texts.number(value), op));
                }
                ("dequeue", Outcome::Ok) => match object.answer(&op) {
                    Some(value) => dequeues.push((texts.number(value), op)),
                    None => empties.push(op),
                },
                ("dequeue", Outcome::Failed) if object.error(&op).is_some_and(is_empty_error) => empties.push(op),
                ("dequeue", Outcome::Unknown) => takers.push(op),
                ("drain", Outcome::Ok) => {
                    let text = object.answer(&op).unwrap_or("[]");
                    for item in scan::items(text) {
                        let item = item.map_err(|_| {
                            object.malformed_answer(&op, format!("a drain returns a list, not {}", short(text)))
                        })?;
                        dequeues.push((texts.number(item), op));
                    }
                    empties.push(op);
                }
                ("drain", Outcome::Unknown) => drains.push(op),
                ("dequeue" | "drain", _) => {}
                _ => return Err(object.unknown_f(&op, "a queue", "enqueue, dequeue and drain")),
            }
        }
        let texts = texts.into_texts();
        Ok(Self { object, texts, enqueues, failed, dequeues, empties, takers, drains })
    }

    fn check(mut self, drained: bool) -> Result<Report, Malformed> {
        let mut report = Report::default();
        self.enqueues.sort_by_key(|(value, op)| (*value, op.call));
        self.dequeues.sort_by_key(|(value, op)| (*value, op.ret));
        let acknowledged = self.enqueues.iter().filter(|(_, op)| op.outcome == Outcome::Ok).count();
        report.count("attempted", self.enqueues.len());
        report.count("acknowledged", acknowledged);
        report.count("dequeued", self.dequeues.len());
        report.count("dequeues_of_unknown_outcome", self.takers.len() + self.drains.len());
        let mut left = Vec::new();
        let (mut enqueues, mut dequeues) = (self.enqueues.as_slice(), self.dequeues.as_slice());
        for value in 0..self.texts.len() as u32 {
            let put = take_while(&mut enqueues, value);
            let got = take_while(&mut dequeues, value);
            self.balance(&mut report, value, put, got);
            let sure = put.iter().filter(|(_, op)| op.outcome == Outcome::Ok).count();
            report.count("recovered", got.len().min(put.len()).saturating_sub(sure));
            if got.len() < sure {
                left.extend(lost::left_over(put, sure - got.len()));
            }
        }
        lost::find_lost(&self, &mut report, left, drained);
        confirm::queue(self.object, &mut report, drained);
        if acknowledged == 0 {
            report.unproven("no enqueue was acknowledged");
        }
        Ok(report)
    }

    /// Checks that each dequeue of a value can be paired with a different enqueue of that value. The enqueue must have
    /// been called before the dequeue returned.
    fn balance(&self, report: &mut Report, value: u32, put: &[ValueOp], got: &[ValueOp]) {
        for (place, (_, dequeue)) in got.iter().enumerate() {
            match put.get(place) {
                _ if put.is_empty() => {
                    report.find("unexpected", self.texts[value as usize], || self.explain_unexpected(value, dequeue))
                }
                None => report.find("duplicate", self.texts[value as usize], || {
                    self.explain_duplicate(value, put, &got[..=place])
                }),
                Some((_, enqueue)) if dequeue.ret < enqueue.call => {
                    report.find("unexpected", self.texts[value as usize], || {
                        self.explain_early(value, &put[..=place], &got[..=place])
                    });
                }
                Some(_) => {}
            }
        }
    }
}

/// Removes the leading operations on `value` from `ops`, and returns them.
fn take_while<'d>(ops: &mut &'d [ValueOp], value: u32) -> &'d [ValueOp] {
    let (of_value, rest) = ops.split_at(ops.partition_point(|op| op.0 <= value));
    *ops = rest;
    of_value
}

/// Returns whether one whole string in a JSON error says that the queue is empty. Case and punctuation are ignored.
///
/// A part of a string proves nothing, as "connection pool exhausted" and "empty reply from server" show.
pub(super) fn is_empty_error(error: &str) -> bool {
    const NAMES: [&str; 6] = ["empty", "exhausted", "emptyqueue", "queueempty", "queueisempty", "thequeueisempty"];
    let pieces = error.split('"');
    pieces.clone().zip(pieces.skip(1)).any(|(text, following)| {
        let letters: String = text.chars().filter(char::is_ascii_alphabetic).collect();
        let is_affirmed = !following.starts_with(':') || following.starts_with(":true");
        is_affirmed && NAMES.iter().any(|name| name.eq_ignore_ascii_case(&letters))
    })
}
