//! System calls that send signals or wait for them.
use super::children::Relatives;
use crate::engine::Engine;
use crate::engine::kernel::{memory, sys};
use crate::engine::schedule::Pause;
use crate::engine::signals::{Signals, bit};
use crate::engine::syscalls::{Answer, Caller, Outcome::*, sleep_until};
use crate::engine::threads::WaitFor;
use libc::*;

const INIT: i32 = 1;
const SIGNAL_MAX: i32 = 64;
/// The wait status of a process that `SIGCONT` has resumed.
const CONTINUED: i32 = 0xffff;

impl Engine {
    /// Handles `pause` and `rt_sigsuspend`, which end only by interruption.
    pub(crate) fn pause(&mut self, c: Caller) -> Answer {
        let [mask_at, ..] = c.args;
        if c.number == SYS_rt_sigsuspend {
            memory::read_u64(c.tid, mask_at).ok_or(EFAULT)?;
        }
        Ok(Wait(WaitFor::Objects(vec![]), None))
    }
    pub(crate) fn sigtimedwait(&mut self, c: Caller) -> Answer {
        let [set_at, _, timeout_at, ..] = c.args;
        let awaited = memory::read_u64(c.tid, set_at).ok_or(EFAULT)?;
        let limit = self.timeout_at(c, timeout_at)?;
        if Signals::of(c.tid).pending() & awaited != 0 {
            return Ok(Kernel);
        }
        let thread = &self.threads[&c.tid];
        if limit == Some(0) || thread.is_timed_out {
            return Err(EAGAIN);
        }
        let deadline = thread.deadline.or(limit.map(|limit| self.clock.after(c.node, limit)));
        Ok(Wait(WaitFor::Objects(vec![]), deadline))
    }

    /// Handles `kill` and `rt_sigqueueinfo`.
    pub(crate) fn kill(&mut self, c: Caller) -> Answer {
        let [target, signal, ..] = c.args;
        let (target, signal) = (target as i32, signal as i32);
        let receiver = (target > 0).then(|| self.process_with_id(c.node, target)).flatten();
        if receiver.is_some_and(|receiver| !self.may_signal(c, receiver)) {
            return Err(EPERM);
        }
        if !(1..=SIGNAL_MAX).contains(&signal) {
            return Ok(Kernel);
        }
        if target == INIT && receiver.is_none() {
            return Ok(Return(0));
        }
        if target > 0 || c.number == SYS_rt_sigqueueinfo {
            return self.signal_one(c, receiver.ok_or(ESRCH)?, signal);
        }
        // The kernel must not select the receivers: without namespaces, it would include those of other nodes.
        let receivers = self.group(c, target);
        if receivers.is_empty() {
            return Err(ESRCH);
        }
        let mut outcome = Ok(Return(0));
        for process in receivers {
            match self.emulate_signal(c, process, signal) {
                Some(answer) => outcome = answer,
                None => self.send_signal(process, signal),
            }
        }
        outcome
    }
    /// Returns whether the caller may signal `receiver`. Only containers keep their users apart.
    fn may_signal(&self, c: Caller, receiver: usize) -> bool {
        let [own, other] = [c.process, receiver].map(|process| self.processes[process].identity.as_ref());
        self.container(c.node).is_none() || own.zip(other).is_none_or(|(own, other)| own.may_signal(other))
    }
    /// Sends a signal to one process. The kernel executes the system call, so that the signal carries the sender's ID.
    pub(super) fn signal_one(&mut self, c: Caller, process: usize, signal: i32) -> Answer {
        if !self.processes[process].is_alive || !(1..=SIGNAL_MAX).contains(&signal) {
            return Ok(Kernel);
        }
        self.emulate_signal(c, process, signal).unwrap_or_else(|| {
            self.process_signalled(process);
            Ok(Kernel)
        })
    }

