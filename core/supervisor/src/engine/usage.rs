//! Periodic reports of what the nodes use of the host. The controller enforces quotas and shows progress with them.
//!
//! The reports follow real time, so nothing in a simulation may depend on them.
use super::kernel::procfs;
use super::syscalls::table;
use super::threads::State;
use super::Engine;
use serde_json::{json, Map, Value};
use std::time::{Duration, Instant};

const FILE: &str = "usage.json";
const INTERVAL: Duration = Duration::from_millis(100);

pub struct Meter {
    due: Instant,
    /// The thread that was resumed last.
    pub running: i32,
}

impl Meter {
    pub fn new() -> Self {
        Meter { due: Instant::now() + INTERVAL, running: 0 }
    }
}

impl Engine {
    /// Replaces the usage file if a report is due.
    pub(super) fn report_usage(&self, meter: &mut Meter) {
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

    fn usage(&self, running: i32) -> Value {
        let mut nodes = vec![(0.0, vec![]); self.world.nodes.len()];
        for process in &self.processes {
            let (cpu_s, pids) = &mut nodes[process.node];
            *cpu_s += if process.is_alive { procfs::cpu_seconds(&process.pid.to_string()) } else { process.cpu_s };
            pids.extend(process.is_alive.then_some(process.pid));
        }
        let named = self.world.nodes.iter().zip(nodes).skip(1);
        let nodes = named.map(|(node, (cpu_s, pids))| (node.name.clone(), json!({"cpu_s": cpu_s, "pids": pids})));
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
            "nodes": Map::from_iter(nodes),
            "running": running,
        })
    }
}
