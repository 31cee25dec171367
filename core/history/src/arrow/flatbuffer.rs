//! FlatBuffers, the encoding of the metadata in Arrow streams: <https://flatbuffers.dev/internals/>.
//!
//! A table begins with the offset of its vtable. The vtable holds the position of each field in the table, or 0 for an
//! absent field. Numbers are little-endian. Offsets point forwards, so a message is built from its end.

use std::ops::Range;

/// A message under construction, with its bytes stored in reverse order.
#[derive(Default)]
pub struct Builder {
    reversed: Vec<u8>,
    vtables: Vec<Range<usize>>,
    alignment: usize,
}

/// The position of a written object, measured from the end of the message.
#[derive(Clone, Copy)]
pub struct Offset(usize);

#[derive(Clone, Copy)]
pub enum Value {
    Byte(u8),
    Short(i16),
    Int(i32),
    Long(i64),
    At(Offset),
}

impl Builder {
    /// Adds padding before the next `bytes` bytes. Once those bytes are written, the message's length is a multiple of
    /// `alignment`.
    fn align(&mut self, bytes: usize, alignment: usize) {
        self.alignment = self.alignment.max(alignment);
        let padded = (self.reversed.len() + bytes).next_multiple_of(alignment) - bytes;
        self.reversed.resize(padded, 0);
    }

    fn push<const SIZE: usize>(&mut self, little_endian: [u8; SIZE]) -> Offset {
        self.align(SIZE, SIZE);
        self.reversed.extend(little_endian.iter().rev());
        Offset(self.reversed.len())
    }

    fn push_offset(&mut self, to: Offset) -> Offset {
        self.align(4, 4);
        let distance = self.reversed.len() + 4 - to.0;
        self.push((distance as u32).to_le_bytes())
    }

    pub fn string(&mut self, text: &[u8]) -> Offset {
        self.align(text.len() + 1, 4);
        self.reversed.push(0);
        self.reversed.extend(text.iter().rev());
        self.push((text.len() as u32).to_le_bytes())
    }

    pub fn tables(&mut self, tables: &[Offset]) -> Offset {
        self.align(tables.len() * 4, 4);
        for &table in tables.iter().rev() {
            self.push_offset(table);
        }
        self.push((tables.len() as u32).to_le_bytes())
    }

    /// Writes a vector of structs that hold two integers each.
    pub fn pairs(&mut self, pairs: &[(i64, i64)]) -> Offset {
        self.align(pairs.len() * 16, 8);
        for &(first, second) in pairs.iter().rev() {
            self.push(second.to_le_bytes());
            self.push(first.to_le_bytes());
        }
        self.push((pairs.len() as u32).to_le_bytes())
    }

    /// Writes a table from (field number, value) pairs. The caller must omit fields that have their default value.
    pub fn table(&mut self, fields: &[(usize, Value)]) -> Offset {
        let end = self.reversed.len();
        let mut places = Vec::with_capacity(fields.len());
        for &(field, value) in fields {
            let at = match value {
                Value::Byte(number) => self.push([number]),
                Value::Short(number) => self.push(number.to_le_bytes()),
                Value::Int(number) => self.push(number.to_le_bytes()),
                Value::Long(number) => self.push(number.to_le_bytes()),
                Value::At(offset) => self.push_offset(offset),
            };
            places.push((field, at.0));
        }
        let table = self.push([0; 4]).0;
        let count = places.iter().map(|&(field, _)| field + 1).max().unwrap_or(0);
        let mut vtable = vec![0; 2 + count];
        vtable[0] = (4 + 2 * count) as u16;
        vtable[1] = (table - end) as u16;
        places.iter().for_each(|&(field, at)| vtable[2 + field] = (table - at) as u16);
        let vtable = self.vtable(&vtable);
        // The backward offset from the table to its vtable, which is negative if the vtable follows the table.
        let distance = vtable as i32 - table as i32;
        self.reversed[table - 4..table].copy_from_slice(&distance.to_be_bytes());
        Offset(table)
    }

    /// Writes a vtable and returns its position. If the message already has an identical vtable, reuses that vtable.
    fn vtable(&mut self, vtable: &[u16]) -> usize {
        let reversed: Vec<u8> = vtable.iter().rev().flat_map(|number| number.to_be_bytes()).collect();
        if let Some(same) = self.vtables.iter().find(|&place| self.reversed[place.clone()] == reversed) {
            return same.end;
        }
        let start = self.reversed.len();
        self.reversed.extend(reversed);
        self.vtables.push(start..self.reversed.len());
        self.reversed.len()
    }

