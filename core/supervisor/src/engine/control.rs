//! The control protocol, with which the harness sends JSON commands from inside the simulation. The crate documentation
//! lists the commands.
use super::clock::{MILLISECOND, NodeClock, START};
use super::schedule::Pause;
use super::world::links::{Effect, Link, Shape};
use super::world::object::Kind;
use super::{Ending, Engine};
use crate::config::Program;
use crate::engine::collections::json_object;
use serde_json::{Value, json};

type Reply = Result<Value, String>;

/// The name prefix of short-lived commands. A node that runs only such commands is not reported as `running`.
pub(super) const COMMAND: &str = "command:";

impl Engine {
    pub(super) fn handle_command(&mut self, client: usize, line: &str) {
        let command = serde_json::from_str::<Value>(line).map_err(|error| format!("invalid JSON: {error}"));
        let reply = command.and_then(|command| match command["do"].as_str() {
            Some("take part") => self.attach_hub(client),
            Some("watch") => {
                self.subscribe(client);
                Ok(json!({}))
            }
            _ => self.command(&command),
        });
        let reply = encode(&reply.map_or_else(|error| json!({"error": error}), |result| json!({"ok": result})));
        let traced = if line.contains("sweep-describe") { "with secrets" } else { line };
        self.record.trace_line(&format!("  command {traced}: {reply}"));
        if let Some(stream) = self.world.stream(client) {
            stream.received.extend(format!("{reply}\n").bytes());
            self.world.notify(client);
        }
    }

    fn command(&mut self, command: &Value) -> Reply {
        match command["do"].as_str().unwrap_or("") {
            "now" => Ok(json!({"ns": self.clock.now() - START, "hash": format!("{:016x}", self.record.hash)})),
            "state" => Ok(self.states()),
            "programs" => Ok(self.list_programs(false)),
            "sdk" => Ok(self.take_sdk_files()),
            "start" => self.start_program(command),
            "kill" => self.kill_command(command),
            "children" => Ok(self.list_children(self.node(&command["node"])?)),
            "callers" => Ok(self.world.report_callers(self.node(&command["node"])?)),
            "move" => self.world.move_node(self.node(&command["node"])?, &command["address"]),
            "hold-arm" | "hold-hit" | "hold-release" => self.hold_command(command),
            "signal" => self.signal_command(command),
            "reap" => self.reap_program(command),
            "pause" => self.set_paused(command, true),
            "resume" => self.set_paused(command, false),
            "cut" => {
                let effect = if command["reject"] == true { Effect::Reject } else { Effect::Drop };
                self.break_links(command, effect)
            }
            "shape" => self.break_links(command, Effect::Shape(shape(command)?)),
            "distance" => self.set_distance(command),
            "mend" => self.mend(command),
            "dependencies" | "requests" | "disrupt" | "restore" | "intercept" | "intercepted" | "release" => {
                let links = if command["links"].is_null() { vec![] } else { self.links(command)? };
                self.world.dependency_command(command, &links)
            }
            "sweep-describe" | "sweep-arm" | "sweep-disarm" | "sweep-hits" | "sweep-release" => {
                self.world.sweep_command(command)
            }
            name if name.starts_with("trigger-") => self.trigger_command(command),
            "clock" => self.set_clock(command),
            "capacity" => self.set_capacities(command),
            "traffic" => Ok(self.report_traffic(u64::MAX)),
            "reseed" => {
                self.reseed(command["seed"].as_u64().ok_or("seed: expected an integer")?);
                Ok(json!({}))
            }
            "begin-noise" => {
                self.seed_noise(command["seed"].as_u64().ok_or("seed: expected an integer")?);
                Ok(json!({}))
            }
            "noise" => Ok(self.report_noise()),
            "replaced" => {
                self.files.forget_tree(command["path"].as_str().ok_or("path: expected a string")?.as_ref());
                Ok(json!({}))
            }
            "lines" => self.lines(),
            "stop" => {
                self.ending = Some(Ending::Stop);
                Ok(json!({}))
            }
            _ => self.disk_command(command),
        }
    }

    /// Switches the connection from control commands to Maelstrom messages.
    fn attach_hub(&mut self, client: usize) -> Reply {
        let control = self.world.stream(client).and_then(|stream| stream.peer).ok_or("the connection is closed")?;
        if let Kind::Control { is_hub, .. } = &mut self.world.object(control).kind {
            *is_hub = true;
        }
        self.world.maelstrom.hub = Some(client);
        Ok(json!({}))
    }
    /// Returns the Maelstrom message counts, the likely leader, and each node's unterminated output line.
    fn lines(&self) -> Reply {
        let unfinished = self.world.nodes.iter().enumerate().filter_map(|(i, node)| {
            let text = String::from_utf8_lossy(self.world.unfinished_line(i)?).into_owned();
            Some((node.name.clone(), text.into()))
        });
        let unfinished = json_object(unfinished);
        let lines = &self.world.maelstrom;
        let leader = lines.detector.leader.map(|node| &self.world.nodes[node].name);
        Ok(json!({"sent": lines.sent, "direct": lines.direct, "leader": leader, "unfinished": unfinished}))
    }

