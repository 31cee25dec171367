//! Checks the linearizability of objects of any data type: reads their operations from a history and returns a verdict
//! for each object.
mod explain;
mod proof;
mod reading;
mod verdict;

use crate::budget_sharing::{Turn, share_budget};
use crate::events::Events;
use crate::fast_verdict::{FastVerdict, fast_verdict_of};
use crate::limits::Limits;
use crate::model::Timed;
use crate::models::Readable;
use crate::monitors::{Judgement, Monitored};
use crate::parallel;
use crate::search::{Resource, Stopped};
pub use reading::{read, read_after};

/// The operations of one object, or of a group of objects linked by operations that touch several of them.
pub struct Object<'a, M: Readable> {
    pub key: Option<&'a str>,
    pub model: M,
    pub ops: Vec<Timed<M::Op>>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Finding {
    Linearizable,
    /// A violation, with the invocation rows of the conflicting operations and an explanation.
    Violation {
        rows: Vec<u32>,
        kind: &'static str,
        text: String,
    },
    OutOfBudget(Stopped),
    /// The object was left undecided, because another object is not linearizable.
    Skipped,
    /// The checker found a violation, but an independent check rejected it. Neither result is trusted.
    Unconfirmed,
}

impl Finding {
    pub(crate) fn turn(&self) -> Turn {
        match self {
            Finding::OutOfBudget(stopped) if stopped.out_of == Resource::Time => Turn::Unfinished,
            Finding::Violation { .. } => Turn::Violation,
            _ => Turn::Finished,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Method {
    Monitor,
    Search,
}

/// Checks whether each object is linearizable, stopping at the first violation. All objects share `limits`.
pub fn check<M: Monitored + Send>(
    events: &impl Events,
    objects: &[Object<'_, M>],
    limits: Limits,
) -> Vec<(Finding, Method)> {
    // A monitor's violation is scheduled like a search, since confirming it may require one.
    let open_with = |at: usize| match objects[at].model.judge(&objects[at].ops) {
        Judgement::Linearizable => None,
        Judgement::Violation(pattern) => Some((at, Some(pattern))),
        Judgement::Undecided => Some((at, None)),
    };
    let open: Vec<_> = parallel::map_indices(objects.len(), &open_with).into_iter().flatten().collect();
    let sizes: Vec<usize> = open
        .iter()
        .map(|(at, pattern)| pattern.as_ref().map_or(objects[*at].ops.len(), |pattern| pattern.ops.len()))
        .collect();
    let turn_of = |(finding, _): &(Finding, Method)| finding.turn();
    let found = share_budget(&sizes, limits, false, turn_of, &|item, limits| {
        let (object, pattern) = (&objects[open[item].0], open[item].1.as_ref());
        match pattern.map(|pattern| object.confirmed(events, pattern, limits.half())) {
            None => (object.searched(events, limits), Method::Search),
            Some(Finding::OutOfBudget(first)) => match object.searched(events, limits) {
                Finding::OutOfBudget(later) => (Finding::OutOfBudget(first.and(later)), Method::Search),
                finding => (finding, Method::Search),
            },
            Some(finding) => (finding, Method::Monitor),
        }
    });
    let mut findings = vec![(Finding::Linearizable, Method::Monitor); objects.len()];
    for ((at, _), finding) in open.iter().zip(found) {
        findings[*at] = finding.unwrap_or((Finding::Skipped, Method::Search));
    }
    findings
}

/// Decides whether all objects are linearizable, stopping at the first violation. Returns `None` if there are no
/// objects.
pub fn fast_verdict<M: Monitored + Send>(objects: &[Object<'_, M>], limits: Limits) -> Option<FastVerdict> {
    let quickly = |at: usize| match objects[at].model.judge(&objects[at].ops) {
        Judgement::Undecided => None,
        Judgement::Linearizable => Some(FastVerdict::Linearizable),
        Judgement::Violation(_) => Some(FastVerdict::Violation),
    };
    let by_search = |at: usize, limits: Limits| objects[at].fast_verdict_by_search(limits);
    fast_verdict_of(objects.len(), limits, &|at| objects[at].ops.len(), &quickly, &by_search)
}
