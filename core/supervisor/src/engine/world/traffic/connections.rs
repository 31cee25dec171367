//! The requests and replies on TCP connections.
//!
//! Each byte is examined once: before it is sent if it may have a price, and otherwise when it is sent. A program is
//! expected to write again what a call has left unsent.
use super::framing::{Framing, Reply, Sending};
use super::{Recipient, Work};
use crate::engine::clock::MILLISECOND;
use crate::engine::world::World;
use crate::engine::world::stream::{Stage, Stream};
use std::cell::RefCell;
use std::rc::Rc;

/// Writes belong to one burst if they follow each other within this time, and nothing arrives in between.
const BURST_GAP: u64 = MILLISECOND;

/// What one end of a TCP connection knows about the requests on it.
#[derive(Default)]
pub struct Conversation {
    /// The state that both ends share from the first request on. Either end may be closed before the other.
    framing: Option<Rc<RefCell<Framing>>>,
    /// The time of the last write, and the number of bytes that had been received by then.
    last_write: Option<(u64, u64)>,
    /// The number of bytes that a client's writes have had so far.
    position: u64,
    /// The number of bytes that have been examined and paid for, but not sent.
    prepaid: usize,
}

fn is_client(stream: &Stream) -> bool {
    stream.tcp.connect_began.is_some()
}

impl World {
    /// Notes that `socket` sends `write`.
    pub(in crate::engine::world) fn count_traffic(&mut self, socket: usize, write: &[u8]) {
        let prepaid = self.prepaid(socket).min(write.len());
        let work = self.examine_stream(socket, &write[prepaid..]);
        self.count_replies(&work);
        let now = self.clock.now();
        if let Some(stream) = self.stream(socket) {
            stream.tcp.conversation.prepaid -= prepaid;
            stream.tcp.conversation.last_write = Some((now, stream.tcp.bytes_received));
        }
    }

    /// Counts a socket that is closed without ever having connected as one request, which it was meant to carry.
    pub(in crate::engine::world) fn count_failed_connection(&mut self, socket: usize) {
        let unconnected = self.find_stream(socket).filter(|stream| stream.stage != Stage::Connected);
        if let Some(flow) = unconnected.and_then(|stream| stream.tcp.flow) {
            self.traffic.counts(flow.link, self.clock.now()).sent += 1;
        }
    }

    /// Returns how many of the next bytes that are written to `object` have been paid for.
    pub fn prepaid(&self, object: usize) -> usize {
        self.find_stream(object).map_or(0, |stream| stream.tcp.conversation.prepaid)
    }

    /// Notes that `length` more bytes have been paid for. Returns false if `object` cannot send them as a stream.
    pub fn prepay(&mut self, object: usize, length: usize) -> bool {
        let Some(stream) = self.stream(object) else { return false };
        let prepaid = &mut stream.tcp.conversation.prepaid;
        *prepaid = if stream.is_shut { 0 } else { *prepaid + length };
        !stream.is_shut
    }

    /// Returns whether a socket belongs to a server, or to a node that fetches its work, as from a queue.
    pub(super) fn carries_work(&self, stream: &Stream) -> bool {
        if !is_client(stream) {
            return stream.tcp.conversation.framing.is_some();
        }
        let calls_another_node = stream.tcp.flow.is_some() && stream.stage == Stage::Connected && !stream.is_shut;
        calls_another_node && !self.is_in_command() && !self.traffic.callees.contains(&stream.socket.node)
    }

    pub(super) fn examine_stream(&mut self, socket: usize, write: &[u8]) -> Work {
        let work = match self.find_stream(socket).filter(|_| !write.is_empty()) {
            Some(stream) if is_client(stream) => self.examine_requests(socket, write),
            Some(server) => self.examine_replies(server, write),
            None => None,
        };
        work.unwrap_or_default()
    }

    fn examine_requests(&mut self, socket: usize, write: &[u8]) -> Option<Work> {
        let (now, is_command, awaits_reply) = (self.clock.now(), self.is_in_command(), self.traffic.follows_replies);
        let Stream { tcp, peer, .. } = self.stream(socket)?;
        // Within a node, only commands such as health checks make requests. The node's own programs share their work.
        if tcp.flow.is_none() && !is_command || tcp.calls_harness {
            return None;
        }
        let (flow, peer) = (tcp.flow, (*peer)?);
        let is_over = |(at, received)| now >= at + BURST_GAP || tcp.bytes_received > received;
        let begins_burst = tcp.conversation.last_write.is_none_or(is_over);
        let sending = Sending { position: tcp.conversation.position, begins_burst, awaits_reply };
        tcp.conversation.position += write.len() as u64;
        let framing = Rc::clone(tcp.conversation.framing.get_or_insert_default());
        let count = framing.borrow_mut().requests(write, sending);
        if let Some(server) = self.stream(peer) {
            server.tcp.conversation.framing = Some(framing);
        }
        if let Some(flow) = flow {
            self.traffic.counts(flow.link, now).sent += count;
            self.traffic.callees.insert(flow.link.1);
        }
        Some(Work { replies: vec![Reply::Answer; count], assumption: Some("worker"), recipient: None })
    }

    fn examine_replies(&self, server: &Stream, write: &[u8]) -> Option<Work> {
        let mut framing = server.tcp.conversation.framing.as_ref()?.borrow_mut();
        let bytes_read = server.tcp.bytes_received.saturating_sub(server.received.len() as u64);
        let replies = framing.replies(write, bytes_read, self.traffic.rejections_of(server.socket.node));
        let recipient = server.tcp.flow.map(|flow| Recipient { link: flow.link, socket: flow.client });
        Some(Work { replies, assumption: framing.assumption(), recipient })
    }
}
