//! Checks that a consumer's polls neither go backwards nor skip messages.
//!
//! Each poll must resume where the consumer's previous poll of that key ended. This position becomes unknown when other
//! keys are assigned to the consumer, or when one of its operations fails. If that operation reports all its polls,
//! however, the consumer may only go back.
//!
//! A consumer that uses `subscribe` can be reassigned without notice, so its position may change between operations,
//! and between the polls of one that does not succeed. It may also change in an operation whose `rebalance-log` lists
//! the key. Such changes are counted, but they are not violations. A member of the group has a position only within one
//! operation.
use super::meter::Stop;
use super::model::Log;
use super::steps::{Polled, Role, Steps, role};
use crate::collections::object::{Object, Op, Outcome, short};
use crate::collections::report::Report;
use crate::collections::scan;
use crate::events::{Events, phase_mark};
use crate::intern::FastMap;

/// The offset of the last message that a process polled from one key, and the row of that poll.
#[derive(Clone, Copy)]
struct Position {
    offset: i64,
    poll: u32,
    step: usize,
    /// The consumer's `era` when this position was recorded. A new era begins whenever the consumer's positions become
    /// unknown. Positions from earlier eras are ignored.
    era: u32,
    /// The consumer's `rewinds` when this position was recorded.
    rewinds: u32,
}

#[derive(Clone, Copy, Default)]
struct Consumer {
    era: u32,
    /// The number of times that it may have gone back, in order to repeat the polls of an unsuccessful operation.
    rewinds: u32,
    is_subscribed: bool,
}

impl Consumer {
    fn position(self, op: &Op, polled: &Polled<'_>) -> Position {
        Position { offset: polled.offset, poll: op.row, step: polled.step, era: self.era, rewinds: self.rewinds }
    }
}

struct Follower<'f, 'o, 'a, E> {
    log: &'f Log<'o, 'a, E>,
    consumers: FastMap<i64, Consumer>,
    positions: FastMap<(i64, u32), Position>,
    /// The row after which each `assign` seeks to the beginning.
    catch_up: Option<usize>,
}

pub fn follow<E: Events>(log: &Log<'_, '_, E>, report: &mut Report) -> Result<(), Stop> {
    let object = log.object;
    let catch_up = phase_mark(object.events, "catch-up");
    let mut follower = Follower { log, consumers: FastMap::default(), positions: FastMap::default(), catch_up };
    for op in object.ops() {
        log.meter.step()?;
        let (process, role) = (object.who(op.row), role(object, &op)?);
        match role {
            Role::Control => follower.moved(&op, process),
            Role::Own => follower.polled(&op, process, report)?,
            Role::Consume | Role::Abort | Role::Resend => follow_member(log, &op, report)?,
        }
        if op.outcome != Outcome::Ok && !matches!(role, Role::Control | Role::Resend) {
            let consumer = follower.consumers.entry(process).or_default();
            if reports_its_polls(object, &op) {
                consumer.rewinds += 1;
            } else {
                consumer.era += 1;
            }
        }
    }
    Ok(())
}

/// Returns whether an operation polls, and its completion has the result of each poll.
fn reports_its_polls<E: Events>(object: &Object<'_, E>, op: &Op) -> bool {
    let reported = Steps::reported(object, op).polls();
    reported > 0 && reported == Steps::asked(object, op).polls()
}

