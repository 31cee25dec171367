//! The `sendfile` and `splice` system calls.
//!
//! Only the kernel can move the offset of a program's file, or write through the program's descriptor. A call that
//! needs either operation is handled in three steps. The supervisor first transfers the data to or from the simulated
//! object. The supervisor then replaces the object's placeholder descriptor with a real pipe or `/dev/null`. Finally,
//! the kernel executes the call on that pipe or `/dev/null`. The kernel transfers as many bytes as the supervisor did.
use super::node_files::{descriptor_link, reopen};
use super::objects::placeholder;
use crate::engine::Engine;
use crate::engine::kernel::listener::Place;
use crate::engine::kernel::memory::{self, TRANSFER_MAX};
use crate::engine::kernel::{procfs, sys};
use crate::engine::syscalls::{Answer, Caller, Outcome, Outcome::*};
use crate::engine::world::pipe::PAGE;
use libc::*;
use std::fs::File;
use std::io::Write;
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::fs::FileExt;

/// The maximum number of bytes that one `sendfile` call transfers when its offset argument is null. Such a call may
/// send more than fits in the destination's buffer.
const SENDFILE_MAX: usize = 64 << 20;
/// The number of bytes that always fit in a new pipe, even if the data starts in the middle of a page.
const SPLICE_MAX: usize = 15 * PAGE;

/// The source or the destination of a `sendfile` or `splice` call.
#[derive(Clone, Copy)]
struct Side {
    number: i32,
    object: Option<usize>,
    /// The address of the offset argument, or 0 to use the descriptor's current offset.
    offset_at: u64,
}

#[derive(Clone, Copy)]
struct Transfer {
    from: Side,
    to: Side,
    count: usize,
    flags: i32,
}

struct SourceFile {
    file: File,
    size: u64,
    /// The offset at which the transfer begins.
    offset: u64,
}

/// Creates a real pipe with room for `SPLICE_MAX` bytes. Fails if the user has exceeded the host's limit on pipes.
fn roomy_pipe() -> Result<(OwnedFd, OwnedFd), i32> {
    // SAFETY: the call takes no pointers.
    let is_roomy =
        |(read, _): &(OwnedFd, OwnedFd)| unsafe { fcntl(read.as_raw_fd(), F_GETPIPE_SZ) } > SPLICE_MAX as i32;
    sys::pipe().ok().filter(is_roomy).ok_or(ENOMEM)
}

impl Engine {
    fn side(&self, c: Caller, number: u64, offset_at: u64) -> Side {
        Side { number: number as i32, object: self.object(c, number), offset_at }
    }
    fn is_pipe(&self, side: Side) -> bool {
        side.object.is_some_and(|object| self.world.pipe_end(object).is_some())
    }

    pub(crate) fn sendfile(&mut self, c: Caller) -> Answer {
        let [output, input, offset_at, count, ..] = c.args;
        let (from, to) = (self.side(c, input, offset_at), self.side(c, output, 0));
        if from.object.is_some() && (self.is_pipe(from) || !self.is_pipe(to)) {
            return Err(EINVAL);
        }
        match to.object {
            Some(object) => self.transfer_to(c, object, Transfer { from, to, count: count as usize, flags: 0 }),
            None => self.copy_to_file(c),
        }
    }
    pub(crate) fn splice(&mut self, c: Caller) -> Answer {
        let [input, input_offset_at, output, output_offset_at, count, flags] = c.args;
        let (from, to) = (self.side(c, input, input_offset_at), self.side(c, output, output_offset_at));
        let flags = if flags as u32 & SPLICE_F_NONBLOCK != 0 { MSG_DONTWAIT } else { 0 };
        let transfer = Transfer { from, to, count: count as usize, flags };
        match (from.object, to.object) {
            (None, None) => Ok(Kernel),
            _ if !self.is_pipe(from) && !self.is_pipe(to) => Err(EINVAL),
            _ if to.object.is_some() && to.offset_at != 0 => Err(ESPIPE),
            (Some(source), Some(target)) if self.world.terminal(target).is_some() => {
                self.pipe_to_terminal(c, (source, target), transfer)
            }
            (_, Some(object)) => self.transfer_to(c, object, transfer),
            (Some(object), None) => self.pipe_to_file(c, object, transfer),
        }
    }

