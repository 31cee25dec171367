//! System calls that duplicate, close and configure file descriptors.
use crate::engine::kernel::memory;
use crate::engine::record::Record;
use crate::engine::syscalls::{Answer, Caller, Outcome::*};
use crate::engine::world::object::Kind;
use crate::engine::Engine;
use libc::*;

impl Engine {
    /// Discards the supervisor's state for a descriptor that is being closed or replaced.
    fn closed(&mut self, c: Caller, number: i32) {
        let process = &mut self.processes[c.process];
        process.files.remove(&number);
        self.clock.forget((process.hints, number));
        if let Some(closed) = process.descriptors.remove(&number) {
            self.world.release(closed.object);
            self.wake();
        }
    }
    pub(crate) fn close(&mut self, c: Caller) -> Answer {
        self.closed(c, c.args[0] as i32);
        Ok(Kernel)
    }
    pub(crate) fn close_range(&mut self, c: Caller) -> Answer {
        let (first, last, flags) = (c.args[0] as u32, c.args[1] as u32, c.args[2] as u32);
        if first > last {
            return Err(EINVAL);
        }
        let range = first.min(i32::MAX as u32) as i32..=last.min(i32::MAX as u32) as i32;
        let process = &mut self.processes[c.process];
        if flags & CLOSE_RANGE_CLOEXEC != 0 {
            process.descriptors.range_mut(range).for_each(|(_, descriptor)| descriptor.close_on_exec = true);
            return Ok(Kernel);
        }
        let files = process.files.range(range.clone()).map(|(number, _)| *number);
        let numbers: Vec<i32> = files.chain(process.descriptors.range(range).map(|(number, _)| *number)).collect();
        for number in numbers {
            self.closed(c, number);
        }
        Ok(Kernel)
    }

    pub(crate) fn dup(&mut self, c: Caller) -> Answer {
        let [from, to, flags, ..] = c.args;
        let object = self.object(c, from);
        if c.number == SYS_dup {
            return object.map_or(Ok(Kernel), |object| self.answer_with(c, object, None, false));
        }
        if from as i32 == to as i32 {
            return if c.number == SYS_dup3 { Err(EINVAL) } else { Ok(Kernel) };
        }
        let close_on_exec = c.number == SYS_dup3 && flags as i32 & O_CLOEXEC != 0;
        match object {
            Some(object) => {
                // Close the old descriptor first: the thread resumes as soon as the new one is installed.
                self.closed(c, to as i32);
                self.answer_with(c, object, Some(to as i32), close_on_exec)
            }
            None => {
                // If `from` is not open, the kernel leaves `to` open.
                if std::fs::symlink_metadata(format!("/proc/{}/fd/{}", c.tid, from as i32)).is_ok() {
                    self.closed(c, to as i32);
                }
                Ok(Kernel)
            }
        }
    }

    pub(crate) fn fcntl(&mut self, c: Caller) -> Answer {
        let (number, command, value) = (c.args[0] as i32, c.args[1] as i32, c.args[2] as i32);
        let Some(object) = self.object(c, c.args[0]) else {
            return if command == F_SETLKW { self.wait_for_record_lock(c) } else { Ok(Kernel) };
        };
        match command {
            F_GETFL => {
                let object = self.world.object(object);
                let mode = match &object.kind {
                    Kind::Stream(end) if !end.writes => O_RDONLY,
                    Kind::Stream(end) if !end.reads => O_WRONLY,
                    _ => O_RDWR,
                };
                Ok(Return(i64::from(mode | if object.is_nonblocking { O_NONBLOCK } else { 0 })))
            }
            F_SETFL => {
                self.world.object(object).is_nonblocking = value & O_NONBLOCK != 0;
                self.clock.forget((self.processes[c.process].hints, number));
                Ok(Return(0))
            }
            // These commands need the lowest free descriptor at or above `value`. When the supervisor adds a
            // descriptor, the kernel can only search from 0.
            F_DUPFD | F_DUPFD_CLOEXEC => {
                let place = if value > 0 { Some(self.free_number(c, value)) } else { None };
                self.answer_with(c, object, place, command == F_DUPFD_CLOEXEC)
            }
            F_SETFD => {
                self.set_close_on_exec(c, number, value & FD_CLOEXEC != 0);
                Ok(Kernel)
            }
            _ => Ok(Kernel),
        }
    }
    fn free_number(&self, c: Caller, from: i32) -> i32 {
        let is_taken = |number: &i32| std::fs::symlink_metadata(format!("/proc/{}/fd/{number}", c.tid)).is_ok();
        (from..).find(|number| !is_taken(number)).unwrap_or(from)
    }
    fn set_close_on_exec(&mut self, c: Caller, number: i32, close_on_exec: bool) {
        if let Some(descriptor) = self.processes[c.process].descriptors.get_mut(&number) {
            descriptor.close_on_exec = close_on_exec;
        }
    }

    pub(crate) fn ioctl(&mut self, c: Caller) -> Answer {
        let Some(object) = self.object(c, c.args[0]) else { return Ok(Kernel) };
        let (number, address) = (c.args[0] as i32, c.args[2]);
        match c.args[1] {
            FIONBIO => {
                self.world.object(object).is_nonblocking = memory::read_u32(c.tid, address).ok_or(EFAULT)? != 0;
                self.clock.forget((self.processes[c.process].hints, number));
                Ok(Return(0))
            }
            FIONREAD => {
                let waiting = match &self.world.object(object).kind {
                    Kind::Stream(stream) => stream.received.len(),
                    Kind::Datagrams(socket) => socket.received.front().map_or(0, |(_, bytes)| bytes.len()),
                    _ => return Err(ENOTTY),
                };
                memory::write(c.tid, address, &(waiting as u32).to_le_bytes());
                Ok(Return(0))
            }
            request @ (FIOCLEX | FIONCLEX) => {
                self.set_close_on_exec(c, number, request == FIOCLEX);
                Ok(Kernel)
            }
            TCGETS => Err(ENOTTY),
            // Never forward other requests: the kernel would list, or even modify, the host's interfaces.
            other => self.interface_ioctl(c).unwrap_or_else(|| {
                Record::count(&mut self.record.refused, format!("ioctl {other:#x}"));
                Err(ENOTTY)
            }),
        }
    }
}
