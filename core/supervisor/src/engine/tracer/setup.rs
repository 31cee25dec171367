//! Preparation of a program between `execve` and the program's first instruction. The tracer maps the virtual clock,
//! replaces the vDSO and the auxiliary vector, and traps the instructions that would reveal details of the host.
use super::cpu;
use super::mappings::{self, Mapping};
pub(super) use super::registers::{get as registers, set as set_registers};
use super::stack::Stack;
use super::{registers, vdso, Tracer};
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
        let at_exec = registers::get(tid)?;
        if at_exec.cs == CODE_SEGMENT_32_BIT {
            return Err(Error::other("it is a 32-bit program"));
        }
        // At the exec stop, the return value of execve has yet to overwrite rax. Run to a breakpoint first.
        let entry = at_exec.rip;
        let original = memory::read(tid, entry, 4);
        write_text_pages(tid, entry, &[BREAKPOINT])?;
        run_to_breakpoint(tid)?;
        let mut start = registers::get(tid)?;
        write_text_pages(tid, entry, &[SYSCALL[0], SYSCALL[1], BREAKPOINT])?;
        let (program, mappings, stack) = (Injector { tid, start }, mappings::of(tid)?, Stack::read(tid, start.rsp)?);
        self.map_clock(&program)?;
        let vdso = self.replace_vdso(&program, &mappings, stack.entry(AT_SYSINFO_EHDR))?;
        if cpu::model().has_faulting {
            // Every execve resets this setting. Threads and child processes inherit it.
            program.call(SYS_arch_prctl, [cpu::ARCH_SET_CPUID, 0, 0, 0, 0, 0])?;
        }
        write_text_pages(tid, entry, &original)?;
        if !cpu::model().has_faulting {
            self.sites.patch(tid, &mappings)?;
        }
        if self.channel.loading_hint_page.load(SeqCst) > 0 {
            self.programs.patch(tid)?;
        }
        start.rip = entry;
        start.orig_rax = u64::MAX;
        let node = self.channel.loading_node.load(SeqCst);
        let loaded = self.loaded.entry(node).or_default();
        *loaded += 1;
        let random = Random::stream(self.seed, !((node as u64) << 32 | *loaded)).bytes(16);
        start.rsp = stack.rewrite(tid, vdso, &random)?;
        registers::set(tid, &start)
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

    /// Replaces the kernel's vDSO, which is at the address `kernels`. Returns the vDSO address that the program must
    /// use.
    fn replace_vdso(&self, program: &Injector, mappings: &[Mapping], kernels: u64) -> Result<u64> {
        let (rights, flags) = ((PROT_READ | PROT_EXEC) as u64, (MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED) as u64);
        let cover = |start| program.call(SYS_mmap, [start, vdso::REGION, rights, flags, u64::MAX, 0]).ok();
        let region = vdso::place(mappings).and_then(cover);
        self.channel.vdso_remained.fetch_or(region.is_none(), SeqCst);
        // `/proc/self/auxv` still gives the kernel's address, so the image must be there as well.
        let image = vdso::image();
        for address in [kernels].into_iter().chain(region).filter(|address| *address != 0) {
            write_text_pages(program.tid, address, &image)?;
        }
        Ok(region.unwrap_or(kernels))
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
        registers::set(self.tid, &r)?;
        run_to_breakpoint(self.tid)?;
        match registers::get(self.tid)?.rax as i64 {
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
            return Err(Error::other(format!("the program stopped unexpectedly with wait status {status:x}")));
        }
    }
}
