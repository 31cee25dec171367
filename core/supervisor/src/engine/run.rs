//! The main loop. It runs one thread until that thread's next system call, processes the due events, and repeats.
use super::clock::MILLISECOND;
use super::kernel::listener::{Call, Place};
use super::record::{Entry, Record};
use super::schedule::Pause;
use super::threads::State;
use super::tracer::GET_CLOCK;
use super::tracer::channel::Notice;
use super::usage::Meter;
use super::world::event_queue::Event;
use super::{Ending, Engine, syscalls};
use std::os::fd::AsRawFd;
use std::sync::atomic::Ordering::SeqCst;

/// The virtual time that is charged to a thread when it is preempted.
const PREEMPTION_COST: u64 = 10 * MILLISECOND;
/// The number of system calls between two checks for interruption. A node that has exceeded a quota may write a
/// megabyte with each of them.
const CALLS_PER_CHECK: u64 = 32;
/// The virtual time between two observations, and therefore the precision of the end of a reported wait.
const OBSERVATION_INTERVAL: u64 = 100 * MILLISECOND;

impl Engine {
    pub(super) fn run(&mut self, is_interrupted: &mut dyn FnMut() -> bool) -> Ending {
        let end = super::clock::START + self.config.limit_ns;
        self.watch_clock_reads();
        // The zygote is already running, so wait for its first call.
        let mut meter = Meter::new();
        self.listen(is_interrupted, &mut meter);
        loop {
            if meter.is_look_due() {
                self.report_usage(&mut meter);
            }
            self.process_due_events();
            if let Some(ending) = self.ending.take() {
                return ending;
            }
            let now = self.clock.now();
            if now >= end {
                return Ending::Limit;
            }
            match self.schedule.next(now) {
                Some(tid) if self.stall_at_call(tid) => {}
                Some(tid) if self.run_thread(tid) => {
                    meter.running = tid;
                    self.listen(is_interrupted, &mut meter);
                    self.save_streak(tid);
                    self.flush_output(tid);
                    self.charge_cpu_time(tid, self.clock.now() - now);
                }
                Some(_) => {}
                None => match self.world.events.next_time() {
                    Some(time) => self.clock.advance_to(time.min(end)),
                    None => return Ending::Deadlock,
                },
            }
        }
    }

    /// Blocks until the running thread makes a system call, is preempted or exits.
    fn listen(&mut self, is_interrupted: &mut dyn FnMut() -> bool, meter: &mut Meter) {
        if self.record.calls.is_multiple_of(CALLS_PER_CHECK) && is_interrupted() {
            self.ending = Some(Ending::Interrupted);
        }
        // The thread that the tracer is preparing, or 0. The tracer waits for that thread's injected calls, so no other
        // thread may be scheduled between them: releasing it could require the tracer, which would deadlock.
        let mut prepared = 0;
        loop {
            match self.listener.receive() {
                Some(call) if i64::from(call.number) == GET_CLOCK => {
                    let place = Place { close_on_exec: true, is_answer: true, number: None };
                    if self.listener.add_descriptor(call.id, self.clock_file.as_raw_fd(), place).is_ok() {
                        self.handle_exec(call.tid);
                        prepared = call.tid;
                    }
                }
                Some(call) if self.is_injected(call) => drop(self.listener.pass_on(call.id)),
                Some(call) if self.answer_at_once(call) => {}
                Some(call) => {
                    let (tid, is_last) = (call.tid, i64::from(call.number) == libc::SYS_close);
                    self.called(call);
                    if tid != prepared {
                        break;
                    }
                    prepared = if is_last { 0 } else { tid };
                    self.schedule.forget(tid);
                    if !self.run_thread(tid) {
                        break;
                    }
                }
                None => {
                    self.report_usage(meter);
                    let mut gone = false;
                    while let Some(notice) = self.channel.next_notice() {
                        gone |= self.handle_notice(notice);
                    }
                    if is_interrupted() {
                        self.ending = Some(Ending::Interrupted);
                    }
                    if self.channel.are_all_dead() {
                        self.ending =
                            Some(Ending::Stuck("all programs were killed from outside the simulation".into()));
                    }
                    if gone || self.ending.is_some() {
                        break;
                    }
                }
            }
        }
        self.channel.running.store(0, SeqCst);
    }

