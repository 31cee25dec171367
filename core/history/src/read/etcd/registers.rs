//! Conversion of etcd requests to operations on compare-and-set registers. Each key has a register, and an additional
//! register holds the store's revision.
//!
//! If the requests are linearizable, the register operations are linearizable too. Behavior that a register cannot
//! express is omitted or weakened. The history's notes count these cases.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::ops::Bound;

use super::request::{Extent, Outcome, Range, Request, Step};
use super::versions::{ABSENT, Versions};
use crate::error::Result;
use crate::history::History;
use crate::kind::Kind;
use crate::note::{Correction, Notes};
use crate::read::events::Events;

/// The register that holds the store's revision.
const REVISION: &str = "(revision)";

/// A limit on the number of generated operations.
///
/// If a key is missing from the response to a range request, the reader generates a read of null for that key. The
/// reader stops generating such reads once this limit is reached.
const OPERATIONS_MAX: usize = 2_000_000;

enum Action {
    Read(String),
    Write(String),
    Swap(String, String),
    /// A compare-and-set that etcd rejected even though the key still had the expected revision.
    Refuse(String),
}

struct Operation<'a> {
    key: &'a str,
    action: Action,
    call: i64,
    end: i64,
    is_acknowledged: bool,
}

struct Converter<'a> {
    versions: &'a Versions<'a>,
    operations: Vec<Operation<'a>>,
    notes: Notes,
}

/// Builds the history of `requests`, which must be sorted by invocation time.
pub fn history<'a>(requests: &'a [Request], versions: &'a Versions<'a>) -> Result<History> {
    let mut converter = Converter { versions, operations: Vec::new(), notes: Notes::default() };
    converter.notes.add_some(Correction::EtcdKeys, None, 1);
    for request in requests {
        converter.conditions_and_writes(request);
        for (step, outcome) in request.done() {
            if let Step::Get(range) = step {
                converter.reads(request, range, outcome);
            }
        }
        converter.revocation(request);
    }
    converter.revisions(requests);
    let mut events = Events::new();
    push_events(converter.operations, &mut events)?;
    events.notes = converter.notes;
    events.into_history()
}

impl<'a> Converter<'a> {
    fn push(&mut self, request: &Request, key: &'a str, action: Action) {
        let is_acknowledged = request.response.is_some();
        // The return time of an indeterminate request is meaningless, and reports record it inconsistently.
        let end = if is_acknowledged { request.end } else { request.call };
        self.operations.push(Operation { key, action, call: request.call, end, is_acknowledged });
    }

    fn conditions_and_writes(&mut self, request: &'a Request) {
        let versions = self.versions;
        let has_failed = request.response.as_ref().is_some_and(|response| response.is_failure);
        let mut expected = BTreeMap::new();
        if has_failed {
            self.refusal(request);
        } else {
            for condition in &request.conditions {
                match condition.revision.and_then(|revision| versions.modified_at(&condition.key, revision)) {
                    Some(value) => drop(expected.insert(condition.key.as_str(), value)),
                    None => self.notes.add_some(Correction::EtcdCondition, None, 1),
                }
            }
        }
        if request.response.is_none() {
            for (branch, steps) in request.branches.iter().enumerate() {
                for (key, new) in steps.iter().filter_map(|step| self.written(step, 0)).collect::<Vec<_>>() {
                    self.write(request, key, expected.get(key).filter(|_| branch == 0).cloned(), new);
                }
            }
            return;
        }
        for (step, outcome) in request.done() {
            let Some((key, new)) = self.written(step, request.revision()) else { continue };
            match step {
                Step::Delete { .. } if !outcome.has_deleted => self.push(request, key, Action::Read(new)),
                Step::Delete { .. } => {
                    let old = expected.remove(key).or_else(|| self.deleted(request, key));
                    self.write(request, key, old, new);
                }
                _ => self.write(request, key, expected.remove(key), new),
            }
        }
        expected.into_iter().for_each(|(key, value)| self.push(request, key, Action::Read(value)));
    }

    /// Returns the key that a step writes and the register's new value.
    fn written(&self, step: &'a Step, revision: i64) -> Option<(&'a str, String)> {
        match step {
            Step::Get(_) => None,
            Step::Put { key, value, .. } => Some((key, self.versions.label(key, value, revision))),
            Step::Delete { key } => Some((key, ABSENT.to_owned())),
        }
    }

    fn write(&mut self, request: &Request, key: &'a str, old: Option<String>, new: String) {
        let action = match old {
            Some(old) => Action::Swap(old, new),
            None => Action::Write(new),
        };
        self.push(request, key, action);
    }

    /// Returns the value that `request` deleted from `key`, or `None` if the value is unknown.
    ///
    /// If the key was already absent, the deletion is invalid. The result is then a placeholder that differs from every
    /// written value, so the checker rejects the deletion.
    fn deleted(&mut self, request: &Request, key: &str) -> Option<String> {
        match self.versions.last_modified(key, request.revision() - 1) {
            Some(0) => Some("{\"exists\":true}".to_owned()),
            Some(revision) => self.versions.modified_at(key, revision),
            None => {
                self.notes.add_some(Correction::EtcdCondition, None, 1);
                None
            }
        }
    }

