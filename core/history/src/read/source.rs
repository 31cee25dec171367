//! Chunked reading of a file, with line counting.

use std::io::Read;

use super::encoding::Encoding;
use crate::error::{Error, Result};
use crate::limits::{EVENT_BYTES_MAX, WHOLE_BYTES_MAX, exceeded};

/// The number of bytes requested in one read.
const PIECE_BYTES: usize = 1 << 20;

/// A reader that reads a file in chunks, buffers the unconsumed input, and tracks the current line number.
pub struct Source<R> {
    reader: R,
    encoding: Encoding,
    /// The bytes of an incomplete character that have been read but not yet decoded.
    pending: Vec<u8>,
    buffer: Vec<u8>,
    start: usize,
    line: u64,
    ended: bool,
}

impl<R: Read> Source<R> {
    pub fn new(reader: R) -> Source<R> {
        let (pending, buffer) = (Vec::new(), Vec::new());
        Source { reader, encoding: Encoding::Bytes, pending, buffer, start: 0, line: 1, ended: false }
    }

    /// Reads the first chunk, detects the file's encoding, and skips any byte order mark.
    pub fn begin(&mut self) -> Result<()> {
        const MARK: &[u8] = b"\xef\xbb\xbf";
        self.more(PIECE_BYTES)?;
        self.encoding = Encoding::of(self.unread());
        if self.encoding != Encoding::Bytes {
            self.pending = std::mem::take(&mut self.buffer);
            self.decode()?;
        }
        if self.unread().starts_with(MARK) {
            self.consume(MARK.len());
        }
        Ok(())
    }

    pub fn unread(&self) -> &[u8] {
        &self.buffer[self.start..]
    }

    /// Returns the 1-based line number of the byte at offset `place` in the unread input.
    pub fn line(&self, place: usize) -> u64 {
        let unread = self.unread();
        self.line + newlines(&unread[..place.min(unread.len())])
    }

    pub fn consume(&mut self, bytes: usize) {
        self.line = self.line(bytes);
        self.start += bytes;
    }

    pub fn ended(&self) -> bool {
        self.ended
    }

    /// Reads more input when the buffer holds less than one complete event.
    pub fn more_of_event(&mut self) -> Result<()> {
        if self.unread().len() > EVENT_BYTES_MAX {
            let blank = self.unread().len() - self.unread().trim_ascii_start().len();
            return Err(Error::at(self.line(blank), exceeded("an event or line", EVENT_BYTES_MAX)));
        }
        self.more(EVENT_BYTES_MAX + 1)
    }

    /// Reads the rest of the file into memory and returns all unconsumed bytes.
    pub fn whole(&mut self) -> Result<&[u8]> {
        while !self.ended {
            if self.unread().len() >= WHOLE_BYTES_MAX {
                return Err(Error::malformed(exceeded("a file of this format", WHOLE_BYTES_MAX)));
            }
            self.more(WHOLE_BYTES_MAX)?;
        }
        Ok(self.unread())
    }

    /// Reads more input into the buffer. Each call doubles the amount of unread input, up to `enough` bytes. After each
    /// call, a parser starts again at the beginning of the incomplete event. Because of the doubling, the number of
    /// restarts is logarithmic in the size of the event.
    pub fn more(&mut self, enough: usize) -> Result<()> {
        self.buffer.drain(..self.start);
        self.start = 0;
        let wanted = PIECE_BYTES.max(self.buffer.len().min(enough.saturating_sub(self.buffer.len())));
        let is_plain = self.encoding == Encoding::Bytes;
        let into = if is_plain { &mut self.buffer } else { &mut self.pending };
        into.try_reserve_exact(wanted).map_err(|_| Error::Io(std::io::ErrorKind::OutOfMemory.into()))?;
        let got = self.reader.by_ref().take(wanted as u64).read_to_end(into)?;
        self.ended = got < wanted;
        if is_plain { Ok(()) } else { self.decode() }
    }

    fn decode(&mut self) -> Result<()> {
        let taken = self.encoding.decode(&self.pending, &mut self.buffer)?;
        self.pending.drain(..taken);
        Ok(())
    }
}

fn newlines(text: &[u8]) -> u64 {
    // A count of up to 255 newlines fits in a byte, and sums of bytes can be vectorized.
    let some = |text: &[u8]| text.iter().map(|&byte| u8::from(byte == b'\n')).sum::<u8>();
    text.chunks(255).map(|text| u64::from(some(text))).sum()
}
