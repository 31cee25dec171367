//! The link between a program's descriptors and the simulated objects behind them.
use crate::engine::kernel::listener::Place;
use crate::engine::kernel::sys;
use crate::engine::syscalls::{Answer, Caller, Outcome::*};
use crate::engine::threads::Descriptor;
use crate::engine::world::object::Kind;
use crate::engine::Engine;
use libc::*;
use std::os::fd::{AsRawFd, OwnedFd};

impl Engine {
    /// Returns the simulated object behind `descriptor`, or `None` for a regular file or an unused descriptor.
    pub(crate) fn object(&self, c: Caller, descriptor: u64) -> Option<usize> {
        Some(self.processes[c.process].descriptors.get(&(descriptor as i32))?.object)
    }

    /// Installs a descriptor for `object` in the calling process, and returns the descriptor's number.
    pub(crate) fn install_descriptor(&mut self, c: Caller, object: usize, place: Place) -> Result<i32, i32> {
        let placeholder = placeholder(&self.world.object(object).kind).map_err(|_| EMFILE)?;
        let number = self.listener.add_descriptor(c.id, placeholder.as_raw_fd(), place)?;
        self.world.object(object).references += 1;
        let descriptor = Descriptor { object, close_on_exec: place.close_on_exec };
        self.processes[c.process].descriptors.insert(number, descriptor);
        Ok(number)
    }
    /// Completes the call by returning a new descriptor for `object`. On failure, releases the object unless another
    /// descriptor refers to the object.
    pub(crate) fn answer_with(&mut self, c: Caller, object: usize, number: Option<i32>, close_on_exec: bool) -> Answer {
        self.allow_shortcuts();
        match self.install_descriptor(c, object, Place { number, close_on_exec, is_answer: true }) {
            Ok(number) => Ok(Answered(i64::from(number))),
            Err(error) => {
                if self.world.object(object).references == 0 {
                    self.world.release(object);
                }
                Err(error)
            }
        }
    }
    pub(crate) fn answer_with_new(
        &mut self,
        c: Caller,
        kind: Kind,
        is_nonblocking: bool,
        close_on_exec: bool,
    ) -> Answer {
        let object = self.world.add(kind, is_nonblocking);
        self.answer_with(c, object, None, close_on_exec)
    }
}

/// Creates a real kernel descriptor of the same type as a simulated object. The real descriptor reserves a number in
/// the program's descriptor table.
fn placeholder(kind: &Kind) -> std::io::Result<OwnedFd> {
    use crate::engine::world::{address::Addressing, datagram::Transport, stream::Family};
    let inet = |addressing: Addressing| if addressing.is_v6 { AF_INET6 } else { AF_INET };
    match kind {
        Kind::Stream(stream) if stream.family == Family::Pipe => {
            sys::pipe().map(|(read, write)| if stream.writes { write } else { read })
        }
        Kind::Stream(stream) if stream.family == Family::Unix => sys::socket(AF_UNIX, SOCK_STREAM),
        Kind::Stream(stream) => sys::socket(inet(stream.addressing), SOCK_STREAM),
        Kind::Datagrams(datagrams) => {
            let family = match datagrams.transport {
                Transport::Udp => inet(datagrams.addressing),
                Transport::Unix => AF_UNIX,
                Transport::Netlink(_) => AF_NETLINK,
            };
            sys::socket(family, SOCK_DGRAM)
        }
        // Programs do read from this placeholder, so that each reader dequeues its own signals.
        Kind::Signals { mask, .. } => sys::signalfd(*mask),
        Kind::Files(watch) => watch.kernel.try_clone().map(OwnedFd::from),
        Kind::Process { kernel, .. } => kernel.try_clone(),
        _ => sys::eventfd(),
    }
}
