//! Lists every path of the host whose change could alter a simulation, so that its result can be cached.
//!
//! A node reaches the host's files through links that it has made, and that are gone when the result is reused. Each
//! path is therefore resolved at the time of its call. If a call cannot be described, the report has no list at all.
use super::Engine;
use super::arch::abi::*;
use super::disk::handles::{link_target, link_to, path_of};
use super::inputs::{PATHS_MAX, Use, absolute, input_of};
use super::kernel::memory::{self, u32_at, u64_at};
use super::syscalls::Caller;
use serde_json::Value;
use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

/// The calls that look up a path, and that reach the supervisor only so that it can report its `lookups`.
#[rustfmt::skip]
pub(super) const UNSCHEDULED: [i64; 15] = [
    SYS_chdir, SYS_chroot, SYS_readlink, SYS_readlinkat, SYS_chmod, SYS_fchmodat, SYS_inotify_add_watch,
    SYS_getxattr, SYS_lgetxattr, SYS_listxattr, SYS_llistxattr, SYS_setxattr, SYS_lsetxattr,
    SYS_removexattr, SYS_lremovexattr,
];
/// The number of symbolic links that Linux follows in one path.
const LINKS_MAX: usize = 40;
/// The number of nested interpreters that Linux allows for a script, plus the dynamic loader of the last one.
const INTERPRETERS_MAX: usize = 6;
/// The bytes of a program that hold its `#!` line or its program headers.
const HEAD_BYTES: usize = 4096;

#[derive(Default)]
pub struct Lookups {
    /// The most significant use of each path, by node. Only the last component of a path may be a symbolic link.
    paths: BTreeMap<usize, BTreeMap<OsString, Use>>,
    is_incomplete: bool,
}

/// A path as a call has passed it. A relative `name` begins at the descriptor `directory`.
struct Lookup {
    directory: i32,
    name: Vec<u8>,
    usage: Use,
}

/// All that decides where a path leads.
#[derive(Default)]
struct Resolution {
    /// The links that were followed, and the directories that were left through `..`.
    passed: Vec<PathBuf>,
    /// The file that was reached, or else the first entry that is missing.
    end: PathBuf,
    error: Option<i32>,
}

impl Engine {
    /// Notes what the paths of a system call depend on. A container sees only its image, and copies of the host's
    /// files.
    pub(super) fn note_lookup(&mut self, c: Caller) {
        if !self.config.lookups || c.node == 0 || self.container(c.node).is_some() {
            return;
        }
        // Only in a container does the supervisor know the root of a process.
        self.lookups.is_incomplete |= c.number == SYS_chroot && !self.is_preparation(c);
        for lookup in lookups_of(c) {
            let mut executed = self.note_path(c, &lookup).filter(|_| lookup.usage == Use::Executed);
            for _ in 0..INTERPRETERS_MAX {
                executed = executed.and_then(|program| self.note_interpreter(c, &program));
            }
        }
    }

    /// Notes the file that the kernel opens to execute `program`, and returns its path.
    fn note_interpreter(&mut self, c: Caller, program: &Path) -> Option<PathBuf> {
        let program = self.locate(c, AT_FDCWD, program.as_os_str().as_bytes(), 0).ok()?;
        program.metadata().ok().filter(|data| data.is_file())?;
        let readable = File::open(link_to(&program));
        self.lookups.is_incomplete |= readable.is_err();
        let name = interpreter_of(&readable.ok()?)?;
        self.note_path(c, &Lookup { directory: AT_FDCWD, name, usage: Use::Executed })
    }

    /// Notes one path, and returns where it leads.
    fn note_path(&mut self, c: Caller, Lookup { directory, name, usage }: &Lookup) -> Option<PathBuf> {
        let written = absolute(c.tid, *directory, String::from_utf8_lossy(name).into_owned());
        if written.is_some_and(|path| self.is_configuration_file(c, &path)) {
            return None;
        }
        let start =
            if name.starts_with(b"/") { "/".into() } else { path_of(&self.locate(c, *directory, b"", 0).ok()?) };
        let Resolution { passed, end, error } = self.resolution(c, start, name)?;
        let is_explained = matches!(error, None | Some(ENOENT | ENOTDIR | EACCES | ELOOP));
        self.lookups.is_incomplete |= !is_explained && !is_simulated(&end);
        // An import does not get the time in the header, which is all that differs between two compilations.
        let is_import = *usage == Use::Read && self.imported_source(c, *directory, name).is_some();
        // The cache looks for the source beside the directory in which the bytecode really is.
        let is_beside_source = || self.imported_source(c, AT_FDCWD, end.as_os_str().as_bytes()).is_some();
        let is_astray = is_import && error.is_none() && !is_beside_source();
        self.lookups.is_incomplete |= is_astray;
        let usage = if error.is_some() || is_import { Use::Examined } else { *usage };
        for path in passed {
            self.lookups.add(c.node, path, Use::Examined);
        }
        self.lookups.add(c.node, end.clone(), usage);
        Some(end)
    }

