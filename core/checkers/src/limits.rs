//! Time and memory limits for checks.
use std::time::{Duration, Instant};

/// The steps that `Limits::linear` allows: a fixed number, and more for each operation. A search that seldom backtracks
/// takes a few steps per operation.
const LINEAR_STEPS: u64 = 1 << 15;
const LINEAR_STEPS_PER_OPERATION: u64 = 16;
/// A time that no linear search takes.
const DAY: Duration = Duration::from_secs(86_400);

/// A deadline, and bounds on memory and work.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    pub deadline: Instant,
    pub memory_bytes: usize,
    /// The maximum number of steps per search, after which it times out. Unlike the deadline, this limit is
    /// deterministic.
    pub steps: u64,
}

impl Limits {
    pub fn within(time: Duration, memory_bytes: usize) -> Self {
        Self::until(Instant::now() + time, memory_bytes)
    }

    pub fn until(deadline: Instant, memory_bytes: usize) -> Self {
        Self { deadline, memory_bytes, steps: u64::MAX }
    }

    pub fn is_over(&self) -> bool {
        Instant::now() > self.deadline
    }

    /// Returns limits that allow only work in proportion to the number of operations, but at any time. The outcome of
    /// such a search does not depend on the machine's speed.
    pub fn linear(&self, ops: usize) -> Self {
        Self { deadline: Instant::now() + DAY, steps: LINEAR_STEPS + LINEAR_STEPS_PER_OPERATION * ops as u64, ..*self }
    }

    /// Returns these limits, or linear ones if no time is left. Like a monitor, such a search works without a budget.
    pub fn or_linear(&self, ops: usize) -> Self {
        if Instant::now() >= self.deadline { self.linear(ops) } else { *self }
    }

    /// Returns these limits with half of the remaining time, for work that can safely stop early.
    pub fn half(&self) -> Self {
        let now = Instant::now();
        Self { deadline: now + self.deadline.saturating_duration_since(now) / 2, ..*self }
    }
}
