//! The choice of hits without `systematic_crashes`. It exists only so that stored plans keep their histories.
//!
//! Each visit has a chance, which is inversely proportional to the point's visits and to the square of its tries.
use super::names::Point;
use crate::engine::collections::VecMap;
use crate::engine::random::Random;

/// The highest chances of an untried and of a much-tried point. A sequence of rare calls must mostly pass its tried
/// points unharmed, or its later ones are never reached.
const UNTRIED_CHANCE_MAX: f64 = 0.6;
const TRIED_CHANCE_MAX: f64 = 0.08;
/// The chance at the first visit to a typical point. Every point looks rare when a run begins.
const FIRST_CHANCE: f64 = 0.1;

pub struct Chooser {
    random: Random,
    interval: u64,
    /// The tries by role and point, including those of earlier runs.
    tries: VecMap<(String, String), u64>,
    /// The factor of all chances. It doubles in each interval and halves at each hit, so there is one hit per interval.
    gain: f64,
    next_doubling: Option<u64>,
}

fn penalty(tries: u64) -> f64 {
    let factor = 1.0 + tries as f64;
    factor * factor
}

impl Chooser {
    pub fn new(seed: u64, interval: u64, tries: VecMap<(String, String), u64>) -> Self {
        let mut counts: Vec<u64> = tries.values().copied().collect();
        counts.sort_unstable();
        let median = counts.get(counts.len().saturating_sub(1) / 2).copied().unwrap_or(0);
        let gain = FIRST_CHANCE * penalty(median);
        Chooser { random: Random::stream(seed, 0), interval, tries, gain, next_doubling: None }
    }

    pub fn chooses(&mut self, role: &str, point: &Point, visits: u64, now: u64) -> bool {
        let tries = self.tries.entry((role.into(), point.name())).or_default();
        if now >= *self.next_doubling.get_or_insert(now + self.interval) {
            self.gain *= 2.0;
            self.next_doubling = Some(now + self.interval);
        }
        let weight = visits as f64 * penalty(*tries);
        let limit = (UNTRIED_CHANCE_MAX / penalty(*tries)).max(TRIED_CHANCE_MAX);
        let is_chosen = self.random.bernoulli((self.gain / weight).min(limit));
        if is_chosen {
            self.gain /= 2.0;
            *tries += 1;
        }
        is_chosen
    }
}
