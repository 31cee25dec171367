//! Termination of threads and processes, whether they exit, receive a fatal signal or are killed by the harness.
use super::kernel::{procfs, sys};
use super::record::Record;
use super::signals::{Signals, bit};
use super::syscalls::processes::children::Relatives;
use super::threads::{FutexKey, State};
use super::{Ending, Engine};
use libc::{SIGKILL, SYS_wait4, SYS_waitid};
use std::time::{Duration, Instant};

/// The maximum real time to wait for the kernel to finish an exit. An exit normally takes milliseconds.
pub(super) const EXIT_TIMEOUT: Duration = Duration::from_secs(10);

impl Engine {
    /// Returns the threads of a process in order of creation. The order of kernel thread IDs varies between runs.
    pub(super) fn threads_of(&self, process: usize) -> Vec<i32> {
        let mut threads: Vec<_> = self.threads.values().filter(|thread| thread.process == process).collect();
        threads.sort_unstable_by_key(|thread| thread.order);
        threads.into_iter().map(|thread| thread.tid).collect()
    }
    pub(super) fn forget_thread(&mut self, tid: i32) {
        self.leave_futex(tid);
        self.release_kept_sockets(tid);
        self.threads.remove(&tid);
        self.schedule.forget(tid);
    }

    /// Forwards an `exit` or `exit_group` call to the kernel, and waits for the exit to finish.
    pub(super) fn exit(&mut self, tid: i32, is_group: bool) {
        let Some(thread) = self.threads.get(&tid) else { return };
        let (process, call, clear_on_exit) = (thread.process, thread.call.id, thread.clear_on_exit);
        let is_signalled = thread.is_signalled;
        let (pid, threads) = (self.processes[process].pid, self.threads_of(process));
        if is_group || threads.len() == 1 {
            self.stop_container(process);
            self.processes[process].cpu_s = procfs::cpu_seconds(&pid.to_string());
            let ending = [&threads[..], &[pid]].concat();
            self.channel.expect_exits(&ending);
            self.listener.pass_on(call);
            self.await_and_remove(process, &ending, None);
            return;
        }
        self.forget_thread(tid);
        if tid == pid {
            // The main thread remains a zombie until the other threads have exited.
            self.listener.pass_on(call);
            self.await_kernel(pid, |thread| thread.is_zombie);
        } else {
            self.channel.expect_exits(&[tid]);
            self.listener.pass_on(call);
            self.channel.await_exit(&[tid], tid);
        }
        if clear_on_exit != 0 {
            // pthread_join waits on this futex. The kernel clears it, but cannot wake waiters that the supervisor
            // holds.
            self.futex_wake(FutexKey::Private(process, clear_on_exit), 1, u32::MAX);
        }
        if is_signalled {
            self.process_signalled(process);
        }
        self.wake_robust_futexes(self.processes[process].node);
        self.notify_children(process);
    }
    /// Polls process `pid` until `is_reached` returns `true` or the process is gone. This detects the exits that the
    /// tracer does not report.
    fn await_kernel(&mut self, pid: i32, is_reached: impl Fn(Relatives) -> bool) {
        let began = Instant::now();
        while !Relatives::of(pid).is_none_or(&is_reached) {
            if began.elapsed() > EXIT_TIMEOUT {
                return Record::count(&mut self.record.nondeterminism, "a killed process did not exit");
            }
            std::thread::sleep(Duration::from_micros(50));
        }
    }

    /// Waits until a process that has exited is gone, if its parent is a reaper. Reapers run in real time, so a program
    /// would otherwise see the zombie in some runs only.
    fn await_reaper(&mut self, process: usize) {
        let (pid, node) = (self.processes[process].pid, self.processes[process].node);
        if Relatives::of(pid).is_some_and(|now| !now.is_traced && self.zygote.is_reaper(now.parent, node)) {
            self.await_kernel(pid, |_| false);
        }
    }

