//! Access to a program's open files through `/proc`, for the emulation of sockets and pipes.
use crate::engine::Engine;
use crate::engine::kernel::{procfs, sys};
use crate::engine::syscalls::Caller;
use libc::*;
use std::ffi::CString;
use std::fs::File;
use std::io::{Seek, SeekFrom};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

pub(super) fn descriptor_link(c: Caller, number: i32) -> PathBuf {
    format!("/proc/{}/fd/{number}", c.tid).into()
}
pub(super) fn reopen(link: &Path, flags: i32) -> std::io::Result<File> {
    sys::open(&CString::new(link.as_os_str().as_bytes())?, flags)
}

impl Engine {
    /// Reopens one of the caller's descriptors with the same flags and offset. The offset is copied, not shared.
    ///
    /// A true duplicate would need `pidfd_getfd`, which containers forbid.
    pub(super) fn reopen_descriptor(&self, c: Caller, number: i32) -> Result<File, i32> {
        if !self.has_descriptor(c, number) {
            return Err(EBADF);
        }
        let (offset, flags) = procfs::descriptor(c.tid, number);
        let flags = flags & (O_ACCMODE | O_APPEND | O_NONBLOCK | O_SYNC | O_DIRECT | O_PATH);
        let mut file = reopen(&descriptor_link(c, number), flags).map_err(sys::errno)?;
        if offset > 0 {
            file.seek(SeekFrom::Start(offset)).map_err(sys::errno)?;
        }
        Ok(file)
    }
}
