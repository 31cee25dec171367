//! The interface of Linux on arm64.
#![allow(non_upper_case_globals)] // system call constants keep their libc names
pub use libc::*;

pub const AUDIT_ARCH: u32 = 0xc000_00b7;
pub const ELF_MACHINE: u16 = EM_AARCH64;
/// The index of the argument of `clone` that points to the child's thread ID.
pub const CLONE_CHILD_TID_ARGUMENT: usize = 4;

/// The numbers of the supervisor's private calls. These calls need a message queue, which no program can open.
pub const PRIVATE_CALLS: [i64; 4] = [SYS_mq_timedsend, SYS_mq_timedreceive, SYS_mq_notify, SYS_mq_getsetattr];

/// The lines that follow each mapping in `/proc/PID/smaps`. On arm64, Redis tests the kernel for a bug, and exits
/// unless this file shows a dirty page.
pub const SMAPS_FIELDS: Option<&str> = Some("Shared_Dirty:          4 kB\n");

/// A request that arm64 lacks.
pub const PTRACE_GETREGS: c_uint = c_uint::MAX;

// These calls exist, but the `libc` crate omits them.
pub const SYS_renameat: i64 = 38;
pub const SYS_sync_file_range: i64 = 84;
pub const SYS_getrlimit: i64 = 163;
pub const SYS_setrlimit: i64 = 164;

/// Defines the calls that arm64 lacks, so that handlers can name them on either architecture. Each gets its own
/// negative number, which the seccomp filter never passes to the supervisor.
macro_rules! absent_calls {
    ($($name:ident)*) => {
        #[allow(non_camel_case_types, clippy::enum_variant_names)]
        enum Absent { $($name),* }
        $(pub const $name: i64 = i32::MIN as i64 + Absent::$name as i64;)*
    };
}
absent_calls! {
    SYS_access SYS_alarm SYS_arch_prctl SYS_chmod SYS_chown SYS_creat SYS_dup2 SYS_epoll_create SYS_epoll_wait
    SYS_eventfd SYS_fork SYS_futimesat SYS_getdents SYS_getpgrp SYS_inotify_init SYS_ioperm SYS_iopl SYS_lchown SYS_link
    SYS_lstat SYS_mkdir SYS_mknod SYS_modify_ldt SYS_open SYS_pause SYS_pipe SYS_poll SYS_readlink SYS_rename SYS_rmdir
    SYS_select SYS_signalfd SYS_stat SYS_symlink SYS_time SYS_unlink SYS_utime SYS_utimes SYS_vfork
}
