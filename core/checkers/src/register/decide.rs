//! Checks the linearizability of one register with the fastest algorithm that applies.
use super::explain::{Labels, explain};
use super::machine::RegisterMachine;
use super::op::{Action, RegisterHistory, RegisterOp};
use super::outline::Outline;
use super::outline_proof::shortened;
use super::refusals::wrong_refusal;
use super::search_proof::{Reduced, reduce};
use super::witness::{by_brute_force, prove};
use super::zones::{Outcome, judge};
use crate::fast_verdict::FastVerdict;
use crate::intern::FastMap;
use crate::limits::Limits;
use crate::model::Interval;
use crate::refusal::WRONG_REFUSAL;
use crate::search::{Answer, Resource, Stopped, fast_verdict, search};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Verdict {
    pub outcome: Decision,
    pub method: Method,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Method {
    Zones,
    Search,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Decision {
    Linearizable,
    Violation(Proof),
    OutOfBudget(Stopped),
    /// The key was left undecided, because another key is not linearizable.
    Skipped,
    /// The checker found a violation, but an independent check did not confirm it. Neither result is trusted.
    Unconfirmed,
}

/// Operations that prove a violation, with the name of the anomaly and an explanation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Proof {
    pub ops: Vec<RegisterOp>,
    pub kind: &'static str,
    pub text: String,
}

/// Decides whether one register is linearizable. Uses the zone algorithm if its values are unique, and the search
/// otherwise.
pub fn decide(history: &RegisterHistory, labels: &impl Labels, limits: Limits) -> Verdict {
    by_zones(history, labels)
        .unwrap_or_else(|| Verdict { outcome: by_search(history, labels, limits), method: Method::Search })
}

/// Checks one register with the zone algorithm. Returns `None` if the values do not identify the write that each read
/// saw, or if refusals remain to be placed.
pub fn by_zones(history: &RegisterHistory, labels: &impl Labels) -> Option<Verdict> {
    let outcome = match judge(history) {
        Outcome::Linearizable => Decision::Linearizable,
        Outcome::Undecided => return None,
        Outcome::Violation(conflict) => prove(history, &conflict).map_or(Decision::Unconfirmed, |witness| {
            let (kind, text) = explain(&witness, labels);
            Decision::Violation(Proof { ops: witness.ops, kind, text })
        }),
    };
    Some(Verdict { outcome, method: Method::Zones })
}

/// Checks a register that the zone algorithm left undecided.
pub fn by_search(history: &RegisterHistory, labels: &impl Labels, limits: Limits) -> Decision {
    if !history.has_mismatch() {
        return by_plain_search(history, labels, limits);
    }
    if let Some(outline) = Outline::of(history) {
        return by_outline(history, outline, labels, limits.or_linear(history.ops.len()));
    }
    let decision = by_plain_search(history, labels, limits);
    if !matches!(decision, Decision::Violation(Proof { kind: WRONG_REFUSAL, .. }) | Decision::OutOfBudget(_)) {
        return decision;
    }
    // Other violations come first, because they cause wrong refusals. They can also be easier to find.
    let ops = history.ops.iter().filter(|op| !op.is_mismatch()).copied().collect();
    let others = RegisterHistory { ops, values: history.values, aborted: Vec::new() };
    let steps = limits.linear(others.ops.len()).steps;
    match by_plain_search(&others, labels, Limits { steps, ..limits }) {
        violation @ Decision::Violation(_) => violation,
        _ => decision,
    }
}

/// Like `by_search`, but returns only the verdict.
pub fn fast_search(history: &RegisterHistory, limits: Limits) -> FastVerdict {
    if let Some(mut outline) = history.has_mismatch().then(|| Outline::of(history)).flatten() {
        return fast_verdict(&mut outline.machine, &outline.ops, limits.or_linear(history.ops.len()));
    }
    let (mut machine, ops) = numbered(history);
    fast_verdict(&mut machine, &ops, limits)
}

fn by_outline(history: &RegisterHistory, mut outline: Outline, labels: &impl Labels, limits: Limits) -> Decision {
    match search(&mut outline.machine, &outline.ops, limits) {
        Answer::Linearizable => Decision::Linearizable,
        Answer::Unknown(stopped) => Decision::OutOfBudget(stopped),
        Answer::Illegal(refutation) => {
            let ops = shortened(&outline.sources(history, &refutation.ops), limits.half());
            let proof = wrong_refusal(&ops, labels).filter(|_| by_brute_force(&ops) != Some(true));
            proof.map_or(Decision::Unconfirmed, Decision::Violation)
        }
    }
}

fn by_plain_search(history: &RegisterHistory, labels: &impl Labels, limits: Limits) -> Decision {
    let (mut machine, ops) = numbered(history);
    match search(&mut machine, &ops, limits) {
        Answer::Linearizable => Decision::Linearizable,
        Answer::Unknown(stopped) => Decision::OutOfBudget(stopped),
        Answer::Illegal(refutation) => match reduce(history, &refutation, Limits { steps: u64::MAX, ..limits }) {
            Reduced::Denied => Decision::Unconfirmed,
            Reduced::Open => Decision::OutOfBudget(Stopped {
                out_of: Resource::Time,
                configurations: 0,
                linearizable_before: history.ops[refutation.stuck_at as usize].ret,
            }),
            Reduced::Confirmed(refuted) => {
                Decision::Violation(wrong_refusal(&refuted.ops, labels).unwrap_or_else(|| {
                    let (kind, text) = refuted.explain(labels);
                    Proof { ops: refuted.ops, kind, text }
                }))
            }
        },
    }
}

/// Builds the machine and the intervals of a history. Equal actions get equal numbers.
pub fn numbered(history: &RegisterHistory) -> (RegisterMachine, Vec<Interval>) {
    let mut actions: Vec<Action> = Vec::new();
    let mut numbers: FastMap<Action, u32> = FastMap::default();
    let ops = history.ops.iter().map(|op| {
        let action = *numbers.entry(op.action).or_insert_with(|| {
            actions.push(op.action);
            actions.len() as u32 - 1
        });
        Interval { call: op.call, ret: op.ret, action }
    });
    let ops = ops.collect();
    (RegisterMachine::new(actions), ops)
}
