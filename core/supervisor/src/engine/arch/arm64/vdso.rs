//! The vDSO on arm64. Signal handlers return through the kernel's vDSO, so it is moved aside instead of covered.
use crate::engine::clock::{PAGE, code};
use crate::engine::kernel::memory::write_text_pages;
use crate::engine::tracer::injector::Injector;
use crate::engine::tracer::mappings::Mapping;
use crate::engine::tracer::vdso::{Replacement, image};
use libc::{MREMAP_FIXED, MREMAP_MAYMOVE, SYS_mremap, SYS_munmap};
use std::io::Result;

pub const PREFIX: &str = "__kernel_";
pub const VERSION: &str = "LINUX_2.6.39";
pub const VERSION_HASH: u32 = 0x75f_cb89;
/// The image has an address of its own, so programs must not see the kernel's copy of the auxiliary vector.
pub const OWN_ADDRESS: Option<u64> = Some(IMAGE);

// The image and the kernel's vDSO follow the four pages of the clock.
const IMAGE: u64 = code::ADDRESS + 4 * PAGE as u64;
const ASIDE: u64 = IMAGE + PAGE as u64;

/// Returns `ldr x16, target; br x16`, as the width and the value of each field.
pub fn jump_to(target: usize) -> [(usize, usize); 3] {
    [(4, 0x5800_0050), (4, 0xd61f_0200), (8, target)]
}

/// Replaces the kernel's vDSO, which is at the address `kernels`.
pub fn replace(program: &Injector, mappings: &[Mapping], kernels: u64) -> Result<Replacement> {
    program.map_code(IMAGE, PAGE as u64)?;
    write_text_pages(program.tid, IMAGE, &image())?;
    let mut has_remains = false;
    for mapping in mappings.iter().filter(|mapping| mapping.belongs_to_vdso()) {
        let size = mapping.end - mapping.start;
        let removal = if mapping.start == kernels {
            program.call(SYS_mremap, [kernels, size, size, (MREMAP_MAYMOVE | MREMAP_FIXED) as u64, ASIDE, 0])
        } else {
            program.call(SYS_munmap, [mapping.start, size, 0, 0, 0, 0])
        };
        has_remains |= removal.is_err();
    }
    Ok(Replacement { address: IMAGE, has_remains })
}
