//! Confirms the findings of the set checkers.
use std::cell::OnceCell;

use super::claim::{Claim, Operation, Roles, confirm, ineffective_source, times};
use crate::collections::object::Object;
use crate::collections::report::Report;
use crate::events::Events;

/// Confirms findings of `set-final`. The reads after row `mark` are final. Without a mark, only the last read is final.
pub fn set_final<E: Events>(object: &Object<'_, E>, report: &mut Report, mark: Option<usize>) {
    let last = OnceCell::new();
    confirm(object, report, mentioned_values, |claim| {
        let last = || *last.get_or_init(|| claim.all().rev().find(|op| op.returned("read")).map(|op| op.row));
        let is_final = |read: &Operation<'_>| match mark {
            Some(mark) => read.row as usize > mark,
            None => last() == Some(read.row),
        };
        match claim.kind {
            "lost" => {
                let is_lost = |add: &Operation<'_>, read: &Operation<'_>| is_missed(claim, add, read) && is_final(read);
                claim.pair(is_lost).map(|(add, read)| vec![add.row, read.row])
            }
            _ => wrong_read(claim, is_final),
        }
    });
}

/// Confirms findings of `set-full`.
pub fn set_full<E: Events>(object: &Object<'_, E>, report: &mut Report) {
    confirm(object, report, mentioned_values, |claim| match claim.kind {
        "lost" | "stale-read" => {
            let later = |read: &Operation<'_>| {
                claim.of(claim.about).iter().any(|op| holds(claim, op) && (op.call, op.row) > (read.call, read.row))
            };
            let known_before = |known: &Operation<'_>, read: &Operation<'_>| {
                is_missed(claim, known, read) || holds(claim, known) && lacks(claim, read) && known.ret < read.call
            };
            let is_it = |known: &Operation<'_>, read: &Operation<'_>| {
                known_before(known, read) && later(read) == (claim.kind == "stale-read")
            };
            claim.pair(is_it).map(|(known, read)| vec![known.row, read.row])
        }
        _ => wrong_read(claim, |_| true),
    });
}

fn mentioned_values<'a>(op: &Operation<'a>) -> Vec<&'a str> {
    match op.f {
        "add" => op.asked.into_iter().collect(),
        _ => op.list(),
    }
}

fn is_add(claim: &Claim<'_, '_>, op: &Operation<'_>) -> bool {
    op.f == "add" && op.asked == Some(claim.about)
}

fn holds(claim: &Claim<'_, '_>, op: &Operation<'_>) -> bool {
    op.returned("read") && op.list().contains(&claim.about)
}

fn lacks(claim: &Claim<'_, '_>, op: &Operation<'_>) -> bool {
    op.returned("read") && !op.list().contains(&claim.about)
}

/// Returns whether `read` lacks the element although `read` was invoked after `add` was acknowledged.
fn is_missed(claim: &Claim<'_, '_>, add: &Operation<'_>, read: &Operation<'_>) -> bool {
    is_add(claim, add) && add.is_ok && lacks(claim, read) && add.ret < read.call
}

fn wrong_read(claim: &Claim<'_, '_>, counts: impl Fn(&Operation<'_>) -> bool) -> Roles {
    match claim.kind {
        "duplicate" => {
            let is_twice = |op: &Operation<'_>| op.returned("read") && times(&op.list(), claim.about) > 1;
            claim.first(|op| is_twice(op) && counts(op)).map(|read| vec![read.row])
        }
        "unexpected" => {
            let may_explain = |read: &Operation<'_>, add: &Operation<'_>| {
                is_add(claim, add) && !add.is_failed && add.call <= read.ret
            };
            let is_explained = |read: &Operation<'_>| claim.of(claim.about).iter().any(|add| may_explain(read, add));
            let read = claim.first(|op| holds(claim, op) && counts(op) && !is_explained(op))?;
            let mut roles = ineffective_source(claim, |op| is_add(claim, op))?;
            roles.push(read.row);
            Some(roles)
        }
        _ => None,
    }
}
