//! The cursor, error type and string parsing that the text readers share.

use crate::error::Error;
use crate::json::{push_char_escape, push_unit_escape};
use crate::limits::{EVENT_BYTES_MAX, exceeded};
use crate::note::{Correction, Corrections};

#[derive(Debug)]
pub enum Stop {
    /// The input ended unexpectedly. Either more of the file must be read, or the file is truncated.
    Short,
    /// The input is invalid at the given position.
    Bad(usize, String),
}

impl Stop {
    /// Converts the parser's failure to an `Error` with a line number. `text` must be the complete text of the file.
    pub fn within(self, text: &[u8]) -> Error {
        let line = |place: usize| text[..place].iter().filter(|&&byte| byte == b'\n').count() as u64 + 1;
        match self {
            Stop::Short => Error::at(line(text.len()), "the file ends in the middle of a value"),
            Stop::Bad(place, message) => Error::at(line(place), message),
        }
    }
}

pub type Step<T> = Result<T, Stop>;

pub struct Cursor<'a> {
    pub text: &'a [u8],
    pub at: usize,
    pub corrections: Corrections,
    /// The number of bytes by which the canonical output exceeds the input.
    pub growth: usize,
    /// The number of discarded EDN values (`#_`) that enclose the current position.
    pub discards: usize,
}

impl<'a> Cursor<'a> {
    pub fn new(text: &'a [u8]) -> Cursor<'a> {
        Cursor { text, at: 0, corrections: Corrections::default(), growth: 0, discards: 0 }
    }

    #[cold]
    pub fn correct(&mut self, correction: Correction) {
        self.corrections.add(correction);
    }

    /// Records that the input from `start` to the cursor produced `written` bytes of output. Fails if the total output
    /// exceeds the input by more than `EVENT_BYTES_MAX` bytes.
    ///
    /// Output can be much longer than input. For example, `1e300` expands to 301 digits. Also, a map that is used as a
    /// key becomes a string, and each level of such nesting doubles the number of backslashes.
    #[inline]
    pub fn expanded(&mut self, start: usize, written: usize) -> Step<()> {
        const SHORT_BYTES: usize = 20;
        if written <= SHORT_BYTES {
            return Ok(());
        }
        self.growth += written.saturating_sub(self.at - start);
        if self.growth > EVENT_BYTES_MAX {
            return self.bad(start, exceeded("the canonical form of a value", EVENT_BYTES_MAX));
        }
        Ok(())
    }

    /// Returns the current byte, or `Short` at the end of the input.
    #[inline]
    pub fn peek(&self) -> Step<u8> {
        self.text.get(self.at).copied().ok_or(Stop::Short)
    }

    /// Returns an error that quotes the input at the cursor and states what was expected.
    #[cold]
    pub fn expected<T>(&self, what: &str) -> Step<T> {
        self.bad(self.at, format!("expected {what}, got {}", quote(&self.text[self.at..])))
    }

    #[cold]
    pub fn bad<T>(&self, at: usize, message: impl Into<String>) -> Step<T> {
        Err(Stop::Bad(at, message.into()))
    }

    /// Returns the input from `start` to the cursor, validated as UTF-8.
    pub fn utf8(&self, start: usize) -> Step<&'a str> {
        let text = &self.text[start..self.at];
        std::str::from_utf8(text).or_else(|error| {
            let byte = text[error.valid_up_to()];
            let cause = "the file is in a code page or damaged; save it as UTF-8 or UTF-16";
            self.bad(start, format!("the byte 0x{byte:02x} is not UTF-8: {cause}"))
        })
    }

    /// Writes the quoted string at the cursor as canonical JSON. The `escape` callback decodes the sequence after each
    /// backslash, because JSON and EDN have different escapes.
    pub fn push_quoted(
        &mut self,
        out: &mut Vec<u8>,
        escape: impl Fn(&mut Cursor<'a>) -> Step<u16>,
        raw_controls: bool,
    ) -> Step<()> {
        out.push(b'"');
        self.at += 1;
        let mut copied = self.at;
        let mut ascii = true;
        loop {
            let byte = self.peek()?;
            if byte >= 0x80 {
                ascii = false;
            } else if byte == b'"' || byte == b'\\' || byte < 0x20 {
                if !ascii {
                    self.utf8(copied)?;
                    ascii = true;
                }
                out.extend_from_slice(&self.text[copied..self.at]);
                self.at += 1;
                match byte {
                    b'"' => break,
                    b'\\' => self.push_escape(out, &escape)?,
                    _ if raw_controls => push_char_escape(out, byte),
                    _ => {
                        self.at -= 1;
                        return self.expected("the end of a string (control characters must be escaped)");
                    }
                }
                copied = self.at;
                continue;
            }
            self.at += 1;
        }
        out.push(b'"');
        Ok(())
    }

    /// Decodes a backslash escape and writes the character to `out`. Two escapes that form a UTF-16 surrogate pair
    /// become one character. A lone surrogate stays escaped.
    fn push_escape(&mut self, out: &mut Vec<u8>, escape: &impl Fn(&mut Cursor<'a>) -> Step<u16>) -> Step<()> {
        let mut unit = escape(self)?;
        while (0xd800..0xdc00).contains(&unit) {
            if self.peek()? != b'\\' {
                break;
            }
            self.at += 1;
            let next = escape(self)?;
            if let Some(Ok(letter)) = char::decode_utf16([unit, next]).next() {
                out.extend_from_slice(letter.encode_utf8(&mut [0; 4]).as_bytes());
                return Ok(());
            }
            push_unit_escape(out, unit);
            unit = next;
        }
        match u8::try_from(unit) {
            Ok(byte) if byte < 0x20 || byte == b'"' || byte == b'\\' => push_char_escape(out, byte),
            _ => match char::from_u32(u32::from(unit)) {
                Some(letter) => out.extend_from_slice(letter.encode_utf8(&mut [0; 4]).as_bytes()),
                None => push_unit_escape(out, unit),
            },
        }
        Ok(())
    }

    /// Parses four hexadecimal digits at the cursor.
    pub fn hex_unit(&mut self) -> Step<u16> {
        let mut unit = 0;
        for _ in 0..4 {
            let Some(digit) = char::from(self.peek()?).to_digit(16) else {
                return self.expected("four hexadecimal digits");
            };
            unit = unit << 4 | digit as u16;
            self.at += 1;
        }
        Ok(unit)
    }
}

/// Quotes the beginning of `text` for an error message.
pub fn quote(text: &[u8]) -> String {
    const SHOWN_BYTES: usize = 24;
    let line = text.split(|&byte| byte == b'\n').next().unwrap_or_default().trim_ascii_end();
    if line.is_empty() {
        return if text.is_empty() { "the end of the file" } else { "the end of the line" }.to_owned();
    }
    let mut end = line.len().min(SHOWN_BYTES);
    while end > 0 && line.get(end).is_some_and(|byte| byte & 0xc0 == 0x80) {
        end -= 1;
    }
    let more = if end < line.len() { "..." } else { "" };
    let mut escaped = String::new();
    for chunk in line[..end].utf8_chunks() {
        for letter in chunk.valid().chars() {
            match u8::try_from(letter) {
                Ok(byte) if byte.is_ascii_control() => escaped.push_str(&byte.escape_ascii().to_string()),
                _ => escaped.push(letter),
            }
        }
        escaped.push_str(&chunk.invalid().escape_ascii().to_string());
    }
    format!("`{escaped}`{more}")
}
