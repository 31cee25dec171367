//! Resolution of the paths that programs pass to system calls.
use crate::engine::Engine;
use crate::engine::disk::handles::{link_target, link_to, path_of, pin};
use crate::engine::kernel::{memory, root::Root, sys::errno};
use crate::engine::syscalls::Caller;
use libc::*;
use std::ffi::{CString, OsStr};
use std::fs::{self, File, Metadata};
use std::io::Error;
use std::os::fd::{AsRawFd, FromRawFd};
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::path::{Path, PathBuf};

/// The number of symbolic links that Linux follows in one path.
const LINKS_MAX: usize = 40;
/// The symbolic links that point into the caller's own directory in `/proc`. Each entry holds a link and its target
/// within that directory.
const OWN_PATHS: [(&str, &str); 6] = [
    ("/proc/self", ""),
    ("/proc/thread-self", ""),
    ("/dev/fd", "/fd"),
    ("/dev/stdin", "/fd/0"),
    ("/dev/stdout", "/fd/1"),
    ("/dev/stderr", "/fd/2"),
];

/// Reads a path from the caller's memory.
pub(crate) fn read_path(c: Caller, mut address: u64) -> Result<Vec<u8>, i32> {
    let mut path = vec![];
    while path.len() < PATH_MAX as usize {
        let part = memory::read(c.tid, address, (256 - address % 256) as usize);
        if let Some(end) = part.iter().position(|byte| *byte == 0) {
            path.extend_from_slice(&part[..end]);
            return Ok(path);
        }
        if part.is_empty() {
            return Err(EFAULT);
        }
        address += part.len() as u64;
        path.extend(part);
    }
    Err(ENAMETOOLONG)
}

/// Returns the path through which the supervisor reaches the caller's descriptor `number`, which may be `AT_FDCWD`.
pub(super) fn descriptor_link(c: Caller, number: i32) -> PathBuf {
    match number {
        AT_FDCWD => format!("/proc/{}/cwd", c.tid).into(),
        _ => format!("/proc/{}/fd/{number}", c.tid).into(),
    }
}

/// A directory and a file name within it. The file need not exist.
pub(super) struct Name {
    pub directory: File,
    pub leaf: PathBuf,
}

impl Name {
    fn link(&self) -> PathBuf {
        link_to(&self.directory).join(&self.leaf)
    }
    pub fn metadata(&self) -> Option<Metadata> {
        fs::symlink_metadata(self.link()).ok()
    }
    pub fn pin(&self) -> Option<File> {
        pin(self.link(), O_NOFOLLOW).ok()
    }
    /// Returns the full path of this name, as the node sees it.
    pub fn path(&self) -> PathBuf {
        path_of(&self.directory).join(&self.leaf)
    }
}

