//! The virtual CPU of one node: a queue of jobs, of which only the first makes progress.
use crate::engine::clock::{SECOND, START};
use crate::engine::world::traffic::second_of;
use std::collections::{BTreeMap, VecDeque};

pub struct Job {
    pub tid: i32,
    /// The remaining work, in answers.
    pub work: f64,
}

#[derive(Default)]
pub struct Cpu {
    /// The time that one answer takes, or 0 if the capacity is unlimited.
    pub answer_ns: f64,
    pub jobs: VecDeque<Job>,
    /// The time up to which progress has been accounted for.
    updated: u64,
    /// The time for which the CPU was busy, by the second of the simulation.
    pub busy_ns: BTreeMap<u64, u64>,
}

impl Cpu {
    /// Returns the time at which the first job ends.
    pub fn due(&self) -> Option<u64> {
        self.jobs.front().map(|job| self.updated + (job.work * self.answer_ns).ceil() as u64)
    }

    /// Lets the time until `now` pass without progress.
    pub fn idle_until(&mut self, now: u64) {
        self.updated = now;
    }

    /// Works until `now`, or until the first job ends. In that case, returns the job's thread.
    pub fn work_until(&mut self, now: u64) -> Option<i32> {
        match self.due() {
            Some(due) if due <= now => {
                self.stay_busy_until(due);
                return self.jobs.pop_front().map(|job| job.tid);
            }
            Some(_) => {
                self.jobs[0].work -= (now - self.updated) as f64 / self.answer_ns;
                self.stay_busy_until(now);
            }
            None => self.idle_until(now),
        }
        None
    }

    fn stay_busy_until(&mut self, end: u64) {
        while self.updated < end {
            let second = second_of(self.updated);
            let step_end = end.min(START + (second + 1) * SECOND);
            *self.busy_ns.entry(second).or_default() += step_end - self.updated;
            self.updated = step_end;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_capacity_applies_to_the_rest_of_a_job() {
        let mut cpu = Cpu { answer_ns: 2e9, ..Cpu::default() };
        cpu.idle_until(START);
        cpu.jobs.extend([Job { tid: 1, work: 1.0 }, Job { tid: 2, work: 2.0 }]);
        assert_eq!(cpu.work_until(START + SECOND), None);
        cpu.answer_ns = 1e8;
        assert_eq!(cpu.due(), Some(START + SECOND + SECOND / 20));
        assert_eq!([(); 3].map(|()| cpu.work_until(START + 9 * SECOND)), [Some(1), Some(2), None]);
        assert_eq!(cpu.busy_ns, BTreeMap::from([(0, SECOND), (1, SECOND / 4)]));
    }
}
