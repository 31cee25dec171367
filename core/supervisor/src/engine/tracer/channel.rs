//! Communication between the main loop and the tracer thread.
//!
//! Either thread may be blocked in the kernel, waiting for programs. The other thread then wakes it with a signal. A
//! signal that arrives just before the receiver blocks would be missed, so the sender repeats the signal until the
//! receiver responds.
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering::SeqCst};
use std::sync::{Arc, Condvar, Mutex, MutexGuard};
use std::time::{Duration, Instant};

const WAKE: libc::c_int = libc::SIGUSR1;
/// The maximum time to wait for a killed process to exit. An exit normally takes milliseconds.
const EXIT_TIMEOUT: Duration = Duration::from_secs(10);

/// A notice that the tracer or the watchdog sends to the main loop. It tells the loop that the system call for which
/// the loop is waiting may never arrive.
#[derive(Debug, PartialEq)]
pub enum Notice {
    /// A thread exited unexpectedly, with this wait status.
    Exited(i32, i32),
    /// The tracer has stopped a thread that computed for too long without a system call.
    Preempted(i32),
    /// The tracer has stopped a thread before the atomic instruction at this address.
    AtAtomic(i32, u64),
    /// A thread is blocked in the kernel on something outside the simulation.
    Stuck(i32),
    /// The tracer has stopped a thread of a PID 1, which must die of this signal.
    Crashed(i32, i32),
    /// A program was killed because its setup failed. The string gives the reason.
    SetupFailed(i32, String),
}

#[derive(Default)]
struct State {
    new_threads: VecDeque<(i32, i32)>,
    held: BTreeSet<i32>,
    to_release: BTreeSet<i32>,
    expected: BTreeSet<i32>,
    dead: BTreeMap<i32, i32>,
    notices: VecDeque<Notice>,
    /// Work that the main loop has asked the tracer to do.
    job: Option<Box<dyn FnOnce() + Send>>,
    all_dead: bool,
    /// Whether the handler for the wake signal has been removed. Sending the signal after that could terminate the
    /// process.
    is_closed: bool,
}

pub struct Channel {
    state: Mutex<State>,
    changed: Condvar,
    main: libc::pthread_t,
    pub main_tid: i32,
    tracer: AtomicU64,
    /// The node of the program that is calling `execve`.
    pub loading_node: AtomicUsize,
    /// The hint page for the program that is calling `execve`, or 0 if that program has no hint page.
    pub loading_hint_page: AtomicUsize,
    /// Whether the tracer failed to unmap the kernel's vDSO in any program.
    pub vdso_remained: AtomicBool,
    /// The ID of the running thread, or 0 if there is none.
    pub running: AtomicU64,
    /// The total number of times that any thread has been resumed.
    pub resumptions: AtomicU64,
    /// Whether other threads are runnable. If there are none, the running thread gets more CPU time before preemption.
    pub others_wait: AtomicBool,
    /// Whether the harness is the only program so far, and has one thread.
    pub is_harness_starting: AtomicBool,
    pub interrupts: super::interrupts::Interrupts,
    pub atomics: super::atomics::Atomics,
}

