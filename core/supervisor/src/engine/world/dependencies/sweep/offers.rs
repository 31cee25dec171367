//! Offers each write of a request to the orders, of which at most one takes it.
use super::choice::Group;
use super::eager::EagerChooser;
use super::hits::Choice;
use super::kinds::{Kind, Kinds};
use super::orders::{Order, Standing};
use super::rare::{RareChooser, Turn};
use super::{Behaviour, Request, Sweep, Write, words};
use crate::engine::world::World;

/// How often a rare kind of write arrives late. It does damage only if its data has changed meanwhile, and if no other
/// late request repairs it, which holds for about every second one.
const LATE_WRITES: u64 = 3;

/// An order's wish to disturb a request.
struct Claim {
    behaviour: Behaviour,
    number: Option<u64>,
    lasts: Option<u64>,
}

/// Returns the durations that exceed what a caller is known to endure, or else the shortest. Long holds of callers that
/// never give up would only starve the load.
fn worth_trying(durations: &[u64], endured: u64) -> Vec<u64> {
    let longer: Vec<u64> = durations.iter().copied().filter(|duration| *duration > endured).collect();
    if longer.is_empty() {
        return durations.iter().copied().min().into_iter().collect();
    }
    longer
}

/// Returns how many hits an eager sweep owes a kind: one with each of its two behaviours, and twice that for a rare
/// write (see `LATE_WRITES`). The opening of a connection gets one, because it may be the start of a catch-up.
fn eager_hits(kinds: &Kinds, kind: &Kind, group: Group) -> u64 {
    match (kind.changes_data, kinds.is_rare_or_outnumbered(kind)) {
        _ if kinds.is_accident(kind) => 0,
        (true, true) => 4,
        (false, true) if group == Group::Opening => 1,
        (true, false) | (false, true) => 2,
        (false, false) => 0,
    }
}

impl Order {
    fn selects(&self, write: &Write, request: &Request, kind_name: &str) -> bool {
        let is_named = self.request.as_ref().is_none_or(|name| *name == request.full_name || name == kind_name);
        if !is_named || !self.links.contains(&write.flow.link) {
            return false;
        }
        let Some(wanted) = &self.containing else { return write.is_first };
        let seam = [&request.tail, &write.bytes[..write.bytes.len().min(wanted.len() - 1)]].concat();
        [write.bytes, &seam, &request.text].iter().any(|bytes| words::find(bytes, wanted).is_some())
    }

    /// Returns the behaviours that would affect no spared node. Commands are never stalled or halted.
    fn possible(&self, write: &Write) -> Vec<Behaviour> {
        let link = write.flow.link;
        let is_exposed = |node: usize| self.exposed.contains(&node) && !(node == link.0 && write.is_of_command);
        self.behaviours.keys().copied().filter(|behaviour| behaviour.victim(link).is_none_or(is_exposed)).collect()
    }
}

impl Standing {
    /// Returns which of the `possible` behaviours to apply to a request of the kind `index`, if any.
    /// `is_patient` tells whether its caller has been seen to wait for a held request.
    fn choose(
        &mut self,
        kinds: &Kinds,
        index: usize,
        possible: &[Behaviour],
        group: Group,
        is_patient: bool,
        now: u64,
    ) -> Option<Behaviour> {
        let kind = &kinds.all[index];
        let identity = (kind.roles.clone(), kind.name.clone());
        let departure = self.departure.take_if(|departure| departure.kind == identity);
        let departs = departure.is_some();
        if let Some(departure) = departure {
            self.tried = departure.tried;
            self.rare = Some(RareChooser::new(self.interval));
        }
        let earlier = self.tried.get(&identity);
        // The first request of a kind cannot have been answered yet.
        let hits_at_once = self.rare.is_some() || self.eager.is_some();
        let expects_reply = kind.is_answered || (hits_at_once && kind.seen == 1 && earlier.is_none());
        let with_tries = |behaviour: &Behaviour| {
            let earlier = earlier.and_then(|tries| tries.get(behaviour));
            let can_happen = expects_reply || earlier.is_some() || !behaviour.needs_reply();
            can_happen.then(|| (*behaviour, kind.tries[behaviour].saturating_add(*earlier.unwrap_or(&0))))
        };
        let pairs: Vec<_> = possible.iter().filter_map(with_tries).collect();
        let Some(rare) = &mut self.rare else {
            let owed = |eager: &mut EagerChooser| eager.choose(index, eager_hits(kinds, kind, group), &pairs, now);
            if let Some(behaviour) = self.eager.as_mut().and_then(owed) {
                return Some(behaviour);
            }
            // A name that contains a random word occurs only once.
            let recurs = kind.seen > 1 || earlier.is_some();
            return if recurs { self.chooser.choose(&pairs, group, now) } else { None };
        };
        let turns = pairs.into_iter().map(|(behaviour, tries)| Turn::of(behaviour, tries, kind.changes_data));
        if departs {
            return Some(rare.take(index, turns.min()?, now));
        }
        let is_handshake = group == Group::Opening && !kind.changes_data;
        let is_left = |turn: &Turn| match turn.behaviour {
            _ if is_handshake => false,
            // One hit does not starve a workflow, and gives faults to a run that meets no rare request.
            _ if !kinds.is_rare_or_outnumbered(kind) => kind.tries.values().all(|tries| *tries == 0),
            Behaviour::HoldRequest if kind.changes_data && !is_patient => kind.tries[&turn.behaviour] < LATE_WRITES,
            _ => kind.tries[&turn.behaviour] == 0,
        };
        rare.choose(index, turns.filter(is_left).min(), now)
    }
}

