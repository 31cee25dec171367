//! Checks that a consumer's polls neither go backwards nor skip messages, and that the sends within one operation
//! receive increasing offsets.
//!
//! Each poll must resume where the consumer's previous poll of that key ended. This position becomes unknown when other
//! keys are assigned to the consumer, or when one of its operations fails. A consumer that uses `subscribe` can be
//! reassigned without notice, so its position may change between operations. Such changes are counted, but they are not
//! violations.
use super::entry::{answered, is_transfer, Entry};
use super::messages::{Messages, Place};
use crate::collections::object::{short, Op, Outcome};
use crate::collections::report::Report;
use crate::collections::scan;
use crate::events::{Events, Malformed};
use crate::intern::FastMap;

/// The offset of the last message that a process polled from one key, and the row of that poll.
#[derive(Clone, Copy)]
struct Position {
    offset: i64,
    poll: u32,
    /// The consumer's `era` when this position was recorded. A new era begins whenever the consumer's positions become
    /// unknown. Positions from earlier eras are ignored.
    era: u32,
}

#[derive(Clone, Copy, Default)]
struct Consumer {
    era: u32,
    is_subscribed: bool,
}

struct Follower<'f, 'o, 'a, E> {
    messages: &'f Messages<'o, 'a, E>,
    consumers: FastMap<i64, Consumer>,
    positions: FastMap<(i64, u32), Position>,
}

pub fn follow<E: Events>(messages: &Messages<'_, '_, E>, report: &mut Report) -> Result<(), Malformed> {
    let object = messages.object;
    let mut follower = Follower { messages, consumers: FastMap::default(), positions: FastMap::default() };
    for op in object.ops() {
        let process = object.who(op.row);
        if !is_transfer(object, &op)? {
            follower.moved(&op, process);
        } else if op.outcome != Outcome::Ok {
            follower.consumers.entry(process).or_default().era += 1;
        } else {
            let consumer = *follower.consumers.entry(process).or_default();
            let mut sent: Vec<(u32, i64)> = Vec::new();
            answered(object, &op, |entry| {
                match entry {
                    Entry::Polled { key, offset, .. } => {
                        follower.polled(report, &op, consumer, key, offset);
                    }
                    Entry::Send { key, offset: Some(offset), .. } => {
                        follower.sent(report, &op, &mut sent, key, offset);
                    }
                    Entry::Send { .. } => {}
                }
                Ok(())
            })?;
        }
    }
    Ok(())
}

impl<E: Events> Follower<'_, '_, '_, E> {
    /// Updates a consumer's positions after an `assign`, `subscribe` or `crash`. After a successful `assign`, the
    /// consumer retains its positions in the keys that remain assigned.
    fn moved(&mut self, op: &Op, process: i64) {
        let object = self.messages.object;
        let f = object.f(op);
        let consumer = self.consumers.entry(process).or_default();
        let before = consumer.era;
        match f {
            "assign" => consumer.is_subscribed = false,
            "subscribe" => consumer.is_subscribed = true,
            "crash" => {}
            _ => return,
        }
        consumer.era += 1;
        let era = consumer.era;
        if f != "assign" || op.outcome != Outcome::Ok {
            return;
        }
        let kept = object.answer(op).or_else(|| object.asked(op)).unwrap_or("[]");
        for key in scan::items(kept).flatten().filter_map(|key| self.messages.key_number(scan::bare(key))) {
            if let Some(position) = self.positions.get_mut(&(process, key)).filter(|position| position.era == before) {
                position.era = era;
            }
        }
    }

    fn polled(&mut self, report: &mut Report, op: &Op, consumer: Consumer, key: &str, offset: i64) {
        let (messages, object) = (self.messages, self.messages.object);
        let process = object.who(op.row);
        let Some(number) = messages.key_number(key) else { return };
        let here = Position { offset, poll: op.row, era: consumer.era };
        let last = self.positions.insert((process, number), here).filter(|last| last.era == consumer.era);
        let Some(last) = last else { return };
        let is_internal = last.poll == op.row;
        if offset <= last.offset {
            let kind = if is_internal { "int-nonmonotonic-poll" } else { "nonmonotonic-poll" };
            if consumer.is_subscribed && !is_internal {
                report.count("nonmonotonic_polls_while_subscribed", 1);
                return;
            }
            report.find(kind, key, || {
                let explanation = format!(
                    "Process {process} polled offset {} of key {key} at {}, and offset {offset} after it at {}.",
                    last.offset,
                    object.at(object.op(last.poll).ret),
                    object.at(op.ret),
                );
                (explanation, vec![last.poll, op.row])
            });
        } else if let Some(skipped) = self.between(number, last.offset, offset) {
            if consumer.is_subscribed && !is_internal {
                report.count("poll_skips_while_subscribed", 1);
                return;
            }
            report.find(if is_internal { "int-poll-skip" } else { "poll-skip" }, key, || {
                let message = &messages.all[skipped.message as usize];
                let explanation = format!(
                    "Process {process} polled offset {} of key {key} and then {offset} at {}, skipping {} at offset {}, which process {} had reported.",
                    last.offset,
                    object.at(op.ret),
                    short(message.value),
                    skipped.offset,
                    object.who(skipped.by),
                );
                (explanation, vec![last.poll, op.row, skipped.by])
            });
        }
    }

    /// Returns the first known message in the log of `key` whose offset is strictly between `from` and `to`.
    fn between(&self, key: u32, from: i64, to: i64) -> Option<&Place> {
        if from + 1 >= to {
            return None;
        }
        let places = &self.messages.places;
        let next = places.partition_point(|place| (place.key, place.offset) <= (key, from));
        places.get(next).filter(|place| place.key == key && place.offset < to)
    }

    /// Checks that the sends of one operation to a key receive increasing offsets.
    fn sent(&self, report: &mut Report, op: &Op, sent: &mut Vec<(u32, i64)>, key: &str, offset: i64) {
        let object = self.messages.object;
        let Some(number) = self.messages.key_number(key) else { return };
        if let Some((_, last)) = sent.iter_mut().find(|(known, _)| *known == number) {
            let before = std::mem::replace(last, offset);
            if offset <= before {
                report.find("int-nonmonotonic-send", key, || {
                    let (who, at) = (object.who(op.row), object.at(op.ret));
                    let explanation = format!(
                        "Process {who} sent two messages to key {key} in one operation, acknowledged at {at}: the first \
                         at offset {before}, the second at {offset}."
                    );
                    (explanation, vec![op.row])
                });
            } else if self.between(number, before, offset).is_some() {
                report.count("int_send_skips", 1);
            }
            return;
        }
        sent.push((number, offset));
    }
}
