//! Encoding and decoding of socket addresses in tracee memory.
use crate::engine::kernel::memory;
use crate::engine::syscalls::{Answer, Caller, Outcome::*};
use crate::engine::world::address::{from_v6, to_v6, Address};
use crate::engine::world::datagram::Transport;
use crate::engine::world::object::Kind;
use crate::engine::world::stream::{Family, Stage};
use crate::engine::Engine;
use libc::*;

#[derive(Debug, Clone, PartialEq)]
pub enum SocketAddress {
    /// An IP address and port. The flag is `true` if the address is encoded as IPv6.
    Inet(Address, bool),
    Netlink(u32),
    /// A socket path. For abstract names, `@` replaces the leading null byte.
    Unix(String),
}

impl Engine {
    /// Reads a socket address from the caller's memory.
    pub(crate) fn address_at(&self, c: Caller, address: u64, length: u64) -> Result<SocketAddress, i32> {
        let bytes = memory::read(c.tid, address, length.min(128) as usize);
        let family = bytes.get(..2).map(|family| i32::from(u16::from_le_bytes([family[0], family[1]])));
        match (family, &bytes[..]) {
            (Some(AF_INET), [_, _, high, low, a, b, c, d, ..]) => {
                let address = (u32::from_be_bytes([*a, *b, *c, *d]), u16::from_be_bytes([*high, *low]));
                Ok(SocketAddress::Inet(address, false))
            }
            (Some(AF_INET6), [_, _, high, low, _, _, _, _, rest @ ..]) if rest.len() >= 16 => {
                let ip = rest[..16].try_into().ok().and_then(from_v6).ok_or(ENETUNREACH)?;
                Ok(SocketAddress::Inet((ip, u16::from_be_bytes([*high, *low])), true))
            }
            (Some(AF_UNIX), [_, _, 0, name @ ..]) => {
                Ok(SocketAddress::Unix(format!("@{}", String::from_utf8_lossy(name))))
            }
            (Some(AF_UNIX), [_, _, path @ ..]) => {
                let end = path.iter().position(|byte| *byte == 0).unwrap_or(path.len());
                let path = String::from_utf8_lossy(&path[..end]).into_owned();
                let is_relative = !path.is_empty() && !path.starts_with('/');
                let folder = if is_relative { std::fs::read_link(format!("/proc/{}/cwd", c.tid)).ok() } else { None };
                Ok(SocketAddress::Unix(folder.map_or(path.clone(), |folder| folder.join(path).display().to_string())))
            }
            (Some(AF_NETLINK), _) => Ok(SocketAddress::Netlink(memory::u32_at(&bytes, 4))),
            (Some(AF_INET | AF_INET6 | AF_UNIX), _) => Err(EINVAL),
            _ => Err(EAFNOSUPPORT),
        }
    }
    /// Writes a socket address to the caller's memory. `place` holds a pointer to the destination buffer and a pointer
    /// to the buffer's length.
    pub(crate) fn put_address(&self, c: Caller, address: &SocketAddress, place: (u64, u64)) {
        if place.0 == 0 || place.1 == 0 {
            return;
        }
        let mut bytes = vec![];
        match address {
            SocketAddress::Inet((ip, port), true) => {
                bytes.extend((AF_INET6 as u16).to_le_bytes());
                bytes.extend(port.to_be_bytes());
                bytes.extend([0; 4]);
                bytes.extend(to_v6(*ip));
                bytes.extend([0; 4]);
            }
            SocketAddress::Inet((ip, port), false) => {
                bytes.extend((AF_INET as u16).to_le_bytes());
                bytes.extend(port.to_be_bytes());
                bytes.extend(ip.to_be_bytes());
                bytes.extend([0; 8]);
            }
            SocketAddress::Netlink(port) => {
                bytes.extend((AF_NETLINK as u32).to_le_bytes());
                bytes.extend(port.to_le_bytes());
                bytes.extend([0; 4]);
            }
            SocketAddress::Unix(path) => {
                bytes.extend((AF_UNIX as u16).to_le_bytes());
                bytes.extend(path.replace('@', "\0").bytes());
                bytes.extend((path.starts_with('/')).then_some(0));
            }
        }
        let room = memory::read_u32(c.tid, place.1).unwrap_or(0) as usize;
        memory::write(c.tid, place.0, &bytes[..bytes.len().min(room)]);
        memory::write(c.tid, place.1, &(bytes.len() as u32).to_le_bytes());
    }

    pub(crate) fn socket_name(&mut self, c: Caller) -> Answer {
        let object = self.socket_object(c)?;
        let is_own = c.number == SYS_getsockname;
        let name = match &self.world.object(object).kind {
            Kind::Stream(stream) if !is_own && stream.stage != Stage::Connected => return Err(ENOTCONN),
            Kind::Stream(stream) if stream.family == Family::Inet => {
                SocketAddress::Inet(if is_own { stream.local } else { stream.remote }, stream.addressing.is_v6)
            }
            Kind::Stream(stream) => SocketAddress::Unix(if is_own { stream.path.clone() } else { String::new() }),
            Kind::Datagrams(socket) => match socket.transport {
                Transport::Udp => {
                    let address = if is_own { socket.local } else { socket.remote.ok_or(ENOTCONN)? };
                    SocketAddress::Inet(address, socket.addressing.is_v6)
                }
                Transport::Unix => SocketAddress::Unix(if is_own { socket.path.clone() } else { String::new() }),
                Transport::Netlink(port) => SocketAddress::Netlink(if is_own { port } else { 0 }),
            },
            _ => return Err(ENOTSOCK),
        };
        self.put_address(c, &name, (c.args[1], c.args[2]));
        Ok(Return(0))
    }
}
