//! Write-write and read-write dependencies from the version orders of lists.
use super::super::bipartite::connect;
use super::super::finding::{Dependencies, Finding, some};
use super::super::graph::{Edge, RW, WW};
use super::super::history::{Mop, NONE, Status};
use super::lists::{ELSEWHERE, Lists};

impl Lists<'_, '_> {
    /// Adds a write-write edge from each append to the next append of its key.
    ///
    /// Reports `incompatible-order` if a transaction's own appends are out of order. Reports `dirty-update` if a
    /// committed append follows a failed append.
    pub fn write_edges(&self, found: &mut Dependencies) {
        for key in 0..self.txns.keys.len() as u32 {
            let mut previous: Option<u32> = None;
            let mut failed = NONE;
            let mut before = 0;
            for &write in self.order_of(key) {
                let txn = self.writes.txn[write as usize];
                if txn != NONE && self.txns.status[txn as usize] == Status::Fail {
                    failed = txn;
                }
                let Some(txn) = self.node_of(write, &found.is_node) else { continue };
                if let Some(previous) = previous.filter(|&previous| previous != txn) {
                    found.edges.push(Edge { from: previous, to: txn, kind: WW });
                }
                // Writes are numbered in program order within a transaction.
                if previous == Some(txn) && write < before {
                    let reader = self.txn_of(self.longest[key as usize]);
                    let (value, txns) = (self.writes.value[write as usize], some([reader, txn]));
                    found.findings.push(Finding { name: "incompatible-order", key, value, txns });
                }
                before = write;
                previous = Some(txn);
                if failed != NONE && self.txns.status[txn as usize] == Status::Ok {
                    let reader = self.txn_of(self.longest[key as usize]);
                    let value = self.writes.value[write as usize];
                    let txns = some([txn, failed, reader]);
                    found.findings.push(Finding { name: "dirty-update", key, value, txns });
                    failed = NONE;
                }
            }
        }
    }

    /// Reports reads that skip an append. If a transaction appended 1 and then 2, a read that contains 2 must also
    /// contain 1.
    pub fn skipped_appends(&self, found: &mut Dependencies) {
        let position = |at: usize| self.position[self.writes.of_mop[at] as usize];
        let is_write = |&at: &usize| self.txns.mops[at].is_write;
        for &txn in self.writes.repeating.iter().filter(|&&txn| found.is_node[txn as usize]) {
            for at in self.txns.span(txn as usize).filter(is_write).filter(|&at| position(at) < ELSEWHERE) {
                if self.writes.earlier(at).find(is_write).is_some_and(|earlier| position(earlier) == NONE) {
                    let Mop { key, value, .. } = self.txns.mops[at];
                    let txns = some([self.txn_of(self.longest[key as usize]), txn]);
                    found.findings.push(Finding { name: "incompatible-order", key, value, txns });
                }
            }
        }
    }

    /// Returns the appends that were never read, as sorted (key, transaction) pairs. Only transactions that took effect
    /// are included.
    pub fn unread(&self, is_node: &[bool]) -> Vec<(u32, u32)> {
        let mut unseen: Vec<(u32, u32)> = (0..self.position.len() as u32)
            .filter(|&write| self.position[write as usize] == NONE)
            .filter_map(|write| Some((self.writes.key[write as usize], self.node_of(write, is_node)?)))
            .collect();
        unseen.sort_unstable();
        unseen.dedup();
        unseen
    }

    /// Adds the edges that lead to transactions whose appends were never read.
    ///
    /// Such an append must follow the last observed append to its key. It must also follow the reads in `tails`, which
    /// saw all observed appends.
    pub fn tail_edges(&self, mut tails: Vec<(u32, u32)>, found: &mut Dependencies) {
        let unseen = self.unread(&found.is_node);
        tails.sort_unstable();
        tails.dedup();
        let mut readers = tails.chunk_by(|a, b| a.0 == b.0).peekable();
        for writers in unseen.chunk_by(|a, b| a.0 == b.0) {
            let key = writers[0].0;
            let writers: Vec<u32> = writers.iter().map(|&(_, txn)| txn).collect();
            let last = self.order_of(key).iter().rev().find_map(|&write| self.node_of(write, &found.is_node));
            if let Some(last) = last {
                let others = writers.iter().filter(|&&txn| txn != last);
                found.edges.extend(others.map(|&to| Edge { from: last, to, kind: WW }));
            }
            while readers.next_if(|group| group[0].0 < key).is_some() {}
            if let Some(group) = readers.next_if(|group| group[0].0 == key) {
                let readers: Vec<u32> = group.iter().map(|&(_, txn)| txn).collect();
                connect(&readers, &writers, RW, &mut found.nodes, &mut found.edges);
            }
        }
    }
}
