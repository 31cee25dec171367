//! Validation of JSON, and conversion to canonical form while the JSON is copied into a column.

use super::cursor::{Cursor, Step, Stop};
use crate::json::{DEPTH_MAX, Members, push_float};
use crate::note::Correction;

/// Writes the canonical form of a complete JSON document, or returns an error message.
pub fn push_canonical(text: &str, out: &mut Vec<u8>) -> Result<(), String> {
    let mut cursor = Cursor::new(text.as_bytes());
    skip_blank(&mut cursor);
    let wrong = |stop| match stop {
        Stop::Short => "the text ends unexpectedly".to_owned(),
        Stop::Bad(_, message) => message,
    };
    if matches!(cursor.peek(), Ok(b'-' | b'0'..=b'9')) {
        let number = text.trim_ascii().as_bytes();
        return if push_number_text(number, out) { Ok(()) } else { cursor.expected("a number").map_err(wrong) };
    }
    push_value(&mut cursor, out, DEPTH_MAX).map_err(wrong)?;
    skip_blank(&mut cursor);
    if cursor.at < text.len() {
        return cursor.expected("nothing after the value").map_err(wrong);
    }
    Ok(())
}

pub fn skip_blank(cursor: &mut Cursor<'_>) {
    while matches!(cursor.text.get(cursor.at), Some(b' ' | b'\t' | b'\r' | b'\n')) {
        cursor.at += 1;
    }
}

/// Writes the JSON value at the cursor in canonical form. A number must be followed by a delimiter, because the number
/// could otherwise continue in the next chunk of the file.
pub fn push_value(cursor: &mut Cursor<'_>, out: &mut Vec<u8>, depth_left: usize) -> Step<()> {
    match cursor.peek()? {
        b'0'..=b'9' => push_number(cursor, out),
        b'-' if cursor.text.get(cursor.at + 1) != Some(&b'I') => push_number(cursor, out),
        b'"' => push_string(cursor, out),
        b'[' => push_items(cursor, out, depth_left),
        b'{' => push_members(cursor, out, depth_left),
        b'n' => push_word(cursor, out, b"null"),
        b't' => push_word(cursor, out, b"true"),
        b'f' => push_word(cursor, out, b"false"),
        b'N' => push_no_number(cursor, out, b"NaN", b"\"NaN\""),
        b'I' => push_no_number(cursor, out, b"Infinity", b"\"Inf\""),
        b'-' => push_no_number(cursor, out, b"-Infinity", b"\"-Inf\""),
        _ => cursor.expected("a JSON value"),
    }
}

fn push_word(cursor: &mut Cursor<'_>, out: &mut Vec<u8>, word: &[u8]) -> Step<()> {
    for (place, &letter) in word.iter().enumerate() {
        match cursor.text.get(cursor.at + place) {
            None => return Err(Stop::Short),
            Some(&byte) if byte != letter => return cursor.expected("a JSON value"),
            Some(_) => {}
        }
    }
    cursor.at += word.len();
    out.extend_from_slice(word);
    Ok(())
}

/// Writes a nonstandard number, such as `NaN`, as a string. The EDN reader produces the same string for that number.
#[cold]
fn push_no_number(cursor: &mut Cursor<'_>, out: &mut Vec<u8>, word: &[u8], text: &[u8]) -> Step<()> {
    let start = out.len();
    push_word(cursor, out, word)?;
    out.truncate(start);
    out.extend_from_slice(text);
    cursor.correct(Correction::NotANumber);
    Ok(())
}

pub fn push_string(cursor: &mut Cursor<'_>, out: &mut Vec<u8>) -> Step<()> {
    if cursor.peek()? != b'"' {
        return cursor.expected("a string");
    }
    cursor.push_quoted(out, escape, false)
}

fn escape(cursor: &mut Cursor<'_>) -> Step<u16> {
    let byte = cursor.peek()?;
    let letter = match byte {
        b'"' | b'\\' | b'/' => byte,
        b'n' => b'\n',
        b't' => b'\t',
        b'r' => b'\r',
        b'b' => 0x08,
        b'f' => 0x0c,
        b'u' => {
            cursor.at += 1;
            return cursor.hex_unit();
        }
        _ => return cursor.expected("a JSON escape after \\"),
    };
    cursor.at += 1;
    Ok(u16::from(letter))
}

fn push_items(cursor: &mut Cursor<'_>, out: &mut Vec<u8>, depth_left: usize) -> Step<()> {
    let depth_left = deeper(cursor, depth_left)?;
    cursor.at += 1;
    out.push(b'[');
    let mut first = true;
    while another(cursor, first, b']')? {
        if !first {
            out.push(b',');
        }
        first = false;
        push_value(cursor, out, depth_left)?;
    }
    out.push(b']');
    Ok(())
}

