//! Copying between the supervisor and a program's buffers.
use crate::engine::Engine;
use crate::engine::kernel::memory::{self, TRANSFER_MAX};
use crate::engine::syscalls::Caller;
use libc::*;

/// The maximum number of buffers in one call (`IOV_MAX`).
pub const PIECES_MAX: u64 = 1024;

/// The address and length of a buffer in tracee memory.
pub type Buffer = (u64, usize);

/// Returns the total length of `buffers`, capped at the maximum number of bytes that Linux transfers in one call.
pub fn total(buffers: &[Buffer]) -> usize {
    buffers.iter().fold(0, |sum: usize, (_, length)| sum.saturating_add(*length)).min(0x7fff_f000)
}
/// Returns `buffers` without their first `skip` bytes.
pub fn after(buffers: &[Buffer], mut skip: usize) -> Vec<Buffer> {
    let rest = |(address, length): &Buffer| {
        let skipped = skip.min(*length);
        skip -= skipped;
        (address.wrapping_add(skipped as u64), length - skipped)
    };
    buffers.iter().map(rest).collect()
}

impl Engine {
    pub(crate) fn buffers(&self, c: Caller, address: u64, count: u64) -> Vec<Buffer> {
        let list = memory::read(c.tid, address, count.min(PIECES_MAX) as usize * 16);
        list.as_chunks::<16>()
            .0
            .iter()
            .map(|piece| (memory::u64_at(piece, 0), memory::u64_at(piece, 8) as usize))
            .collect()
    }
    /// Returns the buffers of a call in the `read` or `write` family.
    pub(crate) fn call_buffers(&self, c: Caller) -> Vec<Buffer> {
        let [_, address, count, ..] = c.args;
        match c.number {
            SYS_readv | SYS_writev => self.buffers(c, address, count),
            _ => vec![(address, count as usize)],
        }
    }
    /// Returns the buffers of a call in the `read` or `write` family. Unlike `call_buffers`, fails if the array of
    /// buffers is too long or unreadable.
    pub(super) fn checked_buffers(&self, c: Caller) -> Result<Vec<Buffer>, i32> {
        let [_, _, count, ..] = c.args;
        let count = if matches!(c.number, SYS_readv | SYS_writev) { count } else { 1 };
        let error = if count > PIECES_MAX { EINVAL } else { EFAULT };
        Some(self.call_buffers(c)).filter(|buffers| buffers.len() as u64 == count).ok_or(error)
    }
    /// Copies `bytes` into the caller's buffers.
    pub(crate) fn scatter(&self, c: Caller, bytes: &[u8], buffers: &[Buffer]) -> Result<(), i32> {
        let mut rest = bytes;
        for (address, length) in buffers {
            let (piece, after) = rest.split_at(rest.len().min(*length));
            if !memory::write(c.tid, *address, piece) {
                return Err(EFAULT);
            }
            rest = after;
        }
        Ok(())
    }
    /// Copies at most `count_max` bytes out of the caller's buffers, starting at offset `skip`.
    pub(crate) fn gather(
        &self,
        c: Caller,
        buffers: &[Buffer],
        mut skip: usize,
        count_max: usize,
    ) -> Result<Vec<u8>, i32> {
        let mut bytes = vec![];
        for (address, length) in buffers {
            let skipped = skip.min(*length);
            skip -= skipped;
            let wanted = (length - skipped).min(count_max - bytes.len());
            let piece = memory::read(c.tid, address + skipped as u64, wanted);
            if piece.len() < wanted.min(TRANSFER_MAX) {
                return Err(EFAULT);
            }
            bytes.extend_from_slice(&piece);
        }
        Ok(bytes)
    }
}
