//! Monitor for mutexes, and for semaphores whose operations acquire or release one permit each.
//!
//! Permits are interchangeable, so only two counts matter at each moment: how many acquires and how many releases have
//! taken effect. These counts correspond to a linearization if and only if three conditions hold:
//!
//! - In any period, the count of acquires rises by at least the number of acquires that lie wholly in that period. The
//!   same holds for releases.
//! - The count of acquires minus the count of releases is between zero and the number of permits.
//! - The count of acquires never exceeds the number of acquires invoked so far. The same holds for releases.
//!
//! If the conditions hold, each increment of a count can be matched to an operation. This follows from Hall's theorem,
//! which needs no further condition because operations are intervals.
//!
//! The first two conditions put lower bounds on the counts, and these bounds depend only on the past. There are
//! therefore minimal counts that satisfy both conditions. A history is linearizable if and only if the minimal counts
//! also satisfy the third condition.
//!
//! One pass over the returns computes the counts. When an acquire returns, it must have taken effect. The pass
//! therefore looks at the increments of the acquire count that happened while the acquire was open. It matches the
//! acquire to the earliest of these increments that is still unmatched. If there is no such increment, the count rises,
//! which may force the other count to rise too. Releases are treated in the same way.
//!
//! With several permits per operation, the problem is as hard as bin packing and is left to the search.
use std::collections::BTreeSet;

use super::{Judgement, Pattern};
use crate::model::NEVER;
use crate::model::Timed;
use crate::models::PermitOp;
use crate::sorting::sort_by_integer;

type Ops<'a> = &'a [Timed<PermitOp>];

const ACQUIRE: usize = 0;
const RELEASE: usize = 1;

/// Checks whether a semaphore with `all` permits is linearizable, in O(n log n).
pub fn judge(ops: Ops<'_>, all: u32) -> Judgement<PermitOp> {
    if ops.iter().any(|timed| matches!(timed.op, PermitOp::Acquire(2..) | PermitOp::Release(2..))) {
        return Judgement::Undecided;
    }
    match (Sweep { all: all as usize, ..Sweep::default() }).run(ops) {
        None => Judgement::Linearizable,
        Some(excess) => excess.pattern(ops),
    }
}

/// Returns `ACQUIRE` or `RELEASE` according to the kind of operation, or `None` if the operation involves zero permits.
fn side(op: &PermitOp) -> Option<usize> {
    match op {
        PermitOp::Acquire(0) | PermitOp::Release(0) => None,
        PermitOp::Acquire(_) => Some(ACQUIRE),
        PermitOp::Release(_) => Some(RELEASE),
    }
}

/// The counts of acquires and releases up to the current moment.
#[derive(Default)]
struct Sweep {
    all: usize,
    called: [usize; 2],
    returned: [usize; 2],
    /// Lower bounds on how many acquires and how many releases have taken effect so far.
    forced: [usize; 2],
    /// The times by which some acquire or release must have taken effect. A time is removed once an operation is
    /// matched to it.
    unclaimed: [BTreeSet<(i64, usize)>; 2],
    known: Option<Known>,
}

/// A moment at which the number of held permits is certain. If `is_full` is set, all permits are held. Otherwise, all
/// permits are free.
#[derive(Clone, Copy)]
struct Known {
    time: i64,
    is_full: bool,
    forced: [usize; 2],
}

/// A violation. The operation `returning` needs more acquires (or releases) than had been invoked when it returned.
struct Excess {
    all: usize,
    side: usize,
    returning: u32,
    forced: [usize; 2],
    since: Option<Known>,
}

