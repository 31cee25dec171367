//! Checks snapshot isolation for list-append transactions when some appends were never read. The order of such appends
//! is unknown.
//!
//! If two transactions append to the same key, one must commit before the other begins, even if no read shows which is
//! first. Either order may close a cycle. This matters only for writers in the same strongly connected component of the
//! dependency graph, because different components can run one after another.
//!
//! The search builds a schedule of begins and commits. Whenever two writers of a key overlap in the schedule, the
//! search chooses an order for them. If the choices close a cycle, the search forbids that combination. The level holds
//! if the search finds a schedule without overlapping writers, and is violated if every combination is forbidden.
mod explain;
mod points;

use std::collections::BTreeSet;
use std::time::Instant;

use super::components::components;
use super::compressed_rows::Rows;
use super::cycle_class::Variant;
use super::cycles::compact;
use super::explain::Explainer;
use super::graph::{Graph, Masked, RW, WR, WW};
use super::history::NONE;
use super::order_search::{Choice, Choices, Order, reduced};
use super::strong_levels::Strong;
use crate::events::Events;
use points::{CHOSEN, Points};

/// A cycle. Each entry holds a transaction and the kind of the edge from that transaction to the next.
type Steps = Vec<(u32, u8)>;

/// Decides whether the appends in `unread` have an order that snapshot isolation allows. `unread` holds sorted (key,
/// transaction) pairs.
pub fn decide<E: Events>(
    explainer: &Explainer<E>,
    graph: &Graph,
    unread: &[(u32, u32)],
    order: Order,
    deadline: Instant,
) -> Strong {
    let variant = match order {
        Order::Nothing => Variant::Plain,
        Order::Sessions => Variant::Process,
        Order::RealTime => Variant::Realtime,
    };
    let mask = WW | WR | RW | variant.mask();
    let (local, names) = compact(graph, &components(&Masked { graph, mask }));
    let groups = competing_appenders(&local, &names, unread);
    if groups.is_empty() {
        return Strong::Holds;
    }
    match search(&Points::new(&local, mask), &groups, deadline) {
        Outcome::Ordered => Strong::Holds,
        Outcome::OutOfTime => Strong::Open("out of time while ordering the appends that no read shows".to_owned()),
        Outcome::Impossible(cycles) => {
            let mut cycles = needed(&cycles, deadline);
            cycles.iter_mut().flatten().for_each(|step| step.0 = names[step.0 as usize]);
            Strong::Broken(explainer.unordered_appends(&cycles))
        }
    }
}

/// Returns the groups of transactions that the search must order.
///
/// A group has two or more transactions from one component. They all appended to the same key, and these appends were
/// never read. Transactions are numbered as in `local`.
fn competing_appenders(local: &Graph, names: &[u32], unread: &[(u32, u32)]) -> Vec<Vec<u32>> {
    let mut numbers: Vec<(u32, u32)> = names.iter().copied().zip(0..local.txns).collect();
    numbers.sort_unstable();
    let number = |txn: u32| Some(numbers[numbers.binary_search_by_key(&txn, |pair| pair.0).ok()?].1);
    let mut writers: Vec<(u32, u32)> = unread.iter().filter_map(|&(key, txn)| Some((key, number(txn)?))).collect();
    writers.sort_unstable();
    let groups = writers.chunk_by(|a, b| a.0 == b.0 && local.region[a.1 as usize] == local.region[b.1 as usize]);
    groups.filter(|group| group.len() > 1).map(|group| group.iter().map(|pair| pair.1).collect()).collect()
}

enum Outcome {
    Ordered,
    /// No order of the writers is valid, because each order closes one of these cycles.
    Impossible(Vec<Steps>),
    OutOfTime,
}

fn search(points: &Points, groups: &[Vec<u32>], deadline: Instant) -> Outcome {
    let members = (0u32..).zip(groups).flat_map(|(number, group)| group.iter().map(move |&txn| (txn, number)));
    let groups_of = Rows::new(&members.collect::<Vec<_>>(), points.txns());
    // The first guess is the order of invocations.
    let mut pairs: BTreeSet<(u32, u32)> =
        groups.iter().flat_map(|group| group.windows(2)).map(|pair| (pair[0], pair[1])).collect();
    let (mut choices, mut learned) = (Choices::default(), Vec::new());
    while Instant::now() <= deadline {
        let chosen: Vec<Choice> = pairs.iter().map(|&(one, other)| choices.chosen(one, other)).collect();
        let graph = points.with(&chosen);
        let Some(schedule) = points.schedule(&graph) else {
            let cycles = points.cycles(&graph);
            let is_possible = is_avoidable(&mut choices, &cycles);
            learned.extend(cycles);
            if is_possible {
                continue;
            }
            return Outcome::Impossible(learned);
        };
        let overlapping = overlaps(&schedule, &groups_of, groups.len());
        if overlapping.is_empty() {
            return Outcome::Ordered;
        }
        pairs.extend(overlapping);
    }
    Outcome::OutOfTime
}

/// Returns the pairs of transactions that overlap in `schedule` and belong to the same group. The lower number comes
/// first.
fn overlaps(schedule: &[(u32, bool)], groups_of: &Rows, groups: usize) -> Vec<(u32, u32)> {
    let mut latest = vec![NONE; groups];
    let mut found = Vec::new();
    for &(txn, is_begin) in schedule {
        for &group in groups_of.get(txn) {
            let open = &mut latest[group as usize];
            if is_begin {
                found.extend((*open != NONE).then_some((txn.min(*open), txn.max(*open))));
                *open = txn;
            } else if *open == txn {
                *open = NONE;
            }
        }
    }
    found
}

/// Returns the chosen writer orders that a cycle depends on.
fn choices_of(cycle: &Steps) -> Vec<Choice> {
    let chosen = (0..cycle.len()).filter(|&at| cycle[at].1 == CHOSEN);
    chosen.map(|at| (cycle[at].0, cycle[(at + 1) % cycle.len()].0)).collect()
}

/// Forbids each combination of choices that leads to one of `cycles`. Returns whether any allowed combination remains.
fn is_avoidable<'c>(choices: &mut Choices, cycles: impl IntoIterator<Item = &'c Steps>) -> bool {
    cycles.into_iter().all(|cycle| choices.forbid(&choices_of(cycle))) && choices.solve()
}

/// Returns a minimal subset of `cycles` that still rules out every order of the writers.
fn needed(cycles: &[Steps], deadline: Instant) -> Vec<Steps> {
    let excludes_all = |some: &[u32]| {
        Instant::now() < deadline && !is_avoidable(&mut Choices::default(), some.iter().map(|&at| &cycles[at as usize]))
    };
    reduced((0..cycles.len() as u32).collect(), excludes_all).iter().map(|&at| cycles[at as usize].clone()).collect()
}