impl Engine {
    /// Resolves the caller's path `name`, and returns an `O_PATH` descriptor for the file. A relative name is resolved
    /// against the caller's descriptor `directory`, and an empty name refers to that descriptor itself. `flags` may
    /// hold `O_NOFOLLOW` and `O_DIRECTORY`.
    pub(crate) fn locate(&self, c: Caller, directory: i32, name: &[u8], flags: i32) -> Result<File, i32> {
        if name.starts_with(b"/") {
            return self.locate_absolute(c, name, flags);
        }
        let base = pin(descriptor_link(c, directory), 0).map_err(|_| EBADF)?;
        let (base, rest) = Self::ascend(base, name).map_err(errno)?;
        match rest {
            b"" => Ok(base),
            _ => self.locate_below(c, &base, rest, flags),
        }
    }
    /// Resolves the leading `..` components of `name`, stopping at the node's root. Returns the directory that was
    /// reached and the rest of `name`.
    fn ascend(mut base: File, mut name: &[u8]) -> std::io::Result<(File, &[u8])> {
        while let Some(rest @ ([] | [b'/', ..])) = name.strip_prefix(b"..") {
            if path_of(&base) != Path::new("/") {
                base = pin(link_to(&base).join(".."), 0)?;
            }
            name = &rest[rest.iter().take_while(|byte| **byte == b'/').count()..];
        }
        Ok((base, name))
    }
    fn locate_absolute(&self, c: Caller, name: &[u8], flags: i32) -> Result<File, i32> {
        let root = self.processes[c.process].root.clone().unwrap_or_else(|| self.root(c.node));
        self.locate_in(c, &root, name, flags)
    }
    fn locate_in(&self, c: Caller, root: &Root, name: &[u8], flags: i32) -> Result<File, i32> {
        let follows = flags & O_NOFOLLOW == 0;
        let mut name = name.to_vec();
        for _ in 0..LINKS_MAX {
            if let Some(path) = self.path_in_proc(c, &name, follows) {
                return pin(OsStr::from_bytes(&path), flags).map_err(errno);
            }
            let result = root.open(&name, O_PATH | flags).map_err(errno);
            // The name may be a link to one of the caller's own paths, as log files in container images often are.
            let may_be_link = follows && matches!(result, Err(ENOENT | EXDEV));
            let link = may_be_link.then(|| root.open(&name, O_PATH | O_NOFOLLOW).ok()).flatten();
            match link.and_then(|link| link_target(&link).ok()).filter(|target| target.is_absolute()) {
                Some(target) => name = target.into_os_string().into_vec(),
                None => return result,
            }
        }
        Err(ELOOP)
    }
    /// Translates a path under `/proc/PID` to a host path. Ordinary lookups are confined to the node's root, so they
    /// cannot follow the links in `/proc/PID`.
    fn path_in_proc(&self, c: Caller, name: &[u8], follows: bool) -> Option<Vec<u8>> {
        let own = OWN_PATHS.iter().find_map(|(link, own)| {
            let rest = name.strip_prefix(link.as_bytes())?;
            let id = self.processes[c.process].inner_id;
            (rest.starts_with(b"/") || rest.is_empty() && follows).then(|| (format!("/proc/{id}{own}"), rest))
        });
        let is_numbered = name.strip_prefix(b"/proc/").and_then(<[u8]>::first).is_some_and(u8::is_ascii_digit);
        let (start, rest) = own.or(is_numbered.then(|| (String::new(), name)))?;
        let path = [format!("/proc/{}/root{start}", c.tid).as_bytes(), rest].concat();
        (!rest.windows(2).any(|pair| pair == b"..")).then_some(path)
    }
    fn locate_below(&self, c: Caller, base: &File, name: &[u8], flags: i32) -> Result<File, i32> {
        let (path, how) = (CString::new(name).map_err(|_| EINVAL)?, (O_PATH | O_CLOEXEC | flags) as u64);
        // SAFETY: `path` is null-terminated, and the call reads the 24 bytes of a `struct open_how`.
        let number = unsafe { syscall(SYS_openat2, base.as_raw_fd(), path.as_ptr(), &[how, 0, RESOLVE_BENEATH], 24) };
        match errno(Error::last_os_error()) {
            // SAFETY: the call has returned a new descriptor.
            _ if number >= 0 => Ok(unsafe { File::from_raw_fd(number as i32) }),
            // The path leads out of the directory, so it has to be resolved within the node's root.
            EXDEV | EAGAIN => {
                let path = path_of(base).join(OsStr::from_bytes(name));
                self.locate_in(c, &self.root(c.node), path.as_os_str().as_bytes(), flags)
            }
            error => Err(error),
        }
    }

    /// Splits `path` into its open parent directory and its last component. Returns `None` if the parent cannot be
    /// opened, or if the path is `/` or ends in `.` or `..`.
    pub(super) fn name(&self, c: Caller, directory: i32, path: &[u8]) -> Option<Name> {
        let (parent, leaf) = split(path)?;
        Some(Name { directory: self.locate(c, directory, parent, O_DIRECTORY).ok()?, leaf })
    }
    /// Follows `name` if it is a symbolic link, and returns the final directory entry.
    pub(super) fn follow(&self, c: Caller, mut name: Name) -> Option<Name> {
        for _ in 0..LINKS_MAX {
            let Ok(target) = fs::read_link(name.link()) else { return Some(name) };
            let target = target.into_os_string().into_vec();
            let (parent, leaf) = split(&target)?;
            let directory = match parent {
                b"" => Ok(name.directory),
                [b'/', ..] => self.locate_absolute(c, parent, O_DIRECTORY),
                _ => self.locate_below(c, &name.directory, parent, O_DIRECTORY),
            };
            name = Name { directory: directory.ok()?, leaf };
        }
        None
    }
    /// Returns whether `file`, which the node calls `path`, is on the disk of `node`.
    pub(super) fn is_on_disk(&self, node: usize, path: &Path, file: &File) -> bool {
        self.disks.get(&node).is_some_and(|disk| disk.holds(&self.root(node), path, file))
    }
}

/// Splits a path into its directory, with the final slash, and its last component.
fn split(path: &[u8]) -> Option<(&[u8], PathBuf)> {
    let path = &path[..=path.iter().rposition(|byte| *byte != b'/')?];
    let (parent, leaf) = path.split_at(path.iter().rposition(|byte| *byte == b'/').map_or(0, |slash| slash + 1));
    (!matches!(leaf, b"." | b"..")).then(|| (parent, OsStr::from_bytes(leaf).into()))
}
