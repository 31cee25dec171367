//! Reading and writing of eventfd, timerfd, signalfd and inotify descriptors.
use super::buffers::{Buffer, total};
use crate::engine::Engine;
use crate::engine::kernel::memory::{self, TRANSFER_MAX};
use crate::engine::syscalls::{Answer, Caller, Outcome::*};
use crate::engine::world::object::{COUNTER_MAX, Kind, Timer};
use libc::*;

impl Engine {
    pub(super) fn read_events(&mut self, c: Caller, object: usize, buffers: &[Buffer]) -> Answer {
        let (count_max, now) = (total(buffers).min(TRANSFER_MAX), self.clock.now());
        if matches!(self.world.object(object).kind, Kind::Signals { .. }) {
            return if self.world.readiness(object) == 0 { self.block_on(c, object, 0, true) } else { Ok(Kernel) };
        }
        let received = match &mut self.world.object(object).kind {
            Kind::Counter { .. } | Kind::Timer(_) if count_max < 8 => Err(EINVAL),
            Kind::Counter { value: 0, .. } => Err(EAGAIN),
            Kind::Counter { value, is_semaphore } => {
                let taken = if *is_semaphore { 1 } else { *value };
                *value -= taken;
                Ok(taken.to_le_bytes().to_vec())
            }
            Kind::Files(watch) => watch.read(count_max),
            Kind::Timer(timer) => expirations(timer, now).map(|count| count.to_le_bytes().to_vec()),
            _ => Err(EINVAL),
        };
        let bytes = match received {
            Err(EAGAIN) => return self.block_on(c, object, 0, true),
            received => received?,
        };
        self.world.notify(object);
        self.wake();
        self.scatter(c, &bytes, buffers)?;
        self.record.received(&bytes);
        Ok(Return(bytes.len() as i64))
    }

    pub(super) fn write_events(&mut self, c: Caller, object: usize, buffers: &[Buffer]) -> Answer {
        let Kind::Counter { value, .. } = &mut self.world.object(object).kind else { return Err(EINVAL) };
        let counted = buffers.first().filter(|_| total(buffers) >= 8).and_then(|(at, _)| memory::read_u64(c.tid, *at));
        let added = counted.filter(|added| *added < u64::MAX).ok_or(EINVAL)?;
        if added > COUNTER_MAX - *value {
            return self.block_on(c, object, 0, false);
        }
        *value += added;
        self.world.notify(object);
        self.wake();
        Ok(Return(8))
    }
}

/// Returns the number of times that `timer` has expired since the last read, and resets that count.
fn expirations(timer: &mut Timer, now: u64) -> Result<u64, i32> {
    if std::mem::take(&mut timer.is_cancelled) {
        // Linux discards the expirations too, and does not restart a periodic timer that has expired.
        if timer.next <= now {
            timer.next = 0;
        }
        return Err(ECANCELED);
    }
    if timer.next == 0 || timer.next > now {
        return Err(EAGAIN);
    }
    if timer.interval == 0 {
        timer.next = 0;
        return Ok(1);
    }
    let count = 1 + (now - timer.next) / timer.interval;
    timer.next += count * timer.interval;
    Ok(count)
}
