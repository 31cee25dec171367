//! Confirms the findings of the long fork, causal reverse and Adya G2 checkers.
use super::claim::{Claim, Operation, Roles, confirm, ineffective_source, nothing};
use crate::collections::object::Object;
use crate::collections::report::Report;
use crate::events::Events;
use crate::json::{elements, pair};

/// Confirms that an observed value was never written, or was written only by failed operations. The predicates `wrote`
/// and `saw` select the operations that wrote the value and that observed it.
fn from_nowhere<'a>(
    claim: &Claim<'_, 'a>,
    wrote: impl Fn(&Operation<'a>) -> bool,
    saw: impl Fn(&Operation<'a>) -> bool,
) -> Roles {
    let reader = claim.first(&saw)?;
    let mut roles = ineffective_source(claim, &wrote)?;
    let writes: Vec<_> = claim.of(claim.about).iter().filter(|op| wrote(op)).collect();
    let is_so = writes.iter().all(|op| op.is_failed) && writes.is_empty() == (claim.kind == "thin-air");
    roles.push(reader.row);
    is_so.then_some(roles)
}

fn is_write(op: &Operation<'_>) -> bool {
    matches!(op.f, "write" | "add")
}

fn written<'a>(op: &Operation<'a>) -> Vec<&'a str> {
    op.asked.filter(|_| is_write(op)).into_iter().collect()
}

/// Confirms findings of `causal-reverse`. `Claim::about` holds the value that a read missed or should not have seen.
pub fn causal_reverse<E: Events>(object: &Object<'_, E>, report: &mut Report) {
    confirm(object, report, written, |claim| {
        if claim.kind != "causal-reverse" {
            let saw = |op: &Operation<'_>| op.returned("read") && op.list().contains(&claim.about);
            return from_nowhere(claim, |op| is_write(op) && op.asked == Some(claim.about), saw);
        }
        let is_missing = |op: &Operation<'_>| is_write(op) && op.is_ok && op.asked == Some(claim.about);
        let write = claim.first(is_missing)?;
        let is_later = |op: &&Operation<'_>| is_write(op) && !op.is_failed && write.ret < op.call;
        for later in claim.witness.iter().filter(is_later) {
            let saw_one = |op: &Operation<'_>| {
                let seen = op.list();
                op.returned("read")
                    && later.asked.is_some_and(|value| seen.contains(&value))
                    && !seen.contains(&claim.about)
            };
            if let Some(read) = claim.first(saw_one) {
                return Some(vec![read.row, later.row, write.row]);
            }
        }
        None
    });
}

/// Returns the (key, value) pairs of a transaction's micro-operations whose function is `f`.
fn steps<'a>(text: Option<&'a str>, f: &str) -> Vec<(&'a str, &'a str)> {
    let step = |text: &'a str| match elements(text)?.as_slice() {
        &[name, key, value] if name.trim_matches('"') == f => Some((key, value)),
        _ => None,
    };
    text.and_then(elements).unwrap_or_default().into_iter().filter_map(step).collect()
}

fn reads<'a>(op: &Operation<'a>) -> Vec<(&'a str, &'a str)> {
    steps(op.answer.filter(|_| op.is_ok), "r")
}

/// Confirms findings of `long-fork`. `Claim::about` holds the key that the finding concerns.
pub fn long_fork<E: Events>(object: &Object<'_, E>, report: &mut Report) {
    confirm(object, report, keys_written, |claim| {
        if claim.kind == "long-fork" {
            return claim.pair(are_forked).map(|(one, other)| vec![one.row, other.row]);
        }
        claim.witness.iter().flat_map(reads).filter(|(key, value)| *key == claim.about && *value != "null").find_map(
            |step| {
                let wrote = |op: &Operation<'_>| steps(op.asked, "w").contains(&step);
                from_nowhere(claim, wrote, |op| reads(op).contains(&step))
            },
        )
    });
}

fn keys_written<'a>(op: &Operation<'a>) -> Vec<&'a str> {
    steps(op.asked, "w").into_iter().map(|step| step.0).collect()
}

/// Returns whether two reads form a long fork. Each must have seen a write that the other missed.
fn are_forked(one: &Operation<'_>, other: &Operation<'_>) -> bool {
    let (one, other) = (reads(one), reads(other));
    let saw_more = |a: &[(&str, &str)], b: &[(&str, &str)]| {
        let is_ahead = |&(key, value): &(&str, &str)| {
            let once = |reads: &[(&str, &str)]| reads.iter().filter(|read| read.0 == key).count() == 1;
            value != "null" && once(a) && once(b) && b.contains(&(key, "null"))
        };
        a.iter().any(is_ahead)
    };
    saw_more(&one, &other) && saw_more(&other, &one)
}

/// Confirms findings of `adya-g2`: two inserts for one key were acknowledged.
pub fn adya_g2<E: Events>(object: &Object<'_, E>, report: &mut Report) {
    let events = object.events;
    confirm(object, report, nothing, |claim| {
        let inserted = |op: &Operation<'_>| {
            let own = events.key(op.row as usize);
            let key = own.or_else(|| op.asked.and_then(pair).map(|(key, _)| key));
            op.returned("insert") && key == Some(claim.about)
        };
        claim.pair(|one, other| inserted(one) && inserted(other)).map(|(one, other)| vec![one.row, other.row])
    });
}
