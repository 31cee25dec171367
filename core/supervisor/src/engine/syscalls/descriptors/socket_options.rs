//! Socket options. Most are stored in the kernel socket that backs the simulated socket. Options that involve the
//! host's network or real time are emulated or rejected.
use crate::engine::kernel::memory;
use crate::engine::kernel::procfs::Status;
use crate::engine::syscalls::{Answer, Caller, Outcome::*};
use crate::engine::world::object::Kind;
use crate::engine::world::stream::Family;
use crate::engine::Engine;
use libc::*;

impl Engine {
    pub(crate) fn getsockopt(&mut self, c: Caller) -> Answer {
        let object = self.socket_object(c)?;
        let [_, level, option, value, length, _] = c.args;
        match (level as i32, option as i32) {
            (SOL_SOCKET, SO_ERROR) => {}
            (SOL_SOCKET, SO_PEERCRED) => return self.peer_credentials(c, object),
            _ => return Ok(Kernel),
        }
        let error = match &mut self.world.object(object).kind {
            Kind::Stream(stream) => std::mem::take(&mut stream.error),
            Kind::Datagrams(socket) => std::mem::take(&mut socket.error),
            _ => 0,
        };
        memory::write(c.tid, value, &error.to_le_bytes());
        memory::write(c.tid, length, &4u32.to_le_bytes());
        Ok(Return(0))
    }

    /// Returns the caller's process, user and group IDs. `SO_PEERCRED` reports these IDs to the peer of a Unix socket.
    pub(crate) fn credentials(&self, c: Caller) -> [u32; 3] {
        let status = Status::of(c.tid);
        [self.processes[c.process].inner_id as u32, status.effective("Uid:"), status.effective("Gid:")]
    }
    fn peer_credentials(&mut self, c: Caller, object: usize) -> Answer {
        let [_, _, _, value, length, _] = c.args;
        let Some(stream) = self.world.stream(object).filter(|stream| stream.family == Family::Unix) else {
            return Ok(Kernel);
        };
        let [process, user, group] = stream.credentials;
        let words = [process, self.owner(c, user), self.owner(c, group)];
        let room = (memory::read_u32(c.tid, length).ok_or(EFAULT)? as usize).min(12);
        let bytes: Vec<u8> = words.iter().flat_map(|word| word.to_le_bytes()).take(room).collect();
        memory::write(c.tid, value, &bytes);
        memory::write(c.tid, length, &(room as u32).to_le_bytes());
        Ok(Return(0))
    }

    /// Emulates or rejects the options that involve the host's network or time, and forwards the rest to the kernel.
    pub(crate) fn setsockopt(&mut self, c: Caller) -> Answer {
        let object = self.socket_object(c)?;
        let [_, level, option, value, _, _] = c.args;
        match (level as i32, option as i32) {
            (SOL_SOCKET, option @ (SO_RCVTIMEO | SO_SNDTIMEO)) => {
                let time = memory::read_array::<16>(c.tid, value).ok_or(EFAULT)?;
                let time = memory::timeval_at(&time, 0);
                let socket = self.world.object(object);
                *(if option == SO_RCVTIMEO { &mut socket.receive_timeout } else { &mut socket.send_timeout }) = time;
            }
            (SOL_SOCKET, SO_REUSEPORT) | (IPPROTO_IPV6, IPV6_V6ONLY) => {
                let is_on = memory::read_u32(c.tid, value).ok_or(EFAULT)? != 0;
                let addressing = match &mut self.world.object(object).kind {
                    Kind::Stream(stream) => &mut stream.addressing,
                    Kind::Datagrams(socket) => &mut socket.addressing,
                    _ => return Ok(Kernel),
                };
                match level as i32 {
                    SOL_SOCKET => addressing.shares_port = is_on,
                    _ => addressing.only_v6 = is_on,
                }
            }
            (IPPROTO_IP, IP_ADD_MEMBERSHIP | IP_ADD_SOURCE_MEMBERSHIP)
            | (IPPROTO_IPV6, IPV6_ADD_MEMBERSHIP)
            | (IPPROTO_IP | IPPROTO_IPV6, MCAST_JOIN_GROUP | MCAST_JOIN_SOURCE_GROUP) => {
                self.unsupported("multicast");
                return Err(ENODEV);
            }
            (SOL_SOCKET, SO_BINDTODEVICE) => return Err(EPERM),
            _ => {}
        }
        Ok(Kernel)
    }
}
