//! Errors from reading, writing and recording histories.

use std::fmt;
use std::io;

#[derive(Debug)]
pub enum Error {
    /// An I/O operation on the file or stream failed.
    Io(io::Error),
    /// The input is not a valid history. `line` is the 1-based line number if the input is a text file.
    Malformed { line: Option<u64>, message: String },
}

pub type Result<T> = std::result::Result<T, Error>;

impl Error {
    /// Creates a `Malformed` error without a line number.
    pub fn malformed(message: impl Into<String>) -> Error {
        Error::Malformed { line: None, message: message.into() }
    }

    /// Creates a `Malformed` error at a 1-based line of a text file.
    pub fn at(line: u64, message: impl Into<String>) -> Error {
        Error::Malformed { line: Some(line), message: message.into() }
    }
}

impl fmt::Display for Error {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Error::Io(error) => error.fmt(out),
            Error::Malformed { line: Some(line), message } => write!(out, "line {line}: {message}"),
            Error::Malformed { line: None, message } => out.write_str(message),
        }
    }
}

impl std::error::Error for Error {}

impl From<io::Error> for Error {
    fn from(error: io::Error) -> Error {
        Error::Io(error)
    }
}
