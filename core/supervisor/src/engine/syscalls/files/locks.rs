//! Blocking file locks.
//!
//! The kernel manages the locks, but a thread that blocked in the kernel would halt the whole simulation. The
//! supervisor therefore polls until no conflicting lock remains, and then forwards the call to the kernel.
use super::paths::descriptor_link;
use super::waits::retry_at;
use crate::engine::Engine;
use crate::engine::clock::MILLISECOND;
use crate::engine::disk::handles::reopen;
use crate::engine::kernel::{memory, procfs};
use crate::engine::syscalls::{Answer, Caller, Outcome::*};
use crate::engine::threads::{State, Thread};
use libc::*;
use std::fs::{self, File};
use std::os::fd::AsRawFd;
use std::os::unix::fs::MetadataExt;

const RETRY: u64 = MILLISECOND;
/// The number of waiting processes that are followed in search of a deadlock. Linux gives up after about as many.
const CHAIN_MAX: usize = 12;

/// Parses the locks of type `kind` from a file in `/proc`. The fields of each lock are the type, `ADVISORY`, `READ` or
/// `WRITE`, the owner, the file, and the first and last byte.
fn locks_in(path: &str, kind: &str) -> Vec<Vec<String>> {
    let text = fs::read_to_string(path).unwrap_or_default();
    let words = |line: &str| line.split_whitespace().skip_while(|word| *word != kind).map(String::from).collect();
    text.lines().filter(|line| !line.contains("->")).map(words).filter(|words: &Vec<_>| words.len() >= 7).collect()
}

impl Engine {
    fn try_later(&self) -> Answer {
        retry_at(Some(self.clock.now() + RETRY))
    }
    /// Opens the caller's file again, so that the supervisor can test its locks.
    fn file_to_lock(&mut self, c: Caller) -> Option<File> {
        let [number, ..] = c.args;
        self.open_file(c, number as i32)?;
        reopen(&descriptor_link(c, number as i32), false).ok()
    }
    fn own_locks(c: Caller, kind: &str) -> Vec<Vec<String>> {
        let [number, ..] = c.args;
        locks_in(&format!("/proc/{}/fdinfo/{}", c.tid, number as i32), kind)
    }

    pub(crate) fn flock(&mut self, c: Caller) -> Answer {
        let [_, operation, ..] = c.args;
        let operation = operation as i32;
        let file = matches!(operation, LOCK_SH | LOCK_EX).then(|| self.file_to_lock(c));
        let Some(file) = file.flatten() else { return Ok(Kernel) };
        // SAFETY: `flock` takes no pointers, and `file` is open. Closing the file releases the lock.
        let is_free = unsafe { flock(file.as_raw_fd(), operation | LOCK_NB) } == 0;
        let is_free = is_free
            || Self::own_locks(c, "FLOCK").first().is_some_and(|own| {
                // The caller converts its lock, which succeeds unless another has a shared lock too.
                let holders = || locks_in("/proc/locks", "FLOCK").iter().filter(|lock| lock[4] == own[4]).count();
                own[2] == "WRITE" || holders() <= 1
            });
        if is_free { Ok(Kernel) } else { self.try_later() }
    }

    /// Handles `F_SETLKW` and `F_OFD_SETLKW`.
    pub(crate) fn wait_for_record_lock(&mut self, c: Caller) -> Answer {
        match self.record_lock_holder(c)? {
            None => Ok(Kernel),
            Some(holder) if is_process_lock(c) && self.waits_for_locks_of(holder, c.process) => Err(EDEADLK),
            Some(_) => self.try_later(),
        }
    }