    /// Follows `name` from the directory `start`, as the kernel does. Returns `None` for a pipe or a socket that has no
    /// path.
    fn resolution(&self, c: Caller, start: PathBuf, name: &[u8]) -> Option<Resolution> {
        let mut resolution = Resolution { end: start, ..Resolution::default() };
        let mut remaining = components_in_reverse(name);
        let mut links = 0;
        while let Some(component) = remaining.pop().filter(|_| resolution.end.is_absolute()) {
            if component == ".." {
                resolution.passed.push(resolution.end.clone());
                resolution.end.pop();
                continue;
            }
            resolution.end.push(component);
            // The links in `/proc` mean something else to the supervisor, so only `locate` can follow them.
            let is_in_proc = resolution.end.starts_with("/proc");
            let flags = if is_in_proc { 0 } else { O_NOFOLLOW };
            let file = match self.locate(c, AT_FDCWD, resolution.end.as_os_str().as_bytes(), flags) {
                Ok(file) => file,
                Err(error) => return Some(Resolution { error: Some(error), ..resolution }),
            };
            match link_target(&file) {
                Ok(_) if links == LINKS_MAX => return Some(Resolution { error: Some(ELOOP), ..resolution }),
                Ok(target) => {
                    links += 1;
                    resolution.passed.push(resolution.end.clone());
                    resolution.end.pop();
                    if target.is_absolute() {
                        resolution.end = "/".into();
                    }
                    remaining.extend(components_in_reverse(target.as_os_str().as_bytes()));
                }
                Err(_) if is_in_proc => resolution.end = path_of(&file),
                Err(_) => {}
            }
        }
        resolution.end.is_absolute().then_some(resolution)
    }

    /// Returns the report's field `lookups`, which is null unless it is complete.
    pub(super) fn report_lookups(&self) -> Value {
        let describe = |(path, usage): (&OsString, &Use)| (percent_encoded(path), usage.name());
        let of_node = |(node, paths): (&usize, &BTreeMap<OsString, Use>)| {
            (self.world.nodes[*node].name.clone(), paths.iter().map(describe).collect::<Value>())
        };
        (!self.lookups.is_incomplete).then(|| self.lookups.paths.iter().map(of_node).collect::<Value>()).into()
    }
}

impl Lookups {
    fn add(&mut self, node: usize, path: PathBuf, usage: Use) {
        let paths = self.paths.entry(node).or_default();
        self.is_incomplete |= paths.len() >= PATHS_MAX;
        if !self.is_incomplete && !is_simulated(&path) {
            paths.entry(path.into()).and_modify(|known| *known = usage.max(*known)).or_insert(usage);
        }
    }
}

/// Returns whether the simulator provides a file. A project may lie in `/dev/shm`.
fn is_simulated(path: &Path) -> bool {
    ["/proc", "/sys", "/dev"].iter().any(|directory| path.starts_with(directory)) && !path.starts_with("/dev/shm")
}

