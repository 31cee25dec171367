//! Reader for EDN histories in Jepsen's form: a sequence of maps, optionally enclosed in one vector or list. Early
//! versions of Knossos write each event as a vector, `[process type f value error]`.

use std::io::Read;

use super::cursor::{Cursor, Step, Stop};
use super::edn_value::{keyword, push_value, skip_blank, skip_tag, token};
use super::events::{Draft, Events, Field, digits};
use super::frame::{Frame, skip_line};
use super::marks::phase_of;
use super::rebalances;
use super::source::Source;
use crate::error::Result;
use crate::history::History;
use crate::json::DEPTH_MAX;
use crate::kind::Kind;

/// Reads a sequence of events, optionally enclosed in one vector or list.
pub fn read<R: Read>(mut source: Source<R>) -> Result<History> {
    let mut events = Events::new();
    let mut frame = Frame::Unknown;
    events.read_all(&mut source, |events, cursor, ended| next(events, cursor, ended, &mut frame))?;
    events.truncated |= frame.is_open();
    events.into_history()
}

fn next(events: &mut Events, cursor: &mut Cursor<'_>, ended: bool, frame: &mut Frame) -> Step<Option<usize>> {
    skip_blank(cursor)?;
    let begin = cursor.at;
    if skip_line(cursor, &[], ended)? {
        return Ok(Some(begin));
    }
    if *frame == Frame::Unknown && begins_vector_event(cursor)? {
        *frame = Frame::Absent;
    }
    frame.step(cursor, |cursor| push_event(events, cursor))
}

/// Returns whether the cursor is at a vector that holds a single event, as opposed to a list of events. A single event
/// begins with a process, written as a number or a keyword.
fn begins_vector_event(cursor: &Cursor<'_>) -> Step<bool> {
    if cursor.text.get(cursor.at) != Some(&b'[') {
        return Ok(false);
    }
    let mut inside = Cursor { at: cursor.at + 1, ..Cursor::new(cursor.text) };
    skip_blank(&mut inside)?;
    Ok(matches!(inside.peek()?, b'0'..=b'9' | b'-' | b':'))
}

/// Reads an event of the form `[process type f value error]`. The value and the error are optional.
fn push_vector(events: &mut Events, cursor: &mut Cursor<'_>) -> Step<()> {
    let begin = cursor.at;
    cursor.at += 1;
    let mut draft = Draft::default();
    for field in [Field::Process, Field::Type, Field::F, Field::Value, Field::Error] {
        skip_blank(cursor)?;
        if cursor.peek()? == b']' {
            break;
        }
        draft.see(field);
        push_field(events, cursor, &mut draft, field)?;
    }
    skip_blank(cursor)?;
    if cursor.peek()? != b']' {
        return cursor.expected("the end of an event [process type f value error]");
    }
    cursor.at += 1;
    events.finish(cursor, begin, &draft)
}

fn push_event(events: &mut Events, cursor: &mut Cursor<'_>) -> Step<()> {
    while cursor.peek()? == b'#' {
        skip_tag(cursor)?;
    }
    let begin = cursor.at;
    match cursor.peek()? {
        b'{' => {}
        b'[' if begins_vector_event(cursor)? => return push_vector(events, cursor),
        _ => return cursor.expected("a map with the fields of an event"),
    }
    cursor.at += 1;
    let mut draft = Draft::default();
    loop {
        skip_blank(cursor)?;
        match cursor.peek()? {
            b'}' => break,
            b':' => {
                let at = cursor.at;
                let name = keyword(cursor)?;
                skip_blank(cursor)?;
                match Field::named(name) {
                    Some(field) if !draft.see(field) => return cursor.bad(at, "a field appears twice"),
                    Some(field) => push_field(events, cursor, &mut draft, field)?,
                    None if name == rebalances::FIELD => {
                        skip_value(events, cursor)?;
                        events.push_rebalances(&mut draft);
                    }
                    None => {
                        skip_value(events, cursor)?;
                        events.push_flag(&mut draft, phase_of(name));
                    }
                }
            }
            _ => {
                skip_value(events, cursor)?;
                skip_blank(cursor)?;
                skip_value(events, cursor)?;
            }
        }
    }
    cursor.at += 1;
    events.finish(cursor, begin, &draft)
}

fn skip_value(events: &mut Events, cursor: &mut Cursor<'_>) -> Step<()> {
    events.scratch.clear();
    push_value(cursor, &mut events.scratch, DEPTH_MAX)
}

fn push_field(events: &mut Events, cursor: &mut Cursor<'_>, draft: &mut Draft, field: Field) -> Step<()> {
    let at = cursor.at;
    match field {
        Field::Value | Field::Error => return events.push_json(at, field, |out| push_value(cursor, out, DEPTH_MAX)),
        Field::Time => draft.time = digits(token(cursor)?),
        Field::Process => draft.process = digits(token(cursor)?),
        Field::Type if cursor.peek()? == b':' => draft.kind = Kind::from_name(keyword(cursor)?),
        Field::F if cursor.peek()? == b':' => {
            let name = keyword(cursor)?;
            if !name.is_empty() && name.iter().all(|&byte| byte.is_ascii_lowercase() || byte == b'-') {
                events.columns.f.open().extend_from_slice(name);
                return events.columns.f.commit(true).map_err(|error| Stop::Bad(at, error.to_string()));
            }
        }
        _ => {}
    }
    if draft.has_value(field) {
        return Ok(());
    }
    // The field is not in its usual form, so use the general parser.
    cursor.at = at;
    skip_value(events, cursor)?;
    events.push_field(cursor, at, draft, field)
}
