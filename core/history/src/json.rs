//! Canonical JSON, the encoding of values and errors in the columns.
//!
//! In canonical JSON, equal values have identical text, so checkers can compare bytes. The rules are:
//!
//! - There is no whitespace.
//! - Integers of any length are plain digits (`1.0` and `1e0` become `1`). Other numbers use the shortest form that
//!   parses to the same value.
//! - Strings are UTF-8, with only the escapes that JSON requires.
//! - Object members are sorted by name, and set elements are sorted and deduplicated.
//!
//! Map keys nearly always arrive sorted, so [`Members`] tracks their order and rewrites only unsorted objects.

use std::io::Write;
use std::ops::Range;

/// The maximum nesting depth of a value. The limit keeps recursive code from overflowing the stack.
pub const DEPTH_MAX: usize = 200;

pub fn push_int(out: &mut Vec<u8>, value: i64) {
    out.extend_from_slice(itoa::Buffer::new().format(value).as_bytes());
}

/// Writes a float. Returns false and writes nothing for NaN and infinities, which JSON cannot represent.
#[must_use]
pub fn push_float(out: &mut Vec<u8>, value: f64) -> bool {
    /// The largest float that is formatted as an `i64`. Every larger float is an integer too, but might not fit in
    /// an `i64`.
    const SHORT_MAX: f64 = 9_007_199_254_740_992.0;
    if !value.is_finite() {
        return false;
    }
    if value.fract() != 0.0 {
        out.extend_from_slice(zmij::Buffer::new().format_finite(value).as_bytes());
    } else if value.abs() <= SHORT_MAX {
        push_int(out, value as i64);
    } else {
        // Writing to a `Vec` cannot fail.
        let _ = write!(out, "{value:.0}");
    }
    true
}

/// A writer that sorts the members of an object by name.
///
/// Members with duplicate names are kept, because JSON allows duplicate names. For example, an EDN map with the keys 1
/// and "1" becomes an object with two members named "1".
pub struct Members {
    start: usize,
    /// The position of the previous member's name, without its quotes.
    name: Range<usize>,
    are_sorted: bool,
}

impl Members {
    pub fn begin(out: &mut Vec<u8>) -> Members {
        let start = out.len();
        out.push(b'{');
        Members { start, name: 0..0, are_sorted: true }
    }

    pub fn next(&mut self, out: &mut Vec<u8>) {
        if out.len() > self.start + 1 {
            out.push(b',');
        }
    }

    /// Writes the colon after a member's name. The quoted name must already be in `out`, beginning at position `start`.
    pub fn named(&mut self, out: &mut Vec<u8>, start: usize) {
        let name = start + 1..out.len() - 1;
        self.are_sorted &= self.name.start == 0 || out[self.name.clone()] < out[name.clone()];
        self.name = name;
        out.push(b':');
    }

    pub fn end(self, out: &mut Vec<u8>) {
        if !self.are_sorted {
            let inside = out.split_off(self.start + 1);
            let mut members: Vec<&[u8]> = items(&inside).collect();
            members.sort_unstable_by_key(|&member| (name_of(member), member));
            push_joined(out, &members);
        }
        out.push(b'}');
    }
}

/// Sorts and deduplicates the comma-separated set elements in `out[start..]`. Shorter elements sort first, so natural
/// numbers end up in numeric order.
pub fn sort_set(out: &mut Vec<u8>, start: usize) {
    let order = |item: &[u8], other: &[u8]| (item.len(), item).cmp(&(other.len(), other));
    let inside = &out[start..];
    if items(inside).zip(items(inside).skip(1)).all(|(item, next)| order(item, next).is_lt()) {
        return;
    }
    let inside = out.split_off(start);
    let mut elements: Vec<&[u8]> = items(&inside).collect();
    elements.sort_unstable_by(|item, other| order(item, other));
    elements.dedup();
    push_joined(out, &elements);
}

fn push_joined(out: &mut Vec<u8>, items: &[&[u8]]) {
    for (place, item) in items.iter().enumerate() {
        if place > 0 {
            out.push(b',');
        }
        out.extend_from_slice(item);
    }
}

/// Returns the name of a `"name":value` member of a JSON object, without the quotes.
pub fn name_of(member: &[u8]) -> &[u8] {
    let mut is_escaped = false;
    let end = member.iter().skip(1).position(|&byte| {
        let ends = byte == b'"' && !is_escaped;
        is_escaped = byte == b'\\' && !is_escaped;
        ends
    });
    end.and_then(|end| member.get(1..=end)).unwrap_or(member)
}

/// Returns canonical JSON without its enclosing quotes or brackets.
pub fn inside(json: &[u8]) -> &[u8] {
    json.get(1..json.len().saturating_sub(1)).unwrap_or_default()
}

/// Returns the value of the named member of an object, as canonical JSON.
pub fn member<'a>(object: &'a str, name: &str) -> Option<&'a str> {
    let inside = object.strip_prefix('{')?.strip_suffix('}')?;
    let found = items(inside.as_bytes()).find(|member| name_of(member) == name.as_bytes())?;
    // Skip the name, its two quotes and the colon.
    std::str::from_utf8(found.get(name.len() + 3..)?).ok()
}

