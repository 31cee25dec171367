//! A step-by-step proof that a few transactions have no valid order. The proof is derived from the event text alone.
//!
//! The proof starts with the dependencies that follow from reads, sessions and real time. It then considers pairs of
//! transactions that write the same key. If one order of a pair would close a cycle, the opposite order must hold,
//! which adds more dependencies. This repeats until the dependencies themselves form a cycle.
//!
//! If neither order of a pair closes a cycle directly, each order is assumed in turn and the reasoning continues, up to
//! a limited depth. The proof is independent of the search that reported the violation.
mod explain;

use super::brute::every_order;
use super::explain::{Anomaly, Explainer, Raw};
use super::graph::{PROCESS, REALTIME, RW, WR, WW};
use super::order_search::{Isolation, Order};
use crate::events::Events;

/// The maximum number of nested assumptions in a proof.
const DEPTH_MAX: usize = 3;

/// A dependency between two transactions, given by index.
#[derive(Clone)]
struct Edge<'a> {
    from: usize,
    to: usize,
    kind: u8,
    /// The key, and two of its values. The edge's source read or wrote the first value, and its target wrote the
    /// second.
    about: Option<(&'a str, &'a str, &'a str)>,
    /// An index into `Proof::refuted`, if this edge holds because the opposite order was ruled out. That entry explains
    /// why the opposite order is impossible.
    because: Option<usize>,
    is_assumed: bool,
}

/// A proof that writer `first` cannot precede writer `second`. That order would close `cycle`.
#[derive(Clone)]
struct Refuted<'a> {
    /// The (earlier, later) pairs of other writers whose order this proof assumes.
    given: Vec<(usize, usize)>,
    first: usize,
    second: usize,
    cycle: Vec<Edge<'a>>,
}

impl Refuted<'_> {
    /// Returns whether every assumed edge in the cycle is a write-write edge, rather than an anti-dependency.
    fn is_direct(&self) -> bool {
        self.cycle.iter().filter(|edge| edge.is_assumed).all(|edge| edge.kind == WW)
    }

    fn cost(&self) -> (bool, usize) {
        (!self.is_direct(), self.cycle.len())
    }
}

#[derive(Clone)]
struct Proof<'a> {
    edges: Vec<Edge<'a>>,
    refuted: Vec<Refuted<'a>>,
    /// The pairs of transactions that write the same key in an unknown order.
    open: Vec<(usize, usize)>,
    /// The pairs of writers whose order is assumed.
    given: Vec<(usize, usize)>,
}

/// The (key, value) pairs that a transaction read and wrote. Reads that follow the transaction's own write to the key
/// are omitted, and only the last write to each key is kept.
pub struct Member<'a> {
    pub reads: Vec<(&'a str, &'a str)>,
    pub writes: Vec<(&'a str, &'a str)>,
}

struct Search<'s, 'a, E> {
    explainer: &'s Explainer<'a, E>,
    txns: &'s [u32],
    members: Vec<Member<'a>>,
    isolation: Isolation,
}

impl<'a, E: Events> Explainer<'a, E> {
    fn precedes_in(&self, one: u32, other: u32, order: Order) -> bool {
        one != other
            && (order >= Order::Sessions && self.process_reason(one, other, ("", "")).is_some()
                || order == Order::RealTime && self.realtime_reason(one, other, ("", "")).is_some())
    }

    /// Explains why these transactions have no valid order. Returns `None` if they have one or no proof is found.
    pub fn no_order(&self, txns: &[u32], order: Order, isolation: Isolation) -> Option<Anomaly> {
        let members: Vec<Member> = txns.iter().map(|&txn| Member::new(self.raw(txn))).collect();
        let precedes = |one: usize, other: usize| self.precedes_in(txns[one], txns[other], order);
        if every_order(&members, precedes, isolation) == Some(true) {
            return None;
        }
        let search = Search { explainer: self, txns, members, isolation };
        let mut proof = search.known(order);
        let cycle = search.contradiction(&mut proof, DEPTH_MAX)?;
        Some(search.explain(&proof, &cycle))
    }
}

impl<'a> Member<'a> {
    pub fn new(raw: Vec<Raw<'a>>) -> Self {
        let mut member = Member { reads: Vec::new(), writes: Vec::new() };
        for mop in raw {
            if mop.is_write {
                member.writes.retain(|write| write.0 != mop.key);
                member.writes.push((mop.key, mop.value));
            } else if member.wrote(mop.key).is_none() && !member.reads.contains(&(mop.key, mop.value)) {
                member.reads.push((mop.key, mop.value));
            }
        }
        member
    }

    pub fn wrote(&self, key: &str) -> Option<&'a str> {
        self.writes.iter().find(|write| write.0 == key).map(|write| write.1)
    }
}

