//! Conversion of EDN to canonical JSON.
//!
//! Keywords, symbols, characters, ratios and regular expressions become strings. Lists and sets become arrays, and sets
//! are sorted. A tagged value loses its tag, and an unreadable Clojure object (`#<...>`) becomes its text. Map keys
//! become strings: a keyword becomes its name, and any other non-string key becomes its JSON text.
//!
//! `write::edn` converts JSON back to EDN. It writes map keys and micro-operation functions (such as `append`) as
//! keywords. A round trip from JSON to EDN and back preserves the value. A round trip from another tool's EDN to JSON
//! and back may change the value.

use memchr::memchr;

use super::cursor::{Cursor, Step, Stop};
use super::json::push_decimal;
use crate::json::{DEPTH_MAX, Members, push_escaped, push_string, sort_set};
use crate::note::Correction;

/// A lookup table of the bytes that end a token.
static ENDS: [bool; 256] = {
    let mut ends = [false; 256];
    let bytes = b" \t\n\r\x0b\x0c\x1c\x1d\x1e\x1f,;\"()[]{}\\";
    let mut place = 0;
    while place < bytes.len() {
        ends[bytes[place] as usize] = true;
        place += 1;
    }
    ends
};

/// Reads and returns the token at the cursor. The token may be empty. Fails with `Stop::Short` if no delimiter follows,
/// because the token could continue in the next chunk of the file.
#[inline]
pub fn token<'a>(cursor: &mut Cursor<'a>) -> Step<&'a [u8]> {
    let start = cursor.at;
    while !ENDS[usize::from(cursor.peek()?)] {
        cursor.at += 1;
    }
    Ok(&cursor.text[start..cursor.at])
}

/// Reads the keyword at the cursor and returns its name.
#[inline]
pub fn keyword<'a>(cursor: &mut Cursor<'a>) -> Step<&'a [u8]> {
    cursor.at += 1;
    token(cursor)
}

/// Skips whitespace, commas, comments and discarded values.
#[inline]
pub fn skip_blank(cursor: &mut Cursor<'_>) -> Step<()> {
    while let Some(&byte) = cursor.text.get(cursor.at) {
        match byte {
            b' ' | b'\n' | b',' | b'\t' | b'\r' | 0x0b | 0x0c | 0x1c..=0x1f => cursor.at += 1,
            b';' => skip_comment(cursor),
            b'#' if cursor.text.get(cursor.at + 1) == Some(&b'_') => {
                cursor.at += 2;
                skip_discarded(cursor)?;
            }
            _ => break,
        }
    }
    Ok(())
}

fn skip_comment(cursor: &mut Cursor<'_>) {
    let comment = &cursor.text[cursor.at..];
    let length = comment.iter().position(|&byte| byte == b'\n');
    cursor.at += length.unwrap_or(comment.len());
}

/// Skips the values that EDN's `#_` prefix discards. Prefixes accumulate, so `#_ #_ a b` discards both values. A
/// discarded value may itself contain `#_`.
#[cold]
fn skip_discarded(cursor: &mut Cursor<'_>) -> Step<()> {
    const NESTED_MAX: usize = 4;
    if cursor.discards == NESTED_MAX {
        return cursor.bad(cursor.at, format!("discarded values (#_) nested deeper than {NESTED_MAX}"));
    }
    cursor.discards += 1;
    let mut pending = 1_usize;
    let mut scratch = Vec::new();
    while pending > 0 {
        match cursor.peek()? {
            b' ' | b'\n' | b',' | b'\t' | b'\r' => cursor.at += 1,
            b';' => skip_comment(cursor),
            b'#' if cursor.text.get(cursor.at + 1) == Some(&b'_') => {
                cursor.at += 2;
                pending += 1;
            }
            _ => {
                push_value(cursor, &mut scratch, DEPTH_MAX)?;
                scratch.clear();
                pending -= 1;
            }
        }
    }
    cursor.discards -= 1;
    Ok(())
}

pub fn skip_tag(cursor: &mut Cursor<'_>) -> Step<()> {
    cursor.at += 1;
    if token(cursor)?.is_empty() {
        return cursor.expected("a tag after #");
    }
    skip_blank(cursor)
}

