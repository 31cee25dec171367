//! Writes histories as CSV.

use crate::history::History;
use crate::json::{push_char_escape, push_int};

pub const HEADER: &[u8] = b"index,time,process,type,f,key,value,node,error\n";

pub fn push_row(history: &History, row: usize, out: &mut Vec<u8>) {
    push_int(out, history.index(row) as i64);
    out.push(b',');
    push_int(out, history.time(row));
    out.push(b',');
    push_int(out, history.process(row));
    out.push(b',');
    out.extend_from_slice(history.kind(row).name().as_bytes());
    out.push(b',');
    push_field(out, Some(history.f(row)));
    for field in [history.key(row), history.value(row), history.node(row), history.error(row)] {
        out.push(b',');
        push_field(out, field);
    }
    out.push(b'\n');
}

/// Writes a CSV field, escaped for spreadsheets and CI logs.
///
/// An absent value becomes an empty field, and an empty string becomes `""`. A formula is prefixed with an apostrophe.
/// Control characters are escaped as in JSON. A line feed is escaped only before `::`, because a CI runner would
/// interpret the next line as a command.
fn push_field(out: &mut Vec<u8>, field: Option<&str>) {
    let Some(text) = field else { return };
    let is_quoted = text.is_empty() || text.contains([',', '"', '\n']);
    out.extend(is_quoted.then_some(b'"'));
    out.extend(is_formula(text).then_some(b'\''));
    for (at, byte) in text.bytes().enumerate() {
        match byte {
            b'"' => out.extend_from_slice(b"\"\""),
            b'\n'
                if !text[at + 1..]
                    .trim_start_matches(|letter: char| letter.is_whitespace() && letter != '\n')
                    .starts_with("::") =>
            {
                out.push(byte)
            }
            0..0x20 => push_char_escape(out, byte),
            _ => out.push(byte),
        }
    }
    out.extend(is_quoted.then_some(b'"'));
}

/// Returns whether a spreadsheet might evaluate `text` as a formula. The test ignores leading spaces and accepts
/// full-width signs, as some spreadsheets do.
fn is_formula(text: &str) -> bool {
    let is_number = || text.starts_with('-') && text.parse::<f64>().is_ok() && !text.contains(['n', 'N']);
    text.trim_start().starts_with(['=', '+', '-', '@', '＝', '＋', '－', '＠']) && !is_number()
}
