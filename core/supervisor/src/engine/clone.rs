//! Tracking of new threads and processes (`clone`, `fork`) and of program loading (`execve`).
use super::clock::NodeClock;
use super::kernel::procfs::Status;
use super::random::Random;
use super::threads::{Process, State, Thread, WaitFor};
use super::{Engine, launch::Launch};
use std::collections::BTreeMap;

impl Engine {
    /// Registers the new threads that the tracer has reported. A new thread stays stopped until the scheduler selects
    /// it, so that the thread cannot race with its parent.
    pub(super) fn register_new_threads(&mut self) {
        for (parent, child) in self.channel.new_threads() {
            let Some(parent) = self.threads.get_mut(&parent) else { continue };
            parent.made_child = true;
            let (is_vfork, parent_process, clear_on_exit) =
                (parent.state == State::Vfork, parent.process, parent.child_clear_on_exit);
            let pidfd = parent.child_pidfd.take();
            let status = Status::of(child);
            let process = match self.pids.get(&status.process()) {
                Some(process) => *process,
                None => self.new_process(parent_process, child, status.inner_id()),
            };
            if let Some(number) = pidfd {
                self.register_pidfd(parent_process, number, process);
            }
            let order = self.processes[process].threads_made + 1;
            self.processes[process].threads_made = order;
            let mut thread = Thread::new(child, status.inner_id(), process, order);
            thread.clear_on_exit = clear_on_exit;
            if is_vfork {
                thread.state = State::Running; // the parent is blocked in vfork
            } else {
                self.schedule.add(child);
            }
            self.threads.insert(child, thread);
        }
    }

    fn new_process(&mut self, parent: usize, pid: i32, inner_id: i32) -> usize {
        let number = self.processes.len();
        let launched = if parent == 0 { self.to_launch.pop_front() } else { None };
        let (node, program, descriptors) = match &launched {
            Some(name) => (self.programs.get(name).map_or(0, |program| program.node), name.clone(), BTreeMap::new()),
            None => {
                let parent = &self.processes[parent];
                (parent.node, parent.program.clone(), parent.descriptors.clone())
            }
        };
        if launched.is_some() {
            self.launch = Launch::Preparing(number);
        }
        let previous = self.processes.iter().rfind(|process| process.node == node);
        let serial = previous.map_or((node as u64) << 32, |process| process.serial + 1);
        for descriptor in descriptors.values() {
            self.world.object(descriptor.object).references += 1;
        }
        let random = Random::stream(self.config.seed, serial);
        let mut process = Process::new(pid, inner_id, parent, node, &program, random);
        process.is_handler =
            descriptors.values().any(|held| self.world.stream(held.object).is_some_and(|stream| stream.is_accepted));
        (process.descriptors, process.is_main, process.threads_made) = (descriptors, launched.is_some(), 0);
        process.serial = serial;
        process.started_ns = self.clock.shown(node, NodeClock::Monotonic);
        self.processes.push(process);
        self.pids.insert(pid, number);
        self.inherit(number);
        number
    }

    /// Handles a completed `execve`. Forgets the process's other threads and closes the close-on-exec descriptors.
    /// `tid` is the process ID, regardless of which thread called `execve`.
    pub(super) fn handle_exec(&mut self, tid: i32) {
        let Some(&process) = self.pids.get(&tid) else { return };
        // A thread that calls `execve` takes the place of the main thread, even if that has exited.
        let inner_id = self.processes[process].inner_id;
        self.threads.entry(tid).or_insert_with(|| Thread::new(tid, inner_id, process, 1));
        for other in self.threads_of(process).into_iter().filter(|other| *other != tid) {
            self.forget_thread(other);
        }
        if let Some(thread) = self.threads.get_mut(&tid) {
            self.schedule.forget(tid);
            (thread.state, thread.wait, thread.clear_on_exit) = (State::Running, WaitFor::Time(0), 0);
        }
        self.processes[process].has_executed = true;
        self.processes[process].files.clear();
        self.processes[process].timers.exec();
        if let Some(identity) = self.processes[process].next_identity.take() {
            self.processes[process].identity = Some(identity);
        }
        self.wake_robust_futexes(self.processes[process].node);
        self.assign_hint_page(process);
        let descriptors = &mut self.processes[process].descriptors;
        let closed: Vec<usize> = descriptors.values().filter(|d| d.close_on_exec).map(|d| d.object).collect();
        descriptors.retain(|_, descriptor| !descriptor.close_on_exec);
        for object in closed {
            self.world.release(object);
        }
        self.wake();
        self.finish_launch(process);
        self.end_vfork(process);
    }

    /// Wakes the thread that created the process `child` with `vfork`.
    pub(super) fn end_vfork(&mut self, child: usize) {
        let parent = self.processes[child].parent;
        let waiting = |thread: &&mut Thread| thread.process == parent && thread.state == State::Vfork;
        if let Some(thread) = self.threads.values_mut().find(waiting) {
            thread.state = State::Held;
            self.schedule.add(thread.tid);
        }
    }
}
