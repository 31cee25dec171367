//! Seeded replacements for `getrandom` and `/dev/urandom`.
use crate::engine::Engine;
use crate::engine::kernel::memory::{self, TRANSFER_MAX};
use crate::engine::kernel::procfs;
use crate::engine::syscalls::{Answer, Caller, Outcome::*};
use libc::EFAULT;

/// The size of the file that replaces `/dev/urandom` and holds random bytes. The replacement is a real file, so that it
/// also supports the system calls that the supervisor does not emulate.
pub(crate) const RANDOM_FILE: usize = 1 << 16;

impl Engine {
    pub(crate) fn getrandom(&mut self, c: Caller) -> Answer {
        let [buffer, length, ..] = c.args;
        let bytes = self.processes[c.process].random.bytes((length as usize).min(TRANSFER_MAX));
        if !memory::write(c.tid, buffer, &bytes) {
            return Err(EFAULT);
        }
        self.record.received(&bytes);
        Ok(Return(bytes.len() as i64))
    }

    /// Handles `read` and `readv` on a regular file, usually by passing the call to the kernel.
    ///
    /// `/dev/urandom` is replaced by a file of finite size. A read past the end of that file gets newly generated
    /// random bytes.
    pub(crate) fn read_file(&mut self, c: Caller) -> Answer {
        let [number, ..] = c.args;
        let number = number as i32;
        let link = std::fs::read_link(format!("/proc/{}/fd/{number}", c.tid));
        if !link.is_ok_and(|name| name.as_os_str() == "/memfd:random (deleted)") {
            return Ok(Kernel);
        }
        let buffers = self.call_buffers(c);
        let count = buffers.iter().fold(0, |sum, (_, length)| length.saturating_add(sum)).min(TRANSFER_MAX);
        if procfs::descriptor(c.tid, number).0 as usize + count <= RANDOM_FILE {
            return Ok(Kernel);
        }
        let bytes = self.processes[c.process].random.bytes(count);
        self.scatter(c, &bytes, &buffers)?;
        self.record.received(&bytes);
        Ok(Return(count as i64))
    }
}
