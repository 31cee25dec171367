//! Shared support for confirming findings. A [`Claim`] gives access to one finding, the operations reported as its
//! proof (its *witness*), and the rest of the history.
use std::collections::HashMap;

use crate::collections::object::Object;
use crate::collections::report::{Finding, Report};
use crate::events::{Events, Kind};
use crate::json::elements;
use crate::model::NEVER;

/// An operation as recorded in its events.
#[derive(Clone, Debug)]
pub struct Operation<'a> {
    pub row: u32,
    pub process: i64,
    pub f: &'a str,
    pub is_ok: bool,
    pub is_failed: bool,
    pub call: i64,
    /// The return time, or `NEVER` if the operation is not known to have ended.
    pub ret: i64,
    /// The time of its completion of any type, or `NEVER`.
    pub ended: i64,
    pub asked: Option<&'a str>,
    pub answer: Option<&'a str>,
    pub error: Option<&'a str>,
}

impl<'a> Operation<'a> {
    pub fn of(events: &'a dyn Events, row: u32) -> Self {
        let invoked = row as usize;
        let ended = events.partner(invoked);
        let kind = ended.map_or(Kind::Info, |row| events.kind(row));
        Self {
            row,
            process: events.process(invoked),
            f: events.f(invoked),
            is_ok: kind == Kind::Ok,
            is_failed: kind == Kind::Fail,
            call: i64::from(row),
            ret: ended.filter(|_| kind != Kind::Info).map_or(NEVER, |row| row as i64),
            ended: ended.map_or(NEVER, |row| row as i64),
            asked: events.value(invoked),
            answer: ended.and_then(|row| events.value(row)),
            error: ended.and_then(|row| events.error(row)),
        }
    }

    /// Returns the elements of the list that the operation returned.
    pub fn list(&self) -> Vec<&'a str> {
        self.answer.filter(|_| self.is_ok).and_then(elements).unwrap_or_default()
    }

    pub fn returned(&self, f: &str) -> bool {
        self.is_ok && self.f == f
    }
}

pub struct Claim<'c, 'a> {
    pub kind: &'static str,
    pub about: &'c str,
    /// The operations reported as proof of the finding.
    pub witness: &'c [Operation<'a>],
    events: &'a dyn Events,
    rows: &'a [u32],
    mentions: &'c HashMap<String, Vec<Operation<'a>>>,
}

impl<'c, 'a> Claim<'c, 'a> {
    /// Returns all operations that mention `value`.
    ///
    /// Only some values are indexed: `about`, and the arguments of the witness operations. For any other value, the
    /// result is empty.
    pub fn of(&self, value: &str) -> &'c [Operation<'a>] {
        self.mentions.get(value).map_or(&[], Vec::as_slice)
    }

    pub fn all(&self) -> impl DoubleEndedIterator<Item = Operation<'a>> + use<'a, 'c> {
        let events = self.events;
        let rows: &'a [u32] = self.rows;
        rows.iter().map(move |&row| Operation::of(events, row))
    }

    pub fn first(&self, is_it: impl Fn(&Operation<'a>) -> bool) -> Option<&'c Operation<'a>> {
        self.witness.iter().find(|op| is_it(op))
    }

    /// Returns the first pair of distinct witness operations that satisfies the predicate. Both orders of each pair are
    /// tried.
    pub fn pair(
        &self,
        are_they: impl Fn(&Operation<'a>, &Operation<'a>) -> bool,
    ) -> Option<(&'c Operation<'a>, &'c Operation<'a>)> {
        let pairs = self.witness.iter().flat_map(|one| self.witness.iter().map(move |other| (one, other)));
        pairs.into_iter().find(|(one, other)| one.row != other.row && are_they(one, other))
    }
}

/// The rows of the operations that prove an anomaly, or `None` if the anomaly's definition is not met.
pub type Roles = Option<Vec<u32>>;

/// Checks every finding of an object against the definition of its anomaly.
///
/// A finding that fails this check is moved to `unconfirmed`, because either the checker or the definition is wrong.
/// `mentioned_values` returns the values that an operation mentions.
pub fn confirm<E: Events>(
    object: &Object<'_, E>,
    report: &mut Report,
    mentioned_values: for<'d> fn(&Operation<'d>) -> Vec<&'d str>,
    definition: impl Fn(&Claim<'_, '_>) -> Roles,
) {
    if report.findings.is_empty() {
        return;
    }
    let events: &dyn Events = object.events;
    let rows = object.rows();
    let witnesses: Vec<Vec<Operation<'_>>> =
        report.findings.iter().map(|found| found.ops.iter().map(|&row| Operation::of(events, row)).collect()).collect();
    let mut mentions: HashMap<String, Vec<Operation<'_>>> = HashMap::new();
    for (found, witness) in report.findings.iter().zip(&witnesses) {
        mentions.entry(found.about.clone()).or_default();
        for asked in witness.iter().filter_map(|op| op.asked) {
            mentions.entry(asked.to_owned()).or_default();
        }
    }
    for &row in rows {
        let op = Operation::of(events, row);
        for value in mentioned_values(&op) {
            if let Some(known) = mentions.get_mut(value).filter(|known| known.last().is_none_or(|last| last.row != row))
            {
                known.push(op.clone());
            }
        }
    }
    let judged = |(found, witness): (Finding, &Vec<Operation<'_>>)| {
        let about = &found.about;
        let claim = Claim { kind: found.kind, about, witness, events, rows, mentions: &mentions };
        let mut ops = definition(&claim).ok_or(found.kind)?;
        ops.sort_unstable();
        ops.dedup();
        Ok(Finding { ops, ..found })
    };
    for answer in std::mem::take(&mut report.findings).into_iter().zip(&witnesses).map(judged) {
        match answer {
            Ok(found) => report.findings.push(found),
            Err(kind) => report.unconfirmed.push(kind),
        }
    }
}

/// Returns an empty list. Pass this as `mentioned_values` if the witness operations alone prove the anomaly.
pub fn nothing<'a>(_: &Operation<'a>) -> Vec<&'a str> {
    Vec::new()
}

pub fn times(list: &[&str], value: &str) -> usize {
    list.iter().filter(|item| **item == value).count()
}

/// Finds an operation that tried to write the finding's value, but cannot explain why the value was seen. A failed
/// write is an example. `is_source` selects the candidate operations.
///
/// Returns the row of a candidate that is in the witness. Returns an empty list if the whole history has no candidates.
/// Returns `None` if the history has candidates, but none of them is in the witness.
pub fn ineffective_source<'a>(claim: &Claim<'_, 'a>, is_source: impl Fn(&Operation<'a>) -> bool) -> Roles {
    let sources: Vec<u32> = claim.of(claim.about).iter().filter(|op| is_source(op)).map(|op| op.row).collect();
    if sources.is_empty() {
        return Some(Vec::new());
    }
    claim.first(|op| sources.contains(&op.row)).map(|op| vec![op.row])
}