    pub(super) fn node(&self, name: &Value) -> Result<usize, String> {
        let name = name.as_str().ok_or("node: expected a node name")?;
        let node = self.world.nodes.iter().skip(1).position(|node| node.name == name);
        node.map(|node| node + 1).ok_or_else(|| format!("unknown node {name:?}"))
    }
    pub(super) fn fault(command: &Value) -> Result<&str, String> {
        command["fault"].as_str().ok_or_else(|| "fault: expected a name".into())
    }
    pub(super) fn processes_of(&self, node: usize) -> Vec<usize> {
        self.pids.values().copied().filter(|process| self.processes[*process].node == node).collect()
    }

    /// Returns whether a node runs nothing but commands.
    pub(super) fn is_stopped(&self, node: usize) -> bool {
        self.processes_of(node).iter().all(|process| self.processes[*process].program.starts_with(COMMAND))
    }

    fn states(&self) -> Value {
        let state = |(i, node): (usize, &super::world::Node)| {
            let state = match (self.is_stopped(i), node.paused) {
                (true, _) => "stopped",
                (_, true) => "paused",
                _ => "running",
            };
            (node.name.clone(), state.into())
        };
        json_object(self.world.nodes.iter().enumerate().skip(1).map(state))
    }

    fn start_program(&mut self, command: &Value) -> Reply {
        let program = match command["argv"] {
            Value::Null => {
                let name = command["name"].as_str().ok_or("name: expected a string")?;
                self.programs.get(name).cloned().ok_or_else(|| format!("unknown program {name:?}"))?
            }
            _ => self.program(Program::read(command, &self.config.directory)?)?,
        };
        let runs = |process: &super::Process| process.is_main && process.is_alive && process.program == program.name;
        if self.processes.iter().any(runs) || self.to_launch.contains(&program.name) {
            return Err(format!("{} is already running", program.name));
        }
        self.launch(program);
        Ok(json!({}))
    }

    /// Kills every process of the node that the command names. If the command names a program instead, kills only that
    /// program's main process and leaves the child processes running. With a `serial`, kills only that child.
    fn kill_command(&mut self, command: &Value) -> Reply {
        let killed: Vec<usize> = match (command["name"].as_str(), command["serial"].as_u64()) {
            (_, Some(serial)) => self.child_numbered(self.node(&command["node"])?, serial).into_iter().collect(),
            (Some(name), None) => {
                let main = |process: &super::Process| process.is_main && process.is_alive && process.program == name;
                self.processes.iter().position(main).into_iter().collect()
            }
            (None, None) => {
                let node = self.node(&command["node"])?;
                let processes = self.processes_of(node);
                self.kill_all(&processes);
                // Killing a paused node also ends the pause.
                self.world.nodes[node].paused = false;
                return Ok(json!({"killed": processes.len()}));
            }
        };
        self.kill_all(&killed);
        Ok(json!({"killed": killed.len()}))
    }
    /// Sends a signal to the processes of a node's programs, or with `main_only` to each program's main process.
    fn signal_command(&mut self, command: &Value) -> Reply {
        let node = self.node(&command["node"])?;
        let number = command["number"].as_i64().filter(|number| (1..=64).contains(number));
        let number = number.ok_or("number: expected a signal number")? as i32;
        let mut receivers = self.processes_of(node);
        receivers.retain(|process| {
            let process = &self.processes[*process];
            !process.program.starts_with(COMMAND) && (process.is_main || command["main_only"] != true)
        });
        for process in &receivers {
            self.send_signal(*process, number);
        }
        Ok(json!({"signalled": receivers.len()}))
    }
    /// Returns a program's exit status and then forgets the program. Returns null if the program is still running.
    ///
    /// If the `kill` flag is set, the program and its descendants are killed first. The flag is ignored if the program
    /// has not been launched yet.
    fn reap_program(&mut self, command: &Value) -> Reply {
        let name = command["name"].as_str().ok_or("name: expected a string")?;
        if self.to_launch.iter().any(|waiting| waiting == name) {
            return Ok(json!({"status": null}));
        }
        if command["kill"] == true {
            let family = self.pids.values().copied().filter(|process| self.processes[*process].program == name);
            self.kill_all(&family.collect::<Vec<_>>());
        }
        let main = self.processes.iter().rfind(|process| process.is_main && process.program == name);
        let main = main.ok_or_else(|| format!("unknown program {name:?}"))?;
        if main.is_alive {
            return Ok(json!({"status": null}));
        }
        let status = if libc::WIFEXITED(main.status) {
            libc::WEXITSTATUS(main.status)
        } else {
            128 + libc::WTERMSIG(main.status)
        };
        self.programs.remove(name);
        Ok(json!({"status": status}))
    }
    pub(super) fn kill_all(&mut self, processes: &[usize]) {
        for process in processes {
            self.note_crash(*process);
            self.kill_process(*process);
        }
    }