impl Sweep {
    /// Returns whether an order must wait for an earlier choice. Single hits and halts do not overlap.
    fn is_busy(&self, order: &Order) -> bool {
        let mut choices = self.waiting.iter().chain(self.hits.values().map(|hit| &hit.choice));
        choices.any(|choice| choice.order == order.name && (order.standing.is_none() || choice.behaviour.halts()))
    }

    /// Returns the positions of the orders that select a write, and notes which behaviours they could apply to it.
    fn interested(&mut self, write: &Write, request: &Request) -> Vec<usize> {
        let kind = &mut self.kinds.all[request.kind];
        let mut places = vec![];
        for (place, order) in self.orders.iter().enumerate() {
            if order.selects(write, request, &kind.name) {
                places.push(place);
                for behaviour in order.possible(write) {
                    kind.tries.entry(behaviour).or_default();
                }
            }
        }
        places
    }

    fn claim(&mut self, place: usize, write: &Write, kind: usize, now: u64) -> Option<Claim> {
        if !self.orders[place].period.contains(&now) || self.is_busy(&self.orders[place]) {
            return None;
        }
        let order = &mut self.orders[place];
        let possible = order.possible(write);
        let Some(standing) = &mut order.standing else {
            let behaviour = *possible.first()?;
            return Some(Claim { behaviour, number: None, lasts: order.behaviours[&behaviour].first().copied() });
        };
        let is_patient = self.endured.contains_key(&self.kinds.all[kind].roles);
        let behaviour = standing.choose(&self.kinds, kind, &possible, write.group, is_patient, now)?;
        let kind = &mut self.kinds.all[kind];
        *kind.tries.entry(behaviour).or_default() += 1;
        let endured = self.endured.get(&kind.roles).filter(|_| behaviour == Behaviour::HoldRequest);
        let mut durations = worth_trying(&order.behaviours[&behaviour], *endured.unwrap_or(&0));
        // Even if its caller never gives up, a write may outlast the lock under which it was made.
        let is_late_write = behaviour == Behaviour::HoldRequest && kind.changes_data;
        if standing.eager.is_some() && is_late_write && kind.tries[&behaviour] == 1 {
            durations = order.behaviours[&behaviour].iter().copied().max().into_iter().collect();
        }
        let number = standing.number;
        standing.number += 1;
        let lasts = durations.get(standing.chooser.random.within((0, durations.len() as u64)) as usize).copied();
        let is_applied = standing.only.is_empty() || standing.only.contains(&number);
        is_applied.then_some(Claim { behaviour, number: Some(number), lasts })
    }
}

impl World {
    pub(super) fn offer(&mut self, write: &Write, request: &Request) {
        self.forget_stale_choices();
        let (flow, now) = (write.flow, self.clock.now());
        let sent = self.find_stream(flow.client).map_or(0, |stream| stream.tcp.bytes_sent);
        let sweep = &mut self.dependencies.sweep;
        let interested = sweep.interested(write, request);
        if self.dependencies.exchanges.holds(flow) || sweep.waiting.iter().any(|choice| choice.flow == flow) {
            return;
        }
        let claim = |place| Some((place, sweep.claim(place, write, request.kind, now)?));
        let Some((place, Claim { behaviour, number, lasts })) = interested.into_iter().find_map(claim) else { return };
        let choice = Choice {
            order: sweep.orders[place].name.clone(),
            number,
            behaviour,
            kind: request.kind,
            flow,
            server: write.server,
            thread: self.dependencies.calls.thread,
            at: now,
            offset: sent - write.bytes.len() as u64,
            lasts,
            abandoned: sweep.orders[place].abandoned,
        };
        self.carry_out(choice, write.bytes.len());
    }
}
