//! Clocks, sleeps and alarms.
use super::{sleep_until, Answer, Caller, Outcome::*};
use crate::engine::clock::{MICROSECOND, MILLISECOND, SECOND};
use crate::engine::kernel::memory::{self, pair};
use crate::engine::threads::AlarmClock;
use crate::engine::world::agenda::Event;
use crate::engine::Engine;
use libc::*;

/// `sched_yield` with no other thread ready must let time pass faster than one call at a time.
const YIELD: u64 = 10 * MICROSECOND;
/// A thread whose last `WAITS` calls were all waits, and which sleeps for no longer than `NAP`, only watches the others, as
/// Go's monitor does: it looks every `WATCH`.
const NAP: u64 = 100 * MICROSECOND;
const WAITS: u32 = 10;
const WATCH: u64 = 10 * MILLISECOND;
const TICK: u64 = 10 * MILLISECOND;

impl Engine {
    /// A timespec in a program's memory.
    pub(super) fn duration_at(&self, c: Caller, address: u64) -> Result<u64, i32> {
        let bytes = memory::read_array::<16>(c.tid, address).ok_or(EFAULT)?;
        let (seconds, rest) = (memory::u64_at(&bytes, 0), memory::u64_at(&bytes, 8));
        if rest >= SECOND || seconds as i64 > i64::MAX / 2 || (seconds as i64) < 0 {
            return Err(EINVAL);
        }
        Ok(seconds.saturating_mul(SECOND).saturating_add(rest))
    }
    /// The same where no time means no limit.
    pub(super) fn limit_at(&self, c: Caller, address: u64) -> Result<Option<u64>, i32> {
        (address != 0).then(|| self.duration_at(c, address)).transpose()
    }
    /// When a moment of this node's wall clock is, on the monotonic clock.
    pub(super) fn on_monotonic_clock(&self, c: Caller, time: u64) -> u64 {
        time.saturating_add_signed(-self.clock.wall_offset(c.node)).max(1)
    }
    /// The same for a moment that the caller will wait for, also if the clock jumps meanwhile.
    pub(super) fn wall_clock_deadline(&mut self, c: Caller, time: u64) -> u64 {
        if let Some(thread) = self.threads.get_mut(&c.tid) {
            thread.waits_for_wall_clock = true;
        }
        self.on_monotonic_clock(c, time)
    }
    fn wall_clock(&self, c: Caller) -> u64 {
        (self.clock.now() as i64 + self.clock.wall_offset(c.node)) as u64
    }
    pub(super) fn is_wall_clock(clock: u64) -> bool {
        matches!(clock as i32, CLOCK_REALTIME | CLOCK_REALTIME_COARSE | CLOCK_TAI | CLOCK_REALTIME_ALARM)
    }
    fn store(&self, c: Caller, address: u64, bytes: &[u8]) -> Answer {
        if address != 0 && !memory::write(c.tid, address, bytes) {
            return Err(EFAULT);
        }
        Ok(Return(0))
    }

    /// Clocks of processor time stand for what passed altogether.
    pub(super) fn clock_gettime(&mut self, c: Caller) -> Answer {
        let time = if Self::is_wall_clock(c.args[0]) { self.wall_clock(c) } else { self.clock.now() };
        self.store(c, c.args[1], &pair(time / SECOND, time % SECOND))
    }
    pub(super) fn gettimeofday(&mut self, c: Caller) -> Answer {
        let time = self.wall_clock(c);
        self.store(c, c.args[0], &pair(time / SECOND, time % SECOND / MICROSECOND))
    }
    pub(super) fn time(&mut self, c: Caller) -> Answer {
        let seconds = self.wall_clock(c) / SECOND;
        self.store(c, c.args[0], &seconds.to_le_bytes())?;
        Ok(Return(seconds as i64))
    }

