//! System calls that create, connect, accept and shut down sockets.
use crate::engine::Engine;
use crate::engine::kernel::memory;
use crate::engine::syscalls::host::Capability;
use crate::engine::syscalls::{Answer, Caller, Outcome::*};
use crate::engine::threads::WaitFor;
use crate::engine::world::address::{SocketAddress, WILDCARD_V6};
use crate::engine::world::datagram::Datagrams;
use crate::engine::world::forwarding::ENDPOINT;
use crate::engine::world::object::Kind;
use crate::engine::world::socket::Socket;
use crate::engine::world::stream::{Stage, Stream};
use libc::*;

/// The longest queue of a listening socket (`somaxconn`).
const BACKLOG_MAX: u32 = 4096;
const FLAGS: i32 = SOCK_NONBLOCK | SOCK_CLOEXEC;

impl Engine {
    fn new_socket(&mut self, c: Caller) -> Result<Kind, i32> {
        let [family, kind, protocol, ..] = c.args;
        let (family, kind, protocol) = (family as i32, kind as i32 & !FLAGS, protocol as i32);
        let socket = Socket::new(c.node, family, kind);
        let datagrams = |socket| Ok(Kind::Datagrams(Box::new(Datagrams::new(socket))));
        let feature = || format!("socket of family {family}, type {kind}, protocol {protocol}");
        match (family, kind, protocol) {
            _ if !(0..=10).contains(&kind) => Err(EINVAL),
            (AF_INET | AF_INET6, SOCK_STREAM, 0 | IPPROTO_TCP)
            | (AF_UNIX, SOCK_STREAM | SOCK_SEQPACKET, 0 | PF_UNIX) => Ok(Kind::Stream(Box::new(Stream::new(socket)))),
            (AF_INET | AF_INET6, SOCK_DGRAM, 0 | IPPROTO_UDP) => datagrams(socket),
            (AF_UNIX, SOCK_DGRAM | SOCK_RAW, 0 | PF_UNIX) => datagrams(Socket { kind: SOCK_DGRAM, ..socket }),
            // The address of a netlink socket is the ID of its process.
            (AF_NETLINK, SOCK_DGRAM | SOCK_RAW, NETLINK_ROUTE) => {
                datagrams(Socket { local: (self.processes[c.process].inner_id as u32, 0), ..socket })
            }
            // Go tries Multipath TCP for every listener, and falls back to TCP.
            (AF_INET | AF_INET6, SOCK_STREAM, IPPROTO_MPTCP) => Err(EPROTONOSUPPORT),
            // `su`, `sudo` and `useradd` report to the audit log if the kernel has one.
            (AF_NETLINK, _, NETLINK_AUDIT) => Err(EPROTONOSUPPORT),
            // The other netlink protocols belong to optional parts of the kernel, such as the packet filter.
            (AF_NETLINK, ..) => {
                self.refused_ordinarily(c, feature());
                Err(EPROTONOSUPPORT)
            }
            (AF_INET | AF_INET6, SOCK_RAW, _) | (AF_PACKET, ..) if !self.is_capable(c, Capability::NetRaw) => {
                self.refused_ordinarily(c, feature());
                Err(EPERM)
            }
            _ => {
                // Fail like a kernel that was built without this protocol.
                self.refused(c, feature());
                Err(if matches!(family, AF_INET | AF_INET6 | AF_UNIX) { EPROTONOSUPPORT } else { EAFNOSUPPORT })
            }
        }
    }
    pub(crate) fn socket(&mut self, c: Caller) -> Answer {
        let [_, kind, ..] = c.args;
        let (socket, flags) = (self.new_socket(c)?, kind as i32);
        self.answer_with_new(c, socket, flags & SOCK_NONBLOCK != 0, flags & SOCK_CLOEXEC != 0)
    }
    pub(crate) fn socketpair(&mut self, c: Caller) -> Answer {
        let [family, kind, _, ends_at, ..] = c.args;
        let (sockets, flags) = ([self.new_socket(c)?, self.new_socket(c)?], kind as i32);
        if family as i32 != AF_UNIX {
            return Err(EOPNOTSUPP);
        }
        let ends = sockets.map(|socket| self.world.add(socket, flags & SOCK_NONBLOCK != 0));
        self.world.join_unix(ends[0], ends[1], [self.credentials(c); 2]);
        self.answer_with_pair(c, ends, ends_at, flags & SOCK_CLOEXEC != 0)
    }

    pub(crate) fn listen_at(&mut self, c: Caller) -> Answer {
        let [_, backlog, ..] = c.args;
        let object = self.socket_object(c)?;
        let Stream { socket, stage, .. } = self.world.stream(object).ok_or(EOPNOTSUPP)?;
        if !matches!(stage, Stage::Fresh | Stage::Listening) || !socket.is_inet() && socket.name.is_empty() {
            return Err(EINVAL);
        }
        if socket.is_inet() && socket.local.1 == 0 {
            let wildcard = if socket.is_v6() { WILDCARD_V6 } else { 0 };
            self.bind_inet(c, object, (wildcard, 0))?;
        }
        if !self.world.ports.set_listening(object, true) {
            return Err(EADDRINUSE);
        }
        let credentials = self.credentials(c);
        let stream = self.world.stream(object).ok_or(EOPNOTSUPP)?;
        (stream.stage, stream.backlog_max) = (Stage::Listening, (backlog as u32).min(BACKLOG_MAX) as usize);
        if !stream.socket.is_inet() {
            stream.socket.credentials = credentials;
        } else if stream.socket.local != ENDPOINT {
            let node = stream.socket.node;
            self.world.note_listening(node);
        }
        Ok(Return(0))
    }

