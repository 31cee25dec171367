//! System calls that create, bind, connect, accept and shut down sockets.
use super::addresses::SocketAddress;
use crate::engine::record::Record;
use crate::engine::syscalls::{Answer, Caller, Outcome::*};
use crate::engine::world::address::{is_loopback, is_wildcard, source, Addressing};
use crate::engine::world::datagram::{Datagrams, Transport};
use crate::engine::world::object::Kind;
use crate::engine::world::ports::Protocol;
use crate::engine::world::stream::{Family, Stage, Stream};
use crate::engine::Engine;
use libc::*;

impl Engine {
    pub(crate) fn socket_object(&self, c: Caller) -> Result<usize, i32> {
        self.object(c, c.args[0]).ok_or_else(|| self.not_a_socket(c))
    }

    pub(crate) fn socket(&mut self, c: Caller) -> Answer {
        let (family, kind) = (c.args[0] as i32, c.args[1] as i32);
        let kind_only = kind & !(SOCK_NONBLOCK | SOCK_CLOEXEC);
        let addressing = Addressing { is_v6: family == AF_INET6, ..Addressing::default() };
        let new = match (family, kind_only) {
            (AF_INET | AF_INET6, SOCK_STREAM) => {
                Kind::Stream(Box::new(Stream { addressing, ..Stream::new(c.node, Family::Inet) }))
            }
            (AF_UNIX, SOCK_STREAM) => Kind::Stream(Box::new(Stream::new(c.node, Family::Unix))),
            (AF_INET | AF_INET6, SOCK_DGRAM) if matches!(c.args[2] as i32, 0 | IPPROTO_UDP) => {
                Kind::Datagrams(Box::new(Datagrams { addressing, ..Datagrams::new(c.node, Transport::Udp) }))
            }
            (AF_UNIX, SOCK_DGRAM) => Kind::Datagrams(Box::new(Datagrams::new(c.node, Transport::Unix))),
            (AF_NETLINK, _) if c.args[2] as i32 == NETLINK_ROUTE => {
                let port = self.processes[c.process].inner_id as u32;
                Kind::Datagrams(Box::new(Datagrams::new(c.node, Transport::Netlink(port))))
            }
            _ => {
                // Fail like a kernel that was built without this protocol.
                Record::count(&mut self.record.refused, format!("socket of family {family}, type {kind_only}"));
                return Err(if matches!(family, AF_INET | AF_INET6 | AF_UNIX) {
                    EPROTONOSUPPORT
                } else {
                    EAFNOSUPPORT
                });
            }
        };
        self.answer_with_new(c, new, kind & SOCK_NONBLOCK != 0, kind & SOCK_CLOEXEC != 0)
    }

    pub(crate) fn bind(&mut self, c: Caller) -> Answer {
        let object = self.socket_object(c)?;
        match self.address_at(c, c.args[1], c.args[2])? {
            SocketAddress::Netlink(_) => {}
            SocketAddress::Unix(path) => {
                if self.world.ports.named(c.node, &path).is_some()
                    || path.starts_with('/') && std::fs::metadata(&path).is_ok()
                {
                    return Err(EADDRINUSE);
                }
                let is_file = path.starts_with('/');
                self.world.ports.name(c.node, &path, object);
                match &mut self.world.object(object).kind {
                    Kind::Stream(stream) => stream.path = path,
                    Kind::Datagrams(socket) => socket.path = path,
                    _ => return Err(ENOTSOCK),
                }
                if is_file {
                    // Bind the placeholder too, because programs stat, chmod and unlink the socket file.
                    return Ok(Kernel);
                }
            }
            SocketAddress::Inet((ip, port), _) => {
                if !is_wildcard(ip) && !is_loopback(ip) && ip != self.world.nodes[c.node].ip {
                    return Err(EADDRNOTAVAIL);
                }
                let (protocol, addressing) = match &self.world.object(object).kind {
                    Kind::Stream(stream) => (Protocol::Tcp, stream.addressing),
                    Kind::Datagrams(socket) => (Protocol::Udp, socket.addressing),
                    _ => return Err(ENOTSOCK),
                };
                let asked = (ip, port);
                let port = if port == 0 { self.world.ports.choose(c.node, protocol) } else { port };
                if !self.world.ports.take((c.node, protocol, port), ip, object, addressing) {
                    return Err(EADDRINUSE);
                }
                match &mut self.world.object(object).kind {
                    Kind::Stream(stream) => stream.local = (ip, port),
                    Kind::Datagrams(socket) => (socket.local, socket.bound) = ((ip, port), asked),
                    _ => {}
                }
            }
        }
        Ok(Return(0))
    }

