//! The links between nodes, and the packets in flight.
//!
//! Each direction is a separate link. Random packet loss does not drop a TCP segment. It only delays the segment by the
//! retransmission timeouts. If the link is cut or the receiver has no power, the sender queues the segment for
//! retransmission; see `tcp::timers`.
mod faults;

use super::World;
use super::address::Address;
use super::datagram::Datagram;
use super::event_queue::Event;
use super::maelstrom;
use super::tcp::Segment;
use super::tcp::timers::{OPEN_RETRY, RETRY, RETRY_MAX};
use crate::engine::clock::MILLISECOND;
use crate::engine::collections::VecMap;
use faults::Transit;
pub use faults::{Effect, Fate, Latency, Links, Shape};
use std::ops::Range;

/// The latency of local traffic, in nanoseconds. It applies to a firewall's replies, and to Maelstrom messages that
/// stay within one node.
pub(super) const LOCAL_DELAY: u64 = 20_000;

pub type Link = (usize, usize);

/// A packet in flight on a link.
pub struct Message {
    pub link: Link,
    pub packet: Packet,
    /// The packet's number in the message log, or 0 if the packet is not logged.
    pub number: u64,
    /// The period during which the packet exists only in its sender's memory. If the sender loses power in this period,
    /// the packet is lost.
    buffered: Range<u64>,
}

impl Message {
    pub fn new(link: Link, packet: Packet) -> Self {
        Message { link, packet, number: 0, buffered: 0..0 }
    }
}

pub enum Packet {
    /// A connection request from `socket`.
    Open {
        socket: usize,
        to: Address,
    },
    /// The reply that accepts a connection request. When the reply arrives, the client's `socket` becomes connected to
    /// `peer`.
    Opened {
        socket: usize,
        peer: usize,
    },
    /// The reply that refuses a connection request from `socket`.
    Refused {
        socket: usize,
    },
    Data(Segment),
    /// A reset of the connection of `socket`.
    Reset {
        socket: usize,
    },
    Datagram(Datagram),
    /// An error report: a datagram from `socket` had no receiver.
    Unreachable {
        socket: usize,
    },
    /// The part of a Maelstrom program's standard input that was held back.
    HeldInput,
}

impl Packet {
    fn size(&self) -> usize {
        match self {
            Packet::Data(Segment { bytes, .. }) | Packet::Datagram(Datagram { bytes, .. }) => bytes.len(),
            _ => 0,
        }
    }
    /// Returns the packet's initial retransmission timeout, or 0 if the packet is never retransmitted.
    fn retry(&self) -> u64 {
        match self {
            Packet::Open { .. } => OPEN_RETRY,
            Packet::Datagram(_) | Packet::Unreachable { .. } => 0,
            _ => RETRY,
        }
    }
    /// Returns the socket that retransmits the packet until it is acknowledged.
    fn retransmitter(&self) -> Option<usize> {
        match *self {
            Packet::Open { socket, .. } | Packet::Data(Segment { from: socket, .. }) => Some(socket),
            _ => None,
        }
    }
    fn is_maelstrom(&self) -> bool {
        matches!(self, Packet::Datagram(Datagram { to: (_, maelstrom::PORT), .. }))
    }
}

impl World {
    /// Sends a packet over a link, subject to the link's faults.
    pub fn send(&mut self, link: Link, packet: Packet) {
        if self.nodes[link.0].is_off {
            return;
        }
        self.links.messages += 1;
        self.links.bytes += packet.size() as u64;
        self.links.count_hit(link);
        let fate = self.disrupt(&packet, self.links.fate(link));
        let word = match fate {
            Some(Fate::Shaped(_)) if !self.will_be_lost(&packet) => "sent",
            Some(Fate::Rejected) | None => "rejected",
            Some(_) => "dropped",
        };
        let number = self.log_message(link, &packet, word);
        if let (Some(fate), Some(message)) = (fate, self.unless_held(Message { number, ..Message::new(link, packet) }))
        {
            self.dispatch(message, fate);
        }
    }
    /// Retransmits a packet, which is not logged again.
    pub(super) fn resend(&mut self, message: Message) {
        if let Some(fate) = self.disrupt(&message.packet, self.links.fate(message.link)) {
            self.dispatch(message, fate);
        }
    }
    fn dispatch(&mut self, message: Message, fate: Fate) {
        let stall = message.packet.retransmitter().and_then(|socket| self.stalls.get(&socket));
        if stall.is_some_and(|stall| !stall.waiting.is_empty()) {
            return self.stall(message);
        }
        match (fate, &message.packet) {
            (Fate::Dropped, _) => self.stall(message),
            (Fate::Rejected, _) => self.reject(message),
            (Fate::Shaped(shape), Packet::Datagram(datagram)) => {
                let (link, random) = (message.link, self.links.random(message.link));
                if random.bernoulli(shape.loss) {
                    return;
                }
                let (is_duplicated, overtakes) = (random.bernoulli(shape.duplicate), random.bernoulli(shape.reorder));
                if is_duplicated {
                    let copy = Message::new(link, Packet::Datagram(datagram.clone()));
                    self.deliver(&shape, Message { number: message.number, ..copy });
                }
                // A reordered datagram overtakes the others by skipping the added delay.
                let shape = if overtakes { Shape { delay_ns: 0, jitter_ns: 0, ..shape } } else { shape };
                self.deliver(&shape, message);
            }
            (Fate::Shaped(shape), _) => self.deliver(&shape, message),
        }
    }

