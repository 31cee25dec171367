//! Routing of Maelstrom messages. A message is a JSON line from one program's standard output, and is delivered to
//! another program's standard input.
//!
//! Between nodes, messages travel as datagrams, so they can be lost or reordered. Every output line that is not a
//! message to a node goes to the harness, prefixed with the sender's name. Client names start with `c`. Messages to and
//! from clients have no latency, because such a delay would hide anomalies.
use super::World;
use super::ancillary::IpFields;
use super::control_connection::complete_lines;
use super::datagram::Datagram;
use super::envelope::envelope;
use super::event_queue::Event;
use super::leader_detection::LeaderDetector;
use super::links::{Link, Message, Packet};
use super::pipe::{Pipe, Side};
use super::split_input::Splitter;
use crate::engine::clock::MILLISECOND;
use crate::engine::collections::VecMap;
use crate::engine::random::Random;

/// The port number that marks a datagram as a Maelstrom message. No socket can be bound to this port.
pub const PORT: u16 = 0;

/// If a Maelstrom message has at least this latency, its arrival time is rounded up to a whole millisecond.
///
/// When two neighbors forward the same broadcast, the rounding can make both copies arrive together, so the receiver
/// wakes only once. This halves the cost of a broadcast among many nodes.
pub const SLOW: u64 = 10 * MILLISECOND;

/// The maximum length of an output line. A longer line is not routed. The harness receives its first `SHOWN` bytes.
const LINE_MAX: usize = 16 << 20;
const SHOWN: usize = 2000;

#[derive(Default)]
pub struct Router {
    /// The harness's connection for Maelstrom messages.
    pub hub: Option<usize>,
    /// The number of messages that involve no client.
    pub sent: u64,
    /// The number of messages from one node to another.
    pub direct: u64,
    pub detector: LeaderDetector,
    /// The source of seeds for splitting standard input, if splitting is enabled. See `split_input`.
    pub split_input: Option<Random>,
    /// The `id` of the last message that was addressed to a node.
    last_id: u64,
    programs: VecMap<usize, Stdio>,
}

/// The standard streams of a program that speaks the Maelstrom protocol.
struct Stdio {
    input: usize,
    output: usize,
    /// The pipe object of which `input` is an end.
    input_pipe: usize,
    splitter: Option<Splitter>,
    /// The output since the last newline.
    unfinished: Vec<u8>,
    /// Whether the rest of the current output line is discarded, because the line is too long.
    is_discarding: bool,
    /// Whether the program has written its first line. Until then, the program may not have received its node name, so
    /// messages from other nodes are buffered in `early`.
    has_written: bool,
    early: Vec<u8>,
}

impl World {
    /// Creates the standard input and output of a Maelstrom program that is about to start on `node`.
    pub fn add_maelstrom_stdio(&mut self, node: usize) {
        // The supervisor holds the other side of both pipes.
        let held = Side { open: 1, opened: 1 };
        let (mut input, mut output) = (Pipe::new(None), Pipe::new(None));
        let splitter = self.maelstrom.split_input.as_mut().map(|seeds| Splitter::new(Random::stream(seeds.next(), 0)));
        (input.writers, input.is_line_limited) = (held, splitter.is_none());
        (output.readers, output.output_of) = (held, Some(node));
        let (input_pipe, output_pipe) = (self.add_pipe(input), self.add_pipe(output));
        let input = self.open_pipe(input_pipe, true, false, false);
        let output = self.open_pipe(output_pipe, false, true, false);
        let (unfinished, is_discarding, has_written, early) = Default::default();
        let stdio = Stdio { input, output, input_pipe, splitter, unfinished, is_discarding, has_written, early };
        self.maelstrom.programs.insert(node, stdio);
    }
    /// Returns the standard input and output of the node's Maelstrom program, or `None` if the node has no such
    /// program.
    pub fn maelstrom_stdio(&self, node: usize) -> Option<(usize, usize)> {
        self.maelstrom.programs.get(&node).map(|stdio| (stdio.input, stdio.output))
    }
    pub fn is_maelstrom_output(&self, node: usize, object: usize) -> bool {
        self.maelstrom_stdio(node).is_some_and(|(_, output)| output == object)
    }
    /// Returns the output that the node's program has written since its last newline, or `None` if there is none.
    pub fn unfinished_line(&self, node: usize) -> Option<&[u8]> {
        Some(&self.maelstrom.programs.get(&node)?.unfinished[..]).filter(|text| !text.is_empty())
    }

