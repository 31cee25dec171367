//! Checks whether a search has exhausted its time or memory, without reading the clock at every step.
//!
//! Reading the clock takes a tenth as long as a typical step. However, a step takes thousands of times longer if the
//! data type has large states or the model is written in Python. The interval between reads of the clock therefore
//! adapts to the duration of recent steps.
use std::time::{Duration, Instant};

use super::Resource;
use crate::limits::Limits;

/// The intended maximum time between two reads of the clock. It is exceeded only if the steps of the search become
/// slower.
const UNSEEN_MAX: Duration = Duration::from_millis(2);
const STEPS_MAX: u32 = 256;

pub struct BudgetCheck {
    taken: u64,
    steps_left: u32,
    steps: u32,
    looked_at: Instant,
}

impl Default for BudgetCheck {
    fn default() -> Self {
        Self { taken: 0, steps_left: 1, steps: 1, looked_at: Instant::now() }
    }
}

impl BudgetCheck {
    /// Starts counting the steps of another search.
    pub fn restart(&mut self) {
        self.taken = 0;
    }

    /// Counts one step of a search that currently uses `bytes` of memory. Returns the resource that has run out, if
    /// any.
    pub fn out_of(&mut self, bytes: usize, limits: Limits) -> Option<Resource> {
        // Some types have large states, so memory is checked at every step.
        if bytes > limits.memory_bytes {
            return Some(Resource::Memory);
        }
        self.taken += 1;
        if self.taken > limits.steps {
            return Some(Resource::Time);
        }
        self.steps_left -= 1;
        if self.steps_left > 0 {
            return None;
        }
        let now = Instant::now();
        self.steps = next_check_interval(self.steps, now - self.looked_at);
        self.steps_left = self.steps;
        self.looked_at = now;
        (now > limits.deadline).then_some(Resource::Time)
    }
}

/// Returns how many steps to take before reading the clock again. `steps` is the number of steps since the previous
/// read of the clock, and `took` is their total duration.
fn next_check_interval(steps: u32, took: Duration) -> u32 {
    let fitting = u128::from(steps) * UNSEEN_MAX.as_nanos() / took.as_nanos().max(1);
    fitting.clamp(1, u128::from(STEPS_MAX.min(2 * steps))) as u32
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slow_steps_are_watched_closely_and_fast_ones_seldom() {
        assert_eq!(next_check_interval(256, Duration::from_micros(100)), 256);
        assert_eq!(next_check_interval(4, Duration::from_micros(1)), 8, "never many more at once");
        assert_eq!(next_check_interval(256, Duration::from_millis(20)), 25);
        assert_eq!(next_check_interval(256, Duration::from_secs(10)), 1);
    }

    #[test]
    fn memory_is_looked_at_at_every_step_and_time_soon() {
        let mut budget_check = BudgetCheck::default();
        let generous = Limits::within(Duration::from_secs(1_000), 100);
        assert_eq!(budget_check.out_of(100, generous), None);
        assert_eq!(budget_check.out_of(101, generous), Some(Resource::Memory));
        let over = Limits { deadline: Instant::now(), ..generous };
        assert!((0..=STEPS_MAX).any(|_| budget_check.out_of(0, over) == Some(Resource::Time)));
    }
}
