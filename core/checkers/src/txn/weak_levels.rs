//! Exact checks of three weak isolation levels: monotonic atomic view, read atomic and causal consistency.
//!
//! The axioms are those of Biswas and Enea ("On the complexity of checking transactional consistency", OOPSLA 2019).
//! There must be a total order of transactions that contains the session and write-read orders and satisfies one rule.
//! If t3 reads x from t1, and t3 is aware of another writer t2 of x, then t2 precedes t1. The levels differ in when t3
//! is aware of t2:
//!
//! - monotonic atomic view (read committed in that paper): t3 read from t2 earlier;
//! - read atomic: t3 reads from t2, or follows t2 in the same session;
//! - causal: some path of such steps leads from t2 to t3.
//!
//! Session order is included only on request. The total order exists if and only if the graph of these constraints is
//! acyclic. Only a subset of the edges is needed, as shown by Møldrup and Pavlogiannis, "AWDIT: an optimal weak
//! database isolation tester" (PLDI 2025).
use std::collections::VecDeque;
use std::time::Instant;

use super::causal_past;
use super::components::components;
use super::graph::{Edge, Graph, Masked, PROCESS, WR, WW};
use super::order_search::Order;
use super::sessions::{Forced, Sessions};
use crate::intern::FastMap;
use crate::sorting::sort_by_integer;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Weak {
    MonotonicAtomicView,
    ReadAtomic,
    Causal,
}

/// A cycle that violates a weak isolation level. Each step holds a transaction and the reason why it precedes the next
/// transaction.
pub struct WeakCycle {
    pub name: &'static str,
    pub steps: Vec<(u32, Link)>,
}

pub enum Link {
    Session,
    Read,
    /// Both transactions wrote the same key, and the order of their writes is known.
    Write,
    /// This transaction and the next one in the cycle both wrote `key`. A reader depends on this transaction, but saw
    /// the value that the next transaction wrote. `path` lists the dependencies that lead to the reader.
    Aware {
        path: Vec<u32>,
        key: u32,
    },
}

/// The cycles to report, and the number of components that contain cycles.
pub struct WeakAnswer {
    pub witnesses: Vec<WeakCycle>,
    pub counts: Vec<(&'static str, usize)>,
}

/// Checks one weak isolation level. `known` holds the known write-write edges. Returns `None` if the deadline passes.
pub fn check(
    level: Weak,
    order: Order,
    sessions: &Sessions,
    known: &[Edge],
    deadline: Instant,
    witnesses_max: usize,
) -> Option<WeakAnswer> {
    let nodes = sessions.initial + 1;
    let graph = |edges: &[Edge]| Graph::new(0, nodes, edges, Vec::new(), Vec::new(), Vec::new());
    let before = graph(&sessions.edges);
    let mask = WW | WR | PROCESS;
    let name = match (level, order) {
        _ if !components(&Masked { graph: &before, mask }).is_empty() => "happens-before-cycle",
        (Weak::MonotonicAtomicView, Order::Nothing) => "non-monotonic-read",
        (Weak::MonotonicAtomicView, _) => "non-monotonic-read-process",
        (Weak::ReadAtomic, Order::Nothing) => "fractured-read",
        (Weak::ReadAtomic, _) => "fractured-read-process",
        (Weak::Causal, Order::Nothing) => "causality-violation",
        (Weak::Causal, _) => "causality-violation-process",
    };
    let forced = match level {
        _ if name == "happens-before-cycle" => Vec::new(),
        Weak::MonotonicAtomicView => sessions.each(deadline, |txn, forced| sessions.monotonic_view(txn, forced))?,
        Weak::ReadAtomic => sessions.read_atomic(deadline)?,
        Weak::Causal => causal_past::causal(sessions, &before, deadline)?,
    };
    let mut edges = sessions.edges.clone();
    edges.extend(forced.iter().map(|edge| Edge { from: edge.from, to: edge.to, kind: WW }));
    edges.extend(known.iter().filter(|_| name != "happens-before-cycle"));
    let graph = graph(&edges);
    let cyclic = components(&Masked { graph: &graph, mask });
    let mut order: Vec<usize> = (0..cyclic.len()).collect();
    sort_by_integer(&mut order, |&component| cyclic.get(component).len() as i64);
    let reasons = if cyclic.is_empty() { Vec::new() } else { forced };
    let reasons: FastMap<(u32, u32), Forced> = reasons.into_iter().map(|edge| ((edge.from, edge.to), edge)).collect();
    let witnesses = order.iter().take(witnesses_max).filter_map(|&component| {
        let steps = shortest(&graph, cyclic.get(component))?;
        let link = |from: u32, to: u32, kind: u8| match kind {
            PROCESS => Some(Link::Session),
            WR => Some(Link::Read),
            _ => match reasons.get(&(from, to)) {
                None => Some(Link::Write),
                Some(edge) => path(&before, edge.from, edge.reader).map(|path| Link::Aware { path, key: edge.key }),
            },
        };
        let next = |at: usize| steps[(at + 1) % steps.len()].0;
        let steps = steps.iter().enumerate().map(|(at, &(from, kind))| Some((from, link(from, next(at), kind)?)));
        Some(WeakCycle { name, steps: steps.collect::<Option<_>>()? })
    });
    let witnesses: Vec<WeakCycle> = witnesses.collect();
    let counts = if cyclic.is_empty() { Vec::new() } else { vec![(name, cyclic.len())] };
    Some(WeakAnswer { witnesses, counts })
}

/// Returns a shortest path of session and write-read edges.
fn path(graph: &Graph, from: u32, to: u32) -> Option<Vec<u32>> {
    let mut parents: FastMap<u32, u32> = FastMap::default();
    let mut queue = VecDeque::from([from]);
    while let Some(node) = queue.pop_front() {
        if node == to {
            let mut path = vec![to];
            while path[path.len() - 1] != from {
                path.push(parents[&path[path.len() - 1]]);
            }
            path.reverse();
            return Some(path);
        }
        for (next, _) in graph.data(node) {
            if next != from && !parents.contains_key(&next) {
                parents.insert(next, node);
                queue.push_back(next);
            }
        }
    }
    None
}

/// Returns a shortest cycle of a component. In a large component, the cycle is short but may not be the shortest.
pub fn shortest(graph: &Graph, members: &[u32]) -> Option<Vec<(u32, u8)>> {
    const STARTS_MAX: usize = 64;
    let inside: FastMap<u32, ()> = members.iter().map(|&node| (node, ())).collect();
    let mut best: Option<Vec<(u32, u8)>> = None;
    for &goal in members.iter().take(STARTS_MAX) {
        let mut parents: FastMap<u32, (u32, u8)> = FastMap::default();
        let mut queue = VecDeque::from([goal]);
        'search: while let Some(node) = queue.pop_front() {
            for (next, kind) in graph.data(node) {
                if next == goal {
                    let mut steps = vec![(node, kind)];
                    let mut at = node;
                    while at != goal {
                        let (parent, kind) = parents[&at];
                        steps.push((parent, kind));
                        at = parent;
                    }
                    steps.reverse();
                    if best.as_ref().is_none_or(|best| steps.len() < best.len()) {
                        best = Some(steps);
                    }
                    break 'search;
                }
                if inside.contains_key(&next) && !parents.contains_key(&next) {
                    parents.insert(next, (node, kind));
                    queue.push_back(next);
                }
            }
        }
    }
    best
}

