//! System calls and files that would reveal details of the host.
mod capabilities;
mod container_files;
mod identity;
mod limits;
mod lookup;
mod machine;
mod process_files;
mod random;
mod sdk;
mod shm;
mod system_files;

pub use capabilities::Capability;
pub use container_files::container_files;
pub use identity::{Identity, UNCHANGED};
pub use limits::Limits;
pub use lookup::{is_simulated, simulated_copy};
pub use system_files::SYS_FILES;

use super::table::{Emulation, calls};
use crate::engine::Engine;

#[rustfmt::skip]
pub(super) static CALLS: &[Emulation] = calls! {
    Engine::sched_getaffinity => SYS_sched_getaffinity;
    Engine::sched_setaffinity => SYS_sched_setaffinity;
    Engine::get_ids => SYS_getuid SYS_geteuid SYS_getresuid SYS_getgid SYS_getegid SYS_getresgid;
    Engine::set_ids => SYS_setuid SYS_setreuid SYS_setresuid SYS_setfsuid SYS_setgid SYS_setregid SYS_setresgid
        SYS_setfsgid;
    Engine::getgroups => SYS_getgroups;
    Engine::setgroups => SYS_setgroups;
    Engine::access => SYS_access SYS_faccessat SYS_faccessat2;
    Engine::getcpu => SYS_getcpu;
    Engine::sysinfo => SYS_sysinfo;
    Engine::uname => SYS_uname;
    Engine::statfs => SYS_statfs SYS_fstatfs;
    Engine::getrandom => SYS_getrandom;
};
