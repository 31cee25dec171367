//! The queue of future events, ordered by virtual time and then by insertion.
use super::links::Message;
use std::collections::BTreeMap;

pub enum Event {
    /// A blocked thread reaches its deadline. `wait` is the sequence number of the wait, and the event is ignored if
    /// that wait has already ended.
    Timeout {
        tid: i32,
        wait: u64,
    },
    /// A thread that has stalled by chance may run again.
    EndOfStall {
        tid: i32,
    },
    /// A timerfd expires. The event is ignored if the timer has since been reset.
    Timer {
        object: usize,
        generation: u64,
    },
    /// The expiration of a timer that sends a signal. The event is ignored if the timer is not due.
    Alarm {
        process: usize,
        timer: crate::engine::syscalls::processes::timers::TimerId,
    },
    Arrival(Message),
    /// The failure of a connection attempt with `error`. The event is ignored if the attempt has already completed.
    ConnectFailure {
        socket: usize,
        error: i32,
    },
    /// A timer of a TCP connection expires.
    #[allow(dead_code)]
    Tcp {
        socket: usize,
        timer: super::tcp::timers::Timer,
    },
    /// A disk has work to do at this time.
    #[allow(dead_code)]
    Disk,
    /// The first job of a node's virtual CPU ends, unless the CPU has changed since.
    Cpu {
        node: usize,
        due: u64,
    },
    Start(crate::engine::zygote::Program),
    /// A control command arrives from a program.
    Command {
        client: usize,
        line: String,
    },
}

#[derive(Default)]
pub struct EventQueue {
    events: BTreeMap<(u64, u64), Event>,
    added: u64,
}

impl EventQueue {
    pub fn add(&mut self, time: u64, event: Event) {
        self.added += 1;
        self.events.insert((time, self.added), event);
    }
    pub fn next_time(&self) -> Option<u64> {
        self.events.first_key_value().map(|((time, _), _)| *time)
    }
    /// Removes and returns the earliest event if it is due at `now`.
    pub fn due(&mut self, now: u64) -> Option<Event> {
        let first = self.events.first_entry()?;
        (first.key().0 <= now).then(|| first.remove())
    }
}
