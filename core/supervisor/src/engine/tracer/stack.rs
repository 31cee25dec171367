//! The vectors at the top of a new program's stack: its arguments, its environment and the auxiliary vector.
//!
//! The kernel's auxiliary vector describes the host. Newer kernels also add entries to the vector, and the extra
//! entries shift the stack. The tracer therefore replaces the vector with a fixed list of entries.
use crate::engine::arch::{cpu, vdso};
use crate::engine::collections::VecMap;
use crate::engine::kernel::memory;
use libc::*;
use std::io::{Error, Result};

/// The maximum number of words to read from the stack at a time.
const WORDS: usize = 512;
/// The value of all user and group IDs in the auxiliary vector. Any value works, because loaders only check that the
/// real and effective IDs are equal.
const USER: u64 = 1000;

pub struct Stack {
    pointer: u64,
    /// The argument count, followed by the null-terminated arrays of arguments and of environment variables.
    arrays: Vec<u64>,
    auxiliary: VecMap<u64, u64>,
}

impl Stack {
    pub fn read(tid: i32, pointer: u64) -> Result<Stack> {
        let blocks = (0..).map(|i| memory::read(tid, pointer + (8 * WORDS * i) as u64, 8 * WORDS));
        let decode = |block: Vec<u8>| (0..block.len() / 8).map(move |i| memory::u64_at(&block, 8 * i));
        let mut words = blocks.take_while(|block| !block.is_empty()).flat_map(decode);
        let mut next = || words.next().ok_or_else(|| Error::other("cannot read the program's stack"));
        let mut stack = Stack { pointer, arrays: vec![next()?], auxiliary: VecMap::new() };
        let mut ends = 0;
        while ends < 2 {
            let word = next()?;
            ends += usize::from(word == 0);
            stack.arrays.push(word);
        }
        while let kind @ 1.. = next()? {
            stack.auxiliary.insert(kind, next()?);
        }
        Ok(stack)
    }

    /// Returns the value that the kernel gave to an entry of the auxiliary vector, or 0.
    pub fn entry(&self, kind: u64) -> u64 {
        self.auxiliary.get(&kind).copied().unwrap_or(0)
    }

    /// Rewrites the program's stack with a fixed auxiliary vector, and returns the new stack pointer. Programs derive
    /// stack canaries and hash seeds from the 16 bytes in `random`.
    pub fn rewrite(&self, tid: i32, vdso: u64, random: &[u8]) -> Result<u64> {
        let words = self.arrays.iter().copied().chain(fixed_vector(&self.auxiliary, vdso));
        let vectors: Vec<u8> = words.flat_map(u64::to_le_bytes).collect();
        // The random bytes are the lowest of the data above the vectors. Zeros erase the rest of the kernel's vectors.
        let end = self.entry(AT_RANDOM);
        let pointer = end.saturating_sub(vectors.len() as u64) & !15;
        let start = pointer.min(self.pointer);
        let mut bytes = [vec![0; (pointer - start) as usize], vectors].concat();
        bytes.resize((end - start) as usize, 0);
        bytes.extend(random);
        memory::write(tid, start, &bytes)
            .then_some(pointer)
            .ok_or_else(|| Error::other("cannot write the program's stack"))
    }
}

/// Returns the words of the vector that replaces the vector `kernels`.
fn fixed_vector(kernels: &VecMap<u64, u64>, vdso: u64) -> impl Iterator<Item = u64> + use<> {
    let kept = |kind| (kind, kernels.get(&kind).copied().unwrap_or(0));
    let entries = [
        (if vdso == 0 { AT_IGNORE } else { AT_SYSINFO_EHDR }, vdso),
        (AT_MINSIGSTKSZ, cpu::model().signal_stack),
        (AT_HWCAP, cpu::model().capabilities()),
        kept(AT_PAGESZ),
        kept(AT_CLKTCK),
        kept(AT_PHDR),
        kept(AT_PHENT),
        kept(AT_PHNUM),
        kept(AT_BASE),
        kept(AT_FLAGS),
        kept(AT_ENTRY),
        (AT_UID, USER),
        (AT_EUID, USER),
        (AT_GID, USER),
        (AT_EGID, USER),
        (AT_SECURE, 0),
        kept(AT_RANDOM),
        (AT_HWCAP2, 0),
        kept(AT_EXECFN),
        kept(AT_PLATFORM), // the name of the architecture
        (AT_NULL, 0),
    ];
    entries.into_iter().flat_map(<[u64; 2]>::from)
}

/// Returns the contents of `/proc/PID/auxv`, or `None` if the kernel's file is valid on this architecture.
pub fn auxv_file(pid: i32) -> Option<Vec<u8>> {
    let vdso = vdso::OWN_ADDRESS?;
    let file = std::fs::read(format!("/proc/{pid}/auxv")).ok()?;
    let kernels =
        file.as_chunks::<16>().0.iter().map(|entry| (memory::u64_at(entry, 0), memory::u64_at(entry, 8))).collect();
    Some(fixed_vector(&kernels, vdso).flat_map(u64::to_le_bytes).collect())
}
