//! Conversion of Fressian, a binary encoding of Clojure values, to canonical JSON.
//!
//! The first byte of a value encodes the value's type and often its length. Frequent values, such as keywords and tags,
//! are cached on first use and then referenced by number.
//!
//! A tag names an extension type. Jepsen uses tags for operations, sets, block references and a few other types. If a
//! tag is unknown, the reader drops the tag and keeps the fields. Values that JSON cannot represent are converted as in
//! the EDN reader, so Fressian and EDN yield the same history.

use std::rc::Rc;

use super::json::push_decimal;
use crate::json::{
    DEPTH_MAX, Members, inside, items, name_of, push_float, push_int, push_string, push_unit_escape, sort_set,
};
use crate::limits::{EVENT_BYTES_MAX, WHOLE_BYTES_MAX, exceeded};

/// A decoding error, with its byte offset and message.
pub struct Wrong(pub usize, pub String);

type Done<T = ()> = Result<T, Wrong>;

/// A decoder for a sequence of Fressian values.
pub struct Reader<'a> {
    bytes: &'a [u8],
    at: usize,
    /// The cached values as JSON, indexed by reference number.
    repeated: Vec<Box<[u8]>>,
    /// The cached tags with their field counts, indexed by reference number.
    tags: Vec<(Rc<str>, i64)>,
    /// The number of bytes that the decoder may still copy from its cache. Cached values can nest, so without this
    /// limit a small block could expand to any size.
    copies_left: usize,
}

const END_OF_LIST: u8 = 0xfd;

impl<'a> Reader<'a> {
    pub fn new(bytes: &'a [u8]) -> Reader<'a> {
        let copies_left = bytes.len().saturating_mul(32).clamp(EVENT_BYTES_MAX, WHOLE_BYTES_MAX / 2);
        Reader { bytes, at: 0, repeated: Vec::new(), tags: Vec::new(), copies_left }
    }

    pub fn is_at_end(&self) -> bool {
        self.at >= self.bytes.len()
    }

    pub fn push(&mut self, out: &mut Vec<u8>) -> Done {
        self.value(out, DEPTH_MAX)
    }

    fn wrong<T>(&self, message: impl Into<String>) -> Done<T> {
        Err(Wrong(self.at, message.into()))
    }

    fn take(&mut self, length: i64) -> Done<&'a [u8]> {
        let end = usize::try_from(length).ok().and_then(|length| self.at.checked_add(length));
        let Some(taken) = end.and_then(|end| self.bytes.get(self.at..end)) else {
            return self.wrong("the data ends in the middle of a value");
        };
        self.at += taken.len();
        Ok(taken)
    }

    /// Reads `length` bytes and appends them to `bytes`. Long strings and byte arrays are stored in several such
    /// chunks.
    fn chunk(&mut self, length: i64, bytes: &mut Vec<u8>) -> Done {
        let chunk = self.take(length)?;
        if bytes.len() + chunk.len() > EVENT_BYTES_MAX {
            return self.wrong(exceeded("a value", EVENT_BYTES_MAX));
        }
        bytes.extend_from_slice(chunk);
        Ok(())
    }

    fn copying(&mut self, bytes: usize) -> Done {
        let Some(left) = self.copies_left.checked_sub(bytes) else {
            return self.wrong("cached values expand to more text than is allowed for a file of this size");
        };
        self.copies_left = left;
        Ok(())
    }

    /// Reads an arbitrary-precision integer and returns its decimal digits. The conversion takes quadratic time.
    fn big_integer(&mut self) -> Done<String> {
        const BYTES_MAX: usize = 1024;
        let bytes = self.bytes_of_value()?;
        if bytes.len() > BYTES_MAX {
            return self.wrong(format!("an integer of more than {BYTES_MAX} bytes"));
        }
        Ok(decimal(&bytes))
    }

    fn byte(&mut self) -> Done<u8> {
        Ok(self.take(1)?[0])
    }

    /// Reads a big-endian unsigned integer of `bytes` bytes.
    fn raw(&mut self, bytes: i64) -> Done<i64> {
        Ok(self.take(bytes)?.iter().fold(0, |number, &byte| number << 8 | i64::from(byte)))
    }

