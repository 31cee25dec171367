//! What a descriptor refers to, and when it is ready.
use super::datagram::Datagrams;
use super::epoll::{Epoll, Key};
use super::file_watch::FileWatch;
use super::stream::Stream;
use super::World;
use crate::engine::clock::shortcuts::Note;
use crate::engine::kernel::procfs::Status;

pub const IN: u32 = libc::EPOLLIN as u32;
pub const OUT: u32 = libc::EPOLLOUT as u32;
pub const ERROR: u32 = libc::EPOLLERR as u32;
pub const HANG_UP: u32 = libc::EPOLLHUP as u32;
pub const PEER_SHUT: u32 = libc::EPOLLRDHUP as u32;

/// The highest value an event descriptor can have.
pub const COUNTER_MAX: u64 = u64::MAX - 1;

pub enum Kind {
    Stream(Box<Stream>),
    Datagrams(Box<Datagrams>),
    Epoll(Epoll),
    Counter {
        value: u64,
        is_semaphore: bool,
    },
    Timer(Timer),
    /// A real signalfd stands behind it, so that each reader takes its own signals.
    Signals {
        process: i32,
        mask: u64,
    },
    Files(FileWatch),
    /// The supervisor's end of a connection: the client's socket, and what came of its next line.
    Control {
        client: usize,
        text: Vec<u8>,
        /// It has asked to take part in what programs say to one another in lines.
        is_hub: bool,
    },
    /// The supervisor's end of the output of a program that talks in lines, and the line that it has begun.
    Ear {
        node: usize,
        text: Vec<u8>,
    },
}

#[derive(Default, Clone, Copy)]
pub struct Timer {
    /// When it fires next, 0 for never.
    pub next: u64,
    pub every: u64,
    /// How often it was set.
    pub setting: u64,
    pub is_wall_clock: bool,
    /// Whether it was set to a moment, and not to a duration.
    pub is_absolute: bool,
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
    /// Where programs read that there is nothing here, until it changes.
    pub notes: Vec<Note>,
    /// How long a blocking call may take, 0 for ever (SO_RCVTIMEO, SO_SNDTIMEO).
    pub receive_timeout: u64,
    pub send_timeout: u64,
}

impl Object {
    pub fn new(kind: Kind, is_nonblocking: bool) -> Self {
        Object {
            kind,
            references: 0,
            is_nonblocking,
            watchers: vec![],
            waiters: vec![],
            notes: vec![],
            receive_timeout: 0,
            send_timeout: 0,
        }
    }
}

impl World {
    /// The events that a poll would see.
    pub fn readiness(&self, object: usize) -> u32 {
        let Some(object) = self.find(object) else { return 0 };
        let when = |condition: bool, events: u32| if condition { events } else { 0 };
        match &object.kind {
            Kind::Stream(stream) => self.stream_readiness(stream),
            Kind::Datagrams(socket) => OUT | when(!socket.received.is_empty(), IN) | when(socket.error != 0, ERROR),
            Kind::Epoll(poll) => when(poll.ready().any(|(key, events)| self.readiness(key.1) & events != 0), IN),
            Kind::Counter { value, .. } => when(*value < COUNTER_MAX, OUT) | when(*value > 0, IN),
            Kind::Timer(timer) => when(timer.next != 0 && timer.next <= self.clock.now(), IN),
            Kind::Signals { process, mask } => {
                let status = Status::of(*process);
                let pending = status.signals("SigPnd:") | status.signals("ShdPnd:");
                when(pending & mask != 0, IN)
            }
            Kind::Files(watch) => when(watch.is_ready(), IN),
            Kind::Control { .. } | Kind::Ear { .. } => OUT,
        }
    }
}
