//! Applies a behaviour to one request, and ends it.
use super::Behaviour;
use crate::engine::clock::SECOND;
use crate::engine::world::World;
use crate::engine::world::dependencies::Flow;
use crate::engine::world::dependencies::exchanges::Action;
use crate::engine::world::event_queue::Event;
use crate::engine::world::tcp::timers::Timer;
use serde_json::{Value, json};

/// The time within which a thread must wait for something after its request, in order to be stalled.
const STALL_PATIENCE: u64 = SECOND;
/// The time for which a standing order waits for the reply to a request that it has chosen.
const REPLY_PATIENCE: u64 = 10 * SECOND;

/// The decision to disturb a request.
pub struct Choice {
    pub order: String,
    /// The number of the hit within a standing order.
    pub number: Option<u64>,
    pub behaviour: Behaviour,
    pub kind: usize,
    pub flow: Flow,
    /// The callee's socket.
    pub server: usize,
    pub thread: i32,
    pub at: u64,
    /// The number of bytes that the caller had sent on the connection before the chosen write.
    pub offset: u64,
    pub lasts: Option<u64>,
    pub abandoned: Option<u64>,
}

pub struct Hit {
    pub choice: Choice,
    /// The size of the write that was hit.
    bytes: usize,
    began: u64,
    ended: Option<u64>,
    /// Whether the caller closed the connection while its request was held.
    is_abandoned: bool,
}

fn interception(key: u64) -> String {
    format!("hit {key}")
}

impl World {
    fn is_open(&self, socket: usize) -> bool {
        self.find_stream(socket).is_some_and(|stream| !stream.tcp.is_aborted)
    }

    /// Applies a choice, or keeps it until the reply is sent or the thread waits.
    pub(super) fn carry_out(&mut self, choice: Choice, bytes: usize) {
        match choice.behaviour {
            Behaviour::LoseRequest | Behaviour::HoldRequest => self.begin_hit(choice, bytes),
            _ => self.dependencies.sweep.waiting.push(choice),
        }
    }

    /// Forgets the choices that can no longer be applied.
    pub(super) fn forget_stale_choices(&mut self) {
        let mut waiting = std::mem::take(&mut self.dependencies.sweep.waiting);
        waiting.retain(|choice| {
            let patience = match (choice.behaviour, choice.number) {
                (Behaviour::StallThread, _) => STALL_PATIENCE,
                (_, Some(_)) => REPLY_PATIENCE,
                (_, None) => u64::MAX,
            };
            self.is_open(choice.flow.client) && self.clock.now() - choice.at <= patience
        });
        self.dependencies.sweep.waiting = waiting;
    }

    fn take_waiting(&mut self, is_wanted: impl Fn(&Choice) -> bool) -> Option<Choice> {
        self.forget_stale_choices();
        let waiting = &mut self.dependencies.sweep.waiting;
        Some(waiting.remove(waiting.iter().position(is_wanted)?))
    }

    /// Applies the choice that waits for this write of the socket `server`, if any.
    pub(super) fn hit_reply(&mut self, server: usize, bytes: usize) {
        let received = self.find_stream(server).map_or(0, |stream| stream.tcp.bytes_received);
        // A write before the request's arrival answers an earlier request.
        let is_answered =
            |choice: &Choice| choice.behaviour.needs_reply() && choice.server == server && received > choice.offset;
        let choice = self.take_waiting(is_answered);
        if let Some(choice) = choice.filter(|choice| !self.dependencies.exchanges.holds(choice.flow)) {
            self.begin_hit(choice, bytes);
        }
    }

    /// Returns whether any choice waits for a reply or for its thread.
    pub fn has_waiting_choices(&self) -> bool {
        !self.dependencies.sweep.waiting.is_empty()
    }

    /// Returns whether thread `tid`, which is about to wait, must stall instead.
    pub fn stalls_thread(&mut self, tid: i32) -> bool {
        let choice = self.take_waiting(|choice| choice.behaviour == Behaviour::StallThread && choice.thread == tid);
        choice.map(|choice| self.begin_hit(choice, 0)).is_some()
    }

