//! The `getsockopt` and `setsockopt` system calls. `world::options` lists the options whose value is an integer.
use super::ancillary::words;
use crate::engine::Engine;
use crate::engine::clock::{MICROSECOND, SECOND};
use crate::engine::kernel::memory;
use crate::engine::syscalls::{Answer, Caller, Outcome::*};
use crate::engine::world::address::is_loopback;
use crate::engine::world::options::Name;
use crate::engine::world::socket::Socket;
use crate::engine::world::stream::Stage;
use libc::*;

/// An upper bound on the size of the options that can be set.
const VALUE_MAX: usize = 16;

fn has_level(socket: &Socket, level: i32) -> bool {
    match level {
        SOL_SOCKET => true,
        IPPROTO_IP => socket.is_inet(),
        IPPROTO_IPV6 => socket.is_v6(),
        IPPROTO_TCP => socket.is_tcp(),
        IPPROTO_UDP => socket.is_inet() && !socket.is_tcp(),
        _ => socket.family == AF_NETLINK && level == SOL_NETLINK,
    }
}

impl Engine {
    /// Returns the socket and the option that are specified by the call's first three arguments.
    fn socket_option(&mut self, c: Caller) -> Result<(usize, Name), i32> {
        let [_, level, option, ..] = c.args;
        let (object, name) = (self.socket_object(c)?, (level as i32, option as i32));
        match self.world.socket(object).ok_or(ENOTSOCK)? {
            socket if has_level(socket, name.0) => Ok((object, name)),
            socket if socket.family == AF_UNIX || c.number == SYS_getsockopt => Err(EOPNOTSUPP),
            _ => Err(ENOPROTOOPT),
        }
    }
    fn refuse_option(&mut self, c: Caller, (level, option): Name) -> i32 {
        let level = match level {
            SOL_SOCKET => "SOL_SOCKET",
            IPPROTO_IP => "IPPROTO_IP",
            IPPROTO_IPV6 => "IPPROTO_IPV6",
            IPPROTO_TCP => "IPPROTO_TCP",
            IPPROTO_UDP => "IPPROTO_UDP",
            _ => "SOL_NETLINK",
        };
        self.refused(c, format!("socket option {option} of {level}"));
        ENOPROTOOPT
    }

    pub(crate) fn getsockopt(&mut self, c: Caller) -> Answer {
        let ((object, name), [_, _, _, target, length, _]) = (self.socket_option(c)?, c.args);
        let room = usize::try_from(memory::read_u32(c.tid, length).ok_or(EFAULT)? as i32).map_err(|_| EINVAL)?;
        let mut value = self.option_value(object, name).ok_or_else(|| self.refuse_option(c, name))?;
        value.truncate(room);
        let is_written =
            memory::write(c.tid, target, &value) && memory::write(c.tid, length, &(value.len() as u32).to_le_bytes());
        is_written.then_some(Return(0)).ok_or(EFAULT)
    }
    fn option_value(&mut self, object: usize, name: Name) -> Option<Vec<u8>> {
        let is_listening = self.world.stream(object).is_some_and(|stream| stream.stage == Stage::Listening);
        let socket = self.world.socket(object)?;
        let time = |time: u64| Some(memory::pair(time / SECOND, time % SECOND / MICROSECOND).to_vec());
        let integer = match name {
            (IPPROTO_TCP, TCP_INFO) => return self.tcp_info(object),
            (IPPROTO_TCP, TCP_CONGESTION) => return Some(b"cubic\0\0\0\0\0\0\0\0\0\0\0".to_vec()),
            (SOL_SOCKET, SO_PEERCRED) => return Some(words(&socket.credentials)),
            (SOL_SOCKET, SO_LINGER) => {
                return Some(words(&[socket.options.linger.0.into(), socket.options.linger.1 as u32]));
            }
            (SOL_SOCKET, SO_RCVTIMEO) => return time(socket.options.receive_timeout),
            (SOL_SOCKET, SO_SNDTIMEO) => return time(socket.options.send_timeout),
            (SOL_SOCKET, SO_BINDTODEVICE) => return Some(vec![]),
            (SOL_SOCKET, SO_ERROR) => std::mem::take(&mut socket.error),
            (SOL_SOCKET, SO_TYPE) => socket.kind,
            (SOL_SOCKET, SO_DOMAIN) => socket.family,
            (SOL_SOCKET, SO_PROTOCOL) if socket.is_tcp() => IPPROTO_TCP,
            (SOL_SOCKET, SO_PROTOCOL) if socket.is_inet() => IPPROTO_UDP,
            (SOL_SOCKET, SO_PROTOCOL | SO_MARK) => 0,
            (SOL_SOCKET, SO_ACCEPTCONN) => is_listening.into(),
            (SOL_SOCKET, SO_SNDLOWAT) => 1,
            (SOL_SOCKET, SO_SNDBUF) => socket.send_buffer() as i32,
            (SOL_SOCKET, SO_RCVBUF) => socket.receive_buffer() as i32,
            (IPPROTO_IP, IP_OPTIONS) => return Some(vec![]),
            (IPPROTO_IP, IP_MTU) | (IPPROTO_IPV6, IPV6_MTU) if is_loopback(socket.local.0) => 65535,
            (IPPROTO_IP, IP_MTU) | (IPPROTO_IPV6, IPV6_MTU) => 1500,
            _ => socket.options.get(name)?,
        };
        Some(integer.to_le_bytes().to_vec())
    }

