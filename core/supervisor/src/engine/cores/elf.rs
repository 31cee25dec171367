//! The ELF format of core files, as Linux writes them. See core(5) and elf(5).
use crate::engine::arch::abi::ELF_MACHINE;
use crate::engine::kernel::memory::u64_at;
use crate::engine::tracer::auxv_file;
use crate::engine::tracer::mappings::{self, Mapping};
use crate::engine::tracer::registers::Registers;
use std::fs::{self, File};
use std::io::Result;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;

const PAGE: u64 = 4096;
/// The size of the largest mapping to save in a core file. Larger mappings usually just reserve address space.
const MAPPING_MAX: u64 = 64 << 30;

const NT_PRSTATUS: u32 = 1;
const NT_FPREGSET: u32 = 2;
const NT_PRPSINFO: u32 = 3;
const NT_AUXV: u32 = 6;
const NT_FILE: u32 = 0x4649_4c45;

// Flags in `/proc/TID/pagemap`.
const PRESENT_OR_SWAPPED: u64 = 3 << 62;
const OF_FILE: u64 = 1 << 61;

/// Writes a core file for the process that contains thread `tid`. `pid` and `threads` must hold the IDs that the
/// process sees. Pages of zeros become holes in the file.
pub fn write(path: &Path, tid: i32, pid: i32, threads: &[(i32, Registers)]) -> Result<()> {
    let mut mappings = mappings::of(tid)?;
    mappings.retain(|mapping| mapping.name != "[vsyscall]");
    let (memory, pagemap) = (mappings::open_memory(tid)?, File::open(format!("/proc/{tid}/pagemap"))?);
    let file = File::options().write(true).create_new(true).mode(0o600).open(path)?;
    let notes = notes(tid, pid, threads, &mappings)?;

    let count = mappings.len() as u64 + 1;
    let notes_at = 64 + 56 * count;
    let machine = ELF_MACHINE.into();
    let mut headers =
        fields(&[(8, 0x0001_0102_464c_457f), (8, 0), (2, 4), (2, machine), (4, 1), (8, 0), (8, 64), (8, 0)]);
    headers.extend(fields(&[(4, 0), (2, 64), (2, 56), (2, count), (6, 0)]));
    headers.extend(fields(&[(4, 4), (4, 0), (8, notes_at), (8, 0), (8, 0), (8, notes.len() as u64), (8, 0), (8, 4)]));
    let mut at = (notes_at + notes.len() as u64).next_multiple_of(PAGE);
    for mapping in &mappings {
        let (size, pages) = saved_pages(mapping, &pagemap)?;
        let mut page = [0; PAGE as usize];
        for offset in pages.into_iter().map(|number| number * PAGE) {
            // A page past the end of its file cannot be read.
            if memory.read_exact_at(&mut page, mapping.start + offset).is_ok() && page != [0; PAGE as usize] {
                file.write_all_at(&page, at + offset)?;
            }
        }
        let rights = [mapping.is_readable, mapping.is_writable, mapping.is_executable];
        let rights = rights.into_iter().fold(0, |bits, right| bits << 1 | u64::from(right));
        headers.extend(fields(&[(4, 1), (4, rights), (8, at), (8, mapping.start), (8, 0), (8, size)]));
        headers.extend(fields(&[(8, mapping.end - mapping.start), (8, PAGE)]));
        at += size;
    }
    file.write_all_at(&[headers, notes].concat(), 0)?;
    file.set_len(at)
}