    /// Returns the PID of a process whose lock is in the way of the one that a call requests. The PID is -1 if that
    /// lock belongs to an open file description.
    fn record_lock_holder(&mut self, c: Caller) -> Result<Option<i32>, i32> {
        let [number, _, lock_at, ..] = c.args;
        let Some(file) = self.file_to_lock(c) else { return Ok(None) };
        let bytes = memory::read_array::<32>(c.tid, lock_at).ok_or(EFAULT)?;
        // SAFETY: `struct flock` consists of 32 bytes of integers, so every bit pattern is valid.
        let mut wanted: libc::flock = unsafe { std::mem::transmute(bytes) };
        let origin = match i32::from(wanted.l_whence) {
            SEEK_SET => 0,
            SEEK_CUR => procfs::descriptor(c.tid, number as i32).0,
            SEEK_END => file.metadata().map_or(0, |data| data.len()),
            _ => return Ok(None),
        };
        (wanted.l_whence, wanted.l_start) = (SEEK_SET as i16, wanted.l_start.saturating_add(origin as i64));
        let mut lock = wanted;
        // SAFETY: `F_GETLK` reads and writes one `struct flock`, which `lock` is.
        let has_failed = unsafe { fcntl(file.as_raw_fd(), F_GETLK, &mut lock) } != 0;
        if has_failed || i32::from(lock.l_type) == F_UNLCK {
            return Ok(None);
        }
        let pid = self.processes[c.process].pid;
        let has_same_start = |own: &Vec<String>| own[5] == lock.l_start.to_string();
        Ok(match is_process_lock(c) {
            true if lock.l_pid == pid => other_holder(&file, &wanted, pid),
            false if lock.l_pid == -1 && Self::own_locks(c, "OFDLCK").iter().any(has_same_start) => None,
            _ => Some(lock.l_pid),
        })
    }

    /// Returns whether the process with the PID `holder` waits for a lock of `process`, directly or through others.
    ///
    /// Each wait is tested again, because its lock may have been released since the waiter last polled.
    fn waits_for_locks_of(&mut self, mut holder: i32, process: usize) -> bool {
        for _ in 0..CHAIN_MAX {
            let Some(&waiter) = self.pids.get(&holder) else { return false };
            if waiter == process {
                return true;
            }
            let is_blocked = |thread: &&Thread| {
                let is_in_call = matches!(thread.state, State::Waiting | State::Called) && thread.has_waited;
                thread.process == waiter && is_in_call && thread.is_in(&[SYS_fcntl])
            };
            let blocked = self.threads.values().filter(is_blocked).min_by_key(|thread| thread.order);
            let call = blocked.map(|thread| self.caller(waiter, thread.call)).filter(|call| is_process_lock(*call));
            let Some(Ok(Some(next))) = call.map(|call| self.record_lock_holder(call)) else { return false };
            holder = next;
        }
        false
    }
}

/// Returns whether a call waits for a lock that belongs to its process. Linux detects deadlocks only among such locks.
fn is_process_lock(c: Caller) -> bool {
    c.args[1] as i32 == F_SETLKW
}

/// Returns a process other than `pid` whose lock on `file` is in the way of `wanted`. `F_GETLK` reports only the first
/// lock in the supervisor's way, which may be one that the caller is about to convert.
fn other_holder(file: &File, wanted: &libc::flock, pid: i32) -> Option<i32> {
    let (locks, inode) = (locks_in("/proc/locks", "POSIX"), format!(":{}", file.metadata().ok()?.ino()));
    let own = locks.iter().find(|lock| lock[3] == pid.to_string() && lock[4].ends_with(&inode))?;
    let end = if wanted.l_len == 0 { i64::MAX } else { wanted.l_start.saturating_add(wanted.l_len) };
    let bytes = wanted.l_start.min(end)..wanted.l_start.max(end);
    let is_in_the_way = |lock: &&Vec<String>| {
        // The last byte of a lock that reaches the end of the file is `EOF`.
        let [first, last] = [&lock[5], &lock[6]].map(|byte| byte.parse().unwrap_or(i64::MAX));
        let is_exclusive = lock[2] == "WRITE" || i32::from(wanted.l_type) == F_WRLCK;
        lock[4] == own[4] && lock[3] != own[3] && is_exclusive && first < bytes.end && bytes.start <= last
    };
    locks.iter().find(is_in_the_way)?[3].parse().ok()
}
