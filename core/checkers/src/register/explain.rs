//! Explanations of register violations: which client saw which value, when, and why that is impossible.
use super::conflict::Conflict;
use super::op::{Action, INITIAL, RegisterOp, Value};
use super::witness::Witness;
use crate::model::NEVER;

/// A source of the process numbers, values and times that appear in an explanation.
pub trait Labels {
    fn process(&self, id: u32) -> i64;
    /// Formats a value as it appears in the history.
    fn value(&self, value: Value) -> String;
    /// Formats a moment with its unit, such as "1,204 ms".
    fn moment(&self, moment: i64) -> String;
}

/// Returns the name of the anomaly and an explanation of one to three sentences.
pub fn explain(witness: &Witness, labels: &impl Labels) -> (&'static str, String) {
    let explainer = Explainer { ops: &witness.ops, labels };
    match &witness.conflict {
        Conflict::ThinAir { observer } => ("thin-air-read", explainer.thin_air(*observer)),
        Conflict::Aborted { observer, writer } => ("aborted-read", explainer.aborted(*observer, *writer)),
        Conflict::Fork { first, second } => ("forked-cas", explainer.fork(*first, *second)),
        Conflict::Cycle { ops } => ("non-linearizable", explainer.cycle(ops)),
        Conflict::Order { earlier, later } => explainer.order(*earlier, *later),
        Conflict::Zones { first, second, third, fourth } => explainer.zones(*first, *second, *third, *fourth),
    }
}

struct Explainer<'a, S> {
    ops: &'a [RegisterOp],
    labels: &'a S,
}

