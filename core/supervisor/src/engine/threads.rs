//! The supervisor's state for each process and thread.
use super::arch::abi;
use super::clock::NodeClock;
use super::clock::streaks::{EXTRA_TIME_MAX, Streak};
use super::disk::OpenFile;
use super::kernel::{listener::Call, root::Root};
use super::random::Random;
use super::syscalls::processes::ptrace::Attachment;
use super::syscalls::processes::timers::Timers;
use super::syscalls::{ClosedInUse, Identity, Limits, Refusals};
use super::sysmon::Sysmon;
use std::collections::BTreeMap;
use std::rc::Rc;

const POLLS_OR_SLEEPS: [i64; 6] =
    [abi::SYS_poll, abi::SYS_ppoll, abi::SYS_select, abi::SYS_pselect6, abi::SYS_nanosleep, abi::SYS_clock_nanosleep];
pub const EPOLLS: [i64; 3] = [abi::SYS_epoll_wait, abi::SYS_epoll_pwait, abi::SYS_epoll_pwait2];

#[derive(Debug, Clone, Copy, PartialEq)]
pub enum State {
    /// The thread is executing. At most one thread is in this state.
    Running,
    /// The thread's system call is waiting to be handled or retried.
    Called,
    /// The thread's system call will return this result when the thread is next scheduled.
    Answered(Result<i64, i32>),
    /// The thread is blocked on the condition in `Thread::wait`.
    Waiting,
    /// The tracer has stopped the thread. This happens to a thread that is new, has returned from `vfork`, or was
    /// preempted.
    Held,
    /// The thread is blocked in `vfork` until its child calls `execve` or exits.
    Vfork,
}

/// The identity of a futex. A private futex is identified by process and address, and a shared futex is identified by
/// node, inode and offset.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum FutexKey {
    Private(usize, u64),
    Shared(usize, u64, u64),
}

/// The condition that wakes a blocked thread before its deadline.
#[derive(Debug, Clone, PartialEq)]
pub enum WaitFor {
    /// The thread waits for a change to any of these objects. Its system call is then retried.
    Objects(Vec<usize>),
    /// The thread sleeps until its deadline, and its call then returns this value. Only a signal wakes it earlier.
    Time(i64),
    Futex(FutexKey, u32),
}

pub struct Thread {
    pub tid: i32,
    /// The thread's ID in the simulation's PID namespace.
    pub inner_id: i32,
    pub process: usize,
    /// The thread's number within its process. Threads are numbered in order of creation, starting at 1.
    pub order: usize,
    pub call: Call,
    pub state: State,
    pub has_run: bool,
    pub wait: WaitFor,
    /// The number of times that the thread has blocked. Timeouts and wakeups carry this number, so that stale ones can
    /// be ignored.
    pub waits: u64,
    /// The deadline of the current system call. A retry of the call keeps the same deadline.
    pub deadline: Option<u64>,
    /// The clock that the deadline follows.
    pub deadline_clock: NodeClock,
    pub is_timed_out: bool,
    pub has_waited: bool,
    /// The time at which the current system call first blocked.
    pub blocked_at: u64,
    /// The number of bytes that the current call has transferred.
    pub moved: usize,
    /// The address of the futex that the kernel clears when the thread exits (`CLONE_CHILD_CLEARTID`), or 0.
    pub clear_on_exit: u64,
    /// The number of consecutive calls that were sleeps or futex operations.
    pub consecutive_waits: u32,
    /// The number of consecutive polls that found nothing ready. Sleeping between polls does not reset the count.
    pub empty_polls: u32,
    /// The number of `epoll_wait` calls since the thread last blocked or waited for its node's virtual CPU.
    pub epolls_since_wait: u64,
    /// Whether the previous call created a thread or process.
    pub made_child: bool,
    /// Whether the current call is a restarted `clone` or `fork`. The kernel restarts both calls while a signal is
    /// pending.
    pub is_repeated: bool,
    /// The `clear_on_exit` address for the thread that this thread is creating. Used only during a `clone` call.
    pub child_clear_on_exit: u64,
    /// The descriptor number of the new pidfd. Set only while this thread is in a `clone` call with `CLONE_PIDFD`.
    pub child_pidfd: Option<i32>,
    /// Whether a signal may have arrived since the thread last ran.
    pub is_signalled: bool,
    /// Whether the tracer has injected an `rt_sigsuspend` as the thread's next system call. See `Action::Suspend`.
    pub is_suspending: bool,
    /// The virtual time for which the thread has run.
    pub cpu_ns: u64,
    pub streak: Streak,
    pub attachment: Option<Attachment>,
}