pub fn push_value(cursor: &mut Cursor<'_>, out: &mut Vec<u8>, depth_left: usize) -> Step<()> {
    match cursor.peek()? {
        b'0'..=b'9' => push_number(cursor, out),
        b':' => push_name(cursor, out, 1),
        b'[' => push_items(cursor, out, b']', depth_left),
        b'{' => push_members(cursor, out, depth_left),
        b'"' => cursor.push_quoted(out, escape, true),
        b'(' => push_items(cursor, out, b')', depth_left),
        b'#' => push_dispatched(cursor, out, depth_left),
        b'\\' => push_character(cursor, out),
        b'-' | b'+' if cursor.text.get(cursor.at + 1).is_some_and(u8::is_ascii_digit) => push_number(cursor, out),
        b')' | b']' | b'}' => cursor.expected("a value"),
        _ => push_symbol(cursor, out),
    }
}

fn deeper(cursor: &Cursor<'_>, depth_left: usize) -> Step<usize> {
    depth_left
        .checked_sub(1)
        .map_or_else(|| cursor.bad(cursor.at, format!("a value nested deeper than {DEPTH_MAX}")), Ok)
}

fn push_items(cursor: &mut Cursor<'_>, out: &mut Vec<u8>, bracket: u8, depth_left: usize) -> Step<()> {
    let depth_left = deeper(cursor, depth_left)?;
    cursor.at += 1;
    out.push(b'[');
    let mut first = !push_integers(cursor, out, bracket);
    loop {
        skip_blank(cursor)?;
        if cursor.peek()? == bracket {
            break;
        }
        if !first {
            out.push(b',');
        }
        first = false;
        push_value(cursor, out, depth_left)?;
    }
    cursor.at += 1;
    out.push(b']');
    Ok(())
}

/// Copies a list of integers up to the closing `bracket`, and replaces the spaces with commas. Returns false and copies
/// nothing unless the integers are separated by single spaces, as Clojure prints them. This fast path handles most of
/// the input in a history of lists.
fn push_integers(cursor: &mut Cursor<'_>, out: &mut Vec<u8>, bracket: u8) -> bool {
    let rest = &cursor.text[cursor.at..];
    if !rest.first().is_some_and(u8::is_ascii_digit) {
        return false;
    }
    let Some(end) = memchr(bracket, rest) else { return false };
    let items = &rest[..end];
    // A loop without an early exit can be vectorized.
    let is_other = |byte: u8| !byte.is_ascii_digit() & (byte != b' ');
    let begins_wrong = |((before, byte), after): ((u8, u8), u8)| {
        (before == b' ') & ((byte == b' ') | (byte == b'0') & (after != b' '))
    };
    let at = |place: usize| items.get(place..).unwrap_or_default().iter().copied();
    let is_odd = at(0).fold(false, |odd, byte| odd | is_other(byte))
        | at(0).zip(at(1)).zip(at(2)).fold(false, |odd, three| odd | begins_wrong(three));
    let is_first_odd = items[0] == b'0' && items.get(1).is_some_and(|&byte| byte != b' ');
    if is_odd || is_first_odd || items[end - 1] == b' ' {
        return false;
    }
    out.extend(items.iter().map(|&byte| if byte == b' ' { b',' } else { byte }));
    cursor.at += end;
    true
}

fn push_members(cursor: &mut Cursor<'_>, out: &mut Vec<u8>, depth_left: usize) -> Step<()> {
    let depth_left = deeper(cursor, depth_left)?;
    cursor.at += 1;
    let mut members = Members::begin(out);
    loop {
        skip_blank(cursor)?;
        if cursor.peek()? == b'}' {
            break;
        }
        members.next(out);
        let name = out.len();
        push_member_key(cursor, out, depth_left)?;
        members.named(out, name);
        skip_blank(cursor)?;
        if cursor.peek()? == b'}' {
            return cursor.expected("a value for the last key of a map");
        }
        push_value(cursor, out, depth_left)?;
    }
    cursor.at += 1;
    members.end(out);
    Ok(())
}

fn push_member_key(cursor: &mut Cursor<'_>, out: &mut Vec<u8>, depth_left: usize) -> Step<()> {
    let (at, start) = (cursor.at, out.len());
    push_value(cursor, out, depth_left)?;
    if out[start] != b'"' {
        cursor.expanded(at, out.len() - start)?;
        let key = out.split_off(start);
        out.push(b'"');
        push_escaped(out, &key);
        out.push(b'"');
    }
    Ok(())
}