    /// Returns whether `call` is the `rt_sigsuspend` that the tracer injects to deliver a pending signal.
    fn is_injected(&mut self, call: Call) -> bool {
        let is_suspend = i64::from(call.number) == libc::SYS_rt_sigsuspend;
        is_suspend && self.threads.get_mut(&call.tid).is_some_and(|thread| std::mem::take(&mut thread.is_suspending))
    }

    fn called(&mut self, call: Call) {
        self.register_new_threads();
        if self.release_kept_sockets(call.tid) {
            self.wake();
        }
        let Some(thread) = self.threads.get_mut(&call.tid) else {
            return Record::count(&mut self.record.nondeterminism, "system call from an unknown thread");
        };
        thread.called(call);
        // Whether the kernel restarts a call is nondeterministic, so a restart must not advance the clock.
        let cost = if thread.is_repeated { 0 } else { self.call_cost(call.tid) };
        self.schedule.called(call.tid);
        self.clock.advance_to(self.clock.now() + cost);
    }

    /// Handles a notice from the tracer. The main loop is waiting for the running thread's next system call. Returns
    /// `true` if the loop should stop waiting.
    fn handle_notice(&mut self, notice: Notice) -> bool {
        match notice {
            Notice::Exited(tid, status) => {
                self.register_new_threads();
                self.exited(tid, status)
            }
            Notice::Preempted(tid) => {
                self.register_new_threads();
                let Some(thread) = self.threads.get_mut(&tid) else { return false };
                if thread.state != State::Running {
                    // The thread made a system call just before it was preempted.
                    self.channel.release(tid);
                    return false;
                }
                thread.state = State::Held;
                self.schedule.add(tid);
                if self.channel.interrupts.spinner.load(SeqCst) != tid {
                    Record::count(&mut self.record.nondeterminism, "a thread was preempted after a long computation");
                }
                self.clock.advance_to(self.clock.now() + PREEMPTION_COST);
                true
            }
            Notice::AtAtomic(tid, address) => {
                self.register_new_threads();
                let stalls = self.stall_at_atomic(tid, address);
                if !stalls {
                    self.channel.release(tid);
                }
                stalls
            }
            Notice::Stuck(tid) => {
                let process = self.threads.get(&tid).map(|thread| thread.process);
                let program = process.map_or("a program", |process| &self.processes[process].program);
                let call = std::fs::read_to_string(format!("/proc/{tid}/syscall")).unwrap_or_default();
                let number = call.split(' ').next().and_then(|word| word.parse().ok());
                let name = number.map_or("the kernel".into(), syscalls::table::name);
                self.ending = Some(Ending::Stuck(format!("{program} is blocked in {name}, which is not emulated")));
                true
            }
            Notice::Crashed(tid, signal) => self.crash_container(tid, signal),
            Notice::SetupFailed(_, why) => {
                Record::count(&mut self.record.unsupported, format!("cannot prepare a program for simulation: {why}"));
                false
            }
        }
    }

    /// Does the periodic work for the reports. It is not queued as an event, because that would change the run.
    fn observe(&mut self) {
        let now = self.clock.now();
        if now < self.next_observation {
            return;
        }
        self.next_observation = now + OBSERVATION_INTERVAL;
        self.record_long_waits();
        self.note_workers();
        self.world.flush_message_log();
    }

    fn process_due_events(&mut self) {
        self.observe();
        self.run_disks();
        // Copying is not queued as an event, because the next event limits shortcuts, and that would change the run.
        if self.config.copy.is_some() {
            self.copy_folders();
        }
        self.dump_cores();
        self.world.poll_file_watches();
        // The kernel has now posted the signals that the last thread sent or caused.
        self.assign_signals();
        self.wake();
        while let Some(event) = self.world.events.due(self.clock.now()) {
            match event {
                Event::Timeout { tid, wait } => self.time_out(tid, wait),
                Event::EndOfStall { tid } => self.schedule.resume(Pause::Stalled(tid)),
                Event::Timer { object, generation } => self.world.fire_timer(object, generation),
                Event::Alarm { process, timer } => self.fire_alarm(process, timer),
                Event::Arrival(message) => self.world.arrive(message),
                Event::ConnectFailure { socket, error } => self.world.fail_connect(socket, error),
                Event::Tcp { socket, timer } => self.world.fire_tcp_timer(socket, timer),
                Event::Disk => self.run_disks(),
                Event::Cpu { node, due } => self.fire_cpu_event(node, due),
                Event::Start(program) => self.launch(program),
                Event::Command { client, line } => self.handle_command(client, &line),
            }
            self.assign_signals();
            self.wake();
        }
    }