impl Thread {
    pub fn new(tid: i32, inner_id: i32, process: usize, order: usize) -> Self {
        Thread {
            tid,
            inner_id,
            process,
            order,
            call: Call::default(),
            state: State::Held,
            has_run: false,
            wait: WaitFor::Time(0),
            waits: 0,
            deadline: None,
            deadline_clock: NodeClock::Monotonic,
            is_timed_out: false,
            has_waited: false,
            blocked_at: 0,
            moved: 0,
            clear_on_exit: 0,
            child_clear_on_exit: 0,
            child_pidfd: None,
            is_signalled: false,
            is_suspending: false,
            cpu_ns: 0,
            streak: Streak::default(),
            attachment: None,
            made_child: false,
            consecutive_waits: 0,
            empty_polls: 0,
            epolls_since_wait: 0,
            is_repeated: false,
        }
    }
    pub fn called(&mut self, call: Call) {
        const CLONE_CALLS: [i64; 4] = [abi::SYS_clone, abi::SYS_clone3, abi::SYS_fork, abi::SYS_vfork];
        let is_same = (call.number, call.args) == (self.call.number, self.call.args);
        let made_child = std::mem::take(&mut self.made_child);
        self.is_repeated = is_same && self.is_in(&CLONE_CALLS) && !made_child;
        (self.call, self.state) = (call, State::Called);
        self.consecutive_waits =
            if self.is_in(&[abi::SYS_nanosleep, abi::SYS_futex]) { self.consecutive_waits + 1 } else { 0 };
        if !self.is_in(&POLLS_OR_SLEEPS) {
            self.empty_polls = 0;
        }
        if self.is_in(&EPOLLS) {
            self.epolls_since_wait += 1;
        }
        (self.deadline, self.is_timed_out, self.has_waited, self.moved) = (None, false, false, 0);
        (self.deadline_clock, self.is_suspending) = (NodeClock::Monotonic, false);
    }
    pub fn is_in(&self, calls: &[i64]) -> bool {
        calls.contains(&i64::from(self.call.number))
    }
}

/// A descriptor that refers to a simulated object rather than to a regular file.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Descriptor {
    pub object: usize,
    pub close_on_exec: bool,
}

pub struct Process {
    pub pid: i32,
    pub inner_id: i32,
    /// An ID that consists of the process's node and a sequence number on that node. Unlike an index in
    /// `Engine::processes`, this ID does not depend on how many processes the harness has started.
    pub serial: u64,
    /// The simulated user and group IDs, or `None` if the process sees its real IDs.
    pub identity: Option<Identity>,
    /// The identity that a container's process gets if its latest `execve` call succeeds.
    pub next_identity: Option<Identity>,
    /// The resource limits of a container's process.
    pub limits: Option<Limits>,
    /// The root directory of a container's process that has called `chroot`.
    pub root: Option<Rc<Root>>,
    /// Whether this is the init process of a container. It is a copy of the zygote, and never loads a program.
    pub is_init: bool,
    pub parent: usize,
    pub node: usize,
    /// The name of the configured program to which this process belongs. Child processes inherit the name.
    pub program: String,
    /// Whether this is the first process of `program`.
    pub is_main: bool,
    /// Whether the process has loaded a program since it was forked.
    pub has_executed: bool,
    /// Whether the process has inherited a connection that a program accepted.
    pub is_handler: bool,
    /// The longest life of a child that has exited by itself, and was no handler.
    pub longest_job_ns: u64,
    pub descriptors: BTreeMap<i32, Descriptor>,
    pub closed_in_use: Vec<ClosedInUse>,
    /// The files that the process has written to, by descriptor. `None` marks a file that is not on the node's disk.
    pub files: BTreeMap<i32, Option<Rc<OpenFile>>>,
    /// The index of the process's hint page, or 0 if the process has no hint page. Hints let a program skip system
    /// calls; see `clock::shortcuts`.
    pub hints: usize,
    pub random: Random,
    pub threads_made: usize,
    pub is_alive: bool,
    /// Whether the process was stopped by `SIGSTOP`.
    pub is_stopped: bool,
    /// The wait status of the last stop or resumption. It is cleared once the parent has received it.
    pub job_status: Option<i32>,
    /// The wait status, once the process has exited.
    pub status: i32,
    pub is_reaped: bool,
    /// What the node's monotonic clock showed when the process was created.
    pub started_ns: u64,
    /// The time at which one of its threads last had its turn.
    pub last_turn_ns: u64,
    /// The real CPU time, once the process has exited.
    pub cpu_s: f64,
    /// The virtual time for which the process's threads have run.
    pub cpu_ns: u64,
    /// The virtual time that the process may still spend in very slow clock reads; see `clock::streaks`.
    pub extra_read_time: u64,
    pub timers: Timers,
    /// The pidfd objects that refer to the process.
    pub pidfds: Vec<usize>,
    pub sysmon: Sysmon,
    /// The features that the process requested but that the supervisor does not emulate.
    pub refusals: Refusals,
}

impl Process {
    pub fn new(pid: i32, inner_id: i32, parent: usize, node: usize, program: &str, random: Random) -> Self {
        Process {
            pid,
            inner_id,
            serial: 0,
            identity: None,
            next_identity: None,
            limits: None,
            root: None,
            is_init: false,
            parent,
            node,
            program: program.into(),
            is_main: false,
            has_executed: false,
            is_handler: false,
            longest_job_ns: 0,
            descriptors: BTreeMap::new(),
            closed_in_use: vec![],
            files: BTreeMap::new(),
            hints: 0,
            random,
            threads_made: 1,
            is_alive: true,
            is_stopped: false,
            status: 0,
            is_reaped: false,
            started_ns: 0,
            last_turn_ns: 0,
            cpu_s: 0.0,
            cpu_ns: 0,
            extra_read_time: EXTRA_TIME_MAX,
            job_status: None,
            timers: Timers::default(),
            pidfds: vec![],
            sysmon: Sysmon::default(),
            refusals: Refusals::default(),
        }
    }
}