    /// Appends `bytes` to a program's output, and routes every complete line.
    pub(super) fn handle_output(&mut self, node: usize, mut bytes: &[u8]) {
        let Some(stdio) = self.maelstrom.programs.get_mut(&node) else { return };
        if stdio.is_discarding {
            let Some(end) = bytes.iter().position(|byte| *byte == b'\n') else { return };
            (stdio.is_discarding, bytes) = (false, &bytes[end + 1..]);
        }
        let mut whole = complete_lines(&mut stdio.unfinished, bytes);
        if stdio.unfinished.len() > LINE_MAX {
            stdio.is_discarding = true;
            whole.append(&mut stdio.unfinished);
        }
        if !whole.is_empty() && !std::mem::replace(&mut stdio.has_written, true) {
            let early = std::mem::take(&mut stdio.early);
            self.write_stdin(node, &early);
        }
        for line in whole.split_inclusive(|byte| *byte == b'\n') {
            if line.len() <= LINE_MAX {
                self.post(node, line);
            } else {
                let notice = format!("a line of more than {} MiB, which begins: ", LINE_MAX >> 20);
                self.send_to_harness(node, &[notice.as_bytes(), &line[..SHOWN], b"\n"].concat());
            }
        }
    }

    /// Routes a message that the harness sent on behalf of a client or a service.
    pub(super) fn post_from_harness(&mut self, hub: usize, line: &[u8]) {
        if let Some(node) = self.stream(hub).map(|stream| stream.socket.node) {
            self.post(node, line);
        }
    }

    fn post(&mut self, node: usize, line: &[u8]) {
        let hub = self.maelstrom.hub.and_then(|hub| self.stream(hub)).map(|stream| stream.socket.node);
        let is_harness = hub == Some(node);
        // A node may forward a client's request with the client still named as its source.
        let is_known = |name: &str| name.starts_with('c') || self.nodes.iter().any(|node| node.name == name);
        let Some(message) = envelope(line).filter(|message| is_harness || is_known(message.source)) else {
            return self.send_to_harness(node, line);
        };
        let (from_client, to_client) = (message.source.starts_with('c'), message.dest.starts_with('c'));
        let dest = self.nodes.iter().position(|other| other.name == message.dest);
        let dest = dest.filter(|dest| self.maelstrom.programs.contains_key(dest));
        let Some(other) = dest.or(hub.filter(|_| !is_harness)) else { return };
        self.maelstrom.last_id += u64::from(dest.is_some());
        let numbered = dest.map(|_| message.numbered(self.maelstrom.last_id));
        let line = numbered.as_deref().unwrap_or(line);
        let (from, to) = ((self.nodes[node].ip, PORT), (self.nodes[other].ip, PORT));
        let datagram = Datagram { socket: usize::MAX, from, to, bytes: line.to_vec(), ip: IpFields::default() };
        let packet = Packet::Datagram(datagram);
        self.maelstrom.sent += u64::from(!from_client && !to_client);
        if !is_harness && dest.is_some() {
            self.maelstrom.direct += 1;
            self.maelstrom.detector.sent((node, other), self.maelstrom.programs.len(), self.clock.now());
        }
        if to_client || (from_client && is_harness) {
            let number = self.log_message((node, other), &packet, "sent");
            if number > 0 {
                let mut message = Message::new((node, other), packet);
                message.number = number;
                self.log_arrival(&message);
            }
            self.line_arrived((node, other), line);
        } else {
            self.send((node, other), packet);
        }
    }

    pub(super) fn line_arrived(&mut self, (from, to): Link, line: &[u8]) {
        let is_from_node = self.maelstrom.programs.contains_key(&from);
        if is_from_node {
            self.maelstrom.detector.received(to);
        }
        match self.maelstrom.programs.get_mut(&to) {
            None => self.send_to_harness(from, line),
            Some(stdio) if is_from_node && !stdio.has_written => stdio.early.extend_from_slice(line),
            Some(_) => self.write_stdin(to, line),
        }
    }
    /// Appends `text` to the standard input of the node's program. The text is dropped if the program has exited.
    fn write_stdin(&mut self, node: usize, text: &[u8]) {
        let Some(stdio) = self.maelstrom.programs.get_mut(&node) else { return };
        let (text, delay) = stdio.splitter.as_mut().map_or((text, None), |splitter| splitter.accept(text));
        let pipe = stdio.input_pipe;
        self.write_pipe(pipe, text);
        if let Some(delay) = delay {
            self.events.add(self.clock.now() + delay, Event::Arrival(Message::new((node, node), Packet::HeldInput)));
        }
    }
    /// Delivers the part of a program's standard input that was held back.
    pub(super) fn release_input(&mut self, node: usize) {
        if let Some(Stdio { splitter: Some(splitter), input_pipe, .. }) = self.maelstrom.programs.get_mut(&node) {
            let (pipe, text) = (*input_pipe, splitter.release());
            self.write_pipe(pipe, &text);
        }
    }
    fn send_to_harness(&mut self, node: usize, line: &[u8]) {
        let name = self.nodes[node].name.clone();
        let Some((hub, stream)) = self.maelstrom.hub.and_then(|hub| Some((hub, self.stream(hub)?))) else { return };
        stream.received.extend(name.bytes().chain(*b" ").chain(line.iter().copied()));
        self.notify(hub);
    }
}
