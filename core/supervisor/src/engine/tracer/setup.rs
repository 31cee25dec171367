//! Preparation of a program between `execve` and the program's first instruction. The tracer maps the virtual clock,
//! replaces the vDSO and the auxiliary vector, and traps the instructions that would reveal details of the host.
use super::injector::Injector;
use super::stack::Stack;
use super::{Tracer, mappings};
use crate::engine::arch::{GeneralRegisters, abi::*, cpu, instructions, vdso};
use crate::engine::clock::{PAGE, code::ADDRESS};
use crate::engine::random::Random;
use std::io::Result;
use std::sync::atomic::Ordering::SeqCst;

/// The private system call with which a new program obtains a descriptor for the clock's memory. An inherited
/// descriptor would not work, because some programs close all inherited descriptors.
pub const GET_CLOCK: i64 = PRIVATE_CALLS[2];

impl Tracer {
    pub(super) fn set_up(&mut self, tid: i32) -> Result<()> {
        let program = Injector::begin(tid)?;
        let (mappings, stack) = (mappings::of(tid)?, Stack::read(tid, program.start.stack_pointer())?);
        self.map_clock(&program)?;
        instructions::set_traps(&program)?;
        let vdso = vdso::replace(&program, &mappings, stack.entry(AT_SYSINFO_EHDR))?;
        self.channel.vdso_remained.fetch_or(vdso.has_remains, SeqCst);
        program.end(stack.rewrite(tid, vdso.address, &self.random_bytes())?)?;
        if cpu::model().needs_patches() {
            self.sites.patch(tid, &mappings)?;
        }
        if self.channel.loading_hint_page.load(SeqCst) > 0 {
            self.programs.patch(tid)?;
        }
        Ok(())
    }

    /// Returns the random bytes for the auxiliary vector of the next program.
    fn random_bytes(&mut self) -> Vec<u8> {
        let node = self.channel.loading_node.load(SeqCst);
        let loaded = self.loaded.entry(node).or_default();
        *loaded += 1;
        Random::stream(self.seed, !((node as u64) << 32 | *loaded)).bytes(16)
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
        program.call(SYS_close, [clock, 0, 0, 0, 0, 0]).map(drop)
    }
}
