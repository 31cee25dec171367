//! Monitoring of collections with indeterminate removals, such as a dequeue that timed out.
//!
//! At any time after its call, an indeterminate removal may have taken an element that was never seen again. The task
//! is to determine which of those elements were removed, and by what time. Each element has a deadline, which is the
//! latest moment at which it can have been taken. The element with the earliest deadline is matched to the earliest
//! removal, and so on. If that fails, no matching exists (Hall's theorem).
//!
//! A matching gives every removal a result, so a monitor can check the history. If the monitor accepts the matching,
//! the original history is linearizable.
//!
//! Otherwise, the monitor reports a violation. Taking an element later cannot help, because that only adds constraints.
//! Some element in the violation must therefore be taken earlier, so its deadline is lowered. If there are several
//! candidates, each is tried in turn. Deadlines only decrease, so the procedure terminates.
use super::lifetimes::{Lifetime, Lifetimes};
use super::{Judgement, Pattern};
use crate::intern::{FastMap, FastSet};
use crate::model::NEVER;
use crate::model::Timed;
use crate::sorting::sort_by_integer;
use std::collections::BTreeMap;
use std::hash::Hash;

/// The work limit for matching elements to indeterminate removals, counted in elements examined. Beyond this limit, the
/// general search checks the history instead.
const WORK_MAX: usize = 20_000_000;
/// The maximum number of operations examined while shrinking a proof.
const PROOF_WORK_MAX: usize = 10_000_000;

pub trait Collection {
    type Op: Clone;
    type Value: Copy + Eq + Hash;

    fn lifetimes(&self, ops: &[Timed<Self::Op>]) -> Result<Lifetimes<Self::Value>, Judgement<Self::Op>>;

    /// Returns an operation that inserts `value`. A proof uses this operation for an element that was never seen again.
    ///
    /// If such elements are interchangeable, they may all get the same value. That makes the proof cheaper to confirm.
    fn unseen(&self, value: Self::Value) -> Self::Op;

    /// Finds a violation, assuming that each element was removed by the operation in its `Lifetime::take` field. If
    /// that field is `None`, the element stayed in the collection.
    fn violation(&self, ops: &[Timed<Self::Op>], lifetimes: &[Lifetime<Self::Value>]) -> Option<Judgement<Self::Op>>;

    /// Returns the removal deadline of each element in `lifetimes.left`. An element that may have stayed gets `NEVER`.
    fn deadlines(&self, ops: &[Timed<Self::Op>], lifetimes: &Lifetimes<Self::Value>) -> Vec<i64>;
}

pub fn judge<C: Collection>(collection: &C, ops: &[Timed<C::Op>]) -> Judgement<C::Op> {
    let lifetimes = match collection.lifetimes(ops) {
        Ok(lifetimes) => lifetimes,
        Err(judgement) => return judgement,
    };
    // Prefer a proof from elements that were seen again, which needs the fewest operations.
    if let Some(found) = collection.violation(ops, &lifetimes.taken) {
        return found;
    }
    if lifetimes.takers.is_empty() {
        let all: Vec<Lifetime<C::Value>> = lifetimes.taken.iter().chain(&lifetimes.left).copied().collect();
        return collection.violation(ops, &all).unwrap_or(Judgement::Linearizable);
    }
    match (Matching { collection, ops, lifetimes: &lifetimes, work: 0 }).is_possible() {
        Some(true) => Judgement::Linearizable,
        Some(false) => shorten(collection, ops),
        None => Judgement::Undecided,
    }
}

struct Matching<'a, C: Collection> {
    collection: &'a C,
    ops: &'a [Timed<C::Op>],
    lifetimes: &'a Lifetimes<C::Value>,
    work: usize,
}

