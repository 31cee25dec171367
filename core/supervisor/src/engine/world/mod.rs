//! The simulated kernel objects (sockets, pipes, epoll instances and timers) and the network between nodes.
//!
//! Behind each simulated descriptor is a real kernel descriptor of the same type, which serves only as a placeholder.
//! The kernel therefore handles descriptor numbers, `fstat`, `fork` and close-on-exec without emulation.
pub mod address;
pub mod ancillary;
mod bytes;
mod control_connection;
pub mod datagram;
mod dependencies;
pub mod envelope;
pub mod epoll;
pub mod event_queue;
pub mod file_watch;
pub mod forwarding;
pub mod interfaces;
mod leader_detection;
pub mod links;
pub mod maelstrom;
pub mod message_log;
mod moves;
mod name_server;
mod network_files;
pub mod object;
pub mod options;
pub mod output_log;
pub mod pipe;
pub mod ports;
pub mod silence;
pub mod socket;
mod split_input;
pub mod stream;
pub mod tcp;
pub mod terminal;
mod topology;
pub mod traffic;
mod unix;

use super::clock::Clock;
use super::noise::Noise;
use crate::engine::collections::VecMap;
use address::Address;
use dependencies::Dependencies;
use event_queue::EventQueue;
use links::Links;
use maelstrom::Router;
use object::{Kind, Object, Watch};
use pipe::Fifos;
use ports::Ports;
use std::os::fd::OwnedFd;
use tcp::timers::Stall;
pub use topology::Node;

pub struct World {
    pub clock: Clock,
    pub events: EventQueue,
    pub nodes: Vec<Node>,
    /// Whether a fault may give a node another address. No program may then keep a name for long; see `name_server`.
    pub nodes_may_move: bool,
    pub links: Links,
    pub noise: Noise,
    cuts: tcp::splitting::Cuts,
    dependencies: Dependencies,
    pub traffic: traffic::Traffic,
    pub ports: Ports,
    /// The TCP sockets that are retransmitting, including those that have been closed.
    pub stalls: VecMap<usize, Stall>,
    pub fifos: Fifos,
    /// The simulated descriptors that temporarily point to a real file. Each is restored when its process makes the
    /// next system call.
    ///
    /// Each entry holds the process and the descriptor. If the real file is a pipe, the entry also holds the pipe's
    /// other end.
    pub replaced: Vec<(usize, i32, Option<OwnedFd>)>,
    /// The address on which the supervisor accepts control connections.
    pub control: Address,
    /// The threads that must be woken because they wait on an object that has changed. Each entry holds a thread ID and
    /// the sequence number of that thread's wait.
    pub woken: Vec<(i32, u64)>,
    pub messages: Option<message_log::Messages>,
    pub output: Option<output_log::OutputLog>,
    /// The objects that are inotify instances.
    pub file_watches: Vec<usize>,
    /// The objects that are sides of pseudo-terminals.
    pub terminals: Vec<usize>,
    pub maelstrom: Router,
    objects: Vec<Option<Object>>,
}

impl World {
    pub fn new(clock: Clock, nodes: Vec<Node>, links: Links, control: Address) -> Self {
        World {
            clock,
            events: EventQueue::default(),
            nodes,
            nodes_may_move: false,
            links,
            noise: Noise::default(),
            cuts: Default::default(),
            dependencies: Dependencies::default(),
            traffic: Default::default(),
            ports: Ports::default(),
            stalls: VecMap::new(),
            fifos: Fifos::default(),
            replaced: vec![],
            control,
            woken: vec![],
            messages: None,
            output: None,
            file_watches: vec![],
            terminals: vec![],
            maelstrom: Router::default(),
            objects: vec![],
        }
    }

    /// Creates an object with no references, and returns its index.
    pub fn add(&mut self, kind: Kind, is_nonblocking: bool) -> usize {
        self.objects.push(Some(Object::new(kind, is_nonblocking)));
        self.objects.len() - 1
    }
    pub fn find(&self, object: usize) -> Option<&Object> {
        self.objects.get(object)?.as_ref()
    }
    pub fn find_mut(&mut self, object: usize) -> Option<&mut Object> {
        self.objects.get_mut(object)?.as_mut()
    }
    /// Returns the object at index `object`. Panics if the object has been released, which cannot happen while a
    /// descriptor refers to it.
    pub fn object(&mut self, object: usize) -> &mut Object {
        self.find_mut(object).expect("an object should exist while a descriptor refers to it")
    }

    /// Announces a change of `object` to the threads and epoll instances that wait on it. Also clears the object's
    /// hints, so that programs stop skipping calls on the object.
    pub fn notify(&mut self, object: usize) {
        let ready = self.readiness(object);
        let Some(changed) = self.find_mut(object) else { return };
        let (waiters, watchers) = (std::mem::take(&mut changed.waiters), changed.watchers.clone());
        let hints = std::mem::take(&mut changed.hints);
        hints.into_iter().for_each(|hint| self.clock.forget(hint));
        self.woken.extend(waiters);
        for Watch { epoll, key } in watchers {
            if self.epoll(epoll).is_some_and(|poll| poll.changed(key, ready)) {
                self.notify(epoll);
            }
        }
    }

    /// Drops one reference to `object`, and destroys the object if no references remain.
    pub fn release(&mut self, object: usize) {
        let Some(released) = self.find_mut(object) else { return };
        released.references = released.references.saturating_sub(1);
        if released.references > 0 {
            return;
        }
        let (hints, watchers) = (std::mem::take(&mut released.hints), std::mem::take(&mut released.watchers));
        // On Linux, a call that is blocked on the object keeps waiting after another thread has closed the descriptor.
        // Only `connect` waits on an object that its caller does not hold, namely a listening socket.
        if !matches!(&released.kind, Kind::Stream(stream) if stream.is_backlog_full()) {
            released.waiters.clear();
        }
        for Watch { epoll, key } in watchers {
            if let Some(poll) = self.epoll(epoll) {
                poll.remove(key);
            }
        }
        hints.into_iter().for_each(|hint| self.clock.forget(hint));
        match &self.object(object).kind {
            Kind::Stream(_) => {
                self.close_stream(object);
                self.ports.remove(object);
            }
            Kind::Datagrams(_) => {
                self.close_datagrams(object);
                self.ports.remove(object);
            }
            &Kind::PipeEnd(end) => self.close_pipe_end(object, end),
            Kind::Files(_) => self.file_watches.retain(|watch| *watch != object),
            Kind::Terminal(_) => self.terminals.retain(|terminal| *terminal != object),
            Kind::Epoll(poll) => {
                for watched in poll.objects() {
                    if let Some(watched) = self.find_mut(watched) {
                        watched.watchers.retain(|watch| watch.epoll != object);
                    }
                }
            }
            _ => {}
        }
        self.objects[object] = None;
    }
}
