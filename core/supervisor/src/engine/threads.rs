//! What the supervisor knows of each process and thread.
use super::disk::OpenFile;
use super::kernel::listener::Call;
use super::random::Random;
use super::sysmon::Sysmon;
use std::collections::BTreeMap;
use std::rc::Rc;

const LOOKS_OR_SLEEPS: [i64; 6] = [
    libc::SYS_poll,
    libc::SYS_ppoll,
    libc::SYS_select,
    libc::SYS_pselect6,
    libc::SYS_nanosleep,
    libc::SYS_clock_nanosleep,
];

#[derive(Debug, Clone, Copy, PartialEq)]
pub enum State {
    /// The one that is not parked.
    Running,
    /// Its call is to be looked at, perhaps again.
    Called,
    /// The answer to its call is known.
    Answered(Result<i64, i32>),
    /// Parked until something happens: `Thread::wait` says what.
    Waiting,
    /// Stopped by the tracer: it is new, back from a vfork, or has computed for too long.
    Held,
    /// In the kernel, until the child of its vfork has loaded a program or ended.
    Vfork,
}

/// A place in memory on which threads wait: of one process, or of a file that several share.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum FutexKey {
    Private(usize, u64),
    Shared(u64, u64),
}

/// What ends a wait before its time.
#[derive(Debug, Clone, PartialEq)]
pub enum WaitFor {
    /// One of these objects changes; then the call is looked at again.
    Objects(Vec<usize>),
    /// Nothing but a signal; when it is over, this is the answer.
    Time(i64),
    Futex(FutexKey, u32),
}

pub struct Thread {
    pub tid: i32,
    /// Its number as the programs see it.
    pub inner_id: i32,
    pub process: usize,
    /// The how manieth of its process.
    pub order: usize,
    pub call: Call,
    pub state: State,
    pub wait: WaitFor,
    /// Numbers the waits, so that what belongs to an earlier one is known.
    pub waits: u64,
    /// Of the present call, for as long as it is looked at again.
    pub deadline: Option<u64>,
    /// Whether the deadline is a moment of the node's wall clock.
    pub waits_for_wall_clock: bool,
    pub is_timed_out: bool,
    pub has_waited: bool,
    /// Bytes that the present call has moved so far.
    pub moved: usize,
    /// Zeroed by the kernel when the thread ends, and a futex that others wait for.
    pub clear_on_exit: u64,
    /// How many of its latest calls in a row were sleeps or waits for other threads.
    pub waits_only: u32,
    /// How many of its latest calls in a row, but for sleeps, asked what is ready, and found nothing.
    pub vain_looks: u32,
    /// Whether its last call has made a thread or a process.
    pub made_child: bool,
    /// Its call is the last one once more: the kernel makes no child while there is a signal to handle.
    pub is_repeated: bool,
    /// What `clear_on_exit` will be for the thread that it is about to make.
    pub child_clear_on_exit: u64,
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
            wait: WaitFor::Time(0),
            waits: 0,
            deadline: None,
            waits_for_wall_clock: false,
            is_timed_out: false,
            has_waited: false,
            moved: 0,
            clear_on_exit: 0,
            child_clear_on_exit: 0,
            made_child: false,
            waits_only: 0,
            vain_looks: 0,
            is_repeated: false,
        }
    }
    pub fn called(&mut self, call: Call) {
        const BIRTHS: [i64; 4] = [libc::SYS_clone, libc::SYS_clone3, libc::SYS_fork, libc::SYS_vfork];
        let is_same = (call.number, call.args) == (self.call.number, self.call.args);
        let made_child = std::mem::take(&mut self.made_child);
        self.is_repeated = is_same && self.is_in(&BIRTHS) && !made_child;
        (self.call, self.state) = (call, State::Called);
        self.waits_only = if self.is_in(&[libc::SYS_nanosleep, libc::SYS_futex]) { self.waits_only + 1 } else { 0 };
        if !self.is_in(&LOOKS_OR_SLEEPS) {
            self.vain_looks = 0;
        }
        (self.deadline, self.is_timed_out, self.has_waited, self.moved) = (None, false, false, 0);
        self.waits_for_wall_clock = false;
    }
    pub fn is_in(&self, calls: &[i64]) -> bool {
        calls.contains(&i64::from(self.call.number))
    }
}

/// An open descriptor that is not a file.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Descriptor {
    pub object: usize,
    pub close_on_exec: bool,
}

#[derive(Default, Clone, Copy)]
pub struct AlarmClock {
    pub next: u64,
    pub every: u64,
    /// How often it was set.
    pub setting: u64,
}

pub struct Process {
    pub pid: i32,
    pub inner_id: i32,
    pub parent: usize,
    pub node: usize,
    /// The program it was started as, or descends from, and whether it is that program's first process.
    pub program: String,
    pub is_main: bool,
    pub descriptors: BTreeMap<i32, Descriptor>,
    /// Files that it has written to, by descriptor; none for those that are not on its node's disk.
    pub files: BTreeMap<i32, Option<Rc<OpenFile>>>,
    /// Its page of notes, 0 for none (`clock::shortcuts`).
    pub notes: usize,
    pub random: Random,
    pub threads_made: usize,
    pub is_alive: bool,
    /// By SIGSTOP.
    pub is_stopped: bool,
    /// Its wait status once it has ended, and whether its parent has asked for it.
    pub status: i32,
    pub is_reaped: bool,
    pub processor_s: f64,
    pub alarm: AlarmClock,
    pub sysmon: Sysmon,
}

impl Process {
    pub fn new(pid: i32, inner_id: i32, parent: usize, node: usize, program: &str, random: Random) -> Self {
        Process {
            pid,
            inner_id,
            parent,
            node,
            program: program.into(),
            is_main: false,
            descriptors: BTreeMap::new(),
            files: BTreeMap::new(),
            notes: 0,
            random,
            threads_made: 1,
            is_alive: true,
            is_stopped: false,
            status: 0,
            is_reaped: false,
            processor_s: 0.0,
            alarm: AlarmClock::default(),
            sysmon: Sysmon::default(),
        }
    }
}
