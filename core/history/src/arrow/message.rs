//! The metadata of the messages in an Arrow IPC stream.

use super::flatbuffer::{Broken, Builder, Offset, Result, Table, Value};
use super::{DataType, SCHEMA, TIMES};

/// The metadata version that Arrow has used since 2020.
const V5: i16 = 4;

const SCHEMA_MESSAGE: u8 = 1;
const DICTIONARY_MESSAGE: u8 = 2;
const BATCH_MESSAGE: u8 = 3;

/// The name and buffer count of each Arrow type, indexed by type number. Nested and view types have no count.
const TYPES: [(&str, Option<usize>); 27] = [
    ("none", None),
    ("Null", Some(0)),
    ("Int", Some(2)),
    ("FloatingPoint", Some(2)),
    ("Binary", Some(3)),
    ("Utf8", Some(3)),
    ("Bool", Some(2)),
    ("Decimal", Some(2)),
    ("Date", Some(2)),
    ("Time", Some(2)),
    ("Timestamp", Some(2)),
    ("Interval", Some(2)),
    ("List", None),
    ("Struct", None),
    ("Union", None),
    ("FixedSizeBinary", Some(2)),
    ("FixedSizeList", None),
    ("Map", None),
    ("Duration", Some(2)),
    ("LargeBinary", Some(3)),
    ("LargeUtf8", Some(3)),
    ("LargeList", None),
    ("RunEndEncoded", None),
    ("BinaryView", None),
    ("Utf8View", None),
    ("ListView", None),
    ("LargeListView", None),
];
const INT: u8 = 2;
const UTF8: u8 = 5;

/// Encodes the schema message that begins a stream. `times` is the value of the `splitbrain.times` metadata key.
pub fn schema(times: Option<&str>) -> Vec<u8> {
    let mut builder = Builder::default();
    let fields: Vec<Offset> = SCHEMA.iter().map(|field| push_field(&mut builder, field)).collect();
    let mut schema = vec![(1, Value::At(builder.tables(&fields)))];
    if let Some(times) = times {
        let (key, value) = (builder.string(TIMES.as_bytes()), builder.string(times.as_bytes()));
        let pair = builder.table(&[(0, Value::At(key)), (1, Value::At(value))]);
        schema.push((2, Value::At(builder.tables(&[pair]))));
    }
    let schema = builder.table(&schema);
    finish(builder, SCHEMA_MESSAGE, schema, 0)
}

fn push_field(builder: &mut Builder, field: &super::Field) -> Offset {
    let name = builder.string(field.name.to_bytes());
    // Some readers require the `children` field, even if the list is empty.
    let (data_type, table, children) = match field.data_type {
        DataType::Int64 => push_int(builder, &[(1, Value::Byte(1)), (0, Value::Int(64))]),
        DataType::UInt8 => push_int(builder, &[(0, Value::Int(8))]),
        DataType::Utf8 => {
            let table = builder.table(&[]);
            (UTF8, table, builder.tables(&[]))
        }
    };
    let mut fields = vec![(0, Value::At(name)), (2, Value::Byte(data_type))];
    if field.nullable {
        fields.push((1, Value::Byte(1)));
    }
    fields.extend([(5, Value::At(children)), (3, Value::At(table))]);
    builder.table(&fields)
}

fn push_int(builder: &mut Builder, fields: &[(usize, Value)]) -> (u8, Offset, Offset) {
    let children = builder.tables(&[]);
    (INT, builder.table(fields), children)
}

/// Encodes a record batch message.
///
/// `columns` holds each column's (row count, null count). `buffers` holds each buffer's (offset, length) in the
/// message's body, in bytes.
pub fn batch(rows: usize, columns: &[(i64, i64)], buffers: &[(i64, i64)], body_bytes: usize) -> Vec<u8> {
    let mut builder = Builder::default();
    let buffers = builder.pairs(buffers);
    let columns = builder.pairs(columns);
    let batch = builder.table(&[(0, Value::Long(rows as i64)), (1, Value::At(columns)), (2, Value::At(buffers))]);
    finish(builder, BATCH_MESSAGE, batch, body_bytes)
}

