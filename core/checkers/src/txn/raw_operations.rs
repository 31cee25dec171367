//! A transaction's micro-operations as parsed from the event text, and predicates on a single transaction.
use super::explain::{Explainer, Raw, list};
use crate::events::{Events, Kind};

/// A transaction as parsed from the event text.
pub struct RawTxn<'a> {
    pub txn: u32,
    pub is_ok: bool,
    pub is_failed: bool,
    pub operations: Vec<RawOperation<'a>>,
}

pub struct RawOperation<'a> {
    pub is_write: bool,
    pub key: &'a str,
    /// The values of the micro-operation. A list read has the list's elements, and a write has the written value. A
    /// register read has the value read, or nothing if it read null.
    pub values: Vec<&'a str>,
}

impl<'a, E: Events> Explainer<'a, E> {
    pub fn raw_txn(&self, txn: u32) -> RawTxn<'a> {
        let ended = self.completion(txn).map(|row| self.events.kind(row));
        let values = |is_write: bool, value: &'a str| match value {
            _ if !is_write && self.is_lists() => list(value),
            "null" => Vec::new(),
            _ => vec![value],
        };
        let op = |raw: Raw<'a>| RawOperation {
            is_write: raw.is_write,
            key: raw.key,
            values: values(raw.is_write, raw.value),
        };
        RawTxn {
            txn,
            is_ok: ended == Some(Kind::Ok),
            is_failed: ended == Some(Kind::Fail),
            operations: self.raw(txn).into_iter().map(op).collect(),
        }
    }
}

impl RawTxn<'_> {
    fn on<'s>(&'s self, key: &'s str) -> impl Iterator<Item = &'s RawOperation<'s>> + 's {
        self.operations.iter().filter(move |op| op.key == key)
    }

    pub fn reads<'s>(&'s self, key: &'s str) -> impl Iterator<Item = &'s [&'s str]> + 's {
        self.on(key).filter(|op| !op.is_write).map(|op| op.values.as_slice())
    }

    pub fn writes<'s>(&'s self, key: &'s str) -> Vec<&'s str> {
        self.on(key).filter(|op| op.is_write).map(|op| op.values[0]).collect()
    }

    pub fn wrote(&self, key: &str, value: &str) -> bool {
        self.writes(key).contains(&value)
    }

    /// Returns whether the transaction wrote `value` and later wrote the key again.
    pub fn wrote_over(&self, key: &str, value: &str) -> bool {
        self.writes(key).split_last().is_some_and(|(_, earlier)| earlier.contains(&value))
    }

    /// Returns whether the list `seen` shows this transaction's appends to `key` out of order. If the transaction
    /// appended 1 and then 2, both `[2, 1]` and `[2]` are out of order.
    pub fn is_reversed_in(&self, key: &str, seen: &[&str]) -> bool {
        let place = |value: &str| seen.iter().position(|&element| element == value).unwrap_or(usize::MAX);
        let places: Vec<usize> = self.writes(key).into_iter().map(place).collect();
        places.windows(2).any(|pair| pair[0] > pair[1])
    }

    /// Returns whether the transaction first read this version of the key and then wrote the key.
    pub fn updated(&self, key: &str, version: &str) -> bool {
        let is_it = |op: &RawOperation| !op.is_write && op.values.last().copied().unwrap_or("null") == version;
        self.on(key).next().is_some_and(is_it) && self.on(key).any(|op| op.is_write) && !self.wrote(key, version)
    }

    pub fn reads_future_write(&self, key: &str, value: &str) -> bool {
        let written = self.on(key).position(|op| op.is_write && op.values[0] == value).unwrap_or_default();
        self.on(key).take(written).any(|op| !op.is_write && op.values.contains(&value))
    }

    /// Returns whether a read misses the transaction's own writes. A list read must show all earlier appends, and a
    /// register read must show the latest write.
    pub fn misses_own_write(&self, key: &str, is_list: bool) -> bool {
        let mut own: Vec<&str> = Vec::new();
        for op in self.on(key) {
            match op.is_write {
                true if is_list => own.extend(&op.values),
                true => own.clone_from(&op.values),
                false if op.values.ends_with(&own) => {}
                false => return true,
            }
        }
        false
    }

    pub fn contradicts_its_register(&self, key: &str) -> bool {
        let all: Vec<&RawOperation> = self.on(key).collect();
        all.windows(2).any(|pair| !pair[1].is_write && pair[0].values != pair[1].values)
    }

    /// Returns whether a read of the list at `key` contradicts this transaction's earlier reads and appends.
    pub fn contradicts_its_list(&self, key: &str) -> bool {
        let (mut expected, mut is_whole): (Vec<&str>, bool) = (Vec::new(), false);
        for op in self.on(key) {
            if op.is_write {
                expected.extend(&op.values);
                continue;
            }
            let fits = if is_whole { op.values == expected } else { op.values.ends_with(&expected) };
            if !fits {
                return true;
            }
            (expected, is_whole) = (op.values.clone(), true);
        }
        false
    }

    /// Returns the first and the last version of a register that the transaction read or wrote. `None` stands for the
    /// initial version.
    pub fn versions<'s>(&'s self, key: &'s str) -> Option<(Option<&'s str>, Option<&'s str>)> {
        let written = self.writes(key).last().copied();
        let first = self.on(key).next()?;
        let read = first.values.first().copied();
        Some(if first.is_write { (written, written) } else { (read, written.or(read)) })
    }
}
