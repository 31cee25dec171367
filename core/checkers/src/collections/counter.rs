//! Counter checker: every read must lie between the minimum and maximum sums that the adds allow.
//!
//! A read takes effect at some time t between its call and its return. Every add acknowledged before t has happened.
//! Any other add called by t may have happened, unless it failed. The minimum sum at t therefore includes the
//! acknowledged increments and all decrements that may have happened. The maximum sum includes the acknowledged
//! decrements and all increments that may have happened. A read is valid only if its value lies between the lowest
//! minimum and the highest maximum over all t.
//!
//! Without decrements, this is the familiar range. The lower bound is the sum of the adds that were acknowledged before
//! the read was called. The upper bound is the sum of the adds that were called before the read returned.
//!
//! With decrements, the checker could bound increments and decrements separately, but bounding them together gives a
//! narrower range. Suppose that an increment was acknowledged before a decrement was called. Any sum that includes the
//! decrement must then include the increment too.
//!
//! The minimum sum changes only when an increment is acknowledged or a decrement is called. The successive sums are
//! stored in an array, and checking a read takes one range-minimum query on that array.
use super::confirm;
use super::object::{Object, Op, Outcome, each_key, short};
use super::report::Report;
use crate::events::{Events, Malformed};
use crate::json;

/// Checks a counter whose value before the first add is `initial`. A read of null, as of a missing key, has that value.
pub fn check_counter(events: &impl Events, initial: impl Into<i128>) -> Result<Report, Malformed> {
    let initial = initial.into();
    each_key(events, |object| check(object, initial))
}

struct Add {
    op: Op,
    delta: i128,
}

fn check<E: Events>(object: &Object<'_, E>, initial: i128) -> Result<Report, Malformed> {
    let (mut adds, mut reads) = (Vec::new(), Vec::new());
    for op in object.ops() {
        match object.f(&op) {
            "add" => {
                let text = object.asked(&op).unwrap_or("null");
                let delta = json::summand(text).ok_or_else(|| {
                    let few = if json::integer(text).is_some() { " of at most 28 digits" } else { "" };
                    let explanation = format!("an add to a counter needs an integer{few}, not {}", short(text));
                    object.malformed_call(&op, explanation)
                })?;
                if op.outcome != Outcome::Failed {
                    adds.push(Add { op, delta });
                }
            }
            "read" if op.outcome == Outcome::Ok => {
                let text = object.answer(&op).unwrap_or("null");
                let value = if text == "null" { Some(initial) } else { json::integer(text) };
                let value = value.ok_or_else(|| {
                    let explanation = format!("a read of a counter returns an integer, not {}", short(text));
                    object.malformed_answer(&op, explanation)
                })?;
                reads.push((op, value));
            }
            "read" => {}
            _ => return Err(object.unknown_f(&op, "a counter", "add and read")),
        }
    }
    let least = Sums::over(&adds, initial, 1);
    let greatest = Sums::over(&adds, initial, -1);
    let mut report = Report::default();
    report.count("adds", adds.len());
    report.count("reads", reads.len());
    for (read, value) in &reads {
        let (low, high) = (least.least(read), -greatest.least(read));
        if *value < low {
            report.find("below-bounds", &value.to_string(), || below(object, &adds, read, *value, low));
        } else if *value > high {
            report.find("above-bounds", &value.to_string(), || above(object, &adds, read, *value, high));
        }
    }
    confirm::counter(object, &mut report, initial);
    if reads.is_empty() {
        report.unproven("no read returned");
    }
    Ok(report)
}

/// The lowest possible value of the counter at each time. `from` holds the times at which that value changes. `tree` is
/// a segment tree of the values, for range-minimum queries.
///
/// Times are doubled, and an acknowledgement is placed at `2 * time + 1`. If a call and an acknowledgement have the
/// same timestamp, the call thus comes first, and the two operations count as concurrent.
struct Sums {
    from: Vec<i128>,
    tree: Vec<i128>,
}

