//! The refusals of a mutex, which observe whether the lock was held, and by which token.
//!
//! The value of an acquire is its token, and a release frees the lock only if it has the holder's token. If the
//! acquires and releases themselves contradict this, their values are only labels, and the lock has no owners.
use super::proof::{Trace, prove, until};
use super::{Refusal, argument, wrong_refusal};
use crate::events::Events;
use crate::intern::FastMap;
use crate::limits::Limits;
use crate::model::{BEFORE, Interval, Machine, Timed};
use crate::models::{PermitOp, Permits};
use crate::objects::{Finding, Object};
use crate::refusal::Reason;
use crate::search::{Answer, search};

/// A state of the lock. Above `ANYONE`, it is the number of the holder's token.
type Holder = u32;

const FREE: Holder = 0;
const UNKNOWN: Holder = 1;
/// A holder without a token, which matches every token.
const ANYONE: Holder = 2;

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Act {
    Acquire(Holder),
    Release(Holder),
    Free,
    HeldBy(Holder),
    NotHeldBy(Holder),
}

impl Act {
    fn without_owner(self) -> Act {
        match self {
            Act::Acquire(_) => Act::Acquire(ANYONE),
            Act::Release(_) => Act::Release(ANYONE),
            Act::HeldBy(_) => Act::HeldBy(ANYONE),
            Act::Free | Act::NotHeldBy(_) => self,
        }
    }
}

struct Mutex {
    acts: Vec<Act>,
}

impl Mutex {
    /// Builds the machine and the intervals of these operations. Equal acts get equal numbers.
    ///
    /// The search tries indeterminate operations in the order of their numbers. The latest is the likeliest holder, so
    /// it gets the lowest number.
    fn numbered(ops: &[Timed<Act>]) -> (Self, Vec<Interval>) {
        let mut acts = Vec::new();
        let mut numbers: FastMap<Act, u32> = FastMap::default();
        let interval = |timed: &Timed<Act>| {
            let action = *numbers.entry(timed.op).or_insert_with(|| {
                acts.push(timed.op);
                acts.len() as u32 - 1
            });
            Interval { call: timed.call, ret: timed.ret, action }
        };
        let mut intervals: Vec<Interval> = ops.iter().rev().map(interval).collect();
        intervals.reverse();
        (Self { acts }, intervals)
    }
}

impl Machine for Mutex {
    fn initial(&mut self) -> u32 {
        FREE
    }

    fn unknown(&mut self) -> Option<u32> {
        Some(UNKNOWN)
    }

    fn step(&mut self, state: Holder, action: u32) -> Option<Holder> {
        let may_be_free = state == FREE || state == UNKNOWN;
        let may_hold = |holder| state != FREE && (state <= ANYONE || holder == ANYONE || state == holder);
        match self.acts[action as usize] {
            Act::Acquire(holder) => may_be_free.then_some(holder),
            Act::Release(holder) => may_hold(holder).then_some(FREE),
            Act::Free => may_be_free.then_some(FREE),
            Act::HeldBy(holder) => may_hold(holder).then_some(state.max(ANYONE)),
            Act::NotHeldBy(holder) => (state != holder).then_some(state),
        }
    }

    fn is_read_only(&self, action: u32) -> bool {
        !matches!(self.acts[action as usize], Act::Acquire(_) | Act::Release(_))
    }

    /// After an indeterminate acquire, an indeterminate release could only undo it.
    fn may_lead_to(&self, state: Holder, _action: u32) -> bool {
        state == FREE
    }
}

/// The tokens of one lock.
#[derive(Default)]
struct Tokens<'a> {
    holders: FastMap<&'a str, Holder>,
    /// The row of the first acquire with each token, whatever its outcome.
    first_acquire: FastMap<Holder, usize>,
}

impl<'a> Tokens<'a> {
    fn of(events: &'a impl Events, invocations: &[u32]) -> Self {
        let mut tokens = Self::default();
        for row in invocations.iter().map(|&row| row as usize) {
            let Some(token) = argument(events, row) else { continue };
            let next = ANYONE + 1 + tokens.holders.len() as Holder;
            let holder = *tokens.holders.entry(token).or_insert(next);
            if events.f(row) == "acquire" {
                tokens.first_acquire.entry(holder).or_insert(row);
            }
        }
        tokens
    }

    fn holder(&self, events: &impl Events, id: u32) -> Holder {
        let token = (id != BEFORE).then(|| argument(events, id as usize)).flatten();
        token.map_or(ANYONE, |token| self.holders[token])
    }

    /// Returns the holder that a refusal reported. A value that no acquire had presented by then names nobody.
    fn reported(&self, refusal: &Refusal) -> Option<Holder> {
        let Reason::Found(token) = refusal.reason else { return None };
        let holder = *self.holders.get(token)?;
        (*self.first_acquire.get(&holder)? < refusal.ret).then_some(holder)
    }

