//! Blocking file locks.
//!
//! The kernel manages the locks, but a thread that blocked in the kernel would halt the whole simulation. The
//! supervisor therefore polls until the lock is free.
use crate::engine::clock::MILLISECOND;
use crate::engine::kernel::{memory, sys};
use crate::engine::syscalls::{Answer, Caller, Outcome::*};
use crate::engine::threads::WaitFor;
use crate::engine::Engine;
use libc::*;
use std::fs::File;
use std::os::fd::AsRawFd;

const RETRY: u64 = MILLISECOND;

impl Engine {
    fn try_later(&self) -> Answer {
        Ok(Wait(WaitFor::Objects(vec![]), Some(self.clock.now() + RETRY)))
    }
    /// Duplicates one of the caller's descriptors into the supervisor.
    pub(crate) fn copy_descriptor(&self, c: Caller, number: i32) -> Result<File, i32> {
        sys::copy_descriptor(self.processes[c.process].pid, number).map_err(|_| EBADF)
    }

    /// Handles `flock`. The supervisor takes the lock through a duplicate of the caller's descriptor. This works
    /// because the lock belongs to the open file description, which both descriptors share.
    pub(crate) fn flock(&mut self, c: Caller) -> Answer {
        let operation = c.args[1] as i32;
        if operation & (LOCK_NB | LOCK_UN) != 0 {
            return Ok(Kernel);
        }
        let file = self.copy_descriptor(c, c.args[0] as i32)?;
        // SAFETY: `flock` takes no pointers, and `file` is open.
        if unsafe { flock(file.as_raw_fd(), operation | LOCK_NB) } == 0 {
            return Ok(Return(0));
        }
        match std::io::Error::last_os_error().raw_os_error() {
            Some(EWOULDBLOCK) => self.try_later(),
            error => Err(error.unwrap_or(EINVAL)),
        }
    }

    /// Handles `F_SETLKW`. A record lock belongs to a process, so the supervisor cannot take the lock for the caller.
    /// Instead, the supervisor polls until no conflicting lock remains, and then forwards the call to the kernel.
    pub(crate) fn wait_for_record_lock(&mut self, c: Caller) -> Answer {
        let file = self.copy_descriptor(c, c.args[0] as i32)?;
        let bytes = memory::read_array::<32>(c.tid, c.args[2]).ok_or(EFAULT)?;
        // SAFETY: `struct flock` consists of 32 bytes of integers, so every bit pattern is valid.
        let mut lock: libc::flock = unsafe { std::mem::transmute(bytes) };
        // SAFETY: `F_GETLK` reads and writes one `struct flock`, which `lock` is.
        if i32::from(lock.l_type) == F_UNLCK || unsafe { fcntl(file.as_raw_fd(), F_GETLK, &mut lock) } != 0 {
            return Ok(Kernel);
        }
        let is_free = i32::from(lock.l_type) == F_UNLCK || lock.l_pid == self.processes[c.process].pid;
        if is_free {
            Ok(Kernel)
        } else {
            self.try_later()
        }
    }
}
