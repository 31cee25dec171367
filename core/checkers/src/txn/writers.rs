//! Finds the transactions that wrote a value, by scanning the text of the whole history.
//!
//! Two facts cannot be established from a few transactions: that a value was never written, and that only failed
//! transactions wrote it. For these, the text of all transactions is scanned once for all findings.
use std::collections::{HashMap, HashSet};

use super::explain::Explainer;
use super::finding::Finding;
use crate::events::{Events, Kind};
use crate::json::elements;
use crate::parallel;

/// The writers of each (key, value) pair. Each writer is represented by a flag that is true if its transaction failed.
pub struct Writers<'a>(HashMap<(&'a str, &'a str), Vec<bool>>);

impl Writers<'_> {
    pub fn is_unwritten(&self, key: &str, value: &str) -> bool {
        self.0.get(&(key, value)).is_some_and(Vec::is_empty)
    }

    pub fn only_failed(&self, key: &str, value: &str) -> bool {
        self.0.get(&(key, value)).is_some_and(|failed| !failed.is_empty() && failed.iter().all(|&failed| failed))
    }
}

impl<'a, E: Events> Explainer<'a, E> {
    /// Scans the text of all transactions for the writers of the values in `findings`.
    pub fn writers<'f>(&self, findings: impl IntoIterator<Item = &'f Finding>) -> Writers<'a> {
        let mut wanted: HashSet<(&'a str, &'a str)> = HashSet::new();
        for finding in findings {
            let key = self.txns.keys[finding.key as usize];
            match finding.name {
                "thin-air" | "G1a" => drop(wanted.insert((key, self.value(finding)))),
                "dirty-update" => {
                    let all = finding.txns.iter().map(|&txn| self.raw_txn(txn)).filter(|raw| raw.is_failed);
                    let writes = all.flat_map(|raw| raw.operations).filter(|op| op.is_write && op.key == key);
                    wanted.extend(writes.map(|op| (key, op.values[0])));
                }
                _ => {}
            }
        }
        let mut writers: HashMap<_, _> = wanted.iter().map(|&pair| (pair, Vec::new())).collect();
        if wanted.is_empty() {
            return Writers(writers);
        }
        let events = self.events;
        let chunks: Vec<&[u32]> = self.txns.invoke.chunks(1024).collect();
        let found = parallel::map(&chunks, |rows| {
            rows.iter().flat_map(|&row| writes(events, row, &wanted)).collect::<Vec<_>>()
        });
        for (pair, is_failed) in found.into_iter().flatten() {
            writers.entry(pair).or_default().push(is_failed);
        }
        Writers(writers)
    }
}

/// Returns one transaction's writes that appear in `wanted`. Each write comes with a flag that is true if the
/// transaction failed.
fn writes<'a, E: Events>(
    events: &'a E,
    row: u32,
    wanted: &HashSet<(&'a str, &'a str)>,
) -> Vec<((&'a str, &'a str), bool)> {
    let invoked = row as usize;
    let ended = events.partner(invoked).map(|row| (row, events.kind(row)));
    let describing_row = ended.filter(|&(_, kind)| kind == Kind::Ok).map_or(invoked, |(row, _)| row);
    let is_failed = ended.is_some_and(|(_, kind)| kind == Kind::Fail);
    let mops = events.value(describing_row).and_then(elements).unwrap_or_default();
    let write = |mop: &'a str| match elements(mop)?.as_slice() {
        &[f, key, value] if f != "\"r\"" && wanted.contains(&(key, value)) => Some(((key, value), is_failed)),
        _ => None,
    };
    mops.into_iter().filter_map(write).collect()
}