    /// Reads the integer whose first byte is `code`, or returns `None` if `code` does not start an integer. Small
    /// integers are partly or entirely packed into `code`.
    fn integer(&mut self, code: u8) -> Done<Option<i64>> {
        let (zero, more) = match code {
            0x00..=0x3f => return Ok(Some(i64::from(code))),
            0xff => return Ok(Some(-1)),
            0x40..=0x5f => (0x50, 1),
            0x60..=0x6f => (0x68, 2),
            0x70..=0x73 => (0x72, 3),
            0x74..=0x77 => (0x76, 4),
            0x78..=0x7b => (0x7a, 5),
            0x7c..=0x7f => (0x7e, 6),
            0xf8 => return self.raw(8).map(Some),
            _ => return Ok(None),
        };
        Ok(Some((i64::from(code) - zero) << (8 * more) | self.raw(more)?))
    }

    fn count(&mut self) -> Done<i64> {
        let code = self.byte()?;
        match self.integer(code)? {
            Some(count) if count >= 0 => Ok(count),
            _ => self.wrong("expected a count"),
        }
    }

    fn value(&mut self, out: &mut Vec<u8>, depth_left: usize) -> Done {
        let Some(depth_left) = depth_left.checked_sub(1) else {
            return self.wrong(format!("a value nested deeper than {DEPTH_MAX}"));
        };
        let code = self.byte()?;
        if let Some(number) = self.integer(code)? {
            push_int(out, number);
            return Ok(());
        }
        match code {
            0x80..=0x9f => self.repeat(out, usize::from(code - 0x80))?,
            0xcc => {
                let place = self.count()? as usize;
                self.repeat(out, place)?;
            }
            0xcd => {
                let (place, start) = (self.repeated.len(), out.len());
                self.repeated.push(Box::default());
                self.value(out, depth_left)?;
                self.copying(out.len() - start)?;
                // The value may have reset the cache.
                if let Some(entry) = self.repeated.get_mut(place) {
                    *entry = out[start..].into();
                }
            }
            0xa0..=0xaf => self.tagged(out, usize::from(code - 0xa0), depth_left)?,
            0xf0 => {
                let place = self.count()? as usize;
                self.tagged(out, place, depth_left)?;
            }
            0xef => {
                let tag = self.text(depth_left)?;
                let parts = self.count()?;
                self.tags.push((tag.into(), parts));
                self.tagged(out, self.tags.len() - 1, depth_left)?;
            }
            0xb0..=0xb5 => {
                let count = self.count()?;
                self.list(out, Some(count), depth_left)?;
            }
            0xc0 => self.map(out, depth_left)?,
            0xc1 => self.set(out, depth_left)?,
            0xc4 | 0xc5 | 0xc8 => self.value(out, depth_left)?,
            0xc3 => {
                let bytes = self.bytes_of_value()?;
                push_string(out, &bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>());
            }
            0xc6 => out.extend_from_slice(self.big_integer()?.as_bytes()),
            0xc7 => self.big_decimal(out)?,
            0xc9 | 0xca => self.name(out, depth_left)?,
            0xd0..=0xd9 => {
                self.at -= 1;
                let bytes = self.bytes_of_value()?;
                push_string(out, &bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>());
            }
            0xda..=0xe3 => self.string(out, code)?,
            0xe4..=0xeb => self.list(out, Some(i64::from(code - 0xe4)), depth_left)?,
            0xec => {
                let count = self.count()?;
                self.list(out, Some(count), depth_left)?;
            }
            0xed | 0xee => self.list(out, None, depth_left)?,
            0xf5 => out.extend_from_slice(b"true"),
            0xf6 => out.extend_from_slice(b"false"),
            0xf7 => out.extend_from_slice(b"null"),
            0xf9 => {
                let bits = self.raw(4)? as u32;
                push_number(out, f64::from(f32::from_bits(bits)));
            }
            0xfa => {
                let bits = self.raw(8)? as u64;
                push_number(out, f64::from_bits(bits));
            }
            0xfb => out.push(b'0'),
            0xfc => out.push(b'1'),
            0xfe => {
                self.repeated.clear();
                self.tags.clear();
                self.value(out, depth_left)?;
            }
            _ => {
                self.at -= 1;
                return self.wrong(format!("expected a Fressian value, got the byte 0x{code:02x}"));
            }
        }
        Ok(())
    }

    fn repeat(&mut self, out: &mut Vec<u8>, place: usize) -> Done {
        self.copying(self.repeated.get(place).map_or(0, |value| value.len()))?;
        match self.repeated.get(place) {
            Some(value) if !value.is_empty() => out.extend_from_slice(value),
            _ => return self.wrong(format!("value {place} is referenced but is not in the cache")),
        }
        Ok(())
    }

