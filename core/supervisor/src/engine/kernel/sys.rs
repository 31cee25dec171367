//! Safe wrappers for system calls that the standard library lacks. All new descriptors are close-on-exec.
use std::ffi::{CStr, CString};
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
        // SAFETY: the caller guarantees that nothing else owns the descriptor.
        descriptor => Ok(unsafe { OwnedFd::from_raw_fd(descriptor as i32) }),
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
/// Returns whether `file` was opened through a read-only mount.
pub fn is_read_only(file: &File) -> bool {
    // SAFETY: `statvfs` consists of integers, and `found` is valid for writes.
    unsafe {
        let mut found: libc::statvfs = std::mem::zeroed();
        libc::fstatvfs(file.as_raw_fd(), &mut found) == 0 && found.f_flag & libc::ST_RDONLY != 0
    }
}

/// Runs a call on extended attributes. Such calls accept no `O_PATH` descriptor, so `call` gets a path for `file`.
fn with_path(file: &File, call: impl FnOnce(*const libc::c_char) -> isize) -> Result<usize> {
    let path = CString::new(format!("/proc/self/fd/{}", file.as_raw_fd()))?;
    usize::try_from(call(path.as_ptr())).map_err(|_| Error::last_os_error())
}
/// Returns the value of an extended attribute that is at most 64 bytes long.
pub fn attribute(file: &File, name: &CStr) -> Result<Vec<u8>> {
    let mut value = [0u8; 64];
    // SAFETY: both strings are null-terminated, and the call writes at most 64 bytes.
    let length = with_path(file, |path| unsafe { libc::getxattr(path, name.as_ptr(), value.as_mut_ptr().cast(), 64) })?;
    Ok(value[..length].into())
}
pub fn set_attribute(file: &File, name: &CStr, value: &[u8]) -> Result<()> {
    // SAFETY: both strings are null-terminated, and the call reads `value.len()` bytes.
    with_path(file, |path| unsafe { libc::setxattr(path, name.as_ptr(), value.as_ptr().cast(), value.len(), 0) } as _)
        .map(drop)
}
/// Returns the null-terminated names of a file's extended attributes.
pub fn attribute_names(file: &File) -> Result<Vec<u8>> {
    let mut names = vec![0u8; 1 << 16];
    // SAFETY: the path is null-terminated, and the call writes at most `names.len()` bytes.
    let length = with_path(file, |path| unsafe { libc::listxattr(path, names.as_mut_ptr().cast(), names.len()) })?;
    names.truncate(length);
    Ok(names)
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

/// Reaps the child with the pidfd `child` if it has exited. Returns whether it is gone, whichever thread has reaped it.
pub fn reap(child: BorrowedFd) -> bool {
    // SAFETY: `siginfo_t` consists of integers, and `exit` is valid for writes.
    unsafe {
        let mut exit: libc::siginfo_t = std::mem::zeroed();
        let options = libc::WEXITED | libc::WNOHANG;
        libc::waitid(libc::P_PIDFD, child.as_raw_fd() as libc::id_t, &mut exit, options) != 0 || exit.si_pid() != 0
    }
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
