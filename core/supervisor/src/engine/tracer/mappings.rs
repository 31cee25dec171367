//! The memory mappings of a traced process.
use std::fs::{self, File};
use std::io::Result;

#[derive(Debug, Clone, PartialEq)]
pub struct Mapping {
    pub start: u64,
    pub end: u64,
    pub is_readable: bool,
    pub is_writable: bool,
    pub is_executable: bool,
    pub is_shared: bool,
    pub offset: u64,
    pub device: String,
    /// The inode of the mapped file, or 0 for private anonymous memory.
    pub inode: u64,
    /// The path of the file as the process sees it, a label such as `[vdso]`, or an empty string.
    pub name: String,
}

impl Mapping {
    /// Returns whether this is the kernel's vDSO or its data.
    pub fn belongs_to_vdso(&self) -> bool {
        self.name == "[vdso]" || self.name.starts_with("[vvar")
    }
}

pub fn of(tid: i32) -> Result<Vec<Mapping>> {
    Ok(String::from_utf8_lossy(&fs::read(format!("/proc/{tid}/maps"))?).lines().filter_map(parse).collect())
}

/// Opens the memory of a process. Reads and writes through the file ignore page protection.
pub fn open_memory(tid: i32) -> Result<File> {
    File::options().read(true).write(true).open(format!("/proc/{tid}/mem"))
}

fn parse(line: &str) -> Option<Mapping> {
    let hex = |word| u64::from_str_radix(word, 16).ok();
    let mut words = line.splitn(6, ' ');
    let ((start, end), rights) = (words.next()?.split_once('-')?, words.next()?);
    Some(Mapping {
        start: hex(start)?,
        end: hex(end)?,
        is_readable: rights.contains('r'),
        is_writable: rights.contains('w'),
        is_executable: rights.contains('x'),
        is_shared: rights.contains('s'),
        offset: hex(words.next()?)?,
        device: words.next()?.into(),
        inode: words.next()?.parse().ok()?,
        name: words.next().unwrap_or("").trim_start().into(),
    })
}
