//! Faults on a dependency: the TCP connections that one node, the client, opens to another, the server.
//!
//! A `Link` in this module is a client and a server, whichever way a packet travels.
mod calls;
mod commands;
pub mod exchanges;
mod requests;
mod sweep;

use super::event_queue::Event;
use super::links::{Fate, Link, Message, Packet, LOCAL_DELAY};
use super::stream::Stage;
use super::tcp::Segment;
use super::World;
use std::collections::{BTreeMap, BTreeSet};

/// The identity of a connection between two nodes, which both of its sockets store.
#[derive(Clone, Copy, PartialEq)]
pub struct Flow {
    pub link: Link,
    pub port: u16,
    /// The client's socket.
    pub client: usize,
}

#[derive(Clone, Copy, PartialEq)]
enum Side {
    Client,
    Server,
}

/// The result of a lookup that a fault disrupts.
#[derive(Clone, Copy, PartialEq)]
pub enum Lookup {
    Failed,
    Unanswered,
}

#[derive(Clone, Copy, PartialEq)]
enum Disruption {
    /// Every packet takes this many nanoseconds longer.
    Delay(u64),
    /// Connections open, but carry nothing.
    Stall,
    /// The open connections are reset at once, and a new connection as soon as it is used.
    Reset,
    /// One side forgets the open connections without telling the other. New connections work.
    Vanish(Side),
    Lookups(Lookup),
}

struct Fault {
    disruption: Disruption,
    /// The number of affected packets, connections or lookups of each dependency.
    hits: BTreeMap<Link, u64>,
    /// The connections that have vanished, by their client's socket.
    vanished: BTreeSet<usize>,
}

#[derive(Default)]
pub struct Dependencies {
    faults: BTreeMap<String, Fault>,
    exchanges: exchanges::Exchanges,
    calls: calls::Calls,
    requests: requests::Requests,
    sweep: sweep::Sweep,
}

impl Fault {
    fn silences(&self, flow: Flow) -> bool {
        self.disruption == Disruption::Stall && self.hits.contains_key(&flow.link)
            || self.vanished.contains(&flow.client)
    }
}

impl Dependencies {
    pub(super) fn disrupts_lookups(&self, link: Link) -> bool {
        let mut faults = self.faults.values();
        faults.any(|fault| matches!(fault.disruption, Disruption::Lookups(_)) && fault.hits.contains_key(&link))
    }
    /// Counts a lookup by `client` of a name that refers to `servers`. Returns its result if a fault disrupts it.
    pub(super) fn look_up(&mut self, client: usize, servers: &[usize]) -> Option<Lookup> {
        self.faults.values_mut().fold(None, |result, fault| {
            let link = servers.iter().map(|server| (client, *server)).find(|link| fault.hits.contains_key(link));
            let (Disruption::Lookups(lookup), Some(link)) = (fault.disruption, link) else { return result };
            *fault.hits.entry(link).or_default() += 1;
            Some(lookup)
        })
    }
}

impl World {
    fn flow_of(&self, socket: usize) -> Option<Flow> {
        self.find_stream(socket)?.tcp.flow
    }
    /// Returns whether a fault drops the packets of the connection of `socket`.
    pub(super) fn is_silenced(&self, socket: usize) -> bool {
        let mut faults = self.dependencies.faults.values();
        faults.any(|fault| self.flow_of(socket).is_some_and(|flow| fault.silences(flow)))
    }

    /// Applies the faults on a packet's connection to the `fate` that the packet has on its link. Returns `None` if
    /// the packet is destroyed together with its connection.
    pub(super) fn disrupt(&mut self, packet: &Packet, mut fate: Fate) -> Option<Fate> {
        let (flow, is_handshake) = match *packet {
            _ if self.dependencies.faults.is_empty() => (None, false),
            Packet::Open { socket, .. } | Packet::Opened { socket, .. } | Packet::Refused { socket } => {
                (self.flow_of(socket), true)
            }
            Packet::Data(Segment { from, to, .. }) => (self.flow_of(from).or(self.flow_of(to)), false),
            Packet::Reset { socket } => (self.flow_of(socket), false),
            _ => (None, false),
        };
        let (Some(flow), Fate::Shaped(mut shape)) = (flow, fate) else { return Some(fate) };
        let mut is_reset = false;
        for fault in self.dependencies.faults.values_mut() {
            if fault.silences(flow) && !is_handshake {
                fate = Fate::Dropped;
            }
            let Some(hits) = fault.hits.get_mut(&flow.link) else { continue };
            match fault.disruption {
                Disruption::Delay(delay_ns) => shape.delay_ns += delay_ns,
                Disruption::Stall if !is_handshake => {}
                Disruption::Reset if matches!(packet, Packet::Data(_)) => is_reset = true,
                _ => continue,
            }
            *hits += 1;
        }
        match (packet, fate) {
            (Packet::Data(segment), _) if is_reset => {
                self.reset_both([segment.from, segment.to]);
                None
            }
            (_, Fate::Shaped(_)) => Some(Fate::Shaped(shape)),
            _ => Some(fate),
        }
    }

    /// Resets both ends of a connection, as a firewall between them does.
    fn reset_both(&mut self, sockets: [usize; 2]) {
        for socket in sockets {
            // Nothing may arrive after the data that was destroyed.
            self.stalls.remove(&socket);
            if let Some(stream) = self.stream(socket) {
                stream.tcp.has_gap = true;
                let reset = Message::new((stream.socket.node, stream.socket.node), Packet::Reset { socket });
                self.events.add(self.clock.now() + LOCAL_DELAY, Event::Arrival(reset));
            }
        }
    }

    /// Returns the connections that are open at both ends, each with its server's socket.
    fn open_flows(&self) -> Vec<(Flow, usize)> {
        let open = |socket| self.find_stream(socket).filter(|it| it.stage == Stage::Connected && !it.tcp.is_aborted);
        let as_client = |socket| {
            let (flow, server) = open(socket).and_then(|stream| stream.tcp.flow.zip(stream.peer))?;
            (flow.client == socket && open(server).is_some()).then_some((flow, server))
        };
        (0..self.objects.len()).filter_map(as_client).collect()
    }

    fn start_disruption(&mut self, name: &str, links: &[Link], disruption: Disruption) {
        let hits = links.iter().map(|link| (*link, 0)).collect();
        let mut fault = Fault { disruption, hits, vanished: BTreeSet::new() };
        for (flow, server) in self.open_flows() {
            let Some(hits) = fault.hits.get_mut(&flow.link) else { continue };
            match disruption {
                Disruption::Reset => self.reset_both([flow.client, server]),
                Disruption::Vanish(side) => {
                    self.reset_arrived(if side == Side::Client { flow.client } else { server });
                    fault.vanished.insert(flow.client);
                }
                _ => continue,
            }
            *hits += 1;
        }
        self.dependencies.faults.insert(name.into(), fault);
    }
}
