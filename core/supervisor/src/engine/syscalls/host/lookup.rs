//! Lookup of simulated files by path.
//!
//! In `/proc` and `/sys`, a file is visible only if it is simulated or known to be harmless.
use super::random::RANDOM_FILE;
use super::system_files::SYS_FILES;
use crate::engine::Engine;
use crate::engine::arch::abi::*;
use crate::engine::disk::handles::path_of;
use crate::engine::kernel::{listener::Place, memory, sys};
use crate::engine::syscalls::files::synthetic_number;
use crate::engine::syscalls::{Answer, Caller, Outcome::*};
use crate::engine::tracer::auxv_file;
use std::ffi::{CStr, CString};
use std::fs::{File, Metadata};
use std::io::Write;
use std::os::fd::AsRawFd;
use std::os::unix::fs::MetadataExt;

/// Each lookup of a simulated file makes a copy in memory, whose name begins with this.
const COPY_PREFIX: &str = "simulated-file-";

/// Returns the name that all copies of the simulated file at `path` share. Their inode number is derived from it,
/// because programs such as `cp` check that `stat` and `open` have found the same file.
fn name_of_copies(path: &str) -> CString {
    CString::new(format!("{COPY_PREFIX}{}", synthetic_number(path.as_ref()))).unwrap_or_default()
}

/// Returns whether `file` is a copy of a simulated file.
pub fn is_simulated(file: &File, data: &Metadata) -> bool {
    data.is_file() && data.nlink() == 0 && path_of(file).to_string_lossy().starts_with(&format!("/memfd:{COPY_PREFIX}"))
}

enum Found {
    Real,
    Missing,
    /// A directory that exists but cannot be listed.
    Directory,
    Contents(Vec<u8>),
}

impl Engine {
    /// Opens a simulated file. Returns `None` if `name` refers to a real file. With `O_PATH`, the result serves only
    /// for reading metadata.
    pub(crate) fn host_file(
        &mut self,
        c: Caller,
        directory: i32,
        name: &str,
        flags: i32,
        mode: u32,
    ) -> Option<Result<File, i32>> {
        let path = normalize(c, directory, name)?;
        let is_read = flags & O_PATH == 0;
        if is_read && matches!(path.as_str(), "/dev/urandom" | "/dev/random") {
            let bytes = self.processes[c.process].random.bytes(RANDOM_FILE);
            self.record.received(&bytes);
            return Some(in_memory(c"random", &bytes, flags));
        }
        if let Some(result) = self.open_for_sdk(c, &path, flags) {
            return Some(result);
        }
        if let Some(result) = self.open_shared(c, &path, flags, mode) {
            return Some(result);
        }
        Some(match self.find(c, &path) {
            Found::Real => return None,
            Found::Missing => Err(ENOENT),
            Found::Directory if is_read => Err(EACCES),
            Found::Directory => self.root(c.node).open("/", O_PATH).map_err(sys::errno),
            Found::Contents(_) if flags & O_DIRECTORY != 0 => Err(ENOTDIR),
            Found::Contents(_) if flags & O_ACCMODE != O_RDONLY && !self.is_adjustable(c, &path) => Err(EACCES),
            Found::Contents(bytes) => {
                self.record.received(&bytes);
                simulated_copy(&path, &bytes, flags)
            }
        })
    }