/// Selects which part of a mapping is saved in the core file. A debugger reads the rest from the mapped file.
///
/// Returns the size of the saved part in bytes, and the numbers of the pages that may hold data.
fn saved_pages(mapping: &Mapping, pagemap: &File) -> Result<(u64, Vec<u64>)> {
    let size = mapping.end - mapping.start;
    if !mapping.is_readable || size > MAPPING_MAX || (mapping.is_shared && has_file(mapping)) {
        return Ok((0, vec![]));
    }
    let mut entries = vec![0; (size / PAGE * 8) as usize];
    pagemap.read_exact_at(&mut entries, mapping.start / PAGE * 8)?;
    let flags = |page: &u64| u64_at(&entries, 8 * *page as usize);
    let is_private = |page: &u64| flags(page) & PRESENT_OR_SWAPPED != 0 && flags(page) & OF_FILE == 0;
    let mut pages = 0..size / PAGE;
    Ok(if mapping.inode == 0 && !mapping.is_shared {
        (size, pages.filter(is_private).collect())
    } else if !has_file(mapping) || (!mapping.is_executable && pages.clone().any(|page| is_private(&page))) {
        (size, pages.collect())
    } else if mapping.offset == 0 {
        (PAGE, pages.next().into_iter().collect()) // the ELF header and the build ID
    } else {
        (0, vec![])
    })
}

fn has_file(mapping: &Mapping) -> bool {
    mapping.name.starts_with('/') && !mapping.name.ends_with(" (deleted)") && !mapping.name.starts_with("/dev/")
}

fn notes(tid: i32, pid: i32, threads: &[(i32, Registers)], mappings: &[Mapping]) -> Result<Vec<u8>> {
    let mut notes = vec![];
    let mut add = |kind: u32, mut body: Vec<u8>| {
        notes.extend(fields(&[(4, 5), (4, body.len() as u64), (4, kind.into())]));
        body.resize(body.len().next_multiple_of(4), 0);
        notes.extend([b"CORE\0\0\0\0", &body[..]].concat());
    };
    let text = |name: &str, size: usize| -> Result<Vec<u8>> {
        let text = fs::read(format!("/proc/{tid}/{name}"))?.into_iter().take(size - 1);
        let mut text = text.map(|byte| byte.max(b' ')).collect::<Vec<_>>().trim_ascii_end().to_vec();
        text.resize(size, 0);
        Ok(text)
    };
    let ids = |id: i32| fields(&[(4, id as u64), (4, 0), (8, 0)]);
    add(NT_PRPSINFO, [vec![0; 24], ids(pid), text("comm", 16)?, text("cmdline", 80)?].concat());
    add(NT_AUXV, auxiliary_vector(tid, mappings)?);
    let files: Vec<&Mapping> = mappings.iter().filter(|mapping| has_file(mapping)).collect();
    let ranges = files.iter().flat_map(|file| fields(&[(8, file.start), (8, file.end), (8, file.offset / PAGE)]));
    let names = files.iter().flat_map(|file| file.name.bytes().chain([0]));
    add(NT_FILE, fields(&[(8, files.len() as u64), (8, PAGE)]).into_iter().chain(ranges).chain(names).collect());
    for (id, registers) in threads {
        let (general, floating_point) = registers.bytes();
        add(NT_PRSTATUS, [&[0; 32][..], &ids(*id), &[0; 64], general, &fields(&[(8, 1)])].concat());
        add(NT_FPREGSET, floating_point.to_vec());
    }
    Ok(notes)
}

/// Returns the auxiliary vector, with the address of the vDSO that the program uses.
fn auxiliary_vector(tid: i32, mappings: &[Mapping]) -> Result<Vec<u8>> {
    if let Some(vector) = auxv_file(tid) {
        return Ok(vector);
    }
    let mut vector = fs::read(format!("/proc/{tid}/auxv"))?;
    for entry in vector.as_chunks_mut::<16>().0.iter_mut().filter(|entry| u64_at(*entry, 0) == libc::AT_SYSINFO_EHDR) {
        let address = u64_at(entry, 8);
        let region = mappings.iter().find(|mapping| (mapping.start..mapping.end).contains(&address));
        entry[8..].copy_from_slice(&region.map_or(address, |region| region.start).to_le_bytes());
    }
    Ok(vector)
}

/// Encodes consecutive fields, each given as its width in bytes and its value.
fn fields(fields: &[(usize, u64)]) -> Vec<u8> {
    fields.iter().flat_map(|(width, value)| value.to_le_bytes().into_iter().take(*width)).collect()
}
