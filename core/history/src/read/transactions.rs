//! Code shared by the readers for the formats of weak-isolation checkers. These formats hold sessions of transactions
//! that read and write registers, and have no timestamps.
//!
//! These formats define no order between sessions. Each session therefore becomes a process, and the history is marked
//! as ordered only within each process.
//!
//! The formats give every key the implicit initial value 0. A read of 0 therefore becomes a read of null, unless some
//! transaction writes 0 to that key.

use std::collections::HashSet;

use super::events::Events;
use super::json::push_decimal;
use crate::columns::Text;
use crate::error::Result;
use crate::history::History;
use crate::json::{inside, items, push_int, push_string};
use crate::kind::Kind;
use crate::note::Correction;

/// A single read or write. The value is `None` for a read that found no value.
#[derive(Clone, Copy)]
pub struct Access<T> {
    pub is_write: bool,
    pub key: T,
    pub value: Option<T>,
}

/// A key or value that can be written as JSON.
pub trait Word: Copy {
    fn push(self, out: &mut Vec<u8>);
}

impl Word for i64 {
    fn push(self, out: &mut Vec<u8>) {
        push_int(out, self);
    }
}

/// Writes text as a JSON number if the text is a valid number, and as a JSON string otherwise.
impl Word for &str {
    fn push(self, out: &mut Vec<u8>) {
        let digits = self.strip_prefix('-').filter(|digits| *digits != "0").unwrap_or(self);
        let is_number = digits.bytes().all(|byte| byte.is_ascii_digit()) && (digits == "0" || !digits.starts_with('0'));
        if is_number && !digits.is_empty() {
            out.extend_from_slice(self.as_bytes());
        } else if !self.contains(['.', 'e', 'E']) || !push_decimal(self.as_bytes(), out) {
            push_string(out, self);
        }
    }
}

#[derive(Clone, Copy)]
pub struct Json<'a>(pub &'a str);

impl Word for Json<'_> {
    fn push(self, out: &mut Vec<u8>) {
        out.extend_from_slice(self.0.as_bytes());
    }
}

/// Appends a transaction's invocation and a completion of type `kind`. An empty transaction is omitted.
pub fn push<T: Word>(events: &mut Events, session: i64, kind: Kind, accesses: &[Access<T>]) -> Result<()> {
    if accesses.is_empty() {
        return Ok(());
    }
    let columns = &mut events.columns;
    for kind in [Kind::Invoke, kind] {
        let out = columns.value.open();
        for (place, access) in accesses.iter().enumerate() {
            out.extend_from_slice(if place == 0 { b"[" } else { b"," });
            out.extend_from_slice(if access.is_write { b"[\"w\"," } else { b"[\"r\"," });
            access.key.push(out);
            out.push(b',');
            match access.value.filter(|_| access.is_write || kind == Kind::Ok) {
                Some(value) => value.push(out),
                None => out.extend_from_slice(b"null"),
            }
            out.push(b']');
        }
        out.push(b']');
        columns.value.commit(true)?;
        columns.f.push(Some("txn"))?;
        for column in [&mut columns.key, &mut columns.node, &mut columns.error] {
            column.push(None)?;
        }
        columns.time.push(0);
        columns.process.push(session);
        columns.kind.push(kind as u8);
    }
    Ok(())
}

/// Builds the history from the transactions that `push` appended.
pub fn into_history(mut events: Events) -> Result<History> {
    events.lacks_order = true;
    read_nothing_for_zero(&mut events)?;
    events.into_history()
}

fn read_nothing_for_zero(events: &mut Events) -> Result<()> {
    let columns = &events.columns;
    let mut is_zero_written = HashSet::new();
    let mut zeros = 0;
    for row in 0..columns.len() {
        for (f, key, value) in accesses(columns.value.get(row)) {
            match f {
                b"\"w\"" if value == b"0" => drop(is_zero_written.insert(key)),
                b"\"r\"" => zeros += usize::from(value == b"0"),
                _ => {}
            }
        }
    }
    if zeros == 0 {
        return Ok(());
    }
    let mut values = Text::new("value");
    let mut corrected = 0;
    for row in 0..columns.len() {
        let out = values.open();
        for (place, (f, key, value)) in accesses(columns.value.get(row)).enumerate() {
            let is_initial = f == b"\"r\"" && value == b"0" && !is_zero_written.contains(key);
            corrected += usize::from(is_initial);
            out.extend_from_slice(if place == 0 { b"[[" } else { b",[" });
            for part in [f, b",", key, b",", if is_initial { b"null" } else { value }, b"]"] {
                out.extend_from_slice(part);
            }
        }
        out.push(b']');
        values.commit(true)?;
    }
    events.columns.value = values;
    if corrected > 0 {
        events.notes.add_some(Correction::Initial, None, corrected);
    }
    Ok(())
}

/// Splits the JSON of a transaction into its reads and writes. Yields the function, key and value of each read or
/// write.
fn accesses(value: Option<&[u8]>) -> impl Iterator<Item = (&[u8], &[u8], &[u8])> {
    items(inside(value.unwrap_or_default())).filter_map(|access| {
        let mut parts = items(inside(access));
        Some((parts.next()?, parts.next()?, parts.next()?))
    })
}
