//! Writes histories as Arrow IPC streams.

use std::io::Write;

use crate::arrow::stream::{write_batch, write_end, write_schema};
use crate::error::Result;
use crate::history::{History, chunks};

/// The maximum number of rows in one batch.
const BATCH_ROWS: usize = 1 << 16;

/// Writes an Arrow IPC stream, the format used in run directories.
pub fn write_arrow(history: &History, mut out: impl Write) -> Result<()> {
    write_schema(history.times_mark(), &mut out)?;
    for rows in chunks(history.len(), BATCH_ROWS) {
        write_batch(&history.columns(), rows, &mut out)?;
    }
    write_end(&mut out)?;
    Ok(out.flush()?)
}
