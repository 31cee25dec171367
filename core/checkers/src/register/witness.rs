//! Reduces a conflict to the few operations that prove it.
//!
//! A proof is a small sub-history that is not linearizable. To be a proof, it must imply that the whole history is not
//! linearizable either, so only some changes are allowed.
//!
//! Reads can always be dropped. The writer of an observed value must stay, because otherwise the value would appear
//! never to have been written. However, a compare-and-set can be replaced with a plain write. The proof then does not
//! need the earlier values of the chain.
use std::collections::{HashMap, HashSet};

use super::chains::NONE;
use super::conflict::Conflict;
use super::machine::RegisterMachine;
use super::op::{Action, INITIAL, RegisterHistory, RegisterOp, Value};
use super::zones::{Outcome, judge};
use crate::brute;
use crate::model::Interval;
use crate::sorting::sort_by_pair;

/// The maximum number of operations in an extended proof. An extended proof also shows the compare-and-sets that led to
/// the conflicting values.
const READABLE_OPS_MAX: usize = 6;

/// A sub-history that is not linearizable, confirmed by brute force.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Witness {
    /// The operations, sorted by call. A compare-and-set may appear as a plain write of its new value.
    pub ops: Vec<RegisterOp>,
    /// The conflict. It identifies each operation by its index in `ops`.
    pub conflict: Conflict,
}

/// Reduces `conflict` to a proof of a few operations. Returns `None` if brute force does not confirm the violation,
/// which must then not be reported.
pub fn prove(history: &RegisterHistory, conflict: &Conflict) -> Option<Witness> {
    let lineage = Lineage::of(history);
    let core = Core::of(history, conflict);
    let full = lineage.supported(&core, true);
    let best = if core.is_whole {
        full?
    } else {
        let short = shrink(lineage.supported(&core, false)?);
        let limit = READABLE_OPS_MAX.max(short.len());
        full.map(shrink).filter(|ops| ops.len() <= limit && is_violation(ops)).unwrap_or(short)
    };
    is_violation(&best).then(|| Witness { conflict: reduced_conflict(&best, history, conflict), ops: best })
}

struct Core {
    ops: Vec<u32>,
    /// The values whose order is in question. The proof can omit the compare-and-sets that led up to these values.
    places: HashSet<Value>,
    /// True if the proof must not be shrunk. This is the case if the compare-and-sets form a cycle, or if an observed
    /// value has no valid write.
    is_whole: bool,
}

impl Core {
    fn of(history: &RegisterHistory, conflict: &Conflict) -> Core {
        let action = |op: u32| history.ops[op as usize].action;
        let (ops, place, is_whole) = match conflict {
            Conflict::ThinAir { observer } | Conflict::Aborted { observer, .. } => (vec![*observer], None, true),
            Conflict::Cycle { ops } => (ops.clone(), None, true),
            Conflict::Fork { first, second } => (vec![*first, *second], action(*first).observed(), false),
            Conflict::Order { earlier, later } => (vec![*earlier, *later], None, false),
            Conflict::Zones { first: Some(first), second, third, fourth } => {
                (vec![*first, *second, *third, *fourth], None, false)
            }
            Conflict::Zones { first: None, second, third, fourth } => {
                (vec![*second, *third, *fourth], Some(INITIAL), false)
            }
        };
        let of_ops = ops.iter().filter_map(|&op| action(op).written().or(action(op).observed()));
        let places = of_ops.chain(place).collect();
        Core { ops, places, is_whole }
    }
}

/// For each value, the operation that wrote it and an operation that observed it.
struct Lineage<'a> {
    history: &'a RegisterHistory,
    writer: Vec<u32>,
    observer: Vec<u32>,
}

impl<'a> Lineage<'a> {
    fn of(history: &'a RegisterHistory) -> Self {
        let mut writer = vec![NONE; history.values as usize];
        for (index, op) in history.ops.iter().enumerate() {
            if let Some(value) = op.action.written() {
                writer[value as usize] = index as u32;
            }
        }
        let mut observer = vec![NONE; history.values as usize];
        for (index, op) in history.ops.iter().enumerate().filter(|(_, op)| !op.is_pending()) {
            let mut observation = op.action.observed().map(|value| (value, index as u32));
            while let Some((value, by)) = observation.filter(|(value, _)| observer[*value as usize] == NONE) {
                observer[value as usize] = by;
                let by = writer[value as usize];
                observation = history.ops.get(by as usize).and_then(|op| op.action.observed()).map(|value| (value, by));
            }
        }
        Lineage { history, writer, observer }
    }

