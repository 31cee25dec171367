//! Support for Jepsen's `independent` histories. Such a history covers many objects, and stores each event's key and
//! value together as a `[key value]` tuple.
//!
//! In a file, a tuple looks like any other two-element list, so a single operation is ambiguous. For example,
//! `[5 [1 2]]` may be a compare-and-set on key 5, or a compare-and-set from 5 to `[1 2]`.
//!
//! Values are therefore treated as tuples only if two conditions hold. First, every invocation has a two-element list.
//! Second, at least one list holds a key without a value, such as `[5 nil]`.
//!
//! Compare-and-set operations are a special case. `[2 nil]` does not meet the second condition, because it can mean
//! "from 2 to nil". The three-element form `[5 1 2]` meets both conditions, because it can only mean "on key 5, from 1
//! to 2".
use std::borrow::Cow;

use crate::History;
use crate::error::{Error, Result};
use crate::json::items;
use crate::kind::Kind;
use crate::read::unquoted;

impl History {
    /// Returns whether the values of all client invocations are `[key value]` tuples. Returns false if the values are
    /// ambiguous.
    pub fn has_tuples(&self) -> bool {
        let mut is_unambiguous = false;
        for row in (0..self.len()).filter(|&row| self.is_call(row)) {
            let Some((key, value)) = self.tuple(row) else { return false };
            if self.key(row).is_some() || is_nested(key) {
                return false;
            }
            // An owned value means that `tuple` rebuilt it from a `[key old new]` list.
            is_unambiguous |= if self.is_swap(row) { matches!(value, Cow::Owned(_)) } else { value == "null" };
        }
        is_unambiguous
    }

    /// Returns a copy of the history with each tuple split into the event's key and value.
    ///
    /// Nemesis events are unchanged. A completion without a tuple takes the key of its invocation. An invocation
    /// without a tuple is an error.
    pub fn untupled(&self) -> Result<History> {
        let mut keys: Vec<Option<Cow<'_, str>>> = Vec::with_capacity(self.len());
        for row in 0..self.len() {
            keys.push(match self.tuple(row) {
                Some((key, _)) => Some(bare(key)),
                None if self.is_call(row) => return Err(self.no_tuple(row)),
                None => self.invocation(row).and_then(|call| keys[call].clone()),
            });
        }
        self.relabelled(|row| {
            let value = match self.tuple(row) {
                Some((_, value)) => Some(value).filter(|value| value != "null"),
                None => self.value(row).map(Cow::Borrowed),
            };
            (self.f(row), keys[row].as_deref(), value)
        })
    }

    fn tuple(&self, row: usize) -> Option<(&str, Cow<'_, str>)> {
        let list = self.value(row).filter(|_| self.process(row) >= 0)?;
        let inside = list.strip_prefix('[')?.strip_suffix(']')?;
        let mut parts = items(inside.as_bytes()).filter_map(|part| std::str::from_utf8(part).ok());
        match (parts.next()?, parts.next()?, parts.next(), parts.next()) {
            (key, value, None, None) => Some((key, Cow::Borrowed(value))),
            (key, old, Some(new), None) if self.is_swap(row) => Some((key, Cow::Owned(format!("[{old},{new}]")))),
            _ => None,
        }
    }

    fn is_swap(&self, row: usize) -> bool {
        self.f(row) == "cas"
    }

    fn is_call(&self, row: usize) -> bool {
        self.kind(row) == Kind::Invoke && self.process(row) >= 0
    }

    fn no_tuple(&self, row: usize) -> Error {
        let value = self.value(row).unwrap_or("null");
        let message =
            format!("event {}: expected [key, value] because keys are stored in values, got {value}", self.index(row));
        Error::Malformed { line: self.line(row), message }
    }
}

/// Returns whether `key` is a JSON list, map or null, and therefore cannot be a key. A list or map in this position is
/// a micro-operation of a transaction.
fn is_nested(key: &str) -> bool {
    key.starts_with(['[', '{']) || key == "null"
}

/// Converts a JSON key to text. Strings lose their quotes, and other values remain JSON.
fn bare(json: &str) -> Cow<'_, str> {
    match json.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')) {
        Some(inside) if inside.contains('\\') => unquoted(json.as_bytes()).map_or(Cow::Borrowed(json), Cow::Owned),
        Some(inside) => Cow::Borrowed(inside),
        None => Cow::Borrowed(json),
    }
}
