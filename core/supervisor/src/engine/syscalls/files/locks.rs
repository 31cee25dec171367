//! Blocking file locks.
//!
//! The kernel manages the locks, but a thread that blocked in the kernel would halt the whole simulation. The
//! supervisor therefore polls until no conflicting lock remains, and then forwards the call to the kernel.
use super::paths::descriptor_link;
use super::waits::retry_at;
use crate::engine::clock::MILLISECOND;
use crate::engine::disk::handles::reopen;
use crate::engine::kernel::{memory, procfs};
use crate::engine::syscalls::{Answer, Caller, Outcome::*};
use crate::engine::Engine;
use libc::*;
use std::fs::{self, File};
use std::os::fd::AsRawFd;

const RETRY: u64 = MILLISECOND;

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
        if is_free {
            Ok(Kernel)
        } else {
            self.try_later()
        }
    }

    /// Handles `F_SETLKW` and `F_OFD_SETLKW`.
    pub(crate) fn wait_for_record_lock(&mut self, c: Caller) -> Answer {
        let [number, command, lock_at, ..] = c.args;
        let Some(file) = self.file_to_lock(c) else { return Ok(Kernel) };
        let bytes = memory::read_array::<32>(c.tid, lock_at).ok_or(EFAULT)?;
        // SAFETY: `struct flock` consists of 32 bytes of integers, so every bit pattern is valid.
        let mut lock: libc::flock = unsafe { std::mem::transmute(bytes) };
        if i32::from(lock.l_whence) == SEEK_CUR {
            let offset = procfs::descriptor(c.tid, number as i32).0;
            (lock.l_whence, lock.l_start) = (SEEK_SET as i16, lock.l_start.saturating_add(offset as i64));
        }
        // SAFETY: `F_GETLK` reads and writes one `struct flock`, which `lock` is.
        if i32::from(lock.l_type) == F_UNLCK || unsafe { fcntl(file.as_raw_fd(), F_GETLK, &mut lock) } != 0 {
            return Ok(Kernel);
        }
        let is_own = match command as i32 {
            F_SETLKW => lock.l_pid == self.processes[c.process].pid,
            _ => lock.l_pid == -1 && Self::own_locks(c, "OFDLCK").iter().any(|own| own[5] == lock.l_start.to_string()),
        };
        if i32::from(lock.l_type) == F_UNLCK || is_own {
            Ok(Kernel)
        } else {
            self.try_later()
        }
    }
}
