//! Finds the messages of committed transactions that the polls outside the group never returned.
//!
//! A member of the group continues where another has stopped, so its polls do not show that a message is missing.
use super::CaughtUp;
use super::meter::Stop;
use super::model::{Fate, Log, NONE, Transaction};
use crate::collections::object::short;
use crate::collections::report::Report;
use crate::events::Events;
use crate::intern::FastMap;

/// A polled message that must follow another in its log.
#[derive(Clone, Copy)]
pub struct Successor {
    pub message: u32,
    pub offset: i64,
    pub poll: u32,
    /// The operation that sent it, if the order follows from the time of that send.
    pub send: Option<u32>,
}

#[derive(Clone, Copy)]
pub struct Unpolled {
    pub message: u32,
    pub successor: Option<Successor>,
}

/// Returns the messages of a transaction that were never polled, supposing that it had committed by `committed_at`.
pub fn unpolled<E: Events>(log: &Log<'_, '_, E>, transaction: &Transaction, committed_at: u32) -> Vec<Unpolled> {
    let sends = log.sends(transaction);
    if sends.iter().all(|&sent| log.message(sent).is_polled()) {
        return Vec::new();
    }
    let mut polled_siblings: FastMap<u32, u32> = FastMap::default();
    let mut found = Vec::new();
    for &number in sends.iter().rev() {
        let message = log.message(number);
        if message.is_polled() {
            polled_siblings.insert(message.key, number);
        } else {
            let sibling = polled_siblings.get(&message.key).copied();
            found.push(Unpolled { message: number, successor: successor(log, number, sibling, committed_at) });
        }
    }
    found.reverse();
    found
}

/// Without an offset, a message precedes a later `sibling` in its transaction, and what was sent after the commit.
fn successor<E: Events>(
    log: &Log<'_, '_, E>,
    number: u32,
    sibling: Option<u32>,
    committed_at: u32,
) -> Option<Successor> {
    let message = log.message(number);
    let frontier = log.frontiers[message.key as usize];
    if let Some(offset) = message.offset().or_else(|| log.tentative.get(&number).copied()) {
        let place = frontier.furthest.filter(|place| place.offset > offset)?;
        return Some(Successor { message: place.message, offset: place.offset, poll: place.by, send: None });
    }
    let latest = frontier.latest.filter(|&latest| log.writer(latest).is_some_and(|writer| writer.row > committed_at));
    let later = sibling.or(latest)?;
    Some(Successor {
        message: later,
        offset: log.message(later).first_offset,
        poll: log.invocation(log.message(later).polled_at),
        send: log.writer(later).map(|writer| writer.row),
    })
}

/// Reports lost messages and torn transactions. What may still appear is counted as `unseen`.
pub fn find<E: Events>(log: &Log<'_, '_, E>, caught_up: CaughtUp, report: &mut Report) -> Result<(), Stop> {
    let (mut unseen, mut incomplete) = (0, 0);
    for transaction in log.transactions.iter().filter(|transaction| transaction.fate == Fate::Committed) {
        log.meter.step()?;
        let is_acknowledged = transaction.is_acknowledged();
        let is_due = caught_up == CaughtUp::Everything || (caught_up == CaughtUp::Acknowledged && is_acknowledged);
        let (mut missing, mut pending) = (Vec::new(), 0);
        for message in unpolled(log, transaction, log.committed_at(transaction)) {
            if is_due || message.successor.is_some() {
                missing.push(message);
            } else {
                pending += 1;
            }
        }
        report_missing(log, transaction, &missing, report);
        if is_acknowledged {
            unseen += pending;
        } else if pending > 0 && missing.is_empty() {
            incomplete += 1;
        }
    }
    report.count("unseen", unseen + incomplete);
    if unseen > 0 {
        report.unproven(format!("{unseen} acknowledged messages were not polled, nor was any later message"));
    }
    if incomplete > 0 {
        let plural = if incomplete == 1 { "" } else { "s" };
        report.unproven(format!("only a part of {incomplete} transaction{plural} was polled, and no later record"));
    }
    Ok(())
}

fn report_missing<E: Events>(
    log: &Log<'_, '_, E>,
    transaction: &Transaction,
    missing: &[Unpolled],
    report: &mut Report,
) {
    let is_seen = |unpolled: &Unpolled| log.message(unpolled.message).is_seen();
    if let Some(torn) = missing.iter().find(|unpolled| transaction.shown != NONE && !is_seen(unpolled)) {
        let (key, value) = (log.key_of(torn.message), log.message(torn.message).value);
        report.find_in(key, "torn", value, || explain_torn(log, transaction, torn));
    }
    for lost in missing.iter().filter(|unpolled| transaction.is_acknowledged() || is_seen(unpolled)) {
        report.find("lost", log.message(lost.message).value, || explain_lost(log, transaction, lost));
    }
}

/// Returns the operations that show that a message was committed, and that the polls have passed it.
fn proof<E: Events>(log: &Log<'_, '_, E>, transaction: &Transaction, missing: &Unpolled) -> Vec<u32> {
    let mut rows = log.proof_of_commit(transaction);
    if log.message(missing.message).offset().is_some() {
        rows.extend(log.proof_of_place(missing.message));
    }
    if let Some(successor) = missing.successor {
        rows.push(successor.poll);
        if let Some(send) = successor.send {
            rows.push(send);
            rows.extend(log.proof_of_commit_before(transaction, send));
        }
    }
    rows
}

fn explain_torn<E: Events>(log: &Log<'_, '_, E>, transaction: &Transaction, torn: &Unpolled) -> (String, Vec<u32>) {
    let showing = log.invocation(log.shown_at(transaction));
    let although = torn.successor.map_or_else(String::new, |later| {
        let value = short(log.message(later.message).value);
        format!(", although process {} polled the later {value}", log.object.who(later.poll))
    });
    let explanation = format!(
        "{} is torn: process {} polled {}, but no process polled {}{although}",
        log.described(transaction),
        log.object.who(showing),
        log.named(transaction.shown),
        log.named(torn.message),
    );
    (explanation, [proof(log, transaction, torn), vec![showing]].concat())
}

fn explain_lost<E: Events>(log: &Log<'_, '_, E>, transaction: &Transaction, lost: &Unpolled) -> (String, Vec<u32>) {
    let (object, message) = (log.object, log.message(lost.message));
    let evidence = if transaction.is_acknowledged() {
        format!("acknowledged at {}", object.at(transaction.acknowledged_at.into()))
    } else {
        format!("visible at {}", object.at(message.seen_at.into()))
    };
    let place = message.offset().map_or_else(String::new, |offset| format!(" at offset {offset}"));
    let nobody = if message.is_seen() { "no process outside the group" } else { "no process" };
    let but = match lost.successor {
        Some(Successor { poll, offset, .. }) => {
            format!("{nobody} polled it, although process {} polled the later offset {offset}", object.who(poll))
        }
        None => format!("{nobody} ever polled it"),
    };
    let (value, key, by) = (short(message.value), log.key_of(lost.message), object.who(transaction.row));
    let explanation = format!("The send of {value} to key {key} by process {by} was {evidence}{place}, but {but}.");
    (explanation, proof(log, transaction, lost))
}
