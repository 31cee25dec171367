//! Faults on the byte stream of a connection: it is slow, arrives in pieces, ends early or ends late.
//!
//! A *relay* stands in front of the receiving socket, as a proxy does. It takes the segments that have crossed the
//! link, and hands them on at its own pace. What it holds still counts against the sender's buffer. Delaying the
//! packets themselves would not do: a heal could not speed up those that are already in flight.
use super::{Disruption, Flow, Side};
use crate::engine::clock::SECOND;
use crate::engine::world::World;
use crate::engine::world::event_queue::Event;
use crate::engine::world::links::{Link, Packet};
use crate::engine::world::tcp::Segment;
use crate::engine::world::tcp::timers::Timer;
use std::collections::VecDeque;

/// A slow stream arrives in this many pieces a second, so that it triggers no usual read timeout.
const PIECES_PER_SECOND: u64 = 100;

/// What a fault does to a stream. Times are in nanoseconds.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Relaying {
    Rate {
        bytes_per_second: u64,
    },
    Slice {
        size: usize,
        pause: u64,
    },
    Truncate {
        size: usize,
        pause: u64,
    },
    /// Like `Truncate`, but the stream ends with its last byte, and not with the first that it loses.
    Limit {
        size: usize,
    },
    SlowClose {
        pause: u64,
    },
    /// The next segment is lost, and the connection is reset after the pause.
    Abort {
        pause: u64,
    },
    /// See the module `discards`.
    Discard {
        silence: Option<u64>,
    },
}

#[derive(Clone, Copy, PartialEq)]
enum Ending {
    Close,
    Reset,
    /// The receiver sees the end of the stream, and the sender a reset.
    Truncation,
    /// Both ends see a reset.
    Abort,
}

pub(super) struct Relay {
    flow: Flow,
    /// The side that receives the stream.
    side: Side,
    link: Link,
    sender: usize,
    bytes: VecDeque<u8>,
    /// What follows the bytes.
    endings: Vec<Ending>,
    /// The time of the next delivery, and its number of bytes. A delivery without bytes brings the endings.
    next: Option<(u64, usize)>,
}

impl Relay {
    /// Returns whether a fault has ended the stream, so that the relay accepts nothing more.
    fn is_broken(&self) -> bool {
        self.endings.iter().any(|ending| matches!(ending, Ending::Truncation | Ending::Abort))
    }
}

impl World {
    /// Returns a packet that has arrived over `link`, unless a relay takes it.
    pub(in crate::engine::world) fn unless_relayed(&mut self, link: Link, packet: Packet) -> Option<Packet> {
        let (to, mut bytes, ending) = match packet {
            Packet::Data(Segment { to, ref bytes, is_end, .. }) => (to, &bytes[..], is_end.then_some(Ending::Close)),
            // A reset that a fault has forged crosses no link, and overtakes the relay.
            Packet::Reset { socket } if link.0 != link.1 => (socket, &[][..], Some(Ending::Reset)),
            Packet::Opened { socket, peer } => {
                self.note_for_discarding(socket, false);
                self.note_for_discarding(peer, false);
                return Some(packet);
            }
            _ => return Some(packet),
        };
        let Some(mut relay) = self.dependencies.relays.remove(&to).or_else(|| self.new_relay(link, to)) else {
            return Some(packet);
        };
        if !bytes.is_empty() && self.note_for_discarding(to, true) {
            self.discard(link, Segment { from: relay.sender, to, bytes: bytes.to_vec(), is_end: false });
            bytes = &[];
        }
        if !relay.is_broken() {
            let (admitted, early_ending) = self.admit(relay.flow, to, bytes.len());
            relay.bytes.extend(&bytes[..admitted]);
            relay.endings.extend(early_ending.or(ending));
        }
        self.schedule_relay(to, relay);
        None
    }

    /// Ends the stream to the socket `to` after the bytes that its relay already holds.
    pub(super) fn truncate_stream(&mut self, link: Link, to: usize) {
        let Some(mut relay) = self.dependencies.relays.remove(&to).or_else(|| self.new_relay(link, to)) else { return };
        if relay.endings.is_empty() {
            relay.endings.push(Ending::Truncation);
        }
        self.schedule_relay(to, relay);
    }

    fn new_relay(&self, link: Link, to: usize) -> Option<Relay> {
        let faults = self.dependencies.faults.values();
        let mut relaying = faults.filter(|fault| matches!(fault.disruption, Disruption::Relay(_)));
        let flow =
            relaying.find_map(|fault| self.exposed_flow(to).filter(|flow| fault.covers(*flow, flow.side_of(to))))?;
        let sender = self.find_stream(to).filter(|stream| !stream.tcp.has_gap)?.peer?;
        Some(Relay { flow, side: flow.side_of(to), link, sender, bytes: VecDeque::new(), endings: vec![], next: None })
    }

