//! Columnar histories: the recorder, the readers and writers, and the [`History`] type that checkers read.
//!
//! Columns are more compact than a vector of operations. A run of a million operations has two million events. An event
//! that is stored as an object takes more than a kilobyte in Python, or a few hundred bytes in Rust. An event that is
//! stored in columns takes about fifty bytes. The columns also have the same layout on disk as in memory, so pandas
//! reads the file without copying. The drawback is that values are JSON text, which callers must parse. A checker that
//! only compares values can skip the parsing, because equal values have identical text (see [`json`]).
//!
//! Malformed input never causes a panic. Every reader is fuzzed in `tests/fuzz.rs`.

mod arrow;
mod c_data;
mod columns;
mod error;
mod history;
mod independent;
pub mod json;
mod kind;
mod limits;
mod maelstrom;
mod note;
mod pairing;
pub mod read;
mod recorder;
mod repair;
mod timeline;
pub mod write;

pub use c_data::Stream as ArrowStream;
pub use error::{Error, Result};
pub use history::History;
pub use kind::Kind;
pub use note::Note;
pub use pairing::Problem;
pub use recorder::{RecordError, Recorder};
pub use repair::Repaired;
pub use timeline::{JITTER_NS_MAX, Reordered, Timeline};

#[cfg(test)]
#[path = "../tests/mod.rs"]
mod tests;