    pub(crate) fn accept(&mut self, c: Caller) -> Answer {
        let [_, address, length_at, flags, ..] = c.args;
        let (listener, flags) = (self.socket_object(c)?, if c.number == SYS_accept4 { flags as i32 } else { 0 });
        let stream = self.world.stream(listener).ok_or(EOPNOTSUPP)?;
        if stream.stage != Stage::Listening || flags & !FLAGS != 0 {
            return Err(EINVAL);
        }
        let Some(&accepted) = stream.backlog.front() else { return self.block_on(c, listener, 0, true) };
        if stream.is_backlog_full() && !stream.socket.is_inet() {
            self.world.notify(listener); // clients may be blocked in `connect`
            self.wake();
        }
        let name = self.world.stream(accepted).map(|stream| stream.remote_address());
        self.put_address(c, name.as_ref(), (address, length_at))?;
        self.world.object(accepted).is_nonblocking = flags & SOCK_NONBLOCK != 0;
        // If the caller has no free descriptor, the connection stays in the queue.
        let answer = self.answer_with(c, accepted, None, flags & SOCK_CLOEXEC != 0)?;
        self.world.stream(listener).and_then(|stream| stream.backlog.pop_front());
        if let Some(stream) = self.world.stream(accepted) {
            stream.is_accepted = true;
        }
        let connection = self.world.stream(accepted).filter(|stream| stream.socket.is_inet());
        if let Some(peer) = connection.map(|stream| stream.tcp.remote_node) {
            self.end_start(c.node, peer);
        }
        self.world.release(accepted);
        Ok(answer)
    }

    pub(crate) fn connect(&mut self, c: Caller) -> Answer {
        let [_, address, length, ..] = c.args;
        let object = self.socket_object(c)?;
        let Some(stream) = self.world.stream(object) else { return self.connect_datagrams(c, object) };
        let (kind, was_fresh) = (stream.socket.kind, stream.stage == Stage::Fresh);
        if was_fresh {
            match self.address_for(c, object, (address, length as usize))? {
                SocketAddress::Unix(name) => return self.connect_unix(c, object, &name, kind),
                SocketAddress::Inet(to, _) => {
                    let is_forwarded = self.forwarded_programs.contains(&self.processes[c.process].program);
                    self.world.connect_tcp(object, to, is_forwarded)?;
                }
                SocketAddress::Netlink(_) => return Err(EAFNOSUPPORT),
            }
            self.wake();
        }
        let is_nonblocking = self.world.object(object).is_nonblocking;
        let stream = self.world.stream(object).ok_or(ENOTSOCK)?;
        match stream.stage {
            _ if was_fresh && is_nonblocking => Err(EINPROGRESS),
            Stage::Connecting if is_nonblocking => Err(EALREADY),
            Stage::Connecting => self.block_on(c, object, 0, false).map_err(|_| EINPROGRESS),
            Stage::Connected if std::mem::take(&mut stream.tcp.connect_is_open) => Ok(Return(0)),
            Stage::Failed => {
                stream.stage = Stage::Fresh;
                stream.socket.take_error().and(Err(ECONNABORTED))
            }
            _ => Err(EISCONN),
        }
    }
    fn connect_unix(&mut self, c: Caller, object: usize, name: &[u8], kind: i32) -> Answer {
        let listener = self.find_unix_socket(c, name, kind)?;
        match self.world.connect_unix(object, listener, self.credentials(c)) {
            Err(EAGAIN) => match self.block_on(c, object, 0, false)? {
                Wait(_, deadline) => Ok(Wait(WaitFor::Objects(vec![listener]), deadline)),
                other => Ok(other),
            },
            result => {
                self.wake();
                result.map(|()| Return(0))
            }
        }
    }
    fn connect_datagrams(&mut self, c: Caller, object: usize) -> Answer {
        let [_, address, length, ..] = c.args;
        if memory::read_array(c.tid, address) == Some((AF_UNSPEC as u16).to_le_bytes()) {
            self.world.disconnect_datagrams(object);
            return Ok(Return(0));
        }
        match self.address_for(c, object, (address, length as usize))? {
            SocketAddress::Inet(to, _) => self.world.connect_udp(object, to)?,
            SocketAddress::Unix(name) => {
                let peer = self.find_unix_socket(c, &name, SOCK_DGRAM)?;
                self.world.datagrams(object).ok_or(ENOTSOCK)?.peer = Some(peer);
            }
            SocketAddress::Netlink(_) => {}
        }
        Ok(Return(0))
    }

    pub(crate) fn shutdown(&mut self, c: Caller) -> Answer {
        let [_, how, ..] = c.args;
        let (object, how) = (self.socket_object(c)?, how as i32);
        if !(SHUT_RD..=SHUT_RDWR).contains(&how) {
            return Err(EINVAL);
        }
        let (reading, writing) = (how != SHUT_WR, how != SHUT_RD);
        let result = match self.world.datagrams(object) {
            Some(datagrams) => {
                datagrams.is_ended |= reading;
                datagrams.is_shut |= writing;
                // The shutdown of an unconnected UDP socket fails, but still wakes its readers.
                let is_unconnected = datagrams.socket.is_inet() && datagrams.remote.is_none();
                self.world.notify(object);
                if is_unconnected { Err(ENOTCONN) } else { Ok(()) }
            }
            None => self.world.shut_down(object, reading, writing),
        };
        self.wake();
        result.map(|()| Return(0))
    }
}
