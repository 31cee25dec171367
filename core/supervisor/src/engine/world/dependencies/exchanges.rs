//! Faults on one exchange between a client and a server.
//!
//! The bytes are never interpreted, so any protocol works, with or without encryption. A write begins a new *message*
//! if its socket has received something since its previous write, or has been silent for `GAP`. The client's messages
//! are requests, and the server's are replies.
//!
//! Most messages are heartbeats and polls. A fault therefore first picks one of the recent *patterns* of messages, all
//! with the same probability, and then waits for a message of that pattern.
use super::sweep::Conversation;
use super::{Flow, Side};
use crate::engine::clock::MILLISECOND;
use crate::engine::collections::{VecMap, VecSet};
use crate::engine::random::Random;
use crate::engine::world::World;
use crate::engine::world::event_queue::Event;
use crate::engine::world::links::{Link, Message, Packet};
use crate::engine::world::tcp::Segment;
use crate::engine::world::tcp::timers::Timer;
use std::collections::BTreeMap;

const GAP: u64 = MILLISECOND;
/// The number of patterns above which the older half is forgotten.
const PATTERNS_MAX: usize = 16_384;

/// What a socket remembers in order to find the beginnings of its messages.
#[derive(Default)]
pub struct Turn {
    /// The time of the socket's last write, and the number of bytes that it had received by then.
    last_write: Option<(u64, u64)>,
    /// The size of the last message that the socket received before one of its writes.
    heard: u64,
    pub(super) conversation: Conversation,
}

/// The features that distinguish one kind of message from another: its route, and the approximate sizes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Pattern {
    link: Link,
    port: u16,
    request: u64,
    reply: Option<u64>,
}

/// Rounds `size` down to its `bits` most significant bits.
pub(super) fn rounded(size: u64, bits: u32) -> u64 {
    let dropped = (u64::BITS - size.leading_zeros()).saturating_sub(bits);
    size >> dropped << dropped
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Action {
    /// Hold the message and everything that follows it, and later deliver all of it.
    Delay,
    /// Hold the message and everything that follows it, and later reset the connection.
    Lose,
    Pause(Side),
}

pub(super) struct Order {
    pub links: VecSet<Link>,
    pub is_reply: bool,
    pub action: Action,
    /// The time from the message to the end of the action. By default, the action ends with the fault.
    pub after: Option<u64>,
    /// Until this time, the fault waits for the pattern that it picked. Afterwards, it takes any message.
    pub selective_until: u64,
}

pub(super) struct Hit {
    pub flow: Flow,
    /// The size of the message's first write.
    pub bytes: usize,
    pub at: u64,
    /// The time at which the action ended.
    pub ended: Option<u64>,
    /// The sockets that send and receive the message.
    sockets: [usize; 2],
    held: Vec<Message>,
}

struct Interception {
    order: Order,
    pattern: Option<Pattern>,
    hit: Option<Hit>,
}

#[derive(Default)]
pub(super) struct Exchanges {
    /// The time at which each pattern last occurred.
    seen: BTreeMap<Pattern, u64>,
    faults: VecMap<String, Interception>,
}

impl Exchanges {
    fn note(&mut self, pattern: Pattern, now: u64) {
        if self.seen.insert(pattern, now).is_none() && self.seen.len() > PATTERNS_MAX {
            let mut times: Vec<u64> = self.seen.values().copied().collect();
            let median = *times.select_nth_unstable(PATTERNS_MAX / 2).1;
            self.seen.retain(|_, time| *time > median);
        }
    }
    fn patterns_since(&self, since: u64) -> impl Iterator<Item = Pattern> + '_ {
        self.seen.iter().filter(move |(_, time)| **time >= since).map(|(pattern, _)| *pattern)
    }
    /// Returns the dependencies that have carried a message since the time `since`.
    pub fn links_since(&self, since: u64) -> VecSet<Link> {
        self.patterns_since(since).map(|pattern| pattern.link).collect()
    }

    /// Starts to wait for a message. Picks first a dependency and then one of its patterns since the time `since`.
    pub fn intercept(&mut self, name: &str, order: Order, since: u64, mut random: Random) {
        let fits = |pattern: &Pattern| order.links.contains(&pattern.link) && pattern.reply.is_some() == order.is_reply;
        let patterns: Vec<Pattern> = self.patterns_since(since).filter(fits).collect();
        let by_link: Vec<&[Pattern]> = patterns.chunk_by(|a, b| a.link == b.link).collect();
        let mut index = |count: usize| random.within((0, count as u64)) as usize;
        let pattern = by_link.get(index(by_link.len())).map(|patterns| patterns[index(patterns.len())]);
        self.faults.insert(name.into(), Interception { order, pattern, hit: None });
    }
    /// Holds back what the first of `sockets` sends to the second, until the fault is removed.
    pub fn hold(&mut self, name: String, action: Action, flow: Flow, sockets: [usize; 2], now: u64) {
        let order = Order { links: VecSet::new(), is_reply: false, action, after: None, selective_until: 0 };
        let hit = Hit { flow, bytes: 0, at: now, ended: None, sockets, held: vec![] };
        self.faults.insert(name, Interception { order, pattern: None, hit: Some(hit) });
    }
    /// Returns whether a fault holds back data of a connection. A second one could then deliver data out of order.
    pub fn holds(&self, flow: Flow) -> bool {
        let holding = self.faults.values().filter(|fault| !matches!(fault.order.action, Action::Pause(_)));
        let mut hits = holding.filter_map(|fault| fault.hit.as_ref());
        hits.any(|hit| hit.flow == flow && hit.ended.is_none())
    }
    pub fn hit(&self, name: &str) -> Option<&Hit> {
        self.faults.get(name)?.hit.as_ref()
    }
}

