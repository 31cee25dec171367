//! Zero-copy export of a history through Arrow's C data interface.
//!
//! This module contains all of the crate's unsafe code. The interface consists of three C structs, each with a
//! `release` callback. A consumer either calls the callback once, or moves the struct and sets the callback of the
//! original to null. The implementation therefore follows three rules:
//!
//! - A struct's `private_data` is a box that owns everything the struct points to. Only `release` frees the box.
//! - Every array holds a reference to the history, so a column that is moved out of its parent stays valid.
//! - Dropping a struct calls its `release` callback, unless the struct was already released or moved. A parent owns its
//!   children as Rust values, so freeing the parent releases exactly the remaining children.

use std::ffi::{c_char, c_int, c_void};
use std::ptr::{null, null_mut};
use std::sync::Arc;

use crate::arrow::{Column, DataType, SCHEMA, TIMES};
use crate::history::History;

/// The Arrow flag that marks a column as nullable.
const NULLABLE: i64 = 2;

/// `struct ArrowSchema`: the type of an array.
#[repr(C)]
struct Schema {
    format: *const c_char,
    name: *const c_char,
    metadata: *const c_char,
    flags: i64,
    n_children: i64,
    children: *mut *mut Schema,
    dictionary: *mut Schema,
    release: Option<unsafe extern "C" fn(*mut Schema)>,
    private_data: *mut c_void,
}

/// `struct ArrowArray`: the memory of an array.
#[repr(C)]
struct Array {
    length: i64,
    null_count: i64,
    offset: i64,
    n_buffers: i64,
    n_children: i64,
    buffers: *mut *const c_void,
    children: *mut *mut Array,
    dictionary: *mut Array,
    release: Option<unsafe extern "C" fn(*mut Array)>,
    private_data: *mut c_void,
}

/// `struct ArrowArrayStream`: a stream that yields all rows as a single batch.
#[repr(C)]
pub struct Stream {
    get_schema: Option<unsafe extern "C" fn(*mut Stream, *mut Schema) -> c_int>,
    get_next: Option<unsafe extern "C" fn(*mut Stream, *mut Array) -> c_int>,
    get_last_error: Option<unsafe extern "C" fn(*mut Stream) -> *const c_char>,
    release: Option<unsafe extern "C" fn(*mut Stream)>,
    private_data: *mut c_void,
}

// SAFETY: a stream exclusively owns the data that it points to, and a history may be used from any thread.
unsafe impl Send for Stream {}

/// The private data of a stream: the history to export, and a flag that is set once the consumer has taken the batch.
struct StreamData {
    history: Arc<History>,
    is_read: bool,
}

struct SchemaData {
    children: Vec<Schema>,
    pointers: Vec<*mut Schema>,
    metadata: Vec<u8>,
}

struct ArrayData {
    _history: Arc<History>,
    buffers: Vec<*const c_void>,
    _children: Vec<Array>,
    pointers: Vec<*mut Array>,
}

macro_rules! released_when_dropped {
    ($name:ident, $data:ident, $release:ident) => {
        impl Drop for $name {
            fn drop(&mut self) {
                if let Some(release) = self.release {
                    // SAFETY: the callback is not null, so the struct has been neither released nor moved.
                    unsafe { release(self) }
                }
            }
        }

        unsafe extern "C" fn $release(released: *mut $name) {
            // SAFETY: the caller passes an unreleased struct that this module created, so `private_data` is the box
            // that was leaked for that struct.
            unsafe {
                (*released).release = None;
                drop(Box::from_raw((*released).private_data.cast::<$data>()));
            }
        }
    };
}

released_when_dropped!(Schema, SchemaData, release_schema);
released_when_dropped!(Array, ArrayData, release_array);
released_when_dropped!(Stream, StreamData, release_stream);

impl Stream {
    pub fn new(history: Arc<History>) -> Stream {
        Stream {
            get_schema: Some(get_schema),
            get_next: Some(get_next),
            get_last_error: Some(get_last_error),
            release: Some(release_stream),
            private_data: Box::into_raw(Box::new(StreamData { history, is_read: false })).cast(),
        }
    }
}

unsafe extern "C" fn get_schema(stream: *mut Stream, out: *mut Schema) -> c_int {
    // SAFETY: the caller passes an unreleased stream and memory for a schema, which may be uninitialized.
    unsafe {
        let data = &*(*stream).private_data.cast::<StreamData>();
        out.write(Schema::of(&data.history));
    }
    0
}

