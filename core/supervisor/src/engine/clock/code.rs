//! Machine code that replaces the kernel's vDSO functions in every program.
//!
//! The code is mapped at `ADDRESS`. The time page, the node's page and the process's hint page follow the code. The
//! code may use only these pages, relative jumps and caller-saved registers. Go and glibc call the replacements exactly
//! as they call the real vDSO functions. Hiding the vDSO instead would turn every clock read into a system call.
use crate::engine::arch::abi::*;
pub use crate::engine::arch::clock_code::{ADDRESS, ENTRIES};

/// The private system call that asks the supervisor to suspend the calling thread briefly, as a loaded machine might.
pub const STALL: i64 = PRIVATE_CALLS[3];

// The clocks that the code serves, with one bit for each ID.
pub const WALL_CLOCKS: u32 = 1 << CLOCK_REALTIME | 1 << CLOCK_REALTIME_COARSE | 1 << CLOCK_TAI;
pub const MONOTONIC_CLOCKS: u32 =
    1 << CLOCK_MONOTONIC | 1 << CLOCK_MONOTONIC_RAW | 1 << CLOCK_MONOTONIC_COARSE | 1 << CLOCK_BOOTTIME;

/// Returns the address of the function at `index` in `ENTRIES`.
pub fn entry(index: usize) -> u64 {
    ADDRESS + 16 * index as u64
}

unsafe extern "C" {
    #[link_name = "splitbrain_clock_code"]
    static CODE: u8;
    #[link_name = "splitbrain_clock_code_end"]
    static CODE_END: u8;
}

pub fn bytes() -> &'static [u8] {
    let (start, end) = (&raw const CODE, &raw const CODE_END);
    // SAFETY: both symbols are labels in the same read-only block of `arch::clock_code`, and `start` precedes `end`.
    unsafe { std::slice::from_raw_parts(start, end.offset_from(start) as usize) }
}
