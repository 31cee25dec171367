//! Reader for the text format of PolySI, Plume and IsoVista. Each line is a write, `w(KEY,VALUE,SESSION,TRANSACTION)`,
//! or a read, `r(...)`. The lines of a transaction need not be adjacent. The transactions of a session are ordered by
//! their first lines. The transaction number -1 denotes an aborted transaction. See `transactions` for the conversion
//! to events.

use std::collections::HashMap;
use std::io::Read;

use super::cursor::quote;
use super::events::{Events, parse_integer};
use super::source::Source;
use super::transactions::{self, Access};
use crate::error::{Error, Result};
use crate::history::History;
use crate::kind::Kind;
use crate::limits::{EVENT_BYTES_MAX, exceeded};
use crate::note::Correction;

/// Returns whether the first non-empty line has the form `r(KEY,VALUE,SESSION,TRANSACTION)` or `w(...)`.
pub fn is_accesses(text: &[u8]) -> bool {
    let line = text.split(|&byte| byte == b'\n').map(<[u8]>::trim_ascii).find(|line| !line.is_empty());
    line.and_then(|line| std::str::from_utf8(line).ok()).and_then(Line::read).is_some()
}

/// The prefixes of comment lines and Markdown code fences.
const IGNORED_PREFIXES: [&[u8]; 3] = [b"#", b"//", b"```"];

struct Line<'a> {
    access: Access<&'a str>,
    session: i64,
    transaction: i64,
}

impl<'a> Line<'a> {
    fn read(line: &'a str) -> Option<Line<'a>> {
        let (f, rest) = line.split_once('(')?;
        let is_write = match f.trim() {
            "r" | "R" => false,
            "w" | "W" => true,
            _ => return None,
        };
        let mut parts = rest.strip_suffix(')')?.split(',').map(str::trim);
        let access = Access { is_write, key: parts.next()?, value: Some(parts.next()?) };
        let line = Line { access, session: parse_integer(parts.next()?)?, transaction: parse_integer(parts.next()?)? };
        (parts.next().is_none() && !line.access.key.is_empty()).then_some(line)
    }
}

struct Transaction<'a> {
    session: i64,
    line: u64,
    kind: Kind,
    accesses: Vec<Access<&'a str>>,
}

pub fn read<R: Read>(mut source: Source<R>) -> Result<History> {
    let text = source.whole()?;
    let mut events = Events::new();
    let mut found: Vec<Transaction<'_>> = Vec::new();
    let mut places = HashMap::new();
    for (place, line) in text.split(|&byte| byte == b'\n').enumerate() {
        let number = place as u64 + 1;
        if line.len() > EVENT_BYTES_MAX {
            return Err(Error::at(number, exceeded("a line", EVENT_BYTES_MAX)));
        }
        let line = line.trim_ascii();
        let is_passed = IGNORED_PREFIXES.iter().any(|mark| line.starts_with(mark));
        if line.is_empty() || is_passed {
            if is_passed {
                events.notes.add_some(Correction::PassedOver, Some(number), 1);
            }
            continue;
        }
        let Some(read) = std::str::from_utf8(line).ok().and_then(Line::read) else {
            let message = format!("expected `r(KEY,VALUE,SESSION,TRANSACTION)` or `w(...)`, got {}", quote(line));
            return Err(Error::at(number, message));
        };
        let is_aborted = read.transaction == -1;
        let id = (read.session, read.transaction);
        let place = if is_aborted { found.len() } else { *places.entry(id).or_insert(found.len()) };
        if place == found.len() {
            let kind = if is_aborted { Kind::Fail } else { Kind::Ok };
            found.push(Transaction { session: read.session, line: number, kind, accesses: Vec::new() });
        }
        found[place].accesses.push(read.access);
    }
    for transaction in found {
        transactions::push(&mut events, transaction.session, transaction.kind, &transaction.accesses)?;
        events.end_line(transaction.line);
        if transaction.kind == Kind::Fail {
            events.notes.add_some(Correction::Aborted, Some(transaction.line), 1);
        }
    }
    transactions::into_history(events)
}
