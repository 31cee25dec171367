//! Retransmission, keepalive and the timeouts of TCP connections, with the default parameters of Linux.
use super::Segment;
use crate::engine::clock::{MILLISECOND, SECOND};
use crate::engine::world::World;
use crate::engine::world::event_queue::Event;
use crate::engine::world::links::{Link, Message, Packet};
use crate::engine::world::stream::Stage;
use libc::*;

/// The first retransmission timeout of a segment. The timeout doubles with each attempt.
pub const RETRY: u64 = 200 * MILLISECOND;
/// The first retransmission timeout of a connection request.
pub const OPEN_RETRY: u64 = SECOND;
pub const RETRY_MAX: u64 = 120 * SECOND;
/// The number of retransmissions after which a connection times out (`tcp_retries2`).
const RETRIES: u64 = 15;
/// The number of retransmissions after which the connection of a closed socket times out (`tcp_orphan_retries`).
const ORPHAN_RETRIES: u64 = 8;

#[derive(Clone, Copy)]
pub enum Timer {
    Retransmission {
        due: u64,
    },
    Keepalive {
        due: u64,
    },
    /// A fault on an exchange has something to do.
    Exchange,
    /// The socket has withheld some bytes for long enough.
    Split,
    /// A relay has something to deliver.
    Relay {
        due: u64,
    },
    /// The time of a fault that was aimed at a request is up.
    Hit {
        key: u64,
    },
}

/// The retransmission state of a socket with unacknowledged segments. The state can outlive the socket.
pub struct Stall {
    pub(super) link: Link,
    /// The socket at the other end of the connection, or `None` during the handshake.
    pub(super) peer: Option<usize>,
    since: u64,
    due: u64,
    pub retry: u64,
    pub retransmissions: u64,
    /// The packets to retransmit, in order. The list is empty while the packets are in flight. It is also empty if the
    /// packets arrived and only the acknowledgement was lost.
    pub waiting: Vec<Message>,
}

/// Returns the total time until a transmission and its retransmissions have all timed out. `retries` is the number of
/// retransmissions.
fn time_for(retries: u64, first: u64) -> u64 {
    (0..=retries).map(|attempt| (first << attempt.min(10)).min(RETRY_MAX)).sum()
}

impl World {
    /// Returns the time for which `socket` retransmits before it gives up.
    pub(in crate::engine::world) fn patience(&self, socket: usize) -> u64 {
        let Some(stream) = self.find_stream(socket) else { return time_for(ORPHAN_RETRIES, RETRY) };
        let options = &stream.socket.options;
        let limit = Some(options.number((IPPROTO_TCP, TCP_USER_TIMEOUT)) * MILLISECOND).filter(|limit| *limit > 0);
        match stream.stage {
            Stage::Connecting => {
                time_for(options.number((IPPROTO_TCP, TCP_SYNCNT)), OPEN_RETRY).min(limit.unwrap_or(u64::MAX))
            }
            _ => limit.unwrap_or_else(|| time_for(RETRIES, RETRY)),
        }
    }

    /// Queues an undelivered packet for retransmission. Only connection requests and TCP data are queued.
    pub(in crate::engine::world) fn stall(&mut self, message: Message) {
        let (socket, peer) = match message.packet {
            Packet::Open { socket, .. } if self.find(socket).is_some() => (socket, None),
            Packet::Data(Segment { from, to, .. }) => (from, Some(to)),
            _ => return,
        };
        if self.nodes[message.link.0].is_off {
            return self.lose(&message.packet);
        }
        self.start_retransmitting(message.link, socket, peer);
        if let Some(stall) = self.stalls.get_mut(&socket) {
            stall.waiting.push(message);
        }
    }
    fn start_retransmitting(&mut self, link: Link, socket: usize, peer: Option<usize>) {
        if !self.stalls.contains_key(&socket) {
            let (since, retry) = (self.clock.now(), if peer.is_some() { RETRY } else { OPEN_RETRY });
            self.stalls.insert(socket, Stall { link, peer, since, due: 0, retry, retransmissions: 0, waiting: vec![] });
            self.schedule_retransmission(socket);
        }
    }
    fn schedule_retransmission(&mut self, socket: usize) {
        let (patience, now) = (self.patience(socket), self.clock.now());
        let Some(stall) = self.stalls.get_mut(&socket) else { return };
        stall.due = (now + stall.retry).min(stall.since + patience);
        self.events.add(stall.due, Event::Tcp { socket, timer: Timer::Retransmission { due: stall.due } });
    }
    /// Brings the next retransmission of `socket` forward to the time `due`.
    pub(super) fn retransmit_by(&mut self, socket: usize, due: u64) {
        let Some(stall) = self.stalls.get_mut(&socket).filter(|stall| due < stall.due) else { return };
        stall.due = due;
        self.events.add(due, Event::Tcp { socket, timer: Timer::Retransmission { due } });
    }
    /// Acknowledges a segment that `socket` sent over `link`. If the reverse link is cut, retransmits instead.
    pub(super) fn acknowledge(&mut self, link: Link, socket: usize, peer: usize) {
        if self.links.is_cut((link.1, link.0)) {
            return self.start_retransmitting(link, socket, Some(peer));
        }
        if self.stalls.get(&socket).is_some_and(|stall| stall.waiting.is_empty()) {
            self.stalls.remove(&socket);
        }
        let now = self.clock.now();
        if let Some(stream) = self.stream(socket) {
            (stream.tcp.last_heard, stream.tcp.probes) = (now, 0);
        }
    }
    /// Sends an empty segment to the peer's node. Returns whether an acknowledgement or a reset comes back.
    fn probe(&mut self, link: Link, socket: usize, peer: usize) -> bool {
        let back = (link.1, link.0);
        self.count_cut_probe(socket);
        let is_unreachable = self.is_unreachable_for(link, Some(socket)) || self.is_silenced(socket);
        if is_unreachable || !self.links.carries_probe(link) || !self.links.carries_probe(back) {
            return false;
        }
        self.acknowledge(link, socket, peer);
        if self.stream(socket).is_some_and(|stream| stream.tcp.peer_is_gone) {
            self.send_reset(back, socket);
        }
        true
    }

