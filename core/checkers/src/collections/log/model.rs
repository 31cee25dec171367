//! The messages and transactions of a history, whichever workload wrote it.
//!
//! An operation is identified by the row of its invocation. A field whose name ends in `_at` holds the row of a
//! completion, which also serves as a time.
use std::ops::Range;

use super::meter::{Meter, vector_bytes};
use super::steps::Role;
use crate::collections::object::{Object, short};
use crate::events::Events;
use crate::intern::{FastMap, map_bytes};

/// No row, message or transaction. As a time, it is later than every row.
pub const NONE: u32 = u32::MAX;

#[derive(Clone, Copy, Debug)]
pub struct Message<'a> {
    pub key: u32,
    pub value: &'a str,
    /// The transaction that sent it.
    pub writer: u32,
    /// The first offset that a poll or a committed send reported. It is valid if `placed_by` names that operation.
    pub first_offset: i64,
    pub placed_by: u32,
    /// The first poll that returned it.
    pub seen_at: u32,
    /// The first such poll outside the group.
    pub polled_at: u32,
}

impl Message<'_> {
    pub fn offset(&self) -> Option<i64> {
        (self.placed_by != NONE).then_some(self.first_offset)
    }

    pub fn is_seen(&self) -> bool {
        self.seen_at != NONE
    }

    pub fn is_polled(&self) -> bool {
        self.polled_at != NONE
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    /// Acknowledged, or visible.
    Committed,
    Aborted,
    Unknown,
}

/// An operation that sends messages, or commits offsets for the group.
#[derive(Clone, Debug)]
pub struct Transaction {
    pub row: u32,
    pub role: Role,
    pub fate: Fate,
    /// The first success of the operation or of its resends.
    pub acknowledged_at: u32,
    /// The one of its messages that was seen first.
    pub shown: u32,
    pub sends: Range<u32>,
    pub polls: Range<u32>,
}

impl Transaction {
    pub fn is_acknowledged(&self) -> bool {
        self.acknowledged_at != NONE
    }
}

/// A position in a log (a key and an offset), the message stored there, and the first operation that reported it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place {
    pub key: u32,
    pub offset: i64,
    pub message: u32,
    pub by: u32,
}

/// How far the polls outside the group have come in one log.
#[derive(Clone, Copy, Default)]
pub struct Frontier {
    /// The highest polled offset.
    pub furthest: Option<Place>,
    /// The polled message that was sent last.
    pub latest: Option<u32>,
}

pub struct Log<'o, 'a, E> {
    pub object: &'o Object<'a, E>,
    pub meter: &'o Meter,
    pub keys: Vec<&'a str>,
    pub key_numbers: FastMap<&'a str, u32>,
    pub frontiers: Vec<Frontier>,
    pub messages: Vec<Message<'a>>,
    /// In the order of their invocations.
    pub transactions: Vec<Transaction>,
    /// The messages to which the `sends` and `polls` of transactions refer.
    pub listed: Vec<u32>,
    /// The offsets that indeterminate transactions reported for their messages. They hold only if those committed.
    pub tentative: FastMap<u32, i64>,
    /// Every position that is known to hold a message, sorted by key and offset.
    pub places: Vec<Place>,
}

impl<'o, 'a, E: Events> Log<'o, 'a, E> {
    pub fn new(object: &'o Object<'a, E>, meter: &'o Meter) -> Self {
        Self {
            object,
            meter,
            keys: Vec::new(),
            key_numbers: FastMap::default(),
            frontiers: Vec::new(),
            messages: Vec::new(),
            transactions: Vec::new(),
            listed: Vec::new(),
            tentative: FastMap::default(),
            places: Vec::new(),
        }
    }

    pub fn bytes(&self) -> usize {
        let of_keys = vector_bytes(&self.keys) + map_bytes(&self.key_numbers) + vector_bytes(&self.frontiers);
        let of_messages = vector_bytes(&self.messages) + map_bytes(&self.tentative) + vector_bytes(&self.places);
        of_keys + of_messages + vector_bytes(&self.transactions) + vector_bytes(&self.listed)
    }