impl<E: Events> Follower<'_, '_, '_, E> {
    /// Updates a consumer's positions after an `assign`, `subscribe` or `crash`. After a successful `assign`, the
    /// consumer retains its positions in the keys that remain assigned, unless it seeks to the beginning. A `subscribe`
    /// without keys moves the process's member of the group instead.
    fn moved(&mut self, op: &Op, process: i64) {
        let object = self.log.object;
        let f = object.f(op);
        let consumer = self.consumers.entry(process).or_default();
        let before = consumer.era;
        match f {
            "assign" => consumer.is_subscribed &= op.outcome != Outcome::Ok,
            "subscribe" if object.asked(op).is_some() => consumer.is_subscribed |= op.outcome != Outcome::Failed,
            "crash" => {}
            _ => return,
        }
        consumer.era += 1;
        let era = consumer.era;
        let seeks = self.catch_up.is_some_and(|mark| mark < op.row as usize);
        if f != "assign" || op.outcome != Outcome::Ok || seeks {
            return;
        }
        let kept = object.answer(op).or_else(|| object.asked(op)).unwrap_or("[]");
        for &key in scan::items(kept).flatten().filter_map(|key| self.log.key_numbers.get(scan::bare(key))) {
            if let Some(position) = self.positions.get_mut(&(process, key)).filter(|position| position.era == before) {
                position.era = era;
            }
        }
    }

    fn polled(&mut self, op: &Op, process: i64, report: &mut Report) -> Result<(), Stop> {
        let (log, consumer) = (self.log, self.consumers.get(&process).copied().unwrap_or_default());
        Steps::reported(log.object, op).each_polled(|polled| {
            let key = log.key_numbers[polled.key];
            let here = consumer.position(op, &polled);
            match self.positions.insert((process, key), here) {
                None => return log.meter.grow(size_of::<((i64, u32), Position)>()),
                Some(last) if last.era == here.era => check_move(log, key, last, here, consumer, report),
                Some(_) => {}
            }
            log.meter.step()
        })
    }
}

fn follow_member<E: Events>(log: &Log<'_, '_, E>, op: &Op, report: &mut Report) -> Result<(), Stop> {
    let member = Consumer::default();
    let mut positions: FastMap<u32, Position> = FastMap::default();
    Steps::reported(log.object, op).each_polled(|polled| {
        let key = log.key_numbers[polled.key];
        let here = member.position(op, &polled);
        if let Some(last) = positions.insert(key, here) {
            check_move(log, key, last, here, member, report);
        }
        log.meter.step()
    })
}

/// Returns whether an operation's `rebalance-log`, which the readers keep in its error, lists a key.
fn was_rebalanced<E: Events>(object: &Object<'_, E>, op: &Op, key: &str) -> bool {
    let log = object.error(op).and_then(|error| member_of(error, "rebalance-log")).unwrap_or("[]");
    let lists = scan::items(log).flatten().filter_map(|rebalance| member_of(rebalance, "keys"));
    lists.flat_map(scan::items).flatten().any(|listed| scan::bare(listed) == key)
}

fn member_of<'a>(json: &'a str, name: &str) -> Option<&'a str> {
    scan::members(json).flatten().find(|(key, _)| *key == name).map(|(_, value)| value)
}

fn check_move<E: Events>(
    log: &Log<'_, '_, E>,
    key: u32,
    last: Position,
    here: Position,
    consumer: Consumer,
    report: &mut Report,
) {
    let (object, name) = (log.object, log.keys[key as usize]);
    let is_internal = last.poll == here.poll;
    let may_jump = || {
        let op = object.op(here.poll);
        let may_be_reassigned = !is_internal || (op.outcome != Outcome::Ok && last.step != here.step);
        (consumer.is_subscribed && may_be_reassigned) || was_rebalanced(object, &op, name)
    };
    let began = || format!("Process {} polled offset {} of key {name}", object.who(here.poll), last.offset);
    let at = |position: Position| object.at(log.completed_at(position.poll).into());
    if here.offset <= last.offset {
        if last.rewinds != here.rewinds {
            return;
        }
        if may_jump() {
            return report.count("nonmonotonic_polls_while_subscribed", 1);
        }
        report.find(if is_internal { "int-nonmonotonic-poll" } else { "nonmonotonic-poll" }, name, || {
            let explanation =
                format!("{} at {}, and offset {} after it at {}.", began(), at(last), here.offset, at(here));
            (explanation, vec![last.poll, here.poll])
        });
    } else if let Some(skipped) = log.between(key, last.offset, here.offset) {
        if may_jump() {
            return report.count("poll_skips_while_subscribed", 1);
        }
        report.find(if is_internal { "int-poll-skip" } else { "poll-skip" }, name, || {
            let explanation = format!(
                "{} and then {} at {}, skipping {} at offset {}, which process {} had reported.",
                began(),
                here.offset,
                at(here),
                short(log.message(skipped.message).value),
                skipped.offset,
                object.who(skipped.by),
            );
            (explanation, [vec![last.poll, here.poll], log.proof_of_offset(skipped.message, skipped.by)].concat())
        });
    }
}
