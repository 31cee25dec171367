//! The search for `CPUID` instructions, for hosts that cannot make these instructions fault.
//!
//! The first byte of each instruction becomes `HLT`, which faults in user mode.
//!
//! The two bytes that encode `CPUID` also occur inside other instructions, and in data tables within the code. Patching
//! such bytes would corrupt the program. Missing a real `CPUID` does less harm: the program merely sees the real CPU.
//! The search therefore skips doubtful matches.
use super::decoder::{LENGTH_MAX, length};
use crate::engine::kernel::memory;
use crate::engine::tracer::mappings::Mapping;

pub const CPUID: [u8; 2] = [0x0f, 0xa2];
pub const PATCHED: [u8; 2] = [0xf4, 0xa2];
/// The number of bytes to check before a possible `CPUID` instruction. The instruction is accepted only if these bytes
/// decode as valid instructions. Data almost never passes this test.
const WINDOW: usize = 128;
/// A shorter `WINDOW`. It applies if the code loads a constant leaf number just before the possible `CPUID`
/// instruction. Such a load is strong evidence that the instruction is real, so fewer bytes need to be checked.
const SHORT_WINDOW: usize = 24;
/// The number of bytes that are searched at a time.
const CHUNK: usize = 1 << 18;

/// Returns the replacement for an instruction, if it needs one.
pub fn patched(instruction: [u8; 2]) -> Option<[u8; 2]> {
    (instruction == CPUID).then_some(PATCHED)
}

/// Returns the offsets of the instructions to patch in a mapping.
pub fn search(tid: i32, code: &Mapping) -> Vec<u64> {
    let size = (code.end - code.start) as usize;
    let mut sites = vec![];
    for start in (0..size).step_by(CHUNK) {
        let from = start.saturating_sub(WINDOW);
        let bytes = memory::read(tid, code.start + from as u64, size.min(start + CHUNK + 1) - from);
        sites.extend(find(&bytes).map(|at| from + at).filter(|at| *at >= start).map(|at| at as u64));
    }
    sites
}

/// Returns the offsets of the `CPUID` instructions in `code`.
fn find(code: &[u8]) -> impl Iterator<Item = usize> + '_ {
    let next = |from: usize| {
        let rest = code.get(from..)?;
        // SAFETY: the pointer and the length describe `rest`.
        let found = unsafe { libc::memchr(rest.as_ptr().cast(), CPUID[1].into(), rest.len()) };
        (!found.is_null()).then(|| found as usize - code.as_ptr() as usize)
    };
    let last_bytes = std::iter::successors(next(1), move |at| next(at + 1));
    last_bytes.map(|at| at - 1).filter(|at| code[*at] == CPUID[0] && is_instruction(code, *at))
}

fn is_instruction(code: &[u8], site: usize) -> bool {
    let follows = |window, count, test: fn(&[u8]) -> bool| {
        preceding(code, site, window).is_some_and(|before| before.into_iter().rev().take(count).any(test))
    };
    (site >= WINDOW && follows(WINDOW, 12, prepares_eax))
        || (follows(SHORT_WINDOW, 3, loads_leaf) && !is_inside(code, site))
}

/// Tries to decode the `window` bytes before `site`, starting from several offsets.
///
/// One of the offsets is the true start of an instruction. An attempt that starts at a wrong offset soon reaches a true
/// start too. Each successful attempt yields its instructions and a flag. The flag is true if the last instruction ends
/// exactly at `site`.
fn attempts(code: &[u8], site: usize, window: usize) -> impl Iterator<Item = (Vec<&[u8]>, bool)> {
    let first = site.saturating_sub(window);
    (first..site.min(first + LENGTH_MAX)).filter_map(move |mut at| {
        let mut instructions = vec![];
        while at < site {
            // An instruction that is cut off by the end of `code` extends past the site.
            let padded = [&code[at..code.len().min(at + LENGTH_MAX)], &[0x90; LENGTH_MAX]].concat();
            let end = at + length(&padded)?;
            instructions.push(&code[at..end.min(site)]);
            at = end;
        }
        Some((instructions, at == site))
    })
}

/// Decodes the instructions before `site`. The bytes may have several valid decodings. Returns `None` if there is no
/// valid decoding, or if any of them does not end exactly at `site`.
fn preceding(code: &[u8], site: usize, window: usize) -> Option<Vec<&[u8]>> {
    let valid: Vec<_> = attempts(code, site, window).collect();
    valid.iter().all(|(_, is_aligned)| *is_aligned).then(|| valid.into_iter().next()).flatten().map(|(found, _)| found)
}

fn is_inside(code: &[u8], site: usize) -> bool {
    attempts(code, site, WINDOW).any(|(_, is_aligned)| !is_aligned)
}

/// Returns whether an instruction sets or tests EAX.
///
/// A test counts because it can replace a load. After a test, the compiler may know that EAX already holds the `CPUID`
/// leaf number.
fn prepares_eax(instruction: &[u8]) -> bool {
    match instruction[usize::from(instruction[0] & 0xf0 == 0x40)..] {
        [0xb8 | 0x58, ..] => true,                                            // MOV of a constant, POP
        [0x31 | 0x85 | 0x89 | 0xc7, operands, ..] => operands & 0xc7 == 0xc0, // XOR, TEST, MOV
        [0x33 | 0x8b | 0x8d, operands, ..] => operands & 0x38 == 0,           // XOR, MOV, LEA
        _ => false,
    }
}

fn loads_leaf(instruction: &[u8]) -> bool {
    matches!(instruction, [0xb8, 0..=0x3f, 0, 0, 0 | 0x40 | 0x80 | 0xc0] | [0x31, 0xc0])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::random::Random;

    fn sites(parts: &[&[u8]]) -> Vec<usize> {
        find(&parts.concat()).collect()
    }

    #[test]
    fn instructions_are_found_after_code_and_after_data() {
        let of_go = b"\x8b\x44\x24\x08\x8b\x4c\x24\x0c\x0f\xa2\x89\x44\x24\x10";
        assert_eq!(sites(&[&[0xcc; 200], of_go]), [208]);
        assert_eq!(sites(&[&[0; 200], &[0x90; 16], b"\xb8\x01\0\0\0\x0f\xa2\xc3"]), [221]);
        let of_random_device = b"\xe8\x21\x66\xfc\xff\x85\xc0\x75\x7d\x0f\xa2";
        assert_eq!(sites(&[&[0x90; 200], of_random_device]), [209]);
    }

    #[test]
    fn parts_of_other_instructions_are_not() {
        for other in [&b"\xe8\x0f\xa2\0\0"[..], b"\x48\x8d\x05\x0f\xa2\0\0", b"\x83\xe0\x0f\xa2", b"\xb9\x01\x0f\xa2\0"]
        {
            assert!(sites(&[&[0x90; 200], b"\x31\xc0", other]).is_empty(), "{other:x?}");
        }
    }

    #[test]
    fn tables_are_not() {
        let mut random = Random::stream(1, 1);
        for mask in [u32::MAX, 0xffff, 0xff_ffff] {
            for _ in 0..1000 {
                let table: Vec<u8> = (0..40).flat_map(|_| (random.next() as u32 & mask).to_le_bytes()).collect();
                assert!(sites(&[&table, &CPUID]).is_empty(), "{table:x?}");
            }
        }
    }
}