    pub(crate) fn listen_at(&mut self, c: Caller) -> Answer {
        let object = self.socket_object(c)?;
        let stream = self.world.stream(object).ok_or(EOPNOTSUPP)?;
        if stream.family == Family::Inet && stream.local.1 == 0 {
            let port = self.world.ports.choose(c.node, Protocol::Tcp);
            self.world.ports.take((c.node, Protocol::Tcp, port), 0, object, Addressing::default());
            self.world.stream(object).ok_or(EOPNOTSUPP)?.local = (0, port);
        }
        let credentials = self.credentials(c);
        let stream = self.world.stream(object).ok_or(EOPNOTSUPP)?;
        (stream.stage, stream.credentials) = (Stage::Listening, credentials);
        Ok(Return(0))
    }

    pub(crate) fn accept(&mut self, c: Caller) -> Answer {
        let listener = self.socket_object(c)?;
        let stream = self.world.stream(listener).filter(|stream| stream.stage == Stage::Listening).ok_or(EINVAL)?;
        let Some(accepted) = stream.backlog.pop_front() else { return self.block_on(c, listener, 0, true) };
        let flags = if c.number == SYS_accept4 { c.args[3] as i32 } else { 0 };
        self.world.object(accepted).is_nonblocking = flags & SOCK_NONBLOCK != 0;
        if let Some(stream) = self.world.stream(accepted) {
            let name = match stream.family {
                Family::Inet => SocketAddress::Inet(stream.remote, stream.addressing.is_v6),
                _ => SocketAddress::Unix(String::new()),
            };
            self.put_address(c, &name, (c.args[1], c.args[2]));
        }
        self.answer_with(c, accepted, None, flags & SOCK_CLOEXEC != 0)
    }

