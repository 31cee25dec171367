//! Transactions in flat arrays, with interned keys and values and fixed-size micro-operations.
use std::time::Instant;

use super::parser::{Tokens, last_element, list_inside};
use crate::events::{Events, Kind, Malformed};
use crate::intern::Interner;
use crate::parallel;

/// The marker for an absent number, such as the value of an unwritten key, a missing predecessor or an unknown
/// position.
pub const NONE: u32 = u32::MAX;

/// The kind of micro-operations that a history contains.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Dialect {
    /// Appends (`append`) to lists, and reads (`r`) of lists.
    Append,
    /// Writes (`w`) and reads (`r`) of registers.
    Register,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Status {
    Ok,
    /// The transaction is indeterminate.
    Info,
    Fail,
}

#[derive(Clone, Copy, Debug)]
pub struct Mop<'a> {
    pub key: u32,
    /// The value written or read. For a read of a list, this is the last element of the list. It is `NONE` if the key
    /// was empty.
    pub value: u32,
    pub is_write: bool,
    /// The text between the brackets of a list that was read.
    pub list: &'a str,
}

/// The transactions of all clients, in invocation order. Reads are stored only for completed transactions, since the
/// results of the others are unknown.
#[derive(Default)]
pub struct Txns<'a> {
    pub invoke: Vec<u32>,
    pub status: Vec<Status>,
    pub first: Vec<u32>,
    pub mops: Vec<Mop<'a>>,
    pub keys: Vec<&'a str>,
}

impl<'a> Txns<'a> {
    pub fn len(&self) -> usize {
        self.invoke.len()
    }

    pub fn span(&self, txn: usize) -> std::ops::Range<usize> {
        self.first[txn] as usize..self.first[txn + 1] as usize
    }

    pub fn mops_of(&self, txn: usize) -> &[Mop<'a>] {
        &self.mops[self.span(txn)]
    }

    /// Parses the transactions of all clients and interns every value. Returns `None` if the deadline passes.
    pub fn read<E: Events>(
        events: &'a E,
        dialect: Dialect,
        deadline: Instant,
    ) -> Result<Option<(Self, Interner<'a>)>, Malformed> {
        let mut txns = Txns::default();
        for row in 0..events.len() {
            if events.kind(row) != Kind::Invoke || events.process(row) < 0 {
                continue;
            }
            txns.invoke.push(row as u32);
            txns.status.push(match events.partner(row).map(|row| events.kind(row)) {
                Some(Kind::Ok) => Status::Ok,
                Some(Kind::Fail) => Status::Fail,
                _ => Status::Info,
            });
        }
        // Chunks are small enough that the deadline is checked often.
        let size = (txns.len() / (rayon::current_num_threads() * 32)).clamp(1024, 1 << 16);
        let rows: Vec<_> = txns.invoke.chunks(size).zip(txns.status.chunks(size)).collect();
        let chunks = parallel::map(&rows, |&(invoke, status)| match Instant::now() < deadline {
            true => Chunk::read(events, dialect, invoke, status).map(Some),
            false => Ok(None),
        });
        let chunks: Vec<Option<Chunk<'a>>> = chunks.into_iter().collect::<Result<_, Malformed>>()?;
        let Some(chunks) = chunks.into_iter().collect() else { return Ok(None) };
        let values = txns.merge(chunks);
        Ok(Some((txns, values)))
    }

    fn merge(&mut self, chunks: Vec<Chunk<'a>>) -> Interner<'a> {
        let total = chunks.iter().map(|chunk| chunk.mops.len()).sum();
        let mut keys = Interner::new("null", self.len());
        let mut values = Interner::new("null", total);
        self.mops.reserve_exact(total);
        self.first.reserve_exact(self.len() + 1);
        self.first.push(0);
        for chunk in chunks {
            let key_numbers: Vec<u32> = chunk.keys.into_iter().map(|text| keys.number(text)).collect();
            let value_numbers: Vec<u32> = chunk.values.into_iter().map(|text| values.number(text)).collect();
            let base = self.mops.len() as u32;
            self.first.extend(chunk.ends.iter().map(|end| base + end));
            self.mops.extend(chunk.mops.into_iter().map(|mop| Mop {
                key: key_numbers[mop.key as usize],
                value: value_numbers.get(mop.value as usize).copied().unwrap_or(NONE),
                ..mop
            }));
        }
        self.keys = keys.into_texts();
        values
    }
}

/// A range of parsed transactions. Its keys and values are interned separately from those of other ranges.
struct Chunk<'a> {
    ends: Vec<u32>,
    mops: Vec<Mop<'a>>,
    keys: Vec<&'a str>,
    values: Vec<&'a str>,
}

impl<'a> Chunk<'a> {
    fn read<E: Events>(events: &'a E, dialect: Dialect, invoke: &[u32], status: &[Status]) -> Result<Self, Malformed> {
        let mut keys = Interner::new("null", invoke.len());
        let mut values = Interner::new("null", invoke.len() * 2);
        let mut mops = Vec::with_capacity(invoke.len() * 2);
        let mut ends = Vec::with_capacity(invoke.len());
        for (&row, &status) in invoke.iter().zip(status) {
            let row = row as usize;
            let row = events.partner(row).filter(|_| status == Status::Ok).unwrap_or(row);
            // Some workloads name a transaction "read" or "write". The value has the same format.
            if !matches!(events.f(row), "txn" | "read" | "write") {
                return Err(Malformed::unknown_f(row, format!("the function {:?} is not \"txn\"", events.f(row))));
            }
            for token in Tokens::new(events.value(row).unwrap_or("null")) {
                let token = token.ok_or_else(|| wrong(events, row, dialect))?;
                let mop = match (token.f, dialect) {
                    ("append", Dialect::Append) | ("w", Dialect::Register) => {
                        if token.value == "null" {
                            let message =
                                "a transaction writes null, which is reserved for keys that were never written";
                            return Err(Malformed::at(row, message));
                        }
                        let (key, value) = (keys.number(token.key), values.number(token.value));
                        Mop { key, value, is_write: true, list: "" }
                    }
                    ("r", _) if status != Status::Ok => continue,
                    ("r", Dialect::Register) => {
                        let value = if token.value == "null" { NONE } else { values.number(token.value) };
                        Mop { key: keys.number(token.key), value, is_write: false, list: "" }
                    }
                    ("r", Dialect::Append) => {
                        let list = list_inside(token.value).ok_or_else(|| wrong(events, row, dialect))?;
                        let value = last_element(list).map_or(NONE, |text| values.number(text));
                        Mop { key: keys.number(token.key), value, is_write: false, list }
                    }
                    _ => return Err(wrong(events, row, dialect)),
                };
                mops.push(mop);
            }
            ends.push(mops.len() as u32);
        }
        Ok(Self { ends, mops, keys: keys.into_texts(), values: values.into_texts() })
    }
}

fn wrong(events: &impl Events, row: usize, dialect: Dialect) -> Malformed {
    let expected = match dialect {
        Dialect::Append => "[\"append\", key, element] and [\"r\", key, list or null]",
        Dialect::Register => "[\"w\", key, value] and [\"r\", key, value or null]",
    };
    let text = events.value(row).unwrap_or("null");
    let short: String = text.chars().take(120).collect();
    let dots = if short.len() < text.len() { "…" } else { "" };
    if events.f(row) != "txn" {
        let message =
            format!("the function {:?} is not \"txn\", and {short}{dots} is not a list of {expected}", events.f(row));
        return Malformed::unknown_f(row, message);
    }
    Malformed::at(row, format!("a transaction is a list of {expected}, not {short}{dots}"))
}
