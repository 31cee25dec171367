//! The role of an operation, and its sends and polls.
use super::meter::Stop;
use crate::collections::object::{Object, Op, short};
use crate::collections::scan::{self, Broken};
use crate::events::{Events, Malformed};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// Sends, and polls with the process's own consumer.
    Own,
    /// Sends, polls as a member of the group, and commits the group's offsets with its sends.
    Consume,
    /// Like `Consume`, but must have no effect, whatever its outcome.
    Abort,
    /// Repeats the request that ended an earlier operation, and completes with the steps of that operation.
    Resend,
    /// Manages a consumer, and has no steps.
    Control,
}

pub fn role<E: Events>(object: &Object<'_, E>, op: &Op) -> Result<Role, Malformed> {
    match object.f(op) {
        "send" | "poll" | "txn" => Ok(Role::Own),
        "consume" => Ok(Role::Consume),
        "abort" => Ok(Role::Abort),
        "resend" => Ok(Role::Resend),
        "assign" | "subscribe" | "crash" | "debug-topic-partitions" => Ok(Role::Control),
        _ => Err(object.unknown_f(op, "a log", "send, poll, txn, consume, abort, resend, assign, subscribe and crash")),
    }
}

/// A sent message. Keys are unquoted, because polls use them as JSON object keys, which are always strings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sent<'a> {
    pub key: &'a str,
    pub offset: Option<i64>,
    pub value: &'a str,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Polled<'a> {
    /// The position of its poll among the steps of the operation.
    pub step: usize,
    pub key: &'a str,
    pub offset: i64,
    pub value: &'a str,
}

enum Step<'a> {
    Send(Sent<'a>),
    Poll(Option<&'a str>),
}

const NEEDS: &str = "an operation on logs is a list of [\"send\", key, message], completed as [\"send\", key, [offset, \
                     message]], and of [\"poll\"], completed as [\"poll\", {key: [[offset, message], ...]}], not";

/// The value of an invocation or a completion.
#[derive(Clone, Copy)]
pub struct Steps<'a> {
    text: &'a str,
    is_answer: bool,
    row: u32,
}

impl<'a> Steps<'a> {
    pub fn asked<E: Events>(object: &Object<'a, E>, op: &Op) -> Self {
        Self { text: object.asked(op).unwrap_or("null"), is_answer: false, row: op.row }
    }

    /// Returns the steps of a successful operation, which must have some.
    pub fn answered<E: Events>(object: &Object<'a, E>, op: &Op) -> Self {
        Self { text: object.answer(op).unwrap_or("null"), is_answer: true, row: op.completion.unwrap_or(op.row) }
    }

    /// Returns the steps that a completion of any type lists. An unsuccessful one lists as much as its client knows.
    pub fn reported<E: Events>(object: &Object<'a, E>, op: &Op) -> Self {
        Self { text: object.answer(op).unwrap_or("[]"), ..Self::answered(object, op) }
    }

    pub fn each_sent(self, mut visit: impl FnMut(Sent<'a>) -> Result<(), Stop>) -> Result<(), Stop> {
        for step in self.all() {
            if let Step::Send(sent) = step? {
                visit(sent)?;
            }
        }
        Ok(())
    }

    pub fn each_polled(self, mut visit: impl FnMut(Polled<'a>) -> Result<(), Stop>) -> Result<(), Stop> {
        for (position, step) in self.all().enumerate() {
            let Step::Poll(Some(logs)) = step? else { continue };
            for member in scan::members(logs) {
                let (key, messages) = member.map_err(|_| self.wrong())?;
                for message in scan::items(messages) {
                    let Some((Some(offset), value)) = message.ok().and_then(placed) else {
                        return Err(self.wrong().into());
                    };
                    visit(Polled { step: position, key, offset, value })?;
                }
            }
        }
        Ok(())
    }

    /// Counts the polls of an invocation, or those for which a completion has a result.
    pub fn polls(self) -> usize {
        let counts = |step: &Step<'_>| matches!(step, Step::Poll(logs) if logs.is_some() || !self.is_answer);
        self.all().flatten().filter(counts).count()
    }

    fn all(self) -> impl Iterator<Item = Result<Step<'a>, Malformed>> {
        scan::items(self.text)
            .map(move |item| item.and_then(|text| step(text, self.is_answer)).map_err(|_| self.wrong()))
    }

    fn wrong(self) -> Malformed {
        Malformed::at(self.row as usize, format!("{NEEDS} {}", short(self.text)))
    }
}

fn step(text: &str, is_answer: bool) -> Result<Step<'_>, Broken> {
    let mut parts = scan::items(text);
    let mut part = || parts.next().transpose();
    match part()? {
        Some("\"poll\"") => {
            let polled = part()?.filter(|polled| *polled != "null");
            part()?.is_none().then_some(Step::Poll(polled)).ok_or(Broken)
        }
        Some("\"send\"") => {
            let (key, message) = (part()?.ok_or(Broken)?, part()?.ok_or(Broken)?);
            if part()?.is_some() {
                return Err(Broken);
            }
            let whole = (None, message);
            let (offset, value) = if is_answer { placed(message).unwrap_or(whole) } else { whole };
            Ok(Step::Send(Sent { key: scan::bare(key), offset, value }))
        }
        _ => Err(Broken),
    }
}

/// Parses `[offset, message]`. The offset is null if the client did not receive one.
fn placed(text: &str) -> Option<(Option<i64>, &str)> {
    let [offset, value] = scan::exactly(text)?;
    if offset == "null" {
        return Some((None, value));
    }
    Some((Some(offset.parse().ok()?), value))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str, is_answer: bool) -> Option<(Vec<Sent<'_>>, Vec<Polled<'_>>)> {
        let steps = Steps { text, is_answer, row: 0 };
        let (mut sends, mut polls) = (Vec::new(), Vec::new());
        let add_send = |sent| {
            sends.push(sent);
            Ok(())
        };
        steps.each_sent(add_send).ok()?;
        let add_poll = |polled| {
            polls.push(polled);
            Ok(())
        };
        steps.each_polled(add_poll).ok()?;
        Some((sends, polls))
    }

    #[test]
    fn shapes() {
        let send = |offset, value| Some((vec![Sent { key: "3", offset, value }], vec![]));
        assert_eq!(read("[[\"send\",3,7],[\"poll\"]]", false), send(None, "7"));
        assert_eq!(read("[[\"send\",\"3\",[4,7]]]", true), send(Some(4), "7"));
        assert_eq!(read("[[\"send\",3,[4,7]]]", false), send(None, "[4,7]"), "a message is anything");
        assert_eq!(read("[[\"send\",3,[null,7]]]", true), send(None, "7"));
        let polled = |offset, value| Polled { step: 0, key: "3", offset, value };
        assert_eq!(
            read("[[\"poll\",{\"3\":[[0,\"a\"],[2,[]]],\"4\":[]}],[\"poll\",null]]", true),
            Some((vec![], vec![polled(0, "\"a\""), polled(2, "[]")]))
        );
        for wrong in
            ["null", "[7]", "[[\"send\",3]]", "[[\"push\",3,4]]", "[[\"poll\",[1]]]", "[[\"poll\",{\"3\":[[1]]}]]"]
        {
            assert_eq!(read(wrong, true), None, "{wrong}");
        }
        assert_eq!(read("[[\"poll\",{\"3\":[[null,1]]}]]", true), None, "what was polled has an offset");
    }
}