impl Sweep {
    fn run(mut self, ops: Ops<'_>) -> Option<Excess> {
        let of = |side_: usize| ops.iter().filter(move |timed| side(&timed.op) == Some(side_));
        let mut calls = [ACQUIRE, RELEASE].map(|side| of(side).map(|timed| timed.call).collect::<Vec<i64>>());
        calls.iter_mut().for_each(|calls| calls.sort_unstable());
        let mut returns: Vec<(i64, u32)> = (0u32..)
            .zip(ops)
            .filter(|(_, timed)| timed.ret < NEVER && side(&timed.op).is_some())
            .map(|(index, timed)| (timed.ret, index))
            .collect();
        returns.sort_unstable();
        for instant in returns.chunk_by(|a, b| a.0 == b.0) {
            let now = instant[0].0;
            for side in [ACQUIRE, RELEASE] {
                let later = &calls[side][self.called[side]..];
                self.called[side] += later.iter().take_while(|&&call| call <= now).count();
            }
            for &(_, index) in instant {
                let timed = &ops[index as usize];
                let Some(side) = side(&timed.op) else { continue };
                self.claim(side, timed.call, now);
                self.returned[side] += 1;
                if let Some(side) = [ACQUIRE, RELEASE].into_iter().find(|&side| self.forced[side] > self.called[side]) {
                    let Self { all, forced, known: since, .. } = self;
                    return Some(Excess { all, side, returning: index, forced, since });
                }
            }
            self.note(now);
        }
        None
    }

    fn claim(&mut self, side: usize, call: i64, now: i64) {
        if let Some(&rise) = self.unclaimed[side].range((call, 0)..).next() {
            self.unclaimed[side].remove(&rise);
            return;
        }
        self.forced[side] += 1;
        let [acquired, released] = self.forced;
        if acquired > released + self.all {
            self.rise(RELEASE, now);
        } else if released > acquired {
            self.rise(ACQUIRE, now);
        }
    }

    fn rise(&mut self, side: usize, now: i64) {
        self.forced[side] += 1;
        self.unclaimed[side].insert((now, self.forced[side]));
    }

    fn note(&mut self, time: i64) {
        let is_full = self.returned[ACQUIRE] == self.called[RELEASE] + self.all;
        if is_full || self.called[ACQUIRE] == self.returned[RELEASE] {
            self.known = Some(Known { time, is_full, forced: self.forced });
        }
    }
}

impl Excess {
    /// Selects the operations that prove the violation.
    ///
    /// The proof starts at the last moment when the number of held permits is certain. An earlier operation is included
    /// only if it is an acquire whose permit is still held at that moment.
    fn pattern(&self, ops: Ops<'_>) -> Judgement<PermitOp> {
        let now = ops[self.returning as usize].ret;
        let since = self.since.unwrap_or(Known { time: i64::MIN, is_full: false, forced: [0, 0] });
        let is_later = |timed: &Timed<PermitOp>, side: usize| match (since.is_full, side) {
            (true, ACQUIRE) | (false, RELEASE) => timed.ret > since.time,
            _ => timed.call > since.time,
        };
        // An operation still open at the end is relevant only if it is of the kind that is in short supply.
        let matters = |timed: &Timed<PermitOp>| {
            side(&timed.op).is_some_and(|side| {
                is_later(timed, side) && timed.call <= now && (timed.ret <= now || side == self.side)
            })
        };
        let mut holders: Vec<u32> = Vec::new();
        if since.is_full {
            let is_before = |timed: &Timed<PermitOp>| side(&timed.op) == Some(ACQUIRE) && timed.ret <= since.time;
            holders = indices(ops, is_before);
            sort_by_integer(&mut holders, |&index| !ops[index as usize].ret);
            holders.truncate(self.all);
        }
        let others = indices(ops, matters).into_iter().filter(|&index| index != self.returning);
        let needed = self.forced[self.side] - since.forced[self.side];
        let needed = needed + if self.side == ACQUIRE { holders.len() } else { 0 };
        let members: Vec<u32> = std::iter::once(self.returning).chain(holders.iter().copied()).chain(others).collect();
        let (kind, name) =
            if self.side == RELEASE { ("double-grant", "release") } else { ("release-unheld", "acquire") };
        let text = format!(
            "By the return of {{0}}, at least {} must have taken effect, but {} had been invoked.",
            counted(needed, name),
            if needed == 1 { "none".to_owned() } else { format!("only {}", needed - 1) },
        );
        Pattern::of(kind, ops, &members, &text)
    }
}

fn indices(ops: Ops<'_>, matters: impl Fn(&Timed<PermitOp>) -> bool) -> Vec<u32> {
    (0u32..).zip(ops).filter(|(_, timed)| matters(timed)).map(|(index, _)| index).collect()
}

fn counted(number: usize, name: &str) -> String {
    format!("{number} {name}{}", if number == 1 { "" } else { "s" })
}
