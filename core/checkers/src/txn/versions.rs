//! Inference of the order of a register's versions.
//!
//! A read identifies the write that it saw, but not the order of other writes. The only certainty is that the initial
//! version comes first. Further orderings follow from the user's assumptions: that writes follow reads within a
//! transaction, that each key is sequential, or that each key is linearizable. An assumption that contradicts the
//! others on a key is reported as an anomaly and dropped for that key.
//!
//! If keys are linearizable, real time orders versions. Suppose that one transaction ended with version X before
//! another began with version Y. Then X precedes Y. It is enough to compare two times: the earliest end of a
//! transaction that ended with X, and the latest start of a transaction that began with Y. The number of ordered pairs
//! is quadratic, so only their transitive reduction is stored. Sorting finds the reduction. In the reduction, the
//! number of edges per version is bounded by the number of concurrent transactions.
use super::components::components;
use super::finding::{Finding, some};
use super::graph::{Edge, Graph, Masked, WW};
use super::history::{NONE, Status, Txns};
use super::orders::Orders;
use super::register::Registers;

/// The user's assumptions about the database, in addition to unique values.
#[derive(Clone, Copy, Debug, Default)]
pub struct Assumptions {
    pub writes_follow_reads: bool,
    pub sequential_keys: bool,
    pub linearizable_keys: bool,
}

/// An ordering of two versions, and the transactions that prove it.
#[derive(Clone, Copy, Debug)]
pub struct Precedes {
    pub from: u32,
    pub to: u32,
    pub by: [u32; 2],
}

/// Infers the order of each key's versions. The result omits the initial versions, which precede all others.
pub fn infer(
    registers: &Registers,
    txns: &Txns,
    orders: &Orders,
    processes: &[i64],
    assume: Assumptions,
    findings: &mut Vec<Finding>,
) -> Vec<Precedes> {
    let mut known = Vec::new();
    if assume.writes_follow_reads {
        add(registers, &mut known, writes_follow_reads(registers, txns), findings);
    }
    if assume.sequential_keys {
        add(registers, &mut known, sequential(registers, txns, processes), findings);
    }
    if assume.linearizable_keys {
        let order = linearizable(registers, txns, orders, findings);
        add(registers, &mut known, order, findings);
    }
    known
}

/// Adds the version orderings in `more` to `known`. Skips a key if its new orderings would close a cycle.
fn add(registers: &Registers, known: &mut Vec<Precedes>, more: Vec<Precedes>, findings: &mut Vec<Finding>) {
    let initial = (0..registers.writes.len() as u32).filter(|&version| registers.is_version[version as usize]);
    let initial = initial.map(|version| Edge { from: registers.initial_of(version), to: version, kind: WW });
    let inferred = known.iter().chain(&more).map(|edge| Edge { from: edge.from, to: edge.to, kind: WW });
    let edges: Vec<Edge> = inferred.chain(initial).collect();
    let nodes = registers.versions();
    let graph = Graph::new(0, nodes, &edges, Vec::new(), Vec::new(), Vec::new());
    let cyclic = components(&Masked { graph: &graph, mask: WW });
    let mut bad = vec![false; registers.keys];
    for members in cyclic.iter() {
        let key = registers.key_of(members[0]);
        bad[key as usize] = true;
        findings.push(cyclic_versions(registers, &graph, members, known, &more, key));
    }
    known.extend(more.into_iter().filter(|edge| !bad[registers.key_of(edge.from) as usize]));
}

/// Builds a `cyclic-versions` finding from a shortest cycle through the version `members[0]`. The finding lists the
/// transactions that prove the edges of this cycle.
fn cyclic_versions(
    registers: &Registers,
    graph: &Graph,
    members: &[u32],
    known: &[Precedes],
    more: &[Precedes],
    key: u32,
) -> Finding {
    let value = members.iter().filter_map(|&version| registers.value_of(version)).min().unwrap_or(NONE);
    let mut txns = Vec::new();
    if let Some(cycle) = version_cycle(graph, members) {
        for pair in cycle {
            let is_it = |edge: &&Precedes| (edge.from, edge.to) == pair;
            if let Some(edge) = known.iter().chain(more).find(is_it) {
                txns.extend(edge.by);
            }
        }
    }
    let mut seen = Vec::new();
    txns.retain(|txn| {
        !seen.contains(txn) && {
            seen.push(*txn);
            true
        }
    });
    Finding { name: "cyclic-versions", key, value, txns: some(txns) }
}

fn version_cycle(graph: &Graph, members: &[u32]) -> Option<Vec<(u32, u32)>> {
    let goal = members[0];
    let mut parents = crate::intern::FastMap::default();
    let mut queue = std::collections::VecDeque::from([goal]);
    while let Some(version) = queue.pop_front() {
        for (next, _) in graph.data(version) {
            if next == goal {
                let mut cycle = vec![(version, goal)];
                let mut at = version;
                while at != goal {
                    let parent = parents[&at];
                    cycle.push((parent, at));
                    at = parent;
                }
                return Some(cycle);
            }
            if members.contains(&next) && !parents.contains_key(&next) {
                parents.insert(next, version);
                queue.push_back(next);
            }
        }
    }
    None
}

