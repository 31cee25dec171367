//! Confirms the findings of the unique-ID, counter and bank checkers.
use std::borrow::Cow;

use super::claim::{Claim, Operation, confirm, nothing};
use crate::collections::bank::Bank;
use crate::collections::object::Object;
use crate::collections::report::Report;
use crate::events::Events;
use crate::json::{elements, members};

/// Confirms findings of `unique-ids`: two operations received the same identifier.
pub fn unique_ids<E: Events>(object: &Object<'_, E>, report: &mut Report) {
    confirm(object, report, nothing, |claim| {
        let got = |op: &Operation<'_>| op.returned("generate") && op.answer == Some(claim.about);
        claim.pair(|one, other| got(one) && got(other)).map(|(one, other)| vec![one.row, other.row])
    });
}

/// Confirms findings of `counter-bounds`. `Claim::about` holds the out-of-bounds value that a read returned.
pub fn counter<E: Events>(object: &Object<'_, E>, report: &mut Report, initial: i128) {
    confirm(object, report, nothing, |claim| {
        let (value, sign) = (number(Some(claim.about))?, if claim.kind == "below-bounds" { 1 } else { -1 });
        let seen = |op: &Operation<'_>| match op.answer {
            None | Some("null") => Some(initial),
            answer => number(answer),
        };
        let read = claim.first(|op| op.returned("read") && seen(op) == Some(value))?;
        // Negating all values turns the upper bound into a lower bound.
        let off_by = least(claim, read, initial, sign) - sign * value;
        if off_by <= 0 {
            return None;
        }
        let helps = |op: &&Operation<'_>| op.f == "add" && op.is_ok && op.ret < read.ret;
        let of_sign = |op: &&Operation<'_>| number(op.asked).is_some_and(|delta| delta.signum() == sign);
        let helpers = claim.witness.iter().filter(helps).filter(of_sign);
        Some(helpers.chain([read]).map(|op| op.row).collect())
    });
}

fn number(text: Option<&str>) -> Option<i128> {
    text?.parse().ok()
}

/// Returns the lowest value that the counter can have held during `read`. If `sign` is -1, returns the negation of the
/// highest value instead.
fn least(claim: &Claim<'_, '_>, read: &Operation<'_>, initial: i128, sign: i128) -> i128 {
    // Times are doubled so that an acknowledgement can count just after its timestamp.
    let (from, until) = (2 * i128::from(read.call), 2 * i128::from(read.ret));
    let mut sum = sign * initial;
    let mut changes: Vec<(i128, i128)> = Vec::new();
    for op in claim.all().filter(|op| op.f == "add" && !op.is_failed) {
        let delta = sign * number(op.asked).unwrap_or_default();
        let at = match op.is_ok {
            _ if delta < 0 => 2 * i128::from(op.call),
            true => 2 * i128::from(op.ret) + 1,
            false => continue,
        };
        if at <= from {
            sum += delta;
        } else if at <= until {
            changes.push((at, delta));
        }
    }
    changes.sort_unstable();
    let mut least = sum;
    for moment in changes.chunk_by(|one, other| one.0 == other.0) {
        sum += moment.iter().map(|change| change.1).sum::<i128>();
        least = least.min(sum);
    }
    least
}

/// Confirms findings of `bank`.
pub fn bank<E: Events>(object: &Object<'_, E>, report: &mut Report, bank: &Bank) {
    confirm(object, report, nothing, |claim| {
        let alone = |is_it: &dyn Fn(&Balances<'_>) -> bool| {
            let read = claim.first(|op| balances(op).is_some_and(|found| is_it(&found)))?;
            Some(vec![read.row])
        };
        let differ = |do_they: &dyn Fn(&Balances<'_>, &Balances<'_>) -> bool| {
            let both = |one: &Operation<'_>, other: &Operation<'_>| {
                balances(one).zip(balances(other)).is_some_and(|(one, other)| do_they(&one, &other))
            };
            claim.pair(both).map(|(one, other)| vec![one.row, other.row])
        };
        match (claim.kind, &bank.accounts, bank.total) {
            ("negative-balance", ..) => alone(&|found| !bank.negative_balances && found.has(|balance| balance < 0)),
            ("missing-balance", ..) => alone(&|found| found.0.iter().any(|(_, balance)| balance.is_none())),
            ("wrong-total", _, Some(right)) => alone(&|found| found.total().is_some_and(|sum| sum != right)),
            ("wrong-total", ..) => {
                differ(&|one, other| one.total().zip(other.total()).is_some_and(|(one, other)| one != other))
            }
            ("wrong-accounts", Some(accounts), _) => {
                let mut right: Vec<&str> = accounts.iter().map(String::as_str).collect();
                right.sort_unstable();
                alone(&|found| found.names() != right)
            }
            ("wrong-accounts", ..) => differ(&|one, other| one.names() != other.names()),
            _ => None,
        }
    });
}

/// The balances that a read found, sorted by account name.
struct Balances<'a>(Vec<(Cow<'a, str>, Option<i128>)>);

impl Balances<'_> {
    fn names(&self) -> Vec<&str> {
        self.0.iter().map(|(name, _)| &**name).collect()
    }

    fn has(&self, is_it: impl Fn(i128) -> bool) -> bool {
        self.0.iter().any(|(_, balance)| balance.is_some_and(&is_it))
    }

    /// Returns the sum of the balances, or `None` if a balance is missing.
    fn total(&self) -> Option<i128> {
        self.0.iter().map(|(_, balance)| *balance).sum()
    }
}

fn balances<'a>(op: &Operation<'a>) -> Option<Balances<'a>> {
    let text = op.answer.filter(|_| op.returned("read"))?;
    let mut found: Vec<_> = match elements(text) {
        Some(list) => (0..).zip(list).map(|(place, text)| (place.to_string().into(), number(Some(text)))).collect(),
        None => members(text)?.into_iter().map(|(name, text)| (name.into(), number(Some(text)))).collect(),
    };
    found.sort_unstable();
    Some(Balances(found))
}
