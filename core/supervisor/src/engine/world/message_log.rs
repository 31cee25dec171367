//! The message log, a JSON Lines file of the traffic between nodes. The harness builds reports from this log.
use super::address::Address;
use super::datagram::Datagram;
use super::links::{Link, Message, Packet};
use super::tcp::Segment;
use super::World;
use crate::engine::clock::START;
use serde_json::json;
use std::fs::File;
use std::io::{BufWriter, Write};
use std::net::Ipv4Addr;

pub type Messages = BufWriter<File>;

fn place((ip, port): Address) -> String {
    format!("{}:{port}", Ipv4Addr::from(ip))
}

impl World {
    /// Logs the sending of a packet, and returns the packet's number in the log. `fate` is `sent`, `dropped` or
    /// `rejected`. Logs nothing and returns 0 if the packet carries no data or logging is off.
    pub fn log_message(&mut self, link: Link, packet: &Packet, fate: &str) -> u64 {
        let (from, to, bytes, ends) = match packet {
            _ if self.messages.is_none() => return 0,
            Packet::Data(Segment { from, bytes, is_end, .. }) => match self.find_stream(*from) {
                Some(stream) => (stream.socket.local, stream.remote, &bytes[..], *is_end),
                None => return 0,
            },
            Packet::Reset { socket } => match self.find_stream(*socket) {
                Some(stream) => (stream.remote, stream.socket.local, &[][..], true),
                None => return 0,
            },
            Packet::Datagram(Datagram { from, to, bytes, .. }) => (*from, *to, &bytes[..], false),
            _ => return 0,
        };
        let Some(file) = &mut self.messages else { return 0 };
        let number = self.links.messages;
        let line = json!({
            "number": number,
            "ns": self.clock.now() - START,
            "from": self.nodes[link.0].name,
            "to": self.nodes[link.1].name,
            "source": place(from),
            "target": place(to),
            "fate": fate,
            "end": ends,
            // Encode the bytes as Latin-1, one character each.
            "data": bytes.iter().map(|byte| char::from(*byte)).collect::<String>(),
        });
        // A failure to write the log must not end the run.
        let _ = writeln!(file, "{line}");
        number
    }

    /// Logs the arrival of a packet, and whether its destination socket still exists.
    pub fn log_arrival(&mut self, message: &Message) {
        let is_taken = match message.packet {
            Packet::Data(Segment { to, .. }) => self.find(to).is_some(),
            _ => true,
        };
        let Some(file) = &mut self.messages else { return };
        let fate = if is_taken { "arrived" } else { "refused" };
        let line = json!({"number": message.number, "ns": self.clock.now() - START, "fate": fate});
        let _ = writeln!(file, "{line}");
    }
}
