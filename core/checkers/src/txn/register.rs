//! Dependencies between transactions on registers.
//!
//! Only a transaction's last write to each key affects other transactions. Likewise, only some of its reads depend on
//! other transactions: the reads of keys that it has not written yet.
use super::bipartite::connect;
use super::compressed_rows::Rows;
use super::finding::{Dependencies, Finding, some};
use super::graph::{Edge, RW, WR, WW};
use super::history::{NONE, Status, Txns};
use super::internal;
use super::orders::Orders;
use super::versions::{Assumptions, Precedes, infer};
use super::write_index::Writes;

/// The versions of all registers. A written version has the same number as its write. The initial versions, one per
/// key, are numbered after the writes.
pub struct Registers {
    pub writes: Writes,
    pub keys: usize,
    /// Whether each transaction is a graph node: it committed, or it is indeterminate and one of its writes was read.
    pub is_node: Vec<bool>,
    /// Whether each write is visible to other transactions. A write is visible if it was observed, or if it is its
    /// transaction's last write to the key.
    pub is_version: Vec<bool>,
    /// The version that each micro-operation wrote or read, or `NONE` if the value was never written.
    pub version: Vec<u32>,
}

/// The first and last versions of a key that a transaction is known to have read or written.
pub struct Touch {
    pub key: u32,
    pub first: u32,
    pub last: u32,
}

impl Registers {
    pub fn new(txns: &Txns, writes: Writes) -> Self {
        let mut is_node: Vec<bool> = txns.status.iter().map(|&status| status == Status::Ok).collect();
        let mut is_seen = vec![false; writes.len()];
        let initial = writes.len() as u32;
        let mut version = writes.of_mop.clone();
        for (at, mop) in txns.mops.iter().enumerate().filter(|(_, mop)| !mop.is_write) {
            if mop.value == NONE {
                version[at] = initial + mop.key;
                continue;
            }
            let write = writes.find(mop.key, mop.value);
            version[at] = write;
            if write != NONE {
                is_seen[write as usize] = true;
                let writer = writes.txn[write as usize] as usize;
                is_node[writer] |= txns.status[writer] == Status::Info;
            }
        }
        let is_version = (0..writes.len())
            .map(|write| is_node[writes.txn[write] as usize] && (writes.is_final[write] || is_seen[write]))
            .collect();
        Self { keys: txns.keys.len(), writes, is_node, is_version, version }
    }

    pub fn versions(&self) -> u32 {
        (self.writes.len() + self.keys) as u32
    }

    pub fn is_initial(&self, version: u32) -> bool {
        version as usize >= self.writes.len()
    }

    pub fn key_of(&self, version: u32) -> u32 {
        self.writes.key.get(version as usize).copied().unwrap_or_else(|| version - self.writes.len() as u32)
    }

    pub fn value_of(&self, version: u32) -> Option<u32> {
        self.writes.value.get(version as usize).copied()
    }

    pub fn writer_of(&self, version: u32) -> Option<u32> {
        self.writes.txn.get(version as usize).copied()
    }

    pub fn initial_of(&self, version: u32) -> u32 {
        self.writes.len() as u32 + self.key_of(version)
    }

    /// Returns the version that a read saw, or `NONE` if the value was never written.
    pub fn seen(&self, key: u32, value: u32) -> u32 {
        if value == NONE { self.writes.len() as u32 + key } else { self.writes.find(key, value) }
    }

    /// Calls `touched` once for each key that the transaction accessed. Passes the first and last versions accessed,
    /// and skips the key if either is unknown.
    pub fn touches(&self, txns: &Txns, txn: u32, mut touched: impl FnMut(Touch)) {
        let is_version =
            |version: u32| version != NONE && (self.is_initial(version) || self.is_version[version as usize]);
        let span = txns.span(txn as usize);
        for at in span.clone().filter(|&at| self.writes.before[at] == NONE) {
            let mop = &txns.mops[at];
            let mut last = self.version[at];
            let mut first = if mop.is_write { NONE } else { last };
            let mut later = at + 1;
            while later < span.end {
                let other = &txns.mops[later];
                if other.key == mop.key && other.is_write {
                    last = self.writes.of_mop[later];
                }
                later += 1;
            }
            if first == NONE {
                first = last;
            }
            if is_version(first) && is_version(last) {
                touched(Touch { key: mop.key, first, last });
            }
        }
    }

