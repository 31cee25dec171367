//! Reduces a history with unique values and refusals to an equivalent *outline*, which is easy to search.
//!
//! A refusal without a value does not identify a write, so the zone algorithm cannot place it. A search of the whole
//! history could, but would lose all that unique values reveal. The outline keeps that knowledge:
//!
//! - Refusals that hold in every linearization are left out. These are nearly all.
//! - Writes are narrowed (see `tenures`). Of a chain's reads, only the last remains.
//! - A value that is still to be observed cannot be overwritten, so the search never branches inside a chain.
//! - All values that nothing observes or refuses are one value, so their writes are interchangeable.
use super::chains::{Chains, NONE};
use super::op::{Action, INITIAL, RegisterHistory, RegisterOp, Value};
use super::tenures::{Tenure, Tenures};
use crate::intern::FastMap;
use crate::model::{Interval, Machine, NEVER};
use crate::sorting::sort_by_pair;

/// A state is twice its value, plus one if the value may be overwritten.
type State = u32;

const UNKNOWN: State = u32::MAX;
/// The state of all values that no longer matter.
const INDIFFERENT: State = UNKNOWN - 2;

fn awaited(value: Value) -> State {
    2 * value
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Move {
    Overwrite(State),
    Change(State, State),
    Not(Value),
}

pub struct OutlineMachine {
    initial: State,
    moves: Vec<Move>,
}

impl Machine for OutlineMachine {
    fn initial(&mut self) -> u32 {
        self.initial
    }

    fn unknown(&mut self) -> Option<u32> {
        Some(UNKNOWN)
    }

    fn step(&mut self, state: u32, action: u32) -> Option<u32> {
        match self.moves[action as usize] {
            Move::Overwrite(to) => (state % 2 == 1).then_some(to),
            Move::Change(from, to) => (state == from || state == UNKNOWN).then_some(to),
            Move::Not(value) => (state / 2 != value).then_some(state),
        }
    }

    fn is_read_only(&self, action: u32) -> bool {
        matches!(self.moves[action as usize], Move::Not(_))
    }
}

/// The part of the history that an operation of the outline stands for.
#[derive(Clone, Copy)]
enum Origin {
    Chain(usize),
    Op(usize),
}

pub struct Outline {
    pub machine: OutlineMachine,
    pub ops: Vec<Interval>,
    origins: Vec<Origin>,
    tenures: Tenures,
}

impl Outline {
    /// Outlines a history in which the zone algorithm found no violation. Returns `None` if a value that was observed
    /// or refused has two writers.
    pub fn of(history: &RegisterHistory) -> Option<Self> {
        let chains = Chains::build(history).ok()?;
        let tenures = Tenures::of(history, &chains);
        let mut refusals = Vec::new();
        for (index, op) in history.ops.iter().enumerate() {
            let Action::Not(value) = op.action else { continue };
            if chains.is_shared(value) {
                return None;
            }
            if chains.is_written(value) && !tenures.is_absent_during(value, op) {
                refusals.push((index, value));
            }
        }
        let is_unseen = |op: &RegisterOp| {
            let writer = op.action.written().and_then(|value| tenures.find(value)?.0.link.writer);
            op.is_pending() && writer.is_none_or(|writer| history.ops[writer as usize] != *op)
        };
        let unseen: Vec<usize> = (0..history.ops.len()).filter(|&index| is_unseen(&history.ops[index])).collect();
        excuse(history, &tenures, &unseen, &mut refusals);
        let mut draft = Draft { refused_until: refused_until(history, &refusals), ..Draft::default() };
        let mut initial = INDIFFERENT;
        if !refusals.is_empty() {
            initial = tenures.chains().next().map_or(initial, |chain| draft.state_after(chain, 0));
            tenures.chains().enumerate().for_each(|(number, chain)| draft.add_chain(number, chain));
            unseen.iter().for_each(|&index| draft.add_unseen(index, &history.ops[index]));
        }
        for (index, value) in refusals {
            let RegisterOp { call, ret, .. } = history.ops[index];
            draft.add(call, ret, Move::Not(value), Origin::Op(index));
        }
        let Draft { moves, ops, origins, .. } = draft;
        Some(Self { machine: OutlineMachine { initial, moves }, ops, origins, tenures })
    }

    /// Returns the operations of the history that `members` of the outline stand for, sorted by call.
    pub fn sources(&self, history: &RegisterHistory, members: &[u32]) -> Vec<RegisterOp> {
        let mut has_member: Vec<bool> = self.tenures.chains().map(|chain| chain[0].link.writer.is_none()).collect();
        let mut indices = Vec::new();
        for &member in members {
            match self.origins[member as usize] {
                Origin::Chain(number) => has_member[number] = true,
                Origin::Op(index) => indices.push(index as u32),
            }
        }
        let chains = self.tenures.chains().zip(has_member).filter(|(_, has_member)| *has_member);
        for Tenure { link, .. } in chains.flat_map(|(chain, _)| chain) {
            indices.extend([link.writer.unwrap_or(NONE), link.reads.first_ret.op, link.reads.last_call.op]);
        }
        indices.retain(|&index| index != NONE);
        sort_by_pair(&mut indices, |&index| (history.ops[index as usize].call, index.into()));
        indices.dedup();
        indices.into_iter().map(|index| history.ops[index as usize]).collect()
    }
}

/// Returns, for each value, the last return of a refusal that expected it.
fn refused_until(history: &RegisterHistory, refusals: &[(usize, Value)]) -> Vec<Option<i64>> {
    let mut until = vec![None; history.values as usize];
    for &(index, value) in refusals {
        until[value as usize] = until[value as usize].max(Some(history.ops[index].ret));
    }
    until
}

/// Removes the refusals that an indeterminate compare-and-set explains at no cost.
///
/// Such an operation can replace only the value that it expected, so nothing else competes for it. If its new value was
/// never refused, it may as well take effect as early as it can.
fn excuse(history: &RegisterHistory, tenures: &Tenures, unseen: &[usize], refusals: &mut Vec<(usize, Value)>) {
    let refused_until = refused_until(history, refusals);
    let mut replaced_at = vec![NEVER; history.values as usize];
    for op in unseen.iter().map(|&index| &history.ops[index]) {
        let Action::Cas(from, to) = op.action else { continue };
        let earliest = match tenures.find(from) {
            _ if refused_until[to as usize].is_some() => continue,
            Some((_, Some(_))) => continue,
            Some((tenure, None)) => op.call.max(tenure.stays_until()),
            None => op.call,
        };
        replaced_at[from as usize] = replaced_at[from as usize].min(earliest);
    }
    refusals.retain(|&(index, value)| history.ops[index].ret <= replaced_at[value as usize]);
}

#[derive(Default)]
struct Draft {
    refused_until: Vec<Option<i64>>,
    numbers: FastMap<Move, u32>,
    moves: Vec<Move>,
    ops: Vec<Interval>,
    origins: Vec<Origin>,
}

impl Draft {
    fn add(&mut self, call: i64, ret: i64, step: Move, origin: Origin) {
        let next = self.moves.len() as u32;
        let may_repeat = matches!(step, Move::Overwrite(INDIFFERENT) | Move::Not(_));
        let action = if may_repeat { *self.numbers.entry(step).or_insert(next) } else { next };
        if action == next {
            self.moves.push(step);
        }
        self.ops.push(Interval { call, ret, action });
        self.origins.push(origin);
    }

    fn replaceable(&self, value: Value) -> State {
        self.refused_until[value as usize].map_or(INDIFFERENT, |_| awaited(value) + 1)
    }

    fn state_after(&self, chain: &[Tenure], place: usize) -> State {
        let tenure = &chain[place];
        if place + 1 < chain.len() || tenure.stays_until() > tenure.call {
            awaited(tenure.link.value)
        } else {
            self.replaceable(tenure.link.value)
        }
    }

    fn add_chain(&mut self, number: usize, chain: &[Tenure]) {
        let origin = Origin::Chain(number);
        let mut value = INITIAL;
        for (place, tenure) in chain.iter().enumerate().filter(|(_, tenure)| tenure.link.writer.is_some()) {
            let state = self.state_after(chain, place);
            let step = if place == 0 { Move::Overwrite(state) } else { Move::Change(awaited(value), state) };
            self.add(tenure.call, tenure.ret, step, origin);
            value = tenure.link.value;
        }
        if let Some(last) = chain.last().filter(|last| last.stays_until() > last.call) {
            let last_read = Move::Change(awaited(value), self.replaceable(value));
            self.add(last.stays_until(), last.stays_until().max(last.ret), last_read, origin);
        }
    }

    /// Adds an indeterminate operation whose value nothing observed, if it could explain a refusal.
    fn add_unseen(&mut self, index: usize, op: &RegisterOp) {
        let step = match op.action {
            Action::Write(to) => Move::Overwrite(self.replaceable(to)),
            Action::Cas(from, to) if self.refused_until[from as usize] >= Some(op.call) => {
                Move::Change(self.replaceable(from), self.replaceable(to))
            }
            _ => return,
        };
        self.add(op.call, NEVER, step, Origin::Op(index));
    }
}