fn finish(mut builder: Builder, kind: u8, header: Offset, body_bytes: usize) -> Vec<u8> {
    let mut message = vec![(0, Value::Short(V5)), (1, Value::Byte(kind))];
    if body_bytes > 0 {
        message.push((3, Value::Long(body_bytes as i64)));
    }
    message.push((2, Value::At(header)));
    let message = builder.table(&message);
    builder.finish(message)
}

pub fn body_bytes(metadata: &[u8]) -> Result<i64> {
    Ok(i64::from_le_bytes(Table::root(metadata)?.number(3)?))
}

pub enum Message<'a> {
    Schema(Schema<'a>),
    Batch(Batch),
    Dictionary,
    Other,
}

pub struct Schema<'a> {
    pub big_endian: bool,
    pub columns: Vec<Column<'a>>,
    pub metadata: Vec<(&'a str, &'a str)>,
}

pub struct Column<'a> {
    pub name: &'a str,
    pub type_name: &'static str,
    /// The column's type, or `None` for a type that histories do not use.
    pub data_type: Option<DataType>,
    /// The number of Arrow buffers in the column. `None` for nested and view types, whose layout is more complex.
    pub buffers: Option<usize>,
}

pub struct Batch {
    pub compressed: bool,
    pub rows: i64,
    /// The row count and null count of each column. See [`batch`].
    pub columns: Vec<(i64, i64)>,
    pub buffers: Vec<(i64, i64)>,
}

impl Message<'_> {
    pub fn read(metadata: &[u8]) -> Result<Message<'_>> {
        let message = Table::root(metadata)?;
        let header = message.table(2)?.ok_or(Broken);
        Ok(match u8::from_le_bytes(message.number(1)?) {
            SCHEMA_MESSAGE => Message::Schema(Schema::read(&header?)?),
            BATCH_MESSAGE => Message::Batch(Batch::read(&header?)?),
            DICTIONARY_MESSAGE => Message::Dictionary,
            _ => Message::Other,
        })
    }
}

impl<'a> Schema<'a> {
    fn read(schema: &Table<'a>) -> Result<Schema<'a>> {
        Ok(Schema {
            big_endian: i16::from_le_bytes(schema.number(0)?) != 0,
            columns: schema.tables(1)?.map(|column| Column::read(&column?)).collect::<Result<_>>()?,
            metadata: schema
                .tables(2)?
                .map(|pair| pair.and_then(|pair| Ok((pair.string(0)?, pair.string(1)?))))
                .collect::<Result<_>>()?,
        })
    }
}

impl<'a> Column<'a> {
    fn read(column: &Table<'a>) -> Result<Column<'a>> {
        let name = column.string(0)?;
        let type_number = u8::from_le_bytes(column.number(2)?);
        let (type_name, buffers) = *TYPES.get(usize::from(type_number)).unwrap_or(&("an unknown type", None));
        if column.table(4)?.is_some() {
            return Ok(Column { name, type_name, data_type: None, buffers: Some(2) });
        }
        let int = match (type_number, column.table(3)?) {
            (INT, Some(int)) => Some((i32::from_le_bytes(int.number(0)?), int.number(1)? != [0])),
            _ => None,
        };
        let data_type = match int {
            Some((64, true)) => Some(DataType::Int64),
            Some((8, false)) => Some(DataType::UInt8),
            _ => (type_number == UTF8).then_some(DataType::Utf8),
        };
        Ok(Column { name, type_name, data_type, buffers })
    }
}

impl Batch {
    fn read(batch: &Table<'_>) -> Result<Batch> {
        Ok(Batch {
            compressed: batch.table(3)?.is_some(),
            rows: i64::from_le_bytes(batch.number(0)?),
            columns: batch.pairs(1)?,
            buffers: batch.pairs(2)?,
        })
    }
}
