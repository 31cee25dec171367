//! The search for `MRS` instructions that read a system register of the CPU model.
//!
//! Each becomes a `UDF` instruction, whose operand names the system register and the destination. Linkers for arm64 put
//! constant data into the executable segment, so only the sections that hold code are searched. A file without section
//! headers is not patched.
use super::cpu::{SYSTEM_REGISTERS, SystemRegister};
use crate::engine::kernel::memory::{self, u32_at, u64_at};
use crate::engine::tracer::mappings::Mapping;
use std::fs::File;
use std::ops::Range;
use std::os::unix::fs::FileExt;

/// The bits of an instruction that name its destination.
const DESTINATION: u32 = 31;
/// The top ten bits of every `MRS`.
const MRS: u32 = 0x354;
/// The first `UDF` instruction that is used for patches. Compilers and runtimes use other operands.
const FIRST_PATCH: u32 = 0x5b00;

const ELF_64_BIT: &[u8] = b"\x7fELF\x02";
/// The size of the file header, and of each section header.
const HEADER: usize = 64;
const SHF_EXECINSTR: u64 = 4;

fn index_of_read(instruction: u32) -> Option<usize> {
    SYSTEM_REGISTERS.iter().position(|(read, _)| *read == instruction & !DESTINATION)
}

/// Returns the replacement for an instruction, if it needs one.
pub fn patched(instruction: [u8; 4]) -> Option<[u8; 4]> {
    let instruction = u32::from_le_bytes(instruction);
    let patch = FIRST_PATCH + ((index_of_read(instruction)? as u32) << 5);
    Some((patch | instruction & DESTINATION).to_le_bytes())
}

/// Returns the system register that an original or a patched instruction reads.
pub fn register_read_by(instruction: u32) -> Option<SystemRegister> {
    let index = index_of_read(instruction).unwrap_or(instruction.wrapping_sub(FIRST_PATCH) as usize >> 5);
    SYSTEM_REGISTERS.get(index).map(|(_, register)| *register)
}

/// Returns the offsets of the instructions to patch in a mapping.
pub fn search(tid: i32, code: &Mapping) -> Vec<u64> {
    let mut sites = vec![];
    for section in code_sections(&format!("/proc/{tid}/root{}", code.name)).unwrap_or_default() {
        let end = section.end.saturating_sub(code.offset).min(code.end - code.start);
        for start in (section.start.saturating_sub(code.offset)..end).step_by(memory::TRANSFER_MAX) {
            let bytes = memory::read(tid, code.start + start, (end - start) as usize);
            for (i, &word) in bytes.as_chunks().0.iter().enumerate() {
                let instruction = u32::from_le_bytes(word);
                if instruction >> 22 == MRS && index_of_read(instruction).is_some() {
                    sites.push(start + 4 * i as u64);
                }
            }
        }
    }
    sites
}

/// Returns the ranges of an ELF file that hold code. See elf(5) for the structures.
fn code_sections(path: &str) -> Option<Vec<Range<u64>>> {
    let file = File::open(path).ok()?;
    let read = |at: u64, length: usize| {
        let mut bytes = vec![0; length];
        file.read_exact_at(&mut bytes, at).ok().map(|()| bytes)
    };
    let header = read(0, HEADER).filter(|header| header.starts_with(ELF_64_BIT))?;
    let (table_at, count) = (u64_at(&header, 40), u32_at(&header, 60) as u16);
    let range_of_code = |section: &[u8; HEADER]| {
        let (flags, offset, size) = (u64_at(section, 8), u64_at(section, 24), u64_at(section, 32));
        (flags & SHF_EXECINSTR != 0).then(|| offset..offset.saturating_add(size))
    };
    Some(
        read(table_at, HEADER * usize::from(count))?.as_chunks::<HEADER>().0.iter().filter_map(range_of_code).collect(),
    )
}
