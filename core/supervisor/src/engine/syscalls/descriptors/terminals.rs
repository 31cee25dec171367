//! Opening, reading and writing of pseudo-terminals.
use super::buffers::{Buffer, total};
use super::node_files::reopen;
use crate::engine::Engine;
use crate::engine::disk::handles::link_to;
use crate::engine::kernel::sys;
use crate::engine::record::Record;
use crate::engine::syscalls::{Answer, Caller, Outcome::*};
use crate::engine::world::object::Kind;
use crate::engine::world::terminal::Terminal;
use libc::*;
use std::fs::{File, Metadata};
use std::io::{Error, Read};
use std::os::fd::{AsRawFd, FromRawFd};
use std::os::unix::fs::{FileTypeExt, MetadataExt};

const BUFFER: usize = 4096;
const FLAGS: i32 = O_RDWR | O_NOCTTY | O_NONBLOCK | O_CLOEXEC;

/// Returns whether a file is `/dev/ptmx` or one of the terminals in `/dev/pts`.
pub(super) fn is_terminal(file: &Metadata) -> bool {
    file.file_type().is_char_device() && matches!((major(file.rdev()), minor(file.rdev())), (5, 2) | (136, _))
}

impl Engine {
    pub(super) fn open_terminal(&mut self, c: Caller, device: &File, flags: i32) -> Answer {
        self.answer_with_terminal(c, reopen(&link_to(device), FLAGS).map_err(sys::errno)?, flags)
    }
    /// Handles `TIOCGPTPEER`. `object` is the master side of a pseudo-terminal, and the request opens the other side.
    pub(super) fn open_terminal_peer(&mut self, c: Caller, object: usize) -> Answer {
        let [_, _, flags, ..] = c.args;
        let master = self.world.terminal(object).ok_or(ENOTTY)?.kernel.as_raw_fd();
        // SAFETY: the request takes its flags by value.
        match unsafe { ioctl(master, TIOCGPTPEER, FLAGS) } {
            ..0 => Err(sys::errno(Error::last_os_error())),
            // SAFETY: the call has returned a new descriptor.
            number => self.answer_with_terminal(c, unsafe { File::from_raw_fd(number) }, flags as i32),
        }
    }
    fn answer_with_terminal(&mut self, c: Caller, kernel: File, flags: i32) -> Answer {
        Record::count(
            &mut self.record.nondeterminism,
            "a pseudo-terminal was used, which the kernel serves in real time",
        );
        let object = self.world.add(Kind::Terminal(Terminal { kernel, ready: 0 }), flags & O_NONBLOCK != 0);
        self.world.terminals.push(object);
        self.answer_with(c, object, None, flags & O_CLOEXEC != 0)
    }

    pub(super) fn read_terminal(&mut self, c: Caller, object: usize, buffers: &[Buffer]) -> Answer {
        let mut bytes = vec![0; total(buffers).min(BUFFER)];
        let count = match self.world.terminal(object).ok_or(EINVAL)?.kernel.read(&mut bytes).map_err(sys::errno) {
            Err(EAGAIN) => return self.block_on(c, object, 0, true),
            count => count?,
        };
        self.scatter(c, &bytes[..count], buffers)?;
        self.record.received(&bytes[..count]);
        Ok(Return(count as i64))
    }
    pub(super) fn write_terminal(&mut self, c: Caller, object: usize, buffers: &[Buffer]) -> Answer {
        let mut moved = self.threads[&c.tid].moved;
        while moved < total(buffers) {
            let bytes = self.gather(c, buffers, moved, BUFFER)?;
            match self.world.terminal(object).ok_or(EINVAL)?.write(&bytes) {
                Err(EAGAIN) => return self.block_on(c, object, 0, false),
                count => moved += count?,
            }
            self.replace_moved(c, moved);
        }
        Ok(Return(moved as i64))
    }
}
