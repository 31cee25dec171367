//! Shrinks and confirms the proof that a lock's refusals have no place in any order.
use super::{Refusal, wrong_refusal};
use crate::brute;
use crate::events::Events;
use crate::fast_verdict::FastVerdict;
use crate::limits::Limits;
use crate::model::{BEFORE, Interval, Machine, NEVER, Timed};
use crate::models::{PermitOp, Permits};
use crate::objects::{Finding, Object};
use crate::refusal::among_others;
use crate::search::{Refutation, fast_verdict, is_span_impossible, is_span_impossible_by_brute_force};
use crate::shrinking::shrink;

/// The number of later starts that are tried for the proof's time window. Brute force confirms no longer proof.
const STARTS_MAX: usize = brute::OPS_MAX;

/// The acquires and releases of one lock, followed by its refusals.
pub struct Trace<A> {
    pub ops: Vec<Timed<A>>,
    pub first_refusal: usize,
}

impl<A> Trace<A> {
    pub fn of(lock: &Object<'_, Permits>, act: impl Fn(&Timed<PermitOp>) -> A) -> Self {
        let timed = |timed: &Timed<PermitOp>| Timed { call: timed.call, ret: timed.ret, op: act(timed), id: timed.id };
        Self { ops: lock.ops.iter().map(timed).collect(), first_refusal: lock.ops.len() }
    }

    pub(super) fn add_refusal(&mut self, refusal: &Refusal, op: A) {
        self.ops.push(Timed { call: refusal.call as i64, ret: refusal.ret as i64, op, id: refusal.call as u32 });
    }

    /// Reports the result of `prove`. If the proof has only one refusal, `explain` says what contradicts it, and may add
    /// rows to the proof.
    pub fn finding(
        &self,
        events: &impl Events,
        proof: Option<Vec<u32>>,
        explain: impl FnOnce(&Timed<A>, &mut Vec<u32>) -> String,
    ) -> Finding {
        let Some(members) = proof else { return Finding::Unconfirmed };
        let op = |member: &u32| &self.ops[*member as usize];
        let refusals: Vec<&Timed<A>> =
            members.iter().filter(|&&member| member as usize >= self.first_refusal).map(op).collect();
        let mut rows: Vec<u32> = members.iter().map(|member| op(member).id).filter(|&id| id != BEFORE).collect();
        let Some(last) = refusals.iter().max_by_key(|refusal| refusal.ret) else {
            let text = format!("No order of these {} operations explains what they returned.", rows.len());
            return Finding::Violation { rows, kind: "non-linearizable", text };
        };
        let although =
            if refusals.len() == 1 { explain(last, &mut rows) } else { among_others(refusals.len(), rows.len()) };
        wrong_refusal(events, last.id as usize, &although, rows)
    }
}

/// Returns the operations as they were known at the moment `end`.
pub fn until(ops: impl Iterator<Item = Interval>, end: i64) -> Vec<Interval> {
    let known = |op: Interval| Interval { ret: if op.ret > end { NEVER } else { op.ret }, ..op };
    ops.filter(|op| op.call <= end).map(known).collect()
}

/// Returns the indices of a few operations that prove `refutation`, or `None` if brute force contradicts it.
pub fn prove(
    machine: &mut impl Machine,
    ops: &[Interval],
    first_refusal: usize,
    refutation: Refutation,
    limits: Limits,
) -> Option<Vec<u32>> {
    let Refutation { ops: mut members, span_start: mut start, stuck_at } = refutation;
    let (end, limits) = (ops[stuck_at as usize].ret, limits.half());
    let intervals = |members: &[u32]| until(members.iter().map(|&member| ops[member as usize]), end);
    let mut is_impossible = |members: &[u32], start: Option<i64>| {
        let (ops, limits) = (intervals(members), limits.linear(members.len()));
        match start {
            Some(start) => is_span_impossible(machine, &ops, start, end, limits) == Some(true),
            None => fast_verdict(machine, &ops, limits) == FastVerdict::Violation,
        }
    };
    let mut calls: Vec<i64> =
        intervals(&members).iter().map(|op| op.call).filter(|&call| Some(call) >= start).collect();
    calls.sort_unstable();
    let later_starts = calls.into_iter().rev().take(STARTS_MAX).take_while(|_| !limits.is_over());
    start = later_starts.map(Some).find(|&later| is_impossible(&members, later)).unwrap_or(start);
    members.retain(|&member| Some(ops[member as usize].ret) >= start);
    let (refusals, changes): (Vec<u32>, Vec<u32>) =
        members.iter().partition(|&&member| member as usize >= first_refusal);
    let with_changes = |refusals: &[u32]| [&changes, refusals].concat();
    let refusals = shrink(refusals, limits, |_, rest| is_impossible(&with_changes(&rest), start).then_some(rest));
    members = with_changes(&refusals);
    let is_confirmed = match start {
        Some(start) => is_span_impossible_by_brute_force(machine, &intervals(&members), start, end),
        None => brute::is_linearizable(machine, &intervals(&members)).map(|is_legal| !is_legal),
    };
    if refusals.len() == 1 {
        // Every earlier indeterminate operation belongs to the window, but none of them explains the refusal.
        members.retain(|&member| !ops[member as usize].is_pending() || Some(ops[member as usize].call) >= start);
    }
    (is_confirmed != Some(false)).then_some(members)
}
