//! Decides, as a node passes each point, whether a sweep hits it there, and with which outcome.
//!
//! A sweep takes each untried outcome when it is offered. Otherwise it leaves the node alone, because a crash resets the
//! timers and counters that lead to rare work, such as a compaction. It repeats an outcome only to get another recovery,
//! or when no untried one has been offered for a long time.
//!
//! A hit in a checkpoint keeps the node from the later steps, and the last ones replace files. A sweep therefore reserves
//! hits for the outcomes that separate names from data. The common points and the first steps would use them all.
use super::names::{Phase, Point, Visit};
use crate::engine::clock::SECOND;
use crate::engine::collections::VecMap;
use crate::engine::random::Random;
use std::collections::VecDeque;
use std::ops::Range;

/// The longest wait for an untried outcome. It outlasts the usual periods of background work.
const PATIENCE_MAX: u64 = 90 * SECOND;
/// The chance that a due repetition is made. With 1, it would always hit the first call of a request.
const REPETITION_CHANCE: f64 = 0.25;
/// The outcomes in which only the names survive, or only the data.
const SEPARATING: [&str; 3] = ["names", "removals", "data"];

/// The tries of each known outcome, by role and point.
pub type Tries = VecMap<(String, Point), VecMap<String, u64>>;

/// The moment at which a sweep leaves the course of the run that it replays, and the tries with which it goes on.
pub struct Departure {
    pub role: String,
    pub point: Point,
    pub outcome: String,
    pub tries: Tries,
}

/// Whether the harness could inject a fault now.
#[derive(Clone, Copy, PartialEq, PartialOrd)]
pub enum Readiness {
    Busy,
    /// It could, but the system has yet to serve its clients again.
    Resting,
    ForOneHit,
    /// Another hit may follow during the recovery.
    ForTwoHits,
}

pub struct Sweep {
    tries: Tries,
    departures: VecDeque<Departure>,
    random: Random,
    interval: u64,
    period: Range<u64>,
    /// The hits at each point since the start or the departure.
    hits: VecMap<Point, u64>,
    hit_count: u64,
    last_hit: u64,
    /// Whether the latest recovery has passed an outcome that is still untried.
    needs_recovery: bool,
}

impl Sweep {
    pub fn new(tries: Tries, departures: VecDeque<Departure>, seed: u64, interval: u64, period: Range<u64>) -> Self {
        Sweep {
            tries,
            departures,
            random: Random::stream(seed, 0),
            interval: interval.max(1),
            last_hit: period.start,
            period,
            hits: VecMap::new(),
            hit_count: 0,
            needs_recovery: false,
        }
    }

    /// Returns the point of a visit, and makes its outcomes known.
    pub fn learn(&mut self, visit: &Visit, outcomes: &[String]) -> Point {
        let point = visit.point(|point| self.tries_at(visit, point).is_some());
        let tries = self.tries.entry((visit.role.into(), point.clone())).or_default();
        for outcome in outcomes {
            tries.entry(outcome.clone()).or_default();
        }
        point
    }

    /// Returns the point and the outcome to hit, if any. `last_untried` is when any sweep was last offered a new one.
    pub fn choose(
        &mut self,
        visit: &Visit,
        point: Point,
        outcomes: &[String],
        readiness: Readiness,
        last_untried: &mut u64,
    ) -> Option<(Point, String)> {
        let departs = readiness > Readiness::Busy && self.depart(visit, &point, outcomes);
        let untried = self.untried(visit, &point, outcomes);
        if untried.is_some() {
            *last_untried = visit.now;
        }
        let choice = if departs {
            untried
        } else if readiness <= Readiness::Resting || !self.may_hit(visit.now) {
            None
        } else if self.hit_count + self.reserved_hits(visit.now) < self.hits_max() {
            untried.or_else(|| self.repetition(visit, &point, outcomes, readiness, *last_untried))
        } else {
            let separating: Vec<String> = outcomes.iter().filter(|outcome| is_separating(outcome)).cloned().collect();
            self.untried(visit, &point, &separating)
        };
        if let Some((point, outcome)) = &choice {
            self.count_hit(visit, point, outcome);
        }
        self.needs_recovery |= visit.phase == Phase::Recovery && self.untried(visit, &point, outcomes).is_some();
        choice
    }

    fn tries_at(&self, visit: &Visit, point: &Point) -> Option<&VecMap<String, u64>> {
        self.tries.get(&(visit.role.into(), point.clone()))
    }

    fn duration(&self) -> u64 {
        self.period.end.saturating_sub(self.period.start)
    }

    /// The first interval has no hit, because an empty store has nothing to lose.
    fn may_hit(&self, now: u64) -> bool {
        let has_data = now >= self.period.start + self.interval.min(self.duration() / 4);
        has_data && self.hit_count < self.hits_max()
    }

    fn hits_max(&self) -> u64 {
        self.duration().div_ceil(self.interval)
    }

    /// Some known outcomes never recur, so at most half of the hits are reserved, and none in the load's last quarter.
    fn reserved_hits(&self, now: u64) -> u64 {
        if now >= self.period.end - self.duration() / 4 {
            return 0;
        }
        let of_load = self.tries.iter().filter(|((_, point), _)| point.phase() != Phase::FirstStart);
        let untried = of_load.flat_map(|(_, tries)| tries.iter()).filter(|(_, tries)| **tries == 0);
        (untried.filter(|(outcome, _)| is_separating(outcome)).count() as u64).min(self.hits_max() / 2)
    }

