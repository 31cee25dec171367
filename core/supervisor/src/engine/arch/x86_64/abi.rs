//! The interface of Linux on x86-64.
pub use libc::*;

pub const AUDIT_ARCH: u32 = 0xc000_003e;
pub const ELF_MACHINE: u16 = EM_X86_64;
/// The index of the argument of `clone` that points to the child's thread ID.
pub const CLONE_CHILD_TID_ARGUMENT: usize = 3;

/// The numbers of the supervisor's private calls. x86-64 Linux does not implement these calls.
pub const PRIVATE_CALLS: [i64; 4] = [SYS_epoll_wait_old, SYS_epoll_ctl_old, SYS_get_thread_area, SYS_set_thread_area];

/// The lines that follow each mapping in `/proc/PID/smaps`, or `None` if that file is empty.
pub const SMAPS_FIELDS: Option<&str> = None;
