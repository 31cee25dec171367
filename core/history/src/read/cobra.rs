//! Reader for a directory of Cobra client logs, with one `.log` file for each session.
//!
//! A log entry is a letter followed by big-endian 64-bit integers. `S` begins the transaction with the given id, and
//! `C` commits the transaction. `W` is a write. It holds a write id, a key hash and a value hash. `R` is a read. It
//! holds the transaction id and write id of the observed write, a key hash and a value hash.
//!
//! Write ids are unique, so the reader uses them as values. Two reserved ids denote the initial state. See
//! `transactions` for the conversion to events.

use std::fs;
use std::path::{Path, PathBuf};

use super::events::Events;
use super::source::Source;
use super::transactions::{self, Access};
use crate::error::{Error, Result};
use crate::history::History;
use crate::kind::Kind;

/// The write ids that Cobra reserves for the initial state.
const NO_WRITES: [i64; 2] = [0xbebe_ebee, 0xdead_beef];

/// The ids that mark a write as Cobra's garbage collection. Such a write does not come from a client.
const COLLECTIONS: [i64; 2] = [0x2333_2333, 0x6666_6666];

/// Returns whether a file begins like a Cobra log, with an `S` entry followed by a `W`, `R` or `C` entry.
pub fn is_log(beginning: &[u8]) -> bool {
    let is_text = beginning.iter().take(9).all(u8::is_ascii_graphic);
    beginning.first() == Some(&b'S') && matches!(beginning.get(9), Some(b'W' | b'R' | b'C')) && !is_text
}

/// Returns the log files in a directory, sorted by name.
pub fn logs(folder: &Path) -> Result<Vec<PathBuf>> {
    let mut logs = Vec::new();
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        let is_one = path.extension().is_some_and(|extension| extension == "log") && path.is_file();
        if is_one && is_log(&beginning(&path)?) {
            logs.push(path);
        }
    }
    logs.sort();
    Ok(logs)
}

fn beginning(path: &Path) -> Result<Vec<u8>> {
    use std::io::Read;
    let mut bytes = Vec::new();
    fs::File::open(path)?.take(16).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Reads the logs of all sessions.
pub fn read(logs: &[PathBuf]) -> Result<History> {
    let mut events = Events::new();
    for (session, path) in logs.iter().enumerate() {
        let mut source = Source::new(fs::File::open(path)?);
        source.whole().and_then(|log| read_log(log, session as i64, &mut events)).map_err(|error| {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            Error::malformed(format!("{name}: {error}"))
        })?;
    }
    transactions::into_history(events)
}

fn read_log(log: &[u8], session: i64, events: &mut Events) -> Result<()> {
    let mut accesses: Vec<Access<i64>> = Vec::new();
    let mut at = 0;
    while let Some(&letter) = log.get(at) {
        let integer = |place: usize| -> Option<i64> {
            let bytes = log.get(at + 1 + place * 8..at + 9 + place * 8)?;
            bytes.try_into().ok().map(i64::from_be_bytes)
        };
        let integers = match letter {
            b'S' | b'C' | b'A' => 1,
            b'W' => 3,
            b'R' => 4,
            other => {
                let other = other.escape_ascii();
                return Err(Error::malformed(format!("expected an entry S, W, R or C at byte {at}, got `{other}`")));
            }
        };
        if integer(integers - 1).is_none() {
            events.truncated = true;
            break;
        }
        match letter {
            b'C' | b'A' => {
                let kind = if letter == b'C' { Kind::Ok } else { Kind::Fail };
                transactions::push(events, session, kind, &accesses)?;
                accesses.clear();
            }
            b'W' => accesses.extend(integer(1).map(|key| Access { is_write: true, key, value: integer(0) })),
            b'R' if integer(1).is_some_and(|write| !COLLECTIONS.contains(&write)) => {
                let value = integer(1).filter(|write| !NO_WRITES.contains(write));
                accesses.extend(integer(2).map(|key| Access { is_write: false, key, value }));
            }
            _ => {
                // The previous transaction has no commit entry, so its outcome is indeterminate.
                transactions::push(events, session, Kind::Info, &accesses)?;
                accesses.clear();
            }
        }
        at += 1 + integers * 8;
    }
    transactions::push(events, session, Kind::Info, &accesses)
}
