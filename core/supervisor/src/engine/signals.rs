//! Signal delivery. The kernel posts signals and runs their handlers. However, the kernel cannot interrupt a system
//! call that is waiting for the supervisor's reply.
//!
//! The supervisor therefore marks each thread that may have a signal, and retries the thread's call. If the call would
//! block again and the signal is still pending, the call ends as it does on Linux.
use super::Engine;
use super::arch::abi::*;
use super::kernel::{memory, procfs::Status, sys};
use super::syscalls::{Answer, Outcome};
use super::threads::{State, Thread, WaitFor};
use super::tracer::interrupts::Action;
use super::world::object::Kind;

/// The kernel-internal errno that restarts a call if the signal's handler has `SA_RESTART`.
const ERESTARTSYS: i32 = 512;
/// The kernel-internal errno that restarts a call after a signal handler has run, regardless of the handler's flags.
const ERESTARTNOINTR: i32 = 513;

/// The calls that fail with `EINTR` even if the handler has `SA_RESTART`.
#[rustfmt::skip]
const NEVER_RESTARTED: [i64; 15] = [
    SYS_nanosleep, SYS_clock_nanosleep, SYS_pause, SYS_rt_sigsuspend, SYS_rt_sigtimedwait, SYS_poll, SYS_ppoll,
    SYS_select, SYS_pselect6, SYS_epoll_wait, SYS_epoll_pwait, SYS_epoll_pwait2, SYS_semop, SYS_semtimedop,
    SYS_io_getevents,
];
/// The blocking system calls that take no timeout. If such a call has a deadline, the deadline only marks when the
/// supervisor will next check the call.
const ALWAYS_RESTARTED: [i64; 4] = [SYS_wait4, SYS_waitid, SYS_flock, SYS_fcntl];
const TERMINAL_STOPS: u64 = bit(SIGTSTP) | bit(SIGTTIN) | bit(SIGTTOU);
/// The signals that interrupt a system call only if they have a handler. The set includes the terminal stop signals,
/// which the supervisor emulates.
const HARMLESS: u64 = bit(SIGCHLD) | bit(SIGURG) | bit(SIGWINCH) | bit(SIGCONT) | TERMINAL_STOPS;

pub const fn bit(signal: i32) -> u64 {
    1 << (signal - 1)
}

pub struct Signals {
    /// The pending signals that were sent to the thread.
    pub own: u64,
    /// The pending signals that were sent to the thread's process.
    pub shared: u64,
    pub blocked: u64,
    pub caught: u64,
    pub ignored: u64,
}

impl Signals {
    pub fn of(tid: i32) -> Self {
        let status = Status::of(tid);
        let [own, shared, blocked, caught, ignored] =
            ["SigPnd:", "ShdPnd:", "SigBlk:", "SigCgt:", "SigIgn:"].map(|set| status.signals(set));
        // A signal without a handler has no effect on a PID 1.
        Signals { own, shared, blocked, caught, ignored: if status.is_pid_one() { !caught } else { ignored } }
    }
    pub fn pending(&self) -> u64 {
        self.own | self.shared
    }
    /// Returns whether the thread could handle a signal that is pending for its process.
    pub fn may_take_shared(&self) -> bool {
        self.shared & self.effective() & !self.blocked != 0
    }
    /// Returns the signals that would run a handler or terminate the process. This excludes ignored signals, which can
    /// be pending too: the kernel queues them for a traced process.
    fn effective(&self) -> u64 {
        self.caught | !(self.ignored | HARMLESS)
    }
}

/// Returns the address and value of the temporary signal mask that a thread passed to a call such as `ppoll`.
fn temporary_mask(thread: &Thread) -> Option<(u64, u64)> {
    #[allow(non_upper_case_globals)]
    let address = match (i64::from(thread.call.number), thread.call.args) {
        (SYS_rt_sigsuspend, [mask_at, ..]) => mask_at,
        (SYS_ppoll, [_, _, _, mask_at, ..]) => mask_at,
        (SYS_epoll_pwait | SYS_epoll_pwait2, [_, _, _, _, mask_at, _]) => mask_at,
        (SYS_pselect6, [.., pointer_at]) if pointer_at != 0 => memory::read_u64(thread.tid, pointer_at)?,
        _ => 0,
    };
    (address != 0).then(|| Some((address, memory::read_u64(thread.tid, address)?)))?
}