impl<'a, E: Events> Search<'_, 'a, E> {
    /// Returns the dependencies that hold without any assumption.
    fn known(&self, order: Order) -> Proof<'a> {
        let mut proof = Proof { edges: Vec::new(), refuted: Vec::new(), open: Vec::new(), given: Vec::new() };
        let count = self.members.len();
        for (from, to) in (0..count).flat_map(|from| (0..count).map(move |to| (from, to))).filter(|(a, b)| a != b) {
            let edge = |kind, about| Edge { from, to, kind, about, because: None, is_assumed: false };
            let (one, other) = (self.txns[from], self.txns[to]);
            if order >= Order::Sessions && self.explainer.process_reason(one, other, ("", "")).is_some() {
                proof.edges.push(edge(PROCESS, None));
            } else if order == Order::RealTime && self.explainer.realtime_reason(one, other, ("", "")).is_some() {
                proof.edges.push(edge(REALTIME, None));
            }
            let (writer, reader) = (&self.members[from], &self.members[to]);
            for &(key, value) in &reader.reads {
                if writer.wrote(key) == Some(value) {
                    proof.edges.push(edge(WR, Some((key, value, value))));
                }
            }
            for &(key, value) in writer.reads.iter().filter(|read| read.1 == "null") {
                if let Some(written) = reader.wrote(key) {
                    proof.edges.push(edge(RW, Some((key, value, written))));
                }
            }
            if from < to && writer.writes.iter().any(|write| reader.wrote(write.0).is_some()) {
                proof.open.push((from, to));
            }
        }
        proof
    }

    /// Returns the edges that follow if writer `first` precedes writer `second`.
    fn follows(&self, first: usize, second: usize, because: Option<usize>) -> Vec<Edge<'a>> {
        let mut edges = Vec::new();
        let is_assumed = because.is_none();
        for &(key, value) in &self.members[first].writes {
            let Some(later) = self.members[second].wrote(key) else { continue };
            edges.push(Edge {
                from: first,
                to: second,
                kind: WW,
                about: Some((key, value, later)),
                because,
                is_assumed,
            });
            let read = |&reader: &usize| reader != second && self.members[reader].reads.contains(&(key, value));
            let readers = (0..self.members.len()).filter(read);
            edges.extend(readers.map(|from| Edge {
                from,
                to: second,
                kind: RW,
                about: Some((key, value, later)),
                because,
                is_assumed,
            }));
        }
        edges
    }

    /// Repeatedly adds the edges that must hold, and returns a cycle as soon as one forms.
    fn contradiction(&self, proof: &mut Proof<'a>, depth: usize) -> Option<Vec<Edge<'a>>> {
        loop {
            if let Some(cycle) = self.cycle(&proof.edges) {
                return Some(cycle);
            }
            if !(self.decide(proof, 0) || (1..=depth).any(|depth| self.decide(proof, depth))) {
                return None;
            }
        }
    }

    /// Finds two writers that can be ordered only one way, and adds that order to the proof. Prefers the pair with the
    /// simplest explanation.
    fn decide(&self, proof: &mut Proof<'a>, depth: usize) -> bool {
        let mut best: Option<(usize, Proof<'a>, Refuted<'a>)> = None;
        for at in 0..proof.open.len() {
            let (one, other) = proof.open[at];
            for (first, second) in [(one, other), (other, one)] {
                let mut assumed = proof.clone();
                assumed.open.remove(at);
                assumed.given.push((first, second));
                assumed.edges.extend(self.follows(first, second, None));
                let cycle = match depth {
                    0 => self.cycle(&assumed.edges),
                    _ => self.contradiction(&mut assumed, depth - 1),
                };
                let Some(cycle) = cycle else { continue };
                let refuted = Refuted { given: proof.given.clone(), first, second, cycle };
                if best.as_ref().is_none_or(|best| refuted.cost() < best.2.cost()) {
                    best = Some((at, assumed, refuted));
                }
            }
        }
        let Some((at, assumed, refuted)) = best else { return false };
        // Keep the intermediate refutations, since the cycle's explanation may refer to them.
        proof.refuted = assumed.refuted;
        proof.open.remove(at);
        let (first, second) = (refuted.first, refuted.second);
        proof.refuted.push(refuted);
        proof.edges.extend(self.follows(second, first, Some(proof.refuted.len() - 1)));
        true
    }

    /// Returns the shortest cycle in `edges`.
    ///
    /// Under snapshot isolation, a cycle with two consecutive anti-dependencies does not count. The reason is that a
    /// transaction A can read before a transaction B commits, and still commit after B.
    fn cycle(&self, edges: &[Edge<'a>]) -> Option<Vec<Edge<'a>>> {
        let fits = |one: &Edge, other: &Edge| {
            one.to == other.from && !(self.isolation == Isolation::Snapshot && one.kind == RW && other.kind == RW)
        };
        let mut best: Option<Vec<usize>> = None;
        for start in 0..edges.len() {
            let mut before = vec![usize::MAX; edges.len()];
            let mut queue = std::collections::VecDeque::from([start]);
            'search: while let Some(at) = queue.pop_front() {
                for next in (0..edges.len()).filter(|&next| fits(&edges[at], &edges[next])) {
                    if next == start {
                        let mut cycle = vec![at];
                        while cycle[cycle.len() - 1] != start {
                            cycle.push(before[cycle[cycle.len() - 1]]);
                        }
                        cycle.reverse();
                        if best.as_ref().is_none_or(|best| cycle.len() < best.len()) {
                            best = Some(cycle);
                        }
                        break 'search;
                    }
                    if before[next] == usize::MAX {
                        before[next] = at;
                        queue.push_back(next);
                    }
                }
            }
        }
        best.map(|cycle| cycle.into_iter().map(|at| edges[at].clone()).collect())
    }
}