unsafe extern "C" fn get_next(stream: *mut Stream, out: *mut Array) -> c_int {
    // SAFETY: the conditions of `get_schema` apply, and only one thread uses a stream at a time.
    unsafe {
        let data = &mut *(*stream).private_data.cast::<StreamData>();
        let is_read = std::mem::replace(&mut data.is_read, true);
        out.write(if is_read { Array::end() } else { Array::of(&data.history) });
    }
    0
}

/// Returns a null error message, because the stream's callbacks never fail.
unsafe extern "C" fn get_last_error(_stream: *mut Stream) -> *const c_char {
    null()
}

impl Schema {
    /// Returns a struct type with one field for each column.
    fn of(history: &History) -> Schema {
        let children = SCHEMA.iter().map(|field| {
            let format = match field.data_type {
                DataType::Int64 => c"l",
                DataType::UInt8 => c"C",
                DataType::Utf8 => c"u",
            };
            let flags = if field.nullable { NULLABLE } else { 0 };
            Schema::new(format.as_ptr(), field.name.as_ptr(), flags, Vec::new(), Vec::new())
        });
        let metadata = history.times_mark().map_or(Vec::new(), |times| metadata(TIMES, times));
        Schema::new(c"+s".as_ptr(), c"".as_ptr(), 0, children.collect(), metadata)
    }

    /// Creates a schema. `format` and `name` must point to static strings.
    fn new(format: *const c_char, name: *const c_char, flags: i64, children: Vec<Schema>, metadata: Vec<u8>) -> Schema {
        let mut data = Box::new(SchemaData { children, pointers: Vec::new(), metadata });
        data.pointers = data.children.iter_mut().map(std::ptr::from_mut).collect();
        Schema {
            format,
            name,
            metadata: if data.metadata.is_empty() { null() } else { data.metadata.as_ptr().cast() },
            flags,
            n_children: data.pointers.len() as i64,
            children: data.pointers.as_mut_ptr(),
            dictionary: null_mut(),
            release: Some(release_schema),
            private_data: Box::into_raw(data).cast(),
        }
    }
}

/// Encodes one key-value pair as schema metadata. The encoding is the number of pairs (1), followed by the key and the
/// value. Each string is prefixed by its length.
fn metadata(key: &str, value: &str) -> Vec<u8> {
    let mut bytes = 1i32.to_ne_bytes().to_vec();
    for text in [key, value] {
        bytes.extend((text.len() as i32).to_ne_bytes());
        bytes.extend(text.as_bytes());
    }
    bytes
}

impl Array {
    /// Returns a struct array with one child for each column.
    fn of(history: &Arc<History>) -> Array {
        let children = history.columns().into_iter().map(|column| match column {
            Column::Int64(numbers) => Array::new(history, 0, vec![null(), numbers.as_ptr().cast()], Vec::new()),
            Column::UInt8(numbers) => Array::new(history, 0, vec![null(), numbers.as_ptr().cast()], Vec::new()),
            Column::Utf8 { validity, offsets, text } => {
                let nulls = history.len() - validity.iter().map(|bits| bits.count_ones() as usize).sum::<usize>();
                let validity = if nulls > 0 { validity.as_ptr().cast() } else { null() };
                Array::new(history, nulls, vec![validity, offsets.as_ptr().cast(), text.as_ptr().cast()], Vec::new())
            }
        });
        Array::new(history, 0, vec![null()], children.collect())
    }

    fn new(history: &Arc<History>, nulls: usize, buffers: Vec<*const c_void>, mut children: Vec<Array>) -> Array {
        let pointers = children.iter_mut().map(std::ptr::from_mut).collect();
        let mut data = Box::new(ArrayData { _history: Arc::clone(history), buffers, _children: children, pointers });
        Array {
            length: history.len() as i64,
            null_count: nulls as i64,
            offset: 0,
            n_buffers: data.buffers.len() as i64,
            n_children: data.pointers.len() as i64,
            buffers: data.buffers.as_mut_ptr(),
            children: data.pointers.as_mut_ptr(),
            dictionary: null_mut(),
            release: Some(release_array),
            private_data: Box::into_raw(data).cast(),
        }
    }

    /// Returns a released array, which marks the end of a stream.
    fn end() -> Array {
        Array {
            length: 0,
            null_count: 0,
            offset: 0,
            n_buffers: 0,
            n_children: 0,
            buffers: null_mut(),
            children: null_mut(),
            dictionary: null_mut(),
            release: None,
            private_data: null_mut(),
        }
    }
}

#[cfg(test)]
mod tests;
