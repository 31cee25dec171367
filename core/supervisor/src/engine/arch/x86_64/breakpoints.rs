//! Hardware breakpoints, and the instructions that matter in a search for atomic ones.
//!
//! A hardware breakpoint belongs to one thread, and leaves the program's code unchanged. The kernel removes it at
//! `execve`, and a new thread does not inherit it.
use crate::engine::arch::Instruction;
use libc::*;

pub const ARE_SUPPORTED: bool = true;

/// The numbers of the debug registers that hold the first breakpoint's address, and that enable breakpoints.
const ADDRESS: usize = 0;
const CONTROL: usize = 7;

/// Makes a stopped thread trap before it executes the instruction at `address`, or removes its breakpoint.
pub fn set(tid: i32, address: Option<u64>) {
    if let Some(address) = address {
        write_debug_register(tid, ADDRESS, address);
    }
    write_debug_register(tid, CONTROL, address.is_some().into());
}

fn write_debug_register(tid: i32, number: usize, value: u64) {
    let offset = std::mem::offset_of!(user, u_debugreg) + number * size_of::<u64>();
    // SAFETY: `PTRACE_POKEUSER` takes no pointers.
    unsafe { ptrace(PTRACE_POKEUSER, tid, offset, value) };
}

/// Classifies the instruction at the beginning of `code`.
pub fn classify(code: &[u8]) -> Instruction {
    // These are the prefixes for `LOCK`, `REP`, operands of 16 bits and REX.
    let count = code.iter().take_while(|byte| matches!(byte, 0xf0 | 0xf2 | 0xf3 | 0x66 | 0x40..=0x4f)).count();
    let (prefixes, is_repeated) = (&code[..count], code[..count].iter().any(|byte| matches!(byte, 0xf2 | 0xf3)));
    match code[count..] {
        _ if prefixes.contains(&0xf0) => Instruction::Atomic,
        // An `XCHG` with memory is atomic without a prefix.
        [0x86 | 0x87, operands, ..] if operands < 0xc0 => Instruction::Atomic,
        [0x0f, 0x05, ..] => Instruction::SystemCall { length: count as u64 + 2 },
        [0xa4..=0xa7 | 0xaa..=0xaf, ..] if is_repeated => Instruction::Repeated { length: count as u64 + 1 },
        // `INT3`, `INT` and `PUSHF` enter the kernel or expose the trap flag.
        [] | [0xcc | 0xcd | 0x9c, ..] => Instruction::Unsteppable,
        _ => Instruction::Other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn instructions_are_classified_in_spite_of_their_prefixes() {
        for (code, expected) in [
            (&[0xf0, 0x48, 0x0f, 0xb1, 0x17][..], Instruction::Atomic), // lock cmpxchg [rdi], rdx
            (&[0x66, 0xf0, 0xff, 0x07], Instruction::Atomic),           // lock inc word [rdi]
            (&[0x41, 0x87, 0x00], Instruction::Atomic),                 // xchg [r8], eax
            (&[0x48, 0x87, 0xd8], Instruction::Other),                  // xchg rax, rbx
            (&[0xf3, 0x48, 0xab], Instruction::Repeated { length: 3 }), // rep stosq
            (&[0xf3, 0x0f, 0x1e, 0xfa], Instruction::Other),            // endbr64
            (&[0x0f, 0x05], Instruction::SystemCall { length: 2 }),
            (&[0x9c], Instruction::Unsteppable),
        ] {
            assert_eq!(classify(code), expected, "{code:x?}");
        }
    }
}
