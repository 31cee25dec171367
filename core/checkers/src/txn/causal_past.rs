//! The causal past of each transaction, for causal consistency.
//!
//! The *causal past* of a transaction is the set of transactions that precede it through session order and write-read
//! dependencies. It is stored as a vector clock with one entry per session.
//!
//! Every client crash starts a new session, so clocks over all sessions would take quadratic space. The clocks are
//! therefore computed for a block of a few sessions at a time. Each block needs clocks for only a range of the
//! transactions. The range starts at the block's first write, and ends at the last read of any key that the block
//! wrote.
use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::time::Instant;

use rayon::prelude::*;

use super::graph::Graph;
use super::history::NONE;
use super::sessions::{Forced, Sessions};
use crate::parallel;

/// Returns the orderings that causal consistency forces, or `None` if the deadline passes.
pub fn causal(sessions: &Sessions, before: &Graph, deadline: Instant) -> Option<Vec<Forced>> {
    let past = Past::new(sessions, before);
    let blocks = past.sessions.div_ceil(WIDTH);
    let part = |block: usize| (Instant::now() < deadline).then(|| past.block(block as u32 * WIDTH));
    let parts: Option<Vec<Vec<Forced>>> = parallel::map_indices(blocks as usize, &part).into_iter().collect();
    Some(parts?.concat())
}

/// The number of sessions in a block. The clock entries of a block are computed together.
const WIDTH: u32 = 32;

struct Past<'a> {
    of: &'a Sessions<'a>,
    session: Vec<(u32, u32)>,
    sessions: u32,
    /// The transactions in topological order.
    order: Vec<u32>,
    /// The index of each transaction in `order`.
    place: Vec<u32>,
    /// The writers of all keys. Each entry is `(key, (session, position in session, transaction))`.
    writers: Vec<(u32, (u32, u32, u32))>,
    key_first: Vec<u32>,
    /// For each session, the range of `order` that the session's writes can affect. The range runs from the session's
    /// first write to the last read of any key that the session wrote.
    span: Vec<(u32, u32)>,
}

impl<'a> Past<'a> {
    fn new(of: &'a Sessions<'a>, before: &Graph) -> Self {
        let session = of.numbered();
        let sessions = session.iter().filter(|of| of.0 != NONE).map(|of| of.0 + 1).max().unwrap_or(0);
        let order = topological(before, of.initial);
        let mut place = vec![0; order.len() + 1];
        order.iter().enumerate().for_each(|(at, &txn)| place[txn as usize] = at as u32);
        let mut writers = Vec::new();
        for txn in (0..of.initial).filter(|&txn| of.is_node[txn as usize]) {
            let (session, at) = session[txn as usize];
            writers.extend(of.written(txn).map(|key| (key, (session, at, txn))));
        }
        writers.par_sort_unstable();
        writers.dedup();
        let keys = of.txns.keys.len();
        let mut key_first = vec![0u32; keys + 1];
        writers.iter().for_each(|writer| key_first[writer.0 as usize + 1] += 1);
        (0..keys).for_each(|key| key_first[key + 1] += key_first[key]);
        let mut read_last = vec![0; keys];
        for &txn in &order {
            of.reads_of(txn).iter().for_each(|&(key, _)| read_last[key as usize] = place[txn as usize]);
        }
        let mut span = vec![(NONE, 0); sessions as usize];
        for &(key, (session, _, txn)) in &writers {
            let span = &mut span[session as usize];
            *span = (span.0.min(place[txn as usize]), span.1.max(read_last[key as usize]));
        }
        Self { of, session, sessions, order, place, writers, key_first, span }
    }

    /// Computes the vector clocks for the block of sessions that starts at `base`, and returns the orderings that they
    /// force.
    fn block(&self, base: u32) -> Vec<Forced> {
        let spans = &self.span[base as usize..self.sessions.min(base + WIDTH) as usize];
        let start = spans.iter().map(|span| span.0).min().unwrap_or(NONE);
        let end = spans.iter().map(|span| span.1).max().unwrap_or(0);
        let mut forced = Vec::new();
        if start > end {
            return forced;
        }
        let mut clocks = vec![[0u32; WIDTH as usize]; (end - start) as usize + 1];
        for at in start..=end {
            let txn = self.order[at as usize];
            let mut clock = [0u32; WIDTH as usize];
            let previous = self.of.previous[txn as usize];
            let reads = self.of.reads_of(txn);
            let before = reads.iter().map(|&(_, from)| from).chain((previous != NONE).then_some(previous));
            for from in before.filter(|&from| from != self.of.initial) {
                let place = self.place[from as usize];
                if place >= start {
                    let other = &clocks[(place - start) as usize];
                    clock.iter_mut().zip(other).for_each(|(mine, &theirs)| *mine = (*mine).max(theirs));
                }
                let (session, at) = self.session[from as usize];
                if (base..base + WIDTH).contains(&session) {
                    let mine = &mut clock[(session - base) as usize];
                    *mine = (*mine).max(at + 1);
                }
            }
            for &(key, to) in reads {
                self.read(base, start, (txn, key, to), &clock, &clocks, &mut forced);
            }
            clocks[(at - start) as usize] = clock;
        }
        forced
    }

    /// Adds the orderings that one read forces.
    ///
    /// In each session, finds the last transaction that wrote the key and causally precedes the reader. That
    /// transaction must precede the writer whose value the read saw.
    fn read(
        &self,
        base: u32,
        start: u32,
        (txn, key, to): (u32, u32, u32),
        clock: &[u32; WIDTH as usize],
        clocks: &[[u32; WIDTH as usize]],
        forced: &mut Vec<Forced>,
    ) {
        let all = &self.writers[self.key_first[key as usize] as usize..self.key_first[key as usize + 1] as usize];
        let first = all.partition_point(|writer| writer.1.0 < base);
        let mut rest = &all[first..];
        while let Some(&(_, (session, _, _))) = rest.first().filter(|writer| writer.1.0 < base + WIDTH) {
            let known = clock[(session - base) as usize];
            let end = rest.partition_point(|writer| writer.1.0 == session);
            let within = rest[..end].partition_point(|writer| writer.1.1 < known);
            rest = &rest[end..];
            let Some(&(_, (_, at, from))) = within.checked_sub(1).map(|last| &all[all.len() - rest.len() - end + last])
            else {
                continue;
            };
            // The edge is redundant if this writer is already in the past of the writer that was read.
            let is_known = to != self.of.initial && {
                let place = self.place[to as usize];
                place >= start && clocks[(place - start) as usize][(session - base) as usize] > at
            };
            if from != to && from != txn && !is_known {
                forced.push(Forced { from, to, reader: txn, key });
            }
        }
    }
}

/// Sorts the transactions of an acyclic graph topologically. Ties follow invocation order, so transactions that are
/// close in time stay close.
fn topological(graph: &Graph, txns: u32) -> Vec<u32> {
    let mut missing = vec![0u32; txns as usize + 1];
    for node in 0..=txns {
        graph.data(node).for_each(|(to, _)| missing[to as usize] += 1);
    }
    let mut order: Vec<u32> = Vec::with_capacity(txns as usize + 1);
    let mut ready: BinaryHeap<Reverse<u32>> =
        (0..=txns).filter(|&node| missing[node as usize] == 0).map(Reverse).collect();
    while let Some(Reverse(node)) = ready.pop() {
        if node != txns {
            order.push(node);
        }
        for (to, _) in graph.data(node) {
            missing[to as usize] -= 1;
            if missing[to as usize] == 0 {
                ready.push(Reverse(to));
            }
        }
    }
    order
}
