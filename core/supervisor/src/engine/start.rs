//! Setup and teardown of a simulation, and the final report.
use super::clock::shortcuts::PROCESSES_MAX;
use super::clock::{Clock, START};
use super::cpu_affinity::CpuClaim;
use super::disk::disks_of;
use super::kernel::{procfs, sys};
use super::random::Random;
use super::record::Record;
use super::threads::{Process, State, Thread};
use super::tracer::channel::{Channel, WakingSignal};
use super::tracer::{Tracer, watchdog};
use super::world::event_queue::Event;
use super::world::links::{Latency, Links};
use super::world::output_log::OutputLog;
use super::world::{Node, World};
use super::{Ending, Engine, isolation};
use crate::config::Config;
use serde_json::{Value, json};
use std::collections::{BTreeMap, VecDeque};
use std::fs::File;
use std::io::BufWriter;
use std::rc::Rc;
use std::sync::{Arc, mpsc};
use std::time::Duration;

// Each source of randomness has its own stream, so that an extra draw from one does not affect the others.
const LINKS_STREAM: u64 = 1;
const STALLS_STREAM: u64 = 2;
const DISKS_STREAM: u64 = 3;
const INPUT_STREAM: u64 = 16;

impl Engine {
    pub(super) fn start(config: Config) -> Result<Engine, String> {
        let text = |what: &'static str| move |error: std::io::Error| format!("{what}: {error}");
        sys::raise_descriptor_limit();
        let cpu = CpuClaim::claim();
        let channel = Arc::new(Channel::new());
        let signal = WakingSignal::install(channel.clone());
        let nodes = Node::all(&config.nodes)?;
        let (clock, clock_file) = Clock::new(nodes.len(), config.epoch_s * 1_000_000_000)
            .map_err(text("cannot create the clock's shared memory"))?;
        std::fs::create_dir_all(&config.directory).map_err(text("cannot create the simulation directory"))?;
        let record = Record::new(config.trace.as_deref()).map_err(text("cannot create the trace file"))?;

        let (zygote, is_isolated) = isolation::start_zygote(&config)?;
        let roots = (0..nodes.len()).map(|node| zygote.root(node).map(Rc::new)).collect::<Result<_, _>>();
        let roots = roots.map_err(text("cannot open the root directory of a node"))?;
        let (sender, seized) = mpsc::channel();
        let (tracer, pid) = (Tracer::new(channel.clone(), clock, config.seed), zygote.pid);
        let trace = move || tracer.run(pid, move |result| drop(sender.send(result)));
        std::thread::Builder::new()
            .name("tracer".into())
            .spawn(trace)
            .map_err(text("cannot start the tracer thread"))?;
        let result = seized.recv().map_err(|_| "the tracer thread exited during startup")?;
        result.map_err(text("cannot attach with ptrace"))?;
        watchdog::start(&channel, config.compute_ns).map_err(text("cannot start the watchdog thread"))?;
        let listener = zygote.listen().map_err(text("cannot install the seccomp filter"))?;
        listener.wake_synchronously();

        let (least, most) = config.latency_ns;
        let latency = match config.is_latency_exponential {
            true => Latency::Exponential((least + most) / 2),
            false => Latency::Within(least, most),
        };
        let links = Links::new(latency, Random::stream(config.seed, LINKS_STREAM));
        let mut engine = Engine {
            world: World::new(clock, nodes, links, config.control),
            is_isolated,
            roots,
            forwarded_programs: Default::default(),
            files: Default::default(),
            semaphores: Default::default(),
            disks: disks_of(&config),
            watched_disks: Default::default(),
            shared_files: BTreeMap::new(),
            clock,
            clock_file,
            listener,
            channel,
            threads: BTreeMap::new(),
            processes: vec![],
            pids: BTreeMap::new(),
            schedule: Default::default(),
            futexes: BTreeMap::new(),
            signal_driven: vec![],
            programs: BTreeMap::new(),
            to_launch: VecDeque::new(),
            launch: Default::default(),
            free_calls: 0,
            signalled: vec![],
            free_hint_pages: if config.shortcuts { (1..PROCESSES_MAX).rev().collect() } else { vec![] },
            record,
            inputs: Default::default(),
            lookups: Default::default(),
            changes: Default::default(),
            growth: BTreeMap::new(),
            long_waits: Default::default(),
            capacities: Default::default(),
            next_observation: 0,
            ending: None,
            stall_random: Random::stream(config.seed, STALLS_STREAM),
            stalls: Default::default(),
            disk_random: Random::stream(config.seed, DISKS_STREAM),
            triggers: Default::default(),
            recovery_calls: Default::default(),
            zygote,
            config,
            _signal: signal,
            cpu,
        };
        if let Some(path) = &engine.config.messages {
            engine.world.messages =
                Some(BufWriter::new(File::create(path).map_err(text("cannot create the message log"))?));
        }
        if let Some(path) = engine.config.disk_log.clone() {
            engine.start_disk_log(&path).map_err(text("cannot create the disk log"))?;
        }
        if let Some(path) = &engine.config.output {
            let log = OutputLog::create(path, engine.config.epoch_s * 1_000_000_000);
            engine.world.output = Some(log.map_err(text("cannot create the output log"))?);
        }
        let Config { split_input, seed, .. } = engine.config;
        engine.world.maelstrom.split_input = split_input.then(|| Random::stream(seed, INPUT_STREAM));
        engine.world.nodes_may_move = engine.config.nodes_may_move;
        engine.begin();
        Ok(engine)
    }

