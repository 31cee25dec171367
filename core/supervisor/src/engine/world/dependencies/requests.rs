//! Counts the requests that commands send to other nodes, and those that were served, as evidence of coverage.
use crate::engine::clock::MILLISECOND;
use crate::engine::collections::VecMap;
use crate::engine::world::World;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

const STEP: u64 = 100 * MILLISECOND;

/// The sender's node, and the step of time in which it sent something.
type Period = (usize, u64);

#[derive(Default)]
pub(super) struct Requests {
    /// The numbers of sent and of served requests.
    counts: BTreeMap<Period, (u64, u64)>,
    /// The number of connection attempts that have not succeeded.
    unconnected: BTreeMap<Period, u64>,
    /// The period in which each socket of a command began its connection attempt.
    connecting: BTreeMap<usize, Period>,
    /// The nodes on which a program has listened for TCP connections.
    servers: BTreeSet<usize>,
    /// The nodes whose commands have sent datagrams to other nodes. Such requests are not counted.
    datagram_senders: BTreeSet<usize>,
    /// For each node, how often its commands have turned to a server in a way that is not counted as a request.
    contacts: VecMap<usize, u64>,
}

impl Requests {
    pub fn sent(&mut self, node: usize, at: u64) {
        self.counts.entry((node, at / STEP)).or_default().0 += 1;
    }

    /// Notes the first bytes that have arrived for a request that was sent at `at`. They are empty at the stream's end.
    pub fn answered(&mut self, node: usize, at: u64, reply: &[u8]) {
        self.counts.entry((node, at / STEP)).or_default().1 += u64::from(shows_service(reply));
    }

    /// Returns the node, the start time and the two counts of each step.
    pub fn steps(&self) -> impl Iterator<Item = (usize, u64, u64, u64)> + '_ {
        self.counts.iter().map(|((node, step), (sent, served))| (*node, step * STEP, *sent, *served))
    }
}

/// Returns false for the replies that a server or its proxy gives even if it can do no work.
fn shows_service(reply: &[u8]) -> bool {
    !(reply.is_empty() || is_http_excuse(reply) || is_database_error(reply) || is_tls_alert(reply))
}

/// After the status 100, the client sends its body, and the real answer to that is counted.
fn is_http_excuse(reply: &[u8]) -> bool {
    let status = reply.get(9..12).filter(|_| reply.starts_with(b"HTTP/1."));
    matches!(status, Some([b'5', ..] | b"100" | b"401" | b"403" | b"407" | b"408" | b"429"))
}

fn is_database_error(reply: &[u8]) -> bool {
    match reply {
        [b'-', b'A'..=b'Z', b'A'..=b'Z', .., b'\r', b'\n'] => true, // Redis
        [b'E', 0, 0, _, _, b'S', ..] => true,                       // PostgreSQL
        [low, high, 0, _, 0xff, rest @ ..] => usize::from(u16::from_le_bytes([*low, *high])) == 1 + rest.len(), // MySQL
        _ => false,
    }
}

fn is_tls_alert(reply: &[u8]) -> bool {
    matches!(reply, [21, 3, 0..=4, 0, ..])
}

impl World {
    /// Notes that `socket` tries to connect from `node` to `remote_node`.
    pub(in crate::engine::world) fn note_connecting(&mut self, socket: usize, node: usize, remote_node: usize) {
        let (period, is_command) = ((node, self.clock.now() / STEP), self.dependencies.calls.is_command);
        let requests = &mut self.dependencies.requests;
        requests.connecting.remove(&socket); // the number may have belonged to an attempt that failed
        if is_command && remote_node != node {
            requests.connecting.insert(socket, period);
            *requests.unconnected.entry(period).or_default() += 1;
        }
    }

    pub(in crate::engine::world) fn note_connected(&mut self, socket: usize) {
        let requests = &mut self.dependencies.requests;
        if let Some(period) = requests.connecting.remove(&socket) {
            requests.unconnected.entry(period).and_modify(|count| *count -= 1);
        }
    }

    pub(in crate::engine::world) fn note_datagram(&mut self, node: usize, remote_node: usize) {
        if self.dependencies.calls.is_command && remote_node != node {
            self.dependencies.requests.datagram_senders.insert(node);
        }
        self.note_contact(node);
    }

    /// Notes that a program on `node` sends a datagram, connects within its node, or connects to a Unix socket.
    pub(in crate::engine::world) fn note_contact(&mut self, node: usize) {
        if self.dependencies.calls.is_command {
            *self.dependencies.requests.contacts.entry(node).or_default() += 1;
        }
    }

    /// Notes that a program on `node` listens for TCP connections.
    pub fn note_listening(&mut self, node: usize) {
        if !self.dependencies.calls.is_command {
            self.dependencies.requests.servers.insert(node);
        }
    }

    /// Returns what explains missing requests: failed connections, datagrams, and the nodes that accept requests.
    pub(super) fn describe_reach(&self) -> Value {
        let (now, requests) = (self.clock.now(), &self.dependencies.requests);
        let names = |nodes: &BTreeSet<usize>| nodes.iter().map(|node| json!(self.nodes[*node].name)).collect::<Value>();
        let failed = requests.unconnected.iter().filter(|(_, count)| **count > 0);
        let unconnected = failed.map(|((node, step), count)| json!([self.nodes[*node].name, now - step * STEP, count]));
        let contacts = requests.contacts.iter().map(|(node, count)| json!([self.nodes[*node].name, count]));
        json!({
            "contacts": contacts.collect::<Value>(),
            "unconnected": unconnected.collect::<Value>(),
            "servers": names(&requests.servers),
            "datagram_senders": names(&requests.datagram_senders),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::shows_service;

    #[test]
    fn an_answer_shows_service_unless_a_front_end_could_give_it_alone() {
        for reply in ["HTTP/1.1 200 OK", "HTTP/1.0 404 Not Found", "HTTP/1.1 409", "+PONG", "401"] {
            assert!(shows_service(reply.as_bytes()), "{reply}");
        }
        for reply in ["", "HTTP/1.1 502 Bad Gateway", "HTTP/1.0 401 X", "HTTP/1.1 403 X", "HTTP/1.1 429 X"] {
            assert!(!shows_service(reply.as_bytes()), "{reply}");
        }
    }
}
