//! The virtual clock, stored in memory that is shared with all programs.
//!
//! As on Linux, reading the clock is not a system call. Instead, the `code` module replaces the kernel's vDSO
//! functions. Every read advances the clock slightly, because a loop that waits for time to pass would otherwise never
//! end (see `streaks`).
//!
//! The shared memory begins with the code page and the time page. Next, each node has a page that holds its wall-clock
//! offset. The rest of the memory holds one hint page per process (see `shortcuts`).
pub mod code;
pub mod shortcuts;
pub mod streaks;

use super::kernel::sys;
use std::io::{Error, Result};
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::fs::FileExt;

pub const MICROSECOND: u64 = 1000;
pub const MILLISECOND: u64 = 1_000_000;
pub const SECOND: u64 = 1_000_000_000;

/// The initial value of the monotonic clock. The value is nonzero because Go treats zero as a missing clock.
pub const START: u64 = 1000 * SECOND;
pub const PAGE: usize = 4096;

// Indexes of the words in the time page.
pub const NOW: usize = PAGE / 8;
const COST: usize = NOW + 1;
const READS: usize = NOW + 2;
const READS_TO_STALL: usize = NOW + 3;
const SHORTCUTS_END: usize = NOW + 4;
const CALL_COST: usize = NOW + 5;
const SHORTCUTS: usize = NOW + 6;
const OUTPUT_LENGTH: usize = NOW + 7;
pub const MAY_BE_FREE: usize = NOW + 8;
pub const FREE_READS: usize = NOW + 9;
pub const STREAK: usize = NOW + 10;
pub const STREAK_MAX: usize = NOW + 11;
pub const EXTRA_TIME: usize = NOW + 12;
/// The first of two words.
pub const SITES: usize = NOW + 13;
pub const OUTPUT: usize = NOW + 15;
// Offsets of the words in a node's page.
const OFFSET: usize = 0;
const DRIFT: usize = 1;
const DRIFT_SINCE: usize = 2;
const STALLS: usize = 3;

/// A handle to the virtual clock. All copies refer to the same clock.
#[derive(Clone, Copy)]
pub struct Clock {
    words: *mut u64,
    nodes: usize,
    /// The wall-clock time that corresponds to the monotonic time `START`.
    epoch: u64,
}

// SAFETY: the mapping is never unmapped, and concurrent accesses are volatile and to single aligned words.
unsafe impl Send for Clock {}

impl Clock {
    /// Creates a clock for `nodes` nodes. Also returns the memory file that programs map.
    pub fn new(nodes: usize, epoch: u64) -> Result<(Clock, OwnedFd)> {
        let length = PAGE * (2 + nodes + shortcuts::PROCESSES_MAX);
        let code = code::bytes();
        assert!(code.len() <= PAGE, "the clock code must fit in one page");
        let file = sys::memfd(c"clock")?;
        file.set_len(length as u64)?;
        file.write_all_at(code, 0)?;
        let protection = libc::PROT_READ | libc::PROT_WRITE;
        // SAFETY: the kernel chooses the address, so no existing mapping is replaced.
        let words =
            unsafe { libc::mmap(std::ptr::null_mut(), length, protection, libc::MAP_SHARED, file.as_raw_fd(), 0) };
        if words == libc::MAP_FAILED {
            return Err(Error::last_os_error());
        }
        let clock = Clock { words: words.cast(), nodes, epoch };
        clock.set(NOW, START);
        for node in 0..nodes {
            clock.set(clock.node(node) + OFFSET, epoch.wrapping_sub(START));
        }
        Ok((clock, file.into()))
    }
    fn word(&self, at: usize) -> u64 {
        assert!(at < PAGE / 8 * (2 + self.nodes + shortcuts::PROCESSES_MAX));
        // SAFETY: `at` is within the mapping, which is aligned and never unmapped.
        unsafe { self.words.add(at).read_volatile() }
    }
    fn set(&self, at: usize, value: u64) {
        assert!(at < PAGE / 8 * (2 + self.nodes + shortcuts::PROCESSES_MAX));
        // SAFETY: `at` is within the mapping, which is aligned, writable and never unmapped.
        unsafe { self.words.add(at).write_volatile(value) }
    }
    fn node(&self, node: usize) -> usize {
        PAGE / 8 * (2 + node)
    }

    /// Returns the monotonic time in nanoseconds.
    pub fn now(&self) -> u64 {
        self.word(NOW)
    }
    pub fn advance_to(&self, time: u64) {
        if time > self.now() {
            self.set(NOW, time);
        }
    }
    /// Sets whether the next thread to run may read the clock without advancing it. See `cost`.
    pub fn allow_free_reads(&self, is_allowed: bool) {
        self.set(MAY_BE_FREE, is_allowed.into());
    }
    pub fn set_free_reads(&self, reads: u64) {
        self.set(FREE_READS, reads);
    }
    /// Advances the clock for a read at the stack depth `site` that did not go through the vDSO replacement. A free read
    /// (see `cost`) does not advance the clock.
    pub fn charge(&self, cost: u64, site: u64) {
        if let Some(cost) = self.slow_read(site) {
            return self.advance_to(self.now() + cost);
        }
        match self.word(FREE_READS) {
            left @ 1.. if self.word(MAY_BE_FREE) != 0 => self.set(FREE_READS, left - 1),
            _ => self.advance_to(self.now() + cost),
        }
    }
    pub fn reads(&self) -> u64 {
        self.word(READS)
    }

    /// Returns the node's wall-clock time minus the monotonic time.
    pub fn wall_offset(&self, node: usize) -> i64 {
        let at = self.node(node);
        let (drift, since) = (self.word(at + DRIFT) as i64, self.word(at + DRIFT_SINCE) as i64);
        // The rounding must match the assembly in `code`.
        self.word(at + OFFSET) as i64 + (self.now() as i64 - since) / 1000 * drift / 1000
    }
    /// Returns how far the node's wall clock is ahead of the true time, in nanoseconds.
    pub fn skew(&self, node: usize) -> i64 {
        self.wall_offset(node) - (self.epoch.wrapping_sub(START) as i64)
    }
    pub fn set_skew(&self, node: usize, nanoseconds: i64) {
        let offset = self.epoch.wrapping_sub(START) as i64 + nanoseconds;
        self.set(self.node(node) + DRIFT, 0);
        self.set(self.node(node) + OFFSET, offset as u64);
    }
    /// Sets the drift of the node's wall clock to `millionths` parts per million. The drift applies from now on, so the
    /// clock does not jump.
    pub fn set_drift(&self, node: usize, millionths: i64) {
        let offset = self.wall_offset(node);
        self.set(self.node(node) + OFFSET, offset as u64);
        self.set(self.node(node) + DRIFT_SINCE, self.now());
        self.set(self.node(node) + DRIFT, millionths as u64);
    }

    /// Enables stalls for the node's threads. See `stall_after`.
    pub fn allow_stalls(&self, node: usize) {
        self.set(self.node(node) + STALLS, 1);
    }
    /// Schedules a stall, which briefly suspends a thread. The stall occurs after `reads` more clock reads, and affects
    /// whichever thread is then reading the clock.
    pub fn stall_after(&self, reads: u64) {
        self.set(READS_TO_STALL, reads.max(1));
    }
}