    /// Takes the next departure if this visit is its moment.
    fn depart(&mut self, visit: &Visit, point: &Point, outcomes: &[String]) -> bool {
        let is_due =
            |next: &Departure| next.role == visit.role && next.point == *point && outcomes.contains(&next.outcome);
        if !self.departures.front().is_some_and(is_due) {
            return false;
        }
        self.tries = self.departures.pop_front().map(|departure| departure.tries).unwrap_or_default();
        (self.hits, self.hit_count) = Default::default();
        self.learn(visit, outcomes);
        true
    }

    /// Returns an untried outcome of `point`, or of another known name that fits the visit.
    fn untried(&self, visit: &Visit, point: &Point, outcomes: &[String]) -> Option<(Point, String)> {
        std::iter::once(point.clone()).chain(visit.names()).find_map(|point| {
            let tries = self.tries_at(visit, &point)?;
            Some((point, outcomes.iter().find(|outcome| tries.get(*outcome) == Some(&0))?.clone()))
        })
    }

    /// Returns the least-tried outcome of a point if it is due again. Each hit makes its point wait longer.
    fn repetition(
        &mut self,
        visit: &Visit,
        point: &Point,
        outcomes: &[String],
        readiness: Readiness,
        last_untried: u64,
    ) -> Option<(Point, String)> {
        let has_waited = |since: u64| visit.now >= since.max(self.period.start) + PATIENCE_MAX.min(self.duration() / 2);
        let pause = self.interval * (1 + self.hits.get(point).unwrap_or(&0));
        // The hit of an untried outcome causes a recovery too. It gets the time of those two hits to come first.
        let lacks_recovery = self.needs_recovery && visit.now >= self.last_hit + 2 * self.interval;
        let is_due = if lacks_recovery && readiness == Readiness::ForTwoHits {
            true
        } else if self.hit_count == 0 {
            has_waited(0)
        } else {
            has_waited(last_untried) && visit.now >= self.last_hit + pause && self.random.bernoulli(REPETITION_CHANCE)
        };
        let tries = self.tries_at(visit, point).filter(|_| is_due)?;
        Some((point.clone(), outcomes.iter().min_by_key(|outcome| tries.get(*outcome))?.clone()))
    }

    fn count_hit(&mut self, visit: &Visit, point: &Point, outcome: &str) {
        *self.tries.entry((visit.role.into(), point.clone())).or_default().entry(outcome.into()).or_default() += 1;
        *self.hits.entry(point.clone()).or_default() += 1;
        self.hit_count += 1;
        self.last_hit = visit.now;
        self.needs_recovery &= visit.phase == Phase::Recovery;
    }
}

fn is_separating(outcome: &str) -> bool {
    SEPARATING.contains(&outcome)
}

#[cfg(test)]
mod tests {
    use super::super::names::{Event, Frequencies, Trail};
    use super::*;

    /// Sweeps 100 seconds with a sync every 10 ms, of which every 1,000th is that of a snapshot. Returns the hits.
    fn hits(departures: Vec<Departure>, readiness: Readiness) -> Vec<String> {
        let mut sweep = Sweep::new(Tries::new(), departures.into(), 1, SECOND, 0..100 * SECOND);
        let (trail, frequencies) = (&Trail::default(), &Frequencies::default());
        let (outcomes, mut last_untried) = (["nothing".to_string(), "everything".to_string()], 0);
        let pass = |step: u64| {
            let event = &Event::new("during-sync", if step.is_multiple_of(1000) { "snapshot" } else { "log" });
            let visit =
                Visit { role: "db", event, phase: Phase::Serving, trail, frequencies, now: step * SECOND / 100 };
            let point = sweep.learn(&visit, &outcomes);
            let (point, outcome) = sweep.choose(&visit, point, &outcomes, readiness, &mut last_untried)?;
            Some(format!("{}: {outcome}", point.name().replace("during-sync ", "")))
        };
        (1..10_000).filter_map(pass).collect()
    }

    #[test]
    fn nothing_is_repeated_before_a_rare_point_has_had_its_outcomes() {
        let hits = hits(vec![], Readiness::ForTwoHits);
        assert_eq!(hits[..4], ["log: nothing", "log: everything", "snapshot: nothing", "snapshot: everything"]);
        assert!((6..16).contains(&hits.len()), "{hits:?}");
    }

    #[test]
    fn a_common_point_with_many_outcomes_leaves_a_hit_for_the_names_of_a_rare_one() {
        let rare = Point::read("during-sync snapshot").expect("a valid name");
        let tries = Tries::from_iter([(("db".into(), rare), VecMap::from_iter([("names".into(), 0)]))]);
        let mut sweep = Sweep::new(tries, VecDeque::new(), 1, SECOND, 0..4 * SECOND);
        let (trail, frequencies) = (&Trail::default(), &Frequencies::default());
        let mut is_hit = |file: &str, outcome: &str| {
            let (event, outcomes) = (&Event::new("during-sync", file), [outcome.to_string()]);
            let visit = Visit { role: "db", event, phase: Phase::Serving, trail, frequencies, now: SECOND };
            let point = sweep.learn(&visit, &outcomes);
            sweep.choose(&visit, point, &outcomes, Readiness::ForTwoHits, &mut 0).is_some()
        };
        let common = ["nothing", "everything", "first-page", "torn-pages"].map(|outcome| is_hit("log", outcome));
        assert_eq!(common, [true, true, true, false]);
        assert!(is_hit("snapshot", "names"));
    }

    #[test]
    fn a_departure_reaches_a_moment_that_passed_during_a_rest() {
        let point = Point::read("during-sync snapshot").expect("a valid name");
        let tries = Tries::from_iter([(("db".into(), point.clone()), VecMap::from_iter([("nothing".into(), 1)]))]);
        let departure = Departure { role: "db".into(), point, outcome: "everything".into(), tries };
        assert_eq!(hits(vec![departure], Readiness::Resting), ["snapshot: everything"]);
    }
}