    fn transfer_to(&mut self, c: Caller, target: usize, transfer: Transfer) -> Answer {
        let is_stream = self.world.socket(target).is_some_and(|socket| socket.kind == SOCK_STREAM);
        if !is_stream && !self.is_pipe(transfer.to) {
            self.refused(c, "sendfile and splice to a socket that is not a stream");
            return Err(EINVAL);
        }
        if self.waits_to_write(c, target, |engine, prepaid| engine.peek_transfer(c, transfer, prepaid)) {
            return Ok(Suspended);
        }
        let room = match self.world.room(target, transfer.count) {
            Err(EAGAIN) => return self.wait_to_transfer(c, target, transfer, false),
            Err(EPIPE) => return Err(self.broken_pipe(c)),
            room => room?.min(TRANSFER_MAX),
        };
        let (outcome, bytes) = match transfer.from.object {
            Some(source) => match self.take_for_transfer(source, transfer, room, false) {
                Err(EAGAIN) => return self.wait_to_transfer(c, source, transfer, true),
                taken => taken.map(|bytes| (Return(bytes.len() as i64), bytes))?,
            },
            None => self.read_for_transfer(c, transfer, room)?,
        };
        let peer = self.world.stream(target).and_then(|stream| stream.peer);
        let ancillary = self.read_ancillary(c, (target, peer), (0, 0))?;
        self.processes[c.process].sysmon.wrote(c.tid);
        self.put_bytes(c, target, bytes, ancillary);
        self.wake();
        Ok(outcome)
    }
    /// Blocks the caller until `object` changes. The `SPLICE_F_NONBLOCK` flag prevents blocking only if `object` is a
    /// pipe.
    fn wait_to_transfer(&mut self, c: Caller, object: usize, transfer: Transfer, is_receive: bool) -> Answer {
        let flags = if self.world.pipe_end(object).is_some() { transfer.flags } else { 0 };
        self.block_on(c, object, flags, is_receive)
    }
    fn take_for_transfer(
        &mut self,
        source: usize,
        transfer: Transfer,
        count: usize,
        is_peek: bool,
    ) -> Result<Vec<u8>, i32> {
        if transfer.from.offset_at != 0 {
            return Err(ESPIPE);
        }
        let delivery = self.world.take(source, count, 1, is_peek)?;
        self.world.drop_passed(delivery.ancillary.descriptors);
        Ok(delivery.bytes)
    }

    /// Returns the bytes that a transfer can move, without the first `skip`, and leaves them in their source.
    fn peek_transfer(&mut self, c: Caller, transfer: Transfer, skip: usize) -> Result<Vec<u8>, i32> {
        if let Some(source) = transfer.from.object {
            let bytes = self.take_for_transfer(source, transfer, transfer.count, true)?;
            return Ok(bytes.get(skip..).unwrap_or_default().to_vec());
        }
        let SourceFile { file, size, offset } = self.source_file(c, transfer.from)?.ok_or(EINVAL)?;
        let count = transfer.count.min(size.saturating_sub(offset) as usize).min(SENDFILE_MAX);
        let mut bytes = vec![0; count.saturating_sub(skip)];
        file.read_exact_at(&mut bytes, offset.saturating_add(skip as u64)).map_err(|_| EINVAL)?;
        Ok(bytes)
    }

    /// Opens the source of a transfer. Returns `None` unless it is a regular file.
    fn source_file(&mut self, c: Caller, from: Side) -> Result<Option<SourceFile>, i32> {
        let (own_offset, flags) = procfs::descriptor(c.tid, from.number);
        if flags & O_ACCMODE == O_WRONLY || flags & O_PATH != 0 || !self.has_descriptor(c, from.number) {
            return Err(EBADF);
        }
        let link = descriptor_link(c, from.number);
        let metadata = std::fs::metadata(&link).ok().filter(|metadata| metadata.is_file());
        let Some((size, file)) = metadata.and_then(|metadata| Some((metadata.len(), reopen(&link, O_RDONLY).ok()?)))
        else {
            return Ok(None);
        };
        let offset =
            if from.offset_at == 0 { own_offset } else { memory::read_u64(c.tid, from.offset_at).ok_or(EFAULT)? };
        Ok(Some(SourceFile { file, size, offset }))
    }

