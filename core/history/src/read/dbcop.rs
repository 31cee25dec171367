//! Reader for dbcop histories: `history.bincode` from dbcop's first version, and JSON from any version.
//!
//! bincode writes unnamed fields in sequence. Integers take eight little-endian bytes, booleans take one byte, and
//! strings and lists are prefixed by their length. A history consists of five integers (id, nodes, variables,
//! transactions and events), three strings (description, start and end) and a list of sessions. A session is a list of
//! transactions. A transaction is a list of events and a commit flag. An event consists of a write flag, the variable,
//! the value and a success flag.
//!
//! The JSON form has the same fields with names. Later versions write events as `{"Read": {...}}` or
//! `["r", variable, version]`. See `transactions` for the conversion to events.

use std::io::Read;

use super::cursor::Cursor;
use super::events::Events;
use super::json::{push_value, skip_blank};
use super::source::Source;
use super::transactions::{self, Access, Json};
use crate::error::{Error, Result};
use crate::history::History;
use crate::json::{DEPTH_MAX, items, member};
use crate::kind::Kind;
use crate::limits::{EVENT_BYTES_MAX, exceeded};
use crate::note::Correction;

/// Returns whether a file begins like `history.bincode`, with five integers and a string.
pub fn is_bincode(beginning: &[u8]) -> bool {
    let mut bytes = Bytes { rest: beginning };
    let is_count = |count: Option<u64>| count.is_some_and(|count| count < 1 << 40);
    let has_counts = (0..5).all(|_| is_count(bytes.integer()));
    has_counts && bytes.text().is_some_and(|text| std::str::from_utf8(text).is_ok()) && is_count(bytes.integer())
}

/// Returns whether the text begins like dbcop's JSON, with an object whose first field is `params` or `data`.
pub fn is_json(text: &[u8]) -> bool {
    let inside = text.trim_ascii_start().strip_prefix(b"{").map(<[u8]>::trim_ascii_start);
    inside.is_some_and(|inside| [&b"\"params\""[..], b"\"data\""].iter().any(|name| inside.starts_with(name)))
}

pub fn read<R: Read>(mut source: Source<R>) -> Result<History> {
    let file = source.whole()?;
    let mut events = Events::new();
    if is_json(file) {
        read_json(file, &mut events)?;
    } else {
        let mut bytes = Bytes { rest: file };
        if read_bincode(&mut bytes, &mut events)?.is_none() {
            events.truncated = true;
        }
    }
    transactions::into_history(events)
}

struct Bytes<'a> {
    rest: &'a [u8],
}

impl<'a> Bytes<'a> {
    fn take(&mut self, length: usize) -> Option<&'a [u8]> {
        let (taken, rest) = self.rest.split_at_checked(length)?;
        self.rest = rest;
        Some(taken)
    }

    fn integer(&mut self) -> Option<u64> {
        self.take(8).and_then(|bytes| bytes.try_into().ok()).map(u64::from_le_bytes)
    }

    fn truth(&mut self) -> Option<bool> {
        self.take(1).map(|byte| byte[0] != 0)
    }

    fn text(&mut self) -> Option<&'a [u8]> {
        let length = usize::try_from(self.integer()?).ok()?;
        self.take(length)
    }
}

/// Reads the bincode form. Returns `None` if the file is truncated.
fn read_bincode(bytes: &mut Bytes<'_>, events: &mut Events) -> Result<Option<()>> {
    let header = (0..5).map(|_| bytes.integer()).collect::<Option<Vec<_>>>();
    let texts = (0..3).map(|_| bytes.text()).collect::<Option<Vec<_>>>();
    let (Some(_), Some(_), Some(sessions)) = (header, texts, bytes.integer()) else {
        return Err(Error::malformed("the file ends within its header; expected a dbcop history"));
    };
    for session in 0..sessions {
        let Some(transactions) = bytes.integer() else { return Ok(None) };
        for _ in 0..transactions {
            let Some((accesses, is_committed)) = transaction(bytes) else { return Ok(None) };
            push(events, session as i64, is_committed, &accesses)?;
        }
    }
    match bytes.rest.len() {
        0 => Ok(Some(())),
        rest => Err(Error::malformed(format!("{rest} bytes after the last session; expected a dbcop history"))),
    }
}

