//! The `futex` system call.
use crate::engine::Engine;
use crate::engine::clock::NodeClock;
use crate::engine::kernel::{memory, procfs};
use crate::engine::syscalls::{Answer, Caller, Outcome::*};
use crate::engine::threads::{FutexKey, Thread, WaitFor};
use libc::*;

const ANY: u32 = u32::MAX;

impl Engine {
    /// Wakes up to `count` waiters whose bitset intersects `bits`, and returns how many were woken.
    pub(in crate::engine) fn futex_wake(&mut self, key: FutexKey, count: u64, bits: u32) -> i64 {
        let Some(queue) = self.futexes.get(&key) else { return 0 };
        let matches = |tid: &&i32| matches!(self.threads[tid].wait, WaitFor::Futex(_, wanted) if wanted & bits != 0);
        let woken: Vec<i32> = queue.iter().filter(matches).take(count as usize).copied().collect();
        for tid in &woken {
            self.answer_later(*tid, Ok(0));
        }
        woken.len() as i64
    }

    /// Wakes the threads that wait for a robust mutex whose owner has exited. The kernel marks such a mutex, but cannot
    /// wake waiters that are blocked in the supervisor.
    pub(in crate::engine) fn wake_robust_futexes(&mut self, node: usize) {
        let is_abandoned = |thread: &&Thread| {
            let [address, operation, expected, ..] = thread.call.args;
            self.processes[thread.process].node == node
                && operation as i32 & FUTEX_PRIVATE_FLAG == 0
                && expected as u32 & FUTEX_WAITERS != 0
                && memory::read_u32(thread.tid, address) != Some(expected as u32)
        };
        let waiting = self.futexes.values().flatten().filter_map(|tid| self.threads.get(tid));
        let mut woken: Vec<_> = waiting.filter(is_abandoned).map(|t| (t.process, t.order, t.tid)).collect();
        woken.sort_unstable();
        for (.., tid) in woken {
            self.answer_later(tid, Ok(0));
        }
    }

    /// Returns the key of the futex at `address`. A futex that is shared between processes is identified by inode and
    /// offset.
    fn futex_key(&self, c: Caller, address: u64) -> FutexKey {
        let [_, operation, ..] = c.args;
        let shared =
            if operation as i32 & FUTEX_PRIVATE_FLAG == 0 { procfs::shared_place(c.tid, address) } else { None };
        shared.map_or(FutexKey::Private(c.process, address), |(file, at)| FutexKey::Shared(c.node, file, at))
    }

    pub(crate) fn futex(&mut self, c: Caller) -> Answer {
        let [address, operation, value, value2, address2, value3] = c.args;
        let key = self.futex_key(c, address);
        match operation as i32 & !(FUTEX_PRIVATE_FLAG | FUTEX_CLOCK_REALTIME) {
            FUTEX_WAIT => self.futex_wait(c, key, ANY),
            FUTEX_WAIT_BITSET => self.futex_wait(c, key, value3 as u32),
            FUTEX_WAKE => {
                if let Some(first) = self.futexes.get(&key).and_then(|queue| queue.front()) {
                    self.processes[c.process].sysmon.woke(c.tid, *first);
                }
                Ok(Return(self.futex_wake(key, value, ANY)))
            }
            FUTEX_WAKE_BITSET => Ok(Return(self.futex_wake(key, value, value3 as u32))),
            FUTEX_REQUEUE => self.futex_requeue(c, key, value, value2),
            FUTEX_CMP_REQUEUE if memory::read_u32(c.tid, address) != Some(value3 as u32) => Err(EAGAIN),
            FUTEX_CMP_REQUEUE => self.futex_requeue(c, key, value, value2),
            FUTEX_WAKE_OP => {
                let before = memory::read_u32(c.tid, address2).ok_or(EFAULT)?;
                let (after, also) = wake_op(value3 as u32, before);
                memory::write(c.tid, address2, &after.to_le_bytes());
                let mut woken = self.futex_wake(key, value, ANY);
                if also {
                    woken += self.futex_wake(self.futex_key(c, address2), value2, ANY);
                }
                Ok(Return(woken))
            }
            _ => {
                // C libraries probe for these operations, and report to the program that they are missing.
                self.refused(c, "priority-inheritance futexes");
                Err(ENOSYS)
            }
        }
    }

