//! The sending of datagrams.
use super::buffers::total;
use super::transfer::Outgoing;
use crate::engine::Engine;
use crate::engine::syscalls::{Answer, Caller, Outcome::*};
use crate::engine::world::address::SocketAddress;
use libc::*;

impl Engine {
    /// Sends one datagram, and returns its length. Fails with `EAGAIN` if the call has to wait.
    pub(super) fn send_datagram(&mut self, c: Caller, object: usize, message: &Outgoing) -> Answer {
        let datagrams = self.world.datagrams(object).ok_or(EINVAL)?;
        let (family, peer, remote, length) =
            (datagrams.socket.family, datagrams.peer, datagrams.remote, total(&message.buffers));
        if length > datagrams.message_max() {
            return Err(EMSGSIZE);
        }
        datagrams.socket.take_error()?;
        if datagrams.is_shut {
            return Err(EPIPE);
        }
        let has_address = message.to.0 != 0 && message.to.1 as u32 != 0;
        let to = has_address.then(|| self.address_for(c, object, message.to)).transpose()?;
        let bytes = self.gather(c, &message.buffers, 0, length)?;
        match (family, to) {
            (AF_NETLINK, _) => self.world.send_netlink(object, &bytes),
            (AF_UNIX, to) => {
                let receiver = match to {
                    Some(SocketAddress::Unix(name)) => self.find_unix_socket(c, &name, SOCK_DGRAM)?,
                    _ => peer.ok_or(ENOTCONN)?,
                };
                self.world.check_unix_datagram(object, receiver)?;
                let ancillary = self.read_ancillary(c, (object, Some(receiver)), message.control)?;
                self.world.send_unix_datagram(object, receiver, bytes, ancillary);
            }
            (_, to) => {
                let to = if let Some(SocketAddress::Inet(to, _)) = to { to } else { remote.ok_or(EDESTADDRREQ)? };
                if to.0 == u32::MAX || to.0 >> 28 == 0xe {
                    self.refused(c, "broadcast and multicast");
                    return Err(ENETUNREACH);
                }
                if self.world.is_name_server(to) {
                    return self.world.answer_datagram_query(object, to, &bytes).map(|()| Return(length as i64));
                }
                let ip = self.read_ancillary(c, (object, None), message.control)?.ip;
                if self.waits_to_send_datagram(c, object, to, &bytes) {
                    return Ok(Suspended);
                }
                self.world.send_udp(object, to, bytes, ip)?;
                if let Some(node) = self.world.node_at(to.0) {
                    self.has_sent(c, node);
                }
            }
        }
        Ok(Return(length as i64))
    }
}
