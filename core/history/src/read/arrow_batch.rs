//! Decoding of Arrow record batches. Each batch is validated, and its rows are appended to the history's columns.

use super::events::Field;
use super::json::push_canonical;
use crate::arrow::message::{Batch, Column, Schema};
use crate::arrow::{DataType, NO_ORDER, NO_TIMES, TIMES};
pub use crate::columns::Columns;
use crate::columns::Text;
use crate::error::{Error, Result};
use crate::history::EVENTS_MAX;
use crate::kind::Kind;
use crate::limits::{CELL_BYTES_MAX, exceeded};

/// The columns of a stream, in schema order.
pub struct Layout {
    /// One entry for each column of the stream. An entry holds the column's event field (`None` if the column is
    /// ignored) and the column's number of buffers.
    columns: Vec<(Option<Field>, usize)>,
    /// True if the stream has no real timestamps. See `History::has_times`.
    pub timeless: bool,
    /// True if the order between events of different processes is unknown.
    pub lacks_order: bool,
}

const REQUIRED: [Field; 4] = [Field::Time, Field::Process, Field::Type, Field::F];
const OPTIONAL: [Field; 4] = [Field::Key, Field::Value, Field::Node, Field::Error];

impl Layout {
    pub fn of(schema: &Schema<'_>) -> Result<Layout> {
        if schema.big_endian {
            return Err(Error::malformed("the Arrow stream is big-endian; expected little-endian"));
        }
        let mut columns: Vec<(Option<Field>, usize)> = Vec::new();
        for column in &schema.columns {
            let name = column.name;
            let field = Field::named(name.as_bytes());
            if field.is_some() && columns.iter().any(|(other, _)| *other == field) {
                return Err(Error::malformed(format!("the column {name:?} appears twice")));
            }
            columns.push((field, buffers(column, field)?));
        }
        for field in REQUIRED {
            if !columns.iter().any(|(other, _)| *other == Some(field)) {
                let name = field.name();
                return Err(Error::malformed(format!(
                    "no column {name:?}; expected time, process, type and f at least"
                )));
            }
        }
        let has_mark = |what| schema.metadata.contains(&(TIMES, what));
        Ok(Layout { columns, timeless: has_mark(NO_TIMES), lacks_order: has_mark(NO_ORDER) })
    }

    /// Appends the rows of `batch` to `columns`. After an error, some columns may already contain the new rows.
    pub fn append(&self, batch: &Batch, body: &[u8], columns: &mut Columns) -> Result<()> {
        let first = columns.len();
        if batch.compressed {
            return Err(Error::malformed("the Arrow stream is compressed; expected it uncompressed"));
        }
        // Each row takes at least one byte, so the file size bounds all later work.
        let rows = usize::try_from(batch.rows).ok().filter(|&rows| rows <= body.len());
        let Some(rows) = rows else { return Err(damaged(first, "a batch is truncated")) };
        if first + rows > EVENTS_MAX {
            return Err(Error::malformed(format!("more than {EVENTS_MAX} events")));
        }
        let mut part = Part { batch, body, rows, first, node: 0, buffer: 0 };
        for &(field, buffers) in &self.columns {
            part.append(field, buffers, columns)?;
        }
        for field in OPTIONAL.into_iter().filter(|&field| !self.columns.iter().any(|(other, _)| *other == Some(field)))
        {
            let column = text_column(columns, field);
            (0..rows).try_for_each(|_| column.push(None))?;
        }
        Ok(())
    }
}

/// Returns the number of buffers in a column. Fails if the column does not have the data type that `field` requires.
fn buffers(column: &Column<'_>, field: Option<Field>) -> Result<usize> {
    let wrong_type = |expected| {
        let (name, found) = (column.name, column.type_name);
        Error::malformed(format!("the column {name:?} has the wrong type ({found}); expected {expected}"))
    };
    let buffers = column.buffers.ok_or_else(|| wrong_type("no nested columns or views"))?;
    let (wanted, called) = match field {
        None => return Ok(buffers),
        Some(Field::Time | Field::Process) => (DataType::Int64, "int64"),
        Some(Field::Type) => (DataType::UInt8, "uint8"),
        Some(_) => (DataType::Utf8, "utf8, not dictionary-encoded"),
    };
    (column.data_type == Some(wanted)).then_some(buffers).ok_or_else(|| wrong_type(called))
}

fn text_column(columns: &mut Columns, field: Field) -> &mut Text {
    match field {
        Field::Key => &mut columns.key,
        Field::Value => &mut columns.value,
        Field::Node => &mut columns.node,
        Field::Error => &mut columns.error,
        _ => &mut columns.f,
    }
}

/// A record batch that is being decoded. `node` counts the columns consumed so far, and `buffer` counts the buffers.
struct Part<'a> {
    batch: &'a Batch,
    body: &'a [u8],
    rows: usize,
    first: usize,
    node: usize,
    buffer: usize,
}

