//! Shrinks and confirms the violations that the search finds.
use super::Object;
use crate::brute;
use crate::limits::Limits;
use crate::models::Readable;
use crate::search::{Answer, Refutation, is_span_impossible, is_span_impossible_by_brute_force};

/// A proof is shrunk only if it has at most this many operations. Larger proofs are reported unchanged.
const SHRINK_OPS_MAX: usize = 2_000;

/// The step limit of each attempt to shrink the proof of a violation.
///
/// Removing reads can make a violation far harder to prove, and the verdict is not reported until the proof is ready.
/// Shrinking therefore stops after `UNDECIDED_TRIALS_MAX` attempts have exceeded the limit.
const TRIAL_STEPS: u64 = 20_000;
const UNDECIDED_TRIALS_MAX: usize = 8;

/// The result of checking whether a subset of the conflicting operations still conflicts.
enum Trial {
    Impossible(Refutation),
    Possible,
    Undecided,
}

impl<M: Readable> Object<'_, M> {
    /// Removes unneeded read-only operations from the proof of a violation.
    ///
    /// Tries large chunks first, then halves the chunk size. Other operations stay, because removing them could
    /// introduce a violation.
    pub(super) fn reduce(&self, mut refutation: Refutation, limits: Limits) -> Refutation {
        if refutation.ops.len() > SHRINK_OPS_MAX {
            return refutation;
        }
        let limits = Limits { steps: TRIAL_STEPS, ..limits };
        let mut undecided = 0;
        let mut size = refutation.ops.len().next_power_of_two() / 2;
        while size > 0 {
            let mut at = 0;
            while at < refutation.ops.len() && undecided < UNDECIDED_TRIALS_MAX && !limits.is_over() {
                let chosen = at..(at + size).min(refutation.ops.len());
                let is_kept = |(i, op): (usize, &u32)| {
                    (!chosen.contains(&i) || !self.model.is_read_only(&self.ops[*op as usize].op)).then_some(*op)
                };
                let rest: Vec<u32> = refutation.ops.iter().enumerate().filter_map(is_kept).collect();
                let shorter = (rest.len() < refutation.ops.len()).then(|| self.refute(rest, &refutation, limits));
                undecided += usize::from(matches!(shorter, Some(Trial::Undecided)));
                match shorter {
                    Some(Trial::Impossible(shorter)) => refutation = shorter,
                    _ => at += size,
                }
            }
            size /= 2;
        }
        refutation
    }

    /// Checks whether the operations in `part`, a subset of the proof `whole`, still conflict. Assumes the same
    /// starting state as `whole`.
    fn refute(&self, part: Vec<u32>, whole: &Refutation, limits: Limits) -> Trial {
        let Some(start) = whole.span_start else {
            return match self.search(&part, limits) {
                Answer::Illegal(refutation) => Trial::Impossible(refutation),
                Answer::Linearizable => Trial::Possible,
                Answer::Unknown(_) => Trial::Undecided,
            };
        };
        let end = self.ops[whole.stuck_at as usize].ret;
        let (mut machine, ops) = self.machine_of(&part);
        match is_span_impossible(&mut machine, &ops, start, end, limits) {
            Some(true) => Trial::Impossible(Refutation { ops: part, ..whole.clone() }),
            Some(false) => Trial::Possible,
            None => Trial::Undecided,
        }
    }

    /// Returns true if brute force finds a linearization, which proves the refutation wrong.
    ///
    /// Returns false if there are too many operations for brute force. In that case, the search has already confirmed
    /// the refutation with a second hash seed.
    pub(super) fn is_denied(&self, refutation: &Refutation) -> bool {
        let (mut machine, ops) = self.machine_of(&refutation.ops);
        let is_impossible = match refutation.span_start {
            None => brute::is_linearizable(&mut machine, &ops).map(|is_legal| !is_legal),
            Some(start) => {
                let end = self.ops[refutation.stuck_at as usize].ret;
                is_span_impossible_by_brute_force(&mut machine, &ops, start, end)
            }
        };
        is_impossible == Some(false)
    }
}