    fn deliver(&mut self, shape: &Shape, mut message: Message) {
        let (link, packet, now) = (message.link, &message.packet, self.clock.now());
        // As on Linux, a packet on the loopback interface has arrived when the call that sends it returns.
        if link.0 == link.1 && !packet.is_maelstrom() {
            return self.arrive(message);
        }
        let Transit { queued, lost, latency } = self.links.transit(link, packet.size(), shape, packet.retry(), now);
        if lost > 0 && packet.retransmitter().is_some_and(|socket| lost >= self.patience(socket).min(RETRY_MAX)) {
            return self.stall(message);
        }
        let mut time = now + queued + lost + latency;
        match *packet {
            Packet::Data(Segment { to, .. }) | Packet::Reset { socket: to } | Packet::Opened { socket: to, .. } => {
                // TCP delivers in order. The last arrival time is stored at the receiver, so that segments stay in
                // order even after their sender has been killed.
                if let Some(stream) = self.stream(to) {
                    time = time.max(stream.tcp.last_arrival + 1);
                    stream.tcp.last_arrival = time;
                }
            }
            _ if packet.is_maelstrom() && time - now >= maelstrom::SLOW => time = time.next_multiple_of(MILLISECOND),
            _ => {}
        }
        // The reply to a connection request always arrives, because its receiver no longer retransmits the request.
        if !matches!(packet, Packet::Opened { .. } | Packet::Refused { .. }) {
            message.buffered = now..now + queued + lost;
        }
        self.events.add(time, Event::Arrival(message));
    }

    /// Returns an error to the sender immediately, as a firewall does.
    fn reject(&mut self, Message { link: (from, to), packet, .. }: Message) {
        self.lose(&packet);
        let answer = match packet {
            Packet::Open { socket, .. } => Packet::Refused { socket },
            Packet::Data(segment) => Packet::Reset { socket: segment.from },
            Packet::Datagram(datagram) => Packet::Unreachable { socket: datagram.socket },
            _ => return,
        };
        self.events.add(self.clock.now() + LOCAL_DELAY, Event::Arrival(Message::new((to, from), answer)));
    }

    pub fn break_links(&mut self, name: &str, links: &[Link], effect: Effect) {
        self.links.add_fault(name, links, effect);
    }
    /// Removes the fault `name`. Returns the number of messages that the fault affected on each link.
    pub fn mend_links(&mut self, name: &str) -> VecMap<Link, u64> {
        let hits = self.links.remove_fault(name);
        self.stagger_freed_connections();
        hits
    }

    /// Delivers a packet that has reached the end of its link.
    pub fn arrive(&mut self, message: Message) {
        let link = message.link;
        let destroys = |(node, time): &(usize, u64)| *node == link.0 && message.buffered.contains(time);
        if !message.buffered.is_empty() && self.links.outages.iter().any(destroys) {
            return self.lose(&message.packet);
        }
        if self.is_unreachable_for(link, message.packet.retransmitter()) && link.0 != link.1 {
            self.lose(&message.packet);
            return self.stall(message);
        }
        self.log_arrival(&message);
        let Some(packet) = self.unless_relayed(link, message.packet) else { return };
        match packet {
            Packet::Open { socket, to } => self.open(link, socket, to),
            Packet::Opened { socket, peer } => self.opened(link, socket, peer),
            Packet::Refused { socket } => self.fail_connect(socket, libc::ECONNREFUSED),
            Packet::Data(segment) => self.segment_arrived(link, segment),
            Packet::Reset { socket } => self.reset_arrived(socket),
            Packet::Datagram(datagram) => self.datagram_arrived(link, datagram),
            Packet::Unreachable { socket } => self.unreachable(socket),
            Packet::HeldInput => self.release_input(link.1),
        }
    }
}
