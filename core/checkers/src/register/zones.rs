//! The zone algorithm, which checks the linearizability of a register whose written values are unique. Its running time
//! is O(n log n), no matter how many clients crashed.
//!
//! General searches are exponential in the number of open operations, and an operation whose client crashed stays open
//! forever. When no observed value has two writers, the data identifies the write that each read saw, and no search is
//! needed (Gibbons and Korach, SIAM J. Comput. 1997; Golab, Li and Shah, PODC 2011). All operations on one value are
//! contiguous in any linearization, and this also holds for the operations on a chain of values linked by
//! compare-and-sets. Such a group of operations is a *cluster*. Its *zone* runs from its earliest return (`min`) to its
//! latest call (`max`). Cluster X must precede cluster Y if and only if `X.min < Y.max`.
//!
//! A zone is *forward* if min < max, which means that the register held the value throughout the zone. Any other zone
//! is *backward*. Two clusters that must precede each other are a violation. This happens if two forward zones overlap,
//! or if a backward zone lies inside a forward zone. Longer cycles need not be checked. Suppose that there is no
//! 2-cycle, and that X1 -> X2 -> ... -> Xk is a shortest cycle. First let k >= 4. If max(X2) >= max(X4), then X3 -> X2,
//! which forms a 2-cycle with X2 -> X3. Otherwise min(X1) < max(X4), so X1 -> X4, and a shorter cycle exists. Now let
//! k = 3. The absence of 2-cycles gives min1 < max2 <= min3 < max1 <= min2 < max3 <= min1, which is a contradiction.
use super::chains::{Chains, Extreme, Link, Obstacle};
use super::conflict::Conflict;
use super::op::{RegisterHistory, RegisterOp};

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    Linearizable,
    Violation(Conflict),
    /// The values do not identify the write that each read saw, or a refusal has no value, so a search is needed.
    Undecided,
}

/// The earliest return (`min`) and the latest call (`max`) among the operations on one chain of values. These two times
/// determine the required order of the chains.
#[derive(Clone, Copy, Debug)]
pub struct Zone {
    pub min: Extreme,
    pub max: Extreme,
}

impl Zone {
    fn is_forward(&self) -> bool {
        self.min.time < self.max.time
    }
}

/// Checks whether one register is linearizable, without a search.
pub fn judge(history: &RegisterHistory) -> Outcome {
    let chains = match Chains::build(history) {
        Ok(chains) => chains,
        Err(Obstacle::Violation(conflict)) => return Outcome::Violation(conflict),
        Err(Obstacle::NotUnique(_)) => return Outcome::Undecided,
    };
    match zones(history, &chains).and_then(|zones| find_overlap(&zones).map_or(Ok(()), Err)) {
        Ok(()) if history.has_mismatch() => Outcome::Undecided,
        Ok(()) => Outcome::Linearizable,
        Err(conflict) => Outcome::Violation(conflict),
    }
}

fn zones(history: &RegisterHistory, chains: &Chains) -> Result<Vec<Zone>, Conflict> {
    let mut zones = Vec::new();
    let mut cas_count = 0;
    for root in chains.roots() {
        let (zone, length) = zone(&history.ops, chains.walk(&history.ops, root))?;
        cas_count += length - 1;
        zones.push(zone);
    }
    if cas_count < chains.cas_count() {
        return Err(Conflict::Cycle { ops: chains.cycle(&history.ops) });
    }
    Ok(zones)
}

/// Returns a chain's zone and the number of values in the chain. Fails with a conflict if the order of the values
/// contradicts real time.
fn zone(ops: &[RegisterOp], chain: impl Iterator<Item = Link>) -> Result<(Zone, usize), Conflict> {
    let mut min = Extreme::LATEST;
    let mut max = Extreme::EARLIEST;
    let mut length = 0;
    for link in chain {
        length += 1;
        match link.writer {
            None => min = Extreme::EARLIEST,
            Some(writer) => {
                let op = &ops[writer as usize];
                in_order(max, op.ret, writer)?;
                min = min.min(op.ret, writer);
                max = max.max(op.call, writer);
            }
        }
        in_order(max, link.reads.first_ret.time, link.reads.first_ret.op)?;
        min = min.min(link.reads.first_ret.time, link.reads.first_ret.op);
        max = max.max(link.reads.last_call.time, link.reads.last_call.op);
    }
    Ok((Zone { min, max }, length))
}

fn in_order(called: Extreme, ret: i64, op: u32) -> Result<(), Conflict> {
    if ret < called.time {
        return Err(Conflict::Order { earlier: called.op, later: op });
    }
    Ok(())
}

/// Finds the earliest pair of zones in which each zone has to precede the other. The initial value's zone precedes all
/// others.
pub fn find_overlap(zones: &[Zone]) -> Option<Conflict> {
    let mut forward: Vec<Zone> = zones.iter().copied().filter(Zone::is_forward).collect();
    forward.sort_unstable_by_key(|zone| zone.min.time);
    let clash = |held: &Zone, inside: &Zone| Conflict::Zones {
        first: (held.min.time > i64::MIN).then_some(held.min.op),
        second: inside.max.op,
        third: inside.min.op,
        fourth: held.max.op,
    };
    if let Some(pair) = forward.windows(2).find(|pair| pair[1].min.time < pair[0].max.time) {
        return Some(clash(&pair[0], &pair[1]));
    }
    zones.iter().filter(|zone| !zone.is_forward()).find_map(|zone| {
        let before = forward.partition_point(|held| held.min.time < zone.max.time);
        let held = &forward[before.checked_sub(1)?];
        (zone.min.time < held.max.time).then(|| clash(held, zone))
    })
}
