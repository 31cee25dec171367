//! The relation between the true virtual time and what one of a node's clocks shows.
use super::{Clock, PAGE, code};
use crate::engine::kernel::memory;

const MILLION: i128 = 1_000_000;

/// One of the two clocks of a node. The value is the index of its `Dial` among the words of the node's page.
#[derive(Clone, Copy, PartialEq)]
pub enum NodeClock {
    Wall = 0,
    Monotonic = 4,
}

impl NodeClock {
    /// Returns the clock that a timer follows. As on Linux, a duration is monotonic on every clock.
    pub fn of_timer(is_wall_clock: bool, is_absolute: bool) -> NodeClock {
        if is_wall_clock && is_absolute { NodeClock::Wall } else { NodeClock::Monotonic }
    }
}

/// A clock that was `offset` nanoseconds ahead at the true time `since`, and gains `ppm` parts per million.
#[derive(Clone, Copy, Default, PartialEq)]
pub struct Dial {
    pub offset: i64,
    pub ppm: i64,
    pub since: u64,
}

impl Dial {
    fn from_words([offset, ppm, since]: [u64; 3]) -> Dial {
        Dial { offset: offset as i64, ppm: ppm as i64, since }
    }
    /// Returns what the clock shows at a true time from `since` on. The rounding must match the assembly of `code`.
    pub fn shown(self, time: u64) -> u64 {
        let elapsed = self.shown_duration(time.saturating_sub(self.since));
        saturated(i128::from(self.since) + i128::from(self.offset) + i128::from(elapsed))
    }
    /// Returns the earliest true time at which the clock shows `shown`. It is never 0, which means a disarmed timer.
    pub fn true_time(self, shown: u64) -> u64 {
        let without_drift = shown.saturating_add_signed(-self.offset);
        let elapsed = without_drift.checked_sub(self.since);
        elapsed.map_or(without_drift, |elapsed| self.since.saturating_add(self.true_duration(elapsed))).max(1)
    }
    /// Returns how far the clock advances in a true duration.
    pub fn shown_duration(self, duration: u64) -> u64 {
        if self.ppm == 0 {
            return duration;
        }
        saturated(i128::from(duration) + i128::from(duration) * i128::from(self.ppm) / MILLION)
    }
    /// Returns the true duration in which the clock advances by `shown`, rounded up.
    pub fn true_duration(self, shown: u64) -> u64 {
        if self.ppm == 0 {
            return shown;
        }
        let rate = MILLION + i128::from(self.ppm);
        saturated((i128::from(shown) * MILLION + rate - 1) / rate)
    }
    /// Returns a clock that shows the same at the true time `now`, and then has another rate.
    pub fn with_drift(self, ppm: i64, now: u64) -> Dial {
        Dial { offset: self.shown(now).wrapping_sub(now) as i64, ppm, since: now }
    }
}

fn saturated(time: i128) -> u64 {
    time.clamp(0, u64::MAX.into()) as u64
}

impl Clock {
    pub fn dial(&self, node: usize, clock: NodeClock) -> Dial {
        let at = self.node(node) + clock as usize;
        Dial::from_words([0, 1, 2].map(|word| self.word(at + word)))
    }
    pub fn set_dial(&self, node: usize, clock: NodeClock, dial: Dial) {
        let at = self.node(node) + clock as usize;
        self.set(at, dial.offset as u64);
        self.set(at + 1, dial.ppm as u64);
        self.set(at + 2, dial.since);
    }
    /// Returns what one of a node's clocks shows now.
    pub fn shown(&self, node: usize, clock: NodeClock) -> u64 {
        self.dial(node, clock).shown(self.now())
    }
    /// Returns the true time at which the node's monotonic clock has advanced by `duration`.
    pub fn after(&self, node: usize, duration: u64) -> u64 {
        self.now().saturating_add(self.dial(node, NodeClock::Monotonic).true_duration(duration))
    }
    /// Returns the monotonic time of a thread whose node is unknown, from the node's page in the thread's memory.
    pub fn monotonic_of_thread(&self, tid: i32) -> u64 {
        if (0..self.nodes).all(|node| self.dial(node, NodeClock::Monotonic) == Dial::default()) {
            return self.now();
        }
        let address = code::ADDRESS + (2 * PAGE + 8 * NodeClock::Monotonic as usize) as u64;
        let bytes = memory::read_array::<24>(tid, address).unwrap_or_default();
        Dial::from_words([0, 8, 16].map(|at| memory::u64_at(&bytes, at))).shown(self.now())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clock_never_steps_back_and_no_deadline_is_early() {
        for ppm in [-900_000, -333_333, -1, 0, 1, 123_457, 900_000] {
            let dial = Dial { offset: -77, ppm, since: 1000 };
            for time in 1000..5000 {
                assert!(dial.shown(time) <= dial.shown(time + 1));
                assert!((time..time + 2).contains(&dial.shown(dial.true_time(time))));
                assert_eq!(dial.with_drift(5, time).shown(time), dial.shown(time));
            }
            assert!(dial.true_time(u64::MAX) > u64::MAX / 2);
        }
    }
}
