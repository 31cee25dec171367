//! Descriptors that refer to processes. Each is backed by a real pidfd, which the kernel uses to send signals and reap
//! processes.
use crate::engine::Engine;
use crate::engine::kernel::sys;
use crate::engine::syscalls::{Answer, Caller};
use crate::engine::threads::Descriptor;
use crate::engine::world::object::Kind;
use libc::*;

impl Engine {
    fn new_pidfd(&mut self, process: usize, is_nonblocking: bool) -> Result<usize, i32> {
        let kernel = sys::pidfd_open(self.processes[process].pid).map_err(sys::errno)?;
        let has_exited = !self.processes[process].is_alive;
        let object = self.world.add(Kind::Process { process, kernel, has_exited }, is_nonblocking);
        self.processes[process].pidfds.push(object);
        Ok(object)
    }
    pub(crate) fn pidfd_open(&mut self, c: Caller) -> Answer {
        let [id, flags, ..] = c.args;
        let (id, flags) = (id as i32, flags as u32);
        if id <= 0 || flags & !PIDFD_NONBLOCK != 0 {
            return Err(EINVAL);
        }
        let object = self.new_pidfd(self.process_with_id(c.node, id).ok_or(ESRCH)?, flags != 0)?;
        self.answer_with(c, object, None, true)
    }

    /// Returns the number that the kernel will give to the caller's next descriptor.
    pub(super) fn next_descriptor(&self, c: Caller) -> Option<i32> {
        let is_open = |number: &i32| {
            self.processes[c.process].descriptors.contains_key(number)
                || std::fs::symlink_metadata(format!("/proc/{}/fd/{number}", c.tid)).is_ok()
        };
        (0..i32::MAX).find(|number| !is_open(number))
    }
    /// Registers the descriptor for `child` that `CLONE_PIDFD` has created in `parent`.
    pub(crate) fn register_pidfd(&mut self, parent: usize, number: i32, child: usize) {
        let Ok(object) = self.new_pidfd(child, false) else {
            return self.unsupported("CLONE_PIDFD without descriptors");
        };
        self.world.object(object).references += 1;
        self.processes[parent].descriptors.insert(number, Descriptor { object, close_on_exec: true });
    }

    pub(super) fn process_of_pidfd(&self, c: Caller, descriptor: u64) -> Option<usize> {
        match self.world.find(self.object(c, descriptor)?)?.kind {
            Kind::Process { process, .. } => Some(process),
            _ => None,
        }
    }
    pub(crate) fn pidfd_send_signal(&mut self, c: Caller) -> Answer {
        let [pidfd, signal, _, flags, ..] = c.args;
        // An open directory /proc/PID serves as a pidfd too.
        let of_directory = || {
            let link = std::fs::read_link(format!("/proc/{}/fd/{}", c.tid, pidfd as i32)).ok()?;
            self.process_with_id(c.node, link.to_str()?.strip_prefix("/proc/")?.parse().ok()?)
        };
        let process = self.process_of_pidfd(c, pidfd).or_else(of_directory).ok_or(EBADF)?;
        if flags as u32 != 0 {
            return Err(EINVAL);
        }
        self.signal_one(c, process, signal as i32)
    }

    /// Marks the pidfds of `process` as readable. Called when the process has exited.
    pub(crate) fn notify_pidfds(&mut self, process: usize) {
        for object in std::mem::take(&mut self.processes[process].pidfds) {
            if let Some(Kind::Process { has_exited, .. }) = self.world.find_mut(object).map(|object| &mut object.kind) {
                *has_exited = true;
                self.world.notify(object);
            }
        }
    }
}
