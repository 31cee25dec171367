//! Counts the requests that commands send to other nodes, and those that were served, as evidence of coverage.
use crate::engine::clock::MILLISECOND;
use std::collections::BTreeMap;

const STEP: u64 = 100 * MILLISECOND;

/// The numbers of sent and of served requests, by the sender's node and the step of time in which they were sent.
#[derive(Default)]
pub(super) struct Requests(BTreeMap<(usize, u64), (u64, u64)>);

impl Requests {
    pub fn sent(&mut self, node: usize, at: u64) {
        self.0.entry((node, at / STEP)).or_default().0 += 1;
    }

    /// Notes the first bytes that have arrived for a request that was sent at `at`. They are empty at the stream's end.
    pub fn answered(&mut self, node: usize, at: u64, reply: &[u8]) {
        // A proxy answers with such a status even if everything behind it is down.
        let is_server_error = reply.starts_with(b"HTTP/1.") && reply.get(8..10) == Some(b" 5");
        self.0.entry((node, at / STEP)).or_default().1 += u64::from(!reply.is_empty() && !is_server_error);
    }

    /// Returns the node, the start time and the two counts of each step.
    pub fn steps(&self) -> impl Iterator<Item = (usize, u64, u64, u64)> + '_ {
        self.0.iter().map(|((node, step), (sent, served))| (*node, step * STEP, *sent, *served))
    }
}