    /// Handles the pending system call of thread `tid`, and resumes the thread unless the call blocks. Returns whether
    /// a thread is now running.
    fn run_thread(&mut self, tid: i32) -> bool {
        let time = self.clock.now();
        let Some(thread) = self.threads.get(&tid) else { return false };
        let (process, order, call, state) = (thread.process, thread.order, thread.call, thread.state);
        let node = self.processes[process].node;
        let is_paused = [
            (self.is_suspended(node), Pause::Node(node)),
            (self.processes[process].is_stopped, Pause::Process(process)),
        ];
        if let Some((_, why)) = is_paused.into_iter().find(|(is_active, _)| *is_active) {
            self.schedule.pause(why, tid);
            return false;
        }
        if state == State::Called && self.stall_if_chosen(call) {
            return false;
        }
        self.set_costs(tid);
        self.processes[process].last_turn_ns = time;
        let owner = &self.processes[process];
        let is_client_program = self.is_outside(owner.node) && !owner.is_main;
        self.world.enter_thread(tid, is_client_program || owner.program.starts_with(super::control::COMMAND));
        let outcome = match state {
            State::Held => {
                self.watch_atomics(tid);
                self.mark_running(tid);
                self.allow_shortcuts();
                self.channel.release(tid);
                return true;
            }
            State::Answered(answer) => answer.map(syscalls::Outcome::Return),
            _ => {
                self.expect_terminal_signals(process, call.args[0] as i32);
                self.answer(tid)
            }
        };
        use syscalls::Outcome::*;
        let outcome = match outcome {
            Ok(Wait(wait, deadline)) => {
                let Some(interrupted) = self.interruption(tid, &wait, deadline) else {
                    self.park(tid, wait, deadline);
                    return false;
                };
                interrupted
            }
            Ok(Gone | Suspended) => return false,
            decided => decided,
        };
        let result = match &outcome {
            Ok(Return(value) | Answered(value)) => Some(*value),
            Ok(_) => None,
            Err(error) => Some(-i64::from(*error)),
        };
        if !self.threads.get(&tid).is_some_and(|thread| thread.is_repeated) {
            let (program, process) = (&self.processes[process].program, self.processes[process].serial);
            let entry = Entry { time, process, thread: order, program, number: call.number, args: call.args };
            self.record.call(&entry, result);
        }
        if !matches!(outcome, Ok(Answered(_))) {
            self.allow_shortcuts();
        }
        if matches!(outcome, Ok(Return(_))) {
            self.watch_atomics(tid);
        }
        let goes = match outcome {
            Ok(Answered(_)) => true,
            Ok(Return(value)) => self.listener.answer(call.id, Ok(value)),
            Err(error) => self.listener.answer(call.id, Err(error)),
            Ok(Vfork) => {
                if let Some(thread) = self.threads.get_mut(&tid) {
                    thread.state = State::Vfork;
                }
                self.channel.resumptions.fetch_add(1, SeqCst);
                return self.listener.pass_on(call.id);
            }
            Ok(Exit | ExitGroup) => {
                self.exit(tid, matches!(outcome, Ok(ExitGroup)));
                return false;
            }
            Ok(_) => self.listener.pass_on(call.id),
        };
        if goes {
            self.mark_running(tid);
        } else {
            // The thread was killed from outside the simulation. The tracer will report its exit.
            Record::count(&mut self.record.nondeterminism, "a thread exited during a system call");
        }
        goes
    }
    fn is_harness_starting(&self) -> bool {
        matches!(&self.processes[..], [_zygote, only] if self.is_outside(only.node) && only.threads_made == 1)
    }
    fn mark_running(&mut self, tid: i32) {
        self.channel.resumptions.fetch_add(1, SeqCst);
        self.channel.others_wait.store(self.schedule.others_are_ready(), SeqCst);
        self.channel.is_harness_starting.store(self.is_harness_starting(), SeqCst);
        self.channel.running.store(tid as u64, SeqCst);
        if let Some(thread) = self.threads.get_mut(&tid) {
            (thread.state, thread.has_run, thread.is_signalled) = (State::Running, true, false);
        }
    }
}
