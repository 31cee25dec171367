//! Noise: the small variations in timing that every real machine has, and that are therefore no faults.
//!
//! Threads stall (`stalls`), TCP splits and joins writes (`world::tcp::splitting`), and the
//! segments that a fault has held back arrive at random times (`world::tcp::staggering`). Each kind has its own random
//! stream. A run that is limited to its first stalls or splits is therefore unchanged until the next one would be due,
//! and a bisection finds the last one that a failure needs.
use super::Engine;
use super::random::Random;
use serde_json::{Value, json};

/// The number of bytes that a description quotes on each side of a place. The harness shows fewer, and searches
/// all of them for pieces of secrets.
pub const QUOTED_BYTES: usize = 64;

/// The number of different durations of a pause. Each is twice as long as the one before.
const DURATIONS: u64 = 6;

/// The events of one kind of noise. By default, there are none.
#[derive(Default)]
pub struct Series {
    random: Option<Random>,
    count: u64,
    limit: u64,
    /// A description of the event that has reached the limit.
    pub last: Value,
}

impl Series {
    /// Returns the random stream, unless no further event may occur.
    pub fn random(&mut self) -> Option<&mut Random> {
        self.random.as_mut().filter(|_| self.count < self.limit)
    }
    /// Counts an event. Returns whether it is the last one, which the caller then describes.
    pub fn count(&mut self) -> bool {
        self.count += 1;
        self.count == self.limit
    }
    fn report(&self) -> Value {
        json!({"count": self.count, "last": self.last})
    }
}

#[derive(Default)]
pub struct Noise {
    /// The time at which the noise began.
    pub began: Option<u64>,
    pub stalls: Series,
    /// The breakpoints for stalls at atomic instructions. Many are never reached.
    pub watches: Series,
    pub splits: Series,
    pub staggers: Series,
}

/// Returns `shortest` times a power of two. Short pauses are more frequent, because they slow a system down less.
pub fn pause(random: &mut Random, shortest: u64) -> u64 {
    shortest << random.within((0, DURATIONS)).min(random.within((0, DURATIONS)))
}

/// Encodes bytes as Latin-1, one character each.
pub fn quoted(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| char::from(*byte)).collect()
}

impl Engine {
    /// Begins the configured noise, or continues it with another seed.
    pub(super) fn seed_noise(&mut self, seed: u64) {
        let (settings, noise) = (self.config.noise, &mut self.world.noise);
        noise.began.get_or_insert(self.clock.now());
        let kinds = [
            (&mut noise.stalls, settings.stalls),
            (&mut noise.splits, settings.splits),
            (&mut noise.staggers, settings.staggers_held.then_some(u64::MAX)),
            (&mut noise.watches, settings.stalls),
        ];
        for (stream, (series, limit)) in (0..).zip(kinds) {
            series.random = Some(Random::stream(seed, stream));
            series.limit = limit.unwrap_or(0);
        }
    }

    pub(super) fn report_noise(&self) -> Value {
        json!({"stalls": self.world.noise.stalls.report(), "splits": self.world.noise.splits.report()})
    }
}
