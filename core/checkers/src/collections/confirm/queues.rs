//! Confirms the findings of the queue checker.
use super::claim::{Claim, Operation, Roles, confirm, ineffective_source, times};
use crate::collections::object::Object;
use crate::collections::queue::is_empty_error;
use crate::collections::report::Report;
use crate::events::Events;
use crate::model::NEVER;
use crate::sorting::sort_by_integer;

/// Confirms findings of `total-queue`. `drained` means that the queue is empty when the history ends.
pub fn queue<E: Events>(object: &Object<'_, E>, report: &mut Report, drained: bool) {
    confirm(object, report, mentioned_values, |claim| match claim.kind {
        "lost" => lost(claim, drained),
        "duplicate" | "unexpected" => excess_dequeues(claim),
        _ => None,
    });
}

fn mentioned_values<'a>(op: &Operation<'a>) -> Vec<&'a str> {
    if op.f == "enqueue" {
        return op.asked.into_iter().collect();
    }
    taken(op)
}

/// Returns the values that an operation certainly dequeued.
fn taken<'a>(op: &Operation<'a>) -> Vec<&'a str> {
    match op.f {
        "dequeue" if op.is_ok => op.answer.into_iter().collect(),
        "drain" => op.list(),
        _ => Vec::new(),
    }
}

fn puts<'c, 'a>(claim: &Claim<'c, 'a>, value: &'c str) -> impl Iterator<Item = &'c Operation<'a>> + use<'c, 'a> {
    claim.of(value).iter().filter(move |op| op.f == "enqueue" && op.asked == Some(value) && !op.is_failed)
}

/// Confirms that a value was dequeued too often. At some moment, its dequeues outnumbered its possible enqueues.
fn excess_dequeues(claim: &Claim<'_, '_>) -> Roles {
    let got = |op: &Operation<'_>| times(&taken(op), claim.about);
    let mut gets: Vec<_> = claim.witness.iter().filter(|op| got(op) > 0).collect();
    sort_by_integer(&mut gets, |op| op.ret);
    let count = |until: i64| gets.iter().filter(|op| op.ret <= until).map(|op| got(op)).sum::<usize>();
    let fed = |until: i64| puts(claim, claim.about).filter(move |put| put.call <= until);
    let until = match claim.kind {
        "duplicate" => (count(NEVER) > fed(NEVER).count()).then_some(NEVER)?,
        _ => gets.iter().map(|op| op.ret).find(|&ret| count(ret) > fed(ret).count())?,
    };
    let mut roles: Vec<u32> = fed(until).map(|put| put.row).collect();
    if !roles.iter().all(|row| claim.witness.iter().any(|op| op.row == *row)) {
        return None;
    }
    roles.extend(gets.iter().filter(|op| op.ret <= until).map(|op| op.row));
    if claim.kind == "unexpected" {
        roles.extend(ineffective_source(claim, |op| op.f == "enqueue" && (op.is_failed || op.call > until))?);
    }
    Some(roles)
}

fn found_empty(op: &Operation<'_>) -> bool {
    match op.f {
        "drain" => op.is_ok,
        "dequeue" => op.is_ok && op.answer.is_none() || op.is_failed && op.error.is_some_and(is_empty_error),
        _ => false,
    }
}

/// Confirms that the queue lost values. For example, three values were missing from the empty queue, but only two
/// dequeues were indeterminate.
fn lost(claim: &Claim<'_, '_>, drained: bool) -> Roles {
    let is_before = |empty: &Operation<'_>| {
        let mut acknowledged = puts(claim, claim.about).filter(|put| put.is_ok);
        acknowledged.any(|put| put.ret < empty.call)
    };
    let proofs = claim.witness.iter().filter(|op| found_empty(op) && is_before(op));
    proofs
        .map(Some)
        .chain(drained.then_some(None))
        .find_map(|proof| missing_by(claim, proof.map_or(NEVER, |empty| empty.ret), proof))
}

/// Confirms that the missing values outnumber the indeterminate dequeues.
///
/// The values are counted when the operation `proof` found the queue empty. If `proof` is `None`, they are counted at
/// the end of the history.
fn missing_by<'a>(claim: &Claim<'_, 'a>, until: i64, proof: Option<&Operation<'a>>) -> Roles {
    let sure = |put: &Operation<'_>| put.f == "enqueue" && put.is_ok;
    let (mut empties, mut takers) = (Vec::new(), Vec::new());
    for op in claim.all() {
        let is_unknown = !op.is_ok && !op.is_failed;
        match op.f {
            "drain" if is_unknown && op.call <= until => return None,
            "dequeue" if is_unknown && op.call <= until => takers.push(op.row),
            _ if found_empty(&op) && op.ret <= until => empties.push(op.call),
            _ => {}
        }
    }
    let is_proved = |put: &Operation<'_>| until == NEVER || empties.iter().any(|&call| put.ret < call);
    let mut values: Vec<&str> = claim.witness.iter().filter(|op| sure(op)).filter_map(|op| op.asked).collect();
    values.sort_unstable();
    values.dedup();
    let (mut missing, mut roles) = (0, takers.clone());
    for value in values {
        let put: Vec<&Operation<'_>> = puts(claim, value).collect();
        let got = claim.of(value).iter().filter(|op| times(&taken(op), value) > 0);
        let got: Vec<(u32, usize)> = got.map(|op| (op.row, times(&taken(op), value))).collect();
        let must = put.iter().filter(|op| op.is_ok && is_proved(op)).count();
        missing += must.saturating_sub(got.iter().map(|got| got.1).sum());
        // If a value was enqueued more than once, any copy may be the missing one.
        roles.extend(put.iter().map(|op| op.row));
        roles.extend(got.iter().map(|got| got.0));
    }
    roles.extend(proof.map(|empty| empty.row));
    let is_whole = roles.iter().all(|row| claim.witness.iter().any(|op| op.row == *row));
    (missing > takers.len() && is_whole).then_some(roles)
}
