//! Adjustment of absolute timeouts and timers when a node's wall clock jumps. Linux makes the same adjustment.
use super::threads::State;
use super::world::event_queue::Event;
use super::world::object::Kind;
use super::Engine;
use std::collections::BTreeSet;

impl Engine {
    /// Reschedules the wall-clock deadlines of `processes` after their clock jumped forward by `ahead` nanoseconds.
    pub(super) fn follow_jump(&mut self, processes: &[usize], ahead: i64) {
        let now = self.clock.now();
        let moved = |time: u64| time.saturating_add_signed(-ahead).max(now);

        let waiting = self.threads.values_mut().filter(|thread| thread.state == State::Waiting);
        let mut threads: Vec<_> =
            waiting.filter(|t| t.waits_for_wall_clock && processes.contains(&t.process)).collect();
        // Sort by creation order, because kernel thread IDs vary between runs.
        threads.sort_unstable_by_key(|thread| (thread.process, thread.order));
        for thread in threads {
            thread.waits += 1;
            thread.deadline = thread.deadline.map(moved);
            if let Some(deadline) = thread.deadline {
                self.world.events.add(deadline, Event::Timeout { tid: thread.tid, wait: thread.waits });
            }
        }

        for process in processes {
            self.move_wall_clock_timers(*process, moved);
        }

        let descriptors = processes.iter().flat_map(|process| self.processes[*process].descriptors.values());
        for object in descriptors.map(|descriptor| descriptor.object).collect::<BTreeSet<_>>() {
            let Kind::Timer(timer) = &mut self.world.object(object).kind else { continue };
            let is_cancelled = timer.is_cancelled_by_step && ahead != 0;
            timer.is_cancelled |= is_cancelled;
            if timer.is_wall_clock && timer.is_absolute && timer.next > now {
                (timer.next, timer.generation) = (moved(timer.next), timer.generation + 1);
                let (next, generation) = (timer.next, timer.generation);
                self.world.events.add(next, Event::Timer { object, generation });
            }
            if is_cancelled {
                self.world.notify(object);
            }
        }
        self.wake();
    }
}
