//! Lookup of the history in a directory written by Jepsen, dbcop, etcd's robustness tests or Cobra's clients.

use std::fs::File;
use std::path::{Path, PathBuf};

use super::source::Source;
use super::{Format, cobra, etcd, jepsen, read, sniff};
use crate::error::{Error, Result};
use crate::history::History;

/// The names of history files, in order of preference. An unfinished run may lack some of these files. `jepsen.log` is
/// preferred to `test.jepsen`, because the log holds more of the events of an unfinished run.
const NAMES: [&str; 6] =
    ["history.edn", "history.jsonl", "history.txt", "jepsen.log", "test.jepsen", "history.bincode"];

/// Returns the first non-empty file in `folder` that has a known history file name.
pub fn file_in(folder: &Path) -> Option<PathBuf> {
    let paths = NAMES.iter().map(|name| folder.join(name));
    paths.into_iter().find(|path| path.metadata().is_ok_and(|found| found.is_file() && found.len() > 0))
}

pub fn open(path: &Path, format: Option<Format>) -> Result<History> {
    if format.is_none_or(|format| format == Format::EtcdReport) {
        let files = etcd::files(path)?;
        if !files.is_empty() {
            return etcd::read_report(&files);
        }
    }
    if !path.is_dir() {
        return read(File::open(path)?, format);
    }
    if format.is_none_or(|format| format != Format::Cobra)
        && let Some(file) = file_in(path)
    {
        let name = file.file_name().unwrap_or_default().to_string_lossy().into_owned();
        return Ok(read(File::open(&file)?, format).map_err(|error| in_file(&name, error))?.with_file(&name));
    }
    let logs = cobra::logs(path)?;
    if logs.is_empty() {
        let names = NAMES.join(", ");
        return Err(Error::malformed(format!(
            "the directory has no history; expected one of {names}, etcd's client-N/operations.json, or Cobra's logs"
        )));
    }
    cobra::read(&logs)
}

pub fn in_file(name: &str, error: Error) -> Error {
    match error {
        Error::Malformed { line, message } => {
            let place = line.map_or_else(String::new, |line| format!(":{line}"));
            Error::malformed(format!("{name}{place}: {message}"))
        }
        other => other,
    }
}

/// Returns the settings of the test that wrote `path`, as a JSON object. Returns `None` if the settings are unreadable.
///
/// Jepsen and Maelstrom store their settings in `test.jepsen`. For an etcd report, the only setting is the workload,
/// `etcd-robustness`.
pub fn describe(path: &Path) -> Option<String> {
    let begun = |path: &Path| {
        // Reading from a pipe would consume bytes that the history reader needs.
        let mut source = Source::new(path.is_file().then(|| File::open(path))?.ok()?);
        source.begin().ok()?;
        Some((sniff(source.unread()).ok()?, source))
    };
    let found = begun(path);
    if matches!(found, Some((Format::EtcdReport, _))) || !etcd::files(path).ok()?.is_empty() {
        return Some("{\"workload\":\"etcd-robustness\"}".to_owned());
    }
    let is_stored = NAMES.iter().any(|name| path.ends_with(name));
    match found {
        Some((Format::Jepsen, source)) => jepsen::settings(source),
        _ if path.is_dir() => jepsen::settings(begun(&path.join("test.jepsen"))?.1),
        _ if is_stored => jepsen::settings(begun(&path.with_file_name("test.jepsen"))?.1),
        _ => None,
    }
}