    pub fn fire_tcp_timer(&mut self, socket: usize, timer: Timer) {
        match timer {
            Timer::Retransmission { due } => self.retransmit(socket, due),
            Timer::Keepalive { due } => self.keep_alive(socket, due),
            Timer::Exchange => self.end_due_actions(),
            Timer::Split => self.end_split(socket),
            Timer::Relay { due } => self.relay_is_due(socket, due),
            Timer::Hit { key } => self.hit_is_due(key),
        }
    }
    fn retransmit(&mut self, socket: usize, due: u64) {
        let patience = self.patience(socket);
        let Some(stall) = self.stalls.get_mut(&socket).filter(|stall| stall.due == due) else { return };
        if due >= stall.since + patience {
            return self.abort(socket, ETIMEDOUT);
        }
        (stall.retry, stall.retransmissions) = ((2 * stall.retry).min(RETRY_MAX), stall.retransmissions + 1);
        let (link, peer, waiting) = (stall.link, stall.peer, std::mem::take(&mut stall.waiting));
        self.schedule_retransmission(socket);
        if let Some(peer) = peer.filter(|_| waiting.is_empty()) {
            self.probe(link, socket, peer);
        }
        self.resend_all(waiting);
    }

    /// Restarts the keepalive timer of a connection, if `SO_KEEPALIVE` is set.
    pub fn restart_keepalive(&mut self, socket: usize) {
        let Some(options) = self.socket(socket).filter(|it| it.is_tcp()).map(|it| &it.options) else { return };
        if options.is_on((SOL_SOCKET, SO_KEEPALIVE)) {
            let idle = options.number((IPPROTO_TCP, TCP_KEEPIDLE)) * SECOND;
            self.schedule_keepalive(socket, self.clock.now() + idle);
        }
    }
    fn schedule_keepalive(&mut self, socket: usize, due: u64) {
        if let Some(stream) = self.stream(socket).filter(|stream| stream.stage == Stage::Connected) {
            stream.tcp.keepalive_due = due;
            self.events.add(due, Event::Tcp { socket, timer: Timer::Keepalive { due } });
        }
    }
    fn keep_alive(&mut self, socket: usize, due: u64) {
        let is_stalled = self.stalls.contains_key(&socket);
        let Some(stream) = self.stream(socket).filter(|stream| stream.tcp.keepalive_due == due) else { return };
        let (options, tcp) = (&stream.socket.options, &mut stream.tcp);
        let Some(peer) = stream.peer.filter(|_| options.is_on((SOL_SOCKET, SO_KEEPALIVE)) && !tcp.is_aborted) else {
            return;
        };
        let [idle, interval, count, limit_ms] = [TCP_KEEPIDLE, TCP_KEEPINTVL, TCP_KEEPCNT, TCP_USER_TIMEOUT]
            .map(|option| options.number((IPPROTO_TCP, option)));
        let (idle, silence) = (idle * SECOND, due.saturating_sub(tcp.last_heard));
        let has_expired = match limit_ms {
            0 => tcp.probes >= count,
            _ => tcp.probes > 0 && silence >= limit_ms * MILLISECOND,
        };
        let wait = if is_stalled || tcp.in_flight > 0 {
            idle // the retransmission timer is in charge
        } else if silence < idle {
            idle - silence
        } else if has_expired {
            return self.abort(socket, ETIMEDOUT);
        } else {
            tcp.probes += 1;
            let link = (stream.socket.node, tcp.remote_node);
            if self.probe(link, socket, peer) { idle } else { interval * SECOND }
        };
        self.schedule_keepalive(socket, due + wait);
    }

    /// Cuts a node off the network because it has lost power. Packets that await transmission or retransmission are
    /// lost.
    pub fn power_off(&mut self, node: usize) {
        self.nodes[node].is_off = true;
        self.links.outages.push((node, self.clock.now()));
        let stalled = self.stalls.iter().filter(|(_, stall)| stall.link.0 == node).map(|(socket, _)| *socket);
        for socket in stalled.collect::<Vec<_>>() {
            self.abort(socket, ETIMEDOUT);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timeouts_are_those_that_linux_documents() {
        assert_eq!(time_for(RETRIES, RETRY), 924_600 * MILLISECOND);
        assert_eq!(time_for(6, OPEN_RETRY), 127 * SECOND);
    }
}
