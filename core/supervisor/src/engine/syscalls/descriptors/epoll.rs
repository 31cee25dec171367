//! The `epoll` system calls. The epoll instances themselves are implemented in `world::epoll`.
use crate::engine::Engine;
use crate::engine::arch::abi::*;
use crate::engine::clock::MILLISECOND;
use crate::engine::kernel::memory;
use crate::engine::syscalls::{Answer, Caller, Outcome::*};
use crate::engine::threads::WaitFor;
use crate::engine::world::epoll::Epoll;
use crate::engine::world::object::Kind;

// The size of `struct epoll_event` and the offset of its data. The structure is packed only on x86-64.
const EVENT: usize = size_of::<epoll_event>();
const DATA: usize = std::mem::offset_of!(epoll_event, u64);

impl Engine {
    pub(crate) fn epoll_create(&mut self, c: Caller) -> Answer {
        let [size_or_flags, ..] = c.args;
        let close_on_exec = match (c.number, size_or_flags as i32) {
            (SYS_epoll_create, 1..) | (SYS_epoll_create1, 0) => false,
            (SYS_epoll_create1, EPOLL_CLOEXEC) => true,
            _ => return Err(EINVAL),
        };
        self.answer_with_new(c, Kind::Epoll(Epoll::default()), false, close_on_exec)
    }

    pub(crate) fn epoll_ctl(&mut self, c: Caller) -> Answer {
        let [poll, operation, number, event, ..] = c.args;
        let poll = self.object(c, poll).ok_or(EBADF)?;
        let Some(object) = self.object(c, number) else {
            let is_open = std::fs::symlink_metadata(format!("/proc/{}/fd/{}", c.tid, number as i32)).is_ok();
            // Go relies on EPERM for regular files.
            return Err(if is_open { EPERM } else { EBADF });
        };
        if object == poll || !matches!(operation as i32, EPOLL_CTL_ADD | EPOLL_CTL_MOD | EPOLL_CTL_DEL) {
            return Err(EINVAL);
        }
        let key = (number as i32, object);
        if operation as i32 == EPOLL_CTL_DEL {
            self.world.unwatch(poll, key)?;
            return Ok(Return(0));
        }
        let event = memory::read_array::<EVENT>(c.tid, event).ok_or(EFAULT)?;
        let is_new = operation as i32 == EPOLL_CTL_ADD;
        self.world.watch(poll, key, memory::u32_at(&event, 0), memory::u64_at(&event, DATA), is_new)?;
        self.wake();
        Ok(Return(0))
    }

    pub(crate) fn epoll_wait(&mut self, c: Caller) -> Answer {
        let [poll, events, count, timeout, ..] = c.args;
        let poll = self.object(c, poll).ok_or(EBADF)?;
        if count as i32 <= 0 {
            return Err(EINVAL);
        }
        let found = self.world.take_events(poll, count as usize)?;
        self.hint_if_empty(c, poll);
        if !found.is_empty() {
            let bytes: Vec<u8> = found
                .iter()
                .flat_map(|(events, data)| {
                    u64::from(*events).to_le_bytes().into_iter().take(DATA).chain(data.to_le_bytes())
                })
                .collect();
            if !memory::write(c.tid, events, &bytes) {
                return Err(EFAULT);
            }
            return Ok(Return(found.len() as i64));
        }
        let limit = match c.number {
            SYS_epoll_pwait2 => self.timeout_at(c, timeout)?,
            _ if (timeout as i32) < 0 => None,
            _ => Some(timeout as u32 as u64 * MILLISECOND),
        };
        let thread = &self.threads[&c.tid];
        if limit == Some(0) || thread.is_timed_out {
            return Ok(Return(0));
        }
        let deadline = thread.deadline.or(limit.map(|limit| self.deadline_after(c.node, limit)));
        Ok(Wait(WaitFor::Objects(vec![poll]), deadline))
    }
}