impl World {
    /// Notes that `from` is about to send `bytes` to `to`, which can trigger a fault.
    pub(in crate::engine::world) fn watch_write(&mut self, from: usize, to: usize, bytes: &[u8]) {
        let now = self.clock.now();
        let Some(flow) = self.flow_of(from).filter(|_| !bytes.is_empty()) else { return };
        if from == flow.client {
            self.begin_call(flow);
        }
        let Some(tcp) = self.stream(from).map(|stream| &mut stream.tcp) else { return };
        let last_write = tcp.turn.last_write.replace((now, tcp.bytes_received));
        let heard = tcp.bytes_received - last_write.map_or(0, |(_, received)| received);
        let is_first = heard > 0 || last_write.is_none_or(|(time, _)| now >= time + GAP);
        if heard > 0 {
            tcp.turn.heard = heard;
        }
        let heard = tcp.turn.heard;
        if is_first {
            self.watch_message(flow, [from, to], bytes.len(), heard);
        }
        self.sweep_write(flow, [from, to], bytes, is_first);
    }

    /// Notes the first write of a message. `heard` is the size of the last message that its sender received.
    fn watch_message(&mut self, flow: Flow, [from, to]: [usize; 2], bytes: usize, heard: u64) {
        let now = self.clock.now();
        let (request, reply) = match from == flow.client {
            true => (bytes as u64, None),
            false => (heard, Some(rounded(bytes as u64, 1))),
        };
        let pattern = Pattern { link: flow.link, port: flow.port, request: rounded(request, 4), reply };
        let exchanges = &mut self.dependencies.exchanges;
        exchanges.note(pattern, now);
        let is_held = exchanges.holds(flow);
        let is_triggered = |fault: &&mut Interception| {
            let Interception { order, pattern: picked, hit } = fault;
            if is_held && !matches!(order.action, Action::Pause(_)) {
                return false;
            }
            let is_picked = now >= order.selective_until || picked.is_none_or(|picked| picked == pattern);
            hit.is_none() && is_picked && order.is_reply == reply.is_some() && order.links.contains(&flow.link)
        };
        let Some(fault) = exchanges.faults.values_mut().find(is_triggered) else { return };
        fault.hit = Some(Hit { flow, bytes, at: now, ended: None, sockets: [from, to], held: vec![] });
        match fault.order.after {
            Some(0) => self.end_due_actions(),
            Some(after) => self.events.add(now + after, Event::Tcp { socket: from, timer: Timer::Exchange }),
            None => {}
        }
    }

    /// Returns the action of the fault that holds back `packet`, and the packets that the fault holds.
    fn holder(&mut self, packet: &Packet) -> Option<(Action, &mut Vec<Message>)> {
        let (Packet::Data(Segment { to, .. }) | Packet::Reset { socket: to }) = *packet else { return None };
        self.dependencies.exchanges.faults.values_mut().find_map(|Interception { order, hit, .. }| {
            let hit = hit.as_mut().filter(|hit| hit.sockets[1] == to && hit.ended.is_none())?;
            (!matches!(order.action, Action::Pause(_))).then_some((order.action, &mut hit.held))
        })
    }
    pub(in crate::engine::world) fn will_be_lost(&mut self, packet: &Packet) -> bool {
        self.holder(packet).is_some_and(|(action, _)| action == Action::Lose)
    }
    /// Returns `message`, unless a fault holds it back.
    pub(in crate::engine::world) fn unless_held(&mut self, message: Message) -> Option<Message> {
        let Some((_, held)) = self.holder(&message.packet) else { return Some(message) };
        held.push(message);
        None
    }

    /// Ends the actions whose time has come.
    pub(in crate::engine::world) fn end_due_actions(&mut self) {
        let now = self.clock.now();
        let is_due = |fault: &Interception| {
            fault.hit.as_ref().zip(fault.order.after).is_some_and(|(hit, after)| hit.at + after <= now)
        };
        let due = self.dependencies.exchanges.faults.iter().filter(|(_, fault)| is_due(fault));
        for name in due.map(|(name, _)| name.clone()).collect::<Vec<_>>() {
            self.end_action(&name);
        }
    }
    fn end_action(&mut self, name: &str) {
        let Some(Interception { order, hit: Some(hit), .. }) = self.dependencies.exchanges.faults.get_mut(name) else {
            return;
        };
        if hit.ended.is_some() {
            return;
        }
        hit.ended = Some(self.clock.now());
        let (held, sockets, (client, server)) = (std::mem::take(&mut hit.held), hit.sockets, hit.flow.link);
        match order.action {
            Action::Delay => self.resend_all(held),
            Action::Lose => self.reset_both(sockets),
            Action::Pause(side) => self.nodes[if side == Side::Client { client } else { server }].paused = true,
        }
    }
    /// Removes a fault, and returns the message that it hit. A pause that is not yet due does not happen.
    pub(super) fn end_interception(&mut self, name: &str) -> Option<Hit> {
        if !matches!(self.dependencies.exchanges.faults.get(name)?.order.action, Action::Pause(_)) {
            self.end_action(name);
        }
        self.dependencies.exchanges.faults.remove(name)?.hit
    }
}
