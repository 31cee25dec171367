//! The resource limits of a container's processes.
//!
//! The limits are simulated, because only root could raise the real hard limits. The real soft limits follow the
//! simulated ones as far as the host allows.
use super::capabilities::Capability;
use crate::config::{Container, RESOURCES};
use crate::engine::Engine;
use crate::engine::arch::abi::*;
use crate::engine::kernel::memory;
use crate::engine::syscalls::{Answer, Caller, Outcome::*};
use std::rc::Rc;

const NONE: u64 = RLIM64_INFINITY;
/// The highest limit on open files that Linux accepts (`nr_open`).
const FILES_MAX: u64 = 1 << 20;

/// The name, the unit and the default soft and hard limits of each resource, in the order of their numbers.
const DEFAULTS: [(&str, &str, [u64; 2]); RESOURCES] = [
    ("cpu time", "seconds", [NONE; 2]),
    ("file size", "bytes", [NONE; 2]),
    ("data size", "bytes", [NONE; 2]),
    ("stack size", "bytes", [8 << 20, NONE]),
    ("core file size", "bytes", [NONE; 2]),
    ("resident set", "bytes", [NONE; 2]),
    ("processes", "processes", [NONE; 2]),
    // Some programs close every descriptor up to the soft limit.
    ("open files", "files", [65_536, FILES_MAX]),
    ("locked memory", "bytes", [8 << 20; 2]),
    ("address space", "bytes", [NONE; 2]),
    ("file locks", "locks", [NONE; 2]),
    ("pending signals", "signals", [4096; 2]),
    ("msgqueue size", "bytes", [819_200; 2]),
    ("nice priority", "", [0; 2]),
    ("realtime priority", "", [0; 2]),
    ("realtime timeout", "us", [NONE; 2]),
];
/// The limits that the kernel enforces. The others would count real time, or the resources of the host's user.
const ENFORCED: [usize; 5] =
    [RLIMIT_FSIZE as _, RLIMIT_DATA as _, RLIMIT_STACK as _, RLIMIT_NOFILE as _, RLIMIT_AS as _];

/// The soft and the hard limit of each resource.
#[derive(Clone)]
pub struct Limits(Rc<[[u64; 2]; RESOURCES]>);

impl Limits {
    pub fn of(container: &Container) -> Limits {
        let mut limits = DEFAULTS.map(|(_, _, limit)| limit);
        for (resource, limit) in &container.limits {
            limits[*resource] =
                limit.map(|it| if *resource == RLIMIT_NOFILE as usize { it.min(FILES_MAX) } else { it });
        }
        Limits(Rc::new(limits))
    }

    /// Sets the real soft limits of the process `pid`.
    pub fn enforce(&self, pid: i32) {
        for resource in ENFORCED {
            let mut real = rlimit64 { rlim_cur: 0, rlim_max: 0 };
            // SAFETY: `real` is valid for reads and writes, and the other pointer may be null.
            unsafe {
                if prlimit64(pid, resource as _, std::ptr::null(), &mut real) == 0 {
                    real.rlim_cur = self.0[resource][0].min(real.rlim_max);
                    prlimit64(pid, resource as _, &real, std::ptr::null_mut());
                }
            }
        }
    }

    /// Returns the contents of `/proc/PID/limits`.
    pub(super) fn table(&self) -> String {
        let row = |[name, soft, hard, unit]: [&str; 4]| format!("{name:25} {soft:20} {hard:20} {unit:10}\n");
        let rows = DEFAULTS.iter().zip(*self.0).map(|((name, unit, _), limit)| {
            let [soft, hard] = limit.map(|it| if it == NONE { "unlimited".into() } else { it.to_string() });
            row([&format!("Max {name}"), &soft, &hard, unit])
        });
        row(["Limit", "Soft Limit", "Hard Limit", "Units"]) + &rows.collect::<String>()
    }
}

impl Engine {
    /// Handles `getrlimit`, `setrlimit` and `prlimit64`.
    pub(crate) fn transfer_limit(&mut self, c: Caller) -> Answer {
        let (id, resource, new, old) = match (c.number, c.args) {
            (SYS_getrlimit, [resource, old, ..]) => (0, resource, 0, old),
            (SYS_setrlimit, [resource, new, ..]) => (0, resource, new, 0),
            (_, [id, resource, new, old, ..]) => (id as i32, resource, new, old),
        };
        let (resource, may_raise) = (resource as u32 as usize, self.is_capable(c, Capability::SysResource));
        let process = if id == 0 { c.process } else { self.process_named(c, &id.to_string()).ok_or(ESRCH)? };
        let process = &mut self.processes[process];
        let Some(limits) = &mut process.limits else { return Ok(Kernel) };
        let before = *limits.0.get(resource).ok_or(EINVAL)?;
        if new != 0 {
            let bytes = memory::read_array::<16>(c.tid, new).ok_or(EFAULT)?;
            match [0, 8].map(|at| memory::u64_at(&bytes, at)) {
                [soft, hard] if soft > hard => return Err(EINVAL),
                [_, hard] if hard > before[1] && !may_raise => return Err(EPERM),
                [_, hard] if hard > FILES_MAX && resource == RLIMIT_NOFILE as usize => return Err(EPERM),
                limit => Rc::make_mut(&mut limits.0)[resource] = limit,
            }
            limits.enforce(process.pid);
        }
        (old == 0 || memory::write(c.tid, old, &memory::pair(before[0], before[1]))).then_some(Return(0)).ok_or(EFAULT)
    }

    /// Handles the `mlock` family. Memory is not really locked, because paging takes no virtual time.
    pub(crate) fn lock_memory(&mut self, c: Caller) -> Answer {
        let Some(limits) = &self.processes[c.process].limits else { return Ok(Kernel) };
        let wanted = match (c.number, c.args) {
            // This is the size that `/proc/PID/status` reports for every process.
            (SYS_mlockall, [flags, ..]) if flags as i32 & MCL_CURRENT != 0 => 100 << 20,
            (SYS_mlockall, _) => 0,
            (_, [_, length, ..]) => length,
        };
        match limits.0[RLIMIT_MEMLOCK as usize][0] {
            _ if self.is_capable(c, Capability::IpcLock) => Ok(Return(0)),
            0 => Err(EPERM),
            limit => (wanted <= limit).then_some(Return(0)).ok_or(ENOMEM),
        }
    }

    pub(crate) fn is_capable(&self, c: Caller, capability: Capability) -> bool {
        self.processes[c.process].identity.as_ref().is_none_or(|identity| identity.has(capability))
    }
}
