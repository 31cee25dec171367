//! Reader for Jepsen's human-readable event lines. A line has the form `PROCESS :type :f value error`. The fields are
//! EDN values, separated by tabs or spaces.
//!
//! `history.txt` consists only of such lines. In `jepsen.log` and in console output, each event is preceded by the
//! logger's name. Some Jepsen versions also print a level, a date and a thread. Lines from other loggers are skipped.
//! The continuation lines of a multi-line error are skipped in both files.
//!
//! An error that is not valid EDN is stored as text. For a failed or indeterminate operation, early Jepsen tests print
//! a keyword such as `:timed-out` in place of the value. That keyword is stored as the error.
//!
//! If the last line has no newline, the line may be truncated and still look valid. Such a line is accepted only if its
//! value is `nil` or ends with a bracket or quote.

use std::io::Read;

use super::cursor::{Cursor, Step, Stop};
use super::edn_value::{push_value, skip_blank};
use super::events::{Draft, Events, Field};
use super::source::Source;
use crate::error::{Error, Result};
use crate::history::History;
use crate::json::{DEPTH_MAX, push_string};
use crate::kind::Kind;
use crate::note::Correction;

/// The names of the loggers that print events, newest first.
const LOGGERS: [&[u8]; 2] = [b"jepsen.print", b"jepsen.util"];

/// Returns whether the text looks like a Jepsen log. The text qualifies if it mentions one of `LOGGERS`. It also
/// qualifies if its first line starts with `INFO` or names any Jepsen logger.
pub fn is_log(text: &[u8]) -> bool {
    let line = text.split(|&byte| byte == b'\n').next().unwrap_or_default();
    line.starts_with(b"INFO") || find(line, b" jepsen.").is_some() || behind_logger(text).is_some()
}

/// Returns true if the first non-empty line is in the format of `history.txt`.
pub fn is_history(text: &[u8]) -> bool {
    let line = text.split(|&byte| byte == b'\n').map(<[u8]>::trim_ascii).find(|line| !line.is_empty());
    line.is_some_and(is_event)
}

fn find(text: &[u8], wanted: &[u8]) -> Option<usize> {
    memchr::memmem::find(text, wanted)
}

/// Returns whether the line begins like an event, with a process and then a keyword such as `:invoke`.
fn is_event(line: &[u8]) -> bool {
    let mut words = line.split(u8::is_ascii_whitespace).filter(|word| !word.is_empty());
    let is_process = |word: &[u8]| matches!(word, [b':' | b'-' | b'0'..=b'9', ..]);
    words.next().is_some_and(is_process) && words.next().is_some_and(|word| word.starts_with(b":"))
}

fn behind_logger(text: &[u8]) -> Option<&[u8]> {
    LOGGERS.iter().find_map(|logger| find(text, logger).map(|at| &text[at + logger.len()..]))
}

/// Returns the message of a log line, without any leading colon, dash or bracketed time. Returns `None` if the line
/// does not come from one of `LOGGERS`.
fn logged(line: &[u8]) -> Option<&[u8]> {
    let text = behind_logger(line)?;
    let text = text.strip_prefix(b":").unwrap_or(text).trim_ascii_start();
    let text = text.strip_prefix(b"- ").unwrap_or(text).trim_ascii_start();
    let bracket = text.strip_prefix(b"[").and_then(|inside| find(inside, b"]"));
    Some(bracket.map_or(text, |end| text[end + 2..].trim_ascii_start()))
}

/// Reads a history from `jepsen.log` or console output. Lines that are not events are skipped.
pub fn read_log<R: Read>(source: Source<R>) -> Result<History> {
    let history = read(source, |line, _| Ok(logged(line).filter(|text| is_event(text))))?;
    if history.is_empty() {
        let expected = "expected `jepsen.util - PROCESS :type :f value`, optionally with a date and a thread";
        return Err(Error::malformed(format!("the log contains no events; {expected}")));
    }
    Ok(history)
}

/// Reads a history from `history.txt`. Each line is either an event or a continuation of the previous event's error.
pub fn read_history<R: Read>(source: Source<R>) -> Result<History> {
    read(source, |line, has_error| {
        let is_passed = [&b"```"[..], b"#", b"//"].iter().any(|mark| line.starts_with(mark));
        match is_event(line) {
            true => Ok(Some(line)),
            false if is_passed || has_error || line.trim_ascii().is_empty() => Ok(None),
            false => Err("PROCESS :type :f value"),
        }
    })
}

