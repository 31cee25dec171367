//! Reader for events that are JSON objects. The objects may be on separate lines, concatenated, or in an array.

use std::io::Read;

use super::cursor::{Cursor, Step};
use super::events::{Draft, Events, Field};
use super::frame::{Frame, skip_line};
use super::json::{another, push_string, push_value, skip_blank, skip_colon};
use super::marks::phase_of;
use super::rebalances;
use super::source::Source;
use crate::error::Result;
use crate::history::History;
use crate::json::{DEPTH_MAX, inside};

/// The comment prefixes that are accepted in JSON files.
pub const COMMENTS: [&str; 2] = ["//", "# "];

/// Reads a sequence of event objects.
pub fn read<R: Read>(source: Source<R>) -> Result<History> {
    read_events(source)?.into_history()
}

/// Reads JSON that another reader generated, without recording line numbers.
pub fn read_without_lines(text: &[u8]) -> Result<History> {
    let mut events = read_events(Source::new(text))?;
    events.forget_lines();
    events.into_history()
}

fn read_events<R: Read>(mut source: Source<R>) -> Result<Events> {
    let mut events = Events::new();
    let mut frame = Frame::Unknown;
    events.read_all(&mut source, |events, cursor, ended| next(events, cursor, ended, &mut frame))?;
    events.truncated |= frame.is_open();
    Ok(events)
}

fn next(events: &mut Events, cursor: &mut Cursor<'_>, ended: bool, frame: &mut Frame) -> Step<Option<usize>> {
    skip_blank(cursor);
    if cursor.text.get(cursor.at) == Some(&b',') {
        cursor.at += 1;
        skip_blank(cursor);
    }
    let begin = cursor.at;
    if skip_line(cursor, &COMMENTS, ended)? {
        return Ok(Some(begin));
    }
    frame.step(cursor, |cursor| {
        let begin = cursor.at;
        let draft = push_event(events, cursor)?;
        events.finish(cursor, begin, &draft)
    })
}

fn push_event(events: &mut Events, cursor: &mut Cursor<'_>) -> Step<Draft> {
    if cursor.peek()? != b'{' {
        return cursor.expected("an object with the fields of an event");
    }
    cursor.at += 1;
    let mut draft = Draft::default();
    let mut first = true;
    while another(cursor, first, b'}')? {
        first = false;
        let at = cursor.at;
        events.scratch.clear();
        push_string(cursor, &mut events.scratch)?;
        skip_colon(cursor)?;
        match Field::named(inside(&events.scratch)) {
            Some(field) if !draft.see(field) => return cursor.bad(at, "a field appears twice"),
            Some(field) => push_field(events, cursor, &mut draft, field)?,
            None if inside(&events.scratch) == rebalances::FIELD => {
                skip_value(events, cursor)?;
                events.push_rebalances(&mut draft);
            }
            None => {
                let phase = phase_of(inside(&events.scratch));
                skip_value(events, cursor)?;
                events.push_flag(&mut draft, phase);
            }
        }
    }
    Ok(draft)
}

fn skip_value(events: &mut Events, cursor: &mut Cursor<'_>) -> Step<()> {
    events.scratch.clear();
    push_value(cursor, &mut events.scratch, DEPTH_MAX)
}

fn push_field(events: &mut Events, cursor: &mut Cursor<'_>, draft: &mut Draft, field: Field) -> Step<()> {
    let at = cursor.at;
    if matches!(field, Field::Value | Field::Error) {
        return events.push_json(at, field, |out| push_value(cursor, out, DEPTH_MAX));
    }
    skip_value(events, cursor)?;
    events.push_field(cursor, at, draft, field)
}
