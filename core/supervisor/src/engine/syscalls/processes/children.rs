//! The `wait` family of system calls, and the lookup of processes by the IDs that programs see.
use crate::engine::Engine;
use crate::engine::kernel::sys;
use crate::engine::syscalls::{Answer, Caller, Outcome::*};
use crate::engine::threads::{Thread, WaitFor};
use crate::engine::tracer::interrupts::Action;
use libc::*;

/// The position of a process in the process hierarchy. All IDs are in the supervisor's PID namespace.
pub struct Relatives {
    pub parent: i32,
    pub group: i32,
    pub session: i32,
    pub is_zombie: bool,
    pub is_traced: bool,
}

impl Relatives {
    /// Reads the parent, group and session of process `pid`. Returns `None` if the process has been reaped.
    pub fn of(pid: i32) -> Option<Self> {
        let text = std::fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
        let word = |name| text.lines().find_map(|line| line.strip_prefix(name))?.split_whitespace().next();
        let number = |name| word(name)?.parse::<i32>().ok();
        Some(Relatives {
            parent: number("PPid:")?,
            group: number("NSpgid:")?,
            session: number("NSsid:")?,
            is_zombie: word("State:")? == "Z",
            is_traced: number("TracerPid:")? != 0,
        })
    }
}

enum Selection {
    Any,
    Process(Option<usize>),
    Group(Option<i32>),
}

impl Engine {
    /// Returns the live or zombie process whose ID on `node` is `id`.
    pub(super) fn process_with_id(&self, node: usize, id: i32) -> Option<usize> {
        let index = self.processes.iter().rposition(|process| process.node == node && process.inner_id == id)?;
        (self.processes[index].is_alive || self.is_zombie(index)).then_some(index)
    }
    pub(super) fn thread_with_id(&self, node: usize, id: i32) -> Option<&Thread> {
        self.threads.values().find(|thread| thread.inner_id == id && self.processes[thread.process].node == node)
    }
    /// Returns the host's ID of a node's process group. An `id` of 0 means the caller's group.
    pub(super) fn group_with_id(&self, c: Caller, id: i32) -> Option<i32> {
        match id {
            0 => Some(sys::process_group(self.processes[c.process].pid)),
            _ => Some(self.processes.iter().rfind(|leader| leader.node == c.node && leader.inner_id == id)?.pid),
        }
    }
    /// Returns whether a process that has exited is still a zombie. Asks the kernel, because the supervisor cannot see
    /// which child a call such as `waitpid(-1)` has reaped.
    fn is_zombie(&self, process: usize) -> bool {
        let process = &self.processes[process];
        let parent = self.processes[process.parent].pid;
        !process.is_reaped && Relatives::of(process.pid).is_some_and(|now| now.is_zombie && now.parent == parent)
    }

    /// Handles `wait4` and `waitid`. Holds the call until the kernel can complete it without blocking.
    pub(crate) fn wait(&mut self, c: Caller) -> Answer {
        let (options, usage) = match (c.number, c.args) {
            (SYS_wait4, [_, _, options, usage, ..]) => (options as i32 | WEXITED, usage),
            (_, [_, _, _, options, usage, _]) => (options as i32, usage),
        };
        let known = WNOHANG | WNOWAIT | WEXITED | WSTOPPED | WCONTINUED | __WNOTHREAD | __WCLONE | __WALL;
        if options & !known != 0 || options & (WEXITED | WSTOPPED | WCONTINUED) == 0 {
            return Err(EINVAL);
        }
        let selection = match (c.number, c.args[0] as i32, c.args[1] as i32) {
            (SYS_wait4, -1, _) => Selection::Any,
            (SYS_wait4, id @ 1.., _) => Selection::Process(self.process_with_id(c.node, id)),
            (SYS_wait4, id, _) => Selection::Group(self.group_with_id(c, id.saturating_neg())),
            (_, kind, id) => match kind as u32 {
                P_ALL => Selection::Any,
                P_PID => Selection::Process(self.process_with_id(c.node, id)),
                P_PGID => Selection::Group(self.group_with_id(c, id)),
                P_PIDFD => Selection::Process(Some(self.process_of_pidfd(c, c.args[1]).ok_or(EBADF)?)),
                _ => return Err(EINVAL),
            },
        };
        let mut has_live_child = false;
        for child in self.children(c.process, &selection) {
            if self.processes[child].is_alive {
                has_live_child = true;
                if let Some(status) = self.take_job_status(child, options) {
                    return self.report_job_status(c, child, status, usage);
                }
            } else if !self.is_zombie(child) {
                self.processes[child].is_reaped = true;
            } else if options & WEXITED != 0 {
                if usage != 0 {
                    // The kernel reports real CPU times, which vary between runs.
                    self.channel.interrupt(c.tid, Action::Clear { address: usage, length: size_of::<rusage>() });
                }
                return Ok(Kernel);
            }
        }
        if options & WNOHANG != 0 || !has_live_child {
            return Ok(Kernel);
        }
        let pidfd = self.object(c, c.args[1]).filter(|_| c.number == SYS_waitid && c.args[0] as u32 == P_PIDFD);
        if pidfd.is_some_and(|pidfd| self.world.object(pidfd).is_nonblocking) {
            return Err(EAGAIN);
        }
        Ok(Wait(WaitFor::Objects(vec![]), None))
    }
    fn children(&self, parent: usize, selection: &Selection) -> Vec<usize> {
        let is_selected = |index: &usize| {
            let child = &self.processes[*index];
            let is_wanted = || match *selection {
                Selection::Any => true,
                Selection::Process(wanted) => wanted == Some(*index),
                Selection::Group(group) => group == Some(sys::process_group(child.pid)),
            };
            child.parent == parent && !child.is_reaped && is_wanted()
        };
        (parent + 1..self.processes.len()).filter(is_selected).collect()
    }

    /// Returns the wait status of a child that has stopped or resumed. A stop is reported only if `options` has
    /// `WSTOPPED`, and a resumption only if `options` has `WCONTINUED`.
    fn take_job_status(&mut self, child: usize, options: i32) -> Option<i32> {
        let child = &mut self.processes[child];
        let status =
            child.job_status.filter(|_| options & if child.is_stopped { WSTOPPED } else { WCONTINUED } != 0)?;
        child.job_status.take_if(|_| options & WNOWAIT == 0);
        Some(status)
    }
    fn report_job_status(&self, c: Caller, child: usize, status: i32, usage: u64) -> Answer {
        let [_, status_at, info_at, ..] = c.args;
        let id = self.processes[child].inner_id;
        self.store(c, usage, &[0; size_of::<rusage>()])?;
        if c.number == SYS_wait4 {
            return self.store(c, status_at, &status.to_le_bytes()).and(Ok(Return(i64::from(id))));
        }
        let (code, signal) =
            if WIFSTOPPED(status) { (CLD_STOPPED, WSTOPSIG(status)) } else { (CLD_CONTINUED, SIGCONT) };
        let info = [SIGCHLD, 0, code, 0, id, 0, signal].map(i32::to_le_bytes);
        self.store(c, info_at, info.as_flattened())
    }
}
