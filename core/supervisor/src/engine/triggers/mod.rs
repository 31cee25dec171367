//! Triggers: a node is held at a crash point, or just after it has logged a text, until the harness injects a fault.
//!
//! As with the sweep of requests, the harness places orders, and learns of each hit at once. While there is no order,
//! only first starts are followed. A hold differs from a pause in that no other fault sees or ends it.
mod commands;
mod names;
mod starts;
mod sweep;

pub use names::{ACROSS_PAGES, DURING_SYNC, general_name};

use super::Engine;
use super::disk::{Activity, Choices};
use super::syscalls::Caller;
use crate::engine::collections::{VecMap, VecSet};
use names::{Event, Frequencies, Phase, Point, Trail, Visit};
use starts::Starts;
use std::ops::Range;
use std::path::Path;
use sweep::{Readiness, Sweep};

/// The hits that a standing order may make until the harness renews it: a crash, and another during the recovery.
const ALLOWANCE: u64 = 2;

/// What the fault of an order can do at a point.
#[derive(Clone, Copy, PartialEq)]
enum Outcomes {
    /// One thing, whose name is empty.
    One,
    OfPowerLoss,
    /// The node is held before a write or a sync takes effect, so that the call can fail.
    FailedCall,
}

impl Outcomes {
    fn names(self, of_power_loss: &[String]) -> Vec<String> {
        match self {
            Outcomes::One => vec![String::new()],
            Outcomes::OfPowerLoss => of_power_loss.to_vec(),
            Outcomes::FailedCall => vec!["failed-call".into()],
        }
    }
}

enum Awaited {
    Sweep(Box<Sweep>),
    AnyPoint,
    Point(Point),
    Text(Vec<u8>),
}

struct Order {
    name: String,
    /// The orders of a group have their hits one after another.
    group: String,
    nodes: VecSet<usize>,
    awaited: Awaited,
    outcomes: Outcomes,
    /// The only outcome to hit, if any.
    outcome: Option<String>,
    period: Range<u64>,
    /// The number of the next hit.
    number: u64,
    /// The state of an order for many hits. Any other order ends with its first hit.
    standing: Option<Standing>,
}

struct Standing {
    interval: u64,
    allowance: u64,
    /// If not empty, the numbers of the only hits to apply.
    only: VecSet<u64>,
}

#[derive(PartialEq)]
enum Stage {
    Held,
    Injected,
    /// The fault has stopped this node and no other, so the node's next point is part of its recovery.
    StoppedAlone,
}

pub struct Hit {
    order: String,
    group: String,
    pub number: u64,
    node: usize,
    /// Empty for a text in a log, like `file`.
    point: String,
    file: String,
    pub is_across_pages: bool,
    /// Empty if the fault has only one outcome, or a random one.
    pub outcome: String,
    /// The thread whose call is to fail.
    pub thread: Option<i32>,
    at: u64,
    stage: Stage,
}

/// How often each outcome was offered to a sweep, by point, outcome and group.
type Offers = VecMap<(Point, String, String), u64>;

#[derive(Default)]
struct Role {
    frequencies: Frequencies,
    offers: Offers,
}

#[derive(Default)]
pub struct Triggers {
    orders: Vec<Order>,
    role_names: VecMap<usize, String>,
    roles: VecMap<String, Role>,
    trails: VecMap<usize, Trail>,
    /// The hits that the harness has not released, by their position among all hits.
    hits: VecMap<u64, Hit>,
    begun: u64,
    starts: VecMap<usize, Starts>,
    /// The time at which a sweep was last offered an untried outcome.
    last_untried: u64,
}

impl Order {
    /// Returns whether `hit` keeps the harness from injecting this order's fault into `node` at once.
    fn is_blocked_by(&self, hit: &Hit, node: usize) -> bool {
        match hit.group == self.group {
            true => hit.node != node || hit.stage != Stage::StoppedAlone,
            false => hit.node == node && (self.standing.is_some() || hit.stage == Stage::Held),
        }
    }

    fn readiness(&self, node: usize, now: u64, hits: &VecMap<u64, Hit>) -> Readiness {
        let is_blocked = hits.values().any(|hit| self.is_blocked_by(hit, node));
        match self.standing.as_ref().map_or(1, |standing| standing.allowance) {
            _ if is_blocked || !self.nodes.contains(&node) || !self.period.contains(&now) => Readiness::Busy,
            0 => Readiness::Resting,
            1 => Readiness::ForOneHit,
            _ => Readiness::ForTwoHits,
        }
    }

