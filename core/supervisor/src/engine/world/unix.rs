//! Connections between Unix sockets. Data reaches the peer immediately, and is never lost.
use super::World;
use super::ancillary::{Ancillary, Credentials};
use super::object::Kind;
use super::socket::Socket;
use super::stream::{Stage, Stream};
use libc::*;

impl World {
    /// Connects two Unix sockets of the same type. `credentials` holds the peer credentials that each socket reports,
    /// in the order `first`, `second`.
    pub fn join_unix(&mut self, first: usize, second: usize, credentials: [Credentials; 2]) {
        for ((end, other), credentials) in [(first, second), (second, first)].into_iter().zip(credentials) {
            let name = self.socket(other).map(|other| other.name.clone()).unwrap_or_default();
            match &mut self.object(end).kind {
                Kind::Stream(stream) => {
                    (stream.stage, stream.peer, stream.remote_name) = (Stage::Connected, Some(other), name);
                    stream.socket.credentials = credentials;
                }
                Kind::Datagrams(datagrams) => {
                    (datagrams.peer, datagrams.socket.credentials) = (Some(other), credentials);
                }
                _ => {}
            }
        }
    }

    /// Connects `client` to a listening socket. Fails with `EAGAIN` if the listener's queue is full.
    pub fn connect_unix(&mut self, client: usize, listener: usize, credentials: Credentials) -> Result<(), i32> {
        let stream = self.stream(listener).filter(|stream| stream.stage == Stage::Listening).ok_or(ECONNREFUSED)?;
        if stream.is_backlog_full() {
            return Err(EAGAIN);
        }
        let Socket { node, kind, credentials: server, .. } = stream.socket;
        let mut socket = Socket { name: stream.socket.name.clone(), ..Socket::new(node, AF_UNIX, kind) };
        let passes = (SOL_SOCKET, SO_PASSCRED);
        socket.options.set(passes, i32::from(stream.socket.options.is_on(passes)))?;
        let accepted = self.queue_connection(listener, Stream::new(socket));
        // A process in another PID namespace has no ID.
        let is_remote = self.socket(client).is_some_and(|client| client.node != node);
        let seen = |[id, user, group]: Credentials| [if is_remote { 0 } else { id }, user, group];
        self.join_unix(client, accepted, [server, credentials].map(seen));
        if let Some(own_node) = self.socket(client).map(|client| client.node) {
            self.note_contact(own_node);
        }
        Ok(())
    }
    /// Adds the server's end of a new connection to the queue of `listener`, and returns that end.
    pub(super) fn queue_connection(&mut self, listener: usize, stream: Stream) -> usize {
        let accepted = self.add(Kind::Stream(Box::new(stream)), false);
        self.object(accepted).references = 1;
        if let Some(listener) = self.stream(listener) {
            listener.backlog.push_back(accepted);
        }
        self.notify(listener);
        accepted
    }

    /// Returns whether a message from `sender` to `receiver` carries the sender's credentials.
    pub fn passes_credentials(&mut self, sender: usize, receiver: usize) -> bool {
        [sender, receiver]
            .into_iter()
            .any(|end| self.socket(end).is_some_and(|socket| socket.options.is_on((SOL_SOCKET, SO_PASSCRED))))
    }

    pub(super) fn write_unix(&mut self, object: usize, bytes: Vec<u8>, ancillary: Ancillary) {
        let peer = self.stream(object).and_then(|stream| stream.peer);
        let receiver = peer.and_then(|peer| Some((peer, self.stream(peer)?)));
        let Some((peer, receiver)) = receiver.filter(|(_, to)| !bytes.is_empty() || to.socket.kind == SOCK_SEQPACKET)
        else {
            return self.drop_passed(ancillary.descriptors);
        };
        let start = receiver.received.len();
        receiver.received.extend(bytes);
        let has_ancillary = !ancillary.descriptors.is_empty() || ancillary.credentials.is_some();
        if has_ancillary || receiver.socket.kind == SOCK_SEQPACKET {
            receiver.records.add(start..receiver.received.len(), ancillary);
        }
        self.notify(peer);
    }

    pub(super) fn shut_down_unix_peer(&mut self, object: usize, reading: bool, writing: bool) {
        let Some(peer) = self.stream(object).and_then(|stream| stream.peer) else { return };
        if let Some(other) = self.stream(peer) {
            other.is_shut |= reading;
            other.is_ended |= writing;
            self.notify(peer);
        }
    }
    pub(super) fn close_unix(&mut self, object: usize) {
        let Some(stream) = self.stream(object) else { return };
        let has_unread = !std::mem::take(&mut stream.received).is_empty();
        if let Some(peer) = stream.peer.filter(|_| has_unread).and_then(|peer| self.socket(peer)) {
            peer.error = ECONNRESET;
        }
        self.shut_down_unix_peer(object, true, true);
    }
}
