//! Detection of busy waiting. The tracer single-steps a thread that has run for a long time without a system call.
//!
//! A spinning thread repeats the same states, whereas a computation keeps reaching new ones. The tracer always stops a
//! spinning thread at the same point of its cycle. The preemption is therefore deterministic, however many iterations
//! have run. A loop that counts its iterations never repeats a state, so it is treated as a computation.
use super::{registers, single_step};
use crate::engine::arch::{GeneralRegisters, instructions};
use crate::engine::kernel::memory;
use libc::*;
use std::hash::{DefaultHasher, Hash, Hasher};

/// The maximum number of instructions in a detectable cycle. An interpreter's loop has a few hundred instructions.
const CYCLE_MAX: usize = 600;
/// A loop counts as spinning after this many identical iterations.
///
/// Two iterations are not enough. A loop may increment a counter in memory, and the parity flag may be the only visible
/// sign of that counter. The flag can then be equal in two consecutive iterations, but never in three.
const ROUNDS: usize = 3;
/// The number of bytes on each side of the stack pointer that are included when a thread's states are compared.
const STACK_BYTES: u64 = 128;

pub enum Finding {
    Spins,
    Progresses,
}

/// The instruction pointer, paired with a hash that covers the registers and the top of the stack.
type ThreadState = (u64, u64);

pub struct Inspection {
    states: Vec<ThreadState>,
    cycle: Option<usize>,
    signal_mask: u64,
}

impl Inspection {
    pub fn begin(tid: i32) -> Self {
        let signal_mask = registers::signal_mask(tid);
        // A step raises SIGTRAP. If that signal were blocked, the kernel would reset its handler.
        set_signal_mask(tid, signal_mask & !(1 << (SIGTRAP - 1)));
        Inspection { states: vec![], cycle: None, signal_mask }
    }
    pub fn end(self, tid: i32) {
        set_signal_mask(tid, self.signal_mask);
    }

    /// Checks whether the stopped thread is spinning. If that is still undecided, single-steps the thread.
    pub fn step(&mut self, tid: i32) -> Option<Finding> {
        let finding = state_of(tid).map_or(Some(Finding::Progresses), |state| self.add(state));
        if finding.is_none() {
            single_step(tid);
        }
        finding
    }

    fn add(&mut self, state: ThreadState) -> Option<Finding> {
        let steps = self.states.len();
        if self.states.first() == Some(&state) {
            self.cycle.get_or_insert(steps);
        }
        self.states.push(state);
        let Some(cycle) = self.cycle else { return (steps >= CYCLE_MAX).then_some(Finding::Progresses) };
        if state != self.states[steps - cycle] {
            return Some(Finding::Progresses);
        }
        (steps >= ROUNDS * cycle && self.states.iter().min() == Some(&state)).then_some(Finding::Spins)
    }
}

fn set_signal_mask(tid: i32, mask: u64) {
    // SAFETY: `PTRACE_SETSIGMASK` reads the 8 bytes of `mask`.
    unsafe { ptrace(PTRACE_SETSIGMASK, tid, 8, &mask) };
}

/// Returns the state of a stopped thread. Returns `None` if its next instruction must not be single-stepped.
fn state_of(tid: i32) -> Option<ThreadState> {
    let general = instructions::prepare_step(tid)?;
    let mut hasher = DefaultHasher::new();
    general.hash_state(&registers::floating_point(tid), &mut hasher);
    memory::read(tid, general.stack_pointer().wrapping_sub(STACK_BYTES), 2 * STACK_BYTES as usize).hash(&mut hasher);
    Some((general.instruction_pointer(), hasher.finish()))
}
