//! The sessions and reads of transactions, in the form that the checks of weak isolation levels use.
use std::time::Instant;

use super::graph::{Edge, PROCESS, WR};
use super::history::{NONE, Status, Txns};
use super::order_search::Order;
use super::orders::Orders;
use super::parser::elements;
use super::write_index::Writes;
use crate::intern::FastMap;
use crate::parallel;

/// A constraint that transaction `from` precedes transaction `to`. The constraint arises because `reader` read `key`.
#[derive(Clone, Copy)]
pub struct Forced {
    pub from: u32,
    pub to: u32,
    pub reader: u32,
    pub key: u32,
}

/// A history grouped by session. If session order is not required, every transaction is its own session.
pub struct Sessions<'a> {
    pub txns: &'a Txns<'a>,
    /// Whether each transaction is a graph node: it committed, or it is indeterminate and one of its writes was read.
    pub is_node: &'a [bool],
    /// The session-order and write-read edges. The graph's last node writes the initial state and precedes all other
    /// nodes.
    pub edges: Vec<Edge>,
    pub initial: u32,
    /// The predecessor of each transaction in its session.
    pub previous: Vec<u32>,
    /// The reads of all transactions in program order, as (key, writer) pairs. Reads that show only the transaction's
    /// own writes are omitted.
    pub reads: Vec<(u32, u32)>,
    first: Vec<u32>,
}

impl<'a> Sessions<'a> {
    /// `list_values` holds the text of each value if the keys are lists, and is `None` for registers.
    pub fn new(
        txns: &'a Txns<'a>,
        writes: &Writes,
        list_values: Option<&[&str]>,
        is_node: &'a [bool],
        orders: &Orders,
        order: Order,
    ) -> Self {
        let numbers: Option<FastMap<&str, u32>> = list_values.map(|texts| texts.iter().copied().zip(0..).collect());
        let initial = txns.len() as u32;
        let mut previous = vec![NONE; txns.len()];
        if order != Order::Nothing {
            for (txn, &next) in orders.process.iter().enumerate().filter(|&(_, &next)| next != NONE) {
                previous[next as usize] = txn as u32;
            }
            for edge in orders.extra.iter().filter(|edge| is_node[edge.to as usize]) {
                previous[edge.to as usize] = edge.from;
            }
        }
        let (mut reads, mut first, mut edges) = (Vec::new(), vec![0], Vec::new());
        for txn in 0..initial {
            for at in txns.span(txn as usize).filter(|&at| !txns.mops[at].is_write) {
                let mop = &txns.mops[at];
                let value = match &numbers {
                    _ if !writes.is_own(txns, at) => Some(mop.value),
                    Some(numbers) => before_own_appends(txns, writes, numbers, at),
                    None => None,
                };
                let Some(value) = value else { continue };
                let write = if value == NONE { NONE } else { writes.find(mop.key, value) };
                let writer = match value {
                    NONE => initial,
                    _ if write == NONE => continue,
                    _ => writes.txn[write as usize],
                };
                if writer != txn && (writer == initial || is_node.get(writer as usize).is_some_and(|&is_node| is_node))
                {
                    reads.push((mop.key, writer));
                    edges.push(Edge { from: writer, to: txn, kind: WR });
                }
            }
            first.push(reads.len() as u32);
            if is_node[txn as usize] {
                edges.push(Edge { from: initial, to: txn, kind: PROCESS });
                if previous[txn as usize] != NONE {
                    edges.push(Edge { from: previous[txn as usize], to: txn, kind: PROCESS });
                }
            }
        }
        Self { txns, is_node, edges, initial, previous, reads, first }
    }

    pub fn reads_of(&self, txn: u32) -> &[(u32, u32)] {
        &self.reads[self.first[txn as usize] as usize..self.first[txn as usize + 1] as usize]
    }

    /// Collects the orderings that `find` produces for each completed transaction. Returns `None` if the deadline
    /// passes.
    pub fn each(&self, deadline: Instant, find: impl Fn(u32, &mut Vec<Forced>) + Sync) -> Option<Vec<Forced>> {
        let all: Vec<u32> = (0..self.initial).filter(|&txn| self.txns.status[txn as usize] == Status::Ok).collect();
        let part = |txns: &&[u32]| {
            let mut forced = Vec::new();
            txns.iter().for_each(|&txn| find(txn, &mut forced));
            (Instant::now() < deadline).then_some(forced)
        };
        let chunks: Vec<&[u32]> = all.chunks(4096).collect();
        let parts: Option<Vec<Vec<Forced>>> = parallel::map(&chunks, part).into_iter().collect();
        Some(parts?.concat())
    }

    /// Returns the keys that a transaction wrote, or no keys for the initial state.
    pub fn written(&self, txn: u32) -> impl Iterator<Item = u32> + '_ {
        let mops = if txn == self.initial { &[] } else { self.txns.mops_of(txn as usize) };
        mops.iter().filter(|mop| mop.is_write).map(|mop| mop.key)
    }

    /// Returns the session and position of every transaction in the graph. Sessions are numbered in the order in which
    /// they start.
    pub fn numbered(&self) -> Vec<(u32, u32)> {
        let mut place = vec![(NONE, 0); self.initial as usize];
        let mut sessions = 0;
        for txn in (0..self.initial as usize).filter(|&txn| self.is_node[txn]) {
            place[txn] = match self.previous[txn] {
                NONE => {
                    sessions += 1;
                    (sessions - 1, 0)
                }
                previous => {
                    let (session, at) = place[previous as usize];
                    (session, at + 1)
                }
            };
        }
        place
    }
}

/// Returns the element that precedes a transaction's own appends in the list that it read at `at`, or `NONE` if the
/// list holds nothing else. Unlike a register, a list still shows on which version the transaction has built.
///
/// Returns `None` if the list does not end with those appends, which is an anomaly of its own.
fn before_own_appends(txns: &Txns, writes: &Writes, numbers: &FastMap<&str, u32>, at: usize) -> Option<u32> {
    let mut list: Vec<&str> = elements(txns.mops[at].list).collect();
    for append in writes.earlier(at).map(|earlier| &txns.mops[earlier]).filter(|mop| mop.is_write) {
        if numbers.get(list.pop()?) != Some(&append.value) {
            return None;
        }
    }
    list.pop().map_or(Some(NONE), |element| numbers.get(element).copied())
}
