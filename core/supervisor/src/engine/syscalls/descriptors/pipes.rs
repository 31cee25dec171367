//! The creation of anonymous pipes, the size of a pipe, and copies between pipes.
use super::ancillary::words;
use crate::engine::Engine;
use crate::engine::kernel::listener::Place;
use crate::engine::kernel::memory;
use crate::engine::syscalls::{Answer, Caller, Outcome::*};
use crate::engine::world::ancillary::Ancillary;
use crate::engine::world::pipe::{PAGE, Pipe, PipeEnd};
use libc::*;

/// The largest capacity that a program can request (`pipe-max-size`).
const CAPACITY_MAX: usize = 1 << 20;

impl Engine {
    pub(crate) fn pipe(&mut self, c: Caller) -> Answer {
        let [ends_at, flags, ..] = c.args;
        let flags = if c.number == SYS_pipe2 { flags as i32 } else { 0 };
        if flags & O_DIRECT != 0 {
            self.refused(c, "pipes in packet mode (O_DIRECT)");
        }
        if flags & !(O_NONBLOCK | O_CLOEXEC) != 0 {
            return Err(EINVAL);
        }
        let pipe = self.world.add_pipe(Pipe::new(None));
        let ends = [true, false].map(|reads| self.world.open_pipe(pipe, reads, !reads, flags & O_NONBLOCK != 0));
        self.answer_with_pair(c, ends, ends_at, flags & O_CLOEXEC != 0)
    }
    /// Completes a `pipe` or `socketpair` call. Writes a new descriptor for each of the `ends` to the array `target`.
    pub(super) fn answer_with_pair(&mut self, c: Caller, ends: [usize; 2], target: u64, close_on_exec: bool) -> Answer {
        let place = Place { close_on_exec, ..Place::default() };
        let is_writable = memory::write(c.tid, target, &[0xff; 8]);
        let [first, second] = ends.map(|end| {
            let number = if is_writable { self.install_descriptor(c, end, place) } else { Err(EFAULT) };
            number.inspect_err(|_| self.world.release(end))
        });
        memory::write(c.tid, target, &words(&[first? as u32, second? as u32]));
        Ok(Return(0))
    }

    /// Copies data from one pipe to another, without consuming it.
    pub(crate) fn tee(&mut self, c: Caller) -> Answer {
        let [input, output, count, flags, ..] = c.args;
        if flags as u32 & !(SPLICE_F_MOVE | SPLICE_F_NONBLOCK | SPLICE_F_MORE | SPLICE_F_GIFT) != 0 {
            return Err(EINVAL);
        }
        if count == 0 {
            return Ok(Return(0));
        }
        let (source, from) = self.pipe_end_of(c, input)?;
        let (target, to) = self.pipe_end_of(c, output)?;
        if !from.reads || !to.writes {
            return Err(EBADF);
        }
        if from.pipe == to.pipe {
            return Err(EINVAL);
        }
        let is_nonblocking = flags as u32 & SPLICE_F_NONBLOCK != 0
            || [source, target].into_iter().any(|end| self.world.object(end).is_nonblocking);
        let flags = if is_nonblocking { MSG_DONTWAIT } else { 0 };
        let mut bytes = match self.world.take(source, count as usize, 1, true) {
            Err(EAGAIN) => return self.block_on(c, source, flags, true),
            delivery => delivery?.bytes,
        };
        let copied = match self.world.room(target, bytes.len()) {
            Err(EAGAIN) => return self.block_on(c, target, flags, false),
            Err(EPIPE) => return Err(self.broken_pipe(c)),
            room => room?,
        };
        bytes.truncate(copied);
        self.processes[c.process].sysmon.wrote(c.tid);
        self.world.put(target, bytes, Ancillary::default());
        self.wake();
        Ok(Return(copied as i64))
    }
    fn pipe_end_of(&self, c: Caller, descriptor: u64) -> Result<(usize, PipeEnd), i32> {
        let end = self.object(c, descriptor).and_then(|object| Some((object, self.world.pipe_end(object)?.0)));
        end.ok_or_else(|| if self.has_descriptor(c, descriptor as i32) { EINVAL } else { EBADF })
    }

    /// Returns the capacity of a pipe. If `wanted` is given, first resizes the pipe to hold at least that many bytes.
    pub(super) fn pipe_size(&mut self, end: usize, wanted: Option<u32>) -> Answer {
        let object = self.world.pipe_end(end).ok_or(EBADF)?.0.pipe;
        let pipe = self.world.pipe(object).ok_or(EBADF)?;
        let Some(wanted) = wanted else { return Ok(Return(pipe.capacity as i64)) };
        let capacity = match (wanted as usize).max(PAGE).next_power_of_two() {
            capacity if capacity > CAPACITY_MAX => return Err(EPERM),
            capacity if capacity < pipe.data.len() => return Err(EBUSY),
            capacity => capacity,
        };
        pipe.capacity = capacity;
        self.world.notify_ends(object, |end| end.writes);
        self.wake();
        Ok(Return(capacity as i64))
    }
}
