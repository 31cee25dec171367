//! Connected sockets: the buffers and readiness that TCP and Unix sockets have in common.
use super::World;
use super::address::{Address, SocketAddress};
use super::ancillary::{Ancillary, Delivery, Records};
use super::object::{ERROR, HANG_UP, IN, Kind, OUT, PEER_SHUT, front, when};
use super::socket::{Socket, charge};
use super::tcp::Connection;
use libc::*;
use std::collections::VecDeque;

#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Stage {
    Fresh,
    Listening,
    Connecting,
    Connected,
    /// The attempt to connect has failed.
    Failed,
}

pub struct Stream {
    pub socket: Socket,
    pub stage: Stage,
    pub remote: Address,
    pub remote_name: Vec<u8>,
    pub peer: Option<usize>,
    pub received: VecDeque<u8>,
    pub records: Records,
    /// Whether no more data will arrive.
    pub is_ended: bool,
    /// Whether no more data can be sent.
    pub is_shut: bool,
    /// Whether a program got this connection from `accept`.
    pub is_accepted: bool,
    /// The connections that await `accept`. The queue holds a reference to each connection.
    pub backlog: VecDeque<usize>,
    pub backlog_max: usize,
    pub tcp: Connection,
}

impl Stream {
    pub fn new(socket: Socket) -> Self {
        Stream {
            socket,
            stage: Stage::Fresh,
            remote: (0, 0),
            remote_name: vec![],
            peer: None,
            received: VecDeque::new(),
            records: Records::default(),
            is_ended: false,
            is_accepted: false,
            is_shut: false,
            backlog: VecDeque::new(),
            backlog_max: 0,
            tcp: Connection::default(),
        }
    }
    /// Returns whether the queue of a listening socket is full. As on Linux, the queue holds one more connection than
    /// the program requested.
    pub fn is_backlog_full(&self) -> bool {
        self.backlog.len() > self.backlog_max
    }
    /// Notes that no more data will arrive. All that has arrived can then be read.
    pub(super) fn end(&mut self) {
        self.received.extend(std::mem::take(&mut self.tcp.withheld));
        self.is_ended = true;
    }
    /// Returns the number that Linux uses for the state of a TCP socket.
    pub fn tcp_state(&self) -> u8 {
        match (self.stage, self.is_shut, self.is_ended) {
            (Stage::Connected, false, false) => 1, // ESTABLISHED
            (Stage::Connecting, ..) => 2,          // SYN_SENT
            (Stage::Connected, true, false) => 5,  // FIN_WAIT2
            (Stage::Connected, false, true) => 8,  // CLOSE_WAIT
            (Stage::Listening, ..) => 10,          // LISTEN
            _ => 7,                                // CLOSE
        }
    }
    pub fn remote_address(&self) -> SocketAddress {
        match self.socket.is_inet() {
            true => SocketAddress::Inet(self.tcp.dialed.unwrap_or(self.remote), self.socket.is_v6()),
            false => SocketAddress::Unix(self.remote_name.clone()),
        }
    }
    /// Returns whether enough data has arrived for a read that needs at least `least` bytes.
    fn has_data(&self, least: usize) -> bool {
        self.records.count() > 0 || self.received.len() >= least.min(self.socket.receive_buffer()).max(1)
    }
    /// Returns whether a read would have to wait.
    pub fn is_empty(&self) -> bool {
        self.stage == Stage::Connected
            && self.received.is_empty()
            && self.records.count() == 0
            && !self.is_ended
            && self.socket.error == 0
    }
}

impl World {
    pub fn stream(&mut self, object: usize) -> Option<&mut Stream> {
        match &mut self.find_mut(object)?.kind {
            Kind::Stream(stream) => Some(stream),
            _ => None,
        }
    }
    pub fn find_stream(&self, object: usize) -> Option<&Stream> {
        match &self.find(object)?.kind {
            Kind::Stream(stream) => Some(stream),
            _ => None,
        }
    }

    /// Returns the number of bytes that `stream` has sent but that its peer has not yet read. Also returns the limit on
    /// that number.
    pub fn unread_and_capacity(&self, stream: &Stream) -> (usize, usize) {
        let (mut unread, mut capacity) = (stream.tcp.in_flight, stream.socket.send_buffer());
        if let Some(peer) = stream.peer.and_then(|peer| self.find_stream(peer)) {
            unread += peer.received.len() + peer.tcp.withheld.len() + peer.records.count() * charge(0);
            capacity += if peer.socket.is_inet() { peer.socket.receive_buffer() } else { 0 };
        }
        (unread, capacity)
    }
    fn is_writable(&self, stream: &Stream) -> bool {
        let (unread, capacity) = self.unread_and_capacity(stream);
        match stream.socket.is_inet() {
            true => stream.is_shut || 3 * unread <= 2 * capacity,
            false => 4 * unread <= capacity,
        }
    }
    pub(super) fn stream_readiness(&self, stream: &Stream) -> u32 {
        let events = match stream.stage {
            Stage::Fresh => OUT | HANG_UP,
            Stage::Listening => when(!stream.backlog.is_empty(), IN),
            Stage::Connecting => 0,
            Stage::Failed => IN | OUT | HANG_UP | PEER_SHUT,
            Stage::Connected => {
                when(stream.has_data(stream.socket.low_water()), IN)
                    | when(stream.is_ended, IN | PEER_SHUT)
                    | when(stream.is_ended && stream.is_shut, HANG_UP)
                    | when(self.is_writable(stream), OUT)
            }
        };
        events | when(stream.socket.error != 0, ERROR)
    }

