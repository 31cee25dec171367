//! Checks the linearizability of mutexes and semaphores, including their refusals.
//!
//! The acquires and releases are checked first, by `objects`. A refusal that describes the state is an observation of
//! the lock, so the keys that have such refusals are then searched for an order that also explains these.
mod mutex;
mod proof;
mod semaphore;

use crate::budget_sharing::share_budget;
use crate::events::{Events, Kind, invocations_by_key};
use crate::fast_verdict::FastVerdict;
use crate::limits::Limits;
use crate::models::Permits;
use crate::objects::{self, Finding, Method, Object};
use crate::refusal::{Reason, WRONG_REFUSAL};
use crate::search::Resource;

/// A failed operation whose error describes the lock. `call` and `ret` are rows.
#[derive(Clone, Copy)]
struct Refusal<'a> {
    call: usize,
    ret: usize,
    reason: Reason<'a>,
}

/// Checks each lock, stopping at the first violation. `locks` holds one object for each key of `events`.
pub fn check(events: &impl Events, locks: &[Object<'_, Permits>], limits: Limits) -> Vec<(Finding, Method)> {
    let mut findings = objects::check(events, locks, limits);
    // Once a lock is corrupt, wrong refusals are only a consequence.
    if findings.iter().any(|(finding, _)| matches!(finding, Finding::Violation { .. })) {
        return findings;
    }
    for (at, finding) in with_refusals(events, locks, limits) {
        if findings[at].0 == Finding::Linearizable || matches!(finding, Finding::Violation { .. }) {
            findings[at] = (finding, Method::Search);
        }
    }
    findings
}

/// Like `check`, but returns only the worst verdict, or `None` if there are no locks.
pub fn fast_verdict(events: &impl Events, locks: &[Object<'_, Permits>], limits: Limits) -> Option<FastVerdict> {
    let without_refusals = objects::fast_verdict(locks, limits)?;
    if without_refusals == FastVerdict::Violation {
        return Some(without_refusals);
    }
    let verdicts = with_refusals(events, locks, limits).into_iter().map(|(_, finding)| match finding {
        Finding::Linearizable => FastVerdict::Linearizable,
        Finding::Violation { .. } | Finding::Unconfirmed => FastVerdict::Violation,
        Finding::OutOfBudget(stopped) if stopped.out_of == Resource::Time => FastVerdict::OutOfTime,
        Finding::OutOfBudget(_) | Finding::Skipped => FastVerdict::OutOfBudget,
    });
    verdicts.chain([without_refusals]).max()
}

/// Searches the locks that have refusals. Returns the index and the finding of each.
fn with_refusals(events: &impl Events, locks: &[Object<'_, Permits>], limits: Limits) -> Vec<(usize, Finding)> {
    if !(0..events.len()).any(|row| reason(events, row).is_some()) {
        return Vec::new();
    }
    let keys = invocations_by_key(events);
    let refusals_of = |rows: &[u32]| Vec::from_iter(rows.iter().filter_map(|&row| refusal(events, row as usize)));
    let refusals: Vec<Vec<Refusal>> = keys.iter().map(|(_, rows)| refusals_of(rows)).collect();
    let open: Vec<usize> = (0..locks.len()).filter(|&at| !refusals[at].is_empty()).collect();
    let sizes: Vec<usize> = open.iter().map(|&at| keys[at].1.len()).collect();
    let findings = share_budget(&sizes, limits, false, Finding::turn, &|item, limits| {
        let (at, limits) = (open[item], limits.or_linear(sizes[item]));
        match locks[at].model.all {
            1 => mutex::check(events, &locks[at], &keys[at].1, &refusals[at], limits),
            _ => semaphore::check(events, &locks[at], &refusals[at], limits),
        }
    });
    open.iter().zip(findings).map(|(&at, finding)| (at, finding.unwrap_or(Finding::Skipped))).collect()
}

fn reason(events: &impl Events, completion: usize) -> Option<Reason<'_>> {
    (events.kind(completion) == Kind::Fail).then(|| Reason::of(events.error(completion)))?
}

fn refusal(events: &impl Events, call: usize) -> Option<Refusal<'_>> {
    let ret = events.partner(call)?;
    let reason = reason(events, ret)?;
    // A store may refuse to change a missing key, but a missing lock is not held.
    (reason != Reason::Missing || events.f(call) == "release").then_some(Refusal { call, ret, reason })
}

/// Returns the value of the invocation at `row`, unless it is null.
fn argument(events: &impl Events, row: usize) -> Option<&str> {
    events.value(row).filter(|&value| value != "null")
}

/// Reports the refusal that was invoked at the row `refused`. `rows` are the invocations that prove it wrong.
fn wrong_refusal(events: &impl Events, refused: usize, although: &str, mut rows: Vec<u32>) -> Finding {
    let (f, process) = (events.f(refused), events.process(refused));
    let argument = argument(events, refused).map_or_else(String::new, |value| format!(" {value}"));
    let text = format!("The {f}{argument} by process {process} was refused, although {although}.");
    rows.sort_unstable();
    rows.dedup();
    Finding::Violation { rows, kind: WRONG_REFUSAL, text }
}
