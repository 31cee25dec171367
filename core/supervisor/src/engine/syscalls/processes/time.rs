//! System calls for clocks, sleeps and alarms.
use crate::engine::clock::{MICROSECOND, MILLISECOND, SECOND};
use crate::engine::kernel::memory::{self, pair};
use crate::engine::syscalls::{sleep_until, Answer, Caller, Outcome::*};
use crate::engine::threads::AlarmClock;
use crate::engine::world::event_queue::Event;
use crate::engine::Engine;
use libc::*;

/// The virtual duration of `sched_yield` when no other thread is runnable. The duration exceeds the cost of an ordinary
/// system call, so that yield loops advance the clock quickly.
const YIELD: u64 = 10 * MICROSECOND;
/// The longest sleep that identifies a monitor thread, such as Go's sysmon. After `MONITOR_WAITS` consecutive waits, a
/// thread's sleeps of up to this length are extended to `MONITOR_INTERVAL`.
const SHORT_SLEEP: u64 = 100 * MICROSECOND;
const MONITOR_WAITS: u32 = 10;
const MONITOR_INTERVAL: u64 = 10 * MILLISECOND;
const TICK: u64 = 10 * MILLISECOND;

impl Engine {
    /// Reads a `timespec` from the caller's memory and returns it in nanoseconds.
    pub(crate) fn duration_at(&self, c: Caller, address: u64) -> Result<u64, i32> {
        let bytes = memory::read_array::<16>(c.tid, address).ok_or(EFAULT)?;
        let (seconds, rest) = (memory::u64_at(&bytes, 0), memory::u64_at(&bytes, 8));
        if rest >= SECOND || seconds as i64 > i64::MAX / 2 || (seconds as i64) < 0 {
            return Err(EINVAL);
        }
        Ok(seconds.saturating_mul(SECOND).saturating_add(rest))
    }
    /// Reads an optional timeout from the caller's memory. A null `address` means no timeout.
    pub(crate) fn timeout_at(&self, c: Caller, address: u64) -> Result<Option<u64>, i32> {
        (address != 0).then(|| self.duration_at(c, address)).transpose()
    }
    /// Converts a time on the caller's wall clock to the monotonic clock.
    pub(crate) fn on_monotonic_clock(&self, c: Caller, time: u64) -> u64 {
        time.saturating_add_signed(-self.clock.wall_offset(c.node)).max(1)
    }
    /// Converts a wall-clock deadline to the monotonic clock. Also flags the calling thread, so that the deadline is
    /// adjusted if the wall clock jumps.
    pub(crate) fn wall_clock_deadline(&mut self, c: Caller, time: u64) -> u64 {
        if let Some(thread) = self.threads.get_mut(&c.tid) {
            thread.waits_for_wall_clock = true;
        }
        self.on_monotonic_clock(c, time)
    }
    fn wall_clock(&self, c: Caller) -> u64 {
        (self.clock.now() as i64 + self.clock.wall_offset(c.node)) as u64
    }
    pub(crate) fn is_wall_clock(clock: u64) -> bool {
        matches!(clock as i32, CLOCK_REALTIME | CLOCK_REALTIME_COARSE | CLOCK_TAI | CLOCK_REALTIME_ALARM)
    }
    fn store(&self, c: Caller, address: u64, bytes: &[u8]) -> Answer {
        if address != 0 && !memory::write(c.tid, address, bytes) {
            return Err(EFAULT);
        }
        Ok(Return(0))
    }

    /// Handles `clock_gettime`. CPU-time clocks report the monotonic time.
    pub(crate) fn clock_gettime(&mut self, c: Caller) -> Answer {
        let time = if Self::is_wall_clock(c.args[0]) { self.wall_clock(c) } else { self.clock.now() };
        self.store(c, c.args[1], &pair(time / SECOND, time % SECOND))
    }
    pub(crate) fn gettimeofday(&mut self, c: Caller) -> Answer {
        let time = self.wall_clock(c);
        self.store(c, c.args[0], &pair(time / SECOND, time % SECOND / MICROSECOND))
    }
    pub(crate) fn time(&mut self, c: Caller) -> Answer {
        let seconds = self.wall_clock(c) / SECOND;
        self.store(c, c.args[0], &seconds.to_le_bytes())?;
        Ok(Return(seconds as i64))
    }

