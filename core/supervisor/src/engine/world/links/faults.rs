//! The faults that drop, reject or delay packets, and the transit times that result.
use super::{LOCAL_DELAY, Link};
use crate::engine::collections::VecMap;
use crate::engine::random::Random;
use crate::engine::world::tcp::timers::RETRY_MAX;

/// The size of a packet's headers on the wire, in bytes.
const HEADERS: u64 = 66;

/// Traffic shaping parameters, like those of `tc netem`. A value of zero has no effect.
#[derive(Clone, Copy, Default, Debug, PartialEq)]
pub struct Shape {
    pub delay_ns: u64,
    pub jitter_ns: u64,
    pub loss: f64,
    pub duplicate: f64,
    pub reorder: f64,
    pub bits_per_second: f64,
}

#[derive(Clone, Copy)]
pub enum Effect {
    Drop,
    Reject,
    Shape(Shape),
}

struct Fault {
    effect: Effect,
    /// The number of affected messages on each link.
    hits: VecMap<Link, u64>,
}

/// The distribution of the latency between two nodes in the absence of faults.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Latency {
    Within(u64, u64),
    /// An exponential distribution with this mean.
    Exponential(u64),
}

pub struct Links {
    latency: Latency,
    /// The latency that each link between regions has in addition to `latency`.
    distances: VecMap<Link, u64>,
    seed: u64,
    /// The random number stream of each link, so that traffic on one link does not affect the others.
    streams: VecMap<Link, Random>,
    faults: VecMap<String, Fault>,
    /// The time until which each rate-limited link is busy.
    busy_until: VecMap<Link, u64>,
    /// The node and time of every power loss.
    pub outages: Vec<(usize, u64)>,
    pub messages: u64,
    pub bytes: u64,
}

/// The combined effect of a link's faults on one message.
#[derive(Clone, Copy)]
pub enum Fate {
    Dropped,
    Rejected,
    Shaped(Shape),
}

pub(super) struct Transit {
    /// The time that the packet waits for a rate-limited link.
    pub queued: u64,
    /// The extra delay from retransmitting the packet.
    pub lost: u64,
    pub latency: u64,
}

impl Links {
    pub fn new(latency: Latency, mut random: Random) -> Self {
        let (distances, streams, faults, busy_until, outages) = Default::default();
        Links { latency, distances, seed: random.next(), streams, faults, busy_until, outages, messages: 0, bytes: 0 }
    }
    /// Gives `link` the mean latency `mean_ns`, unless the usual latency is longer. Faults add to this latency.
    pub fn set_distance(&mut self, link: Link, mean_ns: u64) {
        let usual_ns = match self.latency {
            Latency::Within(least, most) => (least + most) / 2,
            Latency::Exponential(mean) => mean,
        };
        self.distances.insert(link, mean_ns.saturating_sub(usual_ns));
    }
    pub fn reseed(&mut self, seed: u64) {
        self.seed = seed;
        self.streams.clear();
    }
    pub fn random(&mut self, link: Link) -> &mut Random {
        self.streams.entry(link).or_insert_with(|| Random::stream(self.seed, (link.0 << 32 | link.1) as u64))
    }
    pub(super) fn add_fault(&mut self, name: &str, links: &[Link], effect: Effect) {
        let hits = links.iter().map(|link| (*link, 0)).collect();
        self.faults.insert(name.into(), Fault { effect, hits });
    }
    pub(super) fn remove_fault(&mut self, name: &str) -> VecMap<Link, u64> {
        self.faults.remove(name).map(|fault| fault.hits).unwrap_or_default()
    }
    /// Counts one message as affected by each fault on `link`.
    pub(super) fn count_hit(&mut self, link: Link) {
        self.faults.values_mut().filter_map(|fault| fault.hits.get_mut(&link)).for_each(|hits| *hits += 1);
    }
    pub(super) fn fate(&self, link: Link) -> Fate {
        let (mut shape, mut kept, mut single, mut ordered) = (Shape::default(), 1.0, 1.0, 1.0);
        let (mut dropped, mut rejected) = (false, false);
        for fault in self.faults.values().filter(|fault| fault.hits.contains_key(&link)) {
            match fault.effect {
                Effect::Drop => dropped = true,
                Effect::Reject => rejected = true,
                Effect::Shape(one) => {
                    shape.delay_ns += one.delay_ns;
                    shape.jitter_ns += one.jitter_ns;
                    kept *= 1.0 - one.loss;
                    single *= 1.0 - one.duplicate;
                    ordered *= 1.0 - one.reorder;
                    let (rate, other) = (shape.bits_per_second, one.bits_per_second);
                    shape.bits_per_second = if rate > 0.0 && other > 0.0 { rate.min(other) } else { rate + other };
                }
            }
        }
        (shape.loss, shape.duplicate, shape.reorder) = (1.0 - kept, 1.0 - single, 1.0 - ordered);
        match (dropped, rejected) {
            (true, _) => Fate::Dropped,
            (_, true) => Fate::Rejected,
            _ => Fate::Shaped(shape),
        }
    }
    pub fn is_cut(&self, link: Link) -> bool {
        !self.faults.is_empty() && matches!(self.fate(link), Fate::Dropped)
    }
    /// Returns whether `link` drops or rejects the reply to a connection request. If so, counts the reply as affected.
    pub fn blocks_reply(&mut self, link: Link) -> bool {
        let blocks = !matches!(self.fate(link), Fate::Shaped(_));
        if blocks {
            self.count_hit(link);
        }
        blocks
    }
    /// Returns whether an empty TCP segment, such as a keepalive probe, gets across `link`.
    pub fn carries_probe(&mut self, link: Link) -> bool {
        matches!(self.fate(link), Fate::Shaped(shape) if !self.random(link).bernoulli(shape.loss))
    }
    /// Samples the transit time of a packet. `retry` is the initial retransmission timeout, or 0 if the packet is never
    /// resent. Each time the packet is lost, one retransmission timeout is added.
    pub(super) fn transit(&mut self, link: Link, size: usize, shape: &Shape, mut retry: u64, now: u64) -> Transit {
        let (mut queued, mut lost) = (0, 0);
        if link.0 == link.1 {
            return Transit { queued, lost, latency: LOCAL_DELAY };
        }
        if shape.bits_per_second > 0.0 {
            let start = (*self.busy_until.get(&link).unwrap_or(&0)).max(now);
            let end = start + ((size as u64 + HEADERS) as f64 * 8e9 / shape.bits_per_second) as u64;
            self.busy_until.insert(link, end);
            queued = end - now;
        }
        let distance = self.distances.get(&link).copied().unwrap_or(0);
        let (distribution, random) = (self.latency, self.random(link));
        let usual = match distribution {
            Latency::Within(least, most) => random.within((least, most)),
            Latency::Exponential(mean) => random.exponential(mean),
        };
        // Jitter is symmetric around the delay, but the total cannot be negative.
        let latency =
            (usual + shape.delay_ns + random.within((0, 2 * shape.jitter_ns))).saturating_sub(shape.jitter_ns);
        while retry > 0 && lost < RETRY_MAX && random.bernoulli(shape.loss) {
            lost += retry;
            retry *= 2;
        }
        Transit { queued, lost, latency: distance + latency }
    }
}
