//! Execution of system calls in a program that has yet to run its first instruction.
use super::registers;
use crate::engine::arch::GeneralRegisters;
use crate::engine::arch::instructions::{BREAKPOINT, SYSTEM_CALL};
use crate::engine::kernel::memory::{self, write_text_pages};
use libc::*;
use std::io::{Error, Result};

/// A stopped program whose entry point temporarily holds a system call and a breakpoint.
pub struct Injector {
    pub tid: i32,
    /// The registers with which the program starts.
    pub start: user_regs_struct,
    original_code: Vec<u8>,
}

impl Injector {
    /// Takes over a thread that has stopped in `execve`.
    pub fn begin(tid: i32) -> Result<Injector> {
        let entry = registers::get(tid)?.instruction_pointer();
        let code = [&SYSTEM_CALL[..], &BREAKPOINT].concat();
        let original_code = memory::read(tid, entry, code.len());
        // At this stop, the result of `execve` has yet to overwrite a register. Run to a breakpoint first.
        write_text_pages(tid, entry, &BREAKPOINT)?;
        run_to_breakpoint(tid)?;
        write_text_pages(tid, entry, &code)?;
        let mut start = registers::get(tid)?;
        start.jump(entry);
        Ok(Injector { tid, start, original_code })
    }

    /// Restores the program's code, and prepares it to start with the given stack.
    pub fn end(mut self, stack_pointer: u64) -> Result<()> {
        write_text_pages(self.tid, self.start.instruction_pointer(), &self.original_code)?;
        self.start.set_stack_pointer(stack_pointer);
        registers::set(self.tid, &self.start)
    }

    pub fn call(&self, number: i64, arguments: [u64; 6]) -> Result<u64> {
        let mut before = self.start;
        before.set_call(number, &arguments);
        registers::set(self.tid, &before)?;
        run_to_breakpoint(self.tid)?;
        match registers::get(self.tid)?.call_result() {
            error @ -4095..0 => Err(Error::from_raw_os_error(-error as i32)),
            value => Ok(value as u64),
        }
    }

    /// Maps empty executable pages over whatever is at `address`, and returns that address.
    pub fn map_code(&self, address: u64, size: u64) -> Result<u64> {
        let (rights, flags) = (PROT_READ | PROT_EXEC, MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED);
        self.call(SYS_mmap, [address, size, rights as u64, flags as u64, u64::MAX, 0])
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
