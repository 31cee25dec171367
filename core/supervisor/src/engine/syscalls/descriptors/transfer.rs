//! The `read` and `write` families, for both regular files and simulated objects.
use crate::engine::kernel::{
    memory::{self, TRANSFER_MAX},
    sys,
};
use crate::engine::syscalls::{Answer, Caller, Outcome::*};
use crate::engine::threads::WaitFor;
use crate::engine::world::object::{Kind, Timer, COUNTER_MAX};
use crate::engine::Engine;
use libc::*;

/// The maximum number of buffers in one call (`IOV_MAX`).
const PIECES_MAX: u64 = 1024;

/// The address and length of a buffer in tracee memory.
pub type Buffer = (u64, usize);

impl Engine {
    /// Reads an array of `count` `iovec`s from the caller's memory.
    pub(crate) fn buffers(&self, c: Caller, address: u64, count: u64) -> Vec<Buffer> {
        let list = memory::read(c.tid, address, count.min(PIECES_MAX) as usize * 16);
        list.chunks_exact(16).map(|piece| (memory::u64_at(piece, 0), memory::u64_at(piece, 8) as usize)).collect()
    }
    pub(crate) fn call_buffers(&self, c: Caller) -> Vec<Buffer> {
        match c.number {
            SYS_readv | SYS_writev => self.buffers(c, c.args[1], c.args[2]),
            _ => vec![(c.args[1], c.args[2] as usize)],
        }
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

    /// Blocks the calling thread until `object` changes. A call that is non-blocking or has timed out returns instead.
    /// Its result is the number of bytes transferred so far, or `EAGAIN` if no bytes were transferred.
    pub(crate) fn block_on(&mut self, c: Caller, object: usize, flags: i32, is_receive: bool) -> Answer {
        let waited = self.world.object(object);
        let limit = if is_receive { waited.receive_timeout } else { waited.send_timeout };
        let thread = &self.threads[&c.tid];
        if waited.is_nonblocking || flags & MSG_DONTWAIT != 0 || thread.is_timed_out {
            return match thread.moved {
                0 => Err(EAGAIN),
                moved => Ok(Return(moved as i64)),
            };
        }
        let deadline = thread.deadline.or((limit > 0).then(|| self.clock.now() + limit));
        Ok(Wait(WaitFor::Objects(vec![object]), deadline))
    }

    pub(crate) fn read(&mut self, c: Caller) -> Answer {
        let Some(object) = self.object(c, c.args[0]) else {
            return if c.number == SYS_recvfrom { Err(self.not_a_socket(c)) } else { self.read_file(c) };
        };
        let flags = if c.number == SYS_recvfrom { c.args[3] as i32 } else { 0 };
        let buffers = self.call_buffers(c);
        let is_ready = self.world.readiness(object) != 0;
        match self.world.object(object).kind {
            Kind::Datagrams(_) => self.receive_datagram(c, object, &buffers, flags, (c.args[4], c.args[5])),
            Kind::Signals { .. } if !is_ready => self.block_on(c, object, 0, true),
            Kind::Signals { .. } => Ok(Kernel),
            _ => {
                if c.number == SYS_recvfrom && c.args[5] != 0 {
                    memory::write(c.tid, c.args[5], &[0; 4]);
                }
                let answer = self.receive(c, object, &buffers, flags);
                // `read` has no control buffer, so descriptors that were passed with the data are closed.
                let untaken = self.world.stream(object).map(|stream| std::mem::take(&mut stream.passed.arrived));
                self.world.drop_passed(untaken.unwrap_or_default());
                self.wake();
                answer
            }
        }
    }
    /// Returns the errno for a socket call on a descriptor that is not a simulated object.
    pub(crate) fn not_a_socket(&self, c: Caller) -> i32 {
        let link = format!("/proc/{}/fd/{}", c.tid, c.args[0] as i32);
        if std::fs::symlink_metadata(link).is_ok() {
            ENOTSOCK
        } else {
            EBADF
        }
    }

    pub(crate) fn receive(&mut self, c: Caller, object: usize, buffers: &[Buffer], flags: i32) -> Answer {
        let count_max = buffers.iter().map(|(_, length)| length).sum::<usize>().min(TRANSFER_MAX);
        let now = self.clock.now();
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
            Kind::Stream(stream) => {
                let count_max =
                    if self.threads[&c.tid].has_waited { count_max } else { count_max.min(stream.line_max()) };
                let waits_for_all =
                    flags & MSG_WAITALL != 0 && flags & MSG_PEEK == 0 && !self.threads[&c.tid].is_timed_out;
                let least = if waits_for_all { count_max } else { 1 };
                self.world.receive(object, count_max, least, flags & MSG_PEEK != 0)
            }
            _ => Err(EINVAL),
        };
        let bytes = match received {
            Err(EAGAIN) => {
                self.hint_if_empty(c, object);
                return self.block_on(c, object, flags, true);
            }
            received => received?,
        };
        self.hint_if_empty(c, object);
        if !matches!(self.world.object(object).kind, Kind::Stream(_)) {
            self.world.notify(object);
        }
        self.wake();
        self.scatter(c, &bytes, buffers)?;
        self.record.received(&bytes);
        Ok(Return(bytes.len() as i64))
    }

