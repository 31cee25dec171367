//! Datagram transfer, and the `sendmsg` and `recvmsg` families.
use super::addresses::SocketAddress;
use super::transfer::Buffer;
use crate::engine::kernel::memory;
use crate::engine::syscalls::{Answer, Caller, Outcome::*};
use crate::engine::world::datagram::{Transport, DATAGRAM_MAX};
use crate::engine::world::object::Kind;
use crate::engine::Engine;
use libc::*;

/// The size of `struct msghdr`. `HEADER_AND_LENGTH` is the size of `struct mmsghdr`.
const HEADER: usize = 56;
const HEADER_AND_LENGTH: u64 = 64;
const MESSAGES_MAX: u64 = 1024;

/// The fields of a `struct msghdr`.
struct Header {
    at: u64,
    name: (u64, u32),
    buffers: Vec<Buffer>,
    control: u64,
    control_length: u64,
}

impl Engine {
    fn header(&self, c: Caller, at: u64) -> Result<Header, i32> {
        let bytes = memory::read_array::<HEADER>(c.tid, at).ok_or(EFAULT)?;
        let word = |at| memory::u64_at(&bytes, at);
        let buffers = self.buffers(c, word(16), word(24));
        let name = (word(0), memory::u32_at(&bytes, 8));
        Ok(Header { at, name, buffers, control: word(32), control_length: word(40) })
    }

    pub(crate) fn recvmsg(&mut self, c: Caller) -> Answer {
        let object = self.object(c, c.args[0]).ok_or_else(|| self.not_a_socket(c))?;
        let header = self.header(c, c.args[1])?;
        self.receive_message(c, object, &header, c.args[2] as i32)
    }
    fn receive_message(&mut self, c: Caller, object: usize, header: &Header, flags: i32) -> Answer {
        let is_datagram = matches!(self.world.object(object).kind, Kind::Datagrams(_));
        // The length of the address is stored in `msg_namelen`, at offset 8.
        let name = (header.name.0, if header.name.0 == 0 { 0 } else { header.at + 8 });
        let answer = match is_datagram {
            true => self.receive_datagram(c, object, &header.buffers, flags, name)?,
            false => self.receive(c, object, &header.buffers, flags)?,
        };
        if let Return(_) = answer {
            if !is_datagram {
                memory::write(c.tid, header.at + 8, &[0; 4]);
            }
            let (length, flags) = self.unpack_descriptors(c, object, (header.control, header.control_length), flags);
            memory::write(c.tid, header.at + 40, &length.to_le_bytes());
            memory::write(c.tid, header.at + 48, &flags.to_le_bytes());
        }
        Ok(answer)
    }

    pub(crate) fn sendmsg(&mut self, c: Caller) -> Answer {
        let object = self.object(c, c.args[0]).ok_or_else(|| self.not_a_socket(c))?;
        let header = self.header(c, c.args[1])?;
        self.send_message(c, object, &header, c.args[2] as i32)
    }
    fn send_message(&mut self, c: Caller, object: usize, header: &Header, flags: i32) -> Answer {
        let descriptors = self.pack_descriptors(c, (header.control, header.control_length))?;
        if !descriptors.is_empty() {
            return self.send_descriptors(c, object, &header.buffers, flags, descriptors);
        }
        match self.world.object(object).kind {
            Kind::Datagrams(_) => self.send_one(c, object, &header.buffers, (header.name.0, u64::from(header.name.1))),
            _ => self.transmit(c, object, &header.buffers, flags),
        }
    }

    /// Blocks until one message arrives, then also receives any further messages that are already available.
    pub(crate) fn recvmmsg(&mut self, c: Caller) -> Answer {
        self.each_message(c, |engine, object, header, count| {
            let flags = c.args[3] as i32 | if count > 0 { MSG_DONTWAIT } else { 0 };
            engine.receive_message(c, object, header, flags)
        })
    }
    pub(crate) fn sendmmsg(&mut self, c: Caller) -> Answer {
        self.each_message(c, |engine, object, header, _| engine.send_message(c, object, header, c.args[3] as i32))
    }
    fn each_message(&mut self, c: Caller, mut act: impl FnMut(&mut Self, usize, &Header, u64) -> Answer) -> Answer {
        let object = self.object(c, c.args[0]).ok_or_else(|| self.not_a_socket(c))?;
        for count in 0..c.args[2].min(MESSAGES_MAX) {
            let at = c.args[1] + HEADER_AND_LENGTH * count;
            let header = self.header(c, at)?;
            match act(self, object, &header, count) {
                Ok(Return(length)) => {
                    memory::write(c.tid, at + HEADER as u64, &(length as u32).to_le_bytes());
                }
                other if count == 0 => return other,
                _ => return Ok(Return(count as i64)),
            }
        }
        Ok(Return(c.args[2].min(MESSAGES_MAX) as i64))
    }

    /// Receives the next datagram and truncates it to fit `buffers`. The sender's address is written to `from`, which
    /// holds a pointer to a buffer and a pointer to the buffer's length.
    pub(crate) fn receive_datagram(
        &mut self,
        c: Caller,
        object: usize,
        buffers: &[Buffer],
        flags: i32,
        from: (u64, u64),
    ) -> Answer {
        let Some(socket) = self.world.datagrams(object) else { return Err(EINVAL) };
        if socket.error != 0 {
            return Err(std::mem::take(&mut socket.error));
        }
        let (transport, is_v6) = (socket.transport, socket.addressing.is_v6);
        let next = if flags & MSG_PEEK != 0 { socket.received.front().cloned() } else { socket.received.pop_front() };
        let Some((sender, mut bytes)) = next else { return self.block_on(c, object, flags, true) };
        let whole = bytes.len();
        bytes.truncate(buffers.iter().map(|(_, length)| length).sum());
        self.scatter(c, &bytes, buffers)?;
        let name = match transport {
            Transport::Unix => SocketAddress::Unix(String::new()),
            Transport::Udp => SocketAddress::Inet(sender, is_v6),
            Transport::Netlink(_) => SocketAddress::Netlink(0),
        };
        self.put_address(c, &name, from);
        self.record.received(&bytes);
        Ok(Return(if flags & MSG_TRUNC != 0 { whole } else { bytes.len() } as i64))
    }

    /// Sends one datagram. `to` holds a pointer to the destination address, and the length of that address.
    pub(crate) fn send_one(&mut self, c: Caller, object: usize, buffers: &[Buffer], to: (u64, u64)) -> Answer {
        if buffers.iter().map(|(_, length)| length).sum::<usize>() > DATAGRAM_MAX {
            return Err(EMSGSIZE);
        }
        let bytes = self.gather(c, buffers, 0, DATAGRAM_MAX)?;
        let length = bytes.len() as i64;
        let to = if to.0 == 0 { None } else { Some(self.address_at(c, to.0, to.1)?) };
        let to = match to {
            Some(SocketAddress::Unix(path)) => {
                let peer = self.world.ports.named(c.node, &path).ok_or(ENOENT)?;
                self.world.take_datagram(peer, (0, 0), bytes).map_err(|()| ECONNREFUSED)?;
                self.wake();
                return Ok(Return(length));
            }
            Some(SocketAddress::Inet(address, _)) => Some(address),
            Some(SocketAddress::Netlink(_)) | None => None,
        };
        self.world.send_datagram(object, to, bytes)?;
        self.wake();
        Ok(Return(length))
    }
}
