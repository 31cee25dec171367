//! Finds a compare-and-set that was refused although the register held the expected value.
//!
//! A refusal that reports a value is also a read, which the other algorithms check. Placing the refusals that report
//! none would need a search, so they are only compared with the periods in which the register's value is certain.
use super::decide::Proof;
use super::explain::Labels;
use super::op::{Action, RegisterHistory, RegisterOp, Value, INITIAL};

const WRONG_REFUSAL: &str = "wrong-refusal";

/// The refusals of one register that say more than a read does. Each is an `Action::Not` of its expected value.
#[derive(Clone, Debug, Default)]
pub struct Refusals {
    /// The first refusal that reported the value that it expected.
    pub(super) contradictory: Option<RegisterOp>,
    /// The refusals that reported a mismatch, but no value.
    pub(super) mismatches: Vec<RegisterOp>,
}

impl Refusals {
    /// Returns a refusal that contradicts itself, which no consistency model allows.
    pub fn contradiction(&self, labels: &impl Labels) -> Option<Proof> {
        Some(proof(self.contradictory?, Vec::new(), "the refusal itself reports that value", labels))
    }

    /// Returns a refusal that linearizability does not allow.
    pub fn violation(&self, history: &RegisterHistory, labels: &impl Labels) -> Option<Proof> {
        if self.contradictory.is_some() || self.mismatches.is_empty() {
            return self.contradiction(labels);
        }
        let periods = Periods::of(history);
        self.mismatches.iter().find_map(|refusal| {
            let evidence = periods.held_during(refusal)?;
            Some(proof(*refusal, evidence, "the register held that value during the whole request", labels))
        })
    }
}

fn expected(refusal: &RegisterOp) -> Value {
    let Action::Not(value) = refusal.action else { unreachable!("a refusal is a negation") };
    value
}

fn proof(refusal: RegisterOp, mut ops: Vec<RegisterOp>, why: &str, labels: &impl Labels) -> Proof {
    let text = format!(
        "A compare-and-set by process {} that expected {} was refused at {}, although {why}.",
        labels.process(refusal.id),
        labels.value(expected(&refusal)),
        labels.moment(refusal.ret),
    );
    ops.push(refusal);
    Proof { ops, kind: WRONG_REFUSAL, text }
}

/// The operations that show when the register held one value.
#[derive(Clone, Default)]
struct Sightings {
    writers: usize,
    /// Completed operations that left the value in the register. Both their calls and their returns ascend.
    left_by: Vec<RegisterOp>,
    /// Of the completed operations that found the value, the one that was invoked last.
    last_found_by: Option<RegisterOp>,
}

/// The last returns of all writes that were invoked up to `call`.
#[derive(Clone, Copy)]
struct Writes {
    call: i64,
    /// The value of the write that returned last, at `ret`.
    value: Value,
    ret: i64,
    /// The last return of a write of any other value.
    other_ret: i64,
}

const NO_WRITES: Writes = Writes { call: i64::MIN, value: INITIAL, ret: i64::MIN, other_ret: i64::MIN };

impl Writes {
    fn last_return_without(&self, value: Value) -> i64 {
        if value == self.value {
            self.other_ret
        } else {
            self.ret
        }
    }

    fn with(self, write: &RegisterOp, value: Value) -> Self {
        let RegisterOp { call, ret, .. } = *write;
        if ret > self.ret {
            Self { call, value, ret, other_ret: self.last_return_without(value) }
        } else if value == self.value {
            Self { call, ..self }
        } else {
            Self { call, other_ret: self.other_ret.max(ret), ..self }
        }
    }
}

/// An index of the periods in which the register's value is certain.
struct Periods {
    values: Vec<Sightings>,
    writes: Vec<Writes>,
}

impl Periods {
    /// Indexes a history whose operations are in the order of their calls.
    fn of(history: &RegisterHistory) -> Self {
        let mut values = vec![Sightings::default(); history.values as usize];
        values[INITIAL as usize].writers = 1;
        let mut writes = vec![NO_WRITES];
        for op in &history.ops {
            if let Some(value) = op.action.written() {
                values[value as usize].writers += 1;
                writes.push(writes[writes.len() - 1].with(op, value));
            }
            if op.is_pending() {
                continue;
            }
            if let Some(value) = op.action.observed() {
                values[value as usize].last_found_by = Some(*op);
            }
            if let Some(value) = op.action.written().or(op.action.observed()) {
                let left_by = &mut values[value as usize].left_by;
                left_by.truncate(left_by.partition_point(|earlier| earlier.ret < op.ret));
                left_by.push(*op);
            }
        }
        Self { values, writes }
    }

    /// Returns the operations that show that the register held the expected value throughout `refusal`.
    fn held_during(&self, refusal: &RegisterOp) -> Option<Vec<RegisterOp>> {
        let value = expected(refusal);
        let Sightings { writers, left_by, last_found_by } = &self.values[value as usize];
        let before = left_by[..left_by.partition_point(|op| op.ret < refusal.call)].last().copied();
        if before.is_none() && value != INITIAL {
            return None;
        }
        let writes = self.writes[self.writes.partition_point(|writes| writes.call < refusal.ret) - 1];
        if writes.last_return_without(value) <= before.map_or(i64::MIN, |op| op.call) {
            return Some(Vec::from_iter(before));
        }
        // A value that was written once cannot come back after it was replaced.
        let after = last_found_by.filter(|op| *writers == 1 && op.call > refusal.ret)?;
        Some(before.into_iter().chain([after]).collect())
    }
}
