//! Tests that the Arrow writer produces the same bytes as version 60 of the arrow crates, which earlier releases used.

use std::fs::{self, File};

use crate::read::Format;
use crate::tests::common::{NOTHING, Put, SESSIONS, bytes, dump, parse, put, sample};
use crate::{History, Kind, RecordError, Recorder};

const SAMPLE: &[u8] = include_bytes!("data/sample.arrow");
const TIMELESS: &[u8] = include_bytes!("data/timeless.arrow");
const UNORDERED: &[u8] = include_bytes!("data/unordered.arrow");
const RECORDED: &[u8] = include_bytes!("data/recorded.arrow");

fn assert_same(history: &History, file: &[u8]) {
    let read = parse(file, Format::Arrow).unwrap();
    assert_eq!(dump(&read), dump(history));
    assert_eq!((read.has_times(), read.lacks_order()), (history.has_times(), history.lacks_order()));
    assert!(bytes(history, Format::Arrow) == file && bytes(&read, Format::Arrow) == file, "other bytes");
}

#[test]
fn whole_histories() {
    assert_same(&sample(), SAMPLE);
    let timeless = parse(b"{:process 0 :type :invoke :f :read} {:process 0 :type :ok :f :read :value 1}", Format::Edn);
    assert_same(&timeless.unwrap(), TIMELESS);
    assert_same(&parse(SESSIONS.as_bytes(), Format::Sessions).unwrap(), UNORDERED);
}

/// Batches begin anywhere in a byte of the bits that say what is null, and some have nulls where others have none.
#[test]
fn batches_of_a_recorder() {
    let path = std::env::temp_dir().join(format!("splitbrain-arrow-{}", std::process::id()));
    let mut recorder = Recorder::new(Some(File::create_new(&path).unwrap())).unwrap();
    let values: [Put; 3] = [NOTHING, |out| put(out, "\"ü\""), |out| put(out, "[1,2]")];
    for row in 0..61 {
        let (key, node) = (["a", "ü"].get(row % 3).copied(), (row > 20).then_some("n1"));
        let value = values[row * row % 3];
        let time = row as i64 * 1000 - 5;
        recorder.event::<RecordError>(time, row as i64, Kind::Invoke, "write", key, node, value, NOTHING).unwrap();
        if [0, 1, 9, 10, 30, 47].contains(&row) {
            recorder.flush().unwrap();
        }
    }
    recorder.close().unwrap();
    let written = fs::read(&path).unwrap();
    fs::remove_file(&path).unwrap();
    assert!(written == RECORDED, "other bytes");
}