fn transaction(bytes: &mut Bytes<'_>) -> Option<(Vec<Access<i64>>, bool)> {
    let mut accesses = Vec::new();
    for _ in 0..bytes.integer()? {
        let (is_write, key, value) = (bytes.truth()?, bytes.integer()? as i64, bytes.integer()? as i64);
        if bytes.truth()? {
            accesses.push(Access { is_write, key, value: Some(value) });
        }
    }
    Some((accesses, bytes.truth()?))
}

fn push<T: transactions::Word>(
    events: &mut Events,
    session: i64,
    is_committed: bool,
    accesses: &[Access<T>],
) -> Result<()> {
    if !is_committed {
        events.notes.add_some(Correction::Aborted, None, 1);
    }
    transactions::push(events, session, if is_committed { Kind::Ok } else { Kind::Fail }, accesses)
}

fn read_json(file: &[u8], events: &mut Events) -> Result<()> {
    let mut cursor = Cursor::new(file);
    let mut text = Vec::new();
    text.try_reserve_exact(file.len()).map_err(|_| Error::Io(std::io::ErrorKind::OutOfMemory.into()))?;
    skip_blank(&mut cursor);
    push_value(&mut cursor, &mut text, DEPTH_MAX).map_err(|stop| stop.within(file))?;
    let text = std::str::from_utf8(&text).map_err(|error| Error::malformed(error.to_string()))?;
    let wrong = |what: &str, got: &str| {
        let got = super::cursor::quote(got.as_bytes());
        Error::malformed(format!("expected {what}, got {got}: the file is not a dbcop history"))
    };
    let sessions = member(text, "data").ok_or_else(|| wrong("a field \"data\"", text))?;
    for (session, transactions) in list(sessions).enumerate() {
        for transaction in list(transactions) {
            if transaction.len() > EVENT_BYTES_MAX {
                return Err(Error::malformed(exceeded("a transaction", EVENT_BYTES_MAX)));
            }
            let found = member(transaction, "events");
            let committed = member(transaction, "committed").or(member(transaction, "success"));
            let (Some(found), Some(committed)) = (found, committed) else {
                return Err(wrong("a transaction with \"events\" and \"committed\"", transaction));
            };
            let mut accesses = Vec::new();
            for event in list(found) {
                let access = access(event).ok_or_else(|| wrong("a read or write", event))?;
                accesses.extend(access);
            }
            push(events, session as i64, committed == "true", &accesses)?;
        }
    }
    Ok(())
}

/// Returns the elements of a JSON array. Returns no elements if `text` is not an array.
fn list(text: &str) -> impl Iterator<Item = &str> {
    let inside = text.strip_prefix('[').and_then(|text| text.strip_suffix(']')).unwrap_or_default();
    items(inside.as_bytes()).filter_map(|item| std::str::from_utf8(item).ok())
}

/// Parses a read or write in any of dbcop's three JSON forms. Returns `Some(None)` if the access failed, and `None` if
/// the JSON is not a read or write.
fn access(event: &str) -> Option<Option<Access<Json<'_>>>> {
    if let Some(key) = member(event, "variable") {
        let found = of(member(event, "write")? == "true", key, member(event, "value"));
        return Some((member(event, "success") != Some("false")).then_some(found));
    }
    for (name, is_write) in [("Read", false), ("Write", true)] {
        if let Some(fields) = member(event, name) {
            return Some(Some(of(is_write, member(fields, "variable")?, member(fields, "version"))));
        }
    }
    let mut parts = list(event);
    let is_write = match parts.next()? {
        "\"r\"" => false,
        "\"w\"" => true,
        _ => return None,
    };
    Some(Some(of(is_write, parts.next()?, parts.next())))
}

fn of<'a>(is_write: bool, key: &'a str, value: Option<&'a str>) -> Access<Json<'a>> {
    Access { is_write, key: Json(key), value: value.filter(|value| *value != "null").map(Json) }
}
