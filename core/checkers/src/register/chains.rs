//! Links each value of a register to its writer, its readers, and the compare-and-set that replaced it.
//!
//! This requires a history in which no observed value has two writers.
use super::conflict::Conflict;
use super::op::{Action, INITIAL, RegisterHistory, RegisterOp, Value};
use crate::model::NEVER;

pub const NONE: u32 = u32::MAX;

/// An earliest or latest time, and the operation that the time belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Extreme {
    pub time: i64,
    pub op: u32,
}

impl Extreme {
    pub const LATEST: Extreme = Extreme { time: NEVER, op: NONE };
    pub const EARLIEST: Extreme = Extreme { time: i64::MIN, op: NONE };

    pub fn min(self, time: i64, op: u32) -> Self {
        if time < self.time { Extreme { time, op } } else { self }
    }

    pub fn max(self, time: i64, op: u32) -> Self {
        if time > self.time { Extreme { time, op } } else { self }
    }
}

/// The earliest return and the latest call among the reads of one value.
#[derive(Clone, Copy, Debug)]
pub struct Reads {
    pub first_ret: Extreme,
    pub last_call: Extreme,
}

impl Reads {
    const NO_READS: Reads = Reads { first_ret: Extreme::LATEST, last_call: Extreme::EARLIEST };
}

/// One value in a sequence of values linked by compare-and-sets. `writer` is `None` for the initial value.
#[derive(Clone, Copy, Debug)]
pub struct Link {
    pub writer: Option<u32>,
    pub value: Value,
    pub reads: Reads,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Obstacle {
    /// An observed value has two possible writers.
    NotUnique(Value),
    Violation(Conflict),
}

/// The values of a register, grouped into *chains*. A chain starts with a plain write or the initial value. A
/// compare-and-set from `u` to `v` appends `v` to the chain directly after `u`.
#[derive(Debug)]
pub struct Chains {
    writer: Vec<u32>,
    shared: Vec<bool>,
    successor: Vec<u32>,
    reads: Vec<Reads>,
    roots: Vec<u32>,
    cas_count: usize,
}

impl Chains {
    /// Links the values of `history` into chains, in linear time.
    ///
    /// An indeterminate write or compare-and-set is included only if its value was observed. Omitting the others does
    /// not change the verdict. They may never have happened, and no operation depends on them. Refusals without a
    /// value are ignored.
    pub fn build(history: &RegisterHistory) -> Result<Chains, Obstacle> {
        let size = history.values as usize;
        let (writer, shared) = writers(history);
        if let Some(conflict) = find_from_nowhere(history, &writer) {
            return Err(Obstacle::Violation(conflict));
        }
        let observed = observed(history, &writer);
        if let Some(value) = (0..size).find(|&v| observed[v] && shared[v]) {
            return Err(Obstacle::NotUnique(value as Value));
        }
        let mut chains = Chains {
            writer,
            shared,
            successor: vec![NONE; size],
            reads: vec![Reads::NO_READS; size],
            roots: Vec::new(),
            cas_count: 0,
        };
        for (index, op) in history.ops.iter().enumerate() {
            chains.link(history, index as u32, op, &observed)?;
        }
        Ok(chains)
    }

    fn link(
        &mut self,
        history: &RegisterHistory,
        index: u32,
        op: &RegisterOp,
        observed: &[bool],
    ) -> Result<(), Obstacle> {
        if op.is_pending() && !op.action.written().is_some_and(|value| observed[value as usize]) {
            return Ok(());
        }
        if let Some(value) = op.action.observed()
            && value != INITIAL
            && self.writer[value as usize] == NONE
        {
            return Err(Obstacle::Violation(from_nowhere(history, index, value)));
        }
        match op.action {
            Action::Read(value) => {
                let reads = &mut self.reads[value as usize];
                reads.first_ret = reads.first_ret.min(op.ret, index);
                reads.last_call = reads.last_call.max(op.call, index);
            }
            Action::Write(_) => self.roots.push(index),
            Action::Cas(from, _) => {
                let successor = &mut self.successor[from as usize];
                if *successor != NONE {
                    return Err(Obstacle::Violation(Conflict::Fork { first: *successor, second: index }));
                }
                *successor = index;
                self.cas_count += 1;
            }
            Action::Not(_) => {}
        }
        Ok(())
    }

    /// Returns whether the register may ever have held `value`.
    pub fn is_written(&self, value: Value) -> bool {
        value == INITIAL || self.writer[value as usize] != NONE
    }