    /// Decodes `count` values and writes them as a JSON array. If `count` is `None`, decodes values up to the
    /// end-of-list marker.
    fn list(&mut self, out: &mut Vec<u8>, count: Option<i64>, depth_left: usize) -> Done {
        out.push(b'[');
        let mut place = 0;
        while count.is_none_or(|count| place < count) {
            if count.is_none() && self.bytes.get(self.at) == Some(&END_OF_LIST) {
                self.at += 1;
                break;
            }
            if place > 0 {
                out.push(b',');
            }
            place += 1;
            self.value(out, depth_left)?;
        }
        out.push(b']');
        Ok(())
    }

    /// Writes a map, which is encoded as a list of alternating keys and values.
    fn map(&mut self, out: &mut Vec<u8>, depth_left: usize) -> Done {
        let mut list = Vec::new();
        self.value(&mut list, depth_left)?;
        let mut parts = items(inside(&list));
        let mut members = Members::begin(out);
        while let (Some(name), Some(value)) = (parts.next(), parts.next()) {
            members.next(out);
            let start = out.len();
            if name.starts_with(b"\"") {
                out.extend_from_slice(name);
            } else {
                self.copying(name.len())?;
                push_string(out, &String::from_utf8_lossy(name));
            }
            members.named(out, start);
            out.extend_from_slice(value);
        }
        members.end(out);
        Ok(())
    }

    /// Writes a set as a sorted JSON array. The input holds a list of the elements, or nil for an empty set.
    fn set(&mut self, out: &mut Vec<u8>, depth_left: usize) -> Done {
        let start = out.len();
        self.value(out, depth_left)?;
        if out[start..] == *b"null" {
            out.truncate(start);
            out.extend_from_slice(b"[]");
            return Ok(());
        }
        if out.get(start) != Some(&b'[') {
            return self.wrong("expected the list of a set's elements");
        }
        out.pop();
        sort_set(out, start + 1);
        out.push(b']');
        Ok(())
    }

    fn tagged(&mut self, out: &mut Vec<u8>, place: usize, depth_left: usize) -> Done {
        let Some((tag, parts)) = self.tags.get(place).cloned() else {
            return self.wrong(format!("tag {place} is referenced but is not in the cache"));
        };
        match &*tag {
            "jepsen.history.Op" => self.operation(out, depth_left),
            "persistent-hash-set" | "persistent-sorted-set" => self.set(out, depth_left),
            "key" | "sym" => self.name(out, depth_left),
            "block-ref" => {
                out.extend_from_slice(b"{\"block-ref\":");
                self.value(out, depth_left)?;
                out.push(b'}');
                Ok(())
            }
            "char" => {
                let letter = u32::try_from(self.count()?).ok().and_then(char::from_u32).unwrap_or('\u{fffd}');
                push_string(out, letter.encode_utf8(&mut [0; 4]));
                Ok(())
            }
            "ratio" => {
                let mut ratio = Vec::new();
                self.value(&mut ratio, depth_left)?;
                ratio.push(b'/');
                self.value(&mut ratio, depth_left)?;
                self.copying(ratio.len())?;
                push_string(out, &String::from_utf8_lossy(&ratio));
                Ok(())
            }
            // The record's class adds no information to the map that follows it.
            "record" => {
                self.value(&mut Vec::new(), depth_left)?;
                self.value(out, depth_left)
            }
            _ if parts == 1 => self.value(out, depth_left),
            _ => self.list(out, Some(parts), depth_left),
        }
    }

    /// Writes a Jepsen operation as a JSON object. The input holds the standard fields, followed by a map of extra
    /// fields. If the map repeats a standard field, the map's entry is ignored, as in Jepsen.
    fn operation(&mut self, out: &mut Vec<u8>, depth_left: usize) -> Done {
        const FIELDS: [&str; 6] = ["index", "time", "type", "process", "f", "value"];
        for (place, name) in FIELDS.iter().enumerate() {
            out.push(if place == 0 { b'{' } else { b',' });
            push_string(out, name);
            out.push(b':');
            self.value(out, depth_left)?;
        }
        let mut others = Vec::new();
        self.value(&mut others, depth_left)?;
        let members = items(if others.starts_with(b"{") { inside(&others) } else { &[] });
        for member in members.filter(|member| !FIELDS.iter().any(|name| name.as_bytes() == name_of(member))) {
            out.push(b',');
            out.extend_from_slice(member);
        }
        out.push(b'}');
        Ok(())
    }

