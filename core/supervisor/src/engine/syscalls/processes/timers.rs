//! The timers that send signals: `alarm`, interval timers and POSIX timers.
use super::time::TimeSource;
use crate::engine::Engine;
use crate::engine::clock::{Dial, MICROSECOND, NodeClock, SECOND};
use crate::engine::clock_changes::Change;
use crate::engine::collections::VecMap;
use crate::engine::kernel::memory::{self, pair};
use crate::engine::signals::{Signals, bit};
use crate::engine::syscalls::{Answer, Caller, Outcome::*};
use crate::engine::world::event_queue::Event;
use libc::*;

/// The virtual time that it takes to read an armed CPU-time timer.
///
/// This cost helps a loop that polls the timer. Computation takes no virtual time, so such a loop would otherwise need
/// a million iterations for each second on the timer.
const CPU_TIMER_READ: u64 = 100 * MICROSECOND;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum TimerId {
    /// `ITIMER_REAL`, `ITIMER_VIRTUAL` or `ITIMER_PROF`.
    Interval(i32),
    Posix(i32),
}

#[derive(Clone, Copy, Default)]
struct Timer {
    source: TimeSource,
    /// The signal to send, or 0 for none.
    signal: i32,
    /// The thread that receives the signal, or `None` for the process.
    receiver: Option<i32>,
    /// The `sigval` that the signal carries.
    value: u64,
    /// The time of the next expiration, or 0 if the timer is disarmed. Like `interval`, it is in true time.
    next: u64,
    interval: u64,
    is_absolute: bool,
    /// The overrun count of the last signal: the number of extra expirations that were merged into that signal. `None`
    /// if the timer has not sent a signal yet.
    overruns: Option<u64>,
}

impl Timer {
    /// Returns the clock that the timer follows, or `None` if it counts CPU time.
    fn clock(&self) -> Option<NodeClock> {
        (!self.source.is_cpu_time()).then(|| NodeClock::of_timer(self.source == TimeSource::Wall, self.is_absolute))
    }
}

#[derive(Default)]
pub struct Timers {
    by_id: VecMap<TimerId, Timer>,
    created: i32,
}

impl Timers {
    /// Deletes the timers that do not survive `execve`.
    pub fn exec(&mut self) {
        self.by_id.retain(|id, _| matches!(id, TimerId::Interval(_)));
    }
}

impl Engine {
    fn dial_of(&self, c: Caller, timer: &Timer) -> Dial {
        timer.clock().map(|clock| self.clock.dial(c.node, clock)).unwrap_or_default()
    }
    /// Returns the time that remains until a timer next expires, and the timer's interval.
    fn timer_setting(&self, c: Caller, timer: &Timer) -> (u64, u64) {
        let now = self.elapsed(timer.source);
        let left = match now.checked_sub(timer.next) {
            _ if timer.next == 0 => 0,
            None => timer.next - now,
            // A timer without a signal has no events, and is never advanced.
            Some(late) if timer.signal == 0 => late.checked_rem(timer.interval).map_or(0, |r| timer.interval - r),
            Some(_) => MICROSECOND,
        };
        let dial = self.dial_of(c, timer);
        (dial.shown_duration(left), dial.shown_duration(timer.interval))
    }
    /// Writes the timer's setting as an `itimerspec`. If `unit` is a microsecond, writes an `itimerval` instead.
    fn store_setting(&self, c: Caller, address: u64, timer: &Timer, unit: u64) -> Answer {
        let (left, interval) = self.timer_setting(c, timer);
        if left > 0 && address != 0 && timer.source.is_cpu_time() {
            self.clock.advance_to(self.clock.now() + CPU_TIMER_READ);
        }
        let encode = |time: u64| pair(time / SECOND, time % SECOND / unit);
        self.store(c, address, &[encode(interval), encode(left.div_ceil(unit).saturating_mul(unit))].concat())
    }
    fn put_process_timer(&mut self, process: usize, id: TimerId, timer: Timer) {
        self.processes[process].timers.by_id.insert(id, timer);
        if timer.next != 0 && timer.signal != 0 && !timer.source.is_cpu_time() {
            self.world.events.add(timer.next, Event::Alarm { process, timer: id });
        }
    }
    /// Returns `timer` with the first expiration and the interval that the caller has given.
    fn armed(&self, c: Caller, timer: Timer, first: u64, interval: u64) -> Timer {
        let dial = self.dial_of(c, &timer);
        let next = match first {
            0 => return Timer { next: 0, interval: 0, ..timer },
            _ if timer.is_absolute => dial.true_time(first),
            _ => self.elapsed(timer.source).saturating_add(dial.true_duration(first)),
        };
        Timer { next, interval: dial.true_duration(interval), ..timer }
    }

