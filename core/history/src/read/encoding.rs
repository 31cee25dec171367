//! Detection of a file's encoding from its first bytes. Supports UTF-8, UTF-16 as written by Windows programs (with or
//! without a byte order mark), and classic Mac OS line endings.

use crate::error::{Error, Result};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Encoding {
    /// UTF-8 or binary data, which needs no conversion.
    Bytes,
    /// UTF-8 with lines separated only by carriage returns.
    Returns,
    Utf16 {
        is_big_endian: bool,
    },
}

impl Encoding {
    pub fn of(beginning: &[u8]) -> Encoding {
        let is_text = |byte: u8| byte.is_ascii_graphic() || byte.is_ascii_whitespace();
        match beginning {
            [0xff, 0xfe, ..] => Encoding::Utf16 { is_big_endian: false },
            [0xfe, 0xff, ..] => Encoding::Utf16 { is_big_endian: true },
            [one, 0, other, 0, ..] if is_text(*one) && is_text(*other) => Encoding::Utf16 { is_big_endian: false },
            [0, one, 0, other, ..] if is_text(*one) && is_text(*other) => Encoding::Utf16 { is_big_endian: true },
            _ if beginning.contains(&b'\r') && !beginning.contains(&b'\n') && !beginning.contains(&0) => {
                Encoding::Returns
            }
            _ => Encoding::Bytes,
        }
    }

    /// Appends `bytes` to `out` as UTF-8 and returns the number of bytes consumed. An incomplete character at the end
    /// of `bytes` is not consumed.
    pub fn decode(self, bytes: &[u8], out: &mut Vec<u8>) -> Result<usize> {
        let Encoding::Utf16 { is_big_endian } = self else {
            out.extend(bytes.iter().map(|&byte| if byte == b'\r' && self == Encoding::Returns { b'\n' } else { byte }));
            return Ok(bytes.len());
        };
        let unit = |&pair: &[u8; 2]| {
            if is_big_endian { u16::from_be_bytes(pair) } else { u16::from_le_bytes(pair) }
        };
        let mut taken = 0;
        for letter in char::decode_utf16(bytes.as_chunks::<2>().0.iter().map(unit)) {
            match letter {
                Ok(letter) => {
                    out.extend_from_slice(letter.encode_utf8(&mut [0; 4]).as_bytes());
                    taken += 2 * letter.len_utf16();
                }
                Err(_) if taken + 4 > bytes.len() => break,
                Err(_) => {
                    return Err(Error::malformed("the file is damaged: it contains an incomplete UTF-16 sequence"));
                }
            }
        }
        Ok(taken)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn characters_may_be_cut_anywhere() {
        let text = "{\"a\": \"é😀\"}\r\n";
        for is_big_endian in [false, true] {
            let bytes = |unit: u16| if is_big_endian { unit.to_be_bytes() } else { unit.to_le_bytes() };
            let file: Vec<u8> = text.encode_utf16().flat_map(bytes).collect();
            let encoding = Encoding::of(&file);
            assert_eq!(encoding, Encoding::Utf16 { is_big_endian });
            for cut in 0..file.len() {
                let mut out = Vec::new();
                let taken = encoding.decode(&file[..cut], &mut out).unwrap_or_else(|error| panic!("{error}"));
                assert!(cut - taken < 4);
                assert_eq!(encoding.decode(&file[taken..], &mut out).ok(), Some(file.len() - taken));
                assert_eq!(String::from_utf8_lossy(&out), text);
            }
        }
    }
}
