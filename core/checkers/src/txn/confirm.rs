//! Independent confirmation of anomalies that are not cycles, from their definitions.
//!
//! A finding lists a few *witness* transactions that should prove it. This module parses the witnesses again from the
//! event text (`raw_operations`), without using the tables of the main analysis. It then checks that they satisfy the
//! anomaly's definition (`definitions`). Witnesses that are not needed are dropped, so the reported proof is minimal.
//! Facts about the whole history, such as that a value was never written, come from `writers`.
use super::explain::Explainer;
use super::finding::Finding;
use super::history::NONE;
use super::raw_operations::RawTxn;
use super::writers::Writers;
use crate::events::Events;

impl<'a, E: Events> Explainer<'a, E> {
    /// Reduces a finding to the transactions needed to prove it. Returns `None` if its transactions do not prove it,
    /// which means that either the analysis or this check is wrong.
    pub fn confirm(&self, finding: &Finding, writers: &Writers) -> Option<Finding> {
        let mut witness: Vec<RawTxn> = finding.txns.iter().map(|&txn| self.raw_txn(txn)).collect();
        if !self.shows(finding, &witness, writers) {
            return None;
        }
        let mut at = 0;
        while at < witness.len() {
            let gone = witness.remove(at);
            if self.shows(finding, &witness, writers) {
                at = 0;
            } else {
                witness.insert(at, gone);
                at += 1;
            }
        }
        Some(Finding { txns: witness.iter().map(|raw| raw.txn).collect(), ..*finding })
    }

    pub fn value(&self, finding: &Finding) -> &'a str {
        if finding.value == NONE { "null" } else { self.texts[finding.value as usize] }
    }
}

#[cfg(test)]
mod tests;