    /// Converts an etcd transaction whose conditions failed. A transaction with exactly one condition becomes a read of
    /// the tested key. Any other transaction is omitted, and is counted in a note.
    fn refusal(&mut self, request: &'a Request) {
        let before = request.revision() - i64::from(request.has_written());
        if let [condition] = &request.conditions[..] {
            let key = condition.key.as_str();
            let held = self.versions.last_modified(key, before).filter(|_| condition.revision.is_some());
            if let Some(value) = held.and_then(|revision| self.versions.modified_at(key, revision)) {
                let action = if held == condition.revision { Action::Refuse } else { Action::Read };
                return self.push(request, key, action(value));
            }
        }
        self.notes.add_some(Correction::EtcdCondition, None, 1);
    }

    fn reads(&mut self, request: &Request, range: &'a Range, outcome: &'a Outcome) {
        let versions = self.versions;
        if range.is_historical {
            return self.notes.add_some(Correction::EtcdHistorical, None, 1);
        }
        for found in &outcome.found {
            let value = match range.is_keys_only {
                true => versions.modified_at(&found.key, found.revision),
                false => Some(versions.label(&found.key, &found.value, found.revision)),
            };
            value.into_iter().for_each(|value| self.push(request, &found.key, Action::Read(value)));
        }
        if matches!(range.extent, Extent::Key) {
            if outcome.found.is_empty() {
                self.push(request, &range.start, Action::Read(ABSENT.to_owned()));
            }
            return;
        }
        if self.operations.len() > OPERATIONS_MAX {
            return self.notes.add_some(Correction::EtcdRange, None, 1);
        }
        let listed: HashSet<&str> = outcome.found.iter().map(|found| found.key.as_str()).collect();
        let last = listed.iter().max().copied();
        let keys = versions.keys.range::<str, _>((Bound::Included(range.start.as_str()), Bound::Unbounded));
        for (&name, key) in
            keys.take_while(|&(&name, _)| range.reaches(name) && (!outcome.has_more || Some(name) < last))
        {
            if !listed.contains(name) && key.first_put.is_some_and(|call| call <= request.end) {
                self.push(request, name, Action::Read(ABSENT.to_owned()));
            }
        }
    }

    /// Converts a lease revocation to indeterminate deletions, one for each value that was put with the lease.
    fn revocation(&mut self, request: &Request) {
        let versions = self.versions;
        let Some(lease) = request.revoked_lease else { return };
        self.notes.add_some(Correction::EtcdLease, None, 1);
        for &(key, value, revision) in versions.leased.get(&lease).into_iter().flatten() {
            self.push(request, key, Action::Swap(versions.label(key, value, revision), ABSENT.to_owned()));
        }
    }

    /// Generates the operations on the register that holds the store's revision. A write request increments the
    /// revision, and any other request reads the revision.
    ///
    /// A request may observe a revision that no acknowledged write created. The reader then adds an extra increment for
    /// that revision. This increment completes when the first response with that revision arrives.
    fn revisions(&mut self, requests: &[Request]) {
        let mut by_revision: BTreeMap<i64, Vec<&Request>> = BTreeMap::new();
        for request in requests.iter().filter(|request| request.revision() > 0) {
            by_revision.entry(request.revision()).or_default().push(request);
        }
        let mut before = ABSENT.to_owned();
        for (revision, group) in by_revision {
            let now = revision.to_string();
            let advance = || Action::Swap(before.clone(), now.clone());
            if !group.iter().any(|request| request.has_written()) {
                let end = group.iter().map(|request| request.end).min().unwrap_or_default();
                let call = group[0].call;
                self.operations.push(Operation { key: REVISION, action: advance(), call, end, is_acknowledged: true });
            }
            for request in group {
                self.push(request, REVISION, if request.has_written() { advance() } else { Action::Read(now.clone()) });
            }
            before = now;
        }
    }
}

/// Appends the events of `operations` in time order. If one operation ends exactly when another begins, the two count
/// as concurrent. One request can yield several concurrent operations, so each operation gets the lowest idle process
/// number.
fn push_events(operations: Vec<Operation<'_>>, events: &mut Events) -> Result<()> {
    let mut order: Vec<(i64, bool, usize)> = Vec::with_capacity(2 * operations.len());
    for (place, operation) in operations.iter().enumerate() {
        order.extend([(operation.call, false, place), (operation.end, true, place)]);
    }
    order.sort_unstable();
    let mut processes = vec![0; operations.len()];
    let (mut idle, mut unused) = (BTreeSet::new(), 0..);
    for (time, is_end, place) in order {
        let Operation { key, action, is_acknowledged, .. } = &operations[place];
        if !is_end {
            processes[place] = idle.pop_first().or_else(|| unused.next()).unwrap_or_default();
        } else if *is_acknowledged {
            idle.insert(processes[place]);
        }
        let (f, value) = match action {
            Action::Read(_) | Action::Refuse(_) if !is_end => ("read", ABSENT.to_owned()),
            Action::Read(value) => ("read", value.clone()),
            Action::Refuse(value) => ("read", format!("{{\"other than\":{value}}}")),
            Action::Write(value) => ("write", value.clone()),
            Action::Swap(old, new) => ("cas", format!("[{old},{new}]")),
        };
        let kind = match (is_end, is_acknowledged) {
            (false, _) => Kind::Invoke,
            (true, true) => Kind::Ok,
            (true, false) => Kind::Info,
        };
        let value = Some(value.as_str()).filter(|value| *value != ABSENT);
        events.columns.push(time, processes[place], kind, f, [Some(key), value])?;
    }
    Ok(())
}