/// Writes the form that follows `#`: a set, special number, regular expression, unreadable object or tagged value.
fn push_dispatched(cursor: &mut Cursor<'_>, out: &mut Vec<u8>, depth_left: usize) -> Step<()> {
    match cursor.text.get(cursor.at + 1) {
        None => Err(Stop::Short),
        Some(b'{') => {
            cursor.at += 1;
            let start = out.len() + 1;
            push_items(cursor, out, b'}', depth_left)?;
            out.pop();
            sort_set(out, start);
            out.push(b']');
            Ok(())
        }
        Some(b'#') => {
            if cursor.text.get(cursor.at + 2) == Some(&b'N') {
                cursor.correct(Correction::NotANumber);
            }
            push_name(cursor, out, 2)
        }
        Some(b'"') => {
            cursor.at += 1;
            cursor.push_quoted(out, pattern_escape, true)
        }
        Some(b'<') => push_unreadable(cursor, out),
        Some(b'\'') => push_name(cursor, out, 2),
        Some(_) => {
            let depth_left = deeper(cursor, depth_left)?;
            skip_tag(cursor)?;
            push_value(cursor, out, depth_left)
        }
    }
}

/// Decodes a backslash in a regular expression. The backslash is literal unless a quote or another backslash follows.
fn pattern_escape(cursor: &mut Cursor<'_>) -> Step<u16> {
    let byte = cursor.peek()?;
    let is_escaped = byte == b'"' || byte == b'\\';
    cursor.at += usize::from(is_escaped);
    Ok(u16::from(if is_escaped { byte } else { b'\\' }))
}

/// Writes a `#<Type text>` form as a string. Early versions of Clojure print objects in this form.
fn push_unreadable(cursor: &mut Cursor<'_>, out: &mut Vec<u8>) -> Step<()> {
    let start = cursor.at;
    let mut open = 0_usize;
    loop {
        match cursor.peek()? {
            b'<' => open += 1,
            b'>' => open -= 1,
            b'\n' => return cursor.bad(start, "expected `>` after `#<` on the same line"),
            _ => {}
        }
        cursor.at += 1;
        if open == 0 && cursor.at > start + 1 {
            break;
        }
    }
    push_string(out, cursor.utf8(start)?);
    Ok(())
}

/// Writes the token at the cursor as a string, without a prefix of `skip` bytes, such as a keyword's colon.
#[inline]
fn push_name(cursor: &mut Cursor<'_>, out: &mut Vec<u8>, skip: usize) -> Step<()> {
    cursor.at += skip;
    let start = cursor.at;
    let name = token(cursor)?;
    if name.is_empty() {
        return cursor.expected("a name");
    }
    if name.is_ascii() && name.iter().all(|&byte| byte >= 0x20) {
        out.push(b'"');
        out.extend_from_slice(name);
        out.push(b'"');
    } else {
        push_string(out, cursor.utf8(start)?);
    }
    Ok(())
}

fn push_symbol(cursor: &mut Cursor<'_>, out: &mut Vec<u8>) -> Step<()> {
    let start = cursor.at;
    match token(cursor)? {
        b"nil" => out.extend_from_slice(b"null"),
        word @ (b"true" | b"false") => out.extend_from_slice(word),
        _ => {
            cursor.at = start;
            push_name(cursor, out, 0)?;
        }
    }
    Ok(())
}

fn push_number(cursor: &mut Cursor<'_>, out: &mut Vec<u8>) -> Step<()> {
    let start = cursor.at;
    let text = token(cursor)?;
    let before = out.len();
    if push_number_text(text, out) {
        cursor.expanded(start, out.len() - before)
    } else {
        cursor.at = start;
        cursor.expected("a number")
    }
}

/// Writes a number in canonical form. Returns false if `text` is not a valid number.
fn push_number_text(text: &[u8], out: &mut Vec<u8>) -> bool {
    let unsigned = text.strip_prefix(b"-").or(text.strip_prefix(b"+")).unwrap_or(text);
    let digits = unsigned.strip_suffix(b"N").or(unsigned.strip_suffix(b"M")).unwrap_or(unsigned);
    if digits.iter().all(u8::is_ascii_digit) {
        if digits.is_empty() || (digits.len() > 1 && digits[0] == b'0') {
            return false;
        }
        if text[0] == b'-' && digits != b"0" {
            out.push(b'-');
        }
        out.extend_from_slice(digits);
        return true;
    }
    push_odd_number(text, unsigned, out)
}

