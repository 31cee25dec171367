//! Setup of standard input and output for programs that speak the Maelstrom protocol.
use crate::engine::Engine;
use crate::engine::kernel::listener::Place;
use crate::engine::syscalls::{Answer, Caller, Outcome::*};
use libc::ENOENT;

impl Engine {
    /// Installs the node's Maelstrom input and output as descriptors 0 and 1 of the caller.
    pub(crate) fn attach_stdio(&mut self, c: Caller) -> Answer {
        let (input, output) = self.world.maelstrom_stdio(c.node).ok_or(ENOENT)?;
        for (number, object) in [(0, input), (1, output)] {
            self.install_descriptor(c, object, Place { number: Some(number), close_on_exec: false, is_answer: false })?;
        }
        Ok(Return(0))
    }
}
