//! Periodic reports of what the nodes use of the host. The controller enforces quotas and shows progress with them.
//!
//! The reports follow real time, so nothing in a simulation may depend on them.
use super::Engine;
use super::kernel::procfs;
use super::syscalls::{Caller, table};
use super::threads::State;
use crate::engine::collections::json_object;
use serde_json::{Value, json};
use std::time::{Duration, Instant};

const FILE: &str = "usage.json";
const INTERVAL: Duration = Duration::from_millis(100);
/// The number of steps of the main loop between two reads of the real time, which trap (see `traps`).
const STEPS_PER_LOOK: u32 = 256;

/// Upper bounds on what a node has added to the host through system calls. They tell the controller when the node may
/// be near a quota. Writes to mapped files are not counted.
#[derive(Default, Clone, Copy)]
pub struct Growth {
    bytes: u64,
    files: u64,
    threads: u64,
}

pub struct Meter {
    due: Instant,
    steps: u32,
    /// The thread that was resumed last.
    pub running: i32,
}

impl Meter {
    pub fn new() -> Self {
        Meter { due: Instant::now() + INTERVAL, steps: 0, running: 0 }
    }

    /// Counts a step of the main loop, and returns whether to call `report_usage`.
    pub fn is_look_due(&mut self) -> bool {
        self.steps = (self.steps + 1) % STEPS_PER_LOOK;
        self.steps == 0
    }
}

impl Engine {
    pub(super) fn count_bytes(&mut self, node: usize, bytes: u64) {
        let growth = self.growth.entry(node).or_default();
        growth.bytes = growth.bytes.saturating_add(bytes);
    }

    /// Counts a call that may create a file or a thread, or allocate space.
    pub(super) fn count_growth(&mut self, c: Caller) {
        use super::arch::abi::*;
        let creates = |flags: u64| flags as i32 & O_CREAT != 0;
        let is_new_file = match (c.number, c.args) {
            (SYS_open, [_, flags, ..]) => creates(flags),
            (SYS_openat, [_, _, flags, ..]) => creates(flags),
            (SYS_creat | SYS_mkdir | SYS_mkdirat | SYS_mknod | SYS_mknodat, _) => true,
            (SYS_link | SYS_linkat | SYS_symlink | SYS_symlinkat, _) => true,
            _ => false,
        };
        match (c.number, c.args) {
            _ if is_new_file => self.growth.entry(c.node).or_default().files += 1,
            (SYS_clone | SYS_clone3 | SYS_fork | SYS_vfork, _) => self.growth.entry(c.node).or_default().threads += 1,
            (SYS_fallocate, [_, _, _, length, ..]) => self.count_bytes(c.node, length),
            // The program may fill the file through a mapping.
            (SYS_ftruncate, [_, length, ..]) => self.count_bytes(c.node, length),
            _ => {}
        }
    }

    /// Returns the CPU time of all processes that have ever run on each node, by the node's name.
    pub(super) fn cpu_seconds_by_node(&mut self) -> Value {
        let seconds = self.sample_cpu_time();
        let named = self.world.nodes.iter().zip(seconds).skip(1);
        json_object(named.map(|(node, cpu_s)| (node.name.clone(), cpu_s.into())))
    }

    /// Reads the CPU time of the live processes, and returns the sum for each node. A process that dies of a signal
    /// cannot be asked afterwards, so it keeps its last sample.
    fn sample_cpu_time(&mut self) -> Vec<f64> {
        let mut seconds = vec![0.0; self.world.nodes.len()];
        for process in &mut self.processes {
            if process.is_alive {
                process.cpu_s = process.cpu_s.max(procfs::cpu_seconds(&process.pid.to_string()));
            }
            seconds[process.node] += process.cpu_s;
        }
        seconds
    }

    /// Replaces the usage file if a report is due.
    pub(super) fn report_usage(&mut self, meter: &mut Meter) {
        let began = Instant::now();
        if began < meter.due {
            return;
        }
        let path = format!("{}/{FILE}", self.config.directory);
        let draft = format!("{path}.part");
        // A failure to write the report must not end the run.
        let _ = std::fs::write(&draft, self.usage(meter.running).to_string()).and(std::fs::rename(&draft, path));
        meter.due = Instant::now() + INTERVAL.max(20 * began.elapsed());
    }

    fn usage(&mut self, running: i32) -> Value {
        let seconds = self.sample_cpu_time();
        let mut pids = vec![vec![]; self.world.nodes.len()];
        for (pid, process) in &self.pids {
            pids[self.processes[*process].node].push((*process, *pid));
        }
        let nodes = self.world.nodes.iter().zip(pids).enumerate().skip(1).map(|(index, (node, mut pids))| {
            pids.sort_unstable(); // oldest first
            let pids: Vec<i32> = pids.into_iter().map(|(_, pid)| pid).collect();
            let Growth { bytes, files, threads } = self.growth.get(&index).copied().unwrap_or_default();
            let growth = json!({"bytes": bytes, "files": files, "threads": threads});
            (node.name.clone(), json!({"cpu_s": seconds[index], "pids": pids, "growth": growth}))
        });
        let running = self.threads.get(&running).map(|thread| {
            let process = &self.processes[thread.process];
            json!({
                "node": self.world.nodes[process.node].name,
                "pid": process.pid,
                "call": table::name(thread.call.number.into()),
                "computes": matches!(thread.state, State::Running | State::Held),
            })
        });
        json!({
            "monotonic_ns": self.clock.now(),
            "virtual_ns": self.clock.now() - super::clock::START,
            "supervisor_s": procfs::cpu_seconds("self"),
            "nodes": json_object(nodes),
            "running": running,
        })
    }
}