    /// Returns whether a visit counts for a sweep. What a node does under another fault can never be hit.
    fn covers(&self, node: usize, visit: &Visit, hits: &VecMap<u64, Hit>) -> bool {
        let is_under_fault = hits.values().any(|hit| hit.node == node && self.is_blocked_by(hit, node));
        let is_in_phase = self.outcomes != Outcomes::FailedCall || visit.phase == Phase::Serving;
        self.period.contains(&visit.now) && is_in_phase && !is_under_fault
    }

    /// Returns the outcome for a hit that no sweep has chosen, or `None` if the wanted one is not among `offered`.
    fn own_outcome(&self, offered: &[String]) -> Option<String> {
        match (&self.outcome, &self.standing) {
            (Some(wanted), _) => offered.contains(wanted).then(|| wanted.clone()),
            (None, Some(_)) => offered.get(self.number.saturating_sub(1) as usize % offered.len().max(1)).cloned(),
            (None, None) => Some(String::new()),
        }
    }
}

impl Triggers {
    /// Returns whether an order waits for a point of `node`.
    pub fn watches(&self, node: usize) -> bool {
        self.orders.iter().any(|order| order.nodes.contains(&node) && !matches!(order.awaited, Awaited::Text(_)))
    }

    /// Returns the hit at which `node` is held, if any.
    pub fn holding(&self, node: usize) -> Option<&Hit> {
        self.hits.values().find(|hit| hit.node == node && hit.stage == Stage::Held)
    }

    /// Returns whether the events of `node` matter, to an order or to the list of its first start.
    pub fn follows(&self, node: usize) -> bool {
        self.watches(node) || self.starts.get(&node).is_some_and(Starts::is_listing)
    }

    fn list_in_first_start(&mut self, node: usize, event: Event, of_power_loss: Vec<String>) {
        let (trail, frequencies) = (self.trails.entry(node).or_default(), &Frequencies::default());
        let visit = Visit { role: "", event: &event, phase: Phase::FirstStart, trail, frequencies, now: 0 };
        self.starts.entry(node).or_default().list(visit.point(|_| false), of_power_loss);
        trail.add(event);
    }

    /// Offers an event to the orders. If one takes it, returns its position, the point and the outcome.
    ///
    /// `of_power_loss` is `None` for a call that has yet to take effect. Only the orders that make calls fail see it.
    fn offer(
        &mut self,
        node: usize,
        event: Event,
        of_power_loss: Option<&Choices>,
        now: u64,
    ) -> Option<(usize, (Point, String))> {
        let phase = self.starts.get(&node).map_or(Some(Phase::Serving), Starts::phase)?;
        let role = self.role_names.get(&node)?;
        let Role { frequencies, offers } = self.roles.get_mut(role)?;
        let trail = self.trails.entry(node).or_default();
        let by_rarity = of_power_loss.map(|_| frequencies.count(&event, trail));
        let visit = Visit { role, event: &event, phase, trail, frequencies, now };
        let mut taken = None;
        for (place, order) in self.orders.iter_mut().enumerate() {
            if !order.nodes.contains(&node) || (order.outcomes == Outcomes::FailedCall) != of_power_loss.is_none() {
                continue;
            }
            let readiness = if taken.is_none() { order.readiness(node, now, &self.hits) } else { Readiness::Busy };
            let (is_ready, is_covered) = (readiness > Readiness::Resting, order.covers(node, &visit, &self.hits));
            let outcomes = order.outcomes.names(of_power_loss.map_or(&[], |choices| &choices.swept));
            let possible = order.outcomes.names(of_power_loss.map_or(&[], |choices| &choices.all));
            let own_outcome = order.own_outcome(&possible).filter(|_| is_ready);
            let mut count_offer = |point: &Point, outcome: &str| {
                *offers.entry((point.clone(), outcome.into(), order.group.clone())).or_default() += 1;
            };
            let choice = match &mut order.awaited {
                Awaited::Sweep(sweep) if is_covered => {
                    let point = sweep.learn(&visit, &outcomes);
                    outcomes.iter().for_each(|outcome| count_offer(&point, outcome));
                    let choice = sweep.choose(&visit, point.clone(), &outcomes, readiness, &mut self.last_untried);
                    if let Some((other_name, outcome)) = choice.as_ref().filter(|(chosen, _)| *chosen != point) {
                        count_offer(other_name, outcome);
                    }
                    choice
                }
                Awaited::AnyPoint => by_rarity.clone().or_else(|| Some(visit.point(|_| false))).zip(own_outcome),
                Awaited::Point(wanted) => wanted.is_reached(&visit).then(|| wanted.clone()).zip(own_outcome),
                _ => None,
            };
            taken = taken.or(choice.map(|choice| (place, choice)));
        }
        if of_power_loss.is_some() {
            trail.add(event);
        }
        taken
    }

