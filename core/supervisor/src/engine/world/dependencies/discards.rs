//! The fault `discard`: a stream loses its data, and ends at the heal or after a silence.
//!
//! It has to end, because TCP never delivers the bytes that follow a gap.
use super::Disruption;
use super::relays::Relaying;
use crate::engine::world::World;
use crate::engine::world::event_queue::Event;
use crate::engine::world::links::Link;
use crate::engine::world::tcp::Segment;
use crate::engine::world::tcp::timers::Timer;

impl World {
    /// Registers the socket `to` with each fault that discards its stream, unless it is known there and no data has
    /// arrived. Returns whether there is such a fault.
    pub(super) fn note_for_discarding(&mut self, to: usize, has_data: bool) -> bool {
        let Some(flow) = self.exposed_flow(to) else { return false };
        let mut is_discarded = false;
        for fault in self.dependencies.faults.values_mut().filter(|fault| fault.covers(flow, flow.side_of(to))) {
            let Disruption::Relay(Relaying::Discard { silence }) = fault.disruption else { continue };
            is_discarded = true;
            fault.count(flow, u64::from(has_data));
            if !has_data && fault.deadlines.contains_key(&to) {
                continue;
            }
            let deadline = silence.map(|silence| self.clock.now() + silence);
            fault.deadlines.insert(to, deadline);
            if let Some(due) = deadline {
                self.events.add(due, Event::Tcp { socket: to, timer: Timer::Relay { due } });
            }
        }
        is_discarded
    }

    /// Acknowledges a segment without delivering it, so that its sender notices nothing.
    pub(super) fn discard(&mut self, link: Link, segment: Segment) {
        let to = segment.to;
        let had_gap = self.stream(to).is_some_and(|receiver| std::mem::replace(&mut receiver.tcp.has_gap, true));
        self.segment_arrived(link, segment);
        if let Some(receiver) = self.stream(to) {
            receiver.tcp.has_gap = had_gap;
        }
    }

    /// Ends the stream to the socket `to` if its silence lasts until `due`.
    pub(super) fn end_if_silent(&mut self, to: usize, due: u64) {
        let expired = self.dependencies.faults.iter().find(|(_, fault)| fault.deadlines.get(&to) == Some(&Some(due)));
        if let Some(name) = expired.map(|(name, _)| name.clone()) {
            self.end_discarded_stream(&name, to);
        }
    }

    /// Ends all the streams that the fault `name` discards.
    pub(super) fn end_discarded_streams(&mut self, name: &str) {
        let Some(fault) = self.dependencies.faults.get_mut(name) else { return };
        for to in std::mem::take(&mut fault.deadlines).into_keys() {
            self.end_discarded_stream(name, to);
        }
    }

    fn end_discarded_stream(&mut self, name: &str, to: usize) {
        let Some(receiver) = self.find_stream(to).filter(|receiver| !receiver.is_ended) else { return };
        let link = (receiver.tcp.remote_node, receiver.socket.node);
        if let (Some(flow), Some(fault)) = (receiver.tcp.flow, self.dependencies.faults.get_mut(name)) {
            fault.count(flow, 1);
        }
        self.truncate_stream(link, to);
    }
}
