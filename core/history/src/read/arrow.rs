//! Reader for Arrow IPC streams. A truncated stream is read up to its last complete batch.
//!
//! Files may be corrupt, so every number in a message is checked against the size of the message's body. The reader
//! rejects compressed, dictionary-encoded and nested columns with a specific error. The recorder never writes such
//! columns.

use std::io::Read;

use super::arrow_batch::{Columns, Layout, damaged};
use super::source::Source;
use crate::arrow::message::{Message, body_bytes};
use crate::arrow::stream::{CONTINUATION, PREFIX_BYTES};
use crate::error::{Error, Result};
use crate::history::{History, Provenance};

/// Reads a history from an Arrow IPC stream. The columns may be in any order, and unknown columns are ignored. The
/// `key`, `value`, `node` and `error` columns are optional.
pub fn read<R: Read>(mut source: Source<R>) -> Result<History> {
    let mut layout: Option<Layout> = None;
    let mut columns = Columns::new();
    let truncated = loop {
        let (metadata, end) = match next_frame(&mut source, columns.len())? {
            Frame::Message { metadata, end } => (metadata, end),
            Frame::End => break false,
            Frame::CutOff => break true,
        };
        let (metadata, body) = source.unread()[PREFIX_BYTES..end].split_at(metadata);
        let message = Message::read(metadata).map_err(|_| unreadable(columns.len()))?;
        match (message, &layout) {
            (Message::Schema(schema), None) => layout = Some(Layout::of(&schema)?),
            (Message::Batch(batch), Some(layout)) => layout.append(&batch, body, &mut columns)?,
            (Message::Dictionary, Some(_)) => {}
            (_, None) => return Err(damaged(0, "the first message is not a schema")),
            (_, Some(_)) => return Err(damaged(columns.len(), "a message is not a batch")),
        }
        source.consume(end);
    };
    let Some(layout) = layout else {
        return Err(Error::malformed("the Arrow stream ends before its schema"));
    };
    let provenance =
        Provenance { truncated, timeless: layout.timeless, lacks_order: layout.lacks_order, ..Provenance::default() };
    History::from_columns(columns, provenance)
}

enum Frame {
    /// A complete message is buffered. Its metadata is `metadata` bytes long, and its body ends at offset `end`.
    Message { metadata: usize, end: usize },
    /// The end-of-stream marker. The recorder writes this marker on closing the file.
    End,
    /// The stream is truncated, because the recorder was killed or data was lost.
    CutOff,
}

/// Reads until a complete message is buffered or the stream ends.
fn next_frame<R: Read>(source: &mut Source<R>, events: usize) -> Result<Frame> {
    if !fill(source, PREFIX_BYTES)? {
        return Ok(Frame::CutOff);
    }
    let (continuation, size) = source.unread()[..PREFIX_BYTES].split_at(CONTINUATION.len());
    if continuation != CONTINUATION {
        return Err(damaged(events, "invalid start of a message"));
    }
    let size = <[u8; 4]>::try_from(size).map_or(0, u32::from_le_bytes) as usize;
    if size == 0 {
        let rest = source.unread().len() > PREFIX_BYTES || fill(source, PREFIX_BYTES + 1)?;
        return if rest { Err(damaged(events, "data after the end marker")) } else { Ok(Frame::End) };
    }
    if !fill(source, PREFIX_BYTES + size)? {
        return Ok(Frame::CutOff);
    }
    let metadata = &source.unread()[PREFIX_BYTES..PREFIX_BYTES + size];
    let body = usize::try_from(body_bytes(metadata).map_err(|_| unreadable(events))?);
    let end = body.ok().and_then(|body| body.checked_add(PREFIX_BYTES + size));
    let Some(end) = end else { return Err(damaged(events, "invalid message length")) };
    Ok(if fill(source, end)? { Frame::Message { metadata: size, end } } else { Frame::CutOff })
}

/// Reads until at least `bytes` bytes are buffered. Returns false if the file ends first.
fn fill<R: Read>(source: &mut Source<R>, bytes: usize) -> Result<bool> {
    while source.unread().len() < bytes && !source.ended() {
        source.more(bytes)?;
    }
    Ok(source.unread().len() >= bytes)
}

fn unreadable(events: usize) -> Error {
    damaged(events, "a message cannot be decoded")
}