    fn begin(&mut self) {
        let pid = self.zygote.pid;
        self.processes.push(Process::new(pid, 1, 0, 0, "zygote", Random::stream(self.config.seed, 0)));
        self.pids.insert(pid, 0);
        self.threads.insert(pid, Thread { state: State::Running, ..Thread::new(pid, 1, 0, 1) });
        self.record_leaks();
        self.renew_allowance(0);
        for (i, node) in self.config.nodes.iter().enumerate() {
            if node.stalls && self.config.stall_reads > 0 {
                self.clock.allow_stalls(i + 1);
            }
        }
        self.clock.stall_after(self.config.stall_reads);
        for start in self.config.programs.clone() {
            match self.program(start.program) {
                Ok(program) => self.world.events.add(START + start.at_ns, Event::Start(program)),
                Err(error) => debug_assert!(false, "the configuration was already validated: {error}"),
            }
        }
    }

    pub(super) fn report(&mut self, ending: &Ending, real: Duration) -> Value {
        let (ended, status, why) = match ending {
            Ending::Until(status) => ("until", Some(exit_status(*status)), None),
            Ending::Limit => ("limit", None, None),
            Ending::Stop => ("stop", None, None),
            Ending::Deadlock => ("deadlock", None, None),
            Ending::Interrupted => ("interrupted", None, None),
            Ending::Stuck(why) => ("stuck", None, Some(why)),
        };
        self.record.trace_line(&format!("  ended: {ended}"));
        let mut report = json!({
            "ended": ended,
            "status": status,
            "why": why,
            "virtual_ns": self.clock.now() - START,
            "wall_ns": real.as_nanos() as u64,
            "hash": format!("{:016x}", self.record.hash),
            "calls": self.record.calls,
            "activity": self.record.activity,
            "shortcuts": self.clock.shortcuts(),
            "clock_reads": self.clock.reads(),
            "messages": self.world.links.messages,
            "bytes": self.world.links.bytes,
            "supervisor_s": procfs::cpu_seconds("self"),
            "cpu_s": self.cpu_seconds_by_node(),
            "refused": self.record.refused,
            "refusals": self.report_refusals(),
            "deaths": self.report_deaths(),
            "unsupported": self.record.unsupported,
            "chance": self.record.nondeterminism,
            "machine": self.report_machine(),
            "paths": self.report_paths(),
            "absent_bytecode": self.report_absent_bytecode(),
            "jar_times": self.report_jar_times(),
            "foreign_changes": self.report_foreign_changes(),
            "dependencies": self.world.report_calls(),
            "traffic": self.report_traffic(super::capacity::REPORTED_SECONDS),
            "request_kinds": self.world.report_request_kinds(),
            "crash_points": self.report_crash_points(),
            "waits": self.report_long_waits(),
            "disks": self.report_disk_events(),
            "programs": self.list_programs(true),
        });
        report["with_workers"] = self.report_workers();
        if self.config.lookups {
            report["lookups"] = self.report_lookups();
        }
        report
    }

    /// Returns a JSON description of the latest run of each program. If `with_cpu_time` is true, includes the CPU time
    /// of the program and its descendants. CPU time is nondeterministic, so replies to simulated programs must omit it.
    pub(super) fn list_programs(&self, with_cpu_time: bool) -> Value {
        let last_run = |name: &String| self.processes.iter().rfind(|p| p.is_main && p.program == *name);
        let mains = self.programs.keys().filter_map(last_run);
        let describe = |main: &Process| {
            // A program that is about to restart counts as alive.
            let lives = main.is_alive || self.to_launch.contains(&main.program);
            let family = self.processes.iter().filter(|process| process.program == main.program);
            let seconds = |process: &Process| match process.is_alive {
                true => procfs::cpu_seconds(&process.pid.to_string()),
                false => process.cpu_s,
            };
            json!({
                "name": main.program,
                "node": self.world.nodes[main.node].name,
                "pid": main.inner_id,
                "alive": lives,
                "refused": self.refused_to(&main.program),
                "status": (!lives).then(|| exit_status(main.status)),
                "cpu_s": with_cpu_time.then(|| family.map(seconds).sum::<f64>()),
            })
        };
        mains.map(describe).collect()
    }

    /// Kills all remaining processes and waits for them to exit.
    pub(super) fn end(mut self) {
        if let Some(log) = self.world.output.take() {
            log.close(self.clock.now());
        }
        // Kill the zygote last: without a PID namespace, the programs would outlive it.
        for process in (0..self.processes.len()).rev() {
            if self.processes[process].is_alive {
                self.kill_process(process);
            }
        }
        self.zygote.await_init();
    }
}

/// Converts a wait status to an exit code, as a shell does. Death by a signal yields 128 plus the signal number.
fn exit_status(status: i32) -> i32 {
    if libc::WIFEXITED(status) { libc::WEXITSTATUS(status) } else { 128 + libc::WTERMSIG(status) }
}
