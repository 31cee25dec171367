//! Describes a TCP connection on which nothing happens, from both of its ends. The description changes no run.
use super::World;
use super::forwarding::is_at_endpoint;
use super::object::{IN, Kind, OUT};
use super::stream::{Stage, Stream};
use libc::{IPPROTO_TCP, SO_KEEPALIVE, SOL_SOCKET, TCP_KEEPIDLE};
use std::net::Ipv4Addr;

/// The event that would end a wait on a socket.
#[derive(Clone, Copy, PartialEq)]
pub enum Awaited {
    Connection,
    /// The reply to a request that a client wrote at this time.
    Reply(u64),
    /// Any data. No request is outstanding.
    Data,
    /// Room in the send buffer.
    Room,
}

/// What the other end of a connection is doing, which the waiting program cannot know.
#[derive(Clone, Copy, PartialEq)]
pub enum Peer {
    /// The peer no longer has the connection.
    Gone,
    /// Packets are being retransmitted, in either direction.
    Unreachable,
    Paused,
    /// The peer has not read all the data that has arrived.
    NotReading,
    Silent,
}

pub struct Silence {
    pub awaited: Awaited,
    pub peer: Peer,
    /// The node at the other end, or the remote address if no node within reach has it.
    pub peer_node: Result<usize, Ipv4Addr>,
    /// Whether this end opened the connection.
    pub is_caller: bool,
    /// The port on which the connection was accepted.
    pub port: u16,
    /// The time at which the connection last showed a sign of life, or at which its opening began.
    pub last_activity: u64,
    /// The idle time after which the kernel probes the peer, if keepalive is enabled.
    pub keepalive_s: Option<u64>,
}

impl World {
    /// Returns the objects whose changes end a wait on `objects`. An epoll instance stands for those that it watches.
    pub fn watched_through(&self, objects: &[usize]) -> Vec<usize> {
        let watched = |object: &usize| match self.find(*object).map(|found| &found.kind) {
            Some(Kind::Epoll(poll)) => poll.objects(),
            _ => vec![*object],
        };
        objects.iter().flat_map(watched).collect()
    }

    pub fn is_armed_timer(&self, object: usize) -> bool {
        self.find(object).is_some_and(|found| matches!(found.kind, Kind::Timer(timer) if timer.next != 0))
    }

    pub fn has_unaccepted_connections(&self, object: usize) -> bool {
        self.find_stream(object).is_some_and(|stream| !stream.backlog.is_empty())
    }

    /// Describes `socket` if it is a TCP connection on which a program would have to wait.
    pub fn silence(&self, socket: usize) -> Option<Silence> {
        let stream = self.find_stream(socket).filter(|stream| stream.socket.is_tcp() && !is_at_endpoint(stream))?;
        let ready = self.stream_readiness(stream);
        let awaited = match stream.stage {
            Stage::Connecting => Awaited::Connection,
            Stage::Connected if ready & OUT == 0 => Awaited::Room,
            Stage::Connected if ready & IN == 0 => stream.tcp.call_began.map_or(Awaited::Data, Awaited::Reply),
            _ => return None,
        };
        let is_caller = stream.tcp.connect_began.is_some();
        let options = &stream.socket.options;
        let has_keepalive = options.is_on((SOL_SOCKET, SO_KEEPALIVE));
        Some(Silence {
            awaited,
            peer: self.peer_of(socket, stream),
            peer_node: if stream.tcp.has_no_route { Err(stream.remote.0.into()) } else { Ok(stream.tcp.remote_node) },
            is_caller,
            port: if is_caller { stream.remote.1 } else { stream.socket.local.1 },
            last_activity: stream.tcp.last_heard.max(stream.tcp.connect_began.unwrap_or(0)),
            keepalive_s: has_keepalive.then(|| options.number((IPPROTO_TCP, TCP_KEEPIDLE))),
        })
    }

    fn peer_of(&self, socket: usize, stream: &Stream) -> Peer {
        let Some(peer_socket) = stream.peer else { return Peer::Unreachable };
        let Some(peer) = self.find_stream(peer_socket).filter(|peer| !peer.tcp.is_aborted) else { return Peer::Gone };
        if self.stalls.contains_key(&socket) || self.stalls.contains_key(&peer_socket) {
            Peer::Unreachable
        } else if self.nodes[peer.socket.node].paused {
            Peer::Paused
        } else if !peer.received.is_empty() {
            Peer::NotReading
        } else {
            Peer::Silent
        }
    }
}