    pub(crate) fn write(&mut self, c: Caller) -> Answer {
        let Some(object) = self.object(c, c.args[0]) else {
            return if c.number == SYS_sendto { Err(self.not_a_socket(c)) } else { self.write_file(c) };
        };
        let flags = if c.number == SYS_sendto { c.args[3] as i32 } else { 0 };
        let buffers = self.call_buffers(c);
        if let Kind::Datagrams(_) = self.world.object(object).kind {
            let to = if c.number == SYS_sendto { (c.args[4], c.args[5]) } else { (0, 0) };
            return self.send_one(c, object, &buffers, to);
        }
        self.transmit(c, object, &buffers, flags)
    }

    pub(crate) fn transmit(&mut self, c: Caller, object: usize, buffers: &[Buffer], flags: i32) -> Answer {
        let total: usize = buffers.iter().map(|(_, length)| length).sum();
        let moved = self.threads[&c.tid].moved;
        match &mut self.world.object(object).kind {
            Kind::Counter { value, .. } => {
                let counted = buffers.first().filter(|_| total >= 8).and_then(|(at, _)| memory::read_u64(c.tid, *at));
                let Some(added) = counted.filter(|added| *added < u64::MAX) else { return Err(EINVAL) };
                if added > COUNTER_MAX - *value {
                    return self.block_on(c, object, flags, false);
                }
                *value += added;
                self.world.notify(object);
                self.wake();
                return Ok(Return(8));
            }
            Kind::Stream(_) => self.processes[c.process].sysmon.wrote(c.tid),
            _ => return Err(EINVAL),
        }
        match self.world.room(object, total - moved) {
            Err(EAGAIN) if total > moved => self.block_on(c, object, flags, false),
            Err(EPIPE) => {
                if flags & MSG_NOSIGNAL == 0 {
                    sys::signal_thread(self.processes[c.process].pid, c.tid, SIGPIPE);
                }
                Err(EPIPE)
            }
            Err(EAGAIN) => Ok(Return(0)),
            Err(error) => Err(error),
            Ok(room) => {
                let bytes = self.gather(c, buffers, moved, room)?;
                let moved = moved + bytes.len();
                self.world.transmit(object, bytes, false, false);
                self.hint_if_output(c, object);
                self.wake();
                let Some(thread) = self.threads.get_mut(&c.tid) else { return Ok(Gone) };
                thread.moved = moved;
                // A blocking write returns only after all data has been sent.
                if moved < total {
                    return self.block_on(c, object, flags, false);
                }
                Ok(Return(moved as i64))
            }
        }
    }

    /// Handles `sendfile` and `splice`. Both calls fail with `EINVAL` on a simulated object, such as a socket. Programs
    /// then fall back to `read` and `write`.
    pub(crate) fn copy_between(&mut self, c: Caller) -> Answer {
        let other = if c.number == SYS_splice { c.args[2] } else { c.args[1] };
        if self.object(c, c.args[0]).is_some() || self.object(c, other).is_some() {
            return Err(EINVAL);
        }
        Ok(Kernel)
    }
}

/// Returns the number of times that `timer` has expired since the last read, and resets that count.
fn expirations(timer: &mut Timer, now: u64) -> Result<u64, i32> {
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
