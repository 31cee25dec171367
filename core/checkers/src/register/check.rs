//! Checks all registers of a history in parallel.
use super::ambiguous::ambiguous;
use super::columns::{Reading, Register};
use super::decide::{Decision, Method, Verdict, by_search, by_zones, fast_search};
use super::lost_writes::{Losses, decides, lost_writes, unwritten};
use super::op::{RegisterHistory, RegisterOp};
use super::staleness::{Staleness, staleness};
use super::zones::{Outcome, judge};
use crate::budget_sharing::{Turn, share_budget};
use crate::events::{Events, Malformed, phase_mark};
use crate::fast_verdict::{FastVerdict, fast_verdict_of};
use crate::limits::Limits;
use crate::parallel;
use crate::search::Resource;

/// The registers of a history, one for each key.
pub struct Registers<'a, E> {
    registers: Vec<Register<'a, E>>,
    events: &'a E,
}

pub struct KeyVerdict<'a> {
    pub key: Option<&'a str>,
    pub ops: usize,
    pub verdict: Verdict,
}

impl<'a, E: Events> Registers<'a, E> {
    pub fn read(events: &'a E, reading: &Reading<'a>) -> Result<Self, Malformed> {
        Ok(Self { registers: Register::read_all(events, reading)?, events })
    }

    pub fn all(&self) -> &[Register<'a, E>] {
        &self.registers
    }

    pub fn into_all(self) -> Vec<Register<'a, E>> {
        self.registers
    }

    /// Checks all keys with the zone algorithm, then searches the undecided keys. Stops at the first violation.
    pub fn check(&self, limits: Limits) -> Vec<KeyVerdict<'a>> {
        let mut verdicts: Vec<Option<Verdict>> = parallel::map(&self.registers, Register::without_search);
        let open: Vec<usize> = (0..verdicts.len()).filter(|&i| verdicts[i].is_none()).collect();
        let sizes: Vec<usize> = open.iter().map(|&i| self.registers[i].history.ops.len()).collect();
        let turn_of = |verdict: &Verdict| match &verdict.outcome {
            Decision::OutOfBudget(stopped) if stopped.out_of == Resource::Time => Turn::Unfinished,
            Decision::Violation(_) => Turn::Violation,
            _ => Turn::Finished,
        };
        let has_violation = verdicts.iter().flatten().any(|verdict| turn_of(verdict) == Turn::Violation);
        let answers = share_budget(&sizes, limits, has_violation, turn_of, &|at, limits| {
            let register = &self.registers[open[at]];
            Verdict { outcome: by_search(&register.history, register, limits), method: Method::Search }
        });
        for (i, answer) in open.into_iter().zip(answers) {
            verdicts[i] = answer;
        }
        let answer = |(register, verdict): (&Register<'a, E>, Option<Verdict>)| KeyVerdict {
            key: register.key,
            ops: register.history.ops.len(),
            verdict: verdict.unwrap_or(Verdict { outcome: Decision::Skipped, method: Method::Search }),
        };
        self.registers.iter().zip(verdicts).map(answer).collect()
    }

    /// Decides whether all keys are linearizable, stopping at the first violation. Returns `None` if there are no keys.
    pub fn fast_verdict(&self, limits: Limits) -> Option<FastVerdict> {
        let history = |at: usize| &self.registers[at].history;
        let quickly = |at: usize| match judge(history(at)) {
            _ if self.registers[at].contradiction().is_some() => Some(FastVerdict::Violation),
            Outcome::Linearizable => Some(FastVerdict::Linearizable),
            Outcome::Undecided => None,
            Outcome::Violation(_) => Some(FastVerdict::Violation),
        };
        let by_search = |at: usize, limits: Limits| fast_search(history(at), limits);
        fast_verdict_of(self.registers.len(), limits, &|at| history(at).ops.len(), &quickly, &by_search)
    }

    /// Returns the staleness of each key's reads in nanoseconds, or in events if the history has no timestamps.
    pub fn staleness(&self) -> Vec<Staleness> {
        let clock = ascending_times(self.events);
        let at = |row: i64| clock.get(row as usize).copied().unwrap_or(row);
        let timed = |op: &RegisterOp| {
            let ret = if op.is_pending() { op.ret } else { at(op.ret) };
            RegisterOp { call: at(op.call), ret, ..*op }
        };
        let of = |register: &Register<'a, E>| {
            let RegisterHistory { ops, values, aborted } = &register.history;
            staleness(&RegisterHistory {
                ops: ops.iter().map(timed).collect(),
                values: *values,
                aborted: aborted.clone(),
            })
        };
        parallel::map(&self.registers, of)
    }

    /// Returns the lost writes of each key. A read counts as final if it was invoked after the start of the `final`
    /// phase.
    pub fn lost_writes(&self) -> Vec<Losses> {
        let final_from = phase_mark(self.events, "final").map(|row| row as u32);
        let answer = |register: &Register<'a, E>| {
            let history = &register.history;
            Losses {
                lost: lost_writes(history, final_from),
                ambiguous: ambiguous(history, |op| decides(op, final_from)),
                unwritten: unwritten(history, final_from),
            }
        };
        parallel::map(&self.registers, answer)
    }
}

/// Returns the running maximum of the event times, or an empty vector if the history has no timestamps.
fn ascending_times(events: &impl Events) -> Vec<i64> {
    let times = (0..if events.is_timed() { events.len() } else { 0 }).map(|row| events.time(row));
    let latest = times.scan(i64::MIN, |latest, time| {
        *latest = time.max(*latest);
        Some(*latest)
    });
    latest.collect()
}

impl<E: Events> Register<'_, E> {
    /// Returns the verdict, unless it needs a search. Other violations come first, because they cause wrong refusals.
    fn without_search(&self) -> Option<Verdict> {
        let verdict = by_zones(&self.history, self);
        if matches!(verdict, Some(Verdict { outcome: Decision::Violation(_), .. })) {
            return verdict;
        }
        match self.contradiction() {
            Some(proof) => Some(Verdict { outcome: Decision::Violation(proof), method: Method::Zones }),
            None => verdict,
        }
    }
}

impl<E> Register<'_, E> {
    pub fn acknowledged_writes(&self) -> usize {
        let RegisterHistory { ops, .. } = &self.history;
        ops.iter().filter(|op| !op.is_pending() && op.action.written().is_some()).count()
    }
}
