//! Dependencies between transactions on lists.
//!
//! A read of a list shows the order of all appends to that list. The longest read of a key defines the key's version
//! order, and every other read must be a prefix of the longest read. The JSON text is canonical, so comparing the bytes
//! of two reads is enough to check this. Only the longest reads need to be parsed element by element.
mod lists;
mod order;
mod reads;

use super::finding::Dependencies;
use super::history::{NONE, Status};
use super::internal;
use crate::intern::Interner;
use crate::parallel;
pub use lists::Lists;
use reads::Part;

impl<'a> Lists<'_, 'a> {
    /// Computes the dependency edges and all anomalies that are not cycles.
    pub fn dependencies(&mut self, mut values: Interner<'a>) -> (Dependencies, Vec<&'a str>) {
        let mut found = Dependencies { nodes: self.txns.len() as u32, ..Dependencies::default() };
        let chunk = (self.txns.len() / (rayon::current_num_threads() * 8)).max(1024);
        let starts: Vec<usize> = (0..self.txns.len()).step_by(chunk).collect();
        let odd: Vec<u32> = parallel::map(&starts, |&from| {
            let span = self.txns.first[from]..self.txns.first[self.txns.len().min(from + chunk)];
            span.filter(|&at| {
                let mop = &self.txns.mops[at as usize];
                !mop.is_write && !self.is_prefix(mop.key, mop.list)
            })
            .collect::<Vec<u32>>()
        })
        .concat();
        self.odd_reads(&odd, &mut values, &mut found.findings);
        let texts = values.into_texts();
        found.is_node = self.nodes();
        let parts: Vec<Part> =
            parallel::map(&starts, |&from| self.part(from..self.txns.len().min(from + chunk), &found.is_node));
        let mut tails: Vec<(u32, u32)> = Vec::new();
        for part in parts {
            found.edges.extend(part.edges);
            found.findings.extend(part.findings);
            tails.extend(part.tails);
        }
        self.write_edges(&mut found);
        self.skipped_appends(&mut found);
        self.tail_edges(tails, &mut found);
        internal::lists(self.txns, &self.writes, &texts, self, &mut found.findings);
        (found, texts)
    }

    /// Marks the transactions that are graph nodes: those that completed, and those whose writes were seen.
    fn nodes(&self) -> Vec<bool> {
        let mut nodes: Vec<bool> = self.txns.status.iter().map(|&status| status == Status::Ok).collect();
        for (write, &position) in self.position.iter().enumerate() {
            let txn = self.writes.txn[write];
            if position != NONE && txn != NONE && self.txns.status[txn as usize] == Status::Info {
                nodes[txn as usize] = true;
            }
        }
        nodes
    }
}
