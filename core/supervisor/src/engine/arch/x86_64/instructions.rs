//! The x86-64 instructions that the tracer injects, emulates or must not single-step.
use super::cpu;
use super::sites::{CPUID, PATCHED};
use crate::engine::kernel::memory;
use crate::engine::tracer::{injector::Injector, registers};
use libc::*;
use std::io::Result;

pub const BREAKPOINT: [u8; 1] = [0xcc];
pub const SYSTEM_CALL: [u8; 2] = [0x0f, 0x05];
/// The signals that a trapped instruction raises.
pub const TRAP_SIGNALS: [c_int; 1] = [SIGSEGV];

/// Makes `RDTSC` and, if possible, `CPUID` fault in a new program. Its threads and children inherit the settings.
pub fn set_traps(program: &Injector) -> Result<()> {
    program.call(SYS_prctl, [PR_SET_TSC as u64, PR_TSC_SIGSEGV as u64, 0, 0, 0, 0])?;
    if !cpu::model().needs_patches() {
        program.call(SYS_arch_prctl, [cpu::ARCH_SET_CPUID, 0, 0, 0, 0, 0])?;
    }
    Ok(())
}

/// Emulates the next instruction if it is `RDTSC`, `RDTSCP` or `CPUID`. Returns the registers after it.
pub fn emulate(tid: i32, mut r: user_regs_struct, read_counter: impl FnOnce() -> u64) -> Option<user_regs_struct> {
    let halves = |time: u64| [time & 0xffff_ffff, time >> 32];
    match memory::read(tid, r.rip, 3)[..] {
        [0x0f, 0x31, ..] => (r.rip, [r.rax, r.rdx]) = (r.rip + 2, halves(read_counter())),
        [0x0f, 0x01, 0xf9] => (r.rip, r.rcx, [r.rax, r.rdx]) = (r.rip + 3, 0, halves(read_counter())),
        [first, second, ..] if [CPUID, PATCHED].contains(&[first, second]) => {
            [r.rax, r.rbx, r.rcx, r.rdx] = cpu::model().cpuid(r.rax as u32, r.rcx as u32).map(u64::from);
            r.rip += 2;
        }
        _ => return None,
    }
    Some(r)
}

/// Returns the registers of a thread that is ready for a single step. Returns `None` if the next instruction enters the
/// kernel or exposes the trap flag.
pub fn prepare_step(tid: i32) -> Option<user_regs_struct> {
    let r = registers::get(tid).ok()?;
    // The instructions are syscall, int3, int and pushf.
    let is_unsafe = matches!(memory::read(tid, r.rip, 2)[..], [0x0f, 0x05] | [0xcc | 0xcd | 0x9c, ..]);
    (!is_unsafe).then_some(r)
}
