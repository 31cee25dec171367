//! The root directory of a node, through which the supervisor reaches the node's files.
use super::sys;
use std::ffi::CString;
use std::fs::File;
use std::io::Result;
use std::os::fd::AsFd;

pub struct Root(File);

impl Root {
    pub fn of(pid: i32) -> Result<Root> {
        sys::open(&CString::new(format!("/proc/{pid}/root"))?, libc::O_PATH).map(Root)
    }

    /// Returns the root of a process that has called `chroot` for `directory`.
    pub fn at(directory: File) -> Root {
        Root(directory)
    }

    /// Opens a path as the node sees it. Symbolic links and `..` cannot lead out of the root, and the links in
    /// `/proc/PID` are not followed. If `O_CREAT` creates the file, its mode is 0600.
    pub fn open(&self, path: impl AsRef<[u8]>, flags: i32) -> Result<File> {
        sys::open_in_root(self.0.as_fd(), &CString::new(path.as_ref())?, flags)
    }
}
