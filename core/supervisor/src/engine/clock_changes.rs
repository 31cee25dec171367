//! Changes of a node's clocks. Deadlines and timers are stored as true times, so each change moves them.
use super::Engine;
use super::clock::{Dial, NodeClock};
use super::threads::{State, WaitFor};
use super::world::event_queue::Event;
use super::world::object::Kind;
use std::collections::BTreeSet;

/// A step of a clock, or a change of its rate, at the true time `now`.
#[derive(Clone, Copy)]
pub struct Change {
    pub clock: NodeClock,
    old: Dial,
    new: Dial,
    now: u64,
}

impl Change {
    /// Returns the new true time of a deadline. A past one stays as many of its timer's intervals ago.
    pub fn time(self, time: u64) -> u64 {
        match self.now.checked_sub(time) {
            None => self.new.true_time(self.old.shown(time)).max(self.now),
            Some(ago) => self.now.saturating_sub(self.duration(ago)).max(1),
        }
    }
    pub fn duration(self, duration: u64) -> u64 {
        self.new.true_duration(self.old.shown_duration(duration))
    }
    fn is_step(self) -> bool {
        self.old.shown(self.now) != self.new.shown(self.now)
    }
}

impl Engine {
    /// Sets the offset of a node's wall clock from the true time, and ends the drift of both clocks.
    pub(super) fn set_skew(&mut self, node: usize, nanoseconds: i64) {
        self.change_clock(node, NodeClock::Wall, self.clock.skewed(nanoseconds));
        self.set_drift(node, NodeClock::Monotonic, 0);
    }
    /// Sets the rate of a clock from now on, so that the clock does not jump.
    pub(super) fn set_drift(&mut self, node: usize, clock: NodeClock, ppm: i64) {
        let old = self.clock.dial(node, clock);
        if old.ppm != ppm {
            self.change_clock(node, clock, old.with_drift(ppm, self.clock.now()));
        }
    }

    fn change_clock(&mut self, node: usize, clock: NodeClock, new: Dial) {
        let change = Change { clock, old: self.clock.dial(node, clock), new, now: self.clock.now() };
        self.clock.set_dial(node, clock, new);
        let processes = self.processes_of(node);
        self.move_deadlines(&processes, change);
        for process in &processes {
            self.move_signal_timers(*process, change);
        }
        self.move_timer_descriptors(&processes, change);
        self.wake();
    }

    fn move_deadlines(&mut self, processes: &[usize], change: Change) {
        let threads = self.threads.values_mut().filter(|thread| processes.contains(&thread.process));
        let mut threads: Vec<_> = threads.filter(|thread| thread.deadline_clock == change.clock).collect();
        // Sort by creation order, because kernel thread IDs vary between runs.
        threads.sort_by_cached_key(|thread| (thread.process, thread.order));
        for thread in threads {
            let Some(deadline) = thread.deadline.filter(|deadline| *deadline > change.now) else { continue };
            let deadline = change.time(deadline);
            thread.deadline = Some(deadline);
            if thread.state != State::Waiting {
                continue;
            }
            if matches!(thread.wait, WaitFor::Objects(_)) {
                // The objects know the wait by its number, so the thread must repeat its call to get a new one.
                self.world.woken.push((thread.tid, thread.waits));
            } else {
                thread.waits += 1;
                self.world.events.add(deadline, Event::Timeout { tid: thread.tid, wait: thread.waits });
            }
        }
    }

    fn move_timer_descriptors(&mut self, processes: &[usize], change: Change) {
        let descriptors = processes.iter().flat_map(|process| self.processes[*process].descriptors.values());
        for object in descriptors.map(|descriptor| descriptor.object).collect::<BTreeSet<_>>() {
            let Kind::Timer(timer) = &mut self.world.object(object).kind else { continue };
            let is_cancelled = timer.is_cancelled_by_step && change.is_step();
            timer.is_cancelled |= is_cancelled;
            let has_new_period = timer.next != 0 && timer.interval != 0 && change.old.ppm != change.new.ppm;
            if timer.clock() == change.clock && (timer.next > change.now || has_new_period) {
                timer.next = change.time(timer.next);
                timer.interval = change.duration(timer.interval);
                timer.generation += 1;
                let (next, generation) = (timer.next, timer.generation);
                self.world.events.add(next, Event::Timer { object, generation });
            }
            if is_cancelled {
                self.world.notify(object);
            }
        }
    }
}
