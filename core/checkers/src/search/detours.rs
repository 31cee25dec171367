//! Finds *detours*: sequences of crashed operations that the search linearizes to make a completed operation possible.
//! For example, a read of 5 may be possible only after a crashed write of 5.
//!
//! The search only needs to consider linearizations that use as few crashed operations as possible, and use them as
//! late as possible. It therefore skips a crashed operation in each of these cases:
//!
//! - The operation is irrelevant to the next completed operation.
//! - It leaves the state unchanged, or returns to a state that the sequence has already visited.
//! - It makes the crashed operations directly before it redundant, because it reaches the same state without them. This
//!   is always true of a write.
//! - It can be postponed until after the next completed operation (see `Machine::may_wait`).
use std::ops::RangeInclusive;

use super::Resource;
use super::budget_check::BudgetCheck;
use super::candidates::Candidate;
use super::crashes::Crashes;
use super::remaining::Remaining;
use crate::intern::FastSet;
use crate::limits::Limits;
use crate::model::Machine;

/// A sequence of crashed operations that makes the completed operation `op` possible. `next` is the state after `op`.
pub struct Detour {
    /// The class of each crashed operation (see `crashes`), in ascending order.
    pub spend: Vec<u32>,
    pub op: u32,
    pub next: u32,
}

/// The detours that are available at one point of the search.
pub type Detours = Vec<Detour>;

/// The maximum number of states that one call of `BranchPoint::detours` explores.
const STATES_MAX: usize = 20_000;

/// One point of the search: the current state, and the operations that can be linearized next.
pub struct BranchPoint<'a> {
    pub state: u32,
    /// The time range in which the next linearized operation must take effect.
    pub time: RangeInclusive<i64>,
    pub candidates: &'a [Candidate],
    pub remaining: &'a Remaining,
    pub crashes: &'a Crashes,
}

/// The result of `BranchPoint::detours`.
#[derive(Default)]
pub struct Found {
    pub detours: Detours,
    /// The limit that cut the search short, if any: the number of states, time or memory.
    pub out_of: Option<Resource>,
}

/// A sequence of crashed operations that the search is exploring.
///
/// `states` lists the states along the sequence, starting with the current state. `spend` lists the classes of the
/// operations, in ascending order.
struct Way {
    states: Vec<u32>,
    spend: Vec<u32>,
}

impl BranchPoint<'_> {
    /// Finds the sequences of crashed operations that make a candidate operation possible. `bytes` is the search's
    /// current memory use, not counting the state machine.
    pub fn detours(
        &self,
        machine: &mut impl Machine,
        budget_check: &mut BudgetCheck,
        bytes: usize,
        limits: Limits,
    ) -> Found {
        let mut found = Found::default();
        if !self.crashes.classes().any(|class| self.crashes.is_available(class, &[], &self.time)) {
            return found;
        }
        let mut seen: FastSet<(u32, Vec<u32>)> = FastSet::default();
        let mut ways = vec![Way { states: vec![self.state], spend: Vec::new() }];
        while let Some(mut way) = ways.pop() {
            for class in self.crashes.classes() {
                found.out_of = budget_check.out_of(bytes + machine.bytes(), limits);
                if seen.len() > STATES_MAX {
                    found.out_of = Some(Resource::Crashes);
                }
                if found.out_of.is_some() {
                    return found;
                }
                if !self.crashes.is_available(class, &way.spend, &self.time) {
                    continue;
                }
                let Some(state) = new_state(machine, &way.states, self.crashes.action(class)) else { continue };
                let first = found.detours.len();
                let leads_on = self.arrive(machine, &mut way.states, (class, state), &mut found.detours);
                // Most paths are dead ends and are not worth storing.
                if !leads_on && first == found.detours.len() {
                    continue;
                }
                let spend = with(&way.spend, class);
                for detour in &mut found.detours[first..] {
                    detour.spend.clone_from(&spend);
                }
                if leads_on && seen.insert((state, spend.clone())) {
                    ways.push(Way { states: [way.states.as_slice(), &[state]].concat(), spend });
                }
            }
        }
        found
    }

    /// Finds the candidates that become possible in `state`, and appends a detour for each. Returns whether a longer
    /// path may find more detours.
    ///
    /// The path visits `states`, and then a crashed operation of `class` leads to `state`. The caller fills in the
    /// `spend` field of the new detours.
    fn arrive(
        &self,
        machine: &mut impl Machine,
        states: &mut Vec<u32>,
        (class, state): (u32, u32),
        detours: &mut Vec<Detour>,
    ) -> bool {
        let may_wait = |machine: &_, action| {
            self.crashes.is_pending(class) && Machine::may_wait(machine, self.crashes.action(class), action)
        };
        let last = states[states.len() - 1];
        let mut leads_on = false;
        for candidate in self.candidates {
            let action = self.remaining.action(candidate.op);
            if may_wait(machine, action) {
                continue;
            }
            match machine.step(state, action) {
                Some(next) if machine.step(last, action) != Some(next) => {
                    detours.push(Detour { spend: Vec::new(), op: candidate.op, next });
                }
                _ => {}
            }
            leads_on |= machine.may_lead_to(state, action);
        }
        states.push(state);
        let mut others = self.crashes.classes().map(|other| self.crashes.action(other));
        leads_on = leads_on && others.any(|action| new_state(machine, states, action).is_some());
        states.pop();
        leads_on
    }
}

/// Applies `action` to the last of `states` and returns the new state, or `None` if the step is useless.
///
/// A step is useless if it is impossible or leads back to one of `states`. It is also useless if `action` leads from an
/// earlier state to the same result, because the steps in between are then redundant.
fn new_state(machine: &mut impl Machine, states: &[u32], action: u32) -> Option<u32> {
    let (&last, before) = states.split_last()?;
    let state = machine.step(last, action)?;
    let is_short_cut = |&earlier: &u32| machine.step(earlier, action) == Some(state);
    (!states.contains(&state) && !before.iter().any(is_short_cut)).then_some(state)
}

fn with(spend: &[u32], class: u32) -> Vec<u32> {
    let mut spend = spend.to_vec();
    spend.insert(spend.partition_point(|&other| other < class), class);
    spend
}

pub fn bytes_of(detours: &[Detour]) -> usize {
    detours.iter().map(|detour| size_of::<Detour>() + size_of_val(detour.spend.as_slice())).sum()
}
