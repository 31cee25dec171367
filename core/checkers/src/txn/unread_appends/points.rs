//! The dependency graph with two nodes for each transaction, its begin and its commit.
//!
//! An anti-dependency leads from a begin to a commit. Every other dependency leads from a commit to a begin. A cycle of
//! this graph therefore never has two consecutive anti-dependencies. Snapshot isolation forbids every cycle of this
//! graph.
use std::cmp::Reverse;
use std::collections::BinaryHeap;

use super::Steps;
use crate::txn::components::components;
use crate::txn::graph::{Edge, Graph, Masked, PROCESS, REALTIME, RW, VIA};
use crate::txn::history::NONE;
use crate::txn::order_search::Choice;
use crate::txn::weak_levels::shortest;

/// The kind of edge that the search adds when it chooses an order for two writers.
pub const CHOSEN: u8 = 64;

/// A graph in which each transaction has a begin node and a commit node, called its *points*.
///
/// Commit nodes and auxiliary nodes keep their numbers from the dependency graph. The begin nodes are numbered next.
/// The last nodes represent real-time order, with one such node before each begin.
pub struct Points {
    txns: u32,
    first_begin: u32,
    edges: Vec<Edge>,
}

impl Points {
    /// Splits each transaction of `graph` into a begin and a commit. Keeps only the edges whose kind is in `mask`.
    pub fn new(graph: &Graph, mask: u8) -> Self {
        let begin = |txn: u32| graph.nodes + txn;
        let instant = |txn: u32| graph.nodes + graph.txns + txn;
        let mut edges = Vec::new();
        let mut add = |from, to, kind: u8| edges.extend((kind & (mask | VIA) != 0).then_some(Edge { from, to, kind }));
        for node in 0..graph.nodes {
            for (to, kind) in graph.data(node) {
                match kind {
                    VIA => add(node, to, kind),
                    RW => add(begin(node), to, kind),
                    _ => add(node, begin(to), kind),
                }
            }
        }
        for txn in 0..graph.txns {
            add(begin(txn), txn, VIA);
            add(instant(txn), begin(txn), VIA);
            if graph.follows(txn) {
                add(instant(txn), instant(txn + 1), VIA);
            }
            let (next, start) = (graph.process[txn as usize], graph.start[txn as usize]);
            if next != NONE {
                add(txn, begin(next), PROCESS);
            }
            if start != NONE {
                add(txn, instant(start), REALTIME);
            }
        }
        Self { txns: graph.txns, first_begin: graph.nodes, edges }
    }

    pub fn txns(&self) -> u32 {
        self.txns
    }

    /// Returns the graph with an extra edge for each pair in `chosen`. The edge leads from the first transaction's
    /// commit to the second transaction's begin.
    pub fn with(&self, chosen: &[Choice]) -> Graph {
        let chosen = chosen.iter().map(|&(from, to)| Edge { from, to: self.first_begin + to, kind: CHOSEN });
        let edges: Vec<Edge> = self.edges.iter().copied().chain(chosen).collect();
        Graph::new(0, self.first_begin + 2 * self.txns, &edges, Vec::new(), Vec::new(), Vec::new())
    }

    /// Returns the transaction of a point and whether the point is its begin, or `None` for other nodes.
    fn point(&self, node: u32) -> Option<(u32, bool)> {
        match node.checked_sub(self.first_begin) {
            Some(txn) => (txn < self.txns).then_some((txn, true)),
            None => (node < self.txns).then_some((node, false)),
        }
    }

    /// Sorts the begins and commits topologically, preferring commits. Returns `None` if `graph` has a cycle.
    pub fn schedule(&self, graph: &Graph) -> Option<Vec<(u32, bool)>> {
        let mut waits = vec![0u32; graph.nodes as usize];
        (0..graph.nodes).flat_map(|node| graph.data(node)).for_each(|(to, _)| waits[to as usize] += 1);
        let ranked = |node: u32| Reverse((self.point(node).is_some_and(|point| point.1), node));
        let mut ready: BinaryHeap<_> = (0..graph.nodes).filter(|&node| waits[node as usize] == 0).map(ranked).collect();
        let mut schedule = Vec::new();
        while let Some(Reverse((_, node))) = ready.pop() {
            schedule.extend(self.point(node));
            for (to, _) in graph.data(node) {
                waits[to as usize] -= 1;
                ready.extend((waits[to as usize] == 0).then(|| ranked(to)));
            }
        }
        (schedule.len() == 2 * self.txns as usize).then_some(schedule)
    }

    /// Returns a short cycle from each component of `graph`.
    pub fn cycles(&self, graph: &Graph) -> Vec<Steps> {
        let step = |(node, kind): (u32, u8)| self.point(node).filter(|_| kind != VIA).map(|(txn, _)| (txn, kind));
        let cyclic = components(&Masked { graph, mask: u8::MAX });
        let cycles = cyclic.iter().filter_map(|members| shortest(graph, members));
        cycles.map(|cycle| cycle.into_iter().filter_map(step).collect()).collect()
    }
}