impl<S: Labels> Explainer<'_, S> {
    fn op(&self, index: u32) -> &RegisterOp {
        &self.ops[index as usize]
    }

    fn process(&self, index: u32) -> String {
        format!("process {}", self.labels.process(self.op(index).id))
    }

    fn called(&self, index: u32) -> String {
        self.labels.moment(self.op(index).call)
    }

    /// Formats the return time, as in "at 12 ms", or states that the client received no response.
    fn at(&self, index: u32) -> String {
        match self.op(index).ret {
            NEVER => "without receiving a response".to_owned(),
            time => format!("at {}", self.labels.moment(time)),
        }
    }

    /// Formats the return time of a completed operation. Proofs never rely on the return of a pending operation.
    fn returned(&self, index: u32) -> String {
        self.labels.moment(self.op(index).ret)
    }

    fn value(&self, value: Value) -> String {
        self.labels.value(value)
    }

    fn observed(&self, index: u32) -> String {
        self.value(self.op(index).action.observed().unwrap_or(INITIAL))
    }

    /// Returns the value that an operation wrote. If it wrote nothing, returns the value that it observed.
    fn place(&self, index: u32) -> Value {
        let action = self.op(index).action;
        action.written().or(action.observed()).unwrap_or(INITIAL)
    }

    /// Describes an operation, as in "process 3 read 7", "process 1 wrote 9" or "process 2 changed 7 into 9".
    fn phrase(&self, index: u32) -> String {
        let process = self.process(index);
        match self.op(index).action {
            Action::Read(value) => format!("{process} read {}", self.value(value)),
            Action::Write(value) => format!("{process} wrote {}", self.value(value)),
            Action::Cas(from, to) => format!("{process} changed {} into {}", self.value(from), self.value(to)),
            Action::Not(value) => format!("{process} found something other than {}", self.value(value)),
        }
    }

    fn thin_air(&self, observer: u32) -> String {
        let value = self.observed(observer);
        let phrase = capitalized(&self.phrase(observer));
        format!("{phrase} {}, but {value} was never written.", self.at(observer))
    }

    fn aborted(&self, observer: u32, writer: u32) -> String {
        let value = self.observed(observer);
        let phrase = capitalized(&self.phrase(observer));
        let writer = self.labels.process(writer);
        let when = self.at(observer);
        format!("{phrase} {when}, but the only write of {value}, by process {writer}, had failed.")
    }

    fn fork(&self, first: u32, second: u32) -> String {
        let (first, second) = if self.op(second).ret < self.op(first).ret { (second, first) } else { (first, second) };
        let from = self.observed(first);
        format!(
            "{} {}, and {} {}: both found {from}, which was written only once. One of the two updates was lost.",
            capitalized(&self.phrase(first)),
            self.at(first),
            self.phrase(second),
            self.at(second),
        )
    }

    fn cycle(&self, ops: &[u32]) -> String {
        let phrases: Vec<String> = ops.iter().map(|&op| self.phrase(op)).collect();
        format!(
            "{}: each found a value that another of them wrote, and nothing else wrote these values.",
            capitalized(&phrases.join(", "))
        )
    }

    /// Explains a contradiction: the values show that `earlier` took effect first, but real time shows that `later`
    /// took effect first.
    fn order(&self, earlier: u32, later: u32) -> (&'static str, String) {
        let (late, early) = (self.op(later), self.op(earlier));
        match (early.action, late.action) {
            (Action::Write(value) | Action::Cas(_, value), Action::Read(seen)) if value == seen => (
                "non-linearizable",
                format!(
                    "{} at {}, before the only write of {} was even invoked, by {} at {}.",
                    capitalized(&self.phrase(later)),
                    self.returned(later),
                    self.value(value),
                    self.process(earlier),
                    self.called(earlier),
                ),
            ),
            (Action::Read(value), _) => ("stale-read", self.stale(earlier, value, later)),
            _ => (
                "non-linearizable",
                format!(
                    "{} by {}, which is possible only after {}, but that operation was not invoked until {}.",
                    capitalized(&self.phrase(later)),
                    self.returned(later),
                    self.phrase(earlier),
                    self.called(earlier),
                ),
            ),
        }
    }

    /// Explains why `reader` should not have seen `value`. The operation `newer` had already written or seen a newer
    /// value.
    fn stale(&self, reader: u32, value: Value, newer: u32) -> String {
        let verb = match self.op(reader).action {
            Action::Cas(_, to) => format!("changed {} into {}", self.value(value), self.value(to)),
            _ => format!("read {}", self.value(value)),
        };
        let start = format!("{} {verb} at {}", capitalized(&self.process(reader)), self.called(reader));
        let done = self.returned(newer);
        let by = self.process(newer);
        match self.op(newer).action {
            Action::Write(new) => format!(
                "{start} although {} had been written over it by {by}, whose write was acknowledged at {done}.",
                self.value(new)
            ),
            Action::Cas(from, new) if from == value => {
                format!("{start} although {by} had replaced it by {}, acknowledged at {done}.", self.value(new))
            }
            Action::Cas(_, new) => format!(
                "{start} although {by} had already set a newer value, {}, acknowledged at {done}.",
                self.value(new)
            ),
            Action::Read(new) | Action::Not(new) => {
                format!("{start} although {by} had already read a newer value, {}, at {done}.", self.value(new))
            }
        }
    }

    /// Explains a `Conflict::Zones`, in which two chains of values each have to precede the other.
    fn zones(&self, first: Option<u32>, second: u32, third: u32, fourth: u32) -> (&'static str, String) {
        let is_read = |op: u32| matches!(self.op(op).action, Action::Read(_));
        // If possible, explain the conflict as a stale read.
        let starts_from_second = first.is_some() && is_read(second) && !is_read(fourth);
        let (evidence, reader, newer) = match first {
            Some(first) if starts_from_second => (Some((third, fourth)), second, first),
            _ => (first.map(|first| (first, second)), fourth, third),
        };
        let value = self.op(reader).action.observed().unwrap_or_else(|| self.place(reader));
        let kind = if is_read(reader) { "stale-read" } else { "non-linearizable" };
        let mut text = match self.op(reader).action {
            Action::Write(_) => return (kind, self.mutual_conflict(first, second, third, fourth)),
            _ => self.stale(reader, value, newer),
        };
        if let Action::Cas(..) = self.op(reader).action {
            text.push_str(" That write was lost.");
        }
        if let Some((older, successor)) = evidence {
            if self.is_obvious(older, value) && successor == newer {
                return (kind, text);
            }
            text.push_str(&format!(
                " {} is the newer of the two: {} by {}, before {} (invoked at {}).",
                self.value(self.place(newer)),
                self.phrase(older),
                self.returned(older),
                self.phrase(successor),
                self.called(successor),
            ));
        }
        (kind, text)
    }

    /// Returns whether the operation `older` is a plain write of `value`. If so, the order of the values needs no
    /// explanation.
    fn is_obvious(&self, older: u32, value: Value) -> bool {
        self.op(older).action == Action::Write(value)
    }

    /// Explains a conflict in which value X has to be newer than value Y, and Y has to be newer than X. This
    /// explanation is used when a single stale read does not explain the conflict.
    fn mutual_conflict(&self, first: Option<u32>, second: u32, third: u32, fourth: u32) -> String {
        let before = |a: u32, b: u32| {
            format!(
                "{} by {}, before {} (invoked at {})",
                self.phrase(a),
                self.returned(a),
                self.phrase(b),
                self.called(b)
            )
        };
        let (x, y) = (self.value(self.place(fourth)), self.value(self.place(third)));
        let start =
            first.map_or_else(|| format!("The history began with {x}"), |first| capitalized(&before(first, second)));
        format!("{start}, so {y} is newer than {x}; but {}, so {x} is newer than {y}.", before(third, fourth))
    }
}

fn capitalized(text: &str) -> String {
    let mut chars = text.chars();
    chars.next().map_or_else(String::new, |first| first.to_uppercase().chain(chars).collect())
}