    fn futex_wait(&mut self, c: Caller, key: FutexKey, bits: u32) -> Answer {
        let [address, operation, expected, timeout, ..] = c.args;
        if memory::read_u32(c.tid, address).ok_or(EFAULT)? != expected as u32 {
            return Err(EAGAIN);
        }
        let now = self.clock.now();
        let is_relative = operation as i32 & !(FUTEX_PRIVATE_FLAG | FUTEX_CLOCK_REALTIME) == FUTEX_WAIT;
        let deadline = self.timeout_at(c, timeout)?.map(|time| match () {
            () if is_relative => self.clock.after(c.node, time),
            () if operation as i32 & FUTEX_CLOCK_REALTIME != 0 => self.deadline_at(c, NodeClock::Wall, time),
            () => self.deadline_at(c, NodeClock::Monotonic, time),
        });
        let deadline = self.threads[&c.tid].deadline.or(deadline);
        if deadline.is_some_and(|deadline| deadline <= now) {
            return Err(ETIMEDOUT);
        }
        Ok(Wait(WaitFor::Futex(key, bits), deadline))
    }

    fn futex_requeue(&mut self, c: Caller, key: FutexKey, to_wake: u64, to_move: u64) -> Answer {
        let [_, _, _, _, address2, _] = c.args;
        let target = self.futex_key(c, address2);
        let woken = self.futex_wake(key, to_wake, ANY);
        let waiting = self.futexes.get(&key).map_or(0, |queue| queue.len()).min(to_move as usize);
        for _ in 0..if target == key { 0 } else { waiting } {
            let Some(&tid) = self.futexes.get(&key).and_then(|queue| queue.front()) else { break };
            self.leave_futex(tid);
            if let Some(WaitFor::Futex(place, _)) = self.threads.get_mut(&tid).map(|thread| &mut thread.wait) {
                *place = target;
            }
            self.futexes.entry(target).or_default().push_back(tid);
        }
        Ok(Return(woken + waiting as i64))
    }
}

/// Evaluates a `FUTEX_WAKE_OP` operation. Returns the new value of the second futex, and whether to wake its waiters.
fn wake_op(code: u32, before: u32) -> (u32, bool) {
    let signed = |bits: u32| (bits << 20) as i32 >> 20;
    let (operation, comparison) = (code >> 28 & 7, code >> 24 & 15);
    let (argument, limit) = (signed(code >> 12), signed(code));
    let argument = if code >> 31 == 1 { 1 << (argument & 31) } else { argument as u32 };
    let after = match operation {
        0 => argument,
        1 => before.wrapping_add(argument),
        2 => before | argument,
        3 => before & !argument,
        _ => before ^ argument,
    };
    let before = before as i32;
    let also = match comparison {
        0 => before == limit,
        1 => before != limit,
        2 => before < limit,
        3 => before <= limit,
        4 => before > limit,
        _ => before >= limit,
    };
    (after, also)
}

#[cfg(test)]
mod tests {
    use super::wake_op;

    #[test]
    fn wake_op_changes_the_word_and_compares_what_it_was() {
        // FUTEX_OP(FUTEX_OP_ADD, 1, FUTEX_OP_CMP_GT, 2)
        assert_eq!(wake_op(1 << 28 | 4 << 24 | 1 << 12 | 2, 3), (4, true));
        // FUTEX_OP(FUTEX_OP_SET, 0, FUTEX_OP_CMP_GT, 1), as used by older glibc condition variables
        assert_eq!(wake_op(4 << 24 | 1, 1), (0, false));
    }
}
