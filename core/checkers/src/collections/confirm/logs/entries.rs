//! The messages that an operation sent or polled, and what the witness shows about their commits and offsets.
use crate::collections::confirm::claim::{Claim, Operation};
use crate::json::{elements, members, pair};
use crate::model::NEVER;

#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Entry<'a> {
    pub key: &'a str,
    pub offset: Option<i64>,
    pub value: &'a str,
}

impl<'a> Entry<'a> {
    pub fn message(&self) -> (&'a str, &'a str) {
        (self.key, self.value)
    }

    pub fn is_in(&self, entries: &[Entry<'_>]) -> bool {
        entries.iter().any(|other| other.message() == self.message())
    }
}

pub fn bare(key: &str) -> &str {
    key.strip_prefix('"').and_then(|key| key.strip_suffix('"')).unwrap_or(key)
}

fn steps(text: Option<&str>) -> impl Iterator<Item = Vec<&str>> {
    text.and_then(elements).unwrap_or_default().into_iter().filter_map(elements)
}

fn placed(text: &str) -> Option<(Option<i64>, &str)> {
    match pair(text)? {
        ("null", value) => Some((None, value)),
        (offset, value) => Some((Some(offset.parse().ok()?), value)),
    }
}

fn listed_sends(text: Option<&str>, is_answer: bool) -> Vec<Entry<'_>> {
    let mut found = Vec::new();
    for step in steps(text) {
        if let ["\"send\"", key, message] = step[..] {
            let (offset, value) = placed(message).filter(|_| is_answer).unwrap_or((None, message));
            found.push(Entry { key: bare(key), offset, value });
        }
    }
    found
}

/// Returns the messages that an operation sent or tried to send, in order. A resend sends nothing new.
pub fn sends<'a>(op: &Operation<'a>) -> Vec<Entry<'a>> {
    match op.f {
        "resend" => Vec::new(),
        _ if op.is_ok => listed_sends(op.answer, true),
        _ => listed_sends(op.asked, false),
    }
}

/// Returns the messages that an operation polled, in order, whatever its outcome.
pub fn polled<'a>(op: &Operation<'a>) -> Vec<Entry<'a>> {
    let mut found = Vec::new();
    for step in steps(op.answer) {
        let ["\"poll\"", logs] = step[..] else { continue };
        for (key, messages) in members(logs).unwrap_or_default() {
            let messages = elements(messages).unwrap_or_default().into_iter().filter_map(placed);
            found.extend(messages.map(|(offset, value)| Entry { key, offset, value }));
        }
    }
    found
}

/// Returns whether an operation polls, and its completion has the result of each poll.
pub fn reports_its_polls(op: &Operation<'_>) -> bool {
    let asked = steps(op.asked).filter(|step| step.first() == Some(&"\"poll\"")).count();
    let reported = steps(op.answer).filter(|step| matches!(step[..], ["\"poll\"", logs] if logs != "null")).count();
    asked > 0 && reported == asked
}

pub fn polled_outside_group<'a>(op: &Operation<'a>) -> Vec<Entry<'a>> {
    if matches!(op.f, "send" | "poll" | "txn") { polled(op) } else { Vec::new() }
}

pub fn is_aborted(op: &Operation<'_>) -> bool {
    op.is_failed || op.f == "abort"
}

/// Returns the messages that a successful resend lists.
pub fn repeated<'a>(op: &Operation<'a>) -> Vec<Entry<'a>> {
    listed_sends(op.answer.filter(|_| op.returned("resend")), true)
}

/// Returns the successful resends of a write in the witness.
pub fn resends<'c, 'a>(claim: &Claim<'c, 'a>, write: &Operation<'a>) -> Vec<&'c Operation<'a>> {
    let sent = sends(write);
    claim.witness.iter().filter(|op| repeated(op).iter().any(|entry| entry.is_in(&sent))).collect()
}

/// Returns a witness that polled a message of a write before `time`.
pub fn showing(claim: &Claim<'_, '_>, write: &Operation<'_>, time: i64) -> Option<u32> {
    let sent = sends(write);
    claim.first(|op| op.ended < time && polled(op).iter().any(|entry| entry.is_in(&sent))).map(|op| op.row)
}

/// Returns a witness that acknowledged a write before `time`.
pub fn acknowledging<'a>(claim: &Claim<'_, 'a>, write: &Operation<'a>, time: i64) -> Option<u32> {
    let mut answers = [write].into_iter().chain(resends(claim, write));
    answers.find(|op| op.is_ok && op.ended < time).map(|op| op.row)
}

/// Returns a witness that shows that a write had committed before `time`.
pub fn committing<'a>(claim: &Claim<'_, 'a>, write: &Operation<'a>, time: i64) -> Option<u32> {
    if is_aborted(write) {
        return None;
    }
    acknowledging(claim, write, time).or_else(|| showing(claim, write, time))
}

/// An offset that a poll or a committed send reported, and the operations that prove it.
pub struct Place<'a> {
    pub entry: Entry<'a>,
    pub rows: Vec<u32>,
}

/// Returns the offsets that the witness reports for the messages that are `wanted`.
pub fn places<'a>(claim: &Claim<'_, 'a>, wanted: impl Fn(&Entry<'a>) -> bool) -> Vec<Place<'a>> {
    let mut found = Vec::new();
    let mut add = |entries: Vec<Entry<'a>>, rows: &[u32]| {
        let placed = entries.into_iter().filter(|entry| entry.offset.is_some() && wanted(entry));
        found.extend(placed.map(|entry| Place { entry, rows: rows.to_vec() }));
    };
    for write in claim.witness.iter().filter(|op| !sends(op).is_empty()) {
        let Some(commit) = committing(claim, write, NEVER) else { continue };
        let sent = sends(write);
        let mut reported = listed_sends(write.answer, true);
        reported.retain(|entry| entry.is_in(&sent));
        add(reported, &[write.row, commit]);
        for resend in resends(claim, write) {
            add(repeated(resend), &[write.row, resend.row]);
        }
    }
    for op in claim.witness {
        add(polled(op), &[op.row]);
    }
    found
}

pub fn places_of<'a>(claim: &Claim<'_, 'a>, message: &Entry<'a>) -> Vec<Place<'a>> {
    places(claim, |entry| entry.message() == message.message())
}
