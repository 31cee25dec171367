//! The recorder, which appends events directly to columns and writes them to disk in batches.
//!
//! All events also stay in memory, at about fifty bytes each. A completion needs its invocation in memory to copy `f`,
//! `key` and `node`. The checkers also need the whole history as soon as the run ends.
//!
//! The file protects against a crash. The file grows by complete batches, so if the controller is killed, the history
//! is readable up to the last batch. Each batch is encoded in memory and written with one call. If the write fails, the
//! file is truncated to the previous batch, and the rows stay pending for the next attempt.

use std::fs::File;
use std::io::{self, Seek, SeekFrom, Write};
use std::ops::Range;

use crate::arrow::stream::{write_batch, write_end, write_schema};
use crate::columns::Columns;
use crate::error::Error;
use crate::history::{EVENTS_MAX, History};
use crate::kind::Kind;
use crate::pairing::NONE;

/// The number of unwritten rows that triggers a flush. This limits the loss from a crash if the caller never flushes.
pub const PENDING_ROWS_MAX: usize = 1 << 16;

#[derive(Debug)]
pub enum RecordError {
    /// No invocation has the given index.
    NotAnInvocation(u64),
    /// The invocation with the given index has already been completed.
    AlreadyCompleted(u64),
    Closed,
    /// The file could not be written. The event is still stored in memory.
    Io(io::Error),
    /// The history exceeded its size limits.
    Full(Error),
}

impl From<Error> for RecordError {
    fn from(error: Error) -> RecordError {
        match error {
            Error::Io(error) => RecordError::Io(error),
            full => RecordError::Full(full),
        }
    }
}

/// The recorder's output file. `whole_bytes` is the number of bytes that were written successfully.
struct Sink {
    file: File,
    encoded: Vec<u8>,
    whole_bytes: u64,
}

impl Sink {
    fn create(file: File) -> Result<Sink, Error> {
        let mut sink = Sink { file, encoded: Vec::new(), whole_bytes: 0 };
        write_schema(None, &mut sink.encoded)?;
        sink.write_encoded()?;
        Ok(sink)
    }

    fn write_batch(&mut self, columns: &Columns, rows: Range<usize>) -> io::Result<()> {
        write_batch(&columns.views(), rows, &mut self.encoded)?;
        self.write_encoded()
    }

    fn finish(&mut self) -> io::Result<()> {
        write_end(&mut self.encoded)?;
        self.write_encoded()
    }

    /// Writes the encoded bytes. On failure, truncates the file to its previous length.
    fn write_encoded(&mut self) -> io::Result<()> {
        let size = self.encoded.len() as u64;
        let written = self.file.write_all(&self.encoded);
        self.encoded.clear();
        match written {
            Ok(()) => {
                self.whole_bytes += size;
                Ok(())
            }
            Err(error) => {
                // If truncation also fails, a partial batch remains, which readers treat as a truncated file.
                let _ = self.file.set_len(self.whole_bytes);
                let _ = self.file.seek(SeekFrom::Start(self.whole_bytes));
                Err(error)
            }
        }
    }
}

/// A recorder of events. The index of an event is its position in the order of recording.
pub struct Recorder {
    columns: Columns,
    partner: Vec<u32>,
    sink: Option<Sink>,
    written_rows: usize,
    next_flush_rows: usize,
    closed: bool,
}

impl Recorder {
    /// Creates a recorder that stores events in memory. If `file` is given, the recorder also writes the events to that
    /// file, which must be empty.
    pub fn new(file: Option<File>) -> Result<Recorder, Error> {
        Ok(Recorder {
            columns: Columns::new(),
            partner: Vec::new(),
            sink: file.map(Sink::create).transpose()?,
            written_rows: 0,
            next_flush_rows: PENDING_ROWS_MAX,
            closed: false,
        })
    }

