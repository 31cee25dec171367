//! Decides whether one object is linearizable. Uses the data type's specialized check (its *monitor*) or the general
//! search.
//!
//! A violation found by a monitor is reported only if it is confirmed. A violation found by the search is reported
//! unless brute force contradicts it.
use super::explain::capitalized;
use super::{Finding, Object};
use crate::brute;
use crate::events::Events;
use crate::fast_verdict::FastVerdict;
use crate::limits::Limits;
use crate::model::{BEFORE, Interval, Timed};
use crate::models::{Interned, Readable};
use crate::monitors::Pattern;
use crate::search::{self, Answer, Resource, search};

impl<M: Readable> Object<'_, M> {
    /// Confirms a violation that a monitor found. Uses brute force, or the search if there are too many operations.
    pub(super) fn confirmed(&self, events: &impl Events, pattern: &Pattern<M::Op>, limits: Limits) -> Finding {
        let timed = |index: u32| &self.ops[index as usize];
        let parts = pattern.ops.iter().map(|(index, op)| (timed(*index).call, timed(*index).ret, op));
        let (mut machine, ops) = Interned::numbered(&self.model, parts);
        let is_legal = match brute::is_linearizable(&mut machine, &ops) {
            Some(is_legal) => is_legal,
            None => match search(&mut machine, &ops, limits) {
                Answer::Unknown(stopped) => return Finding::OutOfBudget(stopped),
                answer => answer == Answer::Linearizable,
            },
        };
        if is_legal {
            return Finding::Unconfirmed;
        }
        let rows = self.rows(pattern.ops.iter().map(|(index, _)| *index));
        let explanation = pattern.ops.iter().enumerate().fold(pattern.text.clone(), |text, (place, (index, _))| {
            text.replace(&format!("{{{place}}}"), &self.describe(events, *index))
        });
        Finding::Violation { rows, kind: pattern.kind, text: capitalized(&explanation) }
    }

    pub(super) fn searched(&self, events: &impl Events, limits: Limits) -> Finding {
        let all: Vec<u32> = (0..self.ops.len() as u32).collect();
        match self.search(&all, limits) {
            Answer::Linearizable => Finding::Linearizable,
            Answer::Unknown(stopped) => Finding::OutOfBudget(stopped),
            Answer::Illegal(refutation) => {
                let refutation = self.reduce(refutation, limits.half());
                let (ops, stuck) = (&refutation.ops, refutation.stuck_at);
                if self.is_denied(&refutation) {
                    return Finding::Unconfirmed;
                }
                let rows = self.rows(ops.iter().copied());
                let text = format!(
                    "No order of these {} operations explains what they returned: every order fails at or before {}.",
                    ops.len(),
                    self.describe(events, stuck)
                );
                Finding::Violation { rows, kind: "non-linearizable", text }
            }
        }
    }

    /// Returns the invocation rows of the operations, omitting synthetic setup operations.
    fn rows(&self, ops: impl Iterator<Item = u32>) -> Vec<u32> {
        ops.map(|op| self.ops[op as usize].id).filter(|&id| id != BEFORE).collect()
    }

    pub(super) fn machine_of(&self, part: &[u32]) -> (Interned<'_>, Vec<Interval>) {
        let ops = part.iter().map(|&op| &self.ops[op as usize]);
        Interned::numbered(&self.model, ops.map(|timed| (timed.call, timed.ret, &timed.op)))
    }

    /// Searches for a linearization of the operations whose indices are in `part`. Indices in the result refer to
    /// `self.ops`.
    pub fn search(&self, part: &[u32], limits: Limits) -> Answer {
        let chosen: Vec<&Timed<M::Op>> = part.iter().map(|&op| &self.ops[op as usize]).collect();
        let over_states = || {
            let (mut machine, ops) = self.machine_of(part);
            search(&mut machine, &ops, limits)
        };
        let answer = match self.model.search(&chosen, limits.half()) {
            None => over_states(),
            Some(Answer::Unknown(first)) => match over_states() {
                Answer::Unknown(later) => Answer::Unknown(first.and(later)),
                answer => answer,
            },
            Some(answer) => answer,
        };
        match answer {
            Answer::Illegal(mut refutation) => {
                refutation.stuck_at = part.get(refutation.stuck_at as usize).copied().unwrap_or_default();
                refutation.ops.iter_mut().for_each(|op| *op = part[*op as usize]);
                Answer::Illegal(refutation)
            }
            other => other,
        }
    }

    pub(super) fn fast_verdict_by_search(&self, limits: Limits) -> FastVerdict {
        let all: Vec<&Timed<M::Op>> = self.ops.iter().collect();
        let over_states = || {
            let all: Vec<u32> = (0..self.ops.len() as u32).collect();
            let (mut machine, ops) = self.machine_of(&all);
            search::fast_verdict(&mut machine, &ops, limits)
        };
        match self.model.search(&all, limits.half()) {
            Some(Answer::Linearizable) => FastVerdict::Linearizable,
            Some(Answer::Illegal(_)) => FastVerdict::Violation,
            Some(Answer::Unknown(first)) => match over_states() {
                FastVerdict::OutOfBudget if first.out_of == Resource::Time => FastVerdict::OutOfTime,
                verdict => verdict,
            },
            None => over_states(),
        }
    }

    /// Returns whether the given operations are linearizable, using brute force. Returns `None` if there are too many
    /// operations.
    pub fn brute(&self, part: &[u32]) -> Option<bool> {
        let (mut machine, ops) = self.machine_of(part);
        brute::is_linearizable(&mut machine, &ops)
    }
}
