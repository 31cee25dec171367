//! The virtual time that system calls and clock reads take.
//!
//! The system calls and clock reads of the harness and its clients are free: they take no virtual time. A history
//! therefore does not depend on how many calls the harness's interpreter and libraries make.
//!
//! The harness has only a limited allowance of free calls and reads. Otherwise, a loop that waits for time to pass
//! would never end. The allowance is renewed whenever the harness blocks.
use super::launch::Launch;
use super::Engine;

/// The number of system calls that the harness can make without taking virtual time. The harness has an equal allowance
/// of clock reads. Both allowances are renewed when the harness blocks.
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

    /// Sets up the accounting for `process`, which is about to run. If the process belongs to the harness, its clock
    /// reads take no virtual time, and its system calls are left out of the run's hash.
    pub(super) fn set_costs(&mut self, process: usize) {
        let is_outside = self.is_outside(self.processes[process].node);
        self.clock.allow_free_reads(is_outside);
        self.record.is_muted = is_outside || self.launch == Launch::Preparing(process);
    }

    /// Called when `process` blocks. If the process belongs to the harness, resets its `ALLOWANCE` of free calls.
    pub(super) fn renew_allowance(&mut self, process: usize) {
        if self.is_outside(self.processes[process].node) {
            self.free_calls = ALLOWANCE;
            self.clock.set_free_reads(ALLOWANCE);
        }
    }
}
