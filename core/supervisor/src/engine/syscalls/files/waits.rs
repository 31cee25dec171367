//! The effect of disk faults on system calls, and the blocking of threads on disk I/O.
use super::writes::Write;
use crate::engine::Engine;
use crate::engine::disk::{Access, Effect, Sync};
use crate::engine::syscalls::{Answer, Caller, Outcome::*};
use crate::engine::threads::WaitFor;
use std::path::Path;

/// The longest duration of a sync on a file that has no unsynced data. Such a sync is fast even on a slow disk.
const CLEAN_SYNC_NS_MAX: u64 = 1_000_000;

/// The action that completes a thread's system call once its disk I/O has finished.
pub(super) enum Work {
    Syncs(Vec<Sync>),
    /// A write to a file that was opened with `O_DSYNC`.
    Write(Write),
}

pub(super) struct DiskWait {
    pub caller: Caller,
    ends: u64,
    pub work: Work,
}

/// Blocks the caller until `time`, or until its call is retried for another reason.
pub(super) fn retry_at(time: Option<u64>) -> Answer {
    Ok(Wait(WaitFor::Objects(vec![]), time))
}

impl Engine {
    /// Applies the disk's active fault to an access, and returns the extra delay. If the fault fails or blocks the
    /// access, `Err` holds the outcome of the system call.
    pub(super) fn disk_effect(&mut self, c: Caller, access: Access) -> Result<u64, Answer> {
        match self.disks.get_mut(&c.node).map_or(Effect::None, |disk| disk.effect(access, c.tid)) {
            Effect::None => Ok(0),
            Effect::Delay(time) => Ok(time),
            Effect::Fail(error) => Err(Err(error)),
            Effect::Wait => Err(retry_at(None)),
        }
    }
    /// Like `disk_effect`, for a sync of `file`.
    pub(super) fn sync_effect(&mut self, c: Caller, file: &Path) -> Result<u64, Answer> {
        self.disk_effect(c, Access::Sync).inspect(|_| self.count_sync(c, file))
    }
    /// Returns the answer to a write or a sync that fails by itself, or at which the node is held so that it can fail.
    pub(super) fn failure_of_call(&mut self, c: Caller, event: &str, path: &Path) -> Option<Answer> {
        if c.number == libc::SYS_sync {
            return None; // it cannot report an error
        }
        if self.disks.get_mut(&c.node)?.fails_call(c.tid) {
            match self.is_in_disk_wait(c.tid).then(|| self.take_work(c.tid)).flatten() {
                Some(Work::Syncs(syncs)) => {
                    for sync in syncs {
                        let scope = self.disks.get_mut(&c.node)?.abandon_sync(sync);
                        self.fail_sync(c, c.args[0] as i32, scope, libc::EIO);
                    }
                }
                Some(Work::Write(write)) => self.fail_synchronous_write(c, &write, libc::EIO),
                None => {}
            }
            return Some(Err(libc::EIO));
        }
        self.pass_call(c, event, path).then(|| retry_at(Some(self.clock.now())))
    }
    pub(super) fn take_work(&mut self, tid: i32) -> Option<Work> {
        self.files.waits.remove(&tid).map(|wait| wait.work)
    }
    /// Returns the time at which a sync that begins now ends. `is_clean` is true if the sync has no data to write.
    pub(super) fn sync_end(&mut self, node: usize, delay: u64, is_clean: bool) -> u64 {
        let aimed = self.disks.get(&node).map_or(0, |disk| disk.aimed_delay());
        let time = self.disk_random.within(self.config.sync_ns);
        self.clock.now() + if is_clean { time.min(CLEAN_SYNC_NS_MAX) } else { time } + delay + aimed
    }

    /// Blocks the caller for the duration of a sync.
    pub(super) fn wait_for_disk(&mut self, c: Caller, delay: u64, work: Work) -> Answer {
        let is_clean = match (&work, self.disks.get(&c.node)) {
            (Work::Syncs(syncs), Some(disk)) => syncs.iter().all(|sync| disk.is_clean(sync)),
            _ => false,
        };
        let ends = self.sync_end(c.node, delay, is_clean);
        self.forget_dead_waits();
        self.files.waits.insert(c.tid, DiskWait { caller: c, ends, work });
        retry_at(Some(ends))
    }
    pub(super) fn forget_dead_waits(&mut self) {
        self.files.waits.retain(|tid, wait| self.threads.get(tid).is_some_and(|t| t.call.id == wait.caller.id));
    }
    /// Returns whether the current call of thread `tid` has begun to wait for its disk.
    pub(crate) fn is_in_disk_wait(&self, tid: i32) -> bool {
        let call = self.threads.get(&tid).map(|thread| thread.call.id);
        self.files.waits.get(&tid).is_some_and(|wait| Some(wait.caller.id) == call)
    }
    /// Keeps the caller blocked if the disk I/O of its retried system call is still in progress. Returns `None` once
    /// the I/O has finished.
    pub(super) fn go_on_waiting(&mut self, c: Caller) -> Option<Answer> {
        let ends = self.files.waits.get(&c.tid)?.ends;
        if self.clock.now() < ends {
            return Some(retry_at(Some(ends)));
        }
        self.disk_effect(c, Access::Read).err()
    }
}
