//! TCP connections: the handshake, data transfer, closing and resets.
//!
//! Acknowledgements are not simulated as packets. Instead, a segment counts as acknowledged when it arrives, unless the
//! link back to its sender is cut. The `timers` module handles unacknowledged segments.
pub mod splitting;
mod staggering;
pub mod timers;

use super::World;
use super::address::{Address, is_wildcard, source, target};
use super::dependencies::{Flow, PROBE_PRIORITY, exchanges::Turn};
use super::event_queue::Event;
use super::links::{Link, Message, Packet};
use super::object::Kind;
use super::ports::Protocol;
use super::socket::Socket;
use super::stream::{Stage, Stream};
use crate::engine::clock::{MICROSECOND, SECOND};
use libc::*;

/// The time after which `connect` fails if no node has the address.
const NO_SUCH_HOST: u64 = 3 * SECOND;

#[derive(Default)]
pub struct Connection {
    pub remote_node: usize,
    /// The loopback address to which the program connected, if that is a published port. The program sees this address
    /// in place of the remote one.
    pub dialed: Option<Address>,
    /// Whether this is a command's connection to the harness's endpoint, which is like one within the node.
    pub(super) calls_harness: bool,
    /// Whether no node within reach has the remote address. `remote_node` is then the socket's own node.
    pub(super) has_no_route: bool,
    /// True until the program has been told that this connection attempt succeeded. A repeated `connect` reports the
    /// success by returning 0.
    pub connect_is_open: bool,
    /// The time of the call to `connect`, or `None` if the connection was accepted.
    pub(super) connect_began: Option<u64>,
    /// Whether the connection was reset or has timed out.
    pub is_aborted: bool,
    /// The number of bytes that have been sent but have not yet arrived.
    pub in_flight: usize,
    /// The bytes that have arrived, but cannot be read yet; see `splitting`.
    pub withheld: Vec<u8>,
    pub bytes_sent: u64,
    pub bytes_received: u64,
    /// The arrival time of the last segment that is on its way to this socket.
    pub last_arrival: u64,
    /// The time at which the peer last sent or acknowledged something.
    pub last_heard: u64,
    /// The number of unanswered keepalive probes.
    pub probes: u64,
    /// The time at which the keepalive timer next expires. Timer events for any other time are stale, and are ignored.
    keepalive_due: u64,
    /// Whether the peer's node has discarded its state for the connection. If so, that node answers every segment with
    /// a reset.
    peer_is_gone: bool,
    /// Whether a segment was permanently lost, so that no later segment can be delivered.
    pub(super) has_gap: bool,
    /// The identity of the connection, unless it stays within a network namespace.
    pub(super) flow: Option<Flow>,
    pub(super) turn: Turn,
    pub(super) conversation: super::traffic::Conversation,
    /// The time of a client's first write since it last received something.
    pub(super) call_began: Option<u64>,
    /// Whether a command made that write.
    pub(super) is_of_command: bool,
}

/// A TCP segment. `is_end` marks the end of the stream, in which case `bytes` may be empty.
pub struct Segment {
    pub from: usize,
    pub to: usize,
    pub bytes: Vec<u8>,
    pub is_end: bool,
}