fn push_members(cursor: &mut Cursor<'_>, out: &mut Vec<u8>, depth_left: usize) -> Step<()> {
    let depth_left = deeper(cursor, depth_left)?;
    cursor.at += 1;
    let mut members = Members::begin(out);
    let mut first = true;
    while another(cursor, first, b'}')? {
        first = false;
        members.next(out);
        let name = out.len();
        push_string(cursor, out)?;
        members.named(out, name);
        skip_colon(cursor)?;
        push_value(cursor, out, depth_left)?;
    }
    members.end(out);
    Ok(())
}

fn deeper(cursor: &Cursor<'_>, depth_left: usize) -> Step<usize> {
    depth_left
        .checked_sub(1)
        .map_or_else(|| cursor.bad(cursor.at, format!("a value nested deeper than {DEPTH_MAX}")), Ok)
}

/// Advances to the next item and returns true, or consumes the closing bracket and returns false.
pub fn another(cursor: &mut Cursor<'_>, first: bool, bracket: u8) -> Step<bool> {
    let end = cursor.at;
    skip_blank(cursor);
    let mut byte = cursor.peek()?;
    if !first && byte == b',' {
        cursor.at += 1;
        skip_blank(cursor);
        // A trailing comma is allowed.
        byte = cursor.peek()?;
    } else if !first && byte != bracket {
        return expected_behind(cursor, end, &format!("`,` or `{}`", char::from(bracket)));
    }
    cursor.at += usize::from(byte == bracket);
    Ok(byte != bracket)
}

pub fn skip_colon(cursor: &mut Cursor<'_>) -> Step<()> {
    let end = cursor.at;
    skip_blank(cursor);
    if cursor.peek()? != b':' {
        return expected_behind(cursor, end, "`:`");
    }
    cursor.at += 1;
    skip_blank(cursor);
    Ok(())
}

/// Returns a parse error saying that `what` was expected.
///
/// The error normally points to the cursor. If the previous token ended on an earlier line, at `end`, the error points
/// there instead.
#[cold]
fn expected_behind<T>(cursor: &mut Cursor<'_>, end: usize, what: &str) -> Step<T> {
    if cursor.text[end..cursor.at].contains(&b'\n') {
        cursor.at = end;
    }
    cursor.expected(what)
}

fn push_number(cursor: &mut Cursor<'_>, out: &mut Vec<u8>) -> Step<()> {
    let start = cursor.at;
    while matches!(cursor.peek()?, b'0'..=b'9' | b'-' | b'+' | b'.' | b'e' | b'E') {
        cursor.at += 1;
    }
    let before = out.len();
    if push_number_text(&cursor.text[start..cursor.at], out) {
        return cursor.expanded(start, out.len() - before);
    }
    cursor.at = start;
    cursor.expected("a number")
}

/// Writes a number in canonical form. Returns false and writes nothing if `text` is invalid or overflows a float.
fn push_number_text(text: &[u8], out: &mut Vec<u8>) -> bool {
    let unsigned = text.strip_prefix(b"-").unwrap_or(text);
    let whole = unsigned.iter().take_while(|byte| byte.is_ascii_digit()).count();
    if whole == 0 || (whole > 1 && unsigned[0] == b'0') {
        return false;
    }
    if whole == unsigned.len() {
        out.extend_from_slice(if unsigned == b"0" { unsigned } else { text });
        return true;
    }
    is_fraction_and_exponent(&unsigned[whole..]) && push_decimal(text, out)
}

/// Writes the canonical form of a number that has a decimal point or an exponent. A whole number such as `5.00` is
/// written exactly. Any other number is rounded to the nearest float. Returns false and writes nothing if `text` is
/// invalid.
pub fn push_decimal(text: &[u8], out: &mut Vec<u8>) -> bool {
    let mut halves = text.splitn(2, |&byte| byte == b'.');
    if let (Some(whole), Some(fraction)) = (halves.next(), halves.next()) {
        let digits = whole.strip_prefix(b"-").or(whole.strip_prefix(b"+")).unwrap_or(whole);
        let is_plain = !digits.is_empty() && digits[0] != b'0' && digits.iter().all(u8::is_ascii_digit);
        if is_plain && fraction.iter().all(|&byte| byte == b'0') {
            out.extend_from_slice(whole.strip_prefix(b"+").unwrap_or(whole));
            return true;
        }
    }
    let is_decimal = |byte: &u8| byte.is_ascii_digit() || b"+-.eE".contains(byte);
    text.iter().all(is_decimal)
        && std::str::from_utf8(text)
            .ok()
            .and_then(|text| text.parse().ok())
            .is_some_and(|number| push_float(out, number))
}

fn is_fraction_and_exponent(text: &[u8]) -> bool {
    let digits = |text: &[u8]| text.iter().take_while(|byte| byte.is_ascii_digit()).count();
    let rest = match text.strip_prefix(b".") {
        None => text,
        Some(fraction) => match digits(fraction) {
            0 => return false,
            length => &fraction[length..],
        },
    };
    match rest {
        [] => true,
        [b'e' | b'E', b'+' | b'-', power @ ..] | [b'e' | b'E', power @ ..] => {
            !power.is_empty() && digits(power) == power.len()
        }
        _ => false,
    }
}
