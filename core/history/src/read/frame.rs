//! Skipping of the brackets, Markdown code fences and comments that may surround the events in a text file.

use super::cursor::{Cursor, Step, Stop};
use crate::note::Correction;

/// The parser's progress through the optional brackets around a file's list of events.
#[derive(Clone, Copy, PartialEq)]
pub enum Frame {
    Unknown,
    Absent,
    /// An open vector, list or array, with its expected closing bracket.
    Open(u8),
    Closed,
}

impl Frame {
    /// Consumes the next event, or a bracket around the list of events. Calls `push_event` to parse an event. Returns
    /// the start position of the event or bracket, or `None` at the end of the input.
    pub fn step(
        &mut self,
        cursor: &mut Cursor<'_>,
        push_event: impl FnOnce(&mut Cursor<'_>) -> Step<()>,
    ) -> Step<Option<usize>> {
        let begin = cursor.at;
        let Ok(byte) = cursor.peek() else { return Ok(None) };
        if *self == Frame::Unknown {
            *self = match byte {
                b'[' => Frame::Open(b']'),
                b'(' => Frame::Open(b')'),
                _ => Frame::Absent,
            };
            if *self != Frame::Absent {
                cursor.at += 1;
                return Ok(Some(begin));
            }
        }
        match *self {
            Frame::Closed => return cursor.expected("the end of the file after the last bracket"),
            Frame::Open(bracket) if byte == bracket => {
                *self = Frame::Closed;
                cursor.at += 1;
            }
            _ => push_event(cursor)?,
        }
        Ok(Some(begin))
    }

    pub fn is_open(self) -> bool {
        matches!(self, Frame::Open(_))
    }
}

/// Skips a Markdown code fence or a comment line, and returns whether a line was skipped. `marks` lists the prefixes
/// that start a comment. `ended` is true if the file has no more text after the text in `cursor`.
pub fn skip_line(cursor: &mut Cursor<'_>, marks: &[&str], ended: bool) -> Step<bool> {
    const FENCE: &str = "```";
    let rest = &cursor.text[cursor.at..];
    let is_one = |mark: &&str| rest.starts_with(mark.as_bytes());
    if !matches!(rest.first(), Some(b'`' | b'/' | b'#')) || !marks.iter().chain([&FENCE]).any(is_one) {
        return Ok(false);
    }
    let length = match rest.iter().position(|&byte| byte == b'\n') {
        Some(length) => length,
        None if ended => rest.len(),
        None => return Err(Stop::Short),
    };
    cursor.at += length;
    cursor.correct(Correction::PassedOver);
    Ok(true)
}