    fn interval_timer(&self, c: Caller, which: i32) -> Result<Timer, i32> {
        let (source, signal) = match which {
            ITIMER_REAL => (TimeSource::Monotonic, SIGALRM),
            ITIMER_VIRTUAL => (TimeSource::Process(c.process), SIGVTALRM),
            ITIMER_PROF => (TimeSource::Process(c.process), SIGPROF),
            _ => return Err(EINVAL),
        };
        let set = self.processes[c.process].timers.by_id.get(&TimerId::Interval(which));
        Ok(set.copied().unwrap_or(Timer { source, signal, ..Timer::default() }))
    }
    /// Sets an interval timer and returns its previous state.
    fn set_interval_timer(&mut self, c: Caller, which: i32, first: u64, interval: u64) -> Result<Timer, i32> {
        let before = self.interval_timer(c, which)?;
        self.put_process_timer(c.process, TimerId::Interval(which), self.armed(c, before, first, interval));
        Ok(before)
    }
    pub(crate) fn alarm(&mut self, c: Caller) -> Answer {
        let [seconds, ..] = c.args;
        let before = self.set_interval_timer(c, ITIMER_REAL, u64::from(seconds as u32) * SECOND, 0)?;
        Ok(Return(self.timer_setting(c, &before).0.div_ceil(SECOND) as i64))
    }
    pub(crate) fn setitimer(&mut self, c: Caller) -> Answer {
        let [which, new_at, old_at, ..] = c.args;
        let (interval, first) = match new_at {
            0 => (0, 0),
            address => (self.timeval_at(c, address)?, self.timeval_at(c, address.wrapping_add(16))?),
        };
        let before = self.set_interval_timer(c, which as i32, first, interval)?;
        self.store_setting(c, old_at, &before, MICROSECOND)
    }
    pub(crate) fn getitimer(&mut self, c: Caller) -> Answer {
        let [which, setting_at, ..] = c.args;
        self.store_setting(c, setting_at, &self.interval_timer(c, which as i32)?, MICROSECOND)
    }

    pub(crate) fn timer_create(&mut self, c: Caller) -> Answer {
        let [clock, event_at, id_at, ..] = c.args;
        let (source, id) = (self.time_source(c, clock as i32)?, self.processes[c.process].timers.created);
        let mut timer = Timer { source, signal: SIGALRM, value: id as u64, ..Timer::default() };
        if event_at != 0 {
            let event = memory::read_array::<20>(c.tid, event_at).ok_or(EFAULT)?;
            let [signal, notify, thread] = [8, 12, 16].map(|at| memory::u32_at(&event, at) as i32);
            (timer.value, timer.signal) = (memory::u64_at(&event, 0), signal);
            match notify {
                SIGEV_NONE => timer.signal = 0,
                _ if !(1..=64).contains(&signal) => return Err(EINVAL),
                SIGEV_SIGNAL | SIGEV_THREAD => {}
                SIGEV_THREAD_ID => {
                    let thread = self.thread_with_id(c.node, thread).filter(|thread| thread.process == c.process);
                    timer.receiver = Some(thread.ok_or(EINVAL)?.tid);
                }
                _ => return Err(EINVAL),
            }
        }
        if !memory::write(c.tid, id_at, &id.to_le_bytes()) {
            return Err(EFAULT);
        }
        self.processes[c.process].timers.created = id.checked_add(1).ok_or(EAGAIN)?;
        self.put_process_timer(c.process, TimerId::Posix(id), timer);
        Ok(Return(0))
    }
    fn posix_timer(&self, c: Caller) -> Result<(TimerId, Timer), i32> {
        let [id, ..] = c.args;
        let id = TimerId::Posix(id as i32);
        Ok((id, *self.processes[c.process].timers.by_id.get(&id).ok_or(EINVAL)?))
    }
    pub(crate) fn timer_settime(&mut self, c: Caller) -> Answer {
        let [_, flags, new_at, old_at, ..] = c.args;
        let (id, before) = self.posix_timer(c)?;
        let (interval, first) = (self.duration_at(c, new_at)?, self.duration_at(c, new_at.wrapping_add(16))?);
        let is_absolute = flags as i32 & TIMER_ABSTIME != 0;
        let timer = self.armed(c, Timer { is_absolute, overruns: None, ..before }, first, interval);
        self.put_process_timer(c.process, id, timer);
        self.store_setting(c, old_at, &before, 1)
    }
    pub(crate) fn timer_gettime(&mut self, c: Caller) -> Answer {
        let [_, setting_at, ..] = c.args;
        self.store_setting(c, setting_at, &self.posix_timer(c)?.1, 1)
    }
    pub(crate) fn timer_getoverrun(&mut self, c: Caller) -> Answer {
        Ok(Return(self.posix_timer(c)?.1.overruns.unwrap_or(0).min(i32::MAX as u64) as i64))
    }
    pub(crate) fn timer_delete(&mut self, c: Caller) -> Answer {
        let (id, _) = self.posix_timer(c)?;
        self.processes[c.process].timers.by_id.remove(&id);
        Ok(Return(0))
    }

