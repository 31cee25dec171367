//! Splits and joins of TCP data. A stream keeps no boundaries, so one read can return part of a write, or several.
//!
//! A segment crosses its link in one piece, and only the receiving socket withholds its end for a moment. What arrives
//! meanwhile is joined to that end. The message log, the sweeps and the counts of requests therefore see whole writes.
use super::timers::Timer;
use crate::engine::clock::MICROSECOND;
use crate::engine::noise::{QUOTED_BYTES, pause, quoted};
use crate::engine::random::Random;
use crate::engine::world::World;
use crate::engine::world::event_queue::Event;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Data is withheld for 0.25 to 8 ms, which lets the receiver read what came before.
const SHORTEST: u64 = 250 * MICROSECOND;
/// The length of the beginning of a message, where it has the headers and lengths that keep a parser in step.
const HEAD_BYTES: usize = 64;
/// The places from which a cut picks one. They cover about a fifth of a head.
const DRAWS: usize = 32;

/// The receiving node, and the classes of the two bytes before a place and of the one after it.
type Surroundings = (usize, [u8; 3]);

/// Returns one byte for all that a parser treats alike. A zero is special, because it may denote something empty.
fn class(byte: u8) -> u8 {
    match byte {
        b'1'..=b'9' => b'1',
        b'a'..=b'z' | b'A'..=b'Z' => b'a',
        0x80.. => 0x80,
        _ => byte,
    }
}

/// The number of cuts so far in each kind of surroundings.
///
/// A parser is often wrong at a single place of one kind of message, which evenly spread cuts would seldom meet.
#[derive(Default)]
pub struct Cuts(BTreeMap<Surroundings, u64>);

impl Cuts {
    /// Returns how many of the `bytes` for `node` can be read at once, or `None` if all can.
    fn choose(&mut self, random: &mut Random, node: usize, bytes: &[u8]) -> Option<usize> {
        match random.within((0, 8)) {
            0 => Some(0),
            1..=3 if bytes.len() > 1 => Some(self.least_cut_place(random, node, bytes)),
            _ => None,
        }
    }

    /// Draws some places within `bytes`, and returns the one whose surroundings have been cut least often.
    fn least_cut_place(&mut self, random: &mut Random, node: usize, bytes: &[u8]) -> usize {
        let surroundings =
            |place: usize| (node, [place.saturating_sub(2), place - 1, place].map(|at| class(bytes[at])));
        let places = (0..DRAWS).map(|_| {
            let end = if random.bernoulli(0.5) { bytes.len().min(HEAD_BYTES) } else { bytes.len() };
            random.within((1, end as u64)) as usize
        });
        let place = places.min_by_key(|place| self.0.get(&surroundings(*place)).copied()).unwrap_or(1);
        *self.0.entry(surroundings(place)).or_default() += 1;
        place
    }
}

impl World {
    /// Gives a socket the bytes that have arrived for it, but may withhold some of them for a moment.
    pub(super) fn receive(&mut self, socket: usize, bytes: &[u8]) {
        let Some(stream) = self.stream(socket) else { return };
        if !stream.tcp.withheld.is_empty() {
            return stream.tcp.withheld.extend(bytes);
        }
        let count = self.split(socket, bytes).unwrap_or(bytes.len());
        let Some(stream) = self.stream(socket) else { return };
        stream.received.extend(&bytes[..count]);
        stream.tcp.withheld.extend(&bytes[count..]);
    }

    /// Decides whether to split `bytes`. If so, returns the place, and schedules the delivery of the rest.
    fn split(&mut self, socket: usize, bytes: &[u8]) -> Option<usize> {
        self.noise.splits.random()?;
        let stream = self.find_stream(socket)?;
        // The clients are not under test, and a write on the loopback interface has arrived when its call returns.
        if bytes.is_empty() || stream.tcp.flow.is_none() || Some(stream.socket.node) == self.harness() {
            return None;
        }
        let (node, random) = (stream.socket.node, self.noise.splits.random()?);
        let count = self.cuts.choose(random, node, bytes)?;
        let duration = pause(random, SHORTEST);
        if self.noise.splits.count() {
            self.noise.splits.last = self.describe_split(socket, bytes.split_at(count), duration)?;
        }
        self.events.add(self.clock.now() + duration, Event::Tcp { socket, timer: Timer::Split });
        Some(count)
    }

    fn describe_split(&self, socket: usize, (before, after): (&[u8], &[u8]), duration: u64) -> Option<Value> {
        let stream = self.find_stream(socket)?;
        Some(json!({
            "node": self.nodes[stream.socket.node].name,
            "peer": self.nodes[stream.tcp.remote_node].name,
            "after_ns": self.clock.now() - self.noise.began?,
            "lasted_ns": duration,
            "delivered": quoted(&before[before.len().saturating_sub(QUOTED_BYTES)..]),
            "data": quoted(&after[..after.len().min(QUOTED_BYTES)]),
        }))
    }

    /// Delivers the withheld bytes, which may be split again.
    pub(super) fn end_split(&mut self, socket: usize) {
        let Some(bytes) = self.stream(socket).map(|stream| std::mem::take(&mut stream.tcp.withheld)) else { return };
        if !bytes.is_empty() {
            self.receive(socket, &bytes);
            self.notify(socket);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn data_is_cut_before_any_of_its_bytes() {
        let (mut cuts, mut random) = (Cuts::default(), Random::stream(1, 0));
        for length in [1, 2, 3, 2 * HEAD_BYTES] {
            let places = (0..5000).filter_map(|_| cuts.choose(&mut random, 1, &vec![0; length]));
            assert_eq!(BTreeSet::from_iter(places), BTreeSet::from_iter(0..length));
        }
    }

    #[test]
    fn a_few_cuts_meet_the_one_unusual_place_of_a_message() {
        let members = Vec::from_iter((100..500).map(|member| format!("$3\r\n{member}\r\n")));
        let message = format!("{}*0\r\n{}", "+QUEUED\r\n".repeat(3), members.concat());
        let is_met = |seed: &u64| {
            let (mut cuts, mut random) = (Cuts::default(), Random::stream(*seed, 0));
            (0..40).any(|_| cuts.least_cut_place(&mut random, 1, message.as_bytes()) == 29)
        };
        assert!((0..100).filter(is_met).count() > 90);
    }
}