impl Channel {
    /// Creates a channel. Must be called on the thread that runs the main loop.
    pub fn new() -> Self {
        Channel {
            state: Mutex::default(),
            changed: Condvar::new(),
            // SAFETY: `pthread_self` has no preconditions.
            main: unsafe { libc::pthread_self() },
            // SAFETY: `gettid` has no preconditions.
            main_tid: unsafe { libc::gettid() },
            tracer: AtomicU64::new(0),
            loading_node: AtomicUsize::new(0),
            loading_hint_page: AtomicUsize::new(0),
            vdso_remained: AtomicBool::new(false),
            running: AtomicU64::new(0),
            resumptions: AtomicU64::new(0),
            others_wait: AtomicBool::new(false),
            is_harness_starting: AtomicBool::new(false),
            interrupts: Default::default(),
            atomics: Default::default(),
        }
    }
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(|poisoned| poisoned.into_inner())
    }
    pub(super) fn wake_main(&self) {
        // Hold the lock while sending, so that the handler cannot be removed in between.
        let state = self.state();
        if !state.is_closed {
            // SAFETY: the main thread is alive, because it sets `is_closed` under this lock before it finishes.
            unsafe { libc::pthread_kill(self.main, WAKE) };
        }
    }
    /// Wakes the tracer. Returns `false` if the simulation has ended.
    pub(super) fn wake_tracer(&self) -> bool {
        let state = self.state();
        // SAFETY: the tracer stores its ID before any program runs, and sets `all_dead` under this lock before it exits.
        !state.all_dead && !state.is_closed && unsafe { libc::pthread_kill(self.tracer.load(SeqCst), WAKE) } == 0
    }

    // Methods for the main loop.

    /// Empties the queue of newly created threads, and returns their `(parent, child)` thread IDs.
    pub fn new_threads(&self) -> VecDeque<(i32, i32)> {
        std::mem::take(&mut self.state().new_threads)
    }
    pub fn next_notice(&self) -> Option<Notice> {
        self.state().notices.pop_front()
    }
    /// Resumes a thread that the tracer has stopped or is about to stop.
    pub fn release(&self, tid: i32) {
        let mut state = self.state();
        state.to_release.insert(tid);
        while state.to_release.contains(&tid) && !state.all_dead {
            // SAFETY: the tracer stores its ID before any thread is held, and sets `all_dead` under this lock before it
            // exits.
            unsafe { libc::pthread_kill(self.tracer.load(SeqCst) as libc::pthread_t, WAKE) };
            state = self.wait(state, Duration::from_micros(50));
        }
    }
    /// Starts `job` on the tracer thread. Drops it if the simulation has ended.
    pub(super) fn start_job(&self, job: impl FnOnce() + Send + 'static) {
        self.state().job = Some(Box::new(job));
        while self.wake_tracer() && self.state().job.is_some() {
            std::thread::sleep(Duration::from_micros(50));
        }
        self.state().job = None;
    }
    /// Marks the exits of the threads in `tids` as expected. Call this method before causing the exits.
    pub fn expect_exits(&self, tids: &[i32]) {
        let mut state = self.state();
        for tid in tids {
            state.dead.remove(tid);
            state.expected.insert(*tid);
        }
    }
    /// Waits for thread `last` to exit and returns its wait status, or `None` on timeout. Afterwards, the exits of the
    /// threads in `tids` are no longer marked as expected.
    pub fn await_exit(&self, tids: &[i32], last: i32) -> Option<i32> {
        let mut state = self.state();
        let start = Instant::now();
        while !state.dead.contains_key(&last) && !state.all_dead && start.elapsed() < EXIT_TIMEOUT {
            state = self.wait(state, Duration::from_millis(100));
        }
        let status = state.dead.remove(&last);
        for tid in tids {
            state.dead.remove(tid);
            state.expected.remove(tid);
        }
        status
    }
    fn wait<'a>(&self, state: MutexGuard<'a, State>, time: Duration) -> MutexGuard<'a, State> {
        self.changed.wait_timeout(state, time).unwrap_or_else(|poisoned| poisoned.into_inner()).0
    }

    // Methods for the tracer.

    pub(super) fn tracer_is_this_thread(&self) {
        // SAFETY: `pthread_self` has no preconditions.
        self.tracer.store(unsafe { libc::pthread_self() } as u64, SeqCst);
    }
    pub(super) fn run_job(&self) {
        let job = self.state().job.take();
        if let Some(job) = job {
            job();
        }
    }
    pub(super) fn thread_created(&self, parent: i32, child: i32) {
        self.state().new_threads.push_back((parent, child));
    }
    /// Records that a thread has stopped. The thread stays stopped until the main loop calls `release`.
    pub(super) fn hold(&self, tid: i32) {
        self.state().held.insert(tid);
    }
    pub(super) fn take_held(&self, tid: i32) -> bool {
        self.state().held.remove(&tid)
    }
    /// Calls `resume` for each stopped thread that the main loop has released.
    pub(super) fn resume_released(&self, resume: impl Fn(i32)) {
        let mut state = self.state();
        let ready: Vec<i32> = state.to_release.intersection(&state.held).copied().collect();
        for tid in ready {
            state.held.remove(&tid);
            state.to_release.remove(&tid);
            resume(tid);
            self.changed.notify_all();
        }
    }
    pub(super) fn exited(&self, tid: i32, status: i32) {
        let mut state = self.state();
        state.held.remove(&tid);
        state.to_release.remove(&tid);
        if state.expected.remove(&tid) {
            state.dead.insert(tid, status);
        } else {
            state.notices.push_back(Notice::Exited(tid, status));
        }
        self.changed.notify_all();
    }
    pub(super) fn report(&self, notice: Notice) {
        self.state().notices.push_back(notice);
    }
    /// Returns whether any notices are pending. If so, also wakes the main loop.
    pub(super) fn announce(&self) -> bool {
        let has_notices = !self.state().notices.is_empty();
        if has_notices {
            self.wake_main();
        }
        has_notices
    }
    pub(super) fn all_dead(&self) {
        self.state().all_dead = true;
        self.changed.notify_all();
        self.wake_main();
    }
    pub fn are_all_dead(&self) -> bool {
        self.state().all_dead
    }
}

/// A guard that installs an empty handler for the wake signal. Dropping the guard restores the previous handler.
pub struct WakingSignal {
    channel: Arc<Channel>,
    old: libc::sigaction,
}

impl WakingSignal {
    pub fn install(channel: Arc<Channel>) -> Self {
        extern "C" fn nothing(_: libc::c_int) {}
        // SAFETY: all zeros is a valid `sigaction`, and the empty handler is async-signal-safe.
        unsafe {
            let (mut new, mut old): (libc::sigaction, libc::sigaction) = (std::mem::zeroed(), std::mem::zeroed());
            new.sa_sigaction = nothing as extern "C" fn(libc::c_int) as usize;
            libc::sigaction(WAKE, &new, &mut old);
            WakingSignal { channel, old }
        }
    }
}
impl Drop for WakingSignal {
    fn drop(&mut self) {
        self.channel.state().is_closed = true;
        // SAFETY: `self.old` is the action that `install` obtained from the kernel.
        unsafe {
            // Ignoring the signal first discards any instance that is still pending.
            libc::signal(WAKE, libc::SIG_IGN);
            libc::sigaction(WAKE, &self.old, std::ptr::null_mut());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The tracer may notice the exit of the last program late, when the signal handler has already been removed. If
    /// the tracer then sent a wake signal, the signal would kill the test process.
    #[test]
    fn no_signal_is_sent_after_the_end() {
        let channel = Arc::new(Channel::new());
        drop(WakingSignal::install(channel.clone()));
        channel.all_dead();
        assert!(channel.are_all_dead());
    }
}