impl Sums {
    /// Computes the counter's lowest possible value at each time. If `sign` is -1, all amounts are negated first.
    fn over(adds: &[Add], initial: i128, sign: i128) -> Self {
        let change = |add: &Add| {
            let delta = sign * add.delta;
            let called = 2 * i128::from(add.op.call);
            match add.op.outcome {
                _ if delta < 0 => Some((called, delta)),
                Outcome::Ok => Some((2 * i128::from(add.op.ret) + 1, delta)),
                _ => None,
            }
        };
        let mut changes: Vec<(i128, i128)> = adds.iter().filter_map(change).collect();
        changes.sort_unstable();
        let mut from = vec![i128::MIN];
        let mut sums = vec![sign * initial];
        for (at, delta) in changes {
            let sum = sums[sums.len() - 1] + delta;
            if from[from.len() - 1] == at {
                let last = sums.len() - 1;
                sums[last] = sum;
            } else {
                from.push(at);
                sums.push(sum);
            }
        }
        let leaves = sums.len();
        let mut tree = vec![i128::MAX; leaves];
        tree.append(&mut sums);
        for node in (1..leaves).rev() {
            tree[node] = tree[2 * node].min(tree[2 * node + 1]);
        }
        Self { from, tree }
    }

    /// Returns the lowest sum between the call and the return of `op`.
    fn least(&self, op: &Op) -> i128 {
        let place = |time: i64| self.from.partition_point(|&from| from <= 2 * i128::from(time)) - 1;
        let leaves = self.from.len();
        let (mut left, mut right) = (place(op.call) + leaves, place(op.ret) + leaves + 1);
        let mut least = i128::MAX;
        while left < right {
            if left & 1 == 1 {
                least = least.min(self.tree[left]);
                left += 1;
            }
            if right & 1 == 1 {
                right -= 1;
                least = least.min(self.tree[right]);
            }
            left /= 2;
            right /= 2;
        }
        least
    }
}

fn below<E: Events>(object: &Object<'_, E>, adds: &[Add], read: &Op, value: i128, low: i128) -> (String, Vec<u32>) {
    let explanation = format!(
        "{}, but the adds that certainly preceded the read sum to at least {low}.",
        describe_read(object, read, value)
    );
    (explanation, proof(adds, read, 1, low - value))
}

fn above<E: Events>(object: &Object<'_, E>, adds: &[Add], read: &Op, value: i128, high: i128) -> (String, Vec<u32>) {
    let explanation = format!(
        "{}, but the adds that may have preceded the read sum to at most {high}.",
        describe_read(object, read, value)
    );
    (explanation, proof(adds, read, -1, value - high))
}

/// The maximum number of adds listed in a proof. The bound stated in the explanation still includes every add.
const PROOF_MAX: usize = 100;

/// Returns the rows that prove that `read` is out of bounds by `off_by`.
///
/// The proof consists of the read and some acknowledged adds whose sign is `sign`. Adds are taken from largest to
/// smallest, until they prove the violation or `PROOF_MAX` adds have been taken.
fn proof(adds: &[Add], read: &Op, sign: i128, off_by: i128) -> Vec<u32> {
    let counts = |add: &&Add| add.delta.signum() == sign && add.op.ret < read.ret;
    let mut before: Vec<&Add> = adds.iter().filter(counts).collect();
    before.sort_by_cached_key(|add| -add.delta.saturating_abs());
    let mut needed = before.iter().map(|add| add.delta.abs()).sum::<i128>() - off_by + 1;
    let mut ops = vec![read.row];
    for add in before.iter().take(PROOF_MAX) {
        if needed <= 0 {
            break;
        }
        needed -= add.delta.abs();
        ops.push(add.op.row);
    }
    ops
}

fn describe_read<E: Events>(object: &Object<'_, E>, read: &Op, value: i128) -> String {
    let absent = if object.answer(read).unwrap_or("null") == "null" { "null, and thus " } else { "" };
    format!("Process {} read {absent}{value} at {}", object.who(read.row), object.at(read.ret))
}
