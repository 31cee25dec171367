//! Arrow IPC streams. A stream consists of a schema, record batches and an end marker. Each message is self-contained,
//! so batches can be appended to a stream. A truncated stream is valid up to its last complete batch.

use std::borrow::Cow;
use std::io::{Result, Write};
use std::ops::Range;

use super::{Column, message};

/// The marker that begins every message.
pub const CONTINUATION: [u8; 4] = [0xff; 4];

/// The length of a message's prefix, which holds the continuation marker and the metadata size.
pub const PREFIX_BYTES: usize = 8;

/// The alignment of messages and buffers that the specification recommends.
const ALIGNMENT: usize = 64;

/// Writes the schema that begins a stream. `times` is the value of the `splitbrain.times` metadata key.
pub fn write_schema(times: Option<&str>, out: &mut impl Write) -> Result<()> {
    write_metadata(&message::schema(times), out)
}

/// Writes a range of rows as one record batch.
pub fn write_batch(columns: &[Column<'_>], rows: Range<usize>, out: &mut impl Write) -> Result<()> {
    let mut nulls = Vec::with_capacity(columns.len());
    let mut buffers = Vec::with_capacity(3 * columns.len());
    for column in columns {
        nulls.push((rows.len() as i64, push_buffers(column, rows.clone(), &mut buffers) as i64));
    }
    let mut end = 0;
    let places: Vec<(i64, i64)> = buffers
        .iter()
        .map(|buffer| {
            let start = end;
            end += buffer.len().next_multiple_of(ALIGNMENT);
            (start as i64, buffer.len() as i64)
        })
        .collect();
    write_metadata(&message::batch(rows.len(), &nulls, &places, end), out)?;
    for buffer in buffers {
        out.write_all(&buffer)?;
        write_padding(buffer.len(), out)?;
    }
    Ok(())
}

pub fn write_end(out: &mut impl Write) -> Result<()> {
    out.write_all(&CONTINUATION)?;
    out.write_all(&[0; 4])
}

fn write_metadata(metadata: &[u8], out: &mut impl Write) -> Result<()> {
    let size = (PREFIX_BYTES + metadata.len()).next_multiple_of(ALIGNMENT) - PREFIX_BYTES;
    out.write_all(&CONTINUATION)?;
    out.write_all(&(size as u32).to_le_bytes())?;
    out.write_all(metadata)?;
    write_padding(PREFIX_BYTES + metadata.len(), out)
}

fn write_padding(written: usize, out: &mut impl Write) -> Result<()> {
    out.write_all(&[0; ALIGNMENT][..written.next_multiple_of(ALIGNMENT) - written])
}

/// Appends a column's buffers for `rows` and returns the null count. The validity buffer is empty if no row is null.
fn push_buffers<'a>(column: &Column<'a>, rows: Range<usize>, buffers: &mut Vec<Cow<'a, [u8]>>) -> usize {
    match *column {
        Column::Int64(numbers) => {
            buffers.extend([Cow::default(), little_endian(&numbers[rows], |number| number.to_le_bytes())]);
            0
        }
        Column::UInt8(numbers) => {
            buffers.extend([Cow::default(), Cow::Borrowed(&numbers[rows])]);
            0
        }
        Column::Utf8 { validity, offsets, text } => {
            let bits = bits(validity, rows.clone());
            let nulls = rows.len() - bits.iter().map(|bits| bits.count_ones() as usize).sum::<usize>();
            let offsets = &offsets[rows.start..=rows.end];
            let (start, end) = (offsets[0], offsets[rows.len()]);
            buffers.extend([
                if nulls > 0 { Cow::Owned(bits) } else { Cow::default() },
                little_endian(offsets, |offset| (offset - start).to_le_bytes()),
                Cow::Borrowed(&text[start as usize..end as usize]),
            ]);
            nulls
        }
    }
}

fn little_endian<'a, T: Copy, const SIZE: usize>(numbers: &[T], to_bytes: impl Fn(T) -> [u8; SIZE]) -> Cow<'a, [u8]> {
    let mut bytes = vec![0; numbers.len() * SIZE];
    for (place, &number) in bytes.as_chunks_mut().0.iter_mut().zip(numbers) {
        *place = to_bytes(number);
    }
    Cow::Owned(bytes)
}

/// Returns the validity bits of `rows`, aligned to the start of a byte and padded with zeros.
fn bits(validity: &[u8], rows: Range<usize>) -> Vec<u8> {
    let (first, shift) = (rows.start / 8, rows.start % 8);
    let byte = |place: usize| u16::from(validity.get(place).copied().unwrap_or_default());
    let mut bits: Vec<u8> = (first..first + rows.len().div_ceil(8))
        .map(|place| ((byte(place) | byte(place + 1) << 8) >> shift) as u8)
        .collect();
    if let (Some(last), used @ 1..) = (bits.last_mut(), rows.len() % 8) {
        *last &= (1 << used) - 1;
    }
    bits
}
