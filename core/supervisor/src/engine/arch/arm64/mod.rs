//! The arm64 architecture.
pub mod abi;
pub mod breakpoints;
pub mod clock_code;
pub mod cpu;
pub mod instructions;
mod registers;
pub mod sites;
pub mod vdso;

/// The patches that let Go programs skip system calls. There are none for arm64, so programs make every call.
#[derive(Default)]
pub struct KnownPrograms(());

impl KnownPrograms {
    pub fn patch(&mut self, _tid: i32) -> std::io::Result<bool> {
        Ok(false)
    }
}

/// Calls `run`. On arm64, the supervisor does not share the traps of its programs.
pub fn with_traps<T>(run: impl FnOnce() -> T) -> T {
    run()
}
