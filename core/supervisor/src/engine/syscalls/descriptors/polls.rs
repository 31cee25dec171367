//! The `poll` and `select` system calls.
use crate::engine::Engine;
use crate::engine::arch::abi::*;
use crate::engine::clock::MILLISECOND;
use crate::engine::kernel::memory;
use crate::engine::syscalls::{Answer, Caller, Outcome::*};
use crate::engine::threads::WaitFor;
use crate::engine::world::object::{ERROR, HANG_UP, IN, OUT};

const DESCRIPTORS_MAX: u64 = 1 << 16;
/// The events for which a regular file is always ready.
const FILE_EVENTS: u32 = IN | OUT | (POLLRDNORM | POLLWRNORM) as u32;
/// One entry for each descriptor set of `select`: the event to request, and the events that count as ready.
const SETS: [(u32, u32); 3] = [(IN, IN | HANG_UP | ERROR), (OUT, OUT | ERROR), (POLLPRI as u32, POLLPRI as u32)];
const SET_BITS: usize = 64;
/// The number of consecutive non-blocking polls that may find nothing ready before a thread is throttled.
///
/// Each poll of a throttled thread blocks for up to `THROTTLED_POLL`, as if other threads were using the CPU.
const EMPTY_POLLS_MAX: u32 = 10;
const THROTTLED_POLL: u64 = 10 * MILLISECOND;

impl Engine {
    /// Returns the ready events of each `(descriptor, requested events)` pair, and the objects to wait on.
    fn ready_events(&self, c: Caller, wanted: &[(i32, u32)]) -> (Vec<u32>, Vec<usize>) {
        let mut objects = vec![];
        let ready_events = |&(number, events): &(i32, u32)| match self.object(c, number as u64) {
            _ if number < 0 => 0,
            Some(object) => {
                objects.push(object);
                self.world.readiness(object) & (events | ERROR | HANG_UP)
            }
            // Regular files are always ready. Descriptors that are not open report POLLNVAL.
            None if std::fs::symlink_metadata(format!("/proc/{}/fd/{number}", c.tid)).is_ok() => events & FILE_EVENTS,
            None => POLLNVAL as u32,
        };
        (wanted.iter().map(ready_events).collect(), objects)
    }
    /// Blocks a polling thread on `objects`. Returns `None` if a descriptor is ready or the timeout has expired.
    fn wait_for_any(&mut self, c: Caller, hits: i64, objects: Vec<usize>, limit: Option<u64>) -> Option<Answer> {
        let (now, late) = (self.clock.now(), limit.map(|limit| self.deadline_after(c.node, limit)));
        let thread = self.threads.get_mut(&c.tid)?;
        thread.empty_polls = if hits == 0 { thread.empty_polls + 1 } else { 0 };
        let deadline = thread.deadline.or(match limit {
            Some(0) if thread.empty_polls > EMPTY_POLLS_MAX => Some(now + THROTTLED_POLL),
            Some(0) => None,
            _ => late,
        });
        let wait = WaitFor::Objects(objects);
        if hits > 0 || thread.is_timed_out {
            let thread = &self.threads[&c.tid];
            self.store_time_left(thread, thread.deadline);
            return None;
        }
        if limit == Some(0) && deadline.is_none() {
            // Even a call that does not wait delivers the signals that its mask unblocks.
            return self.interruption(c.tid, &wait, None);
        }
        Some(Ok(Wait(wait, deadline)))
    }

    pub(crate) fn poll(&mut self, c: Caller) -> Answer {
        let [address, count, timeout, ..] = c.args;
        if count > DESCRIPTORS_MAX {
            return Err(EINVAL);
        }
        let list = memory::read(c.tid, address, count as usize * 8);
        if list.len() < count as usize * 8 {
            return Err(EFAULT);
        }
        let wanted: Vec<(i32, u32)> = list
            .as_chunks::<8>()
            .0
            .iter()
            .map(|item| (memory::u32_at(item, 0) as i32, u32::from(u16::from_le_bytes([item[4], item[5]]))))
            .collect();
        let (found, objects) = self.ready_events(c, &wanted);
        let hits = found.iter().filter(|events| **events != 0).count() as i64;
        let limit = match c.number {
            SYS_poll if (timeout as i32) < 0 => None,
            SYS_poll => Some(timeout as u32 as u64 * MILLISECOND),
            _ => self.timeout_at(c, timeout)?,
        };
        if let Some(wait) = self.wait_for_any(c, hits, objects, limit) {
            return wait;
        }
        for (i, events) in found.iter().enumerate() {
            memory::write(c.tid, address + 8 * i as u64 + 6, &(*events as u16).to_le_bytes());
        }
        Ok(Return(hits))
    }

    pub(crate) fn select(&mut self, c: Caller) -> Answer {
        let [count, _, _, _, timeout_at, _] = c.args;
        let count = usize::try_from(count as i32).map_err(|_| EINVAL)?.min(DESCRIPTORS_MAX as usize);
        let bytes = count.div_ceil(SET_BITS) * 8;
        let read = |address| if address == 0 { vec![0; bytes] } else { memory::read(c.tid, address, bytes) };
        let sets: Vec<Vec<u8>> = c.args[1..4].iter().map(|address| read(*address)).collect();
        if sets.iter().any(|set| set.len() < bytes) {
            return Err(EFAULT);
        }
        let has = |set: &[u8], number: usize| set[number / 8] >> (number % 8) & 1 == 1;
        let events = |n| sets.iter().zip(SETS).filter(|(set, _)| has(set, n)).map(|(_, (asked, _))| asked).sum();
        let wanted: Vec<(i32, u32)> =
            (0..count).map(|n| (n as i32, events(n))).filter(|(_, events)| *events != 0).collect();
        let (found, objects) = self.ready_events(c, &wanted);
        let (mut result, mut hits) = (vec![vec![0u8; bytes]; 3], 0);
        for ((number, events), found) in wanted.iter().zip(&found) {
            if *found & POLLNVAL as u32 != 0 {
                return Err(EBADF);
            }
            let number = *number as usize;
            for (set, (asked, counts)) in result.iter_mut().zip(SETS) {
                if events & asked == 0 || found & counts == 0 {
                    continue;
                }
                set[number / 8] |= 1 << (number % 8);
                hits += 1;
            }
        }
        let limit = match (timeout_at, c.number) {
            (0, _) => None,
            (address, SYS_select) => Some(self.timeval_at(c, address)?),
            (address, _) => self.timeout_at(c, address)?,
        };
        if let Some(wait) = self.wait_for_any(c, hits, objects, limit) {
            return wait;
        }
        for (address, set) in c.args[1..4].iter().zip(&result).filter(|(address, _)| **address != 0) {
            memory::write(c.tid, *address, set);
        }
        Ok(Return(hits))
    }
}
