//! Checks each report of a message against its send, and against the earlier reports of its offset.
use super::model::{Fate, Log, NONE, Place};
use super::steps::Role;
use crate::collections::object::short;
use crate::collections::report::Report;
use crate::events::Events;
use crate::intern::{FastMap, map_bytes};

/// The first message that was reported for each key and offset, and the operation that reported it.
#[derive(Default)]
pub struct Offsets(FastMap<(u32, i64), (u32, u32)>);

impl Offsets {
    pub fn bytes(&self) -> usize {
        map_bytes(&self.0)
    }

    pub fn into_places(self) -> Vec<Place> {
        let place = |((key, offset), (message, by))| Place { key, offset, message, by };
        let mut places: Vec<Place> = self.0.into_iter().map(place).collect();
        places.sort_unstable();
        places
    }

    /// Records that the operation `by` reported a message at this offset.
    pub fn add<E: Events>(
        &mut self,
        log: &mut Log<'_, '_, E>,
        message: u32,
        offset: i64,
        by: u32,
        report: &mut Report,
    ) {
        let placed = &mut log.messages[message as usize];
        if placed.placed_by == NONE {
            (placed.first_offset, placed.placed_by) = (offset, by);
        }
        let (key, value, first_offset) = (placed.key, placed.value, placed.first_offset);
        let place = Place { key, offset, message, by };
        let (occupant, reporter) = *self.0.entry((key, offset)).or_insert((message, by));
        if occupant != message {
            let first = Place { message: occupant, by: reporter, ..place };
            report.find("inconsistent-offset", value, || explain_inconsistent(log, first, place));
        }
        if first_offset != offset {
            report.find("duplicate", value, || explain_duplicate(log, place));
        }
    }
}

fn explain_inconsistent<E: Events>(log: &Log<'_, '_, E>, first: Place, second: Place) -> (String, Vec<u32>) {
    let claim = |place: Place| {
        let (value, who) = (short(log.message(place.message).value), log.object.who(place.by));
        format!("{value} according to process {who} at {}", log.object.at(log.completed_at(place.by).into()))
    };
    let (offset, key) = (first.offset, log.key_of(first.message));
    let explanation = format!("Offset {offset} of key {key} holds {}, and {}.", claim(first), claim(second));
    (explanation, [first, second].iter().flat_map(|place| log.proof_of_offset(place.message, place.by)).collect())
}

fn explain_duplicate<E: Events>(log: &Log<'_, '_, E>, second: Place) -> (String, Vec<u32>) {
    let message = log.message(second.message);
    let explanation = format!(
        "{} is in key {} twice: at offset {} according to process {}, and at {} according to process {}.",
        short(message.value),
        log.key_of(second.message),
        message.first_offset,
        log.object.who(message.placed_by),
        second.offset,
        log.object.who(second.by),
    );
    (explanation, [log.proof_of_place(second.message), log.proof_of_offset(second.message, second.by)].concat())
}

/// Checks that a message can have been visible to the operation `poll`.
pub fn check_origin<E: Events>(log: &Log<'_, '_, E>, message: u32, poll: u32, polled_at: u32, report: &mut Report) {
    let (object, value) = (log.object, log.message(message).value);
    let saw = || {
        let (who, at) = (object.who(poll), object.at(polled_at.into()));
        format!("Process {who} polled {} from key {} at {at}", short(value), log.key_of(message))
    };
    let Some(writer) = log.writer(message) else {
        return report.find("thin-air", value, || (format!("{}, which was never sent.", saw()), vec![poll]));
    };
    let by = || object.who(writer.row);
    if writer.fate == Fate::Aborted {
        report.find("aborted-read", value, || {
            let end = if writer.role == Role::Abort { "was aborted" } else { "had failed" };
            (format!("{}, although its send by process {} {end}.", saw(), by()), vec![poll, writer.row])
        });
    } else if writer.row == poll && writer.role == Role::Own {
        report.find("precommitted-read", value, || {
            (format!("{}, which it had sent in the same transaction and not yet committed.", saw()), vec![poll])
        });
    } else if polled_at < writer.row {
        report.find("thin-air", value, || {
            let called = object.at(writer.row.into());
            (format!("{}, but process {} sent it no earlier than {called}.", saw(), by()), vec![poll, writer.row])
        });
    }
}