    fn begin_hit(&mut self, choice: Choice, bytes: usize) {
        let (now, key) = (self.clock.now(), self.dependencies.sweep.begun + 1);
        let (flow, forth, back) =
            (choice.flow, [choice.flow.client, choice.server], [choice.server, choice.flow.client]);
        let exchanges = &mut self.dependencies.exchanges;
        match choice.behaviour {
            Behaviour::LoseRequest => exchanges.hold(interception(key), Action::Lose, flow, forth, now),
            Behaviour::LoseReply => exchanges.hold(interception(key), Action::Lose, flow, back, now),
            Behaviour::HoldRequest => exchanges.hold(interception(key), Action::Delay, flow, forth, now),
            Behaviour::HoldReply => exchanges.hold(interception(key), Action::Delay, flow, back, now),
            Behaviour::StallThread => {}
            Behaviour::Halt(..) => {
                // The node stays paused until the harness has acted. One that another fault has paused is left alone.
                let victim = choice.behaviour.victim(flow.link).map(|node| &mut self.nodes[node]);
                let Some(victim) = victim.filter(|node| !node.paused) else { return };
                victim.paused = true;
            }
        }
        if let Some(lasts) = choice.lasts {
            self.events.add(now + lasts, Event::Tcp { socket: flow.client, timer: Timer::Hit { key } });
        }
        let sweep = &mut self.dependencies.sweep;
        sweep.orders.retain(|order| order.standing.is_some() || order.name != choice.order);
        sweep.hits.insert(key, Hit { choice, bytes, began: now, ended: None, is_abandoned: false });
        sweep.begun = key;
        sweep.has_news = true;
    }

    /// Ends a hit whose time is up. A request whose caller has given up is held for longer.
    pub(in crate::engine::world) fn hit_is_due(&mut self, key: u64) {
        let Some(Hit { choice, began, .. }) = self.dependencies.sweep.hits.get(&key) else { return };
        let is_abandoned = choice.behaviour == Behaviour::HoldRequest && !self.is_open(choice.flow.client);
        match choice.abandoned.map(|longest| began + longest).filter(|end| is_abandoned && *end > self.clock.now()) {
            Some(end) => self.events.add(end, Event::Tcp { socket: choice.flow.client, timer: Timer::Hit { key } }),
            None => {
                self.end_hit(key);
                self.dependencies.sweep.has_news = true;
            }
        }
    }

    fn end_hit(&mut self, key: u64) {
        let Some(client) = self.dependencies.sweep.hits.get(&key).map(|hit| hit.choice.flow.client) else { return };
        let (is_open, sweep) = (self.is_open(client), &mut self.dependencies.sweep);
        let Some(hit) = sweep.hits.get_mut(&key).filter(|hit| hit.ended.is_none()) else { return };
        hit.ended = Some(self.clock.now());
        hit.is_abandoned = hit.choice.behaviour == Behaviour::HoldRequest && !is_open;
        if hit.choice.behaviour == Behaviour::HoldRequest && is_open {
            let endured = sweep.endured.entry(sweep.kinds.all[hit.choice.kind].roles.clone()).or_default();
            *endured = (self.clock.now() - hit.began).max(*endured);
        }
        if hit.choice.behaviour == Behaviour::StallThread {
            sweep.resumed.push(hit.choice.thread);
        }
        self.end_interception(&interception(key));
    }

    /// Ends a hit and forgets it. Returns its description, or null if it is unknown.
    pub(super) fn release_hit(&mut self, key: u64) -> Value {
        self.end_hit(key);
        let Some(hit) = self.dependencies.sweep.hits.remove(&key) else { return Value::Null };
        // A node that was halted gets a whole interval in which to recover.
        let order = self.dependencies.sweep.orders.iter_mut().find(|order| order.name == hit.choice.order);
        if let Some(order) = order.filter(|_| hit.choice.behaviour.halts()) {
            order.period.start = self.clock.now() + order.standing.as_ref().map_or(0, |standing| standing.interval);
        }
        self.describe_hit(key, &hit)
    }

    pub(super) fn describe_hit(&self, key: u64, hit: &Hit) -> Value {
        let (choice, kind) = (&hit.choice, &self.dependencies.sweep.kinds.all[hit.choice.kind]);
        json!({
            "key": key,
            "order": choice.order,
            "number": choice.number,
            "behaviour": choice.behaviour.name(),
            "caller": self.nodes[choice.flow.link.0].name,
            "callee": self.nodes[choice.flow.link.1].name,
            "caller_role": kind.roles.0,
            "callee_role": kind.roles.1,
            "request": kind.name,
            "port": choice.flow.port,
            "size": hit.bytes,
            "requested_ns": choice.at,
            "held_ms": hit.ended.map(|end| (end - hit.began) as f64 / 1e6),
            "is_abandoned": hit.is_abandoned,
        })
    }
}
