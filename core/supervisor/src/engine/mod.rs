//! The engine, which runs one simulation from start to finish.
//!
//! The kernel blocks every thread that makes an emulated system call. The main loop (`run`) either completes the call
//! or leaves the thread blocked. The loop then resumes exactly one thread and waits for that thread's next call. When
//! all threads are blocked, the clock jumps to the next event.
//!
//! These alternatives were rejected:
//!
//! - Intercepting every call with ptrace needs more stops, and its context switches are no cheaper.
//! - Real loopback sockets delay and retransmit in real time.
//! - Preloaded libraries are ignored by statically linked programs, which include most Go programs.
//! - Performance counters are rarely available in virtual machines.

// In a pattern, a system call that `libc` lacks on this architecture would be a variable that matches every call.
#![deny(non_snake_case)]

mod arch;
mod capacity;
mod changes;
mod child_processes;
mod clock;
mod clock_changes;
mod clone;
mod collections;
mod container;
mod control;
mod cores;
mod cost;
mod cpu_affinity;
mod disk;
mod exit;
mod inputs;
mod isolation;
mod kernel;
mod launch;
mod long_waits;
mod lookups;
mod noise;
mod output;
mod random;
mod record;
mod recovery_calls;
mod reseed;
mod run;
mod schedule;
mod shortcuts;
mod signals;
mod snapshot;
mod stalls;
mod start;
mod swept_threads;
#[allow(non_upper_case_globals)] // system call constants keep their libc names
mod syscalls;
mod sysmon;
mod threads;
mod tracer;
mod triggers;
#[allow(non_upper_case_globals)] // system call constants keep their libc names
mod usage;
mod waits;
mod world;
mod writable_layer;
mod zygote;

pub use clock::PAGE;
pub use isolation::NO_NAMESPACES;

use crate::config::Config;
use clock::Clock;
use collections::VecMap;
use cpu_affinity::CpuClaim;
use disk::Disk;
use kernel::listener::Listener;
use kernel::root::Root;
use random::Random;
use record::Record;
use schedule::Schedule;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fs::File;
use std::os::fd::OwnedFd;
use std::rc::Rc;
use std::sync::Arc;
use threads::{FutexKey, Process, Thread};
use tracer::channel::{Channel, WakingSignal};
use world::World;
use zygote::{Program, Zygote};

pub struct Engine {
    config: Config,
    clock: Clock,
    /// The clock's shared memory, which every program maps.
    clock_file: OwnedFd,
    listener: Listener,
    channel: Arc<Channel>,
    zygote: Zygote,
    threads: BTreeMap<i32, Thread>,
    /// Every process that has ever existed, starting with the zygote.
    processes: Vec<Process>,
    /// The index in `processes` of each live process, by PID.
    pids: BTreeMap<i32, usize>,
    schedule: Schedule,
    futexes: BTreeMap<FutexKey, VecDeque<i32>>,
    world: World,
    is_isolated: bool,
    roots: Vec<Rc<Root>>,
    files: syscalls::Files,
    semaphores: syscalls::Semaphores,
    /// The requests for `SIGIO` that have not been missed yet, each with its object.
    signal_driven: Vec<(syscalls::Caller, usize)>,
    disks: VecMap<usize, Disk>,
    /// The stand-ins through which the disk log covers the nodes that have no simulated disk.
    watched_disks: VecMap<usize, Disk>,
    /// The files in the emulated `/dev/shm`, keyed by node and name. Only nodes without a mount namespace have such
    /// files.
    shared_files: BTreeMap<(usize, String), Rc<File>>,
    programs: BTreeMap<String, Program>,
    /// The programs that see published ports. A name stays, because a command's descendants may outlive the command.
    forwarded_programs: BTreeSet<String>,
    /// The names of the programs that the zygote has yet to start.
    to_launch: VecDeque<String>,
    launch: launch::Launch,
    /// The number of system calls that the harness can still make without taking virtual time.
    free_calls: u64,
    /// The processes that have been sent a signal; see `assign_signals`.
    signalled: Vec<usize>,
    free_hint_pages: Vec<usize>,
    record: Record,
    inputs: inputs::Inputs,
    lookups: lookups::Lookups,
    changes: changes::Changes,
    capacities: capacity::Capacities,
    /// What each node has added to the host.
    growth: BTreeMap<usize, usage::Growth>,
    long_waits: long_waits::LongWaits,
    next_observation: u64,
    ending: Option<Ending>,
    stall_random: Random,
    stalls: stalls::Stalls,
    disk_random: Random,
    triggers: triggers::Triggers,
    recovery_calls: recovery_calls::RecoveryCalls,
    _signal: WakingSignal,
    cpu: Option<CpuClaim>,
}

#[derive(Debug, Clone, PartialEq)]
pub enum Ending {
    /// The `until` program exited with this wait status.
    Until(i32),
    Limit,
    Stop,
    Deadlock,
    Interrupted,
    Stuck(String),
}

/// Runs a simulation to completion and returns its report. `is_interrupted` is polled periodically.
pub fn supervise(config: Config, is_interrupted: &mut dyn FnMut() -> bool) -> Result<Value, String> {
    let began = std::time::Instant::now();
    let mut engine = Engine::start(config)?;
    // The helper threads exist by now, so they do not inherit the traps.
    let ending = arch::with_traps(|| engine.run(is_interrupted));
    let report = engine.report(&ending, began.elapsed());
    engine.end();
    Ok(report)
}
