//! A replacement for the kernel's vDSO. The functions of the replacement jump to `clock::code`.
//!
//! Kernel versions differ in the vDSO's symbols, and in the size of the vDSO and its data pages. A different size would
//! shift every later mapping. The tracer therefore maps its own region over these pages. The region's size and contents
//! are fixed.
use super::mappings::Mapping;
use crate::engine::clock::{code, PAGE};

/// The size of the region. The kernel's pages take at most half of it.
pub const REGION: u64 = 16 * PAGE as u64;

const NAME: &str = "linux-vdso.so.1";
const VERSION: &str = "LINUX_2.6";
const VERSION_HASH: u32 = 0x3ae_75f6;
const FUNCTIONS: [&str; 6] = [
    "__vdso_clock_gettime",
    "__vdso_gettimeofday",
    "__vdso_time",
    "__vdso_getcpu",
    "__vdso_getrandom",
    "__vdso_clock_getres",
];

// The offsets of the parts of the image.
const DYNAMIC: usize = 0x100;
const HASH: usize = 0x200;
const SYMBOLS: usize = 0x280;
const SYMBOL_VERSIONS: usize = 0x380;
const VERSIONS: usize = 0x3c0;
const STRINGS: usize = 0x400;
const TEXT: usize = 0x500;
const SIZE: usize = 0x600;

/// Returns the start of a region that covers the kernel's vDSO and its data, and no other mapping.
pub fn place(mappings: &[Mapping]) -> Option<u64> {
    let is_kernels = |mapping: &Mapping| mapping.name == "[vdso]" || mapping.name.starts_with("[vvar");
    let end = mappings.iter().filter(|mapping| is_kernels(mapping)).map(|mapping| mapping.end).max()?;
    let start = end.checked_sub(REGION)?;
    let fits = |m: &Mapping| if is_kernels(m) { start <= m.start } else { m.end <= start || end <= m.start };
    mappings.iter().all(fits).then_some(start)
}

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
    let (name, version, count) = (string(NAME), string(VERSION), FUNCTIONS.len());

    // The header of a 64-bit shared object, and the program headers for the whole image and for the dynamic section.
    put(0, &[(8, 0x0001_0102_464c_457f), (8, 0), (2, 3), (2, 62), (4, 1), (8, 0), (8, 64), (8, 0), (4, 0)]);
    put(52, &[(2, 64), (2, 56), (2, 2), (2, 64)]);
    put(64, &[(4, 1), (4, 5), (8, 0), (8, 0), (8, 0), (8, SIZE), (8, SIZE), (8, PAGE)]);
    put(
        120,
        &[(4, 2), (4, 4), (8, DYNAMIC), (8, DYNAMIC), (8, DYNAMIC), (8, HASH - DYNAMIC), (8, HASH - DYNAMIC), (8, 8)],
    );
    // A hash table with one bucket, whose chain leads from the last symbol to the first.
    put(HASH, &[(4, 1), (4, count + 1), (4, count)]);
    for (i, function) in (1..).zip(FUNCTIONS) {
        let (address, target) = (TEXT + 16 * i, code::entry(function).unwrap_or(0) as usize);
        put(HASH + 12 + 4 * i, &[(4, i - 1)]);
        put(SYMBOLS + 24 * i, &[(4, string(function)), (1, 0x12), (1, 0), (2, 1), (8, address), (8, 7)]);
        put(SYMBOL_VERSIONS + 2 * i, &[(2, 2)]);
        put(address, &[(1, 0xb8), (4, target), (2, 0xe0ff)]); // mov eax, target; jmp rax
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
