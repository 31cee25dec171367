//! Checks that the committed transactions of the consumer group process every message once.
use super::CaughtUp;
use super::gaps;
use super::meter::Stop;
use super::model::{Fate, Log, NONE, Transaction};
use super::steps::{Role, Steps};
use crate::collections::report::Report;
use crate::events::Events;

/// What the operations `consume` have polled. Transactions are identified by their numbers.
pub struct Group {
    /// For each message, the first committed transaction that consumed it.
    pub consumers: Vec<u32>,
    /// The transactions whose outcome is unknown.
    pub open: Vec<u32>,
    /// The transactions that may have committed, but whose polls the history lacks.
    pub unrecorded: Vec<u32>,
}

pub fn check<E: Events>(log: &Log<'_, '_, E>, caught_up: CaughtUp, report: &mut Report) -> Result<(), Stop> {
    if log.transactions.iter().all(|transaction| transaction.role != Role::Consume) {
        report.count("consumed", 0);
        return Ok(());
    }
    let group = read(log, report)?;
    let consumed = group.consumers.iter().filter(|&&consumer| consumer != NONE).count();
    report.count("consumed", consumed);
    report.count("unrecorded_polls", group.unrecorded.len());
    if consumed == 0 {
        report.count("unseen", log.messages.iter().filter(|message| message.is_polled()).count());
        report.unproven("no transaction of the consumer group committed a record that it had polled");
        return Ok(());
    }
    let has_order = report.found_of("duplicate") + report.found_of("inconsistent-offset") == 0;
    if has_order {
        gaps::check(log, &group, caught_up, report)?;
    }
    Ok(())
}

/// Finds the consumer of each message, and reports the messages that have two.
fn read<E: Events>(log: &Log<'_, '_, E>, report: &mut Report) -> Result<Group, Stop> {
    log.meter.grow(log.messages.len() * size_of::<u32>())?;
    let mut group = Group { consumers: vec![NONE; log.messages.len()], open: Vec::new(), unrecorded: Vec::new() };
    for (number, transaction) in (0..).zip(&log.transactions) {
        log.meter.step()?;
        if transaction.role != Role::Consume || transaction.fate == Fate::Aborted {
            continue;
        }
        if lacks_polls(log, transaction) {
            group.unrecorded.push(number);
        }
        if transaction.fate == Fate::Unknown {
            group.open.push(number);
            continue;
        }
        for &message in log.polls(transaction) {
            let first = &mut group.consumers[message as usize];
            if *first == NONE {
                *first = number;
            } else if *first != number {
                report_reprocessed(log, message, log.transaction(*first), transaction, report);
            }
        }
    }
    Ok(group)
}

fn lacks_polls<E: Events>(log: &Log<'_, '_, E>, transaction: &Transaction) -> bool {
    let (object, op) = (log.object, log.object.op(transaction.row));
    !transaction.is_acknowledged() && Steps::reported(object, &op).polls() < Steps::asked(object, &op).polls()
}

fn report_reprocessed<E: Events>(
    log: &Log<'_, '_, E>,
    message: u32,
    first: &Transaction,
    second: &Transaction,
    report: &mut Report,
) {
    report.find_in(log.key_of(message), "reprocessed", log.message(message).value, || {
        let (one, other) = (log.described(first), log.described(second));
        let mut explanation = format!("{one} and {other} both consumed {}, and both committed", log.named(message));
        for settled in [first, second].into_iter().filter(|transaction| !transaction.is_acknowledged()) {
            let who = log.object.who(log.shown_at(settled));
            explanation += &format!("; process {who} polled {}, which proves its commit", log.named(settled.shown));
        }
        (explanation, [log.proof_of_commit(first), log.proof_of_commit(second)].concat())
    });
}