    /// Kills a process and waits until it has exited.
    pub(super) fn kill_process(&mut self, process: usize) {
        self.end_process(process, None);
    }
    /// Kills a process. If `cause` is given, the process is reported to have died of that signal.
    pub(super) fn end_process(&mut self, process: usize, cause: Option<i32>) {
        if !self.processes[process].is_alive {
            return;
        }
        self.stop_container(process);
        let pid = self.processes[process].pid;
        self.processes[process].cpu_s = procfs::cpu_seconds(&pid.to_string());
        let ending = [&self.threads_of(process)[..], &[pid]].concat();
        self.channel.expect_exits(&ending);
        sys::signal_process(pid, SIGKILL);
        self.await_and_remove(process, &ending, cause);
    }
    fn await_and_remove(&mut self, process: usize, ending: &[i32], cause: Option<i32>) {
        let status = self.channel.await_exit(ending, self.processes[process].pid);
        if status.is_none() {
            Record::count(&mut self.record.nondeterminism, "a killed process did not exit");
        }
        self.remove_process(process, cause.or(status).unwrap_or(SIGKILL));
    }

    /// Handles the unexpected exit of a thread. Returns `true` if a whole process has ended and the running thread
    /// belonged to that process.
    pub(super) fn exited(&mut self, tid: i32, status: i32) -> bool {
        if let Some(&process) = self.pids.get(&tid) {
            let was_running = self.is_running(process);
            self.record.trace_line(&format!("  {} died, status {status:x}", self.processes[process].program));
            self.remove_process(process, status);
            return was_running;
        }
        // The whole process is exiting. Its main thread is reported last, and is handled above.
        if self.threads.get(&tid).is_some_and(|thread| thread.state != State::Running) {
            self.forget_thread(tid);
        }
        false
    }
    fn is_running(&self, process: usize) -> bool {
        self.threads.values().any(|thread| thread.process == process && thread.state == State::Running)
    }

    /// Releases the resources of a process that has exited, and notifies the parent process.
    fn remove_process(&mut self, process: usize, status: i32) {
        self.await_reaper(process);
        for tid in self.threads_of(process) {
            self.forget_thread(tid);
        }
        if self.is_pid_one(process) {
            self.world.nodes[self.processes[process].node].has_stopped = true;
        }
        let dead = &mut self.processes[process];
        dead.files.clear();
        let hints = std::mem::take(&mut dead.hints);
        (dead.is_alive, dead.status, dead.timers) = (false, status, Default::default());
        let (pid, parent, descriptors) = (dead.pid, dead.parent, std::mem::take(&mut dead.descriptors));
        self.pids.remove(&pid);
        self.note_death(process);
        self.note_job(process);
        self.log_exit(process);
        self.announce_exit(process);
        self.free_hint_pages(hints);
        for descriptor in descriptors.values() {
            self.world.release(descriptor.object);
        }
        self.notify_pidfds(process);
        self.detach_all(process);
        self.undo_semaphore_operations(process);
        self.wake_robust_futexes(self.processes[process].node);
        self.wake();
        self.finish_launch(process);
        self.end_vfork(process);
        if self.processes[process].is_main && self.config.until.as_ref() == Some(&self.processes[process].program) {
            self.ending = Some(Ending::Until(status));
        }
        self.notify_children(process);
        self.notify_parent(parent);
    }

    /// Updates the state of the children of `process`, after a thread of `process` has exited. The kernel may have
    /// reparented the children and sent them their `PR_SET_PDEATHSIG` signal.
    fn notify_children(&mut self, process: usize) {
        for child in process + 1..self.processes.len() {
            if self.processes[child].parent != process || self.processes[child].is_reaped {
                continue;
            }
            let (pid, is_alive) = (self.processes[child].pid, self.processes[child].is_alive);
            if !is_alive {
                self.await_reaper(child);
            }
            let now = Relatives::of(pid);
            let parent = now.as_ref().and_then(|now| self.pids.get(&now.parent).copied()).unwrap_or(0);
            (self.processes[child].parent, self.processes[child].is_reaped) = (parent, now.is_none());
            if !is_alive {
                if parent != process {
                    self.notify_parent(parent);
                }
                continue;
            }
            match Signals::of(pid).pending() {
                pending if pending & bit(SIGKILL) != 0 || Relatives::of(pid).is_none_or(|now| !now.is_traced) => {
                    self.await_kernel(pid, |child| !child.is_traced);
                    self.remove_process(child, SIGKILL);
                }
                0 => {}
                _ => self.process_signalled(child),
            }
        }
    }

    /// Wakes a parent process that has been sent `SIGCHLD` because a child changed state.
    pub(super) fn notify_parent(&mut self, parent: usize) {
        if parent == 0 {
            return;
        }
        for tid in self.threads_of(parent) {
            if self.threads[&tid].is_in(&[SYS_wait4, SYS_waitid]) {
                self.retry_call(tid);
            }
        }
        self.process_signalled(parent);
    }
}