impl<C: Collection> Matching<'_, C> {
    /// Returns whether the indeterminate removals can be given results that make the history linearizable. Returns
    /// `None` if the work limit is reached.
    fn is_possible(&mut self) -> Option<bool> {
        let mut open = vec![self.collection.deadlines(self.ops, self.lifetimes)];
        let mut seen: FastSet<Vec<i64>> = FastSet::default();
        while let Some(mut deadlines) = open.pop() {
            while let Some(left) = self.matched(&deadlines) {
                let obstacles = self.obstacles(&left)?;
                match obstacles.as_slice() {
                    [] => return Some(true),
                    [one] => deadlines[*one] = self.call_before(left[*one].to),
                    several => {
                        for &each in several {
                            let mut lower = deadlines.clone();
                            lower[each] = self.call_before(left[each].to);
                            if seen.insert(lower.clone()) {
                                open.push(lower);
                            }
                        }
                        break;
                    }
                }
            }
        }
        Some(false)
    }

    fn call(&self, taker: u32) -> i64 {
        self.ops[taker as usize].call
    }

    /// Matches elements to removals so that every deadline is met, or returns `None` if that is impossible.
    fn matched(&self, deadlines: &[i64]) -> Option<Vec<Lifetime<C::Value>>> {
        let mut left = self.lifetimes.left.clone();
        let mut due: Vec<usize> = (0..left.len()).filter(|&at| deadlines[at] < NEVER).collect();
        sort_by_integer(&mut due, |&at| deadlines[at]);
        for (rank, at) in due.into_iter().enumerate() {
            let taker = self.lifetimes.takers.get(rank).copied().filter(|&taker| self.call(taker) <= deadlines[at])?;
            left[at] = left[at].taken_by(taker, self.ops);
        }
        Some(left)
    }

    /// Tests the matching in `left`, which assigns removals to elements. Returns the indices of the elements involved
    /// in a violation. At least one of these elements must be removed earlier.
    ///
    /// Returns an empty list if the matching is valid, and `None` if the work limit is reached.
    fn obstacles(&mut self, left: &[Lifetime<C::Value>]) -> Option<Vec<usize>> {
        let all: Vec<Lifetime<C::Value>> = self.lifetimes.taken.iter().chain(left).copied().collect();
        self.work += all.len() + 100;
        if self.work > WORK_MAX {
            return None;
        }
        let Some(Judgement::Violation(pattern)) = self.collection.violation(self.ops, &all) else {
            return Some(Vec::new());
        };
        let known: FastSet<u32> = pattern.ops.iter().map(|&(op, _)| op).collect();
        Some((0..left.len()).filter(|&at| known.contains(&left[at].put)).collect())
    }

    /// Returns the call time of the last indeterminate removal that was called before `moment`.
    fn call_before(&self, moment: i64) -> i64 {
        let takers = &self.lifetimes.takers;
        let earlier = takers.partition_point(|&taker| self.call(taker) < moment);
        earlier.checked_sub(1).map_or(i64::MIN, |at| self.call(takers[at]))
    }
}

/// Deadlines for removing elements. An entry `(t, d)` means that every element inserted before `t` must be gone by `d`.
#[derive(Default)]
pub struct Demands(BTreeMap<i64, i64>);

impl Demands {
    /// Records that every element inserted before the time `first` must be gone by the time `last`.
    pub fn add(&mut self, (first, last): (i64, i64)) {
        if self.deadline(first - 1) <= last {
            return;
        }
        while let Some((&earlier, _)) = self.0.range(..=first).next_back().filter(|&(_, &deadline)| deadline >= last) {
            self.0.remove(&earlier);
        }
        self.0.insert(first, last);
    }

    /// Returns the removal deadline of an element whose insertion returned at the time `from`.
    pub fn deadline(&self, from: i64) -> i64 {
        self.0.range(from + 1..).next().map_or(NEVER, |(_, &deadline)| deadline)
    }
}

