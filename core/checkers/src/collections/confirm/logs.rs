//! Confirms the findings of the append-only log checker.
use super::claim::{confirm, ineffective_source, Claim, Operation, Roles};
use crate::collections::object::Object;
use crate::collections::report::Report;
use crate::events::Events;
use crate::json::{elements, members, pair};

/// A message that an operation sent or polled.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Entry<'a> {
    is_send: bool,
    key: &'a str,
    offset: Option<i64>,
    value: &'a str,
}

/// Confirms the findings of the `log` checker.
///
/// `Claim::about` normally holds a message. It holds a key if the finding concerns the position of a consumer or
/// producer. `caught_up` means that the final polls read every message.
pub fn log<E: Events>(object: &Object<'_, E>, report: &mut Report, caught_up: bool) {
    confirm(object, report, mentioned_values, |claim| match claim.kind {
        "thin-air" | "aborted-read" | "precommitted-read" => unsent(claim),
        "lost" => lost(claim, caught_up),
        "duplicate" | "inconsistent-offset" => misplaced(claim),
        "reordered" | "nonmonotonic-send" => reordered(claim),
        "int-nonmonotonic-send" | "int-nonmonotonic-poll" | "int-poll-skip" => within_one(claim),
        "nonmonotonic-poll" | "poll-skip" => between_two(claim),
        _ => None,
    });
}

fn mentioned_values<'a>(op: &Operation<'a>) -> Vec<&'a str> {
    entries(op).into_iter().map(|entry| entry.value).collect()
}

fn bare(key: &str) -> &str {
    key.strip_prefix('"').and_then(|key| key.strip_suffix('"')).unwrap_or(key)
}

/// Returns the messages that an operation sent or polled, in order. An unsuccessful operation yields its requested
/// sends, and any polled messages that it reported.
fn entries<'a>(op: &Operation<'a>) -> Vec<Entry<'a>> {
    let mut found = Vec::new();
    let text = if op.is_ok { op.answer } else { op.asked };
    for step in text.and_then(elements).unwrap_or_default() {
        match elements(step).unwrap_or_default().as_slice() {
            ["\"send\"", key, message] => found.push(sent(key, message, op.is_ok)),
            ["\"poll\"", polled] if op.is_ok => found.extend(polls(polled)),
            _ => {}
        }
    }
    if !op.is_ok {
        found.extend(unacknowledged_polls(op));
    }
    found
}

fn unacknowledged_polls<'a>(op: &Operation<'a>) -> Vec<Entry<'a>> {
    let steps = op.answer.and_then(elements).unwrap_or_default();
    let polled = |step: &'a str| match elements(step)?.as_slice() {
        ["\"poll\"", polled] => Some(polls(polled)),
        _ => None,
    };
    steps.into_iter().filter_map(polled).flatten().collect()
}

fn sent<'a>(key: &'a str, message: &'a str, is_answer: bool) -> Entry<'a> {
    let placed = pair(message).filter(|_| is_answer).and_then(|(offset, value)| match offset {
        "null" => Some((None, value)),
        _ => Some((Some(offset.parse().ok()?), value)),
    });
    let (offset, value) = placed.unwrap_or((None, message));
    Entry { is_send: true, key: bare(key), offset, value }
}

fn polls<'a>(text: &'a str) -> Vec<Entry<'a>> {
    let of_key = |(key, messages): (&'a str, &'a str)| {
        let message = move |text: &'a str| {
            let (offset, value) = pair(text)?;
            Some(Entry { is_send: false, key, offset: Some(offset.parse().ok()?), value })
        };
        elements(messages).unwrap_or_default().into_iter().filter_map(message)
    };
    members(text).unwrap_or_default().into_iter().flat_map(of_key).collect()
}

fn polled<'a>(op: &Operation<'a>) -> Vec<Entry<'a>> {
    entries(op).into_iter().filter(|entry| !entry.is_send && op.is_ok).collect()
}

fn sends<'a>(op: &Operation<'a>) -> Vec<Entry<'a>> {
    entries(op).into_iter().filter(|entry| entry.is_send).collect()
}

