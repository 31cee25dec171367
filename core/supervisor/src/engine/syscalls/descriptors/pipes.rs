//! The `pipe` and `socketpair` system calls.
use crate::engine::kernel::listener::Place;
use crate::engine::kernel::memory;
use crate::engine::syscalls::{Answer, Caller, Outcome::*};
use crate::engine::world::datagram::{Datagrams, Transport};
use crate::engine::world::object::Kind;
use crate::engine::world::stream::Family;
use crate::engine::Engine;
use libc::*;

impl Engine {
    pub(crate) fn pair(&mut self, c: Caller) -> Answer {
        let (flags, target) = match c.number {
            SYS_pipe => (0, c.args[0]),
            SYS_pipe2 => (c.args[1] as i32, c.args[0]),
            _ => (c.args[1] as i32, c.args[3]),
        };
        let is_nonblocking = flags & O_NONBLOCK != 0;
        let kind = flags & !(SOCK_NONBLOCK | SOCK_CLOEXEC);
        let (first, second) = match c.number {
            SYS_socketpair if c.args[0] as i32 != AF_UNIX => return Err(EOPNOTSUPP),
            SYS_socketpair if kind != SOCK_STREAM => {
                let ends = [(); 2].map(|()| {
                    self.world.add(Kind::Datagrams(Box::new(Datagrams::new(c.node, Transport::Unix))), is_nonblocking)
                });
                for (end, other) in [(ends[0], ends[1]), (ends[1], ends[0])] {
                    if let Some(socket) = self.world.datagrams(end) {
                        socket.peer = Some(other);
                    }
                }
                ends.into()
            }
            SYS_socketpair => {
                let (first, second) = self.world.pair(c.node, Family::Unix, is_nonblocking);
                let credentials = self.credentials(c);
                for end in [first, second] {
                    if let Some(stream) = self.world.stream(end) {
                        stream.credentials = credentials;
                    }
                }
                (first, second)
            }
            _ => self.world.pair(c.node, Family::Pipe, is_nonblocking),
        };
        let place = Place { close_on_exec: flags & O_CLOEXEC != 0, is_answer: false, number: None };
        let numbers = [self.install_descriptor(c, first, place)?, self.install_descriptor(c, second, place)?];
        let bytes: Vec<u8> = numbers.iter().flat_map(|number| number.to_le_bytes()).collect();
        if !memory::write(c.tid, target, &bytes) {
            return Err(EFAULT);
        }
        Ok(Return(0))
    }
}
