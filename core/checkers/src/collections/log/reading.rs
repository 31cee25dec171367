//! Converts a history into the model, and settles the outcomes of its transactions.
//!
//! Settling needs no iteration. What an indeterminate transaction polled was visible whether or not it committed, so
//! one pass over all polls reaches the fixed point.
use super::LogOptions;
use super::meter::{Meter, Stop};
use super::model::{Fate, Frontier, Log, Message, NONE, Place, Transaction};
use super::reports::{Offsets, check_origin};
use super::steps::{Polled, Role, Sent, Steps, role};
use crate::collections::object::{Object, Op, Outcome, short};
use crate::collections::report::Report;
use crate::events::Events;
use crate::intern::{FastMap, map_bytes};

/// Reads a history, and reports the anomalies that need only one or two reports of a message.
pub fn read<'o, 'a, E: Events>(
    object: &'o Object<'a, E>,
    options: LogOptions,
    meter: &'o Meter,
    report: &mut Report,
) -> Result<Log<'o, 'a, E>, Stop> {
    let mut reader = Reader {
        log: Log::new(object, meter),
        report,
        numbers: FastMap::default(),
        resent: FastMap::default(),
        offsets: Offsets::default(),
        polled: 0,
    };
    for op in object.ops() {
        reader.step()?;
        match role(object, &op)? {
            Role::Control => {}
            Role::Resend => reader.take_resend(&op)?,
            role => reader.take_sends(&op, role, options)?,
        }
    }
    for op in object.ops() {
        reader.step()?;
        reader.take_polls(&op, role(object, &op)?)?;
    }
    reader.settle()?;
    reader.finish()
}

struct Reader<'r, 'o, 'a, E> {
    log: Log<'o, 'a, E>,
    report: &'r mut Report,
    numbers: FastMap<(u32, &'a str), u32>,
    /// The transaction that each successful resend repeated.
    resent: FastMap<u32, u32>,
    offsets: Offsets,
    /// The number of messages that polls outside the group returned.
    polled: usize,
}

