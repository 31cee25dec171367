//! The periods in which a register with unique values may have held each value.
//!
//! The history must pass the zone algorithm. Within a chain, the order of the values is known, so each write can be
//! narrowed to the moments at which it can have taken effect. The narrowed writes say all that the reads do, except for
//! how long the chain's last value stayed.
use std::ops::Range;

use super::chains::{Chains, Link, NONE};
use super::op::{RegisterHistory, RegisterOp, Value};

/// One value that the register certainly held.
pub struct Tenure {
    pub link: Link,
    /// The value was written between `call` and `ret`.
    pub call: i64,
    pub ret: i64,
    chain: u32,
}

impl Tenure {
    /// Returns the latest moment at which the value was certainly not yet replaced.
    pub fn stays_until(&self) -> i64 {
        self.call.max(self.link.reads.last_call.time)
    }
}

/// The two latest ends among the zones that begin by `min`.
#[derive(Clone, Copy)]
struct Latest {
    min: i64,
    chain: u32,
    max: i64,
    other_max: i64,
}

pub struct Tenures {
    /// The tenures of all chains. The first chain is that of the initial value.
    all: Vec<Tenure>,
    chains: Vec<Range<usize>>,
    of_value: Vec<u32>,
    latest: Vec<Latest>,
}

impl Tenures {
    pub fn of(history: &RegisterHistory, chains: &Chains) -> Self {
        let of_value = vec![NONE; history.values as usize];
        let mut tenures = Self { all: Vec::new(), chains: Vec::new(), of_value, latest: Vec::new() };
        for root in chains.roots() {
            tenures.add_chain(&history.ops, chains.walk(&history.ops, root));
        }
        tenures.index_zones();
        tenures
    }

    fn add_chain(&mut self, ops: &[RegisterOp], links: impl Iterator<Item = Link>) {
        let (first, chain) = (self.all.len(), self.chains.len() as u32);
        let mut earliest = i64::MIN;
        for link in links {
            let writer = link.writer.map(|writer| &ops[writer as usize]);
            let (call, ret) = writer.map_or((i64::MIN, i64::MIN), |writer| (writer.call, writer.ret));
            let tenure = Tenure { link, call: call.max(earliest), ret: ret.min(link.reads.first_ret.time), chain };
            earliest = tenure.stays_until();
            self.of_value[link.value as usize] = self.all.len() as u32;
            self.all.push(tenure);
        }
        for later in (first + 1..self.all.len()).rev() {
            self.all[later - 1].ret = self.all[later - 1].ret.min(self.all[later].ret);
        }
        self.chains.push(first..self.all.len());
    }

    fn index_zones(&mut self) {
        let zone = |(chain, tenures): (u32, &[Tenure])| {
            let max = tenures[tenures.len() - 1].stays_until();
            Latest { min: tenures[0].ret, chain, max, other_max: i64::MIN }
        };
        let mut zones: Vec<Latest> = (0u32..).zip(self.chains()).map(zone).collect();
        zones.sort_unstable_by_key(|zone| zone.min);
        for at in 1..zones.len() {
            let (before, own) = (zones[at - 1], zones[at]);
            zones[at] = if own.max > before.max {
                Latest { other_max: before.max, ..own }
            } else {
                Latest { min: own.min, other_max: before.other_max.max(own.max), ..before }
            };
        }
        self.latest = zones;
    }

    pub fn chains(&self) -> impl Iterator<Item = &[Tenure]> {
        self.chains.iter().map(|range| &self.all[range.clone()])
    }

    /// Returns the tenure of a value that has one writer, and the tenure of the value that replaced it in its chain.
    pub fn find(&self, value: Value) -> Option<(&Tenure, Option<&Tenure>)> {
        let at = self.of_value[value as usize] as usize;
        let tenure = self.all.get(at)?;
        Some((tenure, self.all.get(at + 1).filter(|next| next.chain == tenure.chain)))
    }

    /// Returns true if, in every linearization, the register held something other than `value` at some moment of `op`.
    pub fn is_absent_during(&self, value: Value, op: &RegisterOp) -> bool {
        let Some((tenure, next)) = self.find(value) else { return self.has_zone(op.call, op.ret, NONE) };
        let chain_begun = self.all[self.chains[tenure.chain as usize].start].ret;
        op.call < tenure.call
            || next.is_some_and(|next| next.ret < op.ret)
            || self.has_zone(op.call.min(chain_begun), op.ret, tenure.chain)
    }

    /// Returns whether a chain other than `except` had begun before `end`, and lasted beyond `start`.
    fn has_zone(&self, start: i64, end: i64, except: u32) -> bool {
        let begun = &self.latest[..self.latest.partition_point(|latest| latest.min < end)];
        begun.last().is_some_and(|latest| start < if latest.chain == except { latest.other_max } else { latest.max })
    }
}