impl<'a> Part<'a> {
    fn append(&mut self, field: Option<Field>, buffers: usize, columns: &mut Columns) -> Result<()> {
        let nulls = self.next_nulls()?;
        let Some(field) = field else {
            self.buffer += buffers;
            return Ok(());
        };
        if nulls > 0 && REQUIRED.contains(&field) {
            return Err(Error::malformed(format!("the column {:?} is required but contains nulls", field.name())));
        }
        let validity = self.next_buffer()?;
        if !validity.is_empty() && validity.len() < self.rows.div_ceil(8) {
            return Err(self.damaged("a batch is truncated"));
        }
        match field {
            Field::Time => self.append_ints(&mut columns.time),
            Field::Process => self.append_ints(&mut columns.process),
            Field::Type => self.append_kinds(&mut columns.kind),
            _ => self.append_texts(text_column(columns, field), field, validity),
        }
    }

    fn append_ints(&mut self, column: &mut Vec<i64>) -> Result<()> {
        let data = self.next_sized(8)?;
        column.extend(data.as_chunks().0.iter().copied().map(i64::from_le_bytes));
        Ok(())
    }

    fn append_kinds(&mut self, column: &mut Vec<u8>) -> Result<()> {
        let data = self.next_sized(1)?;
        if let Some(row) = data.iter().position(|&code| Kind::from_code(code).is_none()) {
            return Err(Error::malformed(format!(
                "event {} has type {}; expected 0 (invoke), 1 (ok), 2 (fail) or 3 (info)",
                self.first + row,
                data[row]
            )));
        }
        column.extend_from_slice(data);
        Ok(())
    }

    fn append_texts(&mut self, column: &mut Text, field: Field, validity: &[u8]) -> Result<()> {
        let offsets = self.next_buffer()?;
        let data = self.next_buffer()?;
        if self.rows == 0 {
            return Ok(());
        }
        let Some(offsets) = offsets.get(..(self.rows + 1) * 4) else {
            return Err(self.damaged("a batch is truncated"));
        };
        let text = std::str::from_utf8(data).map_err(|_| self.damaged("text that is not UTF-8"))?;
        let mut offsets = offsets.as_chunks().0.iter().map(|&bytes| u32::from_le_bytes(bytes) as usize);
        let mut start = offsets.next().unwrap_or_default();
        for (row, end) in offsets.enumerate() {
            let present = validity.get(row / 8).is_none_or(|bits| bits >> (row % 8) & 1 == 1);
            let Some(text) = text.get(start..end) else {
                return Err(self.damaged("a text offset is out of bounds"));
            };
            start = end;
            if text.len() > CELL_BYTES_MAX {
                let what = format!("the {} of event {}", field.name(), self.first + row);
                return Err(Error::malformed(exceeded(&what, CELL_BYTES_MAX)));
            }
            column.reserve(text.len())?;
            if present && matches!(field, Field::Value | Field::Error) {
                self.push_json(column, field, row, text)?;
            } else {
                column.push(present.then_some(text))?;
            }
        }
        Ok(())
    }

    /// Appends the JSON `text` to `column` in canonical form. The text is validated, because another tool may have
    /// written the file.
    fn push_json(&self, column: &mut Text, field: Field, row: usize, text: &str) -> Result<()> {
        push_canonical(text, column.open()).map_err(|wrong| {
            let event = self.first + row;
            Error::malformed(format!("the {} of event {event} is not JSON: {wrong}", field.name()))
        })?;
        column.commit_json()
    }

    fn next_nulls(&mut self) -> Result<i64> {
        let column = self.batch.columns.get(self.node);
        self.node += 1;
        match column {
            Some(&(rows, nulls)) if usize::try_from(rows) == Ok(self.rows) => Ok(nulls),
            _ => Err(self.damaged("a batch whose columns differ in length")),
        }
    }

    fn next_buffer(&mut self) -> Result<&'a [u8]> {
        let found = self.batch.buffers.get(self.buffer).and_then(|&(start, length)| {
            let start = usize::try_from(start).ok()?;
            self.body.get(start..start.checked_add(usize::try_from(length).ok()?)?)
        });
        self.buffer += 1;
        found.ok_or_else(|| self.damaged("a column's buffer is out of bounds"))
    }

    /// Returns the next buffer. Fails unless the buffer holds `item_bytes` bytes for each row.
    fn next_sized(&mut self, item_bytes: usize) -> Result<&'a [u8]> {
        let bytes = self.next_buffer()?;
        bytes.get(..self.rows * item_bytes).ok_or_else(|| self.damaged("a batch is truncated"))
    }

    fn damaged(&self, what: &str) -> Error {
        damaged(self.first, what)
    }
}

/// Returns the error for a corrupt stream, including the number of events that were read successfully.
pub fn damaged(events: usize, what: &str) -> Error {
    Error::malformed(format!("the Arrow stream is damaged after {events} complete events: {what}"))
}
