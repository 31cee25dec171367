//! Throttling of Go's monitor thread (sysmon) in Maelstrom programs.
//!
//! Sysmon wakes several times while a node waits for each line of input. These wakeups account for more than half of
//! all system calls, so the supervisor lengthens sysmon's sleeps.
//!
//! Sysmon's job is to reassign a processor (P) of the Go scheduler when the P's thread blocks in a system call. The
//! reassignment is unnecessary if goroutines can run on a second P. Some programs do depend on sysmon: in these
//! programs, sysmon wakes a thread, which then writes output. Throttling stops permanently in such a program.
use super::clock::{MICROSECOND, SECOND};
use super::threads::Thread;

/// The duration of the first sleep of Go's monitor thread (sysmon). A process's second thread is identified as sysmon
/// when it requests exactly this duration.
const FIRST_SLEEP: u64 = 20 * MICROSECOND;
const LONG_SLEEP: u64 = SECOND;
/// Go's monitor thread (sysmon) sleeps this many times before it is throttled. The program sends its first replies in
/// that period, so the supervisor can tell whether the program needs sysmon.
const TRIAL_SLEEPS: u32 = 50;

#[derive(Default)]
pub struct Sysmon {
    tid: Option<i32>,
    sleeps: u32,
    /// The thread that sysmon woke most recently. This field is cleared when that thread blocks again.
    woken: Option<i32>,
    is_needed: bool,
}

impl Sysmon {
    /// Returns how long `thread` actually sleeps when it requests `duration`. Returns `None` if the process has no Go
    /// monitor thread (sysmon).
    pub fn sleep(&mut self, thread: &Thread, duration: u64) -> Option<u64> {
        if thread.order == 2 && duration == FIRST_SLEEP {
            self.tid = Some(thread.tid);
        }
        let is_idle_monitor = self.tid? == thread.tid && !self.is_needed;
        self.sleeps = self.sleeps.saturating_add(u32::from(is_idle_monitor));
        Some(if is_idle_monitor && self.sleeps > TRIAL_SLEEPS { duration.max(LONG_SLEEP) } else { duration })
    }
    pub fn woke(&mut self, waker: i32, woken: i32) {
        if self.tid == Some(waker) {
            self.woken = Some(woken);
        }
    }
    pub fn waits(&mut self, tid: i32) {
        self.woken.take_if(|woken| *woken == tid);
    }
    pub fn wrote(&mut self, tid: i32) {
        self.is_needed |= self.woken == Some(tid);
    }
}