impl World {
    /// Begins to connect `socket`. If `is_forwarded` is true, the caller sees the published ports.
    pub fn connect_tcp(&mut self, socket: usize, to: Address, is_forwarded: bool) -> Result<(), i32> {
        let (node, (ip, port)) = self.socket(socket).map(|socket| (socket.node, socket.local)).ok_or(ENOTSOCK)?;
        let (dialed, now) = ((target(to.0), to.1), self.clock.now());
        let calls_harness = self.leads_to_harness(dialed);
        let published = (is_forwarded && !calls_harness).then(|| self.published_at(node, dialed)).flatten();
        let published = published.or_else(|| self.moved_from(node, dialed));
        let (to, route) = match published {
            Some((other, port)) => ((self.nodes[other].ip, port), Ok(self.route_to_published(node, other, port))),
            None if self.is_supervisor(dialed) => (dialed, Ok(node)),
            None => (dialed, self.route(node, Protocol::Tcp, dialed)),
        };
        if route == Err(ENETUNREACH) {
            return Err(ENETUNREACH);
        }
        let ip = if is_wildcard(ip) || published.is_some() { source(to.0, self.nodes[node].ip) } else { ip };
        let port = if port == 0 { self.choose_port(node, Protocol::Tcp, to.0) } else { port };
        let remote_node = route.unwrap_or(node);
        self.note_connecting(socket, node, remote_node);
        self.note_call(node, remote_node);
        if route == Ok(node) && !calls_harness {
            self.note_contact(node);
        }
        let stream = self.stream(socket).ok_or(ENOTSOCK)?;
        let is_probe = stream.socket.options.given((SOL_SOCKET, SO_PRIORITY)) == Some(PROBE_PRIORITY);
        let flow = Flow { link: (node, remote_node), port: to.1, client: socket, is_probe };
        (stream.stage, stream.socket.local, stream.remote) = (Stage::Connecting, (ip, port), to);
        stream.tcp = Connection {
            remote_node,
            dialed: published.map(|_| dialed),
            calls_harness,
            has_no_route: route.is_err(),
            flow: (remote_node != node).then_some(flow),
            connect_is_open: true,
            connect_began: Some(now),
            ..Connection::default()
        };
        match route {
            _ if self.is_supervisor(to) => {
                let control = self.add(Kind::Control { client: socket, text: vec![], is_hub: false }, true);
                self.object(control).references = 1;
                let message = Message::new((node, node), Packet::Opened { socket, peer: control });
                self.events.add(now + MICROSECOND, Event::Arrival(message));
            }
            Ok(other) => self.send((node, other), Packet::Open { socket, to }),
            Err(error) => {
                let wait = if error == ETIMEDOUT { self.patience(socket) } else { NO_SUCH_HOST };
                self.events.add(now + wait, Event::ConnectFailure { socket, error });
            }
        }
        Ok(())
    }
    pub fn fail_connect(&mut self, socket: usize, error: i32) {
        if let Some(stream) = self.stream(socket).filter(|stream| stream.stage == Stage::Connecting) {
            (stream.stage, stream.socket.error) = (Stage::Failed, error);
            self.stalls.remove(&socket);
            self.notify(socket);
        }
    }

    /// Handles a connection request from `socket` that has arrived at the destination node of `link`.
    pub(super) fn open(&mut self, link: Link, socket: usize, to: Address) {
        let (back, now) = ((link.1, link.0), self.clock.now());
        let Some(client) = self.stream(socket).filter(|client| client.stage == Stage::Connecting) else { return };
        let (remote, flow, calls_harness) = (client.socket.local, client.tcp.flow, client.tcp.calls_harness);
        let server = calls_harness.then(|| self.harness()).flatten().unwrap_or(link.1);
        let listens = |owner| self.find_stream(owner).is_some_and(|stream| stream.stage == Stage::Listening);
        let listener = match self.ports.owners((self.nodes[server].namespace, Protocol::Tcp, to.1), to.0, listens)[..] {
            [] => None,
            [only] => Some(only),
            ref all => Some(all[self.links.random(link).within((0, all.len() as u64)) as usize]),
        };
        let is_full = listener.and_then(|listener| self.find_stream(listener)).is_some_and(Stream::is_backlog_full);
        if is_full || self.links.blocks_reply(back) {
            return self.stall(Message::new(link, Packet::Open { socket, to }));
        }
        let Some((listener, inherited)) = listener.and_then(|owner| Some((owner, self.socket(owner)?.clone()))) else {
            return self.send(back, Packet::Refused { socket });
        };
        let remote_node = if link.0 == link.1 { inherited.node } else { link.0 };
        let stream = Stream {
            stage: Stage::Connected,
            remote,
            peer: Some(socket),
            tcp: Connection { remote_node, flow, last_heard: now, ..Connection::default() },
            ..Stream::new(Socket { local: to, ..inherited })
        };
        let peer = self.queue_connection(listener, stream);
        self.restart_keepalive(peer);
        self.send(back, Packet::Opened { socket, peer });
    }
    pub(super) fn opened(&mut self, link: Link, socket: usize, peer: usize) {
        let now = self.clock.now();
        match self.stream(socket) {
            Some(client) if client.stage == Stage::Connecting => {
                (client.stage, client.peer, client.tcp.last_heard) = (Stage::Connected, Some(peer), now);
                self.stalls.remove(&socket);
                self.note_connected(socket);
                self.restart_keepalive(socket);
                self.notify(socket);
            }
            _ => self.send_reset((link.1, link.0), peer),
        }
    }