impl Engine {
    pub(super) fn send_signal(&mut self, process: usize, signal: i32) {
        // A process must not exit while another runs. A PID 1 takes the rest of its container with it.
        if signal == SIGKILL {
            return self.kill_process(process);
        }
        sys::signal_process(self.processes[process].pid, signal);
        self.process_signalled(process);
    }
    /// Marks a process as signalled. The signal might become pending only after the sender's system call has returned.
    pub(super) fn process_signalled(&mut self, process: usize) {
        self.signalled.push(process);
    }
    /// Marks a thread as signalled. The signal might become pending only after the sender's system call has returned.
    pub(super) fn thread_signalled(&mut self, tid: i32) {
        let Some(process) = self.threads.get(&tid).map(|thread| thread.process) else { return };
        self.mark_signalled(tid, true);
        if !self.signalfds(process).is_empty() {
            self.process_signalled(process);
        }
    }
    /// If `descriptor` is a terminal, marks the node's processes as signalled, because terminal I/O can raise signals.
    pub(super) fn expect_terminal_signals(&mut self, process: usize, descriptor: i32) {
        if self.world.terminals.is_empty() {
            return;
        }
        let caller = &self.processes[process];
        if caller.descriptors.get(&descriptor).is_some_and(|one| self.world.terminals.contains(&one.object)) {
            let on_node = self.processes.iter().enumerate().filter(|(_, one)| one.is_alive && one.node == caller.node);
            self.signalled.extend(on_node.map(|(index, _)| index));
        }
    }
    fn mark_signalled(&mut self, tid: i32, wakes: bool) {
        let Some(thread) = self.threads.get_mut(&tid) else { return };
        thread.is_signalled = true;
        let thread = &self.threads[&tid];
        if wakes && thread.state == State::Waiting && self.is_interruptible(thread, &thread.wait) {
            self.leave_futex(tid);
            self.retry_call(tid);
        }
    }
    fn signalfds(&self, process: usize) -> Vec<usize> {
        let objects = self.processes[process].descriptors.values().map(|descriptor| descriptor.object);
        objects
            .filter(|object| matches!(self.world.find(*object).map(|o| &o.kind), Some(Kind::Signals { .. })))
            .collect()
    }

    /// Notifies the signalfds of each process that was sent a signal. Then assigns each of the process's signals to a
    /// thread. The first thread that accepts a signal gets it.
    pub(super) fn assign_signals(&mut self) {
        while !self.signalled.is_empty() {
            let process = self.signalled.remove(0);
            for object in self.signalfds(process) {
                self.world.notify(object);
            }
            let mut unassigned = u64::MAX;
            for tid in self.threads_of(process) {
                let (thread, signals) = (&self.threads[&tid], Signals::of(tid));
                let is_awaiting = thread.state != State::Held && thread.is_in(&[SYS_rt_sigtimedwait]);
                let [set_at, ..] = thread.call.args;
                let awaited = is_awaiting.then(|| memory::read_u64(tid, set_at)).flatten().unwrap_or(0);
                let blocked = temporary_mask(thread).map_or(signals.blocked, |(_, mask)| mask);
                let accepted = unassigned & signals.shared & (!blocked | awaited);
                if accepted & TERMINAL_STOPS != 0 {
                    self.stop_by_pending(process, accepted);
                }
                if accepted != 0 {
                    let wakes = accepted & (signals.effective() | awaited) != 0;
                    self.redirect(tid, accepted & signals.effective() & !signals.blocked);
                    self.mark_signalled(tid, wakes);
                }
                unassigned &= signals.shared & !accepted;
                if unassigned == 0 {
                    break;
                }
            }
        }
    }
    /// Directs the process-wide `signals` to one thread. The supervisor must choose the thread, because the kernel does
    /// not reveal its own choice.
    fn redirect(&self, tid: i32, signals: u64) {
        if signals != 0 && self.processes[self.threads[&tid].process].threads_made > 1 {
            self.channel.interrupt(tid, Action::CheckSignals);
        }
    }

    /// Returns whether a signal can interrupt `wait`. A wait for the disk cannot be interrupted. An interrupted `fsync`
    /// would fail, and PostgreSQL panics on such a failure.
    fn is_interruptible(&self, thread: &Thread, wait: &WaitFor) -> bool {
        let is_for_object = match wait {
            WaitFor::Objects(objects) => !objects.is_empty(),
            WaitFor::Futex(..) => true,
            WaitFor::Time(_) => false,
        };
        (is_for_object || thread.is_in(&NEVER_RESTARTED) || thread.is_in(&ALWAYS_RESTARTED))
            && !self.is_in_disk_wait(thread.tid)
    }

    /// Checks for a signal before a system call blocks. If a signal interrupts the call, returns the call's result.
    pub(super) fn interruption(&mut self, tid: i32, wait: &WaitFor, deadline: Option<u64>) -> Option<Answer> {
        let thread = self.threads.get(&tid)?;
        let mask = temporary_mask(thread);
        if !thread.is_signalled && mask.is_none() || !self.is_interruptible(thread, wait) {
            return None;
        }
        let signals = Signals::of(tid);
        let due = signals.pending() & signals.effective() & !mask.map_or(signals.blocked, |(_, mask)| mask);
        if due == 0 {
            return None;
        }
        if due & signals.own == 0 {
            self.redirect(tid, due & !signals.blocked);
        }
        if thread.is_in(&[SYS_rt_sigsuspend]) {
            return Some(Ok(Outcome::Kernel));
        }
        let restarts = thread.is_in(&ALWAYS_RESTARTED) || deadline.is_none() && !thread.is_in(&NEVER_RESTARTED);
        let answer = match thread.moved {
            0 => Err(if restarts { ERESTARTSYS } else { EINTR }),
            moved => Ok(Outcome::Return(moved as i64)),
        };
        self.store_time_left(thread, deadline);
        if let Some((address, _)) = mask.filter(|_| signals.pending() & signals.effective() & !signals.blocked == 0) {
            self.channel.interrupt(tid, Action::Suspend(address));
            self.threads.get_mut(&tid)?.is_suspending = true;
        }
        Some(answer)
    }

    /// Restarts the system call of a signalled thread, so that the thread handles its signals first.
    pub(super) fn handle_signals_first(&self, tid: i32) -> Result<(), i32> {
        if !self.threads[&tid].is_signalled {
            return Ok(());
        }
        self.channel.interrupt(tid, Action::CheckSignals);
        Err(ERESTARTNOINTR)
    }
}