    pub fn len(&self) -> usize {
        self.columns.len()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub fn is_closed(&self) -> bool {
        self.closed
    }

    /// Records an invocation or a standalone event. The `value` callback writes the event's value as canonical JSON,
    /// and returns false if there is no value. If the callback fails, nothing is recorded.
    #[allow(clippy::too_many_arguments)] // the columns of an event; a struct would be built per event for one caller
    pub fn event<E: From<RecordError>>(
        &mut self,
        time: i64,
        process: i64,
        kind: Kind,
        f: &str,
        key: Option<&str>,
        node: Option<&str>,
        value: impl FnOnce(&mut Vec<u8>) -> Result<bool, E>,
        error: impl FnOnce(&mut Vec<u8>) -> Result<bool, E>,
    ) -> Result<usize, E> {
        let row = self.ready()?;
        self.texts(row, value, error)?;
        let columns = &mut self.columns;
        let texts =
            (columns.f.push(Some(f))).and_then(|()| columns.key.push(key)).and_then(|()| columns.node.push(node));
        self.finish_row(row, texts, time, process, kind, NONE)?;
        Ok(row)
    }

    /// Records a completion, copying the process, `f` and key from its invocation.
    ///
    /// Its node is the `server` that got the request, or else the node of the invocation.
    pub fn complete<E: From<RecordError>>(
        &mut self,
        invocation: u64,
        time: i64,
        kind: Kind,
        server: Option<&str>,
        value: impl FnOnce(&mut Vec<u8>) -> Result<bool, E>,
        error: impl FnOnce(&mut Vec<u8>) -> Result<bool, E>,
    ) -> Result<usize, E> {
        let row = self.ready()?;
        let invoked = invocation as usize;
        match self.columns.kind.get(invoked) {
            Some(&kind) if kind == Kind::Invoke as u8 => {}
            _ => return Err(RecordError::NotAnInvocation(invocation).into()),
        }
        if self.partner[invoked] != NONE {
            return Err(RecordError::AlreadyCompleted(invocation).into());
        }
        self.texts(row, value, error)?;
        let columns = &mut self.columns;
        let process = columns.process[invoked];
        let texts = (columns.f.repeat(invoked))
            .and_then(|()| columns.key.repeat(invoked))
            .and_then(|()| if server.is_some() { columns.node.push(server) } else { columns.node.repeat(invoked) });
        self.finish_row(row, texts, time, process, kind, invoked as u32)?;
        Ok(row)
    }

    fn ready(&self) -> Result<usize, RecordError> {
        if self.closed {
            return Err(RecordError::Closed);
        }
        if self.len() >= EVENTS_MAX {
            return Err(Error::malformed(format!("more than {EVENTS_MAX} events")).into());
        }
        Ok(self.len())
    }

    fn texts<E: From<RecordError>>(
        &mut self,
        row: usize,
        value: impl FnOnce(&mut Vec<u8>) -> Result<bool, E>,
        error: impl FnOnce(&mut Vec<u8>) -> Result<bool, E>,
    ) -> Result<(), E> {
        let columns = &mut self.columns;
        let written = || -> Result<(), E> {
            let present = value(columns.value.open())?;
            columns.value.commit(present).map_err(RecordError::from)?;
            let present = error(columns.error.open())?;
            columns.error.commit(present).map_err(RecordError::from)?;
            Ok(())
        };
        written().inspect_err(|_| self.columns.truncate(row))
    }

    fn finish_row(
        &mut self,
        row: usize,
        texts: Result<(), Error>,
        time: i64,
        process: i64,
        kind: Kind,
        invocation: u32,
    ) -> Result<(), RecordError> {
        if let Err(error) = texts {
            self.columns.truncate(row);
            return Err(error.into());
        }
        self.columns.time.push(time);
        self.columns.process.push(process);
        self.columns.kind.push(kind as u8);
        self.partner.push(invocation);
        if invocation != NONE {
            self.partner[invocation as usize] = row as u32;
        }
        Ok(())
    }

    /// Returns whether a full batch of rows is waiting to be written, in which case the caller should flush. After a
    /// flush fails, the result stays false until another full batch has been recorded.
    pub fn wants_flush(&self) -> bool {
        self.sink.is_some() && self.len() >= self.next_flush_rows
    }

    /// Writes the pending rows to the file, without syncing the file to disk.
    pub fn flush(&mut self) -> Result<(), Error> {
        self.next_flush_rows = self.len() + PENDING_ROWS_MAX;
        let Some(sink) = &mut self.sink else { return Ok(()) };
        while self.written_rows < self.columns.len() {
            let end = self.columns.len().min(self.written_rows + PENDING_ROWS_MAX);
            sink.write_batch(&self.columns, self.written_rows..end)?;
            self.written_rows = end;
        }
        Ok(())
    }

    /// Flushes the pending rows, writes the end-of-stream marker, and stops accepting events. Closing twice has no
    /// effect. If the pending rows cannot be written, the recorder stays open so that the caller can retry.
    pub fn close(&mut self) -> Result<(), Error> {
        if self.closed {
            return Ok(());
        }
        self.flush()?;
        self.closed = true;
        Ok(self.sink.as_mut().map_or(Ok(()), Sink::finish)?)
    }

    /// Returns a history of the events from `row` onwards. The events keep their indices. An invocation and its
    /// completion stay paired if both are included. Earlier rows are not copied, so polling a growing history is cheap.
    pub fn tail(&self, row: usize) -> Result<History, Error> {
        let row = row.min(self.len());
        let within = |&partner: &u32| partner.checked_sub(row as u32).filter(|_| partner != NONE).unwrap_or(NONE);
        let partner = self.partner[row..].iter().map(within).collect();
        Ok(History::from_paired(self.columns.slice(row, self.len()), partner)?.numbered_from(row))
    }

    /// Returns the history recorded so far. A closed recorder moves its columns into the history and becomes empty.
    pub fn take_history(&mut self) -> Result<History, Error> {
        if self.closed {
            let columns = std::mem::replace(&mut self.columns, Columns::new());
            History::from_paired(columns, std::mem::take(&mut self.partner))
        } else {
            History::from_paired(self.columns.slice(0, self.len()), self.partner.clone())
        }
    }
}
