//! System calls that create processes, load programs, wait for children and send signals.
use crate::engine::kernel::{memory, sys};
use crate::engine::syscalls::{Answer, Caller, Outcome::*};
use crate::engine::threads::WaitFor;
use crate::engine::Engine;
use libc::*;
use std::sync::atomic::Ordering::SeqCst;

impl Engine {
    pub(crate) fn clone(&mut self, c: Caller) -> Answer {
        let (flags, child_tid) = match c.number {
            SYS_clone => (c.args[0], c.args[3]),
            SYS_clone3 => {
                let fields = memory::read(c.tid, c.args[0], 24);
                (memory::u64_at(&fields, 0), memory::u64_at(&fields, 16))
            }
            _ => (0, 0),
        };
        if flags & (CLONE_NEWPID | CLONE_NEWUSER | CLONE_NEWNET | CLONE_NEWNS) as u64 != 0 {
            return Err(EPERM);
        }
        if let Some(thread) = self.threads.get_mut(&c.tid) {
            thread.child_clear_on_exit = if flags & CLONE_CHILD_CLEARTID as u64 != 0 { child_tid } else { 0 };
        }
        if flags & CLONE_VFORK as u64 != 0 || c.number == SYS_vfork {
            return Ok(Vfork);
        }
        if flags & CLONE_THREAD as u64 == 0 {
            self.disable_hints(c.process);
        }
        Ok(Kernel)
    }
    pub(crate) fn execve(&mut self, c: Caller) -> Answer {
        self.channel.loading_node.store(c.node, SeqCst);
        self.channel.loading_hint_page.store(self.free_hint_pages.last().copied().unwrap_or(0), SeqCst);
        Ok(Kernel)
    }
    pub(crate) fn set_tid_address(&mut self, c: Caller) -> Answer {
        if let Some(thread) = self.threads.get_mut(&c.tid) {
            thread.clear_on_exit = c.args[0];
        }
        Ok(Kernel)
    }

    /// Handles `wait4` and `waitid`. Holds the call until the kernel can complete it without blocking, and then
    /// forwards it.
    pub(crate) fn wait(&mut self, c: Caller) -> Answer {
        let (wanted, options) = match c.number {
            SYS_wait4 => (c.args[0] as i32, c.args[2] as i32),
            _ if c.args[0] == P_PID as u64 => (c.args[1] as i32, c.args[3] as i32),
            _ => (-1, c.args[3] as i32),
        };
        let of_caller = self
            .processes
            .iter_mut()
            .filter(|child| child.parent == c.process && !child.is_reaped && (wanted <= 0 || child.inner_id == wanted));
        let mut has_any = false;
        for child in of_caller {
            has_any = true;
            if !child.is_alive {
                child.is_reaped = options & WNOWAIT == 0;
                return Ok(Kernel);
            }
        }
        if options & WNOHANG != 0 || !has_any {
            return Ok(Kernel);
        }
        Ok(Wait(WaitFor::Objects(vec![]), None))
    }

    pub(crate) fn wait_for_signal(&mut self, c: Caller) -> Answer {
        let thread = &self.threads[&c.tid];
        if thread.is_timed_out {
            return Ok(Kernel);
        }
        // Do not block if a matching signal is already pending.
        let status = crate::engine::kernel::procfs::Status::of(c.tid);
        let mask = match c.number {
            SYS_rt_sigtimedwait => memory::read_u64(c.tid, c.args[0]).ok_or(EFAULT)?,
            SYS_rt_sigsuspend => !memory::read_u64(c.tid, c.args[0]).ok_or(EFAULT)?,
            _ => !status.signals("SigBlk:"),
        };
        if (status.signals("SigPnd:") | status.signals("ShdPnd:")) & mask != 0 {
            return Ok(Kernel);
        }
        let limit = if c.number == SYS_rt_sigtimedwait { self.timeout_at(c, c.args[2])? } else { None };
        if limit == Some(0) {
            return Ok(Kernel);
        }
        Ok(Wait(WaitFor::Objects(vec![]), limit.map(|limit| self.clock.now().saturating_add(limit))))
    }

    /// Handles the `kill` family. A blocked thread that receives the signal is resumed, so that its signal handler can
    /// run.
    pub(crate) fn kill(&mut self, c: Caller) -> Answer {
        let (target, signal, is_thread) = match c.number {
            SYS_tkill => (c.args[0], c.args[1], true),
            SYS_tgkill | SYS_rt_tgsigqueueinfo => (c.args[1], c.args[2], true),
            _ => (c.args[0], c.args[1], false),
        };
        let (target, signal) = (target as i32, signal as i32);
        if !(1..=64).contains(&signal) {
            return Ok(Kernel);
        }
        if c.number == SYS_rt_sigqueueinfo && signal != SIGKILL {
            for process in self.targets(c, target) {
                self.signalled(process, signal, None);
            }
            return Ok(Kernel); // the kernel also delivers the signal's payload
        }
        if is_thread && signal != SIGKILL {
            let thread = self
                .threads
                .values()
                .find(|thread| thread.inner_id == target && self.processes[thread.process].node == c.node);
            if let Some((process, tid)) = thread.map(|thread| (thread.process, thread.tid)) {
                self.signalled(process, signal, Some(tid));
            }
            return Ok(Kernel);
        }
        let targets = match is_thread {
            true => self
                .threads
                .values()
                .find(|t| t.inner_id == target && self.processes[t.process].node == c.node)
                .map(|t| t.process)
                .into_iter()
                .collect(),
            false => self.targets(c, target),
        };
        match signal {
            // Kill synchronously, so that the target's exit cannot race with the sender.
            SIGKILL if !targets.is_empty() => {
                for process in targets.iter().filter(|process| **process != c.process) {
                    self.kill_process(*process);
                }
                if targets.contains(&c.process) {
                    self.kill_process(c.process);
                    return Ok(Gone);
                }
                return Ok(Return(0));
            }
            // Emulate the stop: the kernel would stop threads that the scheduler considers runnable.
            SIGSTOP if !targets.is_empty() => {
                for process in targets {
                    self.processes[process].is_stopped = true;
                }
                return Ok(Return(0));
            }
            SIGCONT => {
                for process in &targets {
                    self.processes[*process].is_stopped = false;
                    self.schedule.resume(crate::engine::schedule::Pause::Process(*process));
                }
            }
            _ => {}
        }
        if targets.is_empty() {
            return Ok(Kernel); // the kernel returns the appropriate error
        }
        for process in targets {
            self.send_signal(process, signal);
        }
        Ok(Return(0))
    }
    /// Returns the live processes that the `pid` argument of `kill` selects: one process, a process group, or all.
    fn targets(&self, c: Caller, target: i32) -> Vec<usize> {
        let group_of = |process: usize| sys::process_group(self.processes[process].pid);
        let is_leader =
            |leader: i32| self.processes.iter().rfind(|p| p.inner_id == leader && p.node == c.node).map(|p| p.pid);
        let group = match target {
            0 => Some(group_of(c.process)),
            ..=-2 => is_leader(-target),
            _ => None,
        };
        let is_selected = |process: usize| match target {
            1.. => self.processes[process].inner_id == target,
            -1 => process != c.process,
            _ => Some(group_of(process)) == group,
        };
        self.pids
            .values()
            .copied()
            .filter(|process| self.processes[*process].node == c.node && is_selected(*process))
            .collect()
    }
}
