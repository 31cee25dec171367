//! A replacement for the kernel's vDSO. The functions of the replacement jump to `clock::code`.
//!
//! Kernel versions differ in the vDSO's symbols, and in the size of the vDSO and its data pages. A different size would
//! shift every later mapping. The tracer therefore replaces these pages (see `arch::vdso`) with an image whose size and
//! contents are fixed.
use crate::engine::arch::abi::ELF_MACHINE;
use crate::engine::arch::vdso::{PREFIX, VERSION, VERSION_HASH, jump_to};
use crate::engine::clock::{PAGE, code};

const NAME: &str = "linux-vdso.so.1";

/// The result of replacing the vDSO in a program.
pub struct Replacement {
    /// The address of the image, or 0 if the program has no vDSO.
    pub address: u64,
    /// Whether the kernel's pages are still in their place, because they are sealed.
    pub has_remains: bool,
}

// The offsets of the parts of the image.
const DYNAMIC: usize = 0x100;
const HASH: usize = 0x200;
const SYMBOLS: usize = 0x280;
const SYMBOL_VERSIONS: usize = 0x380;
const VERSIONS: usize = 0x3c0;
const STRINGS: usize = 0x400;
const TEXT: usize = 0x500;
const SIZE: usize = 0x600;

/// Returns a shared object that can be placed at any address. See elf(5) for the structures.
pub fn image() -> Vec<u8> {
    let mut image = vec![0; SIZE];
    // Writes consecutive fields, each given as its width in bytes and its value.
    let mut put = |mut at: usize, fields: &[(usize, usize)]| {
        for (width, value) in fields {
            image[at..at + width].copy_from_slice(&value.to_le_bytes()[..*width]);
            at += width;
        }
    };
    let mut strings = vec![0];
    let mut string = |text: &str| {
        strings.extend(text.bytes().chain([0]));
        strings.len() - text.len() - 1
    };
    let (name, version, count) = (string(NAME), string(VERSION), code::ENTRIES.len());
    let machine = ELF_MACHINE.into();

    // The header of a 64-bit shared object, and the program headers for the whole image and for the dynamic section.
    put(0, &[(8, 0x0001_0102_464c_457f), (8, 0), (2, 3), (2, machine), (4, 1), (8, 0), (8, 64), (8, 0), (4, 0)]);
    put(52, &[(2, 64), (2, 56), (2, 2), (2, 64)]);
    put(64, &[(4, 1), (4, 5), (8, 0), (8, 0), (8, 0), (8, SIZE), (8, SIZE), (8, PAGE)]);
    put(
        120,
        &[(4, 2), (4, 4), (8, DYNAMIC), (8, DYNAMIC), (8, DYNAMIC), (8, HASH - DYNAMIC), (8, HASH - DYNAMIC), (8, 8)],
    );
    // A hash table with one bucket, whose chain leads from the last symbol to the first.
    put(HASH, &[(4, 1), (4, count + 1), (4, count)]);
    for (i, function) in (1..).zip(code::ENTRIES) {
        let (address, jump) = (TEXT + 16 * i, jump_to(code::entry(i - 1) as usize));
        let (symbol, size) = (string(&format!("{PREFIX}{function}")), jump.iter().map(|(width, _)| width).sum());
        put(HASH + 12 + 4 * i, &[(4, i - 1)]);
        put(SYMBOLS + 24 * i, &[(4, symbol), (1, 0x12), (1, 0), (2, 1), (8, address), (8, size)]);
        put(SYMBOL_VERSIONS + 2 * i, &[(2, 2)]);
        put(address, &jump);
    }
    // Two version definitions, each followed by its name: the object itself, and the version of all functions.
    put(VERSIONS, &[(2, 1), (2, 1), (2, 1), (2, 1), (4, 0), (4, 20), (4, 28), (4, name), (4, 0)]);
    put(VERSIONS + 28, &[(2, 1), (2, 0), (2, 2), (2, 1), (4, VERSION_HASH as usize), (4, 20), (4, 0), (4, version)]);
    let dynamic = [
        (14, name),
        (4, HASH),
        (5, STRINGS),
        (6, SYMBOLS),
        (10, strings.len()),
        (11, 24),
        (0x6fff_fff0, SYMBOL_VERSIONS),
        (0x6fff_fffc, VERSIONS),
        (0x6fff_fffd, 2),
    ];
    for (i, (tag, value)) in dynamic.into_iter().enumerate() {
        put(DYNAMIC + 16 * i, &[(8, tag), (8, value)]);
    }
    image[STRINGS..STRINGS + strings.len()].copy_from_slice(&strings);
    image
}
