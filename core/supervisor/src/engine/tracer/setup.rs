//! Preparation of a program between `execve` and the program's first instruction. The tracer maps the virtual clock,
//! seeds `AT_RANDOM` and disables the time stamp counter.
use super::Tracer;
use crate::engine::clock::{code::ADDRESS, PAGE};
use crate::engine::kernel::memory::{self, write_text_pages};
use crate::engine::random::Random;
use libc::*;
use std::io::{Error, Result};
use std::sync::atomic::Ordering::SeqCst;

/// The private system call with which a new program obtains a descriptor for the clock's memory. An inherited
/// descriptor would not work, because some programs close all inherited descriptors.
pub const GET_CLOCK: i64 = SYS_get_thread_area;

const BREAKPOINT: u8 = 0xcc;
const SYSCALL: [u8; 2] = [0x0f, 0x05];
const CODE_SEGMENT_32_BIT: u64 = 0x23;

impl Tracer {
    pub(super) fn set_up(&mut self, tid: i32) -> Result<()> {
        let at_exec = registers(tid)?;
        if at_exec.cs == CODE_SEGMENT_32_BIT {
            return Err(Error::other("it is a 32-bit program"));
        }
        // At the exec stop, the return value of execve has yet to overwrite rax. Run to a breakpoint first.
        let entry = at_exec.rip;
        let original = memory::read(tid, entry, 4);
        write_text_pages(tid, entry, &[BREAKPOINT])?;
        run_to_breakpoint(tid)?;
        let mut start = registers(tid)?;
        write_text_pages(tid, entry, &[SYSCALL[0], SYSCALL[1], BREAKPOINT])?;
        self.map_clock(&Injector { tid, start })?;
        write_text_pages(tid, entry, &original)?;
        if self.channel.loading_hint_page.load(SeqCst) > 0 {
            self.programs.patch(tid)?;
        }
        start.rip = entry;
        start.orig_rax = u64::MAX;
        set_registers(tid, &start)?;
        self.patch_auxiliary_vector(tid, start.rsp)
    }

    fn map_clock(&self, program: &Injector) -> Result<()> {
        let node = self.channel.loading_node.load(SeqCst);
        let clock = program.call(GET_CLOCK, [0; 6])?;
        let page = PAGE as u64;
        let hints = self.clock.shortcut_page(self.channel.loading_hint_page.load(SeqCst));
        let parts = [
            (PROT_READ | PROT_EXEC, MAP_PRIVATE, 0),
            (PROT_READ | PROT_WRITE, MAP_SHARED, page),
            (PROT_READ, MAP_SHARED, page * (2 + node as u64)),
            (PROT_READ, MAP_SHARED, hints),
        ];
        for (i, (rights, sharing, offset)) in parts.into_iter().enumerate() {
            let (address, flags) = (ADDRESS + page * i as u64, sharing | MAP_FIXED);
            program.call(SYS_mmap, [address, page, rights as u64, flags as u64, clock, offset])?;
        }
        program.call(SYS_close, [clock, 0, 0, 0, 0, 0])?;
        // Every execve resets this setting.
        program.call(SYS_prctl, [PR_SET_TSC as u64, PR_TSC_SIGSEGV as u64, 0, 0, 0, 0]).map(drop)
    }

    /// Seeds `AT_RANDOM` and patches the vDSO. The auxiliary vector follows the null-terminated argument and
    /// environment arrays on the stack.
    fn patch_auxiliary_vector(&mut self, tid: i32, stack: u64) -> Result<()> {
        let word = |at| memory::read_u64(tid, at).ok_or_else(|| Error::other("cannot read its stack"));
        let mut at = stack + 8 * (word(stack)? + 2);
        while word(at)? != 0 {
            at += 8;
        }
        at += 8;
        while word(at)? != AT_NULL {
            match word(at)? {
                AT_RANDOM => {
                    // Programs derive stack canaries and hash seeds from these bytes.
                    self.loaded += 1;
                    let bytes = Random::stream(self.seed, !self.loaded).bytes(16);
                    memory::write(tid, word(at + 8)?, &bytes);
                }
                AT_SYSINFO_EHDR => super::vdso::patch(tid, word(at + 8)?)?,
                _ => {}
            }
            at += 16;
        }
        Ok(())
    }
}

/// A helper that executes system calls in a program that is stopped at a breakpoint.
struct Injector {
    tid: i32,
    start: user_regs_struct,
}

impl Injector {
    fn call(&self, number: i64, args: [u64; 6]) -> Result<u64> {
        let mut r = self.start;
        r.rip = self.start.rip - 1;
        r.rax = number as u64;
        r.orig_rax = u64::MAX;
        [r.rdi, r.rsi, r.rdx, r.r10, r.r8, r.r9] = args;
        set_registers(self.tid, &r)?;
        run_to_breakpoint(self.tid)?;
        match registers(self.tid)?.rax as i64 {
            error @ -4095..0 => Err(Error::from_raw_os_error(-error as i32)),
            value => Ok(value as u64),
        }
    }
}

fn run_to_breakpoint(tid: i32) -> Result<()> {
    let mut status = 0;
    super::resume(tid);
    loop {
        // SAFETY: `status` is valid for writes.
        let stopped = unsafe { waitpid(tid, &mut status, __WALL) };
        if stopped == tid && WIFSTOPPED(status) && WSTOPSIG(status) == SIGTRAP {
            return Ok(());
        }
        if stopped != -1 || Error::last_os_error().raw_os_error() != Some(EINTR) {
            return Err(Error::other(format!("it stopped with status {status:x}")));
        }
    }
}

pub(super) fn registers(tid: i32) -> Result<user_regs_struct> {
    // SAFETY: `user_regs_struct` consists of integers, so all zeros is a valid value.
    let mut registers: user_regs_struct = unsafe { std::mem::zeroed() };
    // SAFETY: `PTRACE_GETREGS` writes one `user_regs_struct`.
    match unsafe { ptrace(PTRACE_GETREGS, tid, 0, &mut registers) } {
        0 => Ok(registers),
        _ => Err(Error::last_os_error()),
    }
}

pub(super) fn set_registers(tid: i32, registers: &user_regs_struct) -> Result<()> {
    // SAFETY: `PTRACE_SETREGS` reads one `user_regs_struct`.
    match unsafe { ptrace(PTRACE_SETREGS, tid, 0, registers) } {
        0 => Ok(()),
        _ => Err(Error::last_os_error()),
    }
}