    /// Receives up to `count_max` bytes. Fails with `EAGAIN` if fewer than `least` bytes are available and more may
    /// arrive.
    pub(super) fn read_stream(
        &mut self,
        object: usize,
        count_max: usize,
        least: usize,
        is_peek: bool,
    ) -> Result<Delivery, i32> {
        let peer = self.find_stream(object).and_then(|stream| stream.peer);
        let blocked = peer.filter(|peer| self.find_stream(*peer).is_some_and(|peer| !self.is_writable(peer)));
        let stream = self.stream(object).ok_or(EINVAL)?;
        match stream.stage {
            Stage::Fresh | Stage::Listening if stream.socket.kind == SOCK_STREAM && !stream.socket.is_inet() => {
                return Err(EINVAL);
            }
            Stage::Fresh | Stage::Listening => return Err(ENOTCONN),
            Stage::Connecting => return Err(EAGAIN),
            Stage::Failed | Stage::Connected => {}
        }
        let keeps_boundaries = stream.socket.kind == SOCK_SEQPACKET;
        // `EPIPE` means that the reset came after the end of the stream, so it concerns only writes.
        if stream.received.is_empty() && stream.socket.error != EPIPE {
            stream.socket.take_error()?;
        }
        let may_grow = !stream.is_ended && stream.stage == Stage::Connected && (count_max > 0 || keeps_boundaries);
        if may_grow && !stream.has_data(least) && stream.received.len() < count_max.max(1) {
            return Err(EAGAIN);
        }
        let available = stream.records.first_end().unwrap_or(stream.received.len());
        let count = count_max.min(available);
        let consumed = if keeps_boundaries { available } else { count };
        let mut delivery = Delivery { cut: consumed - count, ..front(&stream.received, count).into() };
        delivery.from = (!stream.remote_name.is_empty()).then(|| stream.remote_address());
        if is_peek {
            delivery.ancillary = stream.records.peek(consumed).cloned().unwrap_or_default();
            self.hold_passed(&delivery.ancillary.descriptors);
            return Ok(delivery);
        }
        stream.received.drain(..consumed);
        delivery.ancillary = stream.records.take(consumed);
        if let Some(peer) = blocked {
            self.notify(peer);
        }
        Ok(delivery)
    }

    /// Returns how many of `wanted` bytes can be sent without blocking.
    pub(super) fn stream_room(&mut self, object: usize, wanted: usize) -> Result<usize, i32> {
        let (unread, capacity) = self.unread_and_capacity(self.find_stream(object).ok_or(EINVAL)?);
        let stream = self.stream(object).ok_or(EINVAL)?;
        if stream.socket.is_inet() {
            stream.socket.take_error()?;
        }
        match stream.stage {
            Stage::Connecting => Err(EAGAIN),
            Stage::Failed | Stage::Fresh | Stage::Listening if stream.socket.is_inet() => Err(EPIPE),
            Stage::Failed | Stage::Fresh | Stage::Listening => Err(ENOTCONN),
            Stage::Connected if stream.is_shut => Err(EPIPE),
            Stage::Connected if stream.socket.kind == SOCK_SEQPACKET => match () {
                () if wanted + 32 > capacity => Err(EMSGSIZE),
                () if unread >= capacity => Err(EAGAIN),
                () => Ok(wanted),
            },
            Stage::Connected if unread >= capacity && wanted > 0 => Err(EAGAIN),
            Stage::Connected => Ok(wanted.min(capacity.saturating_sub(unread))),
        }
    }
    pub(super) fn write_stream(&mut self, object: usize, bytes: Vec<u8>, ancillary: Ancillary) {
        match self.find_stream(object) {
            Some(stream) if !stream.socket.is_inet() => self.write_unix(object, bytes, ancillary),
            _ if bytes.is_empty() => {}
            _ => self.send_segment(object, bytes, false),
        }
    }

    pub fn shut_down(&mut self, object: usize, reading: bool, writing: bool) -> Result<(), i32> {
        let stream = self.stream(object).ok_or(ENOTSOCK)?;
        match stream.stage {
            Stage::Listening if reading => self.stop_listening(object),
            Stage::Listening => {}
            Stage::Connecting => self.fail_connect(object, ECONNRESET),
            Stage::Fresh | Stage::Failed if stream.socket.is_inet() => return Err(ENOTCONN),
            Stage::Fresh | Stage::Failed => {}
            Stage::Connected if stream.tcp.is_aborted => return Err(ENOTCONN),
            Stage::Connected => {
                let sends_end = writing && !stream.is_shut;
                if reading {
                    stream.end();
                }
                stream.is_shut |= writing;
                if !stream.socket.is_inet() {
                    self.shut_down_unix_peer(object, reading, writing);
                } else if sends_end {
                    self.send_segment(object, vec![], true);
                }
            }
        }
        self.notify(object);
        Ok(())
    }
    /// Resets the connections that a listening socket has not accepted.
    fn stop_listening(&mut self, object: usize) {
        let Some(stream) = self.stream(object) else { return };
        stream.stage = Stage::Fresh;
        for waiting in std::mem::take(&mut stream.backlog) {
            if let Some(socket) = self.socket(waiting) {
                socket.options.linger = (true, 0);
            }
            self.release(waiting);
        }
        self.ports.set_listening(object, false);
        self.notify(object);
    }

    pub(super) fn close_stream(&mut self, object: usize) {
        let Some(stream) = self.stream(object) else { return };
        let passed = stream.records.clear();
        match stream.stage {
            Stage::Listening => self.stop_listening(object),
            _ if stream.socket.is_inet() => self.close_tcp(object),
            _ => self.close_unix(object),
        }
        self.drop_passed(passed);
    }
}
