//! Translation of Maelstrom's operations into the operations that the checkers expect.
//!
//! A `broadcast` becomes an `add` to a set, and duplicate messages are removed from each read. If a read of a set
//! returned null, its value becomes the empty list. For a completed `echo`, Maelstrom records the whole response. The
//! translation keeps only the `echo` member of that response.

use std::borrow::Cow;

use crate::History;
use crate::error::Result;
use crate::json::{member, sort_set};
use crate::kind::Kind;

impl History {
    /// Returns the history with Maelstrom's operations translated, or `None` if nothing needs translation.
    pub fn translated(&self) -> Result<Option<History>> {
        let clients = || (0..self.len()).filter(|&row| self.process(row) >= 0);
        let is_broadcast = clients().any(|row| self.f(row) == "broadcast");
        if clients().all(|row| matches!(self.f(row), "add" | "broadcast" | "read"))
            && (is_broadcast || clients().any(|row| self.is_null_read(row)))
        {
            return self.relabelled(|row| self.as_set(row, is_broadcast)).map(Some);
        }
        if clients().all(|row| self.f(row) == "echo") && clients().any(|row| self.echoed(row).is_some()) {
            let value = |row| self.echoed(row).or(self.value(row)).filter(|value| *value != "null").map(Cow::Borrowed);
            return self.relabelled(|row| (self.f(row), self.key(row), value(row))).map(Some);
        }
        Ok(None)
    }

    fn is_null_read(&self, row: usize) -> bool {
        self.kind(row) == Kind::Ok && self.f(row) == "read" && self.value(row).is_none()
    }

    fn as_set(&self, row: usize, is_broadcast: bool) -> (&str, Option<&str>, Option<Cow<'_, str>>) {
        let value = match self.value(row) {
            Some(list) if is_broadcast && self.f(row) == "read" => Some(distinct(list)),
            None if self.is_null_read(row) => Some(Cow::Borrowed("[]")),
            value => value.map(Cow::Borrowed),
        };
        (if self.f(row) == "broadcast" { "add" } else { self.f(row) }, self.key(row), value)
    }

    /// Returns the `echo` member of the `echo_ok` response at `row`.
    ///
    /// Returns `None` if the completion has the same value as its invocation. In that case, the value is already the
    /// echoed payload, and the payload merely looks like a response.
    fn echoed(&self, row: usize) -> Option<&str> {
        let reply = self.value(row).filter(|_| self.kind(row) == Kind::Ok)?;
        let is_reply = member(reply, "type") == Some("\"echo_ok\"");
        let request = self.invocation(row).and_then(|call| self.value(call));
        member(reply, "echo").filter(|_| is_reply && request != Some(reply))
    }
}

fn distinct(list: &str) -> Cow<'_, str> {
    let Some(open) = list.strip_suffix(']') else { return list.into() };
    let mut set = open.as_bytes().to_vec();
    sort_set(&mut set, 1);
    set.push(b']');
    String::from_utf8(set).map_or(list.into(), Cow::Owned)
}
