//! The supervisor's access to the files that sockets and pipes involve.
use crate::engine::kernel::{procfs, sys};
use crate::engine::syscalls::Caller;
use crate::engine::Engine;
use libc::*;
use std::ffi::CString;
use std::fs::{self, File};
use std::io::{Seek, SeekFrom};
use std::os::fd::AsRawFd;
use std::os::unix::ffi::OsStringExt;

/// Returns the link in `/proc` to one of the supervisor's own files.
pub(super) fn own_link(file: &File) -> String {
    format!("/proc/self/fd/{}", file.as_raw_fd())
}
/// Opens the file behind a link in `/proc`.
pub(super) fn reopen(link: &str, flags: i32) -> std::io::Result<File> {
    sys::open(&CString::new(link)?, flags)
}
/// Splits an absolute path into its directory, with the trailing slash, and its last component.
pub(super) fn split_path(path: &[u8]) -> (&[u8], &[u8]) {
    path.split_at(path.iter().rposition(|byte| *byte == b'/').map_or(0, |slash| slash + 1))
}

impl Engine {
    /// Returns `path` as an absolute path within the caller's node. A relative path starts at the caller's descriptor
    /// `directory`.
    pub(super) fn path_in_node(&self, c: Caller, directory: i32, path: &[u8]) -> Result<Vec<u8>, i32> {
        let base = match directory {
            _ if path.starts_with(b"/") => return Ok(path.to_vec()),
            AT_FDCWD => format!("/proc/{}/cwd", c.tid),
            number => format!("/proc/{}/fd/{number}", c.tid),
        };
        let base = fs::read_link(base).map_err(sys::errno)?.into_os_string().into_vec();
        Ok([base.strip_suffix(b"/").unwrap_or(&base), b"/", path].concat())
    }

    /// Opens the file behind one of the caller's descriptors again, with the same flags and offset. The two do not
    /// share their offset afterwards, because a true copy needs `pidfd_getfd`, which containers forbid.
    pub(super) fn reopen_descriptor(&self, c: Caller, number: i32) -> Result<File, i32> {
        if !self.has_descriptor(c, number) {
            return Err(EBADF);
        }
        let (offset, flags) = procfs::descriptor(c.tid, number);
        let flags = flags & (O_ACCMODE | O_APPEND | O_NONBLOCK | O_SYNC | O_DIRECT | O_PATH);
        let mut file = reopen(&format!("/proc/{}/fd/{number}", c.tid), flags).map_err(sys::errno)?;
        if offset > 0 {
            file.seek(SeekFrom::Start(offset)).map_err(sys::errno)?;
        }
        Ok(file)
    }
}