    /// Sends `bytes` to the peer, followed by the end of the stream if `is_end` is true.
    pub(super) fn send_segment(&mut self, object: usize, bytes: Vec<u8>, is_end: bool) {
        let is_local = self.find_stream(object).is_some_and(|stream| self.is_supervisor(stream.remote));
        let Some(stream) = self.stream(object) else { return };
        let (Some(to), link) = (stream.peer, (stream.socket.node, stream.tcp.remote_node)) else { return };
        if is_local {
            return self.control_received(to, &bytes, is_end);
        }
        stream.tcp.in_flight += bytes.len();
        stream.tcp.bytes_sent += bytes.len() as u64;
        self.count_traffic(object, &bytes);
        self.watch_write(object, to, &bytes);
        self.send(link, Packet::Data(Segment { from: object, to, bytes, is_end }));
    }
    pub(super) fn segment_arrived(&mut self, link: Link, Segment { from, to, bytes, is_end }: Segment) {
        let now = self.clock.now();
        let mut is_unknown = !bytes.is_empty();
        if let Some(sender) = self.stream(from) {
            sender.tcp.in_flight = sender.tcp.in_flight.saturating_sub(bytes.len());
            is_unknown |= sender.tcp.peer_is_gone;
        }
        self.acknowledge(link, from, to);
        match self.stream(to).filter(|receiver| !receiver.tcp.is_aborted) {
            Some(receiver) if receiver.tcp.has_gap => {}
            Some(receiver) => {
                receiver.tcp.bytes_received += bytes.len() as u64;
                (receiver.tcp.last_heard, receiver.tcp.probes) = (now, 0);
                if is_end || receiver.is_ended {
                    receiver.end();
                    receiver.received.extend(&bytes);
                } else {
                    self.receive(to, &bytes);
                }
                self.end_call(to, Some(&bytes));
                self.notify(to);
            }
            None if is_unknown => {
                self.stalls.remove(&to);
                self.send_reset((link.1, link.0), from);
            }
            None => {}
        }
    }

    /// Sends a reset to `socket`. A reset is not retransmitted, but the socket's next segment causes another reset.
    fn send_reset(&mut self, link: Link, socket: usize) {
        self.abandon(socket);
        self.send(link, Packet::Reset { socket });
    }
    /// Records that the peer's node has discarded its state for the connection of `socket`.
    fn abandon(&mut self, socket: usize) {
        if let Some(stream) = self.stream(socket) {
            stream.tcp.peer_is_gone = true;
        }
    }
    /// Handles a packet that will never arrive, because its sender or its receiver has lost power.
    pub(super) fn lose(&mut self, packet: &Packet) {
        match *packet {
            Packet::Opened { peer, .. } => self.abandon(peer),
            Packet::Data(Segment { to, .. }) => {
                if let Some(stream) = self.stream(to) {
                    (stream.tcp.peer_is_gone, stream.tcp.has_gap) = (true, true);
                }
            }
            _ => {}
        }
    }
    pub(super) fn reset_arrived(&mut self, socket: usize) {
        let is_half_closed = self.stream(socket).is_some_and(|stream| stream.is_ended && !stream.is_shut);
        self.abort(socket, if is_half_closed { EPIPE } else { ECONNRESET });
    }
    /// Ends a connection with `error`, and discards the data that awaits retransmission.
    fn abort(&mut self, socket: usize, error: i32) {
        if let Some(peer) = self.stalls.remove(&socket).and_then(|stall| stall.peer) {
            self.abandon(peer);
        }
        self.fail_connect(socket, error);
        let is_live = |stream: &&mut Stream| stream.stage == Stage::Connected && !stream.tcp.is_aborted;
        let Some(stream) = self.stream(socket).filter(is_live) else { return };
        (stream.socket.error, stream.tcp.is_aborted, stream.is_shut) = (error, true, true);
        stream.end();
        if let Some(peer) = stream.peer {
            self.abandon(peer);
        }
        self.notify(socket);
    }

    pub(super) fn close_tcp(&mut self, object: usize) {
        self.end_call(object, None);
        self.count_failed_connection(object);
        let Some(stream) = self.find_stream(object) else { return };
        let link = (stream.socket.node, stream.tcp.remote_node);
        let resets = !stream.received.is_empty() || stream.socket.options.linger == (true, 0);
        match stream.peer {
            Some(_) if self.is_supervisor(stream.remote) => self.send_segment(object, vec![], true),
            Some(_) if stream.tcp.is_aborted => {}
            Some(peer) if resets || self.nodes[link.0].is_off => {
                self.stalls.remove(&object);
                self.send_reset(link, peer);
            }
            Some(_) if stream.is_shut => {}
            Some(_) => self.send_segment(object, vec![], true),
            None => drop(self.stalls.remove(&object)),
        }
    }
}