    /// Returns whether `value` has two possible writers.
    pub fn is_shared(&self, value: Value) -> bool {
        self.shared[value as usize]
    }

    /// Returns the first operation of every chain, with `None` for the initial value.
    pub fn roots(&self) -> impl Iterator<Item = Option<u32>> + '_ {
        std::iter::once(None).chain(self.roots.iter().map(|&root| Some(root)))
    }

    /// Returns the values of the chain that starts at `root`, in order.
    pub fn walk<'a>(&'a self, ops: &'a [RegisterOp], root: Option<u32>) -> impl Iterator<Item = Link> + 'a {
        let first = self.at(ops, root);
        std::iter::successors(Some(first), move |link| {
            let next = self.successor[link.value as usize];
            // An unobserved value has no successor, even if it has another writer.
            (next != NONE).then(|| self.at(ops, Some(next)))
        })
    }

    fn at(&self, ops: &[RegisterOp], writer: Option<u32>) -> Link {
        let value = writer.and_then(|op| ops[op as usize].action.written()).unwrap_or(INITIAL);
        Link { writer, value, reads: self.reads[value as usize] }
    }

    /// Returns the number of compare-and-sets that took effect. If some of these belong to no chain, they form a cycle.
    pub fn cas_count(&self) -> usize {
        self.cas_count
    }

    /// Returns a cycle of compare-and-sets in which each operation found the value that its predecessor wrote.
    pub fn cycle(&self, ops: &[RegisterOp]) -> Vec<u32> {
        let mut reached = vec![false; self.successor.len()];
        for root in self.roots() {
            for link in self.walk(ops, root) {
                reached[link.value as usize] = true;
            }
        }
        let start = (0..self.successor.len()).find(|&v| self.successor[v] != NONE && !reached[v]);
        let Some(start) = start else { return Vec::new() };
        // No value has two writers, so every rootless value lies on or after a cycle. Walk back far enough to reach it.
        let back = |value: Value| ops[self.writer[value as usize] as usize].action.observed().unwrap_or(INITIAL);
        let on_cycle = (0..self.cas_count).fold(start as Value, |value, _| back(value));
        let mut cycle = Vec::new();
        let mut value = on_cycle;
        loop {
            cycle.push(self.writer[value as usize]);
            value = back(value);
            if value == on_cycle {
                cycle.reverse();
                return cycle;
            }
        }
    }
}

/// Returns the writer of each value, and whether each value was written more than once. Being the initial value counts
/// as one write.
fn writers(history: &RegisterHistory) -> (Vec<u32>, Vec<bool>) {
    let mut writer = vec![NONE; history.values as usize];
    let mut shared = vec![false; history.values as usize];
    for (index, op) in history.ops.iter().enumerate() {
        if let Some(value) = op.action.written() {
            shared[value as usize] = value == INITIAL || writer[value as usize] != NONE;
            writer[value as usize] = index as u32;
        }
    }
    (writer, shared)
}

/// Returns whether each value was certainly observed.
///
/// A value can be observed indirectly. Suppose that an indeterminate compare-and-set changes 1 to 2. If 2 was observed,
/// the compare-and-set took effect, so it must have observed 1.
fn observed(history: &RegisterHistory, writer: &[u32]) -> Vec<bool> {
    let mut observed = vec![false; history.values as usize];
    let mut reach: Vec<Value> = Vec::new();
    for op in history.ops.iter().filter(|op| !op.is_pending()) {
        reach.extend(op.action.observed());
        while let Some(value) = reach.pop() {
            if std::mem::replace(&mut observed[value as usize], true) || writer[value as usize] == NONE {
                continue;
            }
            reach.extend(history.ops[writer[value as usize] as usize].action.observed());
        }
    }
    observed
}

/// Finds a value that was certainly observed but never written.
fn find_from_nowhere(history: &RegisterHistory, writer: &[u32]) -> Option<Conflict> {
    let is_written = |value: Value| value == INITIAL || writer[value as usize] != NONE;
    let completed = (0u32..).zip(&history.ops).filter(|(_, op)| !op.is_pending());
    completed
        .filter_map(|(index, op)| Some((index, op.action.observed()?)))
        .find(|&(_, value)| !is_written(value))
        .map(|(index, value)| from_nowhere(history, index, value))
}

fn from_nowhere(history: &RegisterHistory, observer: u32, value: Value) -> Conflict {
    match history.aborted.iter().find(|(_, aborted)| *aborted == value) {
        Some(&(writer, _)) => Conflict::Aborted { observer, writer },
        None => Conflict::ThinAir { observer },
    }
}
