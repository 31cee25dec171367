//! Pseudo-terminals. The kernel provides the terminal and its line discipline, and the supervisor decides when a program
//! waits for it.
use super::World;
use super::object::{HANG_UP, IN, Kind, OUT};
use crate::engine::kernel::sys;
use std::fs::File;
use std::io::Write;
use std::os::fd::AsRawFd;

pub struct Terminal {
    /// The real terminal, in non-blocking mode. The program shares this file, and configures the terminal directly.
    pub kernel: File,
    /// The events for which the terminal was ready at the last check.
    pub ready: u32,
}

impl Terminal {
    /// Writes as much of `bytes` as fits. Fails with `EAGAIN` if no byte fits.
    pub fn write(&mut self, bytes: &[u8]) -> Result<usize, i32> {
        let written = self.kernel.write(bytes).map_err(sys::errno);
        if written == Err(libc::EAGAIN) {
            self.ready &= !OUT;
        }
        written
    }
    fn poll(&self) -> u32 {
        let mut request = libc::pollfd { fd: self.kernel.as_raw_fd(), events: (IN | OUT) as i16, revents: 0 };
        // SAFETY: the call accesses one `pollfd`, which `request` is.
        unsafe { libc::poll(&mut request, 1, 0) };
        request.revents as u32 & (IN | OUT | HANG_UP)
    }
}

impl World {
    pub fn terminal(&mut self, object: usize) -> Option<&mut Terminal> {
        match &mut self.find_mut(object)?.kind {
            Kind::Terminal(terminal) => Some(terminal),
            _ => None,
        }
    }
    pub fn poll_terminals(&mut self) {
        // Polling one side makes the kernel process its input, and the second round finds the echo of that input.
        for object in self.terminals.repeat(2) {
            let Some(terminal) = self.terminal(object) else { continue };
            let ready = terminal.poll();
            if ready != std::mem::replace(&mut terminal.ready, ready) {
                self.notify(object);
            }
        }
    }
}
