//! Threads do not stall at atomic instructions on arm64, where a single step makes an exclusive store fail.
use crate::engine::arch::Instruction;

pub const ARE_SUPPORTED: bool = false;

pub fn set(_tid: i32, _address: Option<u64>) {}

pub fn classify(_code: &[u8]) -> Instruction {
    Instruction::Unsteppable
}
