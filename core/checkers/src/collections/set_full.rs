//! Checker for a set that is read throughout a run. It determines when each element became visible to all reads, and
//! whether the element later disappeared.
//!
//! An element becomes *known* when its add is acknowledged or a read returns it, whichever happens first. Let A be the
//! most recently invoked read that lacks the element. There are three cases:
//!
//! - The element is *lost* if it was known before A was invoked, and every read that contains it was invoked before A.
//!   A read that merely overlaps A is no evidence of a recovery, because A may have taken effect last.
//! - The element is *stable* if some read contains it and it is not lost. A stable element is also *stale* if it was
//!   known before A was invoked. Its delay runs from the time when it became known to the invocation of A.
//! - Otherwise, the element is *never read*: no read saw it, and no read was required to see it.
//!
//! Testing every element against every read would take quadratic time. Instead, the checker processes reads from last
//! to first. It tracks an element until it reaches a read that lacks the element. That read is A. Every tracked element
//! appears in the read that was just processed, so the total cost is linear in the size of the reads.

use super::confirm;
use super::elements::{Element, Elements, NO_INDEX, times_in, unexpected};
use super::object::{Object, Op, each_key, short};
use super::report::Report;
use crate::events::{Events, Malformed, between, milliseconds};
use crate::model::NEVER;
use crate::sorting::sort_by_pair;

/// Checks a set that is read throughout the run. If `linearizable` is true, a stale read is a violation too.
pub fn check_set_full(events: &impl Events, linearizable: bool) -> Result<Report, Malformed> {
    each_key(events, |object| check(object, linearizable))
}

/// A summary of which reads contained one element.
///
/// A field whose name ends in `_in` is an index into the list of reads. That list starts with the read that was invoked
/// last.
#[derive(Clone, Copy)]
struct Seen {
    /// The last read that lacks the element, or `NO_INDEX` if all reads contain it.
    absent_in: u32,
    visited_in: u32,
    twice_in: u32,
    unexpected_in: u32,
    /// The earliest-returning read that contains the element.
    first_in: u32,
    first_ret: i64,
    last_call: i64,
}

/// The initial summary of an element. It assumes that the history's last read lacks the element.
const UNSEEN: Seen = Seen {
    absent_in: 0,
    visited_in: NO_INDEX,
    twice_in: NO_INDEX,
    unexpected_in: NO_INDEX,
    first_in: NO_INDEX,
    first_ret: NEVER,
    last_call: i64::MIN,
};

impl Seen {
    fn take(&mut self, read: &Op, place: u32, element: &Element) {
        if self.visited_in == place {
            self.twice_in = place;
            return;
        }
        self.visited_in = place;
        if read.ret < element.called {
            self.unexpected_in = place;
        }
        if read.ret < self.first_ret {
            (self.first_in, self.first_ret) = (place, read.ret);
        }
        self.last_call = self.last_call.max(read.call);
    }

    fn known(&self, element: &Element) -> i64 {
        self.first_ret.min(element.acknowledged)
    }
}

fn check<E: Events>(object: &Object<'_, E>, linearizable: bool) -> Result<Report, Malformed> {
    let (mut elements, mut reads) = Elements::read(object)?;
    sort_by_pair(&mut reads, |read| (!read.call, !i64::from(read.row)));
    let seen = look(object, &mut elements, &reads)?;
    let (texts, known) = elements.into_parts();
    let mut report = Report::default();
    report.count("reads", reads.len());
    for ((text, element), seen) in texts.iter().zip(&known).zip(&seen) {
        let case = Case { object, reads: &reads, text, element, seen };
        case.judge(&mut report, linearizable);
    }
    confirm::set_full(object, &mut report);
    if !report.counts.iter().any(|(name, count)| *name == "stable" && *count > 0) {
        report.unproven("no element was read");
    }
    Ok(report)
}

