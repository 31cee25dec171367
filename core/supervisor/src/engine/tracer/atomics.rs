//! Stops of threads at atomic instructions, such as those that take and release a lock.
//!
//! The tracer learns the *sites* of these instructions on a *walk*, in which it single-steps a thread. A step costs as
//! much as a system call, so walks are few, and a hardware breakpoint then stops other threads at one of the sites.
//! Only one thread runs at a time, so its third arrival at an address is the same moment in every replay.
use super::channel::Notice;
use super::{Tracer, registers, resume, single_step};
use crate::engine::arch::{GeneralRegisters, Instruction, breakpoints};
use crate::engine::collections::VecMap;
use crate::engine::kernel::memory;
use libc::*;
use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// The bytes of an instruction that suffice to classify it.
const CODE_BYTES: usize = 6;

/// An arrival at an atomic instruction. The address alone would not tell the mutexes of libc apart, which share it.
#[derive(Clone, Copy, PartialEq)]
pub struct Site {
    address: u64,
    /// The number of times that the thread passes the address before.
    passes: usize,
}

/// What is left of a walk.
#[derive(Clone, Copy)]
pub struct Walk {
    steps: u32,
    calls: u32,
}

impl Walk {
    /// A request to a small C server takes 3,000 steps. A new thread makes three system calls before it reaches its own
    /// code, and a thread that only polls should not take many steps.
    pub const NEW: Walk = Walk { steps: 10_000, calls: 8 };
}

/// What the tracer does when a thread resumes.
#[derive(Clone, Copy)]
pub enum Watch {
    Walk(Walk),
    Stop(Site),
}

#[derive(Default)]
struct State {
    steps: u64,
    /// The sites of each executable and its libraries. Addresses are not randomized, so all its processes share them.
    sites: VecMap<PathBuf, Vec<Site>>,
    /// The addresses of the atomic instructions that each thread has passed on its latest walk.
    passed: VecMap<i32, Vec<u64>>,
    /// The watches of new threads that have not run yet.
    prepared: VecMap<i32, Watch>,
    /// The watch that goes on when a thread reaches its breakpoint.
    at_breakpoint: VecMap<i32, Watch>,
}

#[derive(Default)]
pub struct Atomics(Mutex<State>);

impl Atomics {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
    /// Returns the steps of all walks so far.
    pub fn steps(&self) -> u64 {
        self.state().steps
    }
    /// Returns the known sites of a thread's program.
    pub fn sites_of(&self, tid: i32) -> Vec<Site> {
        self.state().sites.get(&executable_of(tid)).cloned().unwrap_or_default()
    }
    /// Sets the watch with which a held thread is released.
    pub fn prepare(&self, tid: i32, watch: Watch) {
        self.state().prepared.insert(tid, watch);
    }
    pub(super) fn forget(&self, tid: i32) {
        let mut state = self.state();
        state.passed.remove(&tid);
        state.prepared.remove(&tid);
        state.at_breakpoint.remove(&tid);
    }
    fn add_site(&self, tid: i32, address: u64) {
        let mut state = self.state();
        let passed = state.passed.entry(tid).or_default();
        let site = Site { address, passes: passed.iter().filter(|earlier| **earlier == address).count() };
        passed.push(address);
        let sites = state.sites.entry(executable_of(tid)).or_default();
        if !sites.contains(&site) {
            sites.push(site);
        }
    }
}

fn executable_of(tid: i32) -> PathBuf {
    std::fs::read_link(format!("/proc/{tid}/exe")).unwrap_or_default()
}

/// Returns whether a thread that has stopped with `SIGTRAP` has reached a hardware breakpoint.
fn is_at_breakpoint(tid: i32) -> bool {
    // SAFETY: all zeros is a valid `siginfo_t`, and `PTRACE_GETSIGINFO` writes one.
    unsafe {
        let mut info: siginfo_t = std::mem::zeroed();
        ptrace(PTRACE_GETSIGINFO, tid, 0, &mut info) == 0 && info.si_code == TRAP_HWBKPT
    }
}

impl Tracer {
    /// Resumes a thread that the main loop has released.
    pub(super) fn resume_held(&self, tid: i32) {
        let watch = self.channel.atomics.state().prepared.remove(&tid);
        match watch {
            Some(watch) => self.begin_watch(tid, watch),
            None => resume(tid),
        }
    }

    /// Resumes a stopped thread with a watch, in place of any earlier one.
    pub(super) fn begin_watch(&self, tid: i32, watch: Watch) {
        match watch {
            Watch::Walk(walk) => {
                self.channel.atomics.state().passed.remove(&tid);
                self.remove_breakpoint(tid);
                self.walk(tid, walk);
            }
            Watch::Stop(site) => self.run_to(tid, site.address, watch),
        }
    }

    /// Notes the next instruction of a stopped thread if it is atomic, and lets the thread execute it.
    pub(super) fn walk(&self, tid: i32, left: Walk) {
        let atomics = &self.channel.atomics;
        let Some(general) = registers::get(tid).ok().filter(|_| left.steps > 0) else { return resume(tid) };
        atomics.state().steps += 1;
        let left = Walk { steps: left.steps - 1, ..left };
        let address = general.instruction_pointer();
        match breakpoints::classify(&memory::read(tid, address, CODE_BYTES)) {
            Instruction::SystemCall { length } if left.calls > 0 => {
                return self.run_to(tid, address + length, Watch::Walk(Walk { calls: left.calls - 1, ..left }));
            }
            Instruction::Repeated { length } => return self.run_to(tid, address + length, Watch::Walk(left)),
            Instruction::SystemCall { .. } | Instruction::Unsteppable => return resume(tid),
            Instruction::Atomic => atomics.add_site(tid, address),
            Instruction::Other => {}
        }
        self.expect_step_of_walk(tid, left);
        single_step(tid);
    }

    /// Handles a stop with `SIGTRAP`. Returns `false` unless the thread has reached its breakpoint.
    pub(super) fn handle_breakpoint(&self, tid: i32) -> bool {
        let watch = self.channel.atomics.state().at_breakpoint.get(&tid).copied();
        let Some(watch) = watch.filter(|_| is_at_breakpoint(tid)) else { return false };
        self.end_inspection(tid);
        match watch {
            Watch::Walk(left) => {
                self.remove_breakpoint(tid);
                self.walk(tid, left);
            }
            Watch::Stop(Site { address, passes: 0 }) => {
                self.remove_breakpoint(tid);
                self.channel.hold(tid);
                self.channel.report(Notice::AtAtomic(tid, address));
            }
            Watch::Stop(site) => self.begin_watch(tid, Watch::Stop(Site { passes: site.passes - 1, ..site })),
        }
        true
    }

    fn run_to(&self, tid: i32, address: u64, then: Watch) {
        self.channel.atomics.state().at_breakpoint.insert(tid, then);
        breakpoints::set(tid, Some(address));
        resume(tid);
    }

    fn remove_breakpoint(&self, tid: i32) {
        if self.channel.atomics.state().at_breakpoint.remove(&tid).is_some() {
            breakpoints::set(tid, None);
        }
    }
}
