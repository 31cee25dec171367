//! The virtual time that system calls and clock reads take.
//!
//! The system calls and clock reads of the harness and its clients are free: they take no virtual time. A history
//! therefore does not depend on how many calls the harness's interpreter and libraries make.
//!
//! The harness has only a limited allowance of free calls and reads. Otherwise, a loop that waits for time to pass
//! would never end. The allowance is renewed whenever the harness blocks.
use super::Engine;
use super::arch::abi::{SYS_clock_gettime, SYS_getrusage, SYS_gettimeofday, SYS_time, SYS_times};
use super::clock::code::STALL;
use super::launch::Launch;
use super::schedule::TIME_SLICE;
use super::threads::EPOLLS;

/// The number of system calls that the harness can make without taking virtual time. The harness has an equal allowance
/// of clock reads. Both allowances are renewed when the harness blocks.
pub const ALLOWANCE: u64 = 200_000;

/// The number of rounds that an event loop may make without blocking. Each further round takes a whole time slice.
///
/// A loop that keeps waking itself, as Kafka's does while it retries a broker, uses up its slices anyway. At the usual
/// cost, however, it makes up to a million calls for each second of virtual time. The value is far above the rounds
/// that a burst of real work needs, and so many rounds take only a fraction of a second of real time.
const BUSY_LOOP_ROUNDS: u64 = 10_000;

const CLOCK_READS: [i64; 5] = [SYS_clock_gettime, SYS_gettimeofday, SYS_time, SYS_times, SYS_getrusage];

impl Engine {
    /// Returns whether a node is outside the system under test. Node 0 holds the zygote.
    pub(super) fn is_outside(&self, node: usize) -> bool {
        node == 0 || self.config.nodes[node - 1].is_harness
    }

    /// Returns the virtual time to charge for the system call that thread `tid` has just made.
    pub(super) fn call_cost(&mut self, tid: i32) -> u64 {
        let thread = &self.threads[&tid];
        let (process, number) = (thread.process, i64::from(thread.call.number));
        let is_busy_loop = thread.epolls_since_wait > BUSY_LOOP_ROUNDS && thread.is_in(&EPOLLS);
        if CLOCK_READS.contains(&number) {
            if let Some(cost) = self.clock.slow_read(0) {
                return cost;
            }
        } else if number != STALL {
            self.clock.end_streak();
        }
        if process == 0 || self.launch == Launch::Preparing(process) {
            return 0;
        }
        let is_outside = self.is_outside(self.processes[process].node);
        if is_outside && self.free_calls > 0 {
            self.free_calls -= 1;
            return 0;
        }
        if is_busy_loop && !is_outside {
            return TIME_SLICE;
        }
        self.config.call_ns
    }

    /// Sets up the accounting for thread `tid`, which is about to run. If the thread belongs to the harness, its clock
    /// reads take no virtual time, and its system calls are left out of the run's hash.
    pub(super) fn set_costs(&mut self, tid: i32) {
        let (process, streak) = (self.threads[&tid].process, self.threads[&tid].streak);
        let is_outside = self.is_outside(self.processes[process].node);
        // Client programs may calibrate, but the harness itself never does.
        let is_exempt = is_outside && self.processes[process].is_main;
        self.clock.resume_streak(streak, (!is_exempt).then_some(self.processes[process].extra_read_time));
        self.clock.allow_free_reads(is_outside);
        self.record.is_muted = is_outside || self.launch == Launch::Preparing(process);
    }

    /// Stores the streak of clock reads of thread `tid`, which has just run.
    pub(super) fn save_streak(&mut self, tid: i32) {
        if let Some(thread) = self.threads.get_mut(&tid) {
            (thread.streak, self.processes[thread.process].extra_read_time) = self.clock.streak();
        }
    }

    /// Called when `process` blocks. If the process belongs to the harness, resets its `ALLOWANCE` of free calls.
    pub(super) fn renew_allowance(&mut self, process: usize) {
        if self.is_outside(self.processes[process].node) {
            self.free_calls = ALLOWANCE;
            self.clock.set_free_reads(ALLOWANCE);
        }
    }
}