    /// Reads data from the source file of a transfer. Also returns the `Outcome` for the call. That outcome advances
    /// the file's offset.
    fn read_for_transfer(&mut self, c: Caller, transfer: Transfer, room: usize) -> Result<(Outcome, Vec<u8>), i32> {
        let Transfer { from, to, count, .. } = transfer;
        let Some(SourceFile { file, size, offset }) = self.source_file(c, from)? else {
            self.refused(c, "sendfile and splice from a file that is not a regular file");
            return Err(EINVAL);
        };
        let left = count.min(size.saturating_sub(offset) as usize);
        let read = |count: usize| {
            let mut bytes = vec![0; count];
            file.read_exact_at(&mut bytes, offset).map(|()| bytes).map_err(|_| EINVAL)
        };
        match from.offset_at {
            _ if offset > i64::MAX as u64 => Err(EINVAL),
            // The files in `/proc` report a size of zero. Programs fall back to `read`.
            _ if size == 0 && file.read_at(&mut [0], 0).is_ok_and(|count| count > 0) => Err(EINVAL),
            _ if left == 0 => Ok((Return(0), vec![])),
            0 if left > if c.number == SYS_sendfile { SENDFILE_MAX } else { SPLICE_MAX } => {
                self.refused(c, "large sendfile and splice without an offset argument");
                Err(EINVAL)
            }
            0 => {
                let bytes = read(left)?;
                let (other, sink) = match c.number {
                    SYS_sendfile => (None, sys::open(c"/dev/null", O_WRONLY).map_err(|_| ENOMEM)?.into()),
                    _ => roomy_pipe().map(|(read, write)| (Some(read), write))?,
                };
                self.replace_placeholder(c, to.number, &sink, other)?;
                Ok((Kernel, bytes))
            }
            at => {
                let count = left.min(room);
                let bytes = read(count)?;
                memory::write(c.tid, at, &(offset + count as u64).to_le_bytes());
                Ok((Return(count as i64), bytes))
            }
        }
    }

    fn pipe_to_terminal(&mut self, c: Caller, (source, target): (usize, usize), transfer: Transfer) -> Answer {
        let bytes = match self.take_for_transfer(source, transfer, transfer.count.min(PAGE), true) {
            Err(EAGAIN) => return self.wait_to_transfer(c, source, transfer, true),
            bytes => bytes?,
        };
        let count = match self.world.terminal(target).ok_or(EINVAL)?.write(&bytes) {
            Err(EAGAIN) => return self.wait_to_transfer(c, target, transfer, false),
            count => count?,
        };
        self.take_for_transfer(source, transfer, count, false)?;
        self.wake();
        Ok(Return(count as i64))
    }
    fn pipe_to_file(&mut self, c: Caller, source: usize, transfer: Transfer) -> Answer {
        let Transfer { from, to, count, .. } = transfer;
        match procfs::descriptor(c.tid, to.number).1 {
            flags if flags & O_ACCMODE == O_RDONLY => return Err(EBADF),
            flags if flags & O_APPEND != 0 => return Err(EINVAL),
            _ => {}
        }
        let bytes = match self.take_for_transfer(source, transfer, count.min(SPLICE_MAX), true) {
            Err(EAGAIN) => return self.wait_to_transfer(c, source, transfer, true),
            bytes => bytes?,
        };
        let offset = (to.offset_at != 0).then(|| memory::read_u64(c.tid, to.offset_at).ok_or(EFAULT)).transpose()?;
        let (read, write) = roomy_pipe()?;
        match self.prepare_write(c, to.number, offset, bytes.len() as u64)? {
            Kernel => {}
            other => return Ok(other),
        }
        File::from(write).write_all(&bytes).map_err(|_| ENOMEM)?;
        self.replace_placeholder(c, from.number, &read, None)?;
        self.take_for_transfer(source, transfer, bytes.len(), false)?;
        self.record.received(&bytes);
        self.wake();
        Ok(Kernel)
    }

    /// Makes the caller's simulated descriptor `number` refer to the real `file`. The change lasts until the process's
    /// next system call. `other` also stays open until then.
    fn replace_placeholder(
        &mut self,
        c: Caller,
        number: i32,
        file: &OwnedFd,
        other: Option<OwnedFd>,
    ) -> Result<(), i32> {
        let close_on_exec = self.processes[c.process].descriptors.get(&number).ok_or(EBADF)?.close_on_exec;
        let place = Place { number: Some(number), close_on_exec, is_answer: false };
        self.listener.add_descriptor(c.id, file.as_raw_fd(), place)?;
        self.world.replaced.push((c.process, number, other));
        Ok(())
    }
    /// Restores the placeholder of a simulated descriptor. This is needed if the process's previous system call
    /// replaced the placeholder with a real file.
    pub(in crate::engine::syscalls) fn restore_placeholder(&mut self, c: Caller) {
        let Some(entry) = self.world.replaced.iter().position(|(process, ..)| *process == c.process) else { return };
        let (_, number, _) = self.world.replaced.swap_remove(entry);
        let Some(descriptor) = self.processes[c.process].descriptors.get(&number) else { return };
        let place = Place { number: Some(number), close_on_exec: descriptor.close_on_exec, is_answer: false };
        // If this fails, only `fstat` can tell the difference.
        if let Ok(file) = placeholder(&self.world, descriptor.object) {
            let _ = self.listener.add_descriptor(c.id, file.as_raw_fd(), place);
        }
    }
}