    fn find(&mut self, c: Caller, path: &str) -> Found {
        let text = |text: Option<String>| text.map_or(Found::Missing, |text| Found::Contents(text.into()));
        if let Some(name) = path.strip_prefix("/etc/") {
            return self.configuration_file(c, name).map_or(Found::Real, |found| text(Some(found)));
        }
        if path.starts_with("/sys/") && !self.has_namespaces(c.node) {
            return text(SYS_FILES.iter().find(|file| file.0 == path).map(|file| file.1.into()));
        }
        // A JVM would read the performance counters that a killed JVM left in the host's /tmp. It works without them.
        if path.starts_with("/tmp/hsperfdata_") {
            return Found::Missing;
        }
        let Some(name) = path.strip_prefix("/proc/") else { return Found::Real };
        let (first, mut rest) = name.split_once('/').unwrap_or((name, ""));
        let process = self.process_named(c, first);
        if process.is_none() && first.parse::<u32>().is_err() {
            return if Self::is_kernel_directory(name) { Found::Directory } else { text(self.kernel_file(c, name)) };
        }
        if let Some(below) = rest.strip_prefix("task/") {
            rest = below.split_once('/').map_or("", |(_, name)| name);
        }
        match process {
            Some(process) if rest == "auxv" && self.is_real(process, rest) => {
                auxv_file(self.processes[process].pid).map_or(Found::Real, Found::Contents)
            }
            Some(process) if self.is_real(process, rest) => Found::Real,
            Some(process) => text(self.process_file(c, process, rest)),
            // The node's init process and zombies have only a directory.
            None if rest.is_empty() && self.has_namespaces(c.node) => Found::Real,
            None => Found::Missing,
        }
    }

    /// Returns whether the caller may write to the simulated file at `path`. What it writes has no effect.
    fn is_adjustable(&self, c: Caller, path: &str) -> bool {
        self.container(c.node).is_some() && ["/oom_score_adj", "/oom_adj"].iter().any(|name| path.ends_with(name))
    }

    /// Handles the `access` family. For a simulated file, the result must be consistent with that of `open`.
    pub(crate) fn access(&mut self, c: Caller) -> Answer {
        let (directory, name, rights) = match (c.number, c.args) {
            (SYS_access, [path, mode, ..]) => (AT_FDCWD, path, mode),
            (_, [directory, path, mode, ..]) => (directory as i32, path, mode),
        };
        let path = memory::read_text(c.tid, name);
        match self.host_file(c, directory, &path, O_PATH, 0) {
            None => self.access_file(c, (directory, name), rights as i32),
            Some(Ok(_)) if rights as i32 & W_OK != 0 && !self.is_adjustable(c, &path) => Err(EACCES),
            Some(result) => result.map(|_| Return(0)),
        }
    }

    pub(crate) fn answer_with_open_file(&mut self, c: Caller, file: &File, close_on_exec: bool) -> Answer {
        self.allow_shortcuts();
        let place = Place { close_on_exec, is_answer: true, number: None };
        self.listener.add_descriptor(c.id, file.as_raw_fd(), place).map(|number| Answered(i64::from(number)))
    }
}

/// Returns `name` as an absolute path without `.`, `..` or repeated slashes. Symbolic links are not followed.
fn normalize(c: Caller, directory: i32, name: &str) -> Option<String> {
    let base = match directory {
        _ if name.is_empty() => return None,
        _ if name.starts_with('/') => Default::default(),
        AT_FDCWD => std::fs::read_link(format!("/proc/{}/cwd", c.tid)).ok()?,
        number => std::fs::read_link(format!("/proc/{}/fd/{number}", c.tid)).ok()?,
    };
    let mut path = String::new();
    for part in base.to_str()?.split('/').chain(name.split('/')) {
        match part {
            "" | "." => {}
            ".." => path.truncate(path.rfind('/').unwrap_or(0)),
            _ => path.extend(["/", part]),
        }
    }
    Some(path)
}

/// Opens a file with `contents`, which stands in for the file at `path`.
pub fn simulated_copy(path: &str, contents: &[u8], flags: i32) -> Result<File, i32> {
    in_memory(&name_of_copies(path), contents, flags)
}

/// Creates a file in memory that holds `contents`, and opens it with the access mode in `flags`.
fn in_memory(name: &CStr, contents: &[u8], flags: i32) -> Result<File, i32> {
    let mut file = sys::memfd(name).map_err(sys::errno)?;
    file.write_all(contents).map_err(sys::errno)?;
    reopen(&file, flags & O_ACCMODE)
}

/// Opens `file` again, so that the result has its own offset and flags.
pub(super) fn reopen(file: &File, flags: i32) -> Result<File, i32> {
    let link = CString::new(format!("/proc/self/fd/{}", file.as_raw_fd())).map_err(|_| EINVAL)?;
    sys::open(&link, flags).map_err(sys::errno)
}