impl<'o, 'a, E: Events> Reader<'_, 'o, 'a, E> {
    fn step(&self) -> Result<(), Stop> {
        if self.log.meter.is_due() {
            self.weigh()?;
        }
        Ok(())
    }

    fn weigh(&self) -> Result<(), Stop> {
        let tables = map_bytes(&self.numbers) + map_bytes(&self.resent) + self.offsets.bytes();
        self.log.meter.hold(self.log.bytes() + tables)
    }

    fn number(&mut self, key: &'a str, value: &'a str) -> u32 {
        let log = &mut self.log;
        let key = *log.key_numbers.entry(key).or_insert_with(|| {
            log.keys.push(key);
            log.frontiers.push(Frontier::default());
            log.keys.len() as u32 - 1
        });
        *self.numbers.entry((key, value)).or_insert_with(|| {
            let (writer, placed_by, seen_at, polled_at) = (NONE, NONE, NONE, NONE);
            log.messages.push(Message { key, value, writer, first_offset: 0, placed_by, seen_at, polled_at });
            log.messages.len() as u32 - 1
        })
    }

    fn known(&self, sent: &Sent<'a>) -> Option<u32> {
        self.numbers.get(&(*self.log.key_numbers.get(sent.key)?, sent.value)).copied()
    }

    fn take_sends(&mut self, op: &Op, role: Role, options: LogOptions) -> Result<(), Stop> {
        let (object, is_ok) = (self.log.object, op.outcome == Outcome::Ok);
        let fate = match op.outcome {
            _ if role == Role::Abort => Fate::Aborted,
            Outcome::Ok => Fate::Committed,
            Outcome::Failed => Fate::Aborted,
            Outcome::Unknown => Fate::Unknown,
        };
        let acknowledged_at = op.completion.filter(|_| fate == Fate::Committed).unwrap_or(NONE);
        let (number, start) = (self.log.transactions.len() as u32, self.log.listed.len() as u32);
        let (sends, polls) = (start..start, 0..0);
        self.log.transactions.push(Transaction { row: op.row, role, fate, acknowledged_at, shown: NONE, sends, polls });
        let steps = if is_ok { Steps::answered(object, op) } else { Steps::asked(object, op) };
        steps.each_sent(|sent| self.take_send(op, number, &sent))?;
        if is_ok && options.compares_sends && !self.are_its_sends(Steps::asked(object, op), number)? {
            return Err(object
                .malformed_answer(op, "a write must complete with the sends that it was invoked with")
                .into());
        }
        if self.log.transaction(number).sends.is_empty() && role != Role::Consume {
            self.log.transactions.pop();
        } else if fate == Fate::Unknown {
            self.take_tentative_offsets(op, number)?;
        }
        Ok(())
    }

    fn take_send(&mut self, op: &Op, writer: u32, sent: &Sent<'a>) -> Result<(), Stop> {
        self.step()?;
        let message = self.number(sent.key, sent.value);
        let fate = self.log.transaction(writer).fate;
        if self.log.writer(message).is_none_or(|earlier| earlier.fate == Fate::Aborted) {
            self.log.messages[message as usize].writer = writer;
        } else if fate != Fate::Aborted {
            let explanation = format!("{} is sent to key {} a second time", short(sent.value), sent.key);
            return Err(self.log.object.malformed_call(op, explanation).into());
        }
        self.log.listed.push(message);
        self.log.transactions[writer as usize].sends.end += 1;
        if let Some(offset) = sent.offset.filter(|_| fate == Fate::Committed) {
            self.offsets.add(&mut self.log, message, offset, op.row, self.report);
        }
        Ok(())
    }

    fn take_tentative_offsets(&mut self, op: &Op, writer: u32) -> Result<(), Stop> {
        Steps::reported(self.log.object, op).each_sent(|sent| {
            let message = self.known(&sent).filter(|&message| self.log.message(message).writer == writer);
            self.log.tentative.extend(message.zip(sent.offset));
            Ok(())
        })
    }

    fn are_its_sends(&self, steps: Steps<'a>, transaction: u32) -> Result<bool, Stop> {
        let mut expected = self.log.sends(self.log.transaction(transaction)).iter();
        let mut are_equal = true;
        steps.each_sent(|sent| {
            are_equal &= expected.next().is_some_and(|&message| self.known(&sent) == Some(message));
            Ok(())
        })?;
        Ok(are_equal && expected.next().is_none())
    }

    /// A successful resend acknowledges the transaction whose sends it lists.
    fn take_resend(&mut self, op: &Op) -> Result<(), Stop> {
        let Some(completion) = op.completion.filter(|_| op.outcome == Outcome::Ok) else { return Ok(()) };
        let steps = Steps::answered(self.log.object, op);
        let mut first = None;
        steps.each_sent(|sent| {
            first.get_or_insert(sent);
            Ok(())
        })?;
        let Some(first) = first else { return Ok(()) };
        let number = self.known(&first).map_or(NONE, |message| self.log.message(message).writer);
        if number == NONE || !self.are_its_sends(steps, number)? {
            let explanation = "a resend must complete with the steps of an earlier write, or with none";
            return Err(self.log.object.malformed_answer(op, explanation).into());
        }
        let transaction = &mut self.log.transactions[number as usize];
        if transaction.fate == Fate::Aborted {
            return Ok(());
        }
        transaction.fate = Fate::Committed;
        transaction.acknowledged_at = transaction.acknowledged_at.min(completion);
        self.resent.insert(op.row, number);
        steps.each_sent(|sent| {
            if let Some((message, offset)) = self.known(&sent).zip(sent.offset) {
                self.offsets.add(&mut self.log, message, offset, op.row, self.report);
            }
            Ok(())
        })
    }

    fn take_polls(&mut self, op: &Op, role: Role) -> Result<(), Stop> {
        let Some(completion) = op.completion.filter(|_| role != Role::Control) else { return Ok(()) };
        let start = self.log.listed.len() as u32;
        let mut reader = None;
        Steps::reported(self.log.object, op).each_polled(|polled| {
            self.step()?;
            let message = self.take_polled(op, role, completion, &polled);
            if reader.get_or_insert_with(|| self.answered_by(op, completion)).is_some() {
                self.log.listed.push(message);
            }
            Ok(())
        })?;
        if let Some(reader) = reader.flatten() {
            self.log.transactions[reader].polls = start..self.log.listed.len() as u32;
        }
        Ok(())
    }

    /// Returns the transaction whose steps are those of this completion, unless it was aborted.
    fn answered_by(&self, op: &Op, completion: u32) -> Option<usize> {
        let own = || self.log.transactions.binary_search_by_key(&op.row, |transaction| transaction.row).ok();
        let number = self.resent.get(&op.row).map(|&number| number as usize).or_else(own)?;
        let transaction = &self.log.transactions[number];
        (transaction.fate != Fate::Aborted && self.log.answered_at(transaction) == completion).then_some(number)
    }

    fn take_polled(&mut self, op: &Op, role: Role, completion: u32, polled: &Polled<'a>) -> u32 {
        let number = self.number(polled.key, polled.value);
        let message = &mut self.log.messages[number as usize];
        message.seen_at = message.seen_at.min(completion);
        if role == Role::Own {
            self.polled += 1;
            message.polled_at = message.polled_at.min(completion);
            let furthest = &mut self.log.frontiers[message.key as usize].furthest;
            if furthest.is_none_or(|place| place.offset < polled.offset) {
                *furthest = Some(Place { key: message.key, offset: polled.offset, message: number, by: op.row });
            }
        }
        check_origin(&self.log, number, op.row, completion, self.report);
        self.offsets.add(&mut self.log, number, polled.offset, op.row, self.report);
        number
    }

    /// Commits each indeterminate transaction that has a visible message. The offsets that it reported then hold.
    fn settle(&mut self) -> Result<(), Stop> {
        let mut settled = 0;
        for number in 0..self.log.transactions.len() {
            self.step()?;
            let transaction = self.log.transactions[number].clone();
            let seen = self.log.sends(&transaction).iter().filter(|&&sent| self.log.message(sent).is_seen());
            let shown = seen.min_by_key(|&&sent| self.log.message(sent).seen_at).copied();
            let Some(shown) = shown.filter(|_| transaction.fate != Fate::Aborted) else { continue };
            self.log.transactions[number].shown = shown;
            if transaction.fate == Fate::Committed {
                continue;
            }
            settled += 1;
            self.log.transactions[number].fate = Fate::Committed;
            for position in transaction.sends {
                let message = self.log.listed[position as usize];
                if let Some(offset) = self.log.tentative.remove(&message) {
                    self.offsets.add(&mut self.log, message, offset, transaction.row, self.report);
                }
            }
        }
        self.report.count("settled", settled);
        Ok(())
    }

    fn finish(self) -> Result<Log<'o, 'a, E>, Stop> {
        self.weigh()?;
        let Self { mut log, report, numbers, offsets, polled, .. } = self;
        drop(numbers);
        log.places = offsets.into_places();
        log.meter.hold(log.bytes())?;
        find_latest(&mut log);
        let acknowledged = log.transactions.iter().filter(|transaction| transaction.is_acknowledged());
        let committed = log.transactions.iter().filter(|transaction| transaction.fate == Fate::Committed);
        report.count("polled", polled);
        report.count("acknowledged", acknowledged.map(|transaction| transaction.sends.len()).sum());
        report.count("transactions", committed.filter(|transaction| transaction.sends.len() > 1).count());
        Ok(log)
    }
}

/// Finds the polled message of each log that was sent last.
fn find_latest<E>(log: &mut Log<'_, '_, E>) {
    for transaction in log.transactions.iter().filter(|transaction| transaction.fate == Fate::Committed) {
        for position in transaction.sends.clone() {
            let number = log.listed[position as usize];
            let message = &log.messages[number as usize];
            if message.is_polled() {
                log.frontiers[message.key as usize].latest = Some(number);
            }
        }
    }
}