    /// Computes the dependency edges and all anomalies that are not cycles.
    pub fn dependencies(
        &self,
        txns: &Txns,
        orders: &Orders,
        processes: &[i64],
        assume: Assumptions,
    ) -> (Dependencies, Vec<Precedes>) {
        let mut found = Dependencies { nodes: txns.len() as u32, ..Dependencies::default() };
        found.is_node.clone_from(&self.is_node);
        let mut readers: Vec<(u32, u32)> = Vec::new();
        for txn in 0..txns.len() as u32 {
            if txns.status[txn as usize] == Status::Ok {
                self.reads(txns, txn, &mut readers, &mut found);
            }
        }
        internal::registers(txns, &self.writes, &mut found.findings);
        let order = infer(self, txns, orders, processes, assume, &mut found.findings);
        let mut follows: Vec<(u32, u32)> = order.iter().map(|edge| (edge.from, edge.to)).collect();
        let all = (0..self.writes.len() as u32).filter(|&write| self.is_version[write as usize]);
        follows.extend(all.map(|write| (self.initial_of(write), write)));
        let readers = Rows::new(&readers, self.versions());
        let follows = Rows::new(&follows, self.versions());
        for version in 0..self.versions() {
            self.version_edges(version, readers.get(version), follows.get(version), &mut found);
        }
        (found, order)
    }

    fn reads(&self, txns: &Txns, txn: u32, readers: &mut Vec<(u32, u32)>, found: &mut Dependencies) {
        for at in txns.span(txn as usize) {
            let mop = &txns.mops[at];
            if mop.is_write {
                continue;
            }
            let finding = |name, writer| Finding { name, key: mop.key, value: mop.value, txns: some([txn, writer]) };
            let version = self.version[at];
            if version == NONE {
                found.findings.push(finding("thin-air", NONE));
                continue;
            }
            // Repeated reads and reads of the transaction's own writes add no dependencies.
            let before = self.writes.before[at];
            let is_external = before == NONE || {
                let earlier = &txns.mops[before as usize];
                !earlier.is_write && earlier.value != mop.value && !self.writes.is_own(txns, at)
            };
            if self.is_initial(version) {
                if is_external {
                    readers.push((version, txn));
                }
                continue;
            }
            let writer = self.writes.txn[version as usize];
            if writer == txn {
                continue;
            }
            if txns.status[writer as usize] == Status::Fail {
                found.findings.push(finding("G1a", writer));
                continue;
            }
            if !self.writes.is_final[version as usize] {
                found.findings.push(finding("G1b", writer));
            }
            if is_external {
                readers.push((version, txn));
                found.edges.push(Edge { from: writer, to: txn, kind: WR });
            }
        }
    }

    fn version_edges(&self, version: u32, readers: &[u32], follows: &[u32], found: &mut Dependencies) {
        let mut writers: Vec<u32> = follows
            .iter()
            .map(|&next| self.writes.txn.get(next as usize).copied())
            .map(|writer| writer.unwrap_or(NONE))
            .filter(|&writer| writer != NONE)
            .collect();
        writers.sort_unstable();
        writers.dedup();
        if writers.is_empty() {
            return;
        }
        connect(readers, &writers, RW, &mut found.nodes, &mut found.edges);
        if let Some(writer) = self.writer_of(version) {
            let others = writers.iter().filter(|&&other| other != writer);
            found.edges.extend(others.map(|&to| Edge { from: writer, to, kind: WW }));
        }
    }
}