/// Returns the paths by which a call can learn about a file. A call that fails tells that a file exists, or that it
/// does not. Whether a directory can be removed or replaced depends on its entries, so these calls read it.
fn lookups_of(c: Caller) -> Vec<Lookup> {
    use Use::{Examined, Executed, Read};
    let [first, second, third, fourth, ..] = c.args;
    #[allow(non_upper_case_globals)]
    let places = match c.number {
        SYS_bind | SYS_connect => return socket_path(c, second, third).into_iter().collect(),
        SYS_open | SYS_creat | SYS_rmdir => vec![(AT_FDCWD, first, Read)],
        SYS_openat | SYS_unlinkat => vec![(first as i32, second, Read)],
        SYS_chdir | SYS_readlink | SYS_statfs | SYS_truncate | SYS_mkdir | SYS_mknod | SYS_unlink | SYS_chmod
        | SYS_chown | SYS_lchown | SYS_utime | SYS_utimes | SYS_getxattr | SYS_lgetxattr | SYS_listxattr
        | SYS_llistxattr | SYS_setxattr | SYS_lsetxattr | SYS_removexattr | SYS_lremovexattr => {
            vec![(AT_FDCWD, first, Examined)]
        }
        SYS_readlinkat | SYS_mkdirat | SYS_mknodat | SYS_fchmodat | SYS_fchownat | SYS_futimesat | SYS_utimensat => {
            vec![(first as i32, second, Examined)]
        }
        SYS_symlink | SYS_inotify_add_watch => vec![(AT_FDCWD, second, Examined)],
        SYS_symlinkat => vec![(second as i32, third, Examined)],
        SYS_link | SYS_rename => vec![(AT_FDCWD, first, Read), (AT_FDCWD, second, Read)],
        SYS_linkat | SYS_renameat | SYS_renameat2 => vec![(first as i32, second, Read), (third as i32, fourth, Read)],
        _ => input_of(c).into_iter().collect(),
    };
    let read = |(directory, address, usage)| Lookup { directory, name: memory::read_string(c.tid, address), usage };
    // An empty name refers to a descriptor. Its file was noted when it was opened, but not its interpreter.
    places.into_iter().map(read).filter(|lookup| !lookup.name.is_empty() || lookup.usage == Executed).collect()
}

/// Returns the path in the address of a Unix socket, if it has one.
fn socket_path(c: Caller, address: u64, length: u64) -> Option<Lookup> {
    let bytes = memory::read(c.tid, address, (length as usize).min(size_of::<sockaddr_un>()));
    let path = bytes.strip_prefix(&(AF_UNIX as u16).to_ne_bytes())?;
    let name = path.split(|byte| *byte == 0).next().filter(|name| !name.is_empty())?;
    Some(Lookup { directory: AT_FDCWD, name: name.into(), usage: Use::Examined })
}

fn components_in_reverse(path: &[u8]) -> Vec<OsString> {
    let components = path.rsplit(|byte| *byte == b'/').filter(|component| !matches!(*component, b"" | b"."));
    components.map(|component| OsStr::from_bytes(component).into()).collect()
}

/// Returns the path of a script's interpreter, or of a program's dynamic loader.
fn interpreter_of(program: &File) -> Option<Vec<u8>> {
    let head = read_part(program, 0)?;
    let text = match head.strip_prefix(b"#!") {
        Some(line) => line.split(|byte| *byte == b'\n').next()?.to_vec(),
        None => read_part(program, offset_of_loader(&head)?)?,
    };
    let mut words = text.split(|byte| matches!(byte, b' ' | b'\t' | 0));
    words.find(|word| !word.is_empty()).map(Vec::from)
}

/// Returns the offset of the loader's path in a 64-bit ELF file that begins with `head`.
fn offset_of_loader(head: &[u8]) -> Option<u64> {
    let header = head.get(..size_of::<Elf64_Ehdr>()).filter(|header| header.starts_with(b"\x7fELF\x02"))?;
    let (table, count) = (u64_at(header, 32) as usize, u32_at(header, 56) as u16);
    let mut entries = head.get(table..)?.as_chunks::<{ size_of::<Elf64_Phdr>() }>().0.iter().take(count.into());
    entries.find(|entry| u32_at(*entry, 0) == PT_INTERP).map(|entry| u64_at(entry, 8))
}

fn read_part(file: &File, offset: u64) -> Option<Vec<u8>> {
    let mut bytes = vec![0; HEAD_BYTES];
    let count = file.read_at(&mut bytes, offset).ok()?;
    bytes.truncate(count);
    Some(bytes)
}

/// Encodes a path as in a URL, because JSON cannot hold bytes.
fn percent_encoded(path: &OsStr) -> String {
    let encode = |byte: &u8| match byte {
        b'%' | 0x80.. => format!("%{byte:02X}"),
        _ => char::from(*byte).to_string(),
    };
    path.as_bytes().iter().map(encode).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn different_paths_have_different_encodings() {
        assert_eq!(percent_encoded(OsStr::from_bytes(b"/caf\xe9 %E9")), "/caf%E9 %25E9");
    }

    #[test]
    fn the_loader_of_a_program_is_found() {
        let shell = File::open("/bin/sh").expect("every system has a shell");
        let loader = interpreter_of(&shell).expect("the shell is linked dynamically");
        assert!(Path::new(OsStr::from_bytes(&loader)).is_file());
    }
}
