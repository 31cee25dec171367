//! The virtual time that system calls and clock reads take.
//!
//! The harness and its clients take no time. A history would otherwise depend on how many calls their interpreter and
//! libraries make. A loop that spins until the clock advances would then never end, so the free calls and reads are
//! limited. The allowance is renewed whenever the harness blocks.
use super::launch::Launch;
use super::Engine;

/// The number of system calls, and the number of clock reads, that the harness can make for free without blocking.
pub const ALLOWANCE: u64 = 200_000;

impl Engine {
    /// Returns whether a node is outside the system under test. Node 0 holds the zygote.
    pub(super) fn is_outside(&self, node: usize) -> bool {
        node == 0 || self.config.nodes[node - 1].is_harness
    }

    /// Returns the virtual time to charge for a system call of `process`.
    pub(super) fn call_cost(&mut self, process: usize) -> u64 {
        if process == 0 || self.launch == Launch::Preparing(process) {
            return 0;
        }
        if self.is_outside(self.processes[process].node) && self.free_calls > 0 {
            self.free_calls -= 1;
            return 0;
        }
        self.config.call_ns
    }

    /// Sets whether clock reads take virtual time for `process`, which is about to run. Also excludes the harness's
    /// system calls from the run's hash.
    pub(super) fn set_costs(&mut self, process: usize) {
        let is_outside = self.is_outside(self.processes[process].node);
        self.clock.allow_free_reads(is_outside);
        self.record.is_muted = is_outside || self.launch == Launch::Preparing(process);
    }

    /// Renews the harness's allowance of free calls and clock reads, if the blocked `process` belongs to the harness.
    pub(super) fn renew_allowance(&mut self, process: usize) {
        if self.is_outside(self.processes[process].node) {
            self.free_calls = ALLOWANCE;
            self.clock.set_free_reads(ALLOWANCE);
        }
    }
}
