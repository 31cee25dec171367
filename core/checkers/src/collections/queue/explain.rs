//! Explanations of queue violations.
use super::{Queue, ValueOp};
use crate::collections::object::{Op, short};
use crate::events::Events;

impl<E: Events> Queue<'_, '_, E> {
    fn value(&self, value: u32) -> String {
        short(self.texts[value as usize])
    }

    pub fn explain_unexpected(&self, value: u32, dequeue: &Op) -> (String, Vec<u32>) {
        let (object, value_text) = (self.object, self.value(value));
        let got = format!("Process {} dequeued {value_text} at {}", object.who(dequeue.row), object.at(dequeue.ret));
        match self.failed.iter().find(|(failed, _)| *failed == value) {
            Some((_, enqueue)) => {
                let by = object.who(enqueue.row);
                (format!("{got}, although its enqueue by process {by} had failed."), vec![dequeue.row, enqueue.row])
            }
            None => (format!("{got}, which was never enqueued."), vec![dequeue.row]),
        }
    }

    pub fn explain_duplicate(&self, value: u32, put: &[ValueOp], got: &[ValueOp]) -> (String, Vec<u32>) {
        let object = self.object;
        let (first, last) = (&got[0].1, &got[got.len() - 1].1);
        let explanation = format!(
            "{} was enqueued {} and dequeued {}: first by process {} at {}, last by process {} at {}.",
            self.value(value),
            times(put.len()),
            times(got.len()),
            object.who(first.row),
            object.at(first.ret),
            object.who(last.row),
            object.at(last.ret),
        );
        (explanation, put.iter().chain(got).map(|(_, op)| op.row).collect())
    }

    pub fn explain_early(&self, value: u32, put: &[ValueOp], got: &[ValueOp]) -> (String, Vec<u32>) {
        let object = self.object;
        let (enqueue, dequeue) = (&put[put.len() - 1].1, &got[got.len() - 1].1);
        let explanation = format!(
            "Process {} dequeued {} at {}, but process {} enqueued it no earlier than {}.",
            object.who(dequeue.row),
            self.value(value),
            object.at(dequeue.ret),
            object.who(enqueue.row),
            object.at(enqueue.call),
        );
        let others = put.iter().chain(got).map(|(_, op)| op.row);
        (explanation, others.collect())
    }

    pub fn explain_lost(
        &self,
        lost: &ValueOp,
        empty: Option<&Op>,
        maybe_taken: &[(ValueOp, Op)],
    ) -> (String, Vec<u32>) {
        let (object, &(value, enqueue)) = (self.object, lost);
        let (by, at) = (object.who(enqueue.row), object.at(enqueue.ret));
        let end = match empty {
            Some(empty) => {
                let (by, at) = (object.who(empty.row), object.at(empty.ret));
                format!("was never dequeued, although process {by} found the queue empty at {at}")
            }
            None => "was never dequeued".to_owned(),
        };
        let text = self.value(value);
        let mut explanation = format!("The enqueue of {text} by process {by} was acknowledged at {at}, but it {end}.");
        if !maybe_taken.is_empty() {
            let count = maybe_taken.len();
            let dequeues = if count == 1 { "One dequeue".to_owned() } else { format!("{count} dequeues") };
            explanation += &format!(
                " {dequeues} of unknown outcome can account for only {count} of the {} missing values.",
                count + 1
            );
        }
        let mut ops = vec![enqueue.row];
        ops.extend(empty.map(|op| op.row));
        ops.extend(self.copies(value));
        for ((value, enqueue), taker) in maybe_taken {
            ops.extend([enqueue.row, taker.row]);
            ops.extend(self.copies(*value));
        }
        (explanation, ops)
    }

    /// Returns the rows of all enqueues and dequeues of `value`, or nothing if it was enqueued only once.
    ///
    /// When a value was enqueued several times, any of its copies may have been lost. The proof then needs all of these
    /// rows.
    fn copies(&self, value: u32) -> impl Iterator<Item = u32> + '_ {
        let put = of_value(&self.enqueues, value);
        let got = of_value(&self.dequeues, value);
        put.iter().chain(got).filter(|_| put.len() > 1).map(|(_, op)| op.row)
    }
}

/// Returns the operations on `value` from a slice sorted by value.
fn of_value(ops: &[ValueOp], value: u32) -> &[ValueOp] {
    let from = ops.partition_point(|op| op.0 < value);
    let until = ops.partition_point(|op| op.0 <= value);
    &ops[from..until]
}

fn times(count: usize) -> String {
    match count {
        1 => "once".to_owned(),
        2 => "twice".to_owned(),
        _ => format!("{count} times"),
    }
}