    pub fn message(&self, number: u32) -> &Message<'a> {
        &self.messages[number as usize]
    }

    pub fn transaction(&self, number: u32) -> &Transaction {
        &self.transactions[number as usize]
    }

    pub fn writer(&self, message: u32) -> Option<&Transaction> {
        self.transactions.get(self.message(message).writer as usize)
    }

    pub fn sends(&self, transaction: &Transaction) -> &[u32] {
        &self.listed[transaction.sends.start as usize..transaction.sends.end as usize]
    }

    /// Returns the messages that a transaction polled, unless it was aborted.
    pub fn polls(&self, transaction: &Transaction) -> &[u32] {
        &self.listed[transaction.polls.start as usize..transaction.polls.end as usize]
    }

    pub fn key_of(&self, message: u32) -> &'a str {
        self.keys[self.message(message).key as usize]
    }

    pub fn invocation(&self, completion: u32) -> u32 {
        self.object.events.partner(completion as usize).map_or(completion, |row| row as u32)
    }

    pub fn completed_at(&self, row: u32) -> u32 {
        self.object.op(row).completion.unwrap_or(NONE)
    }

    /// Returns the completion that lists the steps of a transaction.
    pub fn answered_at(&self, transaction: &Transaction) -> u32 {
        if transaction.is_acknowledged() { transaction.acknowledged_at } else { self.completed_at(transaction.row) }
    }

    pub fn shown_at(&self, transaction: &Transaction) -> u32 {
        self.messages.get(transaction.shown as usize).map_or(NONE, |message| message.seen_at)
    }

    /// Returns the time by which a transaction had certainly committed.
    pub fn committed_at(&self, transaction: &Transaction) -> u32 {
        transaction.acknowledged_at.min(self.shown_at(transaction)).max(transaction.row)
    }

    /// Returns the first position of a log, from `offset` on, that is known to hold a message.
    pub fn place_from(&self, key: u32, offset: i64) -> Option<&Place> {
        let next = self.places.partition_point(|place| (place.key, place.offset) < (key, offset));
        self.places.get(next).filter(|place| place.key == key)
    }

    /// Returns the first known message of a log whose offset is strictly between `from` and `to`.
    pub fn between(&self, key: u32, from: i64, to: i64) -> Option<&Place> {
        let next = from.checked_add(1).filter(|next| *next < to)?;
        self.place_from(key, next).filter(|place| place.offset < to)
    }

    /// Returns a transaction, and the operation that shows that it has committed.
    pub fn proof_of_commit(&self, transaction: &Transaction) -> Vec<u32> {
        self.proof_of_commit_before(transaction, NONE)
    }

    /// Returns a transaction, and the operation that shows that it had committed before `time`.
    pub fn proof_of_commit_before(&self, transaction: &Transaction, time: u32) -> Vec<u32> {
        let evidence = [transaction.acknowledged_at, self.shown_at(transaction)].into_iter().find(|at| *at < time);
        [transaction.row].into_iter().chain(evidence.map(|at| self.invocation(at))).collect()
    }

    /// Returns the operation `by` that reported the offset of a message. If that is a send, also returns its commit.
    pub fn proof_of_offset(&self, message: u32, by: u32) -> Vec<u32> {
        let is_resend = self.object.events.f(by as usize) == "resend";
        let writer = self.writer(message).filter(|writer| writer.row == by || is_resend);
        [by].into_iter().chain(writer.into_iter().flat_map(|writer| self.proof_of_commit(writer))).collect()
    }

    /// Returns the proof of the first offset of a message.
    pub fn proof_of_place(&self, message: u32) -> Vec<u32> {
        self.proof_of_offset(message, self.message(message).placed_by)
    }

    /// Names a message in an explanation: "12 in key 1".
    pub fn named(&self, message: u32) -> String {
        format!("{} in key {}", short(self.message(message).value), self.key_of(message))
    }

    /// Names a transaction in an explanation: "the txn of 12, 13 by process 4".
    pub fn described(&self, transaction: &Transaction) -> String {
        let values: Vec<&str> = self.sends(transaction).iter().map(|&sent| self.message(sent).value).collect();
        let of = if values.is_empty() { String::new() } else { format!("of {} ", short(&values.join(", "))) };
        let f = self.object.events.f(transaction.row as usize);
        format!("the {f} {of}by process {}", self.object.who(transaction.row))
    }
}
