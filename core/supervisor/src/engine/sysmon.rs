//! Throttling of Go's monitor thread (sysmon) in Maelstrom programs.
//!
//! Sysmon wakes several times while a node waits for each line of input. These wakeups account for more than half of
//! all system calls, so the supervisor lengthens sysmon's sleeps.
//!
//! The Go scheduler runs goroutines on logical processors, called Ps. When a thread blocks in a system call, sysmon
//! gives that thread's P to another thread. This is unnecessary if the goroutines can run on a second P.
//!
//! Some programs do depend on sysmon. The supervisor detects such a program when sysmon wakes a thread and that thread
//! then writes output. Throttling then stops permanently for the program.
use super::clock::{MICROSECOND, SECOND};
use super::threads::Thread;

/// The duration of the first sleep of Go's monitor thread (sysmon). If the second thread of a process asks to sleep for
/// exactly this long, the supervisor assumes that the thread is sysmon.
const FIRST_SLEEP: u64 = 20 * MICROSECOND;
const LONG_SLEEP: u64 = SECOND;
/// The number of times that Go's monitor thread (sysmon) sleeps normally before it is throttled. During this trial
/// period, the program sends its first replies. They show the supervisor whether the program needs sysmon.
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
