//! The message log, a JSON Lines file of the traffic between nodes. The harness builds reports from this log.
use super::World;
use super::address::Address;
use super::datagram::Datagram;
use super::links::{Link, Message, Packet};
use super::tcp::Segment;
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
    /// `rejected`. Logs nothing and returns 0 if logging is off or the packet's socket is gone.
    pub fn log_message(&mut self, link: Link, packet: &Packet, fate: &str) -> u64 {
        self.log_packet(link, packet, fate, self.links.messages).unwrap_or(0)
    }

    fn log_packet(&mut self, link: Link, packet: &Packet, fate: &str, number: u64) -> Option<u64> {
        self.messages.as_ref()?;
        let leaving = |socket: &usize| self.find_stream(*socket).map(|stream| (stream.socket.local, stream.remote));
        let reaching = |socket| leaving(socket).map(|(local, remote)| (remote, local));
        let (kind, (from, to), bytes, ends) = match packet {
            Packet::Open { socket, .. } => ("open", leaving(socket)?, &[][..], false),
            Packet::Opened { socket, .. } => ("accept", reaching(socket)?, &[][..], false),
            Packet::Refused { socket } => ("refuse", reaching(socket)?, &[][..], true),
            Packet::Data(Segment { from, bytes, is_end, .. }) => ("data", leaving(from)?, &bytes[..], *is_end),
            Packet::Reset { socket } => ("reset", reaching(socket)?, &[][..], true),
            Packet::Datagram(Datagram { from, to, bytes, .. }) => ("datagram", (*from, *to), &bytes[..], false),
            _ => return None,
        };
        // The harness's commands are not traffic between nodes.
        let file = self.messages.as_mut().filter(|_| from != self.control)?;
        let line = json!({
            "number": number,
            "ns": self.clock.now() - START,
            "from": self.nodes[link.0].name,
            "to": self.nodes[link.1].name,
            "source": place(from),
            "target": place(to),
            "kind": kind,
            "fate": fate,
            "end": ends,
            // Encode the bytes as Latin-1, one character each.
            "data": bytes.iter().map(|byte| char::from(*byte)).collect::<String>(),
        });
        // A failure to write the log must not end the run.
        let _ = writeln!(file, "{line}");
        Some(number)
    }

    /// Writes out the buffered lines. A replay kills the supervisor as soon as it has passed the time of interest.
    pub fn flush_message_log(&mut self) {
        if let Some(file) = &mut self.messages {
            let _ = file.flush();
        }
    }

    /// Logs the arrival of a packet, and whether its destination socket still exists.
    ///
    /// A reset or refusal that a fault has forged was never sent. It is logged now, with the fate `forged`.
    pub fn log_arrival(&mut self, message: &Message) {
        if message.number == 0 {
            if let Packet::Reset { socket } | Packet::Refused { socket } = message.packet {
                let link = self.find_stream(socket).map(|stream| (stream.tcp.remote_node, stream.socket.node));
                link.and_then(|link| self.log_packet(link, &message.packet, "forged", 0));
            }
            return;
        }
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
