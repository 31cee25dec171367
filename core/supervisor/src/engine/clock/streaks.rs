//! The cost of clock reads that a thread repeats in a loop.
//!
//! Computation takes no virtual time. A calibration loop, which doubles its work until the work takes a given time,
//! would therefore never end. A *streak* is a series of clock reads at the same one or two stack depths, with no
//! emulated system call between them. The first `CHEAP_READS` reads of a streak cost `READ_COST`. Later reads start at
//! `SLOW_READ_COST` and double, until the loop sees enough time pass.
//!
//! Reads that cost more than `SLOW_READ_COST` draw on a fixed allowance of the process. An ordinary loop that happens
//! to read the clock is thus no slower in the long run than on a machine with a slow clock source.
//!
//! Go programs have no streaks, because Go's scheduler and garbage collector would cause them all the time.
use super::{COST, Clock, EXTRA_TIME, MILLISECOND, SITES, STREAK, STREAK_MAX};

/// The virtual time that a clock read normally takes, in nanoseconds.
pub const READ_COST: u64 = 25;
pub const SLOW_READ_COST: u64 = 1600;
/// A calibration loop reads the clock twice per round, so its work doubles 16 times before the cost rises. A lower
/// value would affect ordinary programs: a JVM has streaks of about 30 reads.
const CHEAP_READS: u64 = 32;
/// The number of cheap reads in a thread's later streaks. A system call can interrupt a calibration whose work has
/// already grown.
pub const CHEAP_READS_LATER: u64 = 4;
/// The total time that a process may spend in reads that cost more than `SLOW_READ_COST`.
pub const EXTRA_TIME_MAX: u64 = 64 * MILLISECOND;

/// The streak of a thread that is not running.
#[derive(Clone, Copy, Default)]
pub struct Streak {
    reads: u64,
    last_cost: u64,
    sites: [u64; 2],
    has_been_slow: bool,
}

impl Clock {
    /// Prepares for a thread that is about to run. `extra_time` is what remains of its process's allowance. If that is
    /// `None`, the thread's reads never become slow.
    pub fn resume_streak(&self, streak: Streak, extra_time: Option<u64>) {
        self.set(STREAK, streak.reads);
        self.set(COST, streak.last_cost);
        self.set(SITES, streak.sites[0]);
        self.set(SITES + 1, streak.sites[1]);
        let cheap_reads = if streak.has_been_slow { CHEAP_READS_LATER } else { CHEAP_READS };
        self.set(STREAK_MAX, extra_time.map_or(u64::MAX, |_| cheap_reads));
        self.set(EXTRA_TIME, extra_time.unwrap_or(0));
    }
    /// Returns the streak of the thread that ran last, and the rest of its process's allowance.
    pub fn streak(&self) -> (Streak, u64) {
        let sites = [self.word(SITES), self.word(SITES + 1)];
        let has_been_slow = self.word(STREAK_MAX) == CHEAP_READS_LATER;
        (Streak { reads: self.word(STREAK), last_cost: self.word(COST), sites, has_been_slow }, self.word(EXTRA_TIME))
    }
    pub fn end_streak(&self) {
        self.set(STREAK, 0);
    }

    /// Adds a read at the stack depth `site` to the running thread's streak. Returns the cost of the read if it is
    /// slow. This must match the assembly in `code`.
    pub fn slow_read(&self, site: u64) -> Option<u64> {
        let sites = [self.word(SITES), self.word(SITES + 1)];
        let reads = if sites.contains(&site) { self.word(STREAK) + 1 } else { 0 };
        self.set(SITES, site);
        self.set(SITES + 1, sites[0]);
        self.set(STREAK, reads);
        if reads <= self.word(STREAK_MAX) {
            self.set(COST, READ_COST);
            return None;
        }
        self.set(STREAK_MAX, CHEAP_READS_LATER);
        let doubled = self.word(COST).saturating_mul(2);
        match self.word(EXTRA_TIME).checked_sub(doubled).filter(|_| doubled > SLOW_READ_COST) {
            Some(rest) => {
                self.set(EXTRA_TIME, rest);
                self.set(COST, doubled);
            }
            None => self.set(COST, SLOW_READ_COST),
        }
        Some(self.word(COST))
    }
}