fn writes_follow_reads(registers: &Registers, txns: &Txns) -> Vec<Precedes> {
    let mut order = Vec::new();
    for &txn in registers.writes.repeating.iter().filter(|&&txn| txns.status[txn as usize] == Status::Ok) {
        registers.touches(txns, txn, |touch| {
            if touch.first != touch.last {
                order.push(Precedes { from: touch.first, to: touch.last, by: [txn, NONE] });
            }
        });
    }
    order.retain(|edge| registers.is_initial(edge.from) || registers.is_version[edge.from as usize]);
    order.retain(|edge| !registers.is_initial(edge.from));
    order
}

/// Orders the versions of each key by the sequence in which each process accessed them.
fn sequential(registers: &Registers, txns: &Txns, processes: &[i64]) -> Vec<Precedes> {
    let mut last: crate::intern::FastMap<(u64, u32), (u32, u32)> = crate::intern::FastMap::default();
    let mut order = Vec::new();
    for txn in 0..txns.len() as u32 {
        if !registers.is_node[txn as usize] {
            continue;
        }
        let process = processes[txn as usize] as u64;
        registers.touches(txns, txn, |touch| {
            let place = last.entry((process, touch.key)).or_insert((NONE, NONE));
            let (from, by) = *place;
            if from != NONE && from != touch.first {
                order.push(Precedes { from, to: touch.first, by: [by, txn] });
            }
            if txns.status[txn as usize] == Status::Ok {
                *place = (touch.last, txn);
            }
        });
    }
    order
}

/// The real-time bounds of one version of a key. Times are given as transaction numbers.
///
/// Some transactions accessed this version last, of all versions of the key. `ended_by` is the first of them to
/// complete, and `end` is the time of that completion. Some transactions accessed this version first. `begin` is the
/// time of their latest invocation.
#[derive(Clone, Copy)]
struct Zone {
    version: u32,
    end: u32,
    begin: u32,
    ended_by: u32,
    begun: bool,
}

fn linearizable(registers: &Registers, txns: &Txns, orders: &Orders, findings: &mut Vec<Finding>) -> Vec<Precedes> {
    let empty = Zone { version: 0, end: NONE, begin: 0, ended_by: NONE, begun: false };
    let mut zones = vec![empty; registers.versions() as usize];
    for txn in 0..txns.len() as u32 {
        if !registers.is_node[txn as usize] {
            continue;
        }
        registers.touches(txns, txn, |touch| {
            let zone = &mut zones[touch.first as usize];
            zone.begin = txn;
            zone.begun = true;
            let zone = &mut zones[touch.last as usize];
            if orders.start[txn as usize] < zone.end {
                zone.end = orders.start[txn as usize];
                zone.ended_by = txn;
            }
        });
    }
    let mut by_key: Vec<(u32, Zone)> = (0..registers.versions())
        .map(|version| (registers.key_of(version), Zone { version, ..zones[version as usize] }))
        .filter(|(_, zone)| zone.begun || zone.end != NONE)
        .collect();
    by_key.sort_unstable_by_key(|(key, zone)| (*key, zone.begun, zone.begin, zone.version));
    let mut order = Vec::new();
    for group in by_key.chunk_by(|a, b| a.0 == b.0) {
        let zones: Vec<Zone> = group.iter().map(|&(_, zone)| zone).collect();
        let before = order.len();
        if let Some((x, y)) = reduction(&zones, &mut order) {
            order.truncate(before);
            let mut txns = [x.ended_by, y.begin, y.ended_by, x.begin].to_vec();
            txns.sort_unstable();
            txns.dedup();
            let txns = some(txns);
            let value = registers.value_of(x.version).or(registers.value_of(y.version)).unwrap_or(NONE);
            findings.push(Finding { name: "cyclic-versions", key: group[0].0, value, txns });
        }
    }
    order
}

/// Orders the versions of one key by real time, and appends the transitive reduction to `order`.
///
/// If two versions each have to precede the other, returns their zones instead. `zones` must be sorted by `begin`.
fn reduction(zones: &[Zone], order: &mut Vec<Precedes>) -> Option<(Zone, Zone)> {
    let first = zones.partition_point(|zone| !zone.begun);
    // The three earliest ends in each suffix.
    let mut least: Vec<[u32; 3]> = vec![[NONE; 3]; zones.len() + 1];
    let end = |at: u32| if at == NONE { NONE } else { zones[at as usize].end };
    for at in (first..zones.len()).rev() {
        let mut best = [least[at + 1][0], least[at + 1][1], least[at + 1][2], at as u32];
        let place = least[at + 1].partition_point(|&other| end(other) <= end(at as u32));
        best[place..].rotate_right(1);
        least[at] = [best[0], best[1], best[2]];
    }
    for (x, zone) in zones.iter().enumerate().filter(|(_, zone)| zone.end != NONE) {
        let from = first + zones[first..].partition_point(|other| other.begin < zone.end);
        let mut others = least[from].into_iter().filter(|&at| at != x as u32);
        let (nearest, second) = (others.next().unwrap_or(NONE), others.next().unwrap_or(NONE));
        if nearest != NONE && zone.begun && end(nearest) <= zone.begin {
            return Some((*zone, zones[nearest as usize]));
        }
        let mut push = |at: usize| {
            let by = [zone.ended_by, zones[at].begin];
            order.push(Precedes { from: zone.version, to: zones[at].version, by });
        };
        for (at, other) in zones.iter().enumerate().skip(from) {
            if other.begin >= end(nearest) && nearest != NONE {
                break;
            }
            if at != x && at as u32 != nearest {
                push(at);
            }
        }
        if nearest != NONE && (second == NONE || zones[nearest as usize].begin < end(second)) {
            push(nearest as usize);
        }
    }
    None
}
