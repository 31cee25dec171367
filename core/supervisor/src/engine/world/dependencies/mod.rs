//! Faults on a dependency: the TCP connections that one node, the client, opens to another, the server.
//!
//! A `Link` in this module is a client and a server, whichever way a packet travels.
mod calls;
mod commands;
mod discards;
pub mod exchanges;
mod relays;
mod requests;
mod sweep;

use super::World;
use super::event_queue::Event;
use super::links::{Fate, LOCAL_DELAY, Link, Message, Packet};
use super::stream::Stage;
use super::tcp::Segment;
use super::tcp::timers::{RETRY, RETRY_MAX};
use crate::engine::collections::VecMap;
use crate::engine::random::Random;
use relays::{Relay, Relaying};
use std::collections::{BTreeMap, BTreeSet};

/// The `SO_PRIORITY` of a socket with which the harness only finds out whether a node has started.
pub const PROBE_PRIORITY: i32 = 0x0B1D_FFFF;

/// The identity of a connection between two nodes, which both of its sockets store.
#[derive(Clone, Copy, PartialEq)]
pub struct Flow {
    pub link: Link,
    pub port: u16,
    /// The client's socket.
    pub client: usize,
    /// Whether that socket has `PROBE_PRIORITY`. A fault on the clients must not look like a failed start.
    pub is_probe: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Side {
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
    Delay {
        delay_ns: u64,
        jitter_ns: u64,
    },
    /// Each transmission of a segment is lost with this probability.
    Loss(f64),
    /// No packet arrives, so that no connection opens.
    Cut,
    /// The open connections are reset at once, and new ones are refused.
    Refuse,
    /// Connections open, but carry nothing.
    Stall,
    /// The open connections are reset at once, and a new connection as soon as it is used.
    Reset,
    /// One side forgets the open connections without telling the other. New connections work.
    Vanish(Side),
    Lookups(Lookup),
    Relay(Relaying),
}

struct Fault {
    disruption: Disruption,
    /// The side whose incoming packets are affected, or `None` for both.
    receiver: Option<Side>,
    /// The number of affected packets, connections or lookups of each dependency.
    hits: VecMap<Link, u64>,
    /// The connections that have vanished, by their client's socket.
    vanished: BTreeSet<usize>,
    /// The number of bytes that each socket may still receive before its stream is truncated.
    allowances: BTreeMap<usize, usize>,
    /// The sockets whose incoming data is discarded, each with the time at which a silence ends its stream.
    deadlines: BTreeMap<usize, Option<u64>>,
}

#[derive(Default)]
pub struct Dependencies {
    faults: VecMap<String, Fault>,
    /// The relays that hold something, by their receiving socket.
    relays: BTreeMap<usize, Relay>,
    exchanges: exchanges::Exchanges,
    calls: calls::Calls,
    requests: requests::Requests,
    sweep: sweep::Sweep,
}

impl Fault {
    fn silences(&self, flow: Flow) -> bool {
        matches!(self.disruption, Disruption::Stall | Disruption::Cut) && self.hits.contains_key(&flow.link)
            || self.vanished.contains(&flow.client)
    }
    /// Returns whether the fault affects what one side of a connection receives.
    fn covers(&self, flow: Flow, side: Side) -> bool {
        self.hits.contains_key(&flow.link) && self.receiver.is_none_or(|receiver| receiver == side)
    }
    fn count(&mut self, flow: Flow, hits: u64) {
        self.hits.entry(flow.link).and_modify(|count| *count += hits);
    }
}

impl Flow {
    fn side_of(self, socket: usize) -> Side {
        if socket == self.client { Side::Client } else { Side::Server }
    }
}

/// Returns the time until a segment is transmitted without being lost, or `None` if that exceeds `RETRY_MAX`.
fn time_lost(probability: f64, random: &mut Random) -> Option<u64> {
    let attempts = (0..).map(|losses| (RETRY << losses) - RETRY);
    attempts.take_while(|time| *time < RETRY_MAX).find(|_| !random.bernoulli(probability))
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
    /// Returns the connection of `socket`, unless it is exempt from disruptions.
    fn exposed_flow(&self, socket: usize) -> Option<Flow> {
        self.flow_of(socket).filter(|flow| !flow.is_probe)
    }
    /// Counts a keepalive probe from `socket` for each cut that drops it. An idle connection sends nothing else.
    pub(super) fn count_cut_probe(&mut self, socket: usize) {
        let Some(flow) = self.exposed_flow(socket) else { return };
        let cuts = self.dependencies.faults.values_mut().filter(|fault| fault.disruption == Disruption::Cut);
        cuts.for_each(|fault| fault.count(flow, 1));
    }
    /// Returns whether a fault drops the packets of the connection of `socket`.
    pub(super) fn is_silenced(&self, socket: usize) -> bool {
        let mut faults = self.dependencies.faults.values();
        faults.any(|fault| self.exposed_flow(socket).is_some_and(|flow| fault.silences(flow)))
    }

    /// Returns the connection of a packet that a fault may disrupt, and the side that receives the packet.
    fn destination(&self, packet: &Packet) -> Option<(Flow, Side)> {
        let (flow, to) = match *packet {
            _ if self.dependencies.faults.is_empty() => return None,
            Packet::Open { socket, .. } => return Some((self.exposed_flow(socket)?, Side::Server)),
            Packet::Opened { socket, .. } | Packet::Refused { socket } | Packet::Reset { socket } => {
                (self.exposed_flow(socket)?, socket)
            }
            Packet::Data(Segment { from, to, .. }) => (self.exposed_flow(from).or(self.exposed_flow(to))?, to),
            _ => return None,
        };
        Some((flow, flow.side_of(to)))
    }

    /// Applies the faults on a packet's connection to the `fate` that the packet has on its link. Returns `None` if
    /// the packet is destroyed together with its connection.
    pub(super) fn disrupt(&mut self, packet: &Packet, mut fate: Fate) -> Option<Fate> {
        let (Some((flow, side)), Fate::Shaped(mut shape)) = (self.destination(packet), fate) else { return Some(fate) };
        let is_handshake = !matches!(packet, Packet::Data(_) | Packet::Reset { .. });
        let mut is_reset = false;
        for fault in self.dependencies.faults.values_mut() {
            if fault.silences(flow) && !is_handshake {
                fate = Fate::Dropped;
            }
            match (fault.disruption, packet) {
                _ if !fault.covers(flow, side) => continue,
                (Disruption::Delay { delay_ns, jitter_ns }, _) => {
                    shape.delay_ns += delay_ns;
                    shape.jitter_ns += jitter_ns;
                }
                (Disruption::Loss(chance), Packet::Data(_)) => match time_lost(chance, self.links.random(flow.link)) {
                    Some(0) => continue,
                    Some(time) => shape.delay_ns += time,
                    None => fate = Fate::Dropped,
                },
                (Disruption::Cut, Packet::Open { .. }) => fate = Fate::Dropped,
                (Disruption::Refuse, Packet::Open { .. }) => fate = Fate::Rejected,
                (Disruption::Stall | Disruption::Cut, _) if !is_handshake => {}
                (Disruption::Reset | Disruption::Refuse, Packet::Data(_)) => is_reset = true,
                _ => continue,
            }
            fault.count(flow, 1);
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

    fn start_disruption(&mut self, name: &str, links: &[Link], disruption: Disruption, receiver: Option<Side>) {
        let hits = links.iter().map(|link| (*link, 0)).collect();
        let mut fault = Fault {
            disruption,
            receiver,
            hits,
            vanished: BTreeSet::new(),
            allowances: BTreeMap::new(),
            deadlines: BTreeMap::new(),
        };
        let flows = self.open_flows();
        for &(flow, server) in &flows {
            let Some(hits) = fault.hits.get_mut(&flow.link) else { continue };
            match disruption {
                Disruption::Reset | Disruption::Refuse => self.reset_both([flow.client, server]),
                Disruption::Vanish(side) => {
                    self.reset_arrived(if side == Side::Client { flow.client } else { server });
                    fault.vanished.insert(flow.client);
                }
                _ => continue,
            }
            *hits += 1;
        }
        self.dependencies.faults.insert(name.into(), fault);
        for (flow, server) in flows {
            self.note_for_discarding(flow.client, false);
            self.note_for_discarding(server, false);
        }
    }
}
