//! Patching of Go programs so that they skip reads and polls that would find no data or events.
//!
//! Most of Go's polls find no events or data, and each poll costs two context switches. A Go program has only a few
//! `syscall` instructions. The tracer redirects those instructions to a stub that consults the hint page (see
//! `clock::shortcuts`).
//!
//! Patching happens before the program starts. Patching a running program would be unsafe, because a thread could be
//! about to return into the replaced bytes.
use super::clock_code;
use crate::engine::kernel::memory::write_text_pages;
use std::collections::btree_map::{BTreeMap, Entry};
use std::fs::{self, File};
use std::io::{Read, Result};
use std::os::unix::fs::{FileExt, MetadataExt};

/// Go's machine code for a system call, followed by an instruction that compares the result. `RETURNS` is the variant
/// that returns the result directly.
const COMPARES: [u8; 8] = [0x0f, 0x05, 0x48, 0x3d, 0x01, 0xf0, 0xff, 0xff];
const RETURNS: [u8; 7] = [0x0f, 0x05, 0x89, 0x44, 0x24, 0x20, 0xc3];
/// The number of bytes at the start of an executable that are searched for the Go linker's ELF note.
const HEAD: usize = 8192;
const GO_NOTE: &[u8] = b"\x04\0\0\0Go\0\0";

/// The `syscall` instructions to patch. Each entry holds a file offset and a flag. The flag is `true` if the code
/// matches `COMPARES`, and `false` if the code matches `RETURNS`.
type Places = Vec<(u64, bool)>;

#[derive(Default)]
pub struct KnownPrograms(BTreeMap<(u64, u64, i64), Places>);

impl KnownPrograms {
    /// Patches the program that thread `tid` has just loaded. Returns `false` if there was nothing to patch.
    pub fn patch(&mut self, tid: i32) -> Result<bool> {
        let path = format!("/proc/{tid}/exe");
        let data = fs::metadata(&path)?;
        let program = (data.dev(), data.ino(), data.mtime());
        let maps = fs::read_to_string(format!("/proc/{tid}/maps"))?;
        let inode = data.ino().to_string();
        let text = maps.lines().map(|line| line.split_whitespace().collect::<Vec<_>>());
        let Some((start, end, offset)) = text.into_iter().find_map(|words| {
            let is_text = words.get(1)?.contains('x') && *words.get(4)? == inode;
            let (start, end) = words[0].split_once('-').filter(|_| is_text)?;
            let hex = |word| u64::from_str_radix(word, 16).ok();
            Some((hex(start)?, hex(end)?, hex(words[2])?))
        }) else {
            return Ok(false);
        };
        let places = match self.0.entry(program) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => new.insert(find_places(&File::open(&path)?, offset, end - start)?),
        };
        for (place, compares) in places.iter() {
            // Emit `call [pointer]`, padded with a NOP if necessary.
            let mut call = vec![0xff, 0x14, 0x25];
            call.extend((clock_code::shortcut(*compares) as u32).to_le_bytes());
            call.extend(compares.then_some(0x90));
            write_text_pages(tid, start + place - offset, &call)?;
        }
        Ok(!places.is_empty())
    }
}

fn find_places(file: &File, offset: u64, length: u64) -> Result<Places> {
    let mut head = vec![];
    file.take(HEAD as u64).read_to_end(&mut head)?;
    if !head.windows(GO_NOTE.len()).any(|window| window == GO_NOTE) {
        return Ok(vec![]);
    }
    let mut text = vec![0; length as usize];
    let length = file.read_at(&mut text, offset)?;
    text.truncate(length);
    let is_call = |at: &usize| text[*at..].starts_with(&COMPARES) || text[*at..].starts_with(&RETURNS);
    let places = (0..text.len()).filter(|at| text[*at] == COMPARES[0]).filter(is_call);
    Ok(places.map(|at| (offset + at as u64, text[at + 2] == COMPARES[2])).collect())
}