/// Reads a history line by line, calling `event` for each line.
///
/// The callback also receives a flag that is true if the previous event had an error. The callback returns the event's
/// text, or `None` to skip the line. For an invalid line, the callback returns an error that describes the expected
/// input.
fn read<R: Read>(
    mut source: Source<R>,
    event: impl Fn(&[u8], bool) -> std::result::Result<Option<&[u8]>, &'static str>,
) -> Result<History> {
    let mut events = Events::new();
    events.read_all(&mut source, |events, cursor, ended| {
        let begin = cursor.at;
        let rest = &cursor.text[begin..];
        if rest.is_empty() {
            return Ok(None);
        }
        let newline = rest.iter().position(|&byte| byte == b'\n');
        let length = newline.or(ended.then_some(rest.len())).ok_or(Stop::Short)?;
        let line = &rest[..length];
        let has_error = events.columns.error.last().is_some();
        let found = event(line, has_error);
        let may_be_cut = match found {
            Err(_) => events.columns.len() > 0,
            Ok(text) => text.is_some_and(|text| !is_whole(text)),
        };
        if newline.is_none() && may_be_cut {
            events.truncated = true;
            cursor.correct(Correction::CutLine);
        } else {
            match found {
                Err(expected) => return cursor.expected(expected),
                Ok(Some(text)) => push_text(events, cursor, begin + length - text.len(), text)?,
                Ok(None) => {}
            }
        }
        cursor.at = begin + length + usize::from(newline.is_some());
        Ok(Some(begin))
    })?;
    events.into_history()
}

fn push_text(events: &mut Events, cursor: &mut Cursor<'_>, start: usize, text: &[u8]) -> Step<()> {
    // The parser requires a delimiter after each part of an event, so append a space.
    let mut text = text.trim_ascii_end().to_vec();
    text.push(b'\n');
    let mut line = Cursor::new(&text);
    let done = push_event(events, &mut line);
    cursor.corrections = line.corrections;
    done.or_else(|stop| match stop {
        Stop::Short => cursor.bad(start, "expected the rest of an event, got the end of its line"),
        Stop::Bad(place, message) => cursor.bad(start + place, message),
    })
}

/// Returns whether an event is certainly complete, even though its line has no final newline.
///
/// Two conditions must hold. First, the type must be `:invoke` or `:ok`. Other types can end with an error field, which
/// may have been cut off. Second, the value must be `nil`, or must end with a closing bracket or quote.
fn is_whole(event: &[u8]) -> bool {
    let event = event.trim_ascii_end();
    let mut words = event.split(u8::is_ascii_whitespace).filter(|word| !word.is_empty());
    let has_no_error = matches!(words.nth(1), Some(b":invoke" | b":ok"));
    let count = |marks: &[u8]| event.iter().filter(|byte| marks.contains(byte)).count();
    let is_closed = count(b"[({") == count(b"])}") && count(b"\"") % 2 == 0;
    let ends = [&b" nil"[..], b"\tnil", b"]", b"}", b")", b"\""];
    has_no_error && is_closed && ends.iter().any(|end| event.ends_with(end))
}

fn push_event(events: &mut Events, line: &mut Cursor<'_>) -> Step<()> {
    let mut draft = Draft::default();
    for field in [Field::Process, Field::Type, Field::F] {
        skip_blank(line)?;
        let at = line.at;
        events.scratch.clear();
        push_value(line, &mut events.scratch, DEPTH_MAX)?;
        draft.see(field);
        events.push_field(line, at, &mut draft, field)?;
    }
    skip_blank(line)?;
    let is_nemesis = draft.process == Some(-1);
    let is_answer = !matches!(draft.kind, Some(Kind::Invoke | Kind::Ok));
    if line.at < line.text.len() && !is_nemesis {
        let at = line.at;
        let is_keyword = line.peek()? == b':';
        events.scratch.clear();
        push_value(line, &mut events.scratch, DEPTH_MAX)?;
        skip_blank(line)?;
        let is_last = line.at == line.text.len();
        let field = if is_keyword && is_answer && is_last { Field::Error } else { Field::Value };
        draft.see(field);
        let value = std::mem::take(&mut events.scratch);
        events.push_json(at, field, |out| {
            out.extend_from_slice(&value);
            Ok(())
        })?;
        events.scratch = value;
    }
    if line.at < line.text.len() {
        // For a nemesis, the free text describes the fault and is not an error.
        let field = if is_nemesis { Field::Value } else { Field::Error };
        draft.see(field);
        events.push_json(line.at, field, |out| push_words(line, out))?;
    }
    events.finish(line, 0, &draft)
}

/// Parses the rest of the line as one EDN value and writes it as JSON. Text that is not valid EDN is written as a
/// string.
fn push_words(line: &mut Cursor<'_>, out: &mut Vec<u8>) -> Step<()> {
    let start = out.len();
    let mut cursor = Cursor { at: line.at, ..Cursor::new(line.text) };
    let is_value = push_value(&mut cursor, out, DEPTH_MAX).is_ok() && skip_blank(&mut cursor).is_ok();
    if !is_value || cursor.at < line.text.len() {
        out.truncate(start);
        push_string(out, &String::from_utf8_lossy(line.text[line.at..].trim_ascii()));
    }
    line.at = line.text.len();
    Ok(())
}
