//! The `eventfd`, `timerfd`, `signalfd` and `inotify` system calls.
use crate::engine::Engine;
use crate::engine::clock::{NodeClock, SECOND};
use crate::engine::kernel::memory::{self, pair};
use crate::engine::syscalls::{Answer, Caller, Outcome::*};
use crate::engine::world::World;
use crate::engine::world::event_queue::Event;
use crate::engine::world::file_watch::FileWatch;
use crate::engine::world::object::{Kind, Timer};
use libc::*;

impl Engine {
    pub(crate) fn eventfd(&mut self, c: Caller) -> Answer {
        let [initial, flags, ..] = c.args;
        let flags = if c.number == SYS_eventfd2 { flags as i32 } else { 0 };
        let counter = Kind::Counter { value: initial as u32 as u64, is_semaphore: flags & EFD_SEMAPHORE != 0 };
        self.answer_with_new(c, counter, flags & EFD_NONBLOCK != 0, flags & EFD_CLOEXEC != 0)
    }

    pub(crate) fn signalfd(&mut self, c: Caller) -> Answer {
        let [number, mask_at, _, flags, ..] = c.args;
        let flags = if c.number == SYS_signalfd4 { flags as i32 } else { 0 };
        let mask = memory::read_u64(c.tid, mask_at).ok_or(EFAULT)?;
        if let Some(object) = self.object(c, number) {
            if let Kind::Signals { mask: old, .. } = &mut self.world.object(object).kind {
                *old = mask;
                return Ok(Kernel);
            }
            return Err(EINVAL);
        }
        let signals = Kind::Signals { process: self.processes[c.process].pid, mask };
        self.answer_with_new(c, signals, flags & SFD_NONBLOCK != 0, flags & SFD_CLOEXEC != 0)
    }

    pub(crate) fn inotify_init(&mut self, c: Caller) -> Answer {
        let [flags, ..] = c.args;
        let flags = if c.number == SYS_inotify_init1 { flags as i32 } else { 0 };
        let object = self.world.add(Kind::Files(FileWatch::new()?), flags & IN_NONBLOCK != 0);
        self.world.file_watches.push(object);
        self.answer_with(c, object, None, flags & IN_CLOEXEC != 0)
    }

    pub(crate) fn timerfd_create(&mut self, c: Caller) -> Answer {
        let [clock, flags, ..] = c.args;
        let timer = Timer { is_wall_clock: Self::is_wall_clock(clock), ..Timer::default() };
        let flags = flags as i32;
        self.answer_with_new(c, Kind::Timer(timer), flags & TFD_NONBLOCK != 0, flags & TFD_CLOEXEC != 0)
    }
    fn timer(&mut self, c: Caller) -> Result<(usize, Timer), i32> {
        let [number, ..] = c.args;
        let object = self.object(c, number).ok_or(EBADF)?;
        match self.world.object(object).kind {
            Kind::Timer(timer) => Ok((object, timer)),
            _ => Err(EINVAL),
        }
    }
    fn put_timer(&self, c: Caller, address: u64, timer: Timer) -> Answer {
        let left = if timer.next == 0 { 0 } else { timer.next.saturating_sub(self.clock.now()).max(1) };
        let dial = self.clock.dial(c.node, timer.clock());
        let encode = |time: u64| pair(time / SECOND, time % SECOND);
        let [interval, left] = [timer.interval, left].map(|duration| encode(dial.shown_duration(duration)));
        if address != 0 && !memory::write(c.tid, address, &[interval, left].concat()) {
            return Err(EFAULT);
        }
        Ok(Return(0))
    }
    pub(crate) fn timerfd_gettime(&mut self, c: Caller) -> Answer {
        let [_, setting_at, ..] = c.args;
        let (_, timer) = self.timer(c)?;
        self.put_timer(c, setting_at, timer)
    }
    pub(crate) fn timerfd_settime(&mut self, c: Caller) -> Answer {
        let [_, flags, new_at, old_at, ..] = c.args;
        let (object, before) = self.timer(c)?;
        let (interval, first) = (self.duration_at(c, new_at)?, self.duration_at(c, new_at + 16)?);
        let is_absolute = flags as i32 & TFD_TIMER_ABSTIME != 0;
        let dial = self.clock.dial(c.node, NodeClock::of_timer(before.is_wall_clock, is_absolute));
        let next = match first {
            0 => 0,
            _ if is_absolute => dial.true_time(first),
            _ => self.clock.after(c.node, first),
        };
        let interval = dial.true_duration(interval);
        let is_cancelled_by_step = is_absolute && before.is_wall_clock && flags as i32 & TFD_TIMER_CANCEL_ON_SET != 0;
        let generation = before.generation + 1;
        let timer =
            Timer { next, interval, generation, is_absolute, is_cancelled_by_step, is_cancelled: false, ..before };
        self.world.object(object).kind = Kind::Timer(timer);
        if next > 0 {
            self.world.events.add(next, Event::Timer { object, generation: timer.generation });
        }
        // As on Linux, the timer is set even if the call reports a step that no read has reported.
        if before.is_cancelled && is_cancelled_by_step && next > 0 {
            return Err(ECANCELED);
        }
        self.put_timer(c, old_at, before)
    }
}

impl World {
    pub fn fire_timer(&mut self, object: usize, generation: u64) {
        let now = self.clock.now();
        let Some(Kind::Timer(timer)) = self.find(object).map(|object| &object.kind) else { return };
        if timer.generation != generation || timer.next == 0 {
            return;
        }
        if let Some(missed) = now.saturating_sub(timer.next).checked_div(timer.interval) {
            // Schedule the next expiration even if this one has not been read.
            let next = timer.next + (missed + u64::from(timer.next <= now)) * timer.interval;
            self.events.add(next, Event::Timer { object, generation });
        }
        self.notify(object);
    }
}