fn sends_message(op: &Operation<'_>, key: &str, value: &str) -> bool {
    sends(op).iter().any(|entry| entry.key == key && entry.value == value)
}

/// Confirms that no send can explain a polled message.
fn unsent(claim: &Claim<'_, '_>) -> Roles {
    for poll in claim.witness {
        for entry in polled(poll).into_iter().filter(|entry| entry.value == claim.about) {
            let all = claim.of(claim.about);
            let tried: Vec<_> = all.iter().filter(|op| sends_message(op, entry.key, entry.value)).collect();
            let (failed, other): (Vec<&Operation<'_>>, Vec<&Operation<'_>>) = tried.iter().partition(|op| op.is_failed);
            let is_it = match claim.kind {
                "precommitted-read" => sends_message(poll, entry.key, entry.value),
                "aborted-read" => !failed.is_empty() && other.is_empty(),
                _ => (failed.is_empty() || !other.is_empty()) && other.iter().all(|send| poll.ret < send.call),
            };
            if !is_it {
                continue;
            }
            if claim.kind == "precommitted-read" {
                return Some(vec![poll.row]);
            }
            let is_source =
                |op: &Operation<'_>| sends_message(op, entry.key, entry.value) && (other.is_empty() || !op.is_failed);
            let mut roles = ineffective_source(claim, is_source)?;
            roles.push(poll.row);
            return Some(roles);
        }
    }
    None
}

/// Confirms that an acknowledged message was never polled, although a later message was.
fn lost(claim: &Claim<'_, '_>, caught_up: bool) -> Roles {
    let send = claim.first(|op| op.is_ok && sends(op).iter().any(|entry| entry.value == claim.about))?;
    let entry = sends(send).into_iter().find(|entry| entry.value == claim.about)?;
    let is_it = |other: &Entry<'_>| !other.is_send && other.key == entry.key && other.value == entry.value;
    if claim.of(claim.about).iter().any(|op| entries(op).iter().any(is_it)) {
        return None;
    }
    let is_behind = |other: &Entry<'_>| other.key == entry.key && entry.offset.is_some() && other.offset > entry.offset;
    let later = claim.first(|op| polled(op).iter().any(is_behind)).map(|poll| poll.row);
    (later.is_some() || caught_up).then(|| [send.row].into_iter().chain(later).collect())
}

/// Returns the messages for which a successful witness operation reported an offset. Each message is paired with the
/// row of that operation.
fn places<'c, 'a>(claim: &Claim<'c, 'a>) -> Vec<(u32, Entry<'a>)> {
    let placed = claim.witness.iter().filter(|op| op.is_ok);
    let placed = placed.flat_map(|op| entries(op).into_iter().map(|entry| (op.row, entry)));
    placed.filter(|(_, entry)| entry.offset.is_some()).collect()
}

/// Confirms that one message has two offsets, or that two messages share an offset.
fn misplaced(claim: &Claim<'_, '_>) -> Roles {
    let places = places(claim);
    let of_it = places.iter().filter(|(_, entry)| entry.value == claim.about);
    let mut pairs = of_it.flat_map(|one| places.iter().map(move |other| (one, other)));
    let is_it = |one: &Entry<'_>, other: &Entry<'_>| match claim.kind {
        "duplicate" => one.value == other.value && one.offset != other.offset,
        _ => one.value != other.value && one.offset == other.offset,
    };
    let (one, other) = pairs.find(|(one, other)| one.1.key == other.1.key && is_it(&one.1, &other.1))?;
    Some(vec![one.0, other.0])
}