/// Splits canonical JSON at its top-level commas.
pub fn items(text: &[u8]) -> impl Iterator<Item = &[u8]> {
    let mut rest = Some(text).filter(|text| !text.is_empty());
    std::iter::from_fn(move || {
        let text = rest?;
        let end = item_end(text);
        rest = text.get(end + 1..);
        Some(&text[..end])
    })
}

/// Returns the position of the comma that ends the first item. If there is only one item, returns the text's length.
fn item_end(text: &[u8]) -> usize {
    let (mut depth, mut at) = (0_usize, 0);
    while let Some(&byte) = text.get(at) {
        match byte {
            b',' if depth == 0 => return at,
            b'[' | b'{' => depth += 1,
            b']' | b'}' => depth = depth.saturating_sub(1),
            b'"' => {
                at += 1;
                while text.get(at).is_some_and(|&byte| byte != b'"') {
                    at += if text[at] == b'\\' { 2 } else { 1 };
                }
            }
            _ => {}
        }
        at += 1;
    }
    text.len()
}

pub fn push_string(out: &mut Vec<u8>, text: &str) {
    out.push(b'"');
    push_escaped(out, text.as_bytes());
    out.push(b'"');
}

/// Writes the escaped contents of a string. Non-ASCII bytes are copied unchanged.
pub fn push_escaped(out: &mut Vec<u8>, text: &[u8]) {
    let mut copied = 0;
    for (place, &byte) in text.iter().enumerate() {
        if byte >= 0x20 && byte != b'"' && byte != b'\\' {
            continue;
        }
        out.extend_from_slice(&text[copied..place]);
        copied = place + 1;
        push_char_escape(out, byte);
    }
    out.extend_from_slice(&text[copied..]);
}

/// Writes the escape sequence for a character that JSON strings must escape.
pub fn push_char_escape(out: &mut Vec<u8>, byte: u8) {
    let short = match byte {
        b'"' | b'\\' => byte,
        b'\n' => b'n',
        b'\r' => b'r',
        b'\t' => b't',
        0x08 => b'b',
        0x0c => b'f',
        _ => return push_unit_escape(out, u16::from(byte)),
    };
    out.extend_from_slice(&[b'\\', short]);
}

/// Writes a lowercase `\uXXXX` escape. Control characters need this escape. Lone surrogates need it too, because UTF-8
/// cannot encode a surrogate.
pub fn push_unit_escape(out: &mut Vec<u8>, unit: u16) {
    const DIGITS: &[u8; 16] = b"0123456789abcdef";
    out.extend_from_slice(b"\\u");
    for shift in [12, 8, 4, 0] {
        out.push(DIGITS[usize::from(unit >> shift & 0xf)]);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(write: impl FnOnce(&mut Vec<u8>)) -> String {
        let mut out = b"before".to_vec();
        write(&mut out);
        String::from_utf8_lossy(&out[6..]).into_owned()
    }

    fn object(members: &[(&str, &str)]) -> String {
        text(|out| {
            let mut object = Members::begin(out);
            for (name, value) in members {
                object.next(out);
                let start = out.len();
                push_string(out, name);
                object.named(out, start);
                out.extend_from_slice(value.as_bytes());
            }
            object.end(out);
        })
    }

    #[test]
    fn whole_numbers_are_digits() {
        for (number, digits) in [
            (0.0, "0"),
            (-0.0, "0"),
            (1.0, "1"),
            (-7e3, "-7000"),
            (1.5, "1.5"),
            (9_223_372_036_854_775_808.0, "9223372036854775808"),
            (1e22, "10000000000000000000000"),
        ] {
            assert_eq!(text(|out| assert!(push_float(out, number))), digits);
        }
        assert_eq!(text(|out| assert!(!push_float(out, f64::NAN))), "");
    }

    #[test]
    fn members_are_in_the_order_of_their_names() {
        assert_eq!(object(&[]), "{}");
        assert_eq!(object(&[("a", "1"), ("b", "2")]), r#"{"a":1,"b":2}"#);
        assert_eq!(
            object(&[("b", "[1,{\"z\":\",\"}]"), ("a\"", "2"), ("a", "null"), ("", "3")]),
            r#"{"":3,"a":null,"a\"":2,"b":[1,{"z":","}]}"#
        );
        assert_eq!(object(&[("1", "2"), ("1", "1")]), object(&[("1", "1"), ("1", "2")]), "both stay, in one order");
    }

    #[test]
    fn sets_have_one_order_and_no_duplicates() {
        for (given, sorted) in [
            ("", ""),
            ("7", "7"),
            ("1,2,10", "1,2,10"),
            ("10,2,1,2", "1,2,10"),
            ("[2,1],\"a,b\",[2,1],null", "null,\"a,b\",[2,1]"),
        ] {
            let found = text(|out| {
                let start = out.len();
                out.extend_from_slice(given.as_bytes());
                sort_set(out, start);
            });
            assert_eq!(found, sorted, "{given}");
        }
    }
}