    fn writer(&self, value: Value) -> Option<u32> {
        let writer = self.writer[value as usize];
        (value != INITIAL && writer != NONE).then_some(writer)
    }

    /// Returns the operations of `core`, plus the operations that they depend on. Each observed value needs its writer,
    /// and each indeterminate write needs an operation that observed it. Returns `None` if there are too many
    /// operations for brute force.
    ///
    /// Unless `full` is set, omits the compare-and-sets that led up to the values in `core.places`. The first
    /// compare-and-set that remains in each chain then becomes a plain write.
    fn supported(&self, core: &Core, full: bool) -> Option<Vec<RegisterOp>> {
        let mut chosen: HashMap<u32, Action> = HashMap::new();
        let mut todo = core.ops.clone();
        while let Some(op) = todo.pop() {
            if chosen.len() > brute::OPS_MAX {
                return None;
            }
            if chosen.contains_key(&op) {
                continue;
            }
            let action = self.history.ops[op as usize].action;
            let starts_chain = !full && action.written().is_some_and(|value| self.leads(value, &core.places));
            let action = match (action, starts_chain) {
                (Action::Cas(_, to), true) => Action::Write(to),
                _ => action,
            };
            chosen.insert(op, action);
            todo.extend(action.observed().and_then(|value| self.writer(value)));
            if let Some(value) = action.written().filter(|_| self.history.ops[op as usize].is_pending()) {
                let observer = self.observer[value as usize];
                todo.extend((observer != NONE).then_some(observer));
            }
        }
        let mut ops: Vec<RegisterOp> =
            chosen.into_iter().map(|(op, action)| RegisterOp { action, ..self.history.ops[op as usize] }).collect();
        sort_by_pair(&mut ops, |op| (op.call, op.id.into()));
        Some(ops)
    }

    /// Returns whether `value` is at the front of its chain, in the sense that none of the earlier values is in
    /// `places`.
    fn leads(&self, value: Value, places: &HashSet<Value>) -> bool {
        let before = |value: &Value| self.history.ops[self.writer(*value)? as usize].action.observed();
        // Bound the walk in case of a cycle. There are no more values than operations.
        let ancestors = std::iter::successors(before(&value), before).take(self.history.ops.len());
        !ancestors.into_iter().any(|ancestor| places.contains(&ancestor))
    }
}

/// Drops operations one at a time, as long as the remaining operations still violate linearizability.
fn shrink(mut ops: Vec<RegisterOp>) -> Vec<RegisterOp> {
    let mut at = 0;
    while at < ops.len() {
        let mut rest = ops.clone();
        let gone = rest.remove(at);
        let needed =
            gone.action.written().is_some_and(|value| rest.iter().any(|op| op.action.observed() == Some(value)));
        if !needed && is_violation(&rest) {
            ops = rest;
            at = 0;
        } else {
            at += 1;
        }
    }
    ops
}

fn is_violation(ops: &[RegisterOp]) -> bool {
    by_brute_force(ops) == Some(false)
}

/// Returns whether the operations are linearizable, or `None` if there are too many for brute force.
pub fn by_brute_force(ops: &[RegisterOp]) -> Option<bool> {
    let mut machine = RegisterMachine::new(ops.iter().map(|op| op.action).collect());
    let intervals: Vec<Interval> = ops
        .iter()
        .enumerate()
        .map(|(action, op)| Interval { call: op.call, ret: op.ret, action: action as u32 })
        .collect();
    brute::is_linearizable(&mut machine, &intervals)
}

/// Finds the conflict again in the reduced history `ops`. The result holds indices into `ops`.
fn reduced_conflict(ops: &[RegisterOp], history: &RegisterHistory, original: &Conflict) -> Conflict {
    let (reduced, numbers) = RegisterHistory::renumbered(ops);
    let aborted = history.aborted.iter().filter_map(|&(id, value)| Some((id, *numbers.get(&value)?))).collect();
    match judge(&RegisterHistory { aborted, ..reduced }) {
        Outcome::Violation(conflict) => conflict,
        Outcome::Linearizable | Outcome::Undecided => original.clone(),
    }
}
