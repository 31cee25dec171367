//! The objects that simulated descriptors refer to, and their readiness.
use super::World;
use super::datagram::Datagrams;
use super::epoll::{Epoll, Key};
use super::file_watch::FileWatch;
use super::pipe::{Pipe, PipeEnd};
use super::stream::Stream;
use super::terminal::Terminal;
use crate::engine::clock::{NodeClock, shortcuts::Hint};
use crate::engine::kernel::procfs::Status;
use std::collections::VecDeque;

pub const IN: u32 = libc::EPOLLIN as u32;
pub const OUT: u32 = libc::EPOLLOUT as u32;
pub const ERROR: u32 = libc::EPOLLERR as u32;
pub const HANG_UP: u32 = libc::EPOLLHUP as u32;
pub const PEER_SHUT: u32 = libc::EPOLLRDHUP as u32;

pub const COUNTER_MAX: u64 = u64::MAX - 1;

pub enum Kind {
    Stream(Box<Stream>),
    Datagrams(Box<Datagrams>),
    Pipe(Box<Pipe>),
    PipeEnd(PipeEnd),
    Epoll(Epoll),
    Counter {
        value: u64,
        is_semaphore: bool,
    },
    Timer(Timer),
    /// A signalfd. A real kernel signalfd backs this object, so that each reader dequeues its own signals.
    Signals {
        process: i32,
        mask: u64,
    },
    Files(FileWatch),
    Terminal(Terminal),
    /// A pidfd. `process` is an index in `Engine::processes`.
    Process {
        process: usize,
        kernel: std::os::fd::OwnedFd,
        has_exited: bool,
    },
    /// The supervisor's end of a control connection. `client` is the client's socket, and `text` is the incomplete line
    /// received so far.
    Control {
        client: usize,
        text: Vec<u8>,
        /// Whether the connection carries Maelstrom messages instead of commands.
        is_hub: bool,
    },
}

#[derive(Default, Clone, Copy)]
pub struct Timer {
    /// The time of the next expiration, or 0 if the timer is disarmed.
    pub next: u64,
    pub interval: u64,
    /// The number of times that the timer has been set. Each timer event carries this number, so that events from an
    /// earlier setting can be ignored.
    pub generation: u64,
    pub is_wall_clock: bool,
    /// Whether the timer was set to an absolute time rather than a duration.
    pub is_absolute: bool,
    /// Whether a step of the wall clock cancels the timer (`TFD_TIMER_CANCEL_ON_SET`).
    pub is_cancelled_by_step: bool,
    /// Whether such a step has happened, and no call has reported it yet.
    pub is_cancelled: bool,
}

impl Timer {
    pub fn clock(&self) -> NodeClock {
        NodeClock::of_timer(self.is_wall_clock, self.is_absolute)
    }
}

#[derive(Clone, Copy)]
pub struct Watch {
    pub epoll: usize,
    pub key: Key,
}

pub struct Object {
    pub kind: Kind,
    pub references: u32,
    pub is_nonblocking: bool,
    pub watchers: Vec<Watch>,
    pub waiters: Vec<(i32, u64)>,
    /// The hints that let programs skip calls on this object. The hints are cleared when the object changes.
    pub hints: Vec<Hint>,
}

impl Object {
    pub fn new(kind: Kind, is_nonblocking: bool) -> Self {
        Object { kind, references: 0, is_nonblocking, watchers: vec![], waiters: vec![], hints: vec![] }
    }
}

pub(super) fn when(condition: bool, events: u32) -> u32 {
    if condition { events } else { 0 }
}
/// Adds `EPOLLRDNORM` if `IN` is set, and adds `EPOLLWRNORM` if `OUT` is set. Sockets and pipes report the events of
/// each pair together.
fn with_synonyms(events: u32) -> u32 {
    events | when(events & IN != 0, libc::EPOLLRDNORM as u32) | when(events & OUT != 0, libc::EPOLLWRNORM as u32)
}
/// Returns a copy of the first `count` bytes of `queue`, or of all its bytes if there are fewer.
pub(super) fn front(queue: &VecDeque<u8>, count: usize) -> Vec<u8> {
    let ((first, second), count) = (queue.as_slices(), count.min(queue.len()));
    [&first[..count.min(first.len())], &second[..count.saturating_sub(first.len())]].concat()
}

impl World {
    /// Returns the poll events for which `object` is ready.
    pub fn readiness(&self, object: usize) -> u32 {
        let Some(found) = self.find(object) else { return 0 };
        match &found.kind {
            Kind::Stream(stream) => with_synonyms(self.stream_readiness(stream)),
            Kind::Datagrams(datagrams) => with_synonyms(datagrams.readiness()),
            Kind::PipeEnd(_) => with_synonyms(self.pipe_readiness(object)),
            Kind::Epoll(poll) => when(poll.ready().any(|(key, events)| self.readiness(key.1) & events != 0), IN),
            Kind::Counter { value, .. } => when(*value < COUNTER_MAX, OUT) | when(*value > 0, IN),
            Kind::Timer(timer) => when(timer.is_cancelled || (timer.next != 0 && timer.next <= self.clock.now()), IN),
            Kind::Signals { process, mask } => {
                let status = Status::of(*process);
                let pending = status.signals("SigPnd:") | status.signals("ShdPnd:");
                when(pending & mask != 0, IN)
            }
            Kind::Terminal(terminal) => with_synonyms(terminal.ready),
            Kind::Files(watch) => when(watch.is_ready(), IN),
            Kind::Process { has_exited, .. } => when(*has_exited, IN),
            Kind::Control { .. } | Kind::Pipe(_) => 0,
        }
    }
}
