//! Descriptions of operations for messages.
use super::Object;
use crate::events::{Events, moment};
use crate::model::{BEFORE, NEVER, Timed};
use crate::models::Readable;

/// The maximum number of characters of a value shown in a message.
const VALUE_CHARS_MAX: usize = 60;

impl<M: Readable> Object<'_, M> {
    /// Describes an operation, as in "the dequeue of process 3, which returned 5 (open from 10 ms to 12 ms)".
    pub(super) fn describe(&self, events: &impl Events, op: u32) -> String {
        let timed = &self.ops[op as usize];
        describe(events, &Timed { call: timed.call, ret: timed.ret, op: (), id: timed.id })
    }
}

/// Does not depend on the model, so it is compiled only once.
fn describe(events: &impl Events, timed: &Timed<()>) -> String {
    if timed.id == BEFORE {
        return "the initial state".to_owned();
    }
    let row = timed.id as usize;
    let asked = events.value(row).map_or_else(String::new, |value| format!(" {}", short(value)));
    let answer = events.partner(row).filter(|_| timed.ret < NEVER).map(|row| events.value(row).unwrap_or("null"));
    let answered = match answer {
        Some(answer) if Some(answer) != events.value(row) => format!(" returned {},", short(answer)),
        _ => String::new(),
    };
    let until = if timed.ret < NEVER { format!("to {}", moment(events, timed.ret)) } else { "on".to_owned() };
    format!(
        "the {}{asked} of process {} ({answered} open from {} {until})",
        events.f(row),
        events.process(row),
        moment(events, timed.call),
    )
    .replace("( ", "(")
}

fn short(value: &str) -> String {
    match value.char_indices().nth(VALUE_CHARS_MAX) {
        Some((end, _)) => format!("{}...", &value[..end]),
        None => value.to_owned(),
    }
}

pub(super) fn capitalized(text: &str) -> String {
    let mut chars = text.chars();
    chars.next().map_or_else(String::new, |first| first.to_uppercase().chain(chars).collect())
}
