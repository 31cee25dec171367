//! Pinning of a simulation to one CPU.
//!
//! Only one thread runs at a time, so a second CPU would just make context switches slower. A second CPU would also
//! cause nondeterminism. When the kernel chooses a thread to receive a signal, the choice depends on which threads are
//! running on a CPU.
use libc::cpu_set_t;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};

/// The maximum number of simulations per CPU.
const SHARERS_MAX: usize = 64;

/// A guard that keeps a thread pinned to one CPU. Dropping the guard restores the thread's previous affinity.
pub struct CpuClaim {
    /// A socket whose abstract name marks the CPU as claimed. The kernel frees the name even if the process is killed.
    _marker: UnixDatagram,
    before: cpu_set_t,
}

impl CpuClaim {
    /// Pins the calling thread and its future children to the CPU with the fewest simulations.
    pub fn claim() -> Option<CpuClaim> {
        // SAFETY: `cpu_set_t` is a bit array, and all zeros is the empty set.
        let [mut allowed, mut one]: [cpu_set_t; 2] = unsafe { std::mem::zeroed() };
        // SAFETY: the kernel writes at most the given size, which is that of `allowed`.
        if unsafe { libc::sched_getaffinity(0, size_of_val(&allowed), &mut allowed) } != 0 {
            return None;
        }
        // SAFETY: every `cpu` is below `CPU_SETSIZE`.
        let cpus = (0..libc::CPU_SETSIZE as usize).rev().filter(|cpu| unsafe { libc::CPU_ISSET(*cpu, &allowed) });
        let mut slots = (0..SHARERS_MAX).flat_map(|sharer| cpus.clone().map(move |cpu| (cpu, sharer)));
        let (cpu, marker) = slots.find_map(|(cpu, sharer)| {
            let name = SocketAddr::from_abstract_name(format!("splitbrain-processor-{cpu}-{sharer}")).ok()?;
            Some((cpu, UnixDatagram::bind_addr(&name).ok()?))
        })?;
        // SAFETY: `cpu` is below `CPU_SETSIZE`.
        unsafe { libc::CPU_SET(cpu, &mut one) };
        set_affinity(&one);
        Some(CpuClaim { _marker: marker, before: allowed })
    }
}

impl Drop for CpuClaim {
    fn drop(&mut self) {
        set_affinity(&self.before);
    }
}

fn set_affinity(cpus: &cpu_set_t) {
    // SAFETY: the kernel reads at most the given size, which is that of `cpus`.
    unsafe { libc::sched_setaffinity(0, size_of_val(cpus), cpus) };
}
