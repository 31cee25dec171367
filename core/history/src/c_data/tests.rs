//! Tests that consume the C data interface in every order that the interface allows.

use std::ffi::CStr;
use std::mem::MaybeUninit;

use super::*;
use crate::read::{Format, read};

fn history(text: &str, format: Format) -> Arc<History> {
    Arc::new(read(text.as_bytes(), Some(format)).expect("it is a history"))
}

fn events() -> Arc<History> {
    let text = "{:process 0 :type :invoke :f :read :time 5} {:process 0 :type :ok :f :read :value \"é\" :time 7}";
    history(text, Format::Edn)
}

/// Passes uninitialized memory to `fill`, and returns the value that `fill` wrote there.
fn filled<T>(fill: impl FnOnce(*mut T) -> c_int) -> T {
    let mut out = MaybeUninit::uninit();
    assert_eq!(fill(out.as_mut_ptr()), 0);
    // SAFETY: a callback that returns 0 has initialized `out`.
    unsafe { out.assume_init() }
}

fn schema_of(stream: &mut Stream) -> Schema {
    let get_schema = stream.get_schema.expect("it is not released");
    // SAFETY: the stream is not released, and `out` points to memory for a schema.
    filled(|out| unsafe { get_schema(stream, out) })
}

fn next_of(stream: &mut Stream) -> Array {
    let get_next = stream.get_next.expect("it is not released");
    // SAFETY: the stream is not released, and `out` points to memory for an array.
    filled(|out| unsafe { get_next(stream, out) })
}

/// Moves a child out of an array. As the interface specifies, this copies the child and clears the `release` callback
/// of the original child.
fn take_child(array: &Array, place: usize) -> Array {
    // SAFETY: `place` is less than the number of children, and the original is marked as moved.
    unsafe {
        let child = *array.children.add(place);
        let moved = child.read();
        (*child).release = None;
        moved
    }
}

fn text_of(array: &Array, row: usize) -> &str {
    // SAFETY: the array is a text array, and the row is in bounds.
    unsafe {
        let offsets = (*array.buffers.add(1)).cast::<i32>();
        let (start, end) = (*offsets.add(row) as usize, *offsets.add(row + 1) as usize);
        let text = (*array.buffers.add(2)).cast::<u8>();
        std::str::from_utf8(std::slice::from_raw_parts(text.add(start), end - start)).expect("it is text")
    }
}

#[test]
fn all_that_was_handed_out_is_released_once() {
    let history = events();
    let mut stream = Stream::new(Arc::clone(&history));
    let schema = schema_of(&mut stream);
    let array = next_of(&mut stream);
    assert!(next_of(&mut stream).release.is_none(), "there is one batch");
    assert_eq!((array.length, array.n_children, schema.n_children), (2, 8, 8));
    // The stream, the array and each child hold a reference to the history.
    assert_eq!(Arc::strong_count(&history), 1 + 1 + 9);
    drop(stream);
    assert_eq!(Arc::strong_count(&history), 1 + 9);
    drop(array);
    assert_eq!(Arc::strong_count(&history), 1);
    drop(schema);
}

#[test]
fn a_column_outlives_the_array_it_was_moved_from() {
    let history = events();
    let mut stream = Stream::new(Arc::clone(&history));
    let array = next_of(&mut stream);
    let value = take_child(&array, 5);
    drop((array, stream));
    assert_eq!(Arc::strong_count(&history), 2);
    drop(history);
    assert_eq!((value.length, value.null_count, value.n_buffers), (2, 1, 3));
    assert_eq!(text_of(&value, 1), "\"é\"");
}

#[test]
fn a_stream_that_nobody_reads_is_released() {
    let history = events();
    drop(Stream::new(Arc::clone(&history)));
    let mut stream = Stream::new(Arc::clone(&history));
    let release = stream.release.expect("it is not released");
    // SAFETY: the stream has not been released yet.
    unsafe { release(&mut stream) };
    assert!(stream.release.is_none());
    drop(stream);
    assert_eq!(Arc::strong_count(&history), 1);
}

#[test]
fn a_schema_says_what_the_times_are() {
    let mut timed = Stream::new(events());
    assert!(schema_of(&mut timed).metadata.is_null());
    let mut timeless = Stream::new(history("{:process 0 :type :invoke :f :read}", Format::Edn));
    let schema = schema_of(&mut timeless);
    let expected = [&1i32.to_ne_bytes()[..], &16i32.to_ne_bytes(), b"splitbrain.times", &4i32.to_ne_bytes(), b"none"];
    let expected = expected.concat();
    // SAFETY: the metadata has its encoded length, which equals `expected.len()`.
    let metadata = unsafe { std::slice::from_raw_parts(schema.metadata.cast::<u8>(), expected.len()) };
    assert_eq!(metadata, expected);
    // SAFETY: there are eight children, whose formats are C strings.
    let formats = (0..8).map(|place| unsafe { CStr::from_ptr((**schema.children.add(place)).format) });
    assert_eq!(formats.map(|format| format.to_str().expect("it is ASCII")).collect::<String>(), "llCuuuuu");
}
