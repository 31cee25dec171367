//! The x86-64 architecture.
pub mod abi;
pub mod breakpoints;
pub mod clock_code;
pub mod cpu;
mod decoder;
pub mod instructions;
mod registers;
mod shortcuts;
pub mod sites;
mod traps;
pub mod vdso;

pub use shortcuts::KnownPrograms;
pub use traps::with_traps;