fn look<'a, E: Events>(
    object: &Object<'a, E>,
    elements: &mut Elements<'a>,
    reads: &[Op],
) -> Result<Vec<Seen>, Malformed> {
    let mut seen = vec![UNSEEN; elements.len()];
    let mut alive: Vec<usize> = Vec::new();
    for (place, read) in (0u32..).zip(reads) {
        elements.visit(object, read, |number, element| {
            if number >= seen.len() {
                seen.resize(number + 1, UNSEEN);
            }
            if place == 0 && seen[number].visited_in == NO_INDEX {
                seen[number].absent_in = NO_INDEX;
                alive.push(number);
            }
            seen[number].take(read, place, element);
        })?;
        alive.retain(|&number| {
            let seen = &mut seen[number];
            if seen.visited_in != place {
                seen.absent_in = place;
            }
            seen.visited_in == place
        });
    }
    seen.resize(elements.len(), UNSEEN);
    Ok(seen)
}

/// The data needed to classify one element: its adds, and the reads that contained or lacked it.
struct Case<'c, 'a, E> {
    object: &'c Object<'a, E>,
    reads: &'c [Op],
    text: &'c str,
    element: &'c Element,
    seen: &'c Seen,
}

impl<E: Events> Case<'_, '_, E> {
    fn judge(&self, report: &mut Report, linearizable: bool) {
        let (element, seen) = (self.element, self.seen);
        if let Some(read) = self.reads.get(seen.unexpected_in as usize) {
            report.find("unexpected", self.text, || unexpected(self.object, read, self.text, element));
        }
        if let Some(read) = self.reads.get(seen.twice_in as usize) {
            report.find("duplicate", self.text, || self.duplicate(read));
        }
        if !element.may_be_added() {
            return;
        }
        report.count("attempted", 1);
        report.count("acknowledged", usize::from(element.acknowledged != NEVER));
        let known = seen.known(element);
        let missed = self.reads.get(seen.absent_in as usize).filter(|read| read.call > known);
        let is_absent_at_the_end = seen.absent_in == 0;
        match missed {
            Some(read) if is_absent_at_the_end => {
                report.sample("lost_latency_ms", [between(self.object.events, known, seen.last_call)]);
                report.find("lost", self.text, || self.missed_by(read, "and no later read saw it"));
            }
            _ if seen.first_in == NO_INDEX => report.count("never_read", 1),
            None => {
                report.count("stable", 1);
                report.sample("stable_latency_ms", [0]);
            }
            Some(read) => {
                report.count("stable", 1);
                report.count("stale", 1);
                let late = between(self.object.events, known, read.call);
                report.sample("stable_latency_ms", [late]);
                let explain = || self.missed_by(read, "although it was there again later");
                report.worst(late, explain);
                if linearizable {
                    report.find("stale-read", self.text, explain);
                }
            }
        }
    }

    fn duplicate(&self, read: &Op) -> (String, Vec<u32>) {
        let (object, times) = (self.object, times_in(self.object, read, self.text));
        let (reader, at) = (object.who(read.row), object.at(read.ret));
        (format!("The read by process {reader} at {at} returned {} {times} times.", short(self.text)), vec![read.row])
    }

    /// Describes a read that missed the element. The description names the earlier add or read that showed the element,
    /// and says how much later this read was invoked.
    fn missed_by(&self, read: &Op, then: &str) -> (String, Vec<u32>) {
        let (object, value, known) = (self.object, short(self.text), self.seen.known(self.element));
        let (witness, how) = if self.element.acknowledged == known {
            (self.element.add, format!("after its add by process {} was acknowledged", object.who(self.element.add)))
        } else {
            let first = self.reads[self.seen.first_in as usize].row;
            (first, format!("after process {} had read it", object.who(first)))
        };
        let (reader, at) = (object.who(read.row), object.at(read.call));
        let late = milliseconds(between(object.events, known, read.call));
        let late = if object.events.is_timed() { format!("{late} {how}") } else { how };
        (
            format!("Process {reader} invoked a read at {at} that missed {value}, {late}, {then}."),
            vec![witness, read.row],
        )
    }
}
