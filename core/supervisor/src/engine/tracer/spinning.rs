//! Detection of busy waiting, by single-stepping a thread that has run for a long time without a system call.
//!
//! A thread that waits for another passes through the same states again and again, whereas a computation reaches new
//! ones. A spinning thread is always stopped in the same state of its cycle. The number of rounds that it has made then
//! has no effect, so preempting it is deterministic. A loop that counts its rounds looks like a computation.
use super::setup::registers;
use crate::engine::kernel::memory;
use libc::*;
use std::hash::{DefaultHasher, Hash, Hasher};

/// The length of the longest cycle that is detected, in instructions. An interpreter's loop has a few hundred.
const CYCLE_MAX: usize = 600;
/// The number of identical rounds that prove a cycle. A counter in memory may show only in the parity flag, whose
/// values never repeat three times in a row.
const ROUNDS: usize = 3;
/// The number of bytes on either side of the stack pointer that belong to a thread's state.
const STACK_BYTES: u64 = 128;
const ARITHMETIC_FLAGS: u64 = 0x8d5;

pub enum Finding {
    Spins,
    Progresses,
}

/// The instruction pointer, and a hash of the registers and the top of the stack.
type ThreadState = (u64, u64);

pub struct Inspection {
    states: Vec<ThreadState>,
    cycle: Option<usize>,
    signal_mask: u64,
}

impl Inspection {
    /// Prepares a stopped thread for stepping.
    pub fn begin(tid: i32) -> Self {
        let mut signal_mask = 0u64;
        // SAFETY: `PTRACE_GETSIGMASK` writes 8 bytes to `signal_mask`.
        unsafe { ptrace(PTRACE_GETSIGMASK, tid, 8, &mut signal_mask) };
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
            // SAFETY: `PTRACE_SINGLESTEP` takes no pointers.
            unsafe { ptrace(PTRACE_SINGLESTEP, tid, 0, 0) };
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

/// Returns the state of a stopped thread, or `None` if its next instruction enters the kernel or would reveal the
/// stepping.
fn state_of(tid: i32) -> Option<ThreadState> {
    let r = registers(tid).ok()?;
    // The instructions are syscall, int3, int and pushf.
    if matches!(memory::read(tid, r.rip, 2)[..], [0x0f, 0x05] | [0xcc | 0xcd | 0x9c, ..]) {
        return None;
    }
    let mut vectors = [0u8; size_of::<user_fpregs_struct>()];
    // SAFETY: `PTRACE_GETFPREGS` writes one `user_fpregs_struct`, for which `vectors` has room.
    unsafe { ptrace(PTRACE_GETFPREGS, tid, 0, vectors.as_mut_ptr()) };
    let mut hasher = DefaultHasher::new();
    [r.rax, r.rbx, r.rcx, r.rdx, r.rsi, r.rdi, r.rbp, r.rsp, r.eflags & ARITHMETIC_FLAGS].hash(&mut hasher);
    [r.r8, r.r9, r.r10, r.r11, r.r12, r.r13, r.r14, r.r15].hash(&mut hasher);
    // These bytes hold the x87 and SSE registers. The others depend on the CPU model.
    vectors[32..416].hash(&mut hasher);
    memory::read(tid, r.rsp.wrapping_sub(STACK_BYTES), 2 * STACK_BYTES as usize).hash(&mut hasher);
    Some((r.rip, hasher.finish()))
}