/// Finds a few operations that are not linearizable, no matter what the indeterminate removals returned.
///
/// The function shrinks the history step by step. A step drops either all operations on one element, or one operation
/// that found the collection empty. Neither kind of step can introduce a violation.
fn shorten<C: Collection>(collection: &C, ops: &[Timed<C::Op>]) -> Judgement<C::Op> {
    let Ok(lifetimes) = collection.lifetimes(ops) else { return Judgement::Undecided };
    let of_elements: Vec<Vec<u32>> =
        lifetimes.taken.iter().chain(&lifetimes.left).map(|life| life.ops().collect()).collect();
    let mut is_other = vec![true; ops.len()];
    of_elements.iter().flatten().chain(&lifetimes.takers).for_each(|&op| is_other[op as usize] = false);
    let is_seen = |&op: &u32| is_other[op as usize] && ops[op as usize].ret < NEVER;
    let others = (0..ops.len() as u32).filter(is_seen).map(|op| vec![op]);
    let mut parts: Vec<Vec<u32>> = of_elements.into_iter().chain(others).collect();
    sort_by_integer(&mut parts, |part| ops[part[0] as usize].call);
    let mut work = 0;
    let mut is_impossible = |parts: &[Vec<u32>]| {
        let chosen = parts.iter().flatten().chain(&lifetimes.takers);
        let part: Vec<Timed<C::Op>> = chosen.map(|&op| ops[op as usize].clone()).collect();
        work += part.len() + 100;
        let Ok(lifetimes) = collection.lifetimes(&part) else { return false };
        work < PROOF_WORK_MAX
            && (Matching { collection, ops: &part, lifetimes: &lifetimes, work: 0 }).is_possible() == Some(false)
    };
    let mut size = parts.len().next_power_of_two() / 2;
    while size > 0 {
        // Try the latest operations first, since they are least likely to be needed.
        let mut end = parts.len();
        while end > 0 {
            let start = end.saturating_sub(size);
            let rest = [&parts[..start], &parts[end..]].concat();
            if is_impossible(&rest) {
                parts = rest;
            }
            end = start;
        }
        size /= 2;
    }
    let returns = parts.iter().flatten().map(|&op| ops[op as usize].ret);
    let end = returns.filter(|&ret| ret < NEVER).max().unwrap_or(i64::MIN);
    let takers = lifetimes.takers.iter().copied().filter(|&taker| ops[taker as usize].call <= end);
    let members: Vec<u32> = parts.iter().flatten().copied().chain(takers).collect();
    let text = "No order of these operations explains what they returned: more elements disappeared than the indeterminate operations can have removed in time.";
    let unseen: FastMap<u32, C::Value> = lifetimes.left.iter().map(|life| (life.put, life.value)).collect();
    let resolved =
        |op: u32| unseen.get(&op).map_or_else(|| ops[op as usize].op.clone(), |&value| collection.unseen(value));
    let ops = members.into_iter().map(|op| (op, resolved(op))).collect();
    Judgement::Violation(Pattern { kind: "out-of-order", ops, text: text.to_owned() })
}

/// Completes a proof in which some element X was never seen again. Adds every element that had to leave before X. Also
/// adds the indeterminate removals that could have taken X or any of the added elements.
///
/// `lifetimes.left` must list the elements in the order in which they have to leave. For each unseen element, `put`
/// returns the insertion to use in the proof (see `Collection::unseen`).
pub fn blame_takers<O: Clone, V: Copy + Eq + Hash>(
    ops: &[Timed<O>],
    lifetimes: &Lifetimes<V>,
    found: Judgement<O>,
    put: impl Fn(V) -> O,
) -> Judgement<O> {
    let Judgement::Violation(mut pattern) = found else { return found };
    let known: FastSet<u32> = pattern.ops.iter().map(|&(op, _)| op).collect();
    let Some(last) = lifetimes.left.iter().rposition(|life| known.contains(&life.put)) else {
        return Judgement::Violation(pattern);
    };
    let returns = pattern.ops.iter().map(|(op, _)| ops[*op as usize].ret);
    let end = returns.filter(|&ret| ret < NEVER).max().unwrap_or(i64::MIN);
    let left = &lifetimes.left[..=last];
    let is_in_time = |&&taker: &&u32| ops[taker as usize].call <= end;
    let takers = lifetimes.takers.iter().take(left.len()).take_while(is_in_time).copied();
    let others = left.iter().map(|life| life.put).chain(takers).filter(|op| !known.contains(op));
    let others: Vec<(u32, O)> = others.map(|op| (op, ops[op as usize].op.clone())).collect();
    if !others.is_empty() {
        pattern.text += " Too few indeterminate operations had been invoked by then to explain this.";
    }
    pattern.ops.extend(others);
    let alike: FastMap<u32, V> = left.iter().map(|life| (life.put, life.value)).collect();
    for (op, resolved) in &mut pattern.ops {
        if let Some(&value) = alike.get(op) {
            *resolved = put(value);
        }
    }
    Judgement::Violation(pattern)
}