    /// Handles `tkill`, `tgkill` and `rt_tgsigqueueinfo`.
    pub(crate) fn kill_thread(&mut self, c: Caller) -> Answer {
        let [thread_group, ..] = c.args;
        let first = usize::from(c.number != SYS_tkill);
        let (target, signal) = (c.args[first] as i32, c.args[first + 1] as i32);
        if target <= 0 || !(1..=SIGNAL_MAX).contains(&signal) {
            return Ok(Kernel);
        }
        let thread = self.thread_with_id(c.node, target).ok_or(ESRCH)?;
        let (tid, process) = (thread.tid, thread.process);
        if c.number != SYS_tkill && self.processes[process].inner_id != thread_group as i32 {
            return Err(ESRCH);
        }
        self.emulate_signal(c, process, signal).unwrap_or_else(|| {
            self.thread_signalled(tid);
            Ok(Kernel)
        })
    }

    /// Emulates a signal that kills, stops or resumes a process. Returns `None` if the kernel must still send the
    /// signal.
    fn emulate_signal(&mut self, c: Caller, process: usize, signal: i32) -> Option<Answer> {
        match signal {
            SIGKILL | SIGSTOP if self.is_pid_one(process) => Some(Ok(Return(0))),
            // Kill synchronously, so that the receiver's exit cannot race with the sender.
            SIGKILL => {
                self.kill_process(process);
                Some(Ok(if self.processes[c.process].is_alive { Return(0) } else { Gone }))
            }
            SIGCONT => {
                self.set_stopped(process, false, CONTINUED);
                // The kernel interrupts all threads of a traced process.
                self.threads_of(process).into_iter().for_each(|tid| self.thread_signalled(tid));
                None
            }
            // The kernel would stop threads that the scheduler considers runnable.
            _ if self.is_stopped_by(process, signal) => {
                self.set_stopped(process, true, W_STOPCODE(signal));
                // A caller that stops itself must pass through the scheduler, which holds it back.
                Some(if process == c.process { sleep_until(self.clock.now(), 0) } else { Ok(Return(0)) })
            }
            _ => None,
        }
    }
    /// Stops a process if `pending` contains a stop signal. The signal stays pending but is never delivered: `SIGCONT`
    /// discards it when the process resumes.
    pub(crate) fn stop_by_pending(&mut self, process: usize, pending: u64) {
        let stops = |signal: &i32| pending & bit(*signal) != 0 && self.is_stopped_by(process, *signal);
        if let Some(signal) = [SIGTSTP, SIGTTIN, SIGTTOU].into_iter().find(stops) {
            self.set_stopped(process, true, W_STOPCODE(signal));
        }
    }
    fn is_stopped_by(&self, process: usize, signal: i32) -> bool {
        if !matches!(signal, SIGTSTP | SIGTTIN | SIGTTOU) {
            return signal == SIGSTOP;
        }
        let pid = self.processes[process].pid;
        let (signals, group) = (Signals::of(pid), sys::process_group(pid));
        // Linux discards these signals unless a member of the group has a parent that could resume it.
        let has_controller = |member: Relatives| {
            let parent = Relatives::of(member.parent);
            member.group == group && parent.is_some_and(|p| p.group != group && p.session == member.session)
        };
        (signals.blocked | signals.caught | signals.ignored) & bit(signal) == 0
            && self.pids.keys().filter_map(|pid| Relatives::of(*pid)).any(has_controller)
    }
    fn set_stopped(&mut self, process: usize, is_stopped: bool, status: i32) {
        let changed = &mut self.processes[process];
        if std::mem::replace(&mut changed.is_stopped, is_stopped) == is_stopped {
            return;
        }
        changed.job_status = Some(status);
        let parent = changed.parent;
        self.schedule.resume(Pause::Process(process));
        if parent != 0 {
            sys::signal_process(self.processes[parent].pid, SIGCHLD);
            self.notify_parent(parent);
        }
    }

    /// Returns the live processes that `kill` selects when its `pid` is zero or negative. The caller comes last.
    fn group(&self, c: Caller, target: i32) -> Vec<usize> {
        let group = self.group_with_id(c, target.saturating_neg());
        let is_selected = |index: &usize| {
            let process = &self.processes[*index];
            let is_member = || Some(sys::process_group(process.pid)) == group;
            process.node == c.node
                && self.may_signal(c, *index)
                && if target == -1 { *index != c.process && process.inner_id != INIT } else { is_member() }
        };
        let mut selected: Vec<usize> = self.pids.values().copied().filter(is_selected).collect();
        selected.sort_unstable_by_key(|process| (*process == c.process, *process));
        selected
    }
}