    fn observation(&self, events: &impl Events, refusal: &Refusal) -> Option<Act> {
        let own = self.holder(events, refusal.call as u32);
        match self.reported(refusal) {
            Some(holder) => Some(Act::HeldBy(holder)),
            None if events.f(refusal.call) == "acquire" => Some(Act::HeldBy(ANYONE)),
            None if refusal.reason == Reason::Found("null") => Some(Act::Free),
            None => (own != ANYONE).then_some(Act::NotHeldBy(own)),
        }
    }
}

/// Checks one lock. `invocations` are the rows of all its operations.
pub(super) fn check(
    events: &impl Events,
    lock: &Object<'_, Permits>,
    invocations: &[u32],
    refusals: &[Refusal],
    limits: Limits,
) -> Finding {
    if let Some(finding) = refusals.iter().find_map(|refusal| contradiction(events, refusal)) {
        return finding;
    }
    let tokens = Tokens::of(events, invocations);
    let mut trace = Trace::of(lock, |timed| match timed.op {
        PermitOp::Acquire(_) => Act::Acquire(tokens.holder(events, timed.id)),
        PermitOp::Release(_) => Act::Release(tokens.holder(events, timed.id)),
    });
    for refusal in refusals {
        if let Some(act) = tokens.observation(events, refusal) {
            trace.add_refusal(refusal, act);
        }
    }
    let (mut machine, mut ops) = Mutex::numbered(&trace.ops);
    let mut answer = search(&mut machine, &ops, limits);
    if let Answer::Illegal(refutation) = &answer {
        // Later events must not change the verdict, because it may already have stopped the run.
        let so_far = until(ops[..trace.first_refusal].iter().copied(), ops[refutation.stuck_at as usize].ret);
        match search(&mut machine, &so_far, limits) {
            Answer::Linearizable => {}
            Answer::Unknown(stopped) => return Finding::OutOfBudget(stopped),
            Answer::Illegal(_) => {
                trace.ops.iter_mut().for_each(|timed| timed.op = timed.op.without_owner());
                (machine, ops) = Mutex::numbered(&trace.ops);
                answer = search(&mut machine, &ops, limits);
            }
        }
    }
    match answer {
        Answer::Linearizable => Finding::Linearizable,
        Answer::Unknown(stopped) => Finding::OutOfBudget(stopped),
        Answer::Illegal(refutation) => {
            let proof = prove(&mut machine, &ops, trace.first_refusal, refutation, limits);
            trace.finding(events, proof, |refusal, rows| explain(events, &tokens, &trace, refusal, rows))
        }
    }
}

/// Reports a refusal whose reported state would have allowed the request.
fn contradiction(events: &impl Events, refusal: &Refusal) -> Option<Finding> {
    let Reason::Found(current) = refusal.reason else { return None };
    let state = match events.f(refusal.call) {
        "acquire" if current == "null" => "the lock was free",
        "release" if argument(events, refusal.call) == Some(current) => "this token held the lock",
        _ => return None,
    };
    let although = format!("the refusal itself reports that {state}");
    Some(wrong_refusal(events, refusal.call, &although, vec![refusal.call as u32]))
}

/// Says what contradicts the only refusal of a proof. Adds the operations that the words refer to to `rows`.
fn explain(
    events: &impl Events,
    tokens: &Tokens,
    trace: &Trace<Act>,
    refusal: &Timed<Act>,
    rows: &mut Vec<u32>,
) -> String {
    let last = |act: Act| trace.ops.iter().rev().find(|timed| timed.op == act && timed.call < refusal.ret);
    let own = tokens.holder(events, refusal.id);
    let is_kept = own != ANYONE && last(Act::Acquire(own)).is_some() && last(Act::Release(own)).is_none();
    match refusal.op {
        Act::HeldBy(ANYONE) => "the lock was free during the whole request".to_owned(),
        Act::HeldBy(holder) => {
            let attempt = tokens.first_acquire[&holder];
            let acquire = last(Act::Acquire(holder));
            let is_between = |release: &&Timed<Act>| {
                release.ret < refusal.call && acquire.is_some_and(|acquire| acquire.ret < release.call)
            };
            let release = last(Act::Release(holder)).filter(is_between);
            rows.push(acquire.map_or(attempt as u32, |acquire| acquire.id));
            rows.extend(release.map(|release| release.id));
            let state = match (acquire, release) {
                (None, _) => "never acquired the lock",
                (_, Some(_)) => "had already released the lock",
                (_, None) => "did not hold the lock at any moment of the request",
            };
            format!("the reported holder, {}, {state}", argument(events, attempt).unwrap_or_default())
        }
        _ if is_kept && last(Act::Acquire(own)).is_some_and(|acquire| acquire.ret < refusal.call) => {
            "this token had acquired the lock, and had not released it".to_owned()
        }
        Act::Free => "the lock, which it reports as free, was held during the whole request".to_owned(),
        _ => "this token held the lock during the whole request".to_owned(),
    }
}
