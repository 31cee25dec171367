//! The vDSO on x86-64. A region of a fixed size covers the kernel's pages.
use crate::engine::clock::PAGE;
use crate::engine::kernel::memory::write_text_pages;
use crate::engine::tracer::injector::Injector;
use crate::engine::tracer::mappings::Mapping;
use crate::engine::tracer::vdso::{Replacement, image};
use std::io::Result;

pub const PREFIX: &str = "__vdso_";
pub const VERSION: &str = "LINUX_2.6";
pub const VERSION_HASH: u32 = 0x3ae_75f6;
/// The image has no address of its own, so the kernel's copy of the auxiliary vector stays valid.
pub const OWN_ADDRESS: Option<u64> = None;

/// The size of the region. The kernel's pages take at most half of it.
const REGION: u64 = 16 * PAGE as u64;

/// Returns `mov eax, target; jmp rax`, as the width and the value of each field.
pub fn jump_to(target: usize) -> [(usize, usize); 3] {
    [(1, 0xb8), (4, target), (2, 0xe0ff)]
}

/// Replaces the kernel's vDSO, which is at the address `kernels`.
pub fn replace(program: &Injector, mappings: &[Mapping], kernels: u64) -> Result<Replacement> {
    let region = place(mappings).and_then(|start| program.map_code(start, REGION).ok());
    // `/proc/self/auxv` still gives the kernel's address, so the image must be there as well.
    let image = image();
    for address in [kernels].into_iter().chain(region).filter(|address| *address != 0) {
        write_text_pages(program.tid, address, &image)?;
    }
    Ok(Replacement { address: region.unwrap_or(kernels), has_remains: region.is_none() })
}

/// Returns the start of a region that covers the kernel's vDSO and its data, and no other mapping.
fn place(mappings: &[Mapping]) -> Option<u64> {
    let end = mappings.iter().filter(|mapping| mapping.belongs_to_vdso()).map(|mapping| mapping.end).max()?;
    let start = end.checked_sub(REGION)?;
    let fits = |m: &Mapping| if m.belongs_to_vdso() { start <= m.start } else { m.end <= start || end <= m.start };
    mappings.iter().all(fits).then_some(start)
}