    /// Writes a keyword or symbol as a JSON string. The input holds the namespace (or nil), followed by the name.
    fn name(&mut self, out: &mut Vec<u8>, depth_left: usize) -> Done {
        let space = self.text(depth_left)?;
        let name = self.text(depth_left)?;
        let name = if space.is_empty() { name } else { format!("{space}/{name}") };
        push_string(out, &name);
        Ok(())
    }

    /// Reads a string value. Nil yields an empty string.
    fn text(&mut self, depth_left: usize) -> Done<String> {
        let mut json = Vec::new();
        self.value(&mut json, depth_left)?;
        match super::unquoted(&json) {
            Some(text) if json.starts_with(b"\"") => Ok(text),
            _ if json == b"null" => Ok(String::new()),
            _ => self.wrong("expected a string"),
        }
    }

    /// Writes a string, which may be split into several chunks.
    fn string(&mut self, out: &mut Vec<u8>, mut code: u8) -> Done {
        let mut bytes = Vec::new();
        loop {
            let length = match code {
                0xda..=0xe1 => i64::from(code - 0xda),
                0xe2 | 0xe3 => self.count()?,
                _ => return self.wrong("expected the rest of a string"),
            };
            self.chunk(length, &mut bytes)?;
            if code != 0xe2 {
                break;
            }
            code = self.byte()?;
        }
        match std::str::from_utf8(&bytes) {
            Ok(text) => push_string(out, text),
            Err(_) => push_halves(out, &bytes),
        }
        Ok(())
    }

    /// Reads a byte array, which may be split into several chunks.
    fn bytes_of_value(&mut self) -> Done<Vec<u8>> {
        let mut bytes = Vec::new();
        loop {
            let code = self.byte()?;
            let length = match code {
                0xd0..=0xd7 => i64::from(code - 0xd0),
                0xd8 | 0xd9 => self.count()?,
                _ => return self.wrong("expected bytes"),
            };
            self.chunk(length, &mut bytes)?;
            if code != 0xd8 {
                return Ok(bytes);
            }
        }
    }

    /// Writes a decimal number as JSON. The input holds two integers: the digits, and then the number of decimal
    /// places.
    fn big_decimal(&mut self, out: &mut Vec<u8>) -> Done {
        const SCALE_MAX: i64 = 400;
        let digits = self.big_integer()?;
        let code = self.byte()?;
        let Some(scale) = self.integer(code)?.filter(|scale| scale.abs() <= SCALE_MAX) else {
            return self.wrong("expected the scale of a decimal number");
        };
        if !push_decimal(format!("{digits}e{}", -scale).as_bytes(), out) {
            return self.wrong("a decimal number that is too large");
        }
        Ok(())
    }
}

fn push_number(out: &mut Vec<u8>, number: f64) {
    if !push_float(out, number) {
        push_string(out, if number.is_nan() { "NaN" } else { ["-Inf", "Inf"][usize::from(number > 0.0)] });
    }
}

/// Converts text from Java's modified UTF-8 to a JSON string. Java encodes a character above U+FFFF as two surrogates
/// of three bytes each.
#[cold]
fn push_halves(out: &mut Vec<u8>, bytes: &[u8]) {
    let mut units = Vec::with_capacity(bytes.len());
    let mut rest = bytes.iter().map(|&byte| u16::from(byte));
    while let Some(byte) = rest.next() {
        let mut low = || rest.next().unwrap_or_default() & 0x3f;
        units.push(match byte {
            0x00..=0x7f => byte,
            0x80..=0xdf => (byte & 0x1f) << 6 | low(),
            _ => (byte & 0x0f) << 12 | low() << 6 | low(),
        });
    }
    out.push(b'"');
    for letter in char::decode_utf16(units) {
        match letter {
            Ok(letter) => crate::json::push_escaped(out, letter.encode_utf8(&mut [0; 4]).as_bytes()),
            Err(half) => push_unit_escape(out, half.unpaired_surrogate()),
        }
    }
    out.push(b'"');
}