    /// Returns the monotonic time at which a wait of `duration` ends. Timer slack is added, so that threads wake in
    /// batches.
    pub(crate) fn deadline_after(&self, duration: u64) -> u64 {
        self.clock.now().saturating_add(duration).saturating_add(self.config.slack_ns)
    }
    pub(crate) fn nanosleep(&mut self, c: Caller) -> Answer {
        let duration = self.duration_at(c, c.args[0])?;
        let thread = &self.threads[&c.tid];
        let in_go =
            self.world.maelstrom_stdio(c.node).and_then(|_| self.processes[c.process].sysmon.sleep(thread, duration));
        let watches = duration <= SHORT_SLEEP && thread.consecutive_waits >= MONITOR_WAITS;
        sleep_until(self.deadline_after(in_go.unwrap_or(if watches { MONITOR_INTERVAL } else { duration })), 0)
    }
    pub(crate) fn clock_nanosleep(&mut self, c: Caller) -> Answer {
        let (time, now) = (self.duration_at(c, c.args[2])?, self.clock.now());
        let until = match c.args[1] as i32 & TIMER_ABSTIME {
            0 => self.deadline_after(time),
            _ if Self::is_wall_clock(c.args[0]) => self.wall_clock_deadline(c, time),
            _ => time,
        };
        if until <= now {
            return Ok(Return(0));
        }
        sleep_until(until, 0)
    }
    pub(crate) fn sched_yield(&mut self) -> Answer {
        self.schedule.end_slice();
        if self.schedule.others_are_ready() {
            return Ok(Return(0));
        }
        sleep_until(self.clock.now() + YIELD, 0)
    }
    /// Suspends the calling thread for a random time, as a loaded machine might. Without such stalls, threads would
    /// switch only at system calls, and some races would never occur.
    pub(crate) fn stall(&mut self) -> Answer {
        self.clock.stall_after(self.stall_random.within((1, 2 * self.config.stall_reads + 1)));
        sleep_until(self.clock.now() + self.stall_random.within(self.config.stall_ns), 0)
    }

    fn set_alarm(&mut self, c: Caller, first: u64, interval: u64) -> AlarmClock {
        let now = self.clock.now();
        let alarm = &mut self.processes[c.process].alarm;
        let before = AlarmClock { next: alarm.next.saturating_sub(now), ..*alarm };
        let next = if first > 0 { now.saturating_add(first) } else { 0 };
        *alarm = AlarmClock { next, interval, generation: alarm.generation + 1 };
        if first > 0 {
            self.world.events.add(next, Event::Alarm { process: c.process, generation: before.generation + 1 });
        }
        before
    }
    pub(in crate::engine) fn fire_alarm(&mut self, process: usize, generation: u64) {
        let alarm = &mut self.processes[process].alarm;
        if alarm.generation != generation || alarm.next == 0 {
            return;
        }
        alarm.next = if alarm.interval > 0 { alarm.next + alarm.interval } else { 0 };
        if alarm.next > 0 {
            self.world.events.add(alarm.next, Event::Alarm { process, generation });
        }
        self.send_signal(process, SIGALRM);
    }
    pub(crate) fn alarm(&mut self, c: Caller) -> Answer {
        let before = self.set_alarm(c, u64::from(c.args[0] as u32) * SECOND, 0);
        Ok(Return(before.next.div_ceil(SECOND) as i64))
    }
    pub(crate) fn setitimer(&mut self, c: Caller) -> Answer {
        if c.args[0] != ITIMER_REAL as u64 {
            // Computation consumes no virtual time, so CPU-time timers never fire.
            return self.store(c, c.args[2], &[0; 32]);
        }
        let bytes = memory::read_array::<32>(c.tid, c.args[1]).ok_or(EFAULT)?;
        let before = self.set_alarm(c, memory::timeval_at(&bytes, 16), memory::timeval_at(&bytes, 0));
        self.store(c, c.args[2], &timer_value(before))
    }
    pub(crate) fn getitimer(&mut self, c: Caller) -> Answer {
        if c.args[0] != ITIMER_REAL as u64 {
            return self.store(c, c.args[1], &[0; 32]);
        }
        let alarm = self.processes[c.process].alarm;
        let left = AlarmClock { next: alarm.next.saturating_sub(self.clock.now()), ..alarm };
        self.store(c, c.args[1], &timer_value(left))
    }

    /// Reports zero CPU time, because the real value varies between runs.
    pub(crate) fn times(&mut self, c: Caller) -> Answer {
        self.store(c, c.args[0], &[0; 32])?;
        Ok(Return((self.clock.now() / TICK) as i64))
    }
    pub(crate) fn getrusage(&mut self, c: Caller) -> Answer {
        self.store(c, c.args[1], &[0; 144])
    }
}

fn timer_value(alarm: AlarmClock) -> [u8; 32] {
    let mut bytes = [0; 32];
    bytes[..16].copy_from_slice(&pair(alarm.interval / SECOND, alarm.interval % SECOND / MICROSECOND));
    bytes[16..].copy_from_slice(&pair(alarm.next / SECOND, alarm.next % SECOND / MICROSECOND));
    bytes
}