impl Sessions<'_> {
    /// Adds the orderings that monotonic atomic view requires.
    ///
    /// Suppose that `txn` reads x from writer W, and later reads y from writer V. If W also wrote y, then W precedes V.
    /// Only the first such read needs an edge, because the other orderings follow by transitivity.
    fn monotonic_view(&self, txn: u32, forced: &mut Vec<Forced>) {
        let reads = self.reads_of(txn);
        if reads.len() < 2 {
            return;
        }
        let mut places: FastMap<u32, Vec<u32>> = FastMap::default();
        for (at, &(key, _)) in reads.iter().enumerate() {
            places.entry(key).or_default().push(at as u32);
        }
        let mut seen: FastMap<u32, ()> = FastMap::default();
        for (at, &(_, from)) in reads.iter().enumerate() {
            if seen.insert(from, ()).is_some() {
                continue;
            }
            for key in self.written(from) {
                let Some(places) = places.get(&key) else { continue };
                let later = places.partition_point(|&place| place as usize <= at);
                let other = places[later..].iter().map(|&place| reads[place as usize].1).find(|&to| to != from);
                forced.extend(other.map(|to| Forced { from, to, reader: txn, key }));
            }
        }
    }

    /// Returns the orderings that the read atomic level requires.
    ///
    /// Suppose that transaction T reads x from writer W. If T also reads from a transaction V that wrote x, then V must
    /// precede W. The last writer of x before T in T's session must also precede W.
    fn read_atomic(&self, deadline: Instant) -> Option<Vec<Forced>> {
        let mut forced = self.each(deadline, |txn, forced| {
            let reads = self.reads_of(txn);
            let mut places: FastMap<u32, Vec<u32>> = FastMap::default();
            for &(key, from) in reads {
                // Two writers of one key already form a cycle, and further writers would only add more cycles.
                let writers = places.entry(key).or_default();
                if writers.len() < 2 && !writers.contains(&from) {
                    writers.push(from);
                }
            }
            let mut seen: FastMap<u32, ()> = FastMap::default();
            for &(_, from) in reads {
                if seen.insert(from, ()).is_some() {
                    continue;
                }
                for key in self.written(from) {
                    let others = places.get(&key).into_iter().flatten().filter(|&&to| to != from);
                    forced.extend(others.map(|&to| Forced { from, to, reader: txn, key }));
                }
            }
        })?;
        let mut last: FastMap<(u32, u32), u32> = FastMap::default();
        let session = self.numbered();
        for txn in 0..self.initial {
            let session = session[txn as usize].0;
            for &(key, to) in self.reads_of(txn) {
                let from = last.get(&(session, key)).copied().filter(|&from| from != to);
                forced.extend(from.map(|from| Forced { from, to, reader: txn, key }));
            }
            if self.is_node[txn as usize] {
                self.written(txn).for_each(|key| {
                    last.insert((session, key), txn);
                });
            }
        }
        Some(forced)
    }
}