    /// Returns how many of `count` further bytes the socket `to` may receive, and how a fault then ends the stream.
    fn admit(&mut self, flow: Flow, to: usize, mut count: usize) -> (usize, Option<Ending>) {
        let mut ending = None;
        for fault in self.dependencies.faults.values_mut().filter(|fault| fault.covers(flow, flow.side_of(to))) {
            let (size, ends_at_size) = match fault.disruption {
                Disruption::Relay(Relaying::Truncate { size, .. }) => (size, false),
                Disruption::Relay(Relaying::Limit { size }) => (size, count > 0),
                Disruption::Relay(Relaying::Abort { .. }) => {
                    fault.count(flow, 1);
                    return (0, Some(Ending::Abort));
                }
                _ => continue,
            };
            let allowance = fault.allowances.entry(to).or_insert(size);
            let is_ended = count > *allowance || (ends_at_size && count == *allowance);
            count = count.min(*allowance);
            *allowance -= count;
            if is_ended {
                fault.count(flow, 1);
                ending = Some(Ending::Truncation);
            }
        }
        (count, ending)
    }

    /// Keeps a relay that holds something, and schedules its next delivery.
    fn schedule_relay(&mut self, to: usize, mut relay: Relay) {
        if relay.bytes.is_empty() && relay.endings.is_empty() {
            return;
        }
        if relay.next.is_none() {
            let size = self.piece_size(&relay);
            let due = self.clock.now() + self.pause_before(&relay, size);
            relay.next = Some((due, size));
            self.events.add(due, Event::Tcp { socket: to, timer: Timer::Relay { due } });
        }
        self.dependencies.relays.insert(to, relay);
    }

    fn piece_size(&self, relay: &Relay) -> usize {
        let faults = self.dependencies.faults.values().filter(|fault| fault.covers(relay.flow, relay.side));
        let limits = faults.filter_map(|fault| match fault.disruption {
            Disruption::Relay(Relaying::Slice { size, .. }) => Some(size),
            Disruption::Relay(Relaying::Rate { bytes_per_second }) => {
                Some(bytes_per_second.div_ceil(PIECES_PER_SECOND) as usize)
            }
            _ => None,
        });
        limits.fold(relay.bytes.len(), usize::min)
    }

    /// Returns the time until a delivery of `size` bytes, and counts it for the faults that affect it.
    fn pause_before(&mut self, relay: &Relay, size: usize) -> u64 {
        let mut total = 0;
        for fault in self.dependencies.faults.values_mut().filter(|fault| fault.covers(relay.flow, relay.side)) {
            let Disruption::Relay(relaying) = fault.disruption else { continue };
            let (pause, is_hit) = match relaying {
                Relaying::Rate { bytes_per_second } => (size as u64 * SECOND / bytes_per_second, size > 0),
                Relaying::Slice { pause, .. } if size > 0 => (pause, size < relay.bytes.len()),
                Relaying::Truncate { pause, .. } if size == 0 && relay.endings == [Ending::Truncation] => {
                    (pause, false)
                }
                Relaying::Abort { pause } if size == 0 && relay.endings == [Ending::Abort] => (pause, false),
                Relaying::SlowClose { pause } if size == 0 => (pause, true),
                _ => continue,
            };
            total += pause;
            fault.count(relay.flow, u64::from(is_hit));
        }
        total
    }

    /// Makes the delivery to the socket `to` that was scheduled for `due`, unless a heal has rescheduled it.
    pub(in crate::engine::world) fn relay_is_due(&mut self, to: usize, due: u64) {
        self.end_if_silent(to, due);
        let Some(mut relay) = self.dependencies.relays.remove(&to) else { return };
        match relay.next.take_if(|(time, _)| *time == due) {
            Some((_, 0)) => return self.deliver_endings(to, &relay),
            Some((_, size)) => {
                let is_open = self.find_stream(to).is_some_and(|stream| !stream.tcp.is_aborted);
                let bytes = relay.bytes.drain(..if is_open { size } else { relay.bytes.len() }).collect();
                self.segment_arrived(relay.link, Segment { from: relay.sender, to, bytes, is_end: false });
            }
            None => {}
        }
        self.schedule_relay(to, relay);
    }

    fn deliver_endings(&mut self, to: usize, relay: &Relay) {
        let end = || Segment { from: relay.sender, to, bytes: vec![], is_end: true };
        for ending in &relay.endings {
            match ending {
                Ending::Close => self.segment_arrived(relay.link, end()),
                Ending::Reset => self.reset_arrived(to),
                Ending::Abort => self.reset_both([to, relay.sender]),
                Ending::Truncation => {
                    self.segment_arrived(relay.link, end());
                    self.lose(&Packet::Data(end())); // so that the segments still in flight are discarded
                    self.reset_arrived(relay.sender);
                }
            }
        }
    }

    /// Removes a fault. The streams that it has held back continue at the pace of the remaining faults.
    pub(super) fn end_disruption(&mut self, name: &str) {
        let Some(fault) = self.dependencies.faults.remove(name) else { return };
        for (to, mut relay) in std::mem::take(&mut self.dependencies.relays) {
            if matches!(fault.disruption, Disruption::Relay(_)) && fault.covers(relay.flow, relay.side) {
                relay.next = None;
            }
            self.schedule_relay(to, relay);
        }
    }
}
