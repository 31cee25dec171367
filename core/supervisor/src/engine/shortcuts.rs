//! The policy for shortcuts: which system calls a program may skip, and for how long. See `clock::shortcuts`.
use super::Engine;
use super::clock::MILLISECOND;
use super::clock::shortcuts::{BUFFERED, NO_DATA, NO_EVENTS};
use super::syscalls::Caller;
use super::world::object::Kind;

/// The maximum virtual time for which a polling program may skip system calls.
const SHORTCUT_WINDOW: u64 = 10 * MILLISECOND;

impl Engine {
    /// Records that `process` owns the hint page that the tracer mapped during `execve`. Frees the process's previous
    /// page.
    pub(super) fn assign_hint_page(&mut self, process: usize) {
        let before = std::mem::replace(&mut self.processes[process].hints, self.free_hint_pages.pop().unwrap_or(0));
        self.free_hint_pages(before);
    }
    pub(super) fn free_hint_pages(&mut self, page: usize) {
        if page > 0 {
            self.clock.forget_all(page);
            self.free_hint_pages.push(page);
        }
    }
    /// Disables hints for a process that forks.
    ///
    /// The child inherits the hint page but has its own descriptors, so the parent's hints would be wrong for the
    /// child. The page is never reused, because both processes still read it.
    pub(super) fn disable_hints(&mut self, process: usize) {
        let page = std::mem::take(&mut self.processes[process].hints);
        self.clock.forget_all(page);
    }

    /// Lets the next thread skip system calls. The permission expires at the next event or context switch.
    pub(super) fn allow_shortcuts(&mut self) {
        let next = self.world.events.next_time().unwrap_or(u64::MAX);
        let end = next.min(self.schedule.slice_end()).min(self.clock.now() + SHORTCUT_WINDOW);
        // A skipped call always takes virtual time, so the harness skips none.
        self.clock.allow_shortcuts_until(if self.record.is_muted { 0 } else { end }, self.config.call_ns);
    }

    /// Lets the calling thread skip its next read or poll of `object`, if the object has no more data or events.
    pub(super) fn hint_if_empty(&mut self, c: Caller, object: usize) {
        let Some(target) = self.world.find(object) else { return };
        let is_empty_pipe = || self.world.pipe_end(object).is_some_and(|(end, pipe)| end.reads && pipe.is_empty());
        let what = match &target.kind {
            Kind::Stream(stream) if target.is_nonblocking && stream.is_empty() => NO_DATA,
            Kind::PipeEnd(_) if target.is_nonblocking && is_empty_pipe() => NO_DATA,
            Kind::Epoll(poll) if poll.ready().next().is_none() => NO_EVENTS,
            _ => 0,
        };
        self.hint(c, object, what);
    }

    /// Sets the `BUFFERED` hint if `object` is the standard output of a Maelstrom program.
    pub(super) fn hint_if_output(&mut self, c: Caller, object: usize) {
        if self.world.is_maelstrom_output(c.node, object) && !self.capacities.limits(c.node) {
            self.hint(c, object, BUFFERED);
        }
    }
    /// Sends the output that thread `tid` buffered while it was running.
    pub(super) fn flush_output(&mut self, tid: i32) {
        let bytes = self.clock.take_output();
        if bytes.is_empty() {
            return;
        }
        let Some(process) = self.threads.get(&tid).map(|thread| &mut self.processes[thread.process]) else { return };
        process.sysmon.wrote(tid);
        if let Some((_, output)) = self.world.maelstrom_stdio(process.node) {
            self.world.put(output, bytes, Default::default());
        }
    }

    fn hint(&mut self, c: Caller, object: usize, what: u8) {
        let [number, ..] = c.args;
        let hint = (self.processes[c.process].hints, number as i32);
        let hints = &mut self.world.object(object).hints;
        if what != 0 && !hints.contains(&hint) && self.clock.hint(hint, what) {
            hints.push(hint);
        }
    }
}