/// Confirms that two messages are reordered. A was acknowledged before B was sent, yet B precedes A in the log.
fn reordered(claim: &Claim<'_, '_>) -> Roles {
    let places = places(claim);
    let place = |key: &str, value: &str| places.iter().find(|(_, entry)| entry.key == key && entry.value == value);
    for second in claim.witness.iter().filter(|op| !op.is_failed) {
        let it = sends(second).into_iter().filter(|entry| entry.value == claim.about);
        for (entry, to) in it.filter_map(|entry| Some((entry, place(entry.key, entry.value)?))) {
            let is_earlier = |first: &&Operation<'_>| {
                first.is_ok
                    && first.ret < second.call
                    && (first.process == second.process) == (claim.kind != "reordered")
            };
            for first in claim.witness.iter().filter(is_earlier) {
                let others = sends(first).into_iter().filter(|other| other.key == entry.key);
                let mut behind = others.filter_map(|other| place(other.key, other.value));
                if let Some(from) = behind.find(|from| from.1.offset > to.1.offset) {
                    return Some(vec![first.row, second.row, from.0, to.0]);
                }
            }
        }
    }
    None
}

/// Returns the row of a witness operation that saw a message strictly between the offsets `from` and `to`. Only the log
/// that the finding concerns is considered.
fn known_between(claim: &Claim<'_, '_>, from: Option<i64>, to: Option<i64>) -> Option<u32> {
    let is_between = |entry: &Entry<'_>| entry.key == claim.about && from < entry.offset && entry.offset < to;
    places(claim).iter().find(|(_, entry)| is_between(entry)).map(|(row, _)| *row)
}

/// Confirms that one operation has wrong offsets. The offsets of its sends must increase. The offsets of its polled
/// messages must increase too, and must not skip a message.
fn within_one(claim: &Claim<'_, '_>) -> Roles {
    let is_send = claim.kind == "int-nonmonotonic-send";
    for op in claim.witness.iter().filter(|op| op.is_ok) {
        let all = entries(op).into_iter().filter(|entry| entry.is_send == is_send && entry.key == claim.about);
        let offsets: Vec<Option<i64>> = all.map(|entry| entry.offset).filter(Option::is_some).collect();
        for step in offsets.windows(2) {
            if claim.kind != "int-poll-skip" {
                if step[1] <= step[0] {
                    return Some(vec![op.row]);
                }
            } else if let Some(by) = known_between(claim, step[0], step[1]) {
                return Some(vec![op.row, by]);
            }
        }
    }
    None
}

/// Confirms that a process resumed polling at an earlier offset, or skipped a message.
fn between_two(claim: &Claim<'_, '_>) -> Roles {
    let offsets = |op: &Operation<'_>| -> Vec<Option<i64>> {
        polled(op).iter().filter(|entry| entry.key == claim.about).map(|entry| entry.offset).collect()
    };
    for first in claim.witness {
        for second in claim.witness.iter().filter(|second| second.process == first.process && first.row < second.row) {
            let (Some(&from), Some(&to)) = (offsets(first).last(), offsets(second).first()) else { continue };
            let known = if claim.kind == "poll-skip" { known_between(claim, from, to) } else { None };
            let is_it = if claim.kind == "poll-skip" { known.is_some() } else { to <= from };
            if is_it && is_continuation(claim, first, second, |op| !offsets(op).is_empty()) {
                return Some([first.row, second.row].into_iter().chain(known).collect());
            }
        }
    }
    None
}

/// Returns whether the poll `second` must resume where the poll `first` ended. It need not resume there if an operation
/// in between reset the consumer's position or polled the same key.
fn is_continuation(
    claim: &Claim<'_, '_>,
    first: &Operation<'_>,
    second: &Operation<'_>,
    polled_key: impl Fn(&Operation<'_>) -> bool,
) -> bool {
    let own = || claim.all().filter(|op| op.process == first.process);
    let keeps = |op: &Operation<'_>| match op.f {
        "send" | "poll" | "txn" => op.is_ok && !polled_key(op),
        "assign" => {
            let keys = op.answer.or(op.asked).and_then(elements).unwrap_or_default();
            op.is_ok && keys.into_iter().any(|key| bare(key) == claim.about)
        }
        "subscribe" | "crash" => false,
        _ => true,
    };
    let chosen = own().rev().find(|op| op.row < second.row && matches!(op.f, "assign" | "subscribe"));
    let is_subscribed = chosen.is_some_and(|op| op.f == "subscribe");
    !is_subscribed && own().filter(|op| first.row < op.row && op.row < second.row).all(|op| keeps(&op))
}