/// Returns the decimal digits of a big-endian two's complement integer.
fn decimal(bytes: &[u8]) -> String {
    const BILLION: u64 = 1_000_000_000;
    let is_negative = bytes.first().is_some_and(|byte| byte >> 7 == 1);
    // The digits are in base 10^9, least significant first. To negate a number, invert its bits and add one.
    let mut places: Vec<u64> = vec![u64::from(is_negative)];
    let mut magnitude: Vec<u64> = vec![0];
    for &byte in bytes {
        let mut carry = u64::from(if is_negative { !byte } else { byte });
        for place in &mut magnitude {
            let sum = *place * 256 + carry;
            (*place, carry) = (sum % BILLION, sum / BILLION);
        }
        if carry > 0 {
            magnitude.push(carry);
        }
    }
    let mut carry = places.pop().unwrap_or_default();
    for place in &mut magnitude {
        let sum = *place + carry;
        (*place, carry) = (sum % BILLION, sum / BILLION);
        places.push(*place);
    }
    if carry > 0 {
        places.push(carry);
    }
    let highest = places.pop().unwrap_or_default();
    let sign = if is_negative { "-" } else { "" };
    let rest: String = places.iter().rev().map(|place| format!("{place:09}")).collect();
    format!("{sign}{highest}{rest}")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn json(bytes: &[u8]) -> Option<String> {
        let mut out = Vec::new();
        Reader::new(bytes).push(&mut out).ok()?;
        String::from_utf8(out).ok()
    }

    #[test]
    fn numbers() {
        for (bytes, expected) in [
            (&[0x07][..], "7"),
            (&[0xff], "-1"),
            (&[0x50, 0x40], "64"),
            (&[0x4f, 0xfe], "-2"),
            (&[0x68, 0x10, 0x00], "4096"),
            (&[0x72, 0x08, 0x00, 0x00], "524288"),
            (&[0xf8, 0x80, 0, 0, 0, 0, 0, 0, 0], "-9223372036854775808"),
            (&[0xfa, 0x3f, 0xf8, 0, 0, 0, 0, 0, 0], "1.5"),
            (&[0xc6, 0xd9, 0x09, 1, 0, 0, 0, 0, 0, 0, 0, 0], "18446744073709551616"),
            (&[0xc6, 0xd1, 0xff], "-1"),
            (&[0xc6, 0xd2, 0xff, 0x00], "-256"),
            (&[0xc7, 0xd1, 15, 0x01], "1.5"),
        ] {
            assert_eq!(json(bytes).as_deref(), Some(expected), "{bytes:x?}");
        }
    }

    #[test]
    fn small_input_cannot_exhaust_memory_or_time() {
        // Each value is cached, and is a list that contains the previous value twice.
        let mut doubling = vec![0xed, 0xcd, 0x01];
        (0..60).for_each(|place| doubling.extend([0xcd, 0xe6, 0xcc, place, 0xcc, place]));
        doubling.push(END_OF_LIST);
        let huge_integer = [&[0xc6, 0xd9, 0x68, 0x10, 0x00][..], &[1; 4096]].concat();
        for refused in [&doubling[..], &huge_integer, &[0xc1, 0x01]] {
            assert_eq!(json(refused), None);
        }
        assert_eq!(json(&[0xcd, 0xfe, 0x01]).as_deref(), Some("1"), "a reset of the cache within a cached value");
    }

    #[test]
    fn texts_and_collections() {
        for (bytes, expected) in [
            (&[0xdc, b'h', b'i'][..], "\"hi\""),
            (&[0xe3, 0x06, 0xed, 0xa0, 0xbd, 0xed, 0xb8, 0x80], "\"😀\""),
            (&[0xe6, 0x01, 0xf7], "[1,null]"),
            (&[0xed, 0x01, 0x02, 0xfd], "[1,2]"),
            (&[0xc1, 0xe7, 0x03, 0x01, 0x03], "[1,3]"),
            (&[0xc0, 0xe8, 0xca, 0xf7, 0xdb, b'b', 0x01, 0xca, 0xf7, 0xdb, b'a', 0x02], "{\"a\":2,\"b\":1}"),
            (&[0xe6, 0xcd, 0xdb, b'x', 0x80], "[\"x\",\"x\"]"),
            (&[0xef, 0xde, b'a', b't', b'o', b'm', 0x01, 0x05], "5"),
        ] {
            assert_eq!(json(bytes).as_deref(), Some(expected), "{bytes:x?}");
        }
        for broken in [&[][..], &[0xe6, 0x01], &[0x80], &[0xa0], &[0xd9, 0xf8, 0x7f, 255, 255, 255, 255, 255, 255, 255]]
        {
            assert_eq!(json(broken), None, "{broken:x?}");
        }
    }
}
