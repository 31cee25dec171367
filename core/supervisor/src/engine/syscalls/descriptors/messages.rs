//! The `sendmsg` and `recvmsg` families.
use super::buffers::{Buffer, PIECES_MAX, total};
use super::transfer::Outgoing;
use crate::engine::Engine;
use crate::engine::kernel::memory;
use crate::engine::syscalls::{Answer, Caller, Outcome::*};
use libc::*;
use std::mem::offset_of;

const MESSAGES_MAX: u32 = 1024;

/// The fields of a `struct msghdr`, and its address.
struct Header {
    at: u64,
    name: Buffer,
    buffers: Vec<Buffer>,
    control: Buffer,
}

impl Engine {
    fn header(&self, c: Caller, at: u64) -> Result<Header, i32> {
        let bytes = memory::read_array::<{ size_of::<msghdr>() }>(c.tid, at).ok_or(EFAULT)?;
        let word = |at| memory::u64_at(&bytes, at);
        if word(24) > PIECES_MAX {
            return Err(EMSGSIZE);
        }
        let name = (word(0), memory::u32_at(&bytes, 8) as usize);
        Ok(Header { at, name, buffers: self.buffers(c, word(16), word(24)), control: (word(32), word(40) as usize) })
    }

    pub(crate) fn recvmsg(&mut self, c: Caller) -> Answer {
        let [_, header_at, flags, ..] = c.args;
        let object = self.socket_object(c)?;
        self.receive_message(c, object, &self.header(c, header_at)?, flags as i32)
    }
    fn receive_message(&mut self, c: Caller, object: usize, header: &Header, flags: i32) -> Answer {
        let field = |offset: usize| header.at + offset as u64;
        self.receive(c, object, &header.buffers, flags, |engine, delivery| {
            engine.put_address(c, delivery.from.as_ref(), (header.name.0, field(offset_of!(msghdr, msg_namelen))))?;
            let (length, is_cut) = engine.write_ancillary(c, object, &delivery.ancillary, header.control, flags);
            let mut result = flags & MSG_CMSG_CLOEXEC;
            result |= if is_cut { MSG_CTRUNC } else { 0 } | if delivery.cut > 0 { MSG_TRUNC } else { 0 };
            // `msg_flags` follows `msg_controllen`.
            let fields = [&length.to_le_bytes()[..], &result.to_le_bytes()].concat();
            memory::write(c.tid, field(offset_of!(msghdr, msg_controllen)), &fields).then_some(()).ok_or(EFAULT)
        })
    }

    pub(crate) fn sendmsg(&mut self, c: Caller) -> Answer {
        let [_, header_at, flags, ..] = c.args;
        let object = self.socket_object(c)?;
        self.send_message(c, object, &self.header(c, header_at)?, flags as i32)
    }
    fn send_message(&mut self, c: Caller, object: usize, header: &Header, flags: i32) -> Answer {
        let Header { name: to, control, .. } = *header;
        self.send(c, object, &Outgoing { buffers: header.buffers.clone(), flags, to, control })
    }

    pub(crate) fn recvmmsg(&mut self, c: Caller) -> Answer {
        let [_, _, _, flags, timeout_at, _] = c.args;
        // Linux checks the timeout only when a message arrives, so a call with a timeout may return after the first.
        let waits_for_one = flags as i32 & MSG_WAITFORONE != 0 || timeout_at != 0;
        self.each_message(c, waits_for_one, Self::receive_message)
    }
    pub(crate) fn sendmmsg(&mut self, c: Caller) -> Answer {
        let [_, headers_at, header_count, ..] = c.args;
        let object = self.socket_object(c)?;
        // On a stream, the call cannot be resumed after its first message, so it pays for all of them at once.
        if self.world.stream(object).is_some() {
            let addresses = (headers_at..u64::MAX).step_by(size_of::<mmsghdr>());
            let headers = addresses.map_while(|at| self.header(c, at).ok());
            let count = (header_count as u32).min(MESSAGES_MAX) as usize;
            let buffers: Vec<_> = headers.take(count).flat_map(|header| header.buffers).collect();
            if self.waits_to_write_buffers(c, object, &buffers) {
                return Ok(Suspended);
            }
        }
        self.each_message(c, true, Self::send_message)
    }
    /// Applies `act` to each message of a `sendmmsg` or `recvmmsg` call.
    ///
    /// If the call blocks between two datagrams, `Thread::moved` holds a count of messages rather than of bytes.
    fn each_message(
        &mut self,
        c: Caller,
        waits_for_one: bool,
        act: fn(&mut Self, Caller, usize, &Header, i32) -> Answer,
    ) -> Answer {
        let [_, headers_at, header_count, flags, ..] = c.args;
        let object = self.socket_object(c)?;
        let is_stream = self.world.stream(object).is_some();
        let (first, end) =
            (if is_stream { 0 } else { self.replace_moved(c, 0) }, (header_count as u32).min(MESSAGES_MAX));
        for count in first..end as usize {
            let header = self.header(c, headers_at + (size_of::<mmsghdr>() * count) as u64)?;
            let flags = flags as i32 | if count > 0 && (waits_for_one || is_stream) { MSG_DONTWAIT } else { 0 };
            match act(self, c, object, &header, flags) {
                Ok(Return(length)) => {
                    memory::write(c.tid, header.at + size_of::<msghdr>() as u64, &(length as u32).to_le_bytes());
                    self.replace_moved(c, 0);
                    if is_stream && c.number == SYS_sendmmsg && (length as usize) < total(&header.buffers) {
                        return Ok(Return(count as i64 + 1));
                    }
                }
                other if count == 0 => return other,
                Ok(wait) => {
                    self.replace_moved(c, count);
                    return Ok(wait);
                }
                Err(_) => return Ok(Return(count as i64)),
            }
        }
        Ok(Return(i64::from(end)))
    }
}