    fn set_paused(&mut self, command: &Value, paused: bool) -> Reply {
        let node = self.node(&command["node"])?;
        self.world.nodes[node].paused = paused;
        if !paused {
            self.schedule.resume(Pause::Node(node));
        }
        self.announce_state();
        Ok(json!({}))
    }

    fn links(&self, command: &Value) -> Result<Vec<Link>, String> {
        let links = command["links"].as_array().ok_or("links: expected an array of node pairs")?;
        let link = |pair: &Value| match pair.as_array().map(Vec::as_slice) {
            Some([from, to]) => Ok((self.node(from)?, self.node(to)?)),
            _ => Err("links: expected a pair of nodes".to_string()),
        };
        links.iter().map(link).collect()
    }
    fn break_links(&mut self, command: &Value, effect: Effect) -> Reply {
        let links = self.links(command)?;
        self.world.break_links(Self::fault(command)?, &links, effect);
        Ok(json!({}))
    }
    fn set_distance(&mut self, command: &Value) -> Reply {
        let mean_ns = shape(command)?.delay_ns;
        for link in self.links(command)? {
            self.world.links.set_distance(link, mean_ns);
        }
        Ok(json!({}))
    }
    fn mend(&mut self, command: &Value) -> Reply {
        let hits = self.world.mend_links(Self::fault(command)?);
        let name = |node: usize| &self.world.nodes[node].name;
        let links: Value = hits.into_iter().map(|((from, to), hits)| json!([name(from), name(to), hits])).collect();
        Ok(json!({"links": links}))
    }

    fn set_clock(&mut self, command: &Value) -> Reply {
        let node = self.node(&command["node"])?;
        if let Some(offset_ms) = command["offset_ms"].as_f64() {
            self.set_skew(node, (offset_ms * MILLISECOND as f64) as i64);
        }
        if let Some(ppm) = command["drift_ppm"].as_f64().map(|ppm| ppm as i64) {
            if !(-999_999..=100_000_000).contains(&ppm) {
                return Err(format!("a drift of {ppm} ppm stops the clock, or makes it over 100 times too fast"));
            }
            self.set_drift(node, NodeClock::Wall, ppm);
            self.set_drift(node, NodeClock::Monotonic, if command["monotonic"] == true { ppm } else { 0 });
        }
        Ok(json!({"offset_ms": self.clock.skew(node) as f64 / MILLISECOND as f64}))
    }
}

/// Encodes a reply as JSON. Each separator is followed by a space, and a float such as `2.0` is written as `2`. The
/// reply's bytes enter the run's hash, so changing this format would break the replay of stored runs.
fn encode(value: &Value) -> String {
    match value {
        Value::Array(items) => format!("[{}]", items.iter().map(encode).collect::<Vec<_>>().join(", ")),
        Value::Object(members) => {
            let member = |(name, value): (&String, &Value)| format!("{}: {}", json!(name), encode(value));
            format!("{{{}}}", members.iter().map(member).collect::<Vec<_>>().join(", "))
        }
        Value::Number(number) if number.is_f64() => number.as_f64().unwrap_or_default().to_string(),
        other => other.to_string(),
    }
}

fn shape(command: &Value) -> Result<Shape, String> {
    let number = |name: &str| match &command[name] {
        Value::Null => Ok(0.0),
        value => value.as_f64().filter(|n| *n >= 0.0).ok_or_else(|| format!("{name}: expected a non-negative number")),
    };
    let nanoseconds = |name| number(name).map(|ms: f64| (ms * MILLISECOND as f64) as u64);
    Ok(Shape {
        delay_ns: nanoseconds("delay_ms")?,
        jitter_ns: nanoseconds("jitter_ms")?,
        loss: number("loss")?.min(1.0),
        duplicate: number("duplicate")?.min(1.0),
        reorder: number("reorder")?.min(1.0),
        bits_per_second: number("rate_kbit")? * 1000.0,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reply_format_is_stable() {
        let reply = json!({"ok": {"b": [1, -90000.0, 0.5, null], "a": "x\"\n"}});
        assert_eq!(encode(&reply), r#"{"ok": {"a": "x\"\n", "b": [1, -90000, 0.5, null]}}"#);
    }
}