    pub(crate) fn connect(&mut self, c: Caller) -> Answer {
        let object = self.socket_object(c)?;
        let to = self.address_at(c, c.args[1], c.args[2]);
        if self.world.datagrams(object).is_some() {
            return self.connect_datagrams(c, object, to);
        }
        let is_nonblocking = self.world.object(object).is_nonblocking;
        let Some(stream) = self.world.stream(object) else { return Err(ENOTSOCK) };
        match stream.stage {
            Stage::Connecting if is_nonblocking => return Err(EALREADY),
            Stage::Connecting => return self.block_on(c, object, 0, false),
            Stage::Connected if std::mem::take(&mut stream.connect_is_open) => return Ok(Return(0)),
            Stage::Connected => return Err(EISCONN),
            Stage::Failed => {
                stream.stage = Stage::Fresh;
                return Err(std::mem::take(&mut stream.error).max(1));
            }
            Stage::Listening => return Err(EISCONN),
            Stage::Fresh => {}
        }
        match to? {
            SocketAddress::Netlink(_) => Err(EAFNOSUPPORT),
            SocketAddress::Unix(path) => {
                let is_file = path.starts_with('/') && std::fs::metadata(&path).is_ok();
                let listener = self.world.ports.named(c.node, &path);
                let listener = listener.filter(|listener| {
                    self.world.stream(*listener).is_some_and(|stream| stream.stage == Stage::Listening)
                });
                let listener = listener.ok_or(if is_file { ECONNREFUSED } else { ENOENT })?;
                self.connect_unix(c, object, listener);
                Ok(Return(0))
            }
            SocketAddress::Inet(to, _) => {
                let own = source(to.0, self.world.nodes[c.node].ip);
                let port = self.world.ports.choose(c.node, Protocol::Tcp);
                if let Some(stream) = self.world.stream(object) {
                    stream.local = (own, if stream.local.1 == 0 { port } else { stream.local.1 });
                }
                self.world.connect_tcp(object, to);
                if is_nonblocking {
                    return Err(EINPROGRESS);
                }
                self.block_on(c, object, 0, false)
            }
        }
    }
    fn connect_unix(&mut self, c: Caller, client: usize, listener: usize) {
        let accepted = self.world.add(Kind::Stream(Box::new(Stream::new(c.node, Family::Unix))), false);
        let credentials = self.world.stream(listener).map_or([0; 3], |stream| stream.credentials);
        for (end, other, peer) in [(client, accepted, credentials), (accepted, client, self.credentials(c))] {
            if let Some(stream) = self.world.stream(end) {
                (stream.stage, stream.peer, stream.credentials) = (Stage::Connected, Some(other), peer);
            }
        }
        if let Some(stream) = self.world.stream(listener) {
            stream.backlog.push_back(accepted);
        }
        self.world.notify(listener);
        self.wake();
    }
    fn connect_datagrams(&mut self, c: Caller, object: usize, to: Result<SocketAddress, i32>) -> Answer {
        let (remote, peer) = match to {
            Ok(SocketAddress::Inet(to, _)) => (Some(to), None),
            Ok(SocketAddress::Unix(path)) => (None, Some(self.world.ports.named(c.node, &path).ok_or(ENOENT)?)),
            Ok(SocketAddress::Netlink(_)) => return Ok(Return(0)),
            Err(EAFNOSUPPORT) => return self.disconnect_datagrams(object), // AF_UNSPEC
            Err(error) => return Err(error),
        };
        let (own, port) = (self.world.nodes[c.node].ip, self.world.ports.choose(c.node, Protocol::Udp));
        let Some(socket) = self.world.datagrams(object) else { return Err(ENOTSOCK) };
        (socket.remote, socket.peer) = (remote, peer);
        let Some(to) = remote else { return Ok(Return(0)) };
        if is_wildcard(socket.local.0) {
            socket.local.0 = source(to.0, own);
        }
        if socket.local.1 == 0 {
            socket.local.1 = port;
            self.world.ports.take((c.node, Protocol::Udp, port), 0, object, Addressing::default());
        }
        Ok(Return(0))
    }
    fn disconnect_datagrams(&mut self, object: usize) -> Answer {
        let Some(socket) = self.world.datagrams(object) else { return Err(ENOTSOCK) };
        (socket.remote, socket.peer) = (None, None);
        socket.local.0 = socket.bound.0;
        if socket.bound.1 == 0 && socket.local.1 != 0 {
            socket.local.1 = 0;
            self.world.ports.remove(object);
        }
        Ok(Return(0))
    }

    pub(crate) fn shutdown(&mut self, c: Caller) -> Answer {
        let object = self.socket_object(c)?;
        let how = c.args[1] as i32;
        let Some(stream) = self.world.stream(object) else { return Ok(Return(0)) };
        match stream.stage {
            Stage::Connected => {}
            Stage::Listening => {
                stream.stage = Stage::Fresh;
                self.world.notify(object);
                self.wake();
                return Ok(Return(0));
            }
            _ => return Err(ENOTCONN),
        }
        stream.is_ended |= how != SHUT_WR;
        let sends_end = how != SHUT_RD && !stream.is_shut;
        stream.is_shut |= sends_end;
        if sends_end {
            self.world.transmit(object, vec![], true, false);
        }
        self.world.notify(object);
        self.wake();
        Ok(Return(0))
    }
}
