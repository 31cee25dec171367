//! System calls on regular files and directories.
mod changes;
mod hooks;
mod locks;
mod paths;
mod stat;

use super::table::{calls, Emulation};
use crate::engine::Engine;

/// The supervisor's state for the files of all nodes.
#[allow(dead_code)]
#[derive(Default)]
pub struct Files {}

#[rustfmt::skip]
pub(super) static CALLS: &[Emulation] = calls! {
    Engine::stat => SYS_stat SYS_fstat SYS_lstat SYS_newfstatat;
    Engine::statx => SYS_statx;
    Engine::open => SYS_open SYS_openat SYS_creat;
    Engine::write_file => SYS_pwrite64 SYS_pwritev SYS_ftruncate SYS_fallocate;
    Engine::change_name => SYS_truncate SYS_rename SYS_renameat SYS_renameat2 SYS_unlink SYS_unlinkat SYS_rmdir
        SYS_mkdir SYS_mkdirat SYS_link SYS_linkat;
    Engine::sync => SYS_fsync SYS_fdatasync SYS_sync_file_range SYS_syncfs SYS_sync SYS_msync;
    Engine::flock => SYS_flock;
    Engine::mmap => SYS_mmap;
};