/// Writes a ratio, a hexadecimal integer, or a number with a decimal point or an exponent.
fn push_odd_number(text: &[u8], unsigned: &[u8], out: &mut Vec<u8>) -> bool {
    let all_digits = |text: &[u8]| !text.is_empty() && text.iter().all(u8::is_ascii_digit);
    let mut parts = unsigned.split(|&byte| byte == b'/');
    if let (Some(over), Some(under), None) = (parts.next(), parts.next(), parts.next()) {
        if all_digits(over) && all_digits(under) {
            out.push(b'"');
            out.extend_from_slice(text);
            out.push(b'"');
            return true;
        }
        return false;
    }
    if let [b'0', b'x' | b'X', hex @ ..] = unsigned {
        let number = std::str::from_utf8(hex).ok().and_then(|hex| u64::from_str_radix(hex, 16).ok());
        return number.is_some_and(|number| {
            let sign = if text[0] == b'-' && number > 0 { "-" } else { "" };
            out.extend_from_slice(format!("{sign}{number}").as_bytes());
            true
        });
    }
    push_decimal(text.strip_suffix(b"M").unwrap_or(text), out)
}

/// Writes a character literal, such as `\a`, `\newline` or `\u00e9`, as a string.
fn push_character(cursor: &mut Cursor<'_>, out: &mut Vec<u8>) -> Step<()> {
    let start = cursor.at + 1;
    // The first byte belongs to the character even if it is a delimiter.
    cursor.at += 2;
    token(cursor)?;
    let text = cursor.utf8(start)?;
    let mut letters = text.chars();
    match (letters.next(), letters.as_str()) {
        (Some(_), "") => push_string(out, text),
        (Some('u'), digits) if digits.len() == 4 => {
            let code = u32::from_str_radix(digits, 16).ok().and_then(char::from_u32);
            let Some(letter) = code else {
                return cursor.bad(start, "expected a character after \\u");
            };
            push_string(out, letter.encode_utf8(&mut [0; 4]));
        }
        _ => match text {
            "newline" => push_string(out, "\n"),
            "return" => push_string(out, "\r"),
            "space" => push_string(out, " "),
            "tab" => push_string(out, "\t"),
            "backspace" => push_string(out, "\u{8}"),
            "formfeed" => push_string(out, "\u{c}"),
            _ => return cursor.bad(start, "expected a character after \\"),
        },
    }
    Ok(())
}

fn escape(cursor: &mut Cursor<'_>) -> Step<u16> {
    let byte = cursor.peek()?;
    if (b'0'..=b'7').contains(&byte) {
        return octal(cursor);
    }
    let letter = match byte {
        b't' => b'\t',
        b'r' => b'\r',
        b'n' => b'\n',
        b'b' => 0x08,
        b'f' => 0x0c,
        b'"' | b'\\' => byte,
        b'u' => {
            cursor.at += 1;
            return cursor.hex_unit();
        }
        _ => return cursor.expected("an EDN escape after \\"),
    };
    cursor.at += 1;
    Ok(u16::from(letter))
}

/// Decodes a Clojure octal escape of up to three digits.
fn octal(cursor: &mut Cursor<'_>) -> Step<u16> {
    let start = cursor.at;
    let mut unit = 0;
    while cursor.at < start + 3 && (b'0'..=b'7').contains(&cursor.peek()?) {
        unit = unit << 3 | u16::from(cursor.peek()? - b'0');
        cursor.at += 1;
    }
    if unit > 0o377 {
        return cursor.bad(start, "an octal escape above \\377");
    }
    Ok(unit)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn json(edn: &str) -> Option<String> {
        let mut out = Vec::new();
        push_value(&mut Cursor::new(edn.as_bytes()), &mut out, DEPTH_MAX).ok()?;
        String::from_utf8(out).ok()
    }

    #[test]
    fn lists_of_integers_are_read_as_their_items_are() {
        let items = ["0", "7", "10", "00", "01", "-1", "1N", "1.5", "1/2", "x", ":k", "[1 2]", "(3)", "", " ", ","];
        let one = |item: &str| {
            if item.trim_matches([' ', ',']).is_empty() { Some(None) } else { json(&format!("{item} ")).map(Some) }
        };
        for a in items {
            for b in items {
                for c in items {
                    let read: Option<Vec<Option<String>>> = [a, b, c].into_iter().map(one).collect();
                    let expected =
                        read.map(|read| format!("[{}]", read.into_iter().flatten().collect::<Vec<_>>().join(",")));
                    assert_eq!(json(&format!("[{a} {b} {c}]")), expected, "[{a} {b} {c}]");
                    assert_eq!(json(&format!("({a} {b} {c})")), expected, "({a} {b} {c})");
                }
            }
        }
        assert_eq!(json("[1 2"), None);
    }
}