    pub fn finish(mut self, root: Offset) -> Vec<u8> {
        self.align(4, self.alignment);
        self.push_offset(root);
        self.reversed.reverse();
        self.reversed
    }
}

/// The error for an offset that points outside the message, or for a string that is not UTF-8.
#[derive(Debug)]
pub struct Broken;

pub type Result<T> = std::result::Result<T, Broken>;

/// A table in a message being decoded. Accessors do not panic on malformed input.
#[derive(Clone, Copy)]
pub struct Table<'a> {
    bytes: &'a [u8],
    at: usize,
    vtable: &'a [u8],
}

impl<'a> Table<'a> {
    pub fn root(bytes: &'a [u8]) -> Result<Table<'a>> {
        Table::pointed_to(bytes, 0)
    }

    /// Reads the offset at position `place` and returns the table that the offset points to.
    fn pointed_to(bytes: &'a [u8], place: usize) -> Result<Table<'a>> {
        let at = follow(bytes, place)?;
        let vtable = at as i64 - i64::from(i32::from_le_bytes(number(bytes, at)?));
        let vtable = usize::try_from(vtable).map_err(|_| Broken)?;
        let size = usize::from(u16::from_le_bytes(number(bytes, vtable)?));
        Ok(Table { bytes, at, vtable: bytes.get(vtable..vtable + size).ok_or(Broken)? })
    }

    /// Returns the position of a field, or `None` if the field is absent.
    fn place(&self, field: usize) -> Option<usize> {
        let place = number(self.vtable, 4 + 2 * field).map_or(0, u16::from_le_bytes);
        (place != 0).then(|| self.at + usize::from(place))
    }

    /// Returns the bytes of a numeric field. An absent field yields zero, which is the default for every field that
    /// this crate reads.
    pub fn number<const SIZE: usize>(&self, field: usize) -> Result<[u8; SIZE]> {
        self.place(field).map_or(Ok([0; SIZE]), |place| number(self.bytes, place))
    }

    pub fn table(&self, field: usize) -> Result<Option<Table<'a>>> {
        self.place(field).map(|place| Table::pointed_to(self.bytes, place)).transpose()
    }

    /// Returns the byte range of the vector in `field`. Each item takes `item_bytes` bytes. An absent vector is empty.
    fn items(&self, field: usize, item_bytes: usize) -> Result<Range<usize>> {
        let Some(place) = self.place(field) else { return Ok(0..0) };
        let start = follow(self.bytes, place)?;
        let count = u32::from_le_bytes(number(self.bytes, start)?) as usize;
        let end = count.checked_mul(item_bytes).and_then(|size| size.checked_add(start + 4)).ok_or(Broken)?;
        if end > self.bytes.len() {
            return Err(Broken);
        }
        Ok(start + 4..end)
    }

    pub fn string(&self, field: usize) -> Result<&'a str> {
        std::str::from_utf8(&self.bytes[self.items(field, 1)?]).map_err(|_| Broken)
    }

    pub fn tables(&self, field: usize) -> Result<impl Iterator<Item = Result<Table<'a>>> + use<'a>> {
        let bytes = self.bytes;
        Ok(self.items(field, 4)?.step_by(4).map(move |place| Table::pointed_to(bytes, place)))
    }

    /// Reads a vector of structs that hold two integers each.
    pub fn pairs(&self, field: usize) -> Result<Vec<(i64, i64)>> {
        let items = self.items(field, 16)?;
        let long = |place| Ok(i64::from_le_bytes(number(self.bytes, place)?));
        items.step_by(16).map(|place| Ok((long(place)?, long(place + 8)?))).collect()
    }
}

fn number<const SIZE: usize>(bytes: &[u8], place: usize) -> Result<[u8; SIZE]> {
    bytes.get(place..).and_then(|rest| rest.first_chunk()).copied().ok_or(Broken)
}

fn follow(bytes: &[u8], place: usize) -> Result<usize> {
    let distance = u32::from_le_bytes(number(bytes, place)?) as usize;
    place.checked_add(distance).filter(|&at| at < bytes.len()).ok_or(Broken)
}
