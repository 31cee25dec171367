//! The deterministic round-robin scheduler. Exactly one thread of the simulation runs at a time.
use crate::engine::collections::VecMap;
use std::collections::VecDeque;

/// The virtual time for which a thread may keep running while others are runnable, in nanoseconds.
pub const TIME_SLICE: u64 = 200_000;

/// The reason why a runnable thread is not scheduled.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Pause {
    Node(usize),
    /// The process was stopped by `SIGSTOP`.
    Process(usize),
    /// The sweep of requests has stalled the thread with this ID.
    Thread(i32),
    /// The thread with this ID has stalled by chance.
    Stalled(i32),
    /// The thread with this ID waits for its node's virtual CPU.
    Working(i32),
}

#[derive(Default)]
pub struct Schedule {
    ready: VecDeque<i32>,
    /// The threads that are runnable but paused.
    paused: VecMap<Pause, Vec<i32>>,
    current: i32,
    slice_start: u64,
}

impl Schedule {
    /// Puts the running thread at the front of the queue. Called when the thread makes a system call.
    pub fn called(&mut self, tid: i32) {
        self.ready.push_front(tid);
        self.current = tid;
    }
    pub fn add(&mut self, tid: i32) {
        self.ready.push_back(tid);
    }
    pub fn others_are_ready(&self) -> bool {
        !self.ready.is_empty()
    }
    /// Returns the end of the current time slice, or `u64::MAX` if no other thread is runnable.
    pub fn slice_end(&self) -> u64 {
        if self.ready.is_empty() { u64::MAX } else { self.slice_start + TIME_SLICE }
    }
    pub fn end_slice(&mut self) {
        self.slice_start = 0;
    }
    pub fn next(&mut self, now: u64) -> Option<i32> {
        if self.ready.front() == Some(&self.current) {
            if now - self.slice_start < TIME_SLICE {
                return self.ready.pop_front();
            }
            self.ready.rotate_left(1);
        }
        self.slice_start = now;
        self.current = self.ready.pop_front()?;
        Some(self.current)
    }
    pub fn pause(&mut self, why: Pause, tid: i32) {
        self.paused.entry(why).or_default().push(tid);
    }
    pub fn resume(&mut self, why: Pause) {
        self.ready.extend(self.paused.remove(&why).unwrap_or_default());
    }
    pub fn forget(&mut self, tid: i32) {
        self.ready.retain(|ready| *ready != tid);
        for threads in self.paused.values_mut() {
            threads.retain(|paused| *paused != tid);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_thread_yields_at_the_end_of_its_time_slice() {
        let mut schedule = Schedule::default();
        schedule.add(1);
        schedule.add(2);
        assert_eq!(schedule.next(1000 * TIME_SLICE), Some(1));
        schedule.called(1);
        assert_eq!(schedule.next(1000 * TIME_SLICE + 1), Some(1));
        schedule.called(1);
        assert_eq!(schedule.next(1001 * TIME_SLICE), Some(2));
    }

    #[test]
    fn a_paused_thread_runs_after_resume() {
        let mut schedule = Schedule::default();
        schedule.pause(Pause::Node(3), 7);
        assert_eq!(schedule.next(0), None);
        schedule.resume(Pause::Node(3));
        assert_eq!(schedule.next(0), Some(7));
    }
}
