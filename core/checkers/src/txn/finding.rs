//! The results of analyzing lists or registers: the dependency edges for the cycle search, and the anomalies that are
//! not cycles.
use super::graph::Edge;
use super::history::NONE;

/// An anomaly that is not a cycle, with the transactions that prove it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Finding {
    pub name: &'static str,
    /// The transaction that observed or caused the anomaly, followed by the others that prove it.
    pub txns: Vec<u32>,
    pub key: u32,
    /// The interned value that the anomaly concerns, or `NONE`.
    pub value: u32,
}

/// Collects `txns` into a vector, skipping `NONE`.
pub fn some(txns: impl IntoIterator<Item = u32>) -> Vec<u32> {
    txns.into_iter().filter(|&txn| txn != NONE).collect()
}

/// The dependencies between transactions, as inferred from the values in a history.
#[derive(Default)]
pub struct Dependencies {
    pub edges: Vec<Edge>,
    /// The number of transactions and auxiliary nodes.
    pub nodes: u32,
    pub findings: Vec<Finding>,
    /// Whether each transaction is a graph node. A transaction is a node if it committed, or if it is indeterminate and
    /// one of its writes was read.
    pub is_node: Vec<bool>,
}