    /// When a wait ends that shall last so long. It may be late, as anywhere, so that fewer threads wake one by one.
    pub(super) fn late(&self, duration: u64) -> u64 {
        self.clock.now().saturating_add(duration).saturating_add(self.config.slack_ns)
    }
    pub(super) fn nanosleep(&mut self, c: Caller) -> Answer {
        let duration = self.duration_at(c, c.args[0])?;
        let thread = &self.threads[&c.tid];
        let in_go = self.world.talker(c.node).and_then(|_| self.processes[c.process].sysmon.sleep(thread, duration));
        let watches = duration <= NAP && thread.waits_only >= WAITS;
        sleep_until(self.late(in_go.unwrap_or(if watches { WATCH } else { duration })), 0)
    }
    pub(super) fn clock_nanosleep(&mut self, c: Caller) -> Answer {
        let (time, now) = (self.duration_at(c, c.args[2])?, self.clock.now());
        let until = match c.args[1] as i32 & TIMER_ABSTIME {
            0 => self.late(time),
            _ if Self::is_wall_clock(c.args[0]) => self.wall_clock_deadline(c, time),
            _ => time,
        };
        if until <= now {
            return Ok(Return(0));
        }
        sleep_until(until, 0)
    }
    pub(super) fn sched_yield(&mut self) -> Answer {
        self.schedule.end_turn();
        if self.schedule.others_are_ready() {
            return Ok(Return(0));
        }
        sleep_until(self.clock.now() + YIELD, 0)
    }
    /// A thread stands still for a while, as on a busy machine. Without it, with one thread at a time that is switched only
    /// at calls, races stay hidden.
    pub(super) fn stall(&mut self) -> Answer {
        self.clock.stall_after(self.stall_random.within((1, 2 * self.config.stall_reads + 1)));
        sleep_until(self.clock.now() + self.stall_random.within(self.config.stall_ns), 0)
    }

    fn set_alarm(&mut self, c: Caller, first: u64, every: u64) -> AlarmClock {
        let now = self.clock.now();
        let alarm = &mut self.processes[c.process].alarm;
        let before = AlarmClock { next: alarm.next.saturating_sub(now), ..*alarm };
        let next = if first > 0 { now.saturating_add(first) } else { 0 };
        *alarm = AlarmClock { next, every, setting: alarm.setting + 1 };
        if first > 0 {
            self.world.agenda.add(next, Event::Alarm { process: c.process, setting: before.setting + 1 });
        }
        before
    }
    pub(in crate::engine) fn alarm_rings(&mut self, process: usize, setting: u64) {
        let alarm = &mut self.processes[process].alarm;
        if alarm.setting != setting || alarm.next == 0 {
            return;
        }
        alarm.next = if alarm.every > 0 { alarm.next + alarm.every } else { 0 };
        if alarm.next > 0 {
            self.world.agenda.add(alarm.next, Event::Alarm { process, setting });
        }
        self.send_signal(process, SIGALRM);
    }
    pub(super) fn alarm(&mut self, c: Caller) -> Answer {
        let before = self.set_alarm(c, u64::from(c.args[0] as u32) * SECOND, 0);
        Ok(Return(before.next.div_ceil(SECOND) as i64))
    }
    pub(super) fn setitimer(&mut self, c: Caller) -> Answer {
        if c.args[0] != ITIMER_REAL as u64 {
            // To compute takes no time here, so a timer of processor time never fires.
            return self.store(c, c.args[2], &[0; 32]);
        }
        let bytes = memory::read_array::<32>(c.tid, c.args[1]).ok_or(EFAULT)?;
        let before = self.set_alarm(c, memory::timeval_at(&bytes, 16), memory::timeval_at(&bytes, 0));
        self.store(c, c.args[2], &timer_value(before))
    }
    pub(super) fn getitimer(&mut self, c: Caller) -> Answer {
        if c.args[0] != ITIMER_REAL as u64 {
            return self.store(c, c.args[1], &[0; 32]);
        }
        let alarm = self.processes[c.process].alarm;
        let left = AlarmClock { next: alarm.next.saturating_sub(self.clock.now()), ..alarm };
        self.store(c, c.args[1], &timer_value(left))
    }

    /// What the machine really spent would differ from run to run.
    pub(super) fn times(&mut self, c: Caller) -> Answer {
        self.store(c, c.args[0], &[0; 32])?;
        Ok(Return((self.clock.now() / TICK) as i64))
    }
    pub(super) fn getrusage(&mut self, c: Caller) -> Answer {
        self.store(c, c.args[1], &[0; 144])
    }
}

fn timer_value(alarm: AlarmClock) -> [u8; 32] {
    let mut bytes = [0; 32];
    bytes[..16].copy_from_slice(&pair(alarm.every / SECOND, alarm.every % SECOND / MICROSECOND));
    bytes[16..].copy_from_slice(&pair(alarm.next / SECOND, alarm.next % SECOND / MICROSECOND));
    bytes
}
