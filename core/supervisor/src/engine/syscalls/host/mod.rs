//! System calls and files that would reveal details of the host.
mod machine;
mod procfs;
mod random;
mod shm;

use super::table::{calls, Emulation};
use super::Outcome;
use crate::engine::Engine;

#[rustfmt::skip]
pub(super) static CALLS: &[Emulation] = calls! {
    Engine::sched_getaffinity => SYS_sched_getaffinity;
    |_, _| Ok(Outcome::Return(0)) => SYS_sched_setaffinity;
    Engine::getcpu => SYS_getcpu;
    Engine::sysinfo => SYS_sysinfo;
    Engine::uname => SYS_uname;
    Engine::statfs => SYS_statfs SYS_fstatfs;
    Engine::getrandom => SYS_getrandom;
};
