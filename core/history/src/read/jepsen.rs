//! Reader for `test.jepsen`, the binary file to which Jepsen saves a running test.
//!
//! The file begins with `JEPSEN`, a 4-byte version and the 8-byte offset of an index. All integers are big-endian. The
//! rest of the file consists of blocks, each with an 8-byte length, a 4-byte checksum, a 2-byte type, 14 unused bytes
//! and data. The index holds the number of the root block, then the number and offset of each block.
//!
//! The root block holds the test map, encoded in Fressian. The map's `:history` entry refers to another block. That
//! block holds a single value, a stream of values, or a list of chunks. A list of chunks begins with the event count.
//! It then gives the first event index and the block number of each chunk.
//!
//! Jepsen writes a chunk every 16,384 events, and writes the last chunk when the run ends. For an unfinished run,
//! `test.jepsen` therefore has fewer events than `jepsen.log`.

use std::collections::HashSet;
use std::io::Read;

use super::fressian::{Reader, Wrong};
use super::jsonl;
use super::source::Source;
use crate::error::{Error, Result};
use crate::history::History;
use crate::json::member;
use crate::limits::{WHOLE_BYTES_MAX, exceeded};

pub const MAGIC: &[u8] = b"JEPSEN";
const HEADER_BYTES: usize = 28;

/// The maximum nesting depth of blocks. A normal history has two levels.
const LEVELS_MAX: usize = 4;

pub fn read<R: Read>(mut source: Source<R>) -> Result<History> {
    let file = File::open(source.whole()?)?;
    let test = file.test()?;
    let reference = member(&test, "history").and_then(|history| member(history, "block-ref"));
    let mut events = Vec::new();
    if let Some(block) = reference.and_then(|number| number.parse().ok()) {
        file.push_events(block, &mut events, &mut HashSet::new(), LEVELS_MAX)?;
    }
    if events.is_empty() {
        return Err(Error::malformed(
            "the test has no history yet: Jepsen writes it in large chunks; read the run's jepsen.log instead",
        ));
    }
    jsonl::read_without_lines(&events)
}

/// Returns the test map as JSON, or `None` if the file is corrupt.
pub fn settings<R: Read>(mut source: Source<R>) -> Option<String> {
    File::open(source.whole().ok()?).and_then(|file| file.test()).ok()
}

struct File<'a> {
    bytes: &'a [u8],
    /// The file's index. It holds the root block's number, and then a (number, offset) pair for each block.
    index: &'a [u8],
}

fn integer(bytes: &[u8], at: usize, length: usize) -> Option<u64> {
    let bytes = bytes.get(at..at.checked_add(length)?)?;
    Some(bytes.iter().fold(0, |number, &byte| number << 8 | u64::from(byte)))
}

fn damaged(what: &str) -> Error {
    Error::malformed(format!("the file is damaged: {what}; the run's history.edn may be intact"))
}

impl<'a> File<'a> {
    fn open(bytes: &'a [u8]) -> Result<File<'a>> {
        const VERSION_MAX: u64 = 1;
        let version = integer(bytes, MAGIC.len(), 4).ok_or_else(|| damaged("it ends within its header"))?;
        if version > VERSION_MAX {
            let message =
                format!("unsupported version {version}, expected at most {VERSION_MAX}; read history.edn instead");
            return Err(Error::malformed(message));
        }
        let offset = integer(bytes, MAGIC.len() + 4, 8).ok_or_else(|| damaged("it ends within its header"))?;
        let mut file = File { bytes, index: &[] };
        file.index = file.block_at(offset)?.1;
        Ok(file)
    }

    /// Returns the type and data of the block at `offset`.
    fn block_at(&self, offset: u64) -> Result<(u64, &'a [u8])> {
        let block = usize::try_from(offset).ok().and_then(|offset| self.bytes.get(offset..));
        let block = block.filter(|_| offset > 0).ok_or_else(|| damaged("a block is out of bounds"))?;
        let length = integer(block, 0, 8).and_then(|length| usize::try_from(length).ok());
        let block = length.and_then(|length| block.get(..length)).filter(|block| block.len() >= HEADER_BYTES);
        let block = block.ok_or_else(|| damaged("a block is truncated"))?;
        let (header, data) = block.split_at(HEADER_BYTES);
        let mut unsigned = header.to_vec();
        unsigned[8..12].fill(0);
        if integer(header, 8, 4) != Some(u64::from(checksum(&[data, &unsigned]))) {
            return Err(damaged("a block's checksum does not match"));
        }
        Ok((integer(header, 12, 2).unwrap_or_default(), data))
    }

    fn block(&self, number: u64) -> Result<(u64, &'a [u8])> {
        let entry = self.index.get(4..).unwrap_or_default().as_chunks::<12>().0.iter();
        let offset = entry.filter(|entry| integer(*entry, 0, 4) == Some(number)).find_map(|entry| integer(entry, 4, 8));
        self.block_at(offset.ok_or_else(|| damaged("its index lacks a block"))?)
    }

    fn test(&self) -> Result<String> {
        let (_, data) = self.block(integer(self.index, 0, 4).unwrap_or_default())?;
        let mut test = Vec::new();
        Reader::new(data).push(&mut test).map_err(wrong)?;
        String::from_utf8(test).map_err(|error| damaged(&error.to_string()))
    }

    /// Appends the events of block `number` to `out` as JSON. The block may store its events one by one or in arrays.
    fn push_events(&self, number: u64, out: &mut Vec<u8>, seen: &mut HashSet<u64>, levels_left: usize) -> Result<()> {
        const VALUE: u64 = 2;
        const STREAM: u64 = 4;
        const PIECES: u64 = 5;
        if !seen.insert(number) {
            return Err(damaged("a block is in the history twice"));
        }
        let (kind, data) = self.block(number)?;
        match kind {
            VALUE | STREAM => {
                let mut reader = Reader::new(data);
                while !reader.is_at_end() {
                    let start = out.len();
                    reader.push(out).map_err(wrong)?;
                    match out.get(start) {
                        Some(b'[') => {
                            out[start] = b' ';
                            out.pop();
                        }
                        Some(b'{') => {}
                        _ => out.truncate(start),
                    }
                    out.push(b'\n');
                    if out.len() > WHOLE_BYTES_MAX {
                        return Err(Error::malformed(exceeded("the history as text", WHOLE_BYTES_MAX)));
                    }
                }
                Ok(())
            }
            PIECES if levels_left > 0 => {
                data.get(8..).unwrap_or_default().as_chunks::<12>().0.iter().try_for_each(|piece| {
                    self.push_events(integer(piece, 8, 4).unwrap_or_default(), out, seen, levels_left - 1)
                })
            }
            other => Err(damaged(&format!("expected a history block, got a block of type {other}"))),
        }
    }
}

fn wrong(Wrong(at, message): Wrong) -> Error {
    damaged(&format!("{message}, at byte {at} of a block"))
}

fn checksum(parts: &[&[u8]]) -> u32 {
    static TABLE: [u32; 256] = {
        let mut table = [0; 256];
        let mut byte = 0;
        while byte < 256 {
            let (mut rest, mut bit) = (byte as u32, 0);
            while bit < 8 {
                rest = if rest & 1 == 1 { rest >> 1 ^ 0xedb8_8320 } else { rest >> 1 };
                bit += 1;
            }
            table[byte] = rest;
            byte += 1;
        }
        table
    };
    let bytes = parts.iter().copied().flatten();
    !bytes.fold(u32::MAX, |rest, &byte| TABLE[((rest ^ u32::from(byte)) & 0xff) as usize] ^ rest >> 8)
}
