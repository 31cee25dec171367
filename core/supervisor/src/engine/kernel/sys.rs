//! Safe wrappers for system calls that the standard library lacks. All new descriptors are close-on-exec.
use std::ffi::CStr;
use std::fs::File;
use std::io::{Error, Result};
use std::os::fd::{AsRawFd, BorrowedFd, FromRawFd, OwnedFd};

/// Takes ownership of the descriptor that a system call returned, or returns the call's error.
///
/// # Safety
///
/// `result` must be negative, or an open descriptor that nothing else owns.
unsafe fn owned(result: impl Into<i64>) -> Result<OwnedFd> {
    match result.into() {
        ..0 => Err(Error::last_os_error()),
        descriptor => Ok(OwnedFd::from_raw_fd(descriptor as i32)),
    }
}

pub fn errno(error: Error) -> i32 {
    error.raw_os_error().unwrap_or(libc::EIO)
}
pub fn open(path: &CStr, flags: i32) -> Result<File> {
    // SAFETY: `path` is null-terminated, and the call returns a new descriptor.
    unsafe { owned(libc::open(path.as_ptr(), flags | libc::O_CLOEXEC, 0)) }.map(File::from)
}
/// Opens `path` as if `root` were the root directory.
pub fn open_in_root(root: BorrowedFd, path: &CStr, flags: i32) -> Result<File> {
    // The fields of `struct open_how` are the flags, the mode and the rules for resolving the path.
    let mode = if flags & libc::O_CREAT == 0 { 0 } else { 0o600 };
    let how = [(flags | libc::O_CLOEXEC) as u64, mode, libc::RESOLVE_IN_ROOT];
    let mut result = Err(Error::from_raw_os_error(libc::EAGAIN));
    // The call fails with `EAGAIN` if any process renames or mounts something while `..` is being resolved.
    for _ in 0..1000 {
        // SAFETY: `path` is null-terminated, the call reads the 24 bytes of `how`, and it returns a new descriptor.
        result = unsafe { owned(libc::syscall(libc::SYS_openat2, root.as_raw_fd(), path.as_ptr(), &how, 24)) };
        if !result.as_ref().is_err_and(|error| error.raw_os_error() == Some(libc::EAGAIN)) {
            break;
        }
    }
    result.map(File::from)
}
pub fn memfd(name: &CStr) -> Result<File> {
    // SAFETY: `name` is null-terminated, and the call returns a new descriptor.
    unsafe { owned(libc::memfd_create(name.as_ptr(), libc::MFD_CLOEXEC)) }.map(File::from)
}
pub fn socket(family: i32, kind: i32) -> Result<OwnedFd> {
    // SAFETY: the call takes no pointers and returns a new descriptor.
    unsafe { owned(libc::socket(family, kind | libc::SOCK_CLOEXEC, 0)) }
}
pub fn eventfd() -> Result<OwnedFd> {
    // SAFETY: the call takes no pointers and returns a new descriptor.
    unsafe { owned(libc::eventfd(0, libc::EFD_CLOEXEC)) }
}
/// Creates a non-blocking signalfd for the signals in `mask`.
pub fn signalfd(mask: u64) -> Result<OwnedFd> {
    // SAFETY: the call reads the 8 bytes of `mask` and returns a new descriptor.
    unsafe { owned(libc::syscall(libc::SYS_signalfd4, -1, &mask, 8, libc::SFD_CLOEXEC | libc::SFD_NONBLOCK)) }
}
/// Creates a non-blocking inotify instance.
pub fn inotify() -> Result<File> {
    // SAFETY: the call takes no pointers and returns a new descriptor.
    unsafe { owned(libc::inotify_init1(libc::IN_CLOEXEC | libc::IN_NONBLOCK)) }.map(File::from)
}
/// Creates a pipe and returns its read end and its write end.
pub fn pipe() -> Result<(OwnedFd, OwnedFd)> {
    let mut ends = [-1; 2];
    // SAFETY: the call writes two new descriptors to `ends`, or fails and leaves both negative.
    unsafe {
        libc::pipe2(ends.as_mut_ptr(), libc::O_CLOEXEC);
        Ok((owned(ends[0])?, owned(ends[1])?))
    }
}
pub fn pidfd_open(pid: i32) -> Result<OwnedFd> {
    // SAFETY: the call takes no pointers and returns a new descriptor.
    unsafe { owned(libc::syscall(libc::SYS_pidfd_open, pid, 0)) }
}

pub fn signal_process(pid: i32, signal: i32) {
    // SAFETY: the call takes no pointers.
    unsafe { libc::kill(pid, signal) };
}
pub fn signal_thread(pid: i32, tid: i32, signal: i32) {
    // SAFETY: the call takes no pointers.
    unsafe { libc::syscall(libc::SYS_tgkill, pid, tid, signal) };
}
/// Returns the process group of `pid`, or -1 if there is no such process.
pub fn process_group(pid: i32) -> i32 {
    // SAFETY: the call takes no pointers.
    unsafe { libc::getpgid(pid) }
}
/// Raises the supervisor's limit on open descriptors as far as possible.
pub fn raise_descriptor_limit() {
    let mut limit = libc::rlimit { rlim_cur: 0, rlim_max: 0 };
    // SAFETY: `limit` is valid for reads and writes.
    unsafe {
        libc::getrlimit(libc::RLIMIT_NOFILE, &mut limit);
        libc::setrlimit(libc::RLIMIT_NOFILE, &libc::rlimit { rlim_cur: limit.rlim_max, ..limit });
    }
}
pub fn effective_ids() -> (u32, u32) {
    // SAFETY: neither call has preconditions.
    unsafe { (libc::geteuid(), libc::getegid()) }
}