    pub(crate) fn setsockopt(&mut self, c: Caller) -> Answer {
        let [_, _, _, value_at, length, _] = c.args;
        let (object, name) = self.socket_option(c)?;
        let length = usize::try_from(length as i32).map_err(|_| EINVAL)?.min(VALUE_MAX);
        let value = Some(memory::read(c.tid, value_at, length)).filter(|value| value.len() == length).ok_or(EFAULT)?;
        let (first, second) = (memory::u32_at(&value, 0) as i32, memory::u32_at(&value, 4) as i32);
        let options = &mut self.world.socket(object).ok_or(ENOTSOCK)?.options;
        match (name, length) {
            ((SOL_SOCKET, SO_RCVTIMEO | SO_SNDTIMEO), ..16) | ((SOL_SOCKET, SO_LINGER), ..8) => return Err(EINVAL),
            ((SOL_SOCKET, SO_RCVTIMEO | SO_SNDTIMEO), _) if memory::u64_at(&value, 8) >= 1_000_000 => return Err(EDOM),
            ((SOL_SOCKET, SO_RCVTIMEO), _) => options.receive_timeout = memory::timeval_at(&value, 0),
            ((SOL_SOCKET, SO_SNDTIMEO), _) => options.send_timeout = memory::timeval_at(&value, 0),
            ((SOL_SOCKET, SO_LINGER), _) => options.linger = (first != 0, second),
            ((IPPROTO_TCP, TCP_CONGESTION), _) => {}
            ((IPPROTO_IP, IP_ADD_MEMBERSHIP | IP_ADD_SOURCE_MEMBERSHIP) | (IPPROTO_IPV6, IPV6_ADD_MEMBERSHIP), _)
            | ((IPPROTO_IP | IPPROTO_IPV6, MCAST_JOIN_GROUP | MCAST_JOIN_SOURCE_GROUP), _) => {
                self.unsupported("multicast");
                return Err(ENODEV);
            }
            // These options need a capability that programs lack.
            ((SOL_SOCKET, SO_SNDBUFFORCE | SO_RCVBUFFORCE | SO_MARK), _) => return Err(EPERM),
            _ if options.get(name).is_none() => return Err(self.refuse_option(c, name)),
            ((IPPROTO_IP, _), 1..4) => options.set(name, value[0].into())?,
            (_, ..4) => return Err(EINVAL),
            _ => options.set(name, first)?,
        }
        match name {
            (SOL_SOCKET, SO_KEEPALIVE) | (IPPROTO_TCP, TCP_KEEPIDLE) => self.world.restart_keepalive(object),
            (SOL_SOCKET, SO_SNDBUF | SO_RCVLOWAT) => {
                self.world.notify(object);
                self.wake();
            }
            _ => {}
        }
        Ok(Return(0))
    }
}
