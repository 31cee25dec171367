//! Finds the messages that the consumer group has passed by.
//!
//! A gap is a run of messages that no committed transaction is known to have consumed. Transactions with an unknown
//! outcome may fill it, so a gap is a violation only if no choice of their outcomes does.
use super::CaughtUp;
use super::group::Group;
use super::meter::Stop;
use super::missing::unpolled;
use super::model::{Fate, Log, NONE, Transaction};
use super::outcomes::{self, Answer, Demand, Record};
use crate::collections::report::Report;
use crate::events::Events;
use crate::intern::FastMap;

/// The open transactions that a proof lists for one message. During an outage, hundreds may poll the same backlog.
const POLLERS_LISTED_MAX: usize = 8;

/// A message in its log. If its transaction is open, it exists only if that commits.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Slot {
    key: u32,
    offset: i64,
    message: u32,
    is_certain: bool,
}

/// The slots between two consumed messages. The first gap of a log has none `before`, and the last none `after`.
struct Gap<'s> {
    slots: &'s [Slot],
    before: Option<u32>,
    after: Option<u32>,
}

/// The reason why an open transaction cannot have committed, and the operations that show it.
struct Obstacle {
    why: String,
    rows: Vec<u32>,
}

struct Judge<'j, 'o, 'a, E> {
    log: &'j Log<'o, 'a, E>,
    group: &'j Group,
    caught_up: CaughtUp,
    /// The open transactions that polled each message.
    pollers: FastMap<u32, Vec<u32>>,
    obstacles: FastMap<u32, Obstacle>,
}

pub fn check<E: Events>(
    log: &Log<'_, '_, E>,
    group: &Group,
    caught_up: CaughtUp,
    report: &mut Report,
) -> Result<(), Stop> {
    let slots = slots(log, group)?;
    let gaps = gaps(&slots, group);
    if !gaps.iter().any(Gap::must_be_filled) {
        return Ok(());
    }
    let mut judge = Judge { log, group, caught_up, pollers: FastMap::default(), obstacles: FastMap::default() };
    judge.find_pollers()?;
    judge.find_obstacles(&gaps)?;
    let mut demands = Vec::new();
    for gap in &gaps {
        let demand = judge.demand(gap)?;
        if let Some(position) = demand.first_unfillable() {
            judge.report_unfillable(gap, demand.records[position].message, report);
        }
        demands.push(demand);
    }
    if report.found_of("unprocessed") > 0 {
        return Ok(());
    }
    let has_sends = |number: &u32| !log.transaction(*number).sends.is_empty();
    let invisible: Vec<u32> = group.open.iter().copied().filter(has_sends).collect();
    match outcomes::choose(&demands, &invisible, log.meter)? {
        Answer::Filled => {}
        Answer::NeedsInvisible => {
            report.count("unseen", 1);
            report
                .unproven("the group passed a record that only a transaction with unpolled records can have consumed");
        }
        Answer::Impossible(conflict) => {
            judge.report_conflict(&conflict.iter().map(|&position| &gaps[position]).collect::<Vec<_>>(), report);
        }
    }
    Ok(())
}

fn slots<E: Events>(log: &Log<'_, '_, E>, group: &Group) -> Result<Vec<Slot>, Stop> {
    log.meter.grow(log.places.len() * size_of::<Slot>())?;
    let certain = log.places.iter().map(|place| (place.message, place.offset, true));
    let of_open = group.open.iter().flat_map(|&number| log.sends(log.transaction(number)));
    let tentative = of_open.filter_map(|&message| Some((message, *log.tentative.get(&message)?, false)));
    let slot = |(message, offset, is_certain)| Slot { key: log.message(message).key, offset, message, is_certain };
    let mut slots: Vec<Slot> = certain.chain(tentative).map(slot).collect();
    slots.sort();
    log.meter.check()?;
    Ok(slots)
}

fn gaps<'s>(slots: &'s [Slot], group: &Group) -> Vec<Gap<'s>> {
    let is_consumed = |slot: &Slot| group.consumers[slot.message as usize] != NONE;
    let mut gaps = Vec::new();
    for partition in slots.chunk_by(|one, other| one.key == other.key) {
        let mut before = None;
        for run in partition.split_inclusive(is_consumed) {
            let after = run.last().filter(|slot| is_consumed(slot)).map(|slot| slot.message);
            let slots = &run[..run.len() - usize::from(after.is_some())];
            if !slots.is_empty() {
                gaps.push(Gap { slots, before, after });
            }
            before = after;
        }
    }
    gaps
}

