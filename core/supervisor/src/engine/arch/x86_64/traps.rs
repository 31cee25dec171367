//! Makes `RDTSC` and `CPUID` fault in the supervisor's main thread, as they do in the simulated programs.
//!
//! The kernel keeps both settings in registers of the CPU. If two threads differ in them, every switch between the two
//! rewrites the registers, which in a virtual machine can cost more than the rest of a forwarded system call.
//!
//! The main thread still executes both instructions now and then, for example to read the real time. A signal handler
//! then lifts the trap for that one instruction.
use super::cpu::ARCH_SET_CPUID;
use libc::{REG_RAX, REG_RBX, REG_RCX, REG_RDX, REG_RIP, SIGSEGV, c_int, c_void, siginfo_t, ucontext_t};
use std::arch::asm;
use std::sync::OnceLock;

/// The action for `SIGSEGV` before the first simulation. It handles real faults.
static PREVIOUS: OnceLock<libc::sigaction> = OnceLock::new();

/// Calls `run` with the traps set.
pub fn with_traps<T>(run: impl FnOnce() -> T) -> T {
    let _traps = Traps::set();
    run()
}

/// A guard that keeps the traps set in the calling thread. Threads and processes that it starts meanwhile inherit them.
struct Traps(());

impl Traps {
    fn set() -> Traps {
        // SAFETY: all zeros is a valid `sigaction`, and `on_fault` has the signature that `SA_SIGINFO` requires.
        unsafe {
            let [mut action, mut previous]: [libc::sigaction; 2] = std::mem::zeroed();
            action.sa_sigaction = on_fault as extern "C" fn(c_int, *mut siginfo_t, *mut c_void) as usize;
            action.sa_flags = libc::SA_SIGINFO | libc::SA_ONSTACK;
            libc::sigfillset(&mut action.sa_mask); // another handler may read the clock, too
            libc::sigaction(SIGSEGV, &action, &mut previous);
            PREVIOUS.get_or_init(|| previous);
        }
        trap_counter(true);
        trap_cpuid(true);
        Traps(())
    }
}

impl Drop for Traps {
    fn drop(&mut self) {
        trap_counter(false);
        trap_cpuid(false);
    }
}

fn trap_counter(is_trapped: bool) {
    let mode = if is_trapped { libc::PR_TSC_SIGSEGV } else { libc::PR_TSC_ENABLE };
    // SAFETY: the call takes no pointers.
    unsafe { libc::prctl(libc::PR_SET_TSC, mode) };
}

/// Has no effect on a CPU that cannot make `CPUID` fault.
fn trap_cpuid(is_trapped: bool) {
    // SAFETY: the call takes no pointers.
    unsafe { libc::syscall(libc::SYS_arch_prctl, ARCH_SET_CPUID, u64::from(!is_trapped)) };
}

extern "C" fn on_fault(_signal: c_int, information: *mut siginfo_t, context: *mut c_void) {
    // SAFETY: the kernel passes valid pointers. `SI_KERNEL` means a general protection fault, so the instruction was
    // fetched and can be read. `errno` belongs to this thread.
    unsafe {
        let errno = *libc::__errno_location();
        let registers = &mut (*context.cast::<ucontext_t>()).uc_mcontext.gregs;
        if (*information).si_code != libc::SI_KERNEL || !execute_trapped(registers) {
            // The instruction faults again, and reaches the previous action.
            libc::sigaction(SIGSEGV, PREVIOUS.get().unwrap_or(&std::mem::zeroed()), std::ptr::null_mut());
        }
        *libc::__errno_location() = errno;
    }
}

/// Executes the instruction at which a thread has faulted, if it is one of the trapped ones.
///
/// # Safety
///
/// The instruction pointer in `registers` must point to a whole instruction.
unsafe fn execute_trapped(registers: &mut [i64]) -> bool {
    let code = registers[REG_RIP as usize] as *const u8;
    // SAFETY: each byte is read only if the bytes before it show that the instruction includes it.
    let byte = |offset: usize| unsafe { *code.add(offset) };
    if byte(0) != 0x0f {
        return false;
    }
    let (results, length) = match byte(1) {
        0x31 => (read_counter(registers[REG_RBX as usize], Some(registers[REG_RCX as usize])), 2),
        0x01 if byte(2) == 0xf9 => (read_counter(registers[REG_RBX as usize], None), 3),
        0xa2 => (identify(registers[REG_RAX as usize] as u32, registers[REG_RCX as usize] as u32), 2),
        _ => return false,
    };
    for (register, value) in [REG_RAX, REG_RBX, REG_RCX, REG_RDX].into_iter().zip(results) {
        registers[register as usize] = value;
    }
    registers[REG_RIP as usize] += length;
    true
}

/// Returns RAX, RBX, RCX and RDX after `RDTSC`, which keeps `rcx`, or after `RDTSCP` if `rcx` is `None`.
fn read_counter(rbx: i64, rcx: Option<i64>) -> [i64; 4] {
    let (low, high): (u32, u32);
    let mut processor: u32 = 0;
    trap_counter(false);
    // SAFETY: both instructions only write the listed registers. `RDTSCP` exists, because the thread has just used it.
    unsafe {
        match rcx {
            Some(_) => asm!("rdtsc", out("eax") low, out("edx") high, options(nostack)),
            None => asm!("rdtscp", out("eax") low, out("edx") high, out("ecx") processor, options(nostack)),
        }
    }
    trap_counter(true);
    [low.into(), rbx, rcx.unwrap_or(processor.into()), high.into()]
}

/// Returns RAX, RBX, RCX and RDX after `CPUID`.
fn identify(leaf: u32, subleaf: u32) -> [i64; 4] {
    let (eax, ebx, ecx, edx): (u32, u64, u32, u32);
    trap_cpuid(false);
    // SAFETY: `CPUID` only writes the listed registers and RBX, which the compiler reserves and the code restores.
    unsafe {
        asm!(
            "mov {saved}, rbx", "cpuid", "xchg {saved}, rbx",
            saved = out(reg) ebx, inout("eax") leaf => eax, inout("ecx") subleaf => ecx, out("edx") edx,
            options(nostack),
        );
    }
    trap_cpuid(true);
    [eax.into(), ebx as i64, ecx.into(), edx.into()]
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::{Duration, Instant};

    #[test]
    fn the_clock_and_the_cpu_can_be_read_while_the_traps_are_set() {
        let vendor = identify(0, 0);
        trap_cpuid(false);
        let began = Instant::now();
        let traps = Traps::set();
        std::thread::sleep(Duration::from_millis(2));
        assert!(began.elapsed() >= Duration::from_millis(2));
        let mut mode: c_int = 0;
        // SAFETY: the kernel writes one integer.
        unsafe { libc::prctl(libc::PR_GET_TSC, &mut mode) };
        assert_eq!(mode, libc::PR_TSC_SIGSEGV);

        let instruction = [0x0f_u8, 0xa2];
        let mut registers = [0; 23];
        registers[REG_RIP as usize] = instruction.as_ptr() as i64;
        // SAFETY: the instruction pointer points to `instruction`.
        assert!(unsafe { execute_trapped(&mut registers) });
        drop(traps);
        assert_eq!([REG_RAX, REG_RBX, REG_RCX, REG_RDX].map(|register| registers[register as usize]), vendor);
        assert_eq!(registers[REG_RIP as usize], instruction.as_ptr() as i64 + 2);
    }
}
