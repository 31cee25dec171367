//! Writers for histories. Equal histories produce identical bytes.

mod arrow;
mod csv;
mod edn;
mod jsonl;
mod visible;

use std::io::Write;
use std::ops::Range;

use crate::error::Result;
use crate::history::{History, chunks};

pub use arrow::write_arrow;

/// A text format that has one line per event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TextFormat {
    JsonLines,
    Edn,
    /// CSV as defined in RFC 4180, with a header row. The `value` and `error` columns hold JSON. This format is meant
    /// for spreadsheets and cannot be read back.
    Csv,
}

/// The number of rows formatted before each write to the output.
const PIECE_ROWS: usize = 4096;

/// Returns the header with which a file in `format` begins.
pub fn header(format: TextFormat) -> &'static [u8] {
    match format {
        TextFormat::JsonLines | TextFormat::Edn => b"",
        TextFormat::Csv => csv::HEADER,
    }
}

/// Appends a range of rows to `out`, one per line.
pub fn render(history: &History, format: TextFormat, rows: Range<usize>, out: &mut Vec<u8>) {
    let row = match format {
        TextFormat::JsonLines => jsonl::push_row,
        TextFormat::Edn => edn::push_row,
        TextFormat::Csv => csv::push_row,
    };
    for place in rows {
        let start = out.len();
        row(history, place, out);
        visible::escape_from(out, start);
    }
}

pub fn write_text(history: &History, format: TextFormat, mut out: impl Write) -> Result<()> {
    let mut piece = header(format).to_vec();
    for rows in chunks(history.len(), PIECE_ROWS) {
        render(history, format, rows, &mut piece);
        out.write_all(&piece)?;
        piece.clear();
    }
    Ok(out.write_all(&piece)?)
}
