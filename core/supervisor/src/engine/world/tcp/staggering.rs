//! The arrival of the segments that a fault has held back.
//!
//! Usually, a connection delivers all of them at once, at its next retransmission. A real network may also have kept
//! them in a queue, and deliver them right after the heal, or lose some of them once more. With staggering, an old
//! reply can therefore arrive before, between or after newer requests. Each connection still keeps its own order.
use super::Segment;
use crate::engine::clock::MILLISECOND;
use crate::engine::noise::pause;
use crate::engine::world::World;
use crate::engine::world::links::{Message, Packet};

/// Gaps last for 8 to 256 ms, from a few round trips to a retransmission timeout.
const SHORTEST: u64 = 8 * MILLISECOND;
/// The probability that a connection delivers its segments soon after a heal, instead of at its next retransmission.
const EARLY: f64 = 0.75;

impl World {
    /// Sends the segments that one connection has held back, in their order.
    pub(in crate::engine::world) fn resend_all(&mut self, messages: Vec<Message>) {
        for (earlier, message) in messages.into_iter().enumerate() {
            if let (Packet::Data(Segment { to, .. }), 1..) = (&message.packet, earlier) {
                self.leave_gap(*to, earlier);
            }
            self.resend(message);
        }
    }

    /// May delay the next segment for the socket `to`, which follows `earlier` ones. Gaps become rarer with each
    /// segment, so that a long backlog has only a few, and the oldest segments are the likeliest to arrive alone.
    fn leave_gap(&mut self, to: usize, earlier: usize) {
        let Some(random) = self.noise.staggers.random() else { return };
        if !random.bernoulli(1.0 / earlier as f64) {
            return;
        }
        let (gap, now) = (pause(random, SHORTEST), self.clock.now());
        if let Some(stream) = self.stream(to) {
            stream.tcp.last_arrival = stream.tcp.last_arrival.max(now) + gap;
        }
    }

    /// Lets some of the connections that a heal has freed deliver their segments before their next retransmission.
    pub(in crate::engine::world) fn stagger_freed_connections(&mut self) {
        if self.noise.staggers.random().is_none() {
            return;
        }
        let waiting = self.stalls.iter().filter(|(_, stall)| stall.peer.is_some() && !stall.waiting.is_empty());
        let links: Vec<_> = waiting.map(|(socket, stall)| (*socket, stall.link)).collect();
        for (socket, link) in links {
            if self.links.is_cut(link) || self.is_silenced(socket) || self.is_unreachable_for(link, Some(socket)) {
                continue;
            }
            let Some(random) = self.noise.staggers.random() else { return };
            if random.bernoulli(EARLY) {
                let due = self.clock.now() + pause(random, SHORTEST);
                self.retransmit_by(socket, due);
            }
        }
    }
}