    /// Sends the signal of a timer, if the timer is due.
    pub(crate) fn fire_alarm(&mut self, process: usize, id: TimerId) {
        let Some(mut timer) = self.processes[process].timers.by_id.get(&id).copied() else { return };
        let is_armed = timer.next != 0 && timer.signal != 0;
        let Some(late) = self.elapsed(timer.source).checked_sub(timer.next).filter(|_| is_armed) else { return };
        let missed = late.checked_div(timer.interval);
        timer.next = missed.map_or(0, |missed| timer.next.saturating_add((missed + 1).saturating_mul(timer.interval)));
        match id {
            TimerId::Interval(_) => self.send_signal(process, timer.signal),
            TimerId::Posix(number) => self.queue_timer_signal(process, number, &mut timer, missed.unwrap_or(0)),
        }
        self.put_process_timer(process, id, timer);
    }
    /// Sends the signal of a POSIX timer, or counts an overrun if its previous signal is still pending.
    fn queue_timer_signal(&mut self, process: usize, id: i32, timer: &mut Timer, missed: u64) {
        let pid = self.processes[process].pid;
        if let Some(overruns) = &mut timer.overruns
            && Signals::of(timer.receiver.unwrap_or(pid)).pending() & bit(timer.signal) != 0
        {
            return *overruns += missed + 1;
        }
        timer.overruns = Some(missed);
        let mut info = [0; size_of::<siginfo_t>() / 4];
        let (overruns, value) = (missed.min(i32::MAX as u64) as i32, timer.value);
        info[..8].copy_from_slice(&[timer.signal, 0, SI_TIMER, 0, id, overruns, value as i32, (value >> 32) as i32]);
        // SAFETY: both calls read one `siginfo_t`, which has the size of `info`.
        unsafe {
            match timer.receiver {
                Some(tid) => syscall(SYS_rt_tgsigqueueinfo, pid, tid, timer.signal, info.as_ptr()),
                None => syscall(SYS_rt_sigqueueinfo, pid, timer.signal, info.as_ptr()),
            }
        };
        match timer.receiver {
            Some(tid) => self.thread_signalled(tid),
            None => self.process_signalled(process),
        }
    }
    fn timer_ids(&self, process: usize, is_wanted: impl Fn(&Timer) -> bool) -> Vec<TimerId> {
        let timers = self.processes[process].timers.by_id.iter();
        timers.filter(|(_, timer)| timer.next != 0 && is_wanted(timer)).map(|(id, _)| *id).collect()
    }
    /// Fires each CPU-time timer of `process` that is due.
    pub(super) fn fire_cpu_timers(&mut self, process: usize) {
        for id in self.timer_ids(process, |timer| timer.source.is_cpu_time()) {
            self.fire_alarm(process, id);
        }
    }
    /// Reschedules the timers of a process that follow a clock which has changed.
    pub(in crate::engine) fn move_signal_timers(&mut self, process: usize, change: Change) {
        for id in self.timer_ids(process, |timer| timer.clock() == Some(change.clock)) {
            let timer = self.processes[process].timers.by_id[&id];
            let (next, interval) = (change.time(timer.next), change.duration(timer.interval));
            self.put_process_timer(process, id, Timer { next, interval, ..timer });
        }
    }
}