impl Gap<'_> {
    fn first_certain(&self) -> Option<u32> {
        self.slots.iter().find(|slot| slot.is_certain).map(|slot| slot.message)
    }

    fn must_be_filled(&self) -> bool {
        self.after.is_some() && self.first_certain().is_some()
    }
}

impl<'j, E: Events> Judge<'j, '_, '_, E> {
    fn consumer(&self, message: Option<u32>) -> Option<&'j Transaction> {
        self.log.transactions.get(self.group.consumers[message? as usize] as usize)
    }

    fn pollers(&self, message: u32) -> &[u32] {
        self.pollers.get(&message).map_or(&[], Vec::as_slice)
    }

    /// Returns the time by which whoever fills a gap had committed, because the group had moved on.
    fn passed_at(&self, gap: &Gap<'_>) -> u32 {
        self.consumer(gap.after).map_or(NONE, |after| self.log.answered_at(after))
    }

    fn find_pollers(&mut self) -> Result<(), Stop> {
        for &number in &self.group.open {
            for &message in self.log.polls(self.log.transaction(number)) {
                self.log.meter.grow(size_of::<(u32, Vec<u32>)>())?;
                let pollers = self.pollers.entry(message).or_default();
                if pollers.last() != Some(&number) {
                    pollers.push(number);
                }
            }
        }
        Ok(())
    }

    fn find_obstacles(&mut self, gaps: &[Gap<'_>]) -> Result<(), Stop> {
        let mut deadlines: FastMap<u32, u32> = FastMap::default();
        for gap in gaps {
            let passed_at = self.passed_at(gap);
            for &poller in gap.slots.iter().flat_map(|slot| self.pollers(slot.message)) {
                self.log.meter.step()?;
                if self.log.transaction(poller).row < passed_at {
                    deadlines.entry(poller).and_modify(|at| *at = passed_at.min(*at)).or_insert(passed_at);
                }
            }
        }
        for &number in &self.group.open {
            self.log.meter.step()?;
            let (transaction, deadline) = (self.log.transaction(number), deadlines.get(&number).copied());
            let obstacle = self.rival(transaction).or_else(|| self.displacement(transaction));
            if let Some(obstacle) = obstacle.or_else(|| self.absence(transaction, deadline.unwrap_or(NONE))) {
                self.obstacles.insert(number, obstacle);
            }
        }
        Ok(())
    }

    /// A committed transaction consumed a message that this one polled.
    fn rival(&self, transaction: &Transaction) -> Option<Obstacle> {
        self.log.polls(transaction).iter().find_map(|&message| {
            let rival = self.consumer(Some(message))?;
            let why =
                format!("it also polled {}, which {} consumed", self.log.named(message), self.log.described(rival));
            Some(Obstacle { why, rows: self.log.proof_of_commit(rival) })
        })
    }

    /// Another message has an offset that this transaction reported.
    fn displacement(&self, transaction: &Transaction) -> Option<Obstacle> {
        let log = self.log;
        log.sends(transaction).iter().find_map(|&message| {
            let offset = *log.tentative.get(&message)?;
            let place = log.place_from(log.message(message).key, offset).filter(|place| place.offset == offset)?;
            let why = format!("{} has the offset of its {}", log.named(place.message), log.named(message));
            Some(Obstacle { why, rows: log.proof_of_offset(place.message, place.by) })
        })
    }

    /// The polls would have returned a message of this transaction, had it committed by `deadline`.
    fn absence(&self, transaction: &Transaction, deadline: u32) -> Option<Obstacle> {
        let mut missing = unpolled(self.log, transaction, deadline).into_iter();
        let absent = missing.find(|message| message.successor.is_some() || self.caught_up == CaughtUp::Everything)?;
        let rows = absent.successor.iter().flat_map(|later| [later.poll].into_iter().chain(later.send)).collect();
        Some(Obstacle { why: format!("its {} never appeared", self.log.named(absent.message)), rows })
    }

    /// Returns whether a transaction whose polls are unknown can have consumed a gap. It may commit after its client
    /// has given up, but it has polled by then.
    fn may_fill(&self, number: u32, gap: &Gap<'_>) -> bool {
        let (transaction, passed_at) = (self.log.transaction(number), self.passed_at(gap));
        let (before, after) = (self.consumer(gap.before), self.consumer(gap.after));
        let has_ended = before.is_some_and(|before| self.log.completed_at(transaction.row) < before.row);
        let is_within_one_poll = before.zip(after).is_some_and(|(before, after)| before.row == after.row);
        let may_commit = || !self.obstacles.contains_key(&number) && self.absence(transaction, passed_at).is_none();
        let is_in_time = transaction.row < passed_at && !has_ended && !is_within_one_poll;
        is_in_time && (transaction.fate == Fate::Committed || may_commit())
    }

    fn demand(&self, gap: &Gap<'_>) -> Result<Demand, Stop> {
        let mut demand = Demand { is_passed: gap.after.is_some(), ..Demand::default() };
        for &number in &self.group.unrecorded {
            self.log.meter.step()?;
            if !self.may_fill(number, gap) {
                continue;
            }
            if self.log.transaction(number).fate == Fate::Committed {
                demand.is_excused = true;
                break;
            }
            self.log.meter.grow(size_of::<u32>())?;
            demand.fillers.push(number);
        }
        let may_commit = |number: &u32| !self.obstacles.contains_key(number);
        for &Slot { offset, message, is_certain, .. } in gap.slots {
            self.log.meter.grow(size_of::<Record>())?;
            let sender = (!is_certain).then_some(self.log.message(message).writer);
            if sender.as_ref().is_none_or(may_commit) {
                let pollers = self.pollers(message).iter().copied().filter(may_commit).collect();
                demand.records.push(Record { message, offset, sender, pollers });
            }
        }
        Ok(demand)
    }

    fn report_unfillable(&self, gap: &Gap<'_>, skipped: u32, report: &mut Report) {
        let log = self.log;
        report.find_in(log.key_of(skipped), "unprocessed", log.message(skipped).value, || {
            let (mut explanation, rows) = self.explain(gap, skipped, "no committed transaction consumed");
            if let Some(poller) = self.pollers(skipped).first() {
                let (who, why) = (log.described(log.transaction(*poller)), &self.obstacles[poller].why);
                explanation += &format!("; {who} polled it, but cannot have committed: {why}");
            }
            (explanation, [rows, self.proof_of_pollers(skipped)].concat())
        });
    }

    fn report_conflict(&self, gaps: &[&Gap<'_>], report: &mut Report) {
        let passed = gaps.iter().filter_map(|gap| Some((gap, gap.first_certain()?)));
        let first = passed.min_by_key(|(_, skipped)| *skipped);
        let (gap, skipped) = first.expect("gaps without certain messages vanish if no open transaction commits");
        report.find_in(self.log.key_of(skipped), "unprocessed", self.log.message(skipped).value, || {
            let opening = "whichever indeterminate transactions committed, the group repeated or missed a record from";
            let (explanation, mut rows) = self.explain(gap, skipped, opening);
            for gap in gaps {
                rows.extend(self.consumer(gap.after).into_iter().flat_map(|after| self.log.proof_of_commit(after)));
                rows.extend(gap.slots.iter().flat_map(|slot| self.proof_of_pollers(slot.message)));
            }
            (explanation, rows)
        });
    }

    fn explain(&self, gap: &Gap<'_>, skipped: u32, opening: &str) -> (String, Vec<u32>) {
        let log = self.log;
        let offset = |message: u32| log.message(message).first_offset;
        let mut explanation = format!("{opening} {} at offset {}", log.named(skipped), offset(skipped));
        if let Some((later, after)) = gap.after.zip(self.consumer(gap.after)) {
            explanation += &format!(", although {} consumed offset {}", log.described(after), offset(later));
        }
        let neighbours = [gap.before, gap.after].into_iter().filter_map(|message| self.consumer(message));
        let commits = neighbours.flat_map(|neighbour| log.proof_of_commit(neighbour));
        (explanation, commits.chain(log.proof_of_place(skipped)).collect())
    }

    /// Returns the open transactions that polled a message, and the operations that show which cannot have committed.
    fn proof_of_pollers(&self, message: u32) -> Vec<u32> {
        let mut rows = Vec::new();
        for poller in self.pollers(message).iter().take(POLLERS_LISTED_MAX) {
            rows.push(self.log.transaction(*poller).row);
            rows.extend(self.obstacles.get(poller).into_iter().flat_map(|obstacle| &obstacle.rows));
        }
        rows
    }
}
