//! The engine: one simulation, from its first program to its last.
//!
//! A thread that makes an emulated call is parked in it by the kernel. The main loop (`run`) answers it or leaves it
//! parked, lets exactly one thread go on, and waits for that one's next call. When all are parked, time jumps to the next
//! event. Rejected: ptrace for each call (more stops, no cheaper switch), real sockets on loopback (their delays and
//! retransmissions run on real time), preloaded libraries (static programs, most of Go, do not load them), and anything
//! that needs performance counters, which virtual machines seldom have.
mod births;
#[allow(non_upper_case_globals)] // system calls have the names that libc gives them
mod calls;
mod clock;
mod clock_jumps;
mod control;
mod copy;
mod deaths;
mod disk;
mod kernel;
mod processor;
mod random;
mod record;
mod run;
mod schedule;
mod shortcuts;
mod signals;
mod start;
mod sysmon;
mod threads;
mod tracer;
mod waits;
mod world;
mod zygote;

use crate::config::Config;
use crate::json::Value;
use clock::Clock;
use disk::Disk;
use kernel::listener::Listener;
use processor::Processor;
use random::Random;
use record::Record;
use schedule::Schedule;
use std::collections::{BTreeMap, VecDeque};
use std::fs::File;
use std::os::fd::OwnedFd;
use std::rc::Rc;
use std::sync::Arc;
use threads::{FutexKey, Process, Thread};
use tracer::link::{Link, WakingSignal};
use world::World;
use zygote::{Program, Zygote};

pub struct Engine {
    config: Config,
    clock: Clock,
    /// The clock's memory, for programs to map.
    clock_file: OwnedFd,
    listener: Listener,
    link: Arc<Link>,
    zygote: Zygote,
    threads: BTreeMap<i32, Thread>,
    /// All there ever were; the first is the zygote.
    processes: Vec<Process>,
    /// Those alive, by number.
    pids: BTreeMap<i32, usize>,
    schedule: Schedule,
    futexes: BTreeMap<FutexKey, VecDeque<i32>>,
    world: World,
    disks: BTreeMap<usize, Disk>,
    /// Files in /dev/shm, by node and name.
    shared_files: BTreeMap<(usize, String), Rc<File>>,
    /// Every program that was ever started, by name.
    programs: BTreeMap<String, Program>,
    /// Those the zygote has yet to start.
    to_launch: VecDeque<String>,
    /// It has not loaded the last one yet.
    is_launching: bool,
    /// Signal descriptors that may become ready by what the running thread does.
    signal_objects: Vec<usize>,
    free_notes: Vec<usize>,
    record: Record,
    /// Real time at the start, and numbers of files in the order in which programs looked at them.
    began_s: i64,
    inodes: BTreeMap<(u64, u64), u64>,
    ending: Option<Ending>,
    stall_random: Random,
    disk_random: Random,
    _signal: WakingSignal,
    processor: Option<Processor>,
}

/// Why a simulation is over.
#[derive(Debug, Clone, PartialEq)]
pub enum Ending {
    /// The program that was to be waited for has ended, with this wait status.
    Until(i32),
    Limit,
    Stop,
    Deadlock,
    Interrupted,
    Stuck(String),
}

/// Runs a simulation to its end; returns its report. `is_interrupted` is asked now and then.
pub fn supervise(config: Config, is_interrupted: &mut dyn FnMut() -> bool) -> Result<Value, String> {
    let began = std::time::Instant::now();
    let mut engine = Engine::start(config)?;
    let ending = engine.run(is_interrupted);
    let report = engine.report(&ending, began.elapsed());
    engine.end();
    Ok(report)
}