    /// Holds `node` for the order at `place`, unless the order omits this hit.
    fn begin_hit(&mut self, place: usize, node: usize, now: u64) -> Option<&mut Hit> {
        let order = &mut self.orders[place];
        let hit = Hit {
            order: order.name.clone(),
            group: order.group.clone(),
            number: order.number,
            node,
            point: String::new(),
            file: String::new(),
            is_across_pages: false,
            outcome: String::new(),
            thread: None,
            at: now,
            stage: Stage::Held,
        };
        order.number += 1;
        if let Some(standing) = &mut order.standing {
            if !matches!(order.awaited, Awaited::Sweep(_)) {
                order.period.start = now + standing.interval;
            }
            if !standing.only.is_empty() && !standing.only.contains(&hit.number) {
                return None;
            }
            standing.allowance = standing.allowance.saturating_sub(1);
        } else {
            self.orders.remove(place);
        }
        self.starts.entry(node).and_modify(Starts::interrupt);
        self.begun += 1;
        Some(self.hits.entry(self.begun).or_insert(hit))
    }
}

/// Returns whether a write completes `text`. `unfinished` is the beginning of the line that the write continues.
fn completes(text: &[u8], unfinished: &[u8], written: &[u8]) -> bool {
    let beginning = &unfinished[unfinished.len().saturating_sub(text.len() - 1)..];
    [beginning, written].concat().windows(text.len()).any(|window| window == text)
}

impl Engine {
    /// Returns whether the threads of `node` must not run.
    pub(crate) fn is_suspended(&self, node: usize) -> bool {
        self.world.nodes[node].paused || self.triggers.holding(node).is_some()
    }

    /// Reports an event on a file of a node's disk. Returns `true` if the node is held there.
    pub(crate) fn pass_point(&mut self, node: usize, kind: &str, path: &Path, activity: Activity) -> bool {
        if self.triggers.starts.get(&node).is_some_and(Starts::is_serving)
            && let Some(disk) = self.disks.get_mut(&node)
        {
            disk.count_change();
        }
        let Some(disk) = self.disks.get(&node).filter(|_| self.triggers.follows(node)) else { return false };
        let of_power_loss = disk.outcomes(&activity);
        let file = disk.short_name(path);
        if !self.triggers.watches(node) {
            self.triggers.list_in_first_start(node, Event::new(kind, &file), of_power_loss.swept);
            return false;
        }
        self.hold_at(node, kind, file, Some(&of_power_loss), None)
    }

    /// Reports a write or a sync that is about to take effect. Returns `true` if the node is held before it.
    pub(crate) fn pass_call(&mut self, c: Caller, kind: &str, path: &Path) -> bool {
        let Some(disk) = self.disks.get(&c.node).filter(|_| self.triggers.watches(c.node)) else { return false };
        self.hold_at(c.node, kind, disk.short_name(path), None, Some(c.tid))
    }

    fn hold_at(
        &mut self,
        node: usize,
        kind: &str,
        file: String,
        of_power_loss: Option<&Choices>,
        thread: Option<i32>,
    ) -> bool {
        let now = self.clock.now();
        let taken = self.triggers.offer(node, Event::new(kind, &file), of_power_loss, now);
        let Some((place, (point, outcome))) = taken else { return false };
        let Some(hit) = self.triggers.begin_hit(place, node, now) else { return false };
        hit.point = point.name();
        hit.file = file;
        hit.is_across_pages = kind == ACROSS_PAGES;
        hit.outcome = outcome;
        hit.thread = thread;
        self.announce("hits");
        true
    }

    /// Reports a write to the log `source`, before the output log has it. The node may be held after the write.
    pub(super) fn pass_log(&mut self, node: usize, source: &str, written: &[u8]) {
        let now = self.clock.now();
        let unfinished = || self.world.output.as_ref().map(|log| log.unfinished_line(source)).unwrap_or_default();
        let takes = |order: &Order| match &order.awaited {
            Awaited::Text(text) => {
                order.readiness(node, now, &self.triggers.hits) > Readiness::Resting
                    && completes(text, unfinished(), written)
            }
            _ => false,
        };
        let Some(place) = self.triggers.orders.iter().position(takes) else { return };
        if self.triggers.begin_hit(place, node, now).is_some() {
            self.announce("hits");
        }
    }
}
