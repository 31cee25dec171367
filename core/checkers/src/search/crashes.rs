//! Optional operations, which may or may not take effect. An operation is optional if it crashed (is indeterminate), or
//! if it is only partly inside the time window being searched.
//!
//! Operations with the same action and deadline are interchangeable and form a *class*. To *spend* an operation is to
//! linearize it. The operations of a class are spent in call order, so the search only counts how many it has spent.
use std::ops::{Range, RangeInclusive};

use super::memo::Used;
use super::refill;
use crate::model::{Interval, NEVER};

struct Class {
    action: u32,
    /// The range of the class's operations in `Crashes::ops`, sorted by call.
    members: Range<usize>,
    /// The deadline of this class of operations. The class expires once the search linearizes an operation called after
    /// the deadline.
    deadline: i64,
}

#[derive(Default)]
pub struct Crashes {
    ops: Vec<Interval>,
    classes: Vec<Class>,
    used: Vec<u32>,
    /// The classes that have a deadline.
    expiring: Vec<usize>,
}

impl Crashes {
    /// Replaces the stored operations with the crashed operations in `ops` and every operation in `optional`. Reuses
    /// the allocation.
    pub fn refill(&mut self, ops: &[Interval], optional: &[Interval]) {
        refill(&mut self.ops, ops.iter().filter(|op| op.is_pending()).chain(optional).copied());
        self.ops.sort_unstable_by_key(|op| (op.action, op.ret, op.call));
        refill(&mut self.classes, classes(&self.ops));
        refill(&mut self.used, self.classes.iter().map(|_| 0));
        refill(&mut self.expiring, (0..self.classes.len()).filter(|&class| self.classes[class].deadline != NEVER));
    }

    pub fn is_empty(&self) -> bool {
        self.classes.is_empty()
    }

    pub fn classes(&self) -> Range<u32> {
        0..self.classes.len() as u32
    }

    pub fn action(&self, class: u32) -> u32 {
        self.classes[class as usize].action
    }

    /// Returns whether the operations in `class` may take effect arbitrarily late.
    pub fn is_pending(&self, class: u32) -> bool {
        self.classes[class as usize].deadline == NEVER
    }

    /// Returns how many operations of each class the search has linearized.
    pub fn used(&self) -> &Used {
        &self.used
    }

    pub fn spend(&mut self, class: u32) {
        self.used[class as usize] += 1;
    }

    pub fn give_back(&mut self, class: u32) {
        self.used[class as usize] -= 1;
    }

    /// Returns whether `class` has an unused operation that can take effect during `time`.
    ///
    /// Each occurrence of `class` in `to_spend` counts as one more used operation. `time` starts at the latest call
    /// among the linearized operations. It ends at the earliest return among the remaining operations.
    pub fn is_available(&self, class: u32, to_spend: &[u32], time: &RangeInclusive<i64>) -> bool {
        let Class { members, deadline, .. } = &self.classes[class as usize];
        let spent = self.used[class as usize] as usize + to_spend.iter().filter(|&&other| other == class).count();
        let calls = &self.ops[members.clone()];
        calls.get(spent).is_some_and(|op| op.call <= *time.end()) && deadline >= time.start()
    }

    /// Returns the earliest deadline of any optional operation that is still available, or `NEVER` if there is none.
    ///
    /// Suppose that the search linearizes an operation that was called after this deadline. An optional operation then
    /// becomes unavailable, so the search may have to undo that step.
    ///
    /// Two shortcuts are therefore allowed only for operations that were called by this deadline: linearizing an
    /// operation without branching, and linearizing it in place of an equivalent operation.
    pub fn latest_safe_call(&self, latest_call: i64) -> i64 {
        let live = |&class: &usize| {
            let Class { members, deadline, .. } = &self.classes[class];
            ((self.used[class] as usize) < members.len() && *deadline >= latest_call).then_some(*deadline)
        };
        self.expiring.iter().filter_map(live).min().unwrap_or(NEVER)
    }
}

/// Groups operations that have the same action and return time into classes. `ops` must be sorted by those two fields.
fn classes(ops: &[Interval]) -> impl Iterator<Item = Class> + '_ {
    let mut first = 0;
    ops.chunk_by(|a, b| (a.action, a.ret) == (b.action, b.ret)).map(move |group| {
        let members = first..first + group.len();
        first = members.end;
        Class { action: group[0].action, members, deadline: group[0].ret }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn crashes() -> Crashes {
        let mut crashes = Crashes::default();
        let crashed = |call| Interval { call, ret: NEVER, action: 1 };
        let ops = [crashed(7), Interval { call: 0, ret: 1, action: 1 }, crashed(3)];
        crashes.refill(&ops, &[Interval { call: 0, ret: 5, action: 1 }]);
        crashes
    }

    #[test]
    fn those_alike_are_spent_by_call_and_only_once_called() {
        let mut crashes = crashes();
        assert_eq!(crashes.classes(), 0..2, "the optional one, then the crashed two");
        assert!(crashes.is_available(1, &[], &(0..=3)));
        assert!(!crashes.is_available(1, &[], &(0..=2)), "called later than the next return");
        assert!(!crashes.is_available(1, &[1], &(0..=6)), "the second is called later");
        assert!(crashes.is_available(1, &[1, 0], &(0..=7)));
        crashes.spend(1);
        assert!(!crashes.is_available(1, &[1], &(0..=9)), "there are two");
        crashes.give_back(1);
        assert_eq!(crashes.used(), [0, 0]);
    }

    #[test]
    fn an_optional_one_misses_its_chance_after_its_return() {
        let mut crashes = crashes();
        assert!(crashes.is_available(0, &[], &(5..=9)));
        assert!(!crashes.is_available(0, &[], &(6..=9)));
        assert_eq!((crashes.latest_safe_call(5), crashes.latest_safe_call(6)), (5, NEVER));
        crashes.spend(0);
        assert_eq!(crashes.latest_safe_call(5), NEVER, "it had its chance");
    }
}
