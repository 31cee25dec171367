//! Commands: lines of JSON that a program of the simulation, the harness, sends over a connection. `lib.rs` lists them.
use super::clock::{MILLISECOND, START};
use super::disk::Impairment;
use super::schedule::Pause;
use super::world::links::{Effect, Link, Shape};
use super::world::object::Kind;
use super::{Ending, Engine};
use crate::config::Program;
use crate::json::Value;

type Reply = Result<Value, String>;

impl Engine {
    /// Does what a line says, and answers it.
    pub(super) fn obey(&mut self, client: usize, line: &str) {
        let reply = Value::parse(line).and_then(|command| match command.get("do").text() {
            Some("take part") => self.take_part(client),
            _ => self.command(&command),
        });
        let reply = match reply {
            Ok(answer) => Value::object([("ok", answer)]),
            Err(error) => Value::object([("error", error.into())]),
        };
        self.record.note(&format!("  command {line}: {reply}"));
        if let Some(stream) = self.world.stream(client) {
            stream.received.extend(format!("{reply}\n").bytes());
            self.world.notify(client);
        }
    }

    fn command(&mut self, command: &Value) -> Reply {
        match command.get("do").text().unwrap_or("") {
            "now" => Ok(Value::object([
                ("ns", (self.clock.now() - START).into()),
                ("hash", format!("{:016x}", self.record.hash).into()),
            ])),
            "state" => Ok(self.states()),
            "programs" => Ok(self.list_programs(false)),
            "start" => self.start_program(command),
            "kill" => self.kill_command(command),
            "pause" => self.set_paused(command, true),
            "resume" => self.set_paused(command, false),
            "cut" => {
                let effect = if command.get("reject") == &Value::Bool(true) { Effect::Reject } else { Effect::Drop };
                self.break_links(command, effect)
            }
            "shape" => self.break_links(command, Effect::Shape(shape(command)?)),
            "mend" => self.mend(command),
            "clock" => self.set_clock(command),
            "power" => self.power(command),
            "impair" => self.impair(command),
            "repair" => self.repair(command),
            "lines" => self.lines(),
            "stop" => {
                self.ending = Some(Ending::Stop);
                Ok(Value::object([]))
            }
            other => Err(format!("{other:?} is no command")),
        }
    }

    /// From now on this connection carries what programs say in lines, and no commands.
    fn take_part(&mut self, client: usize) -> Reply {
        let control = self.world.stream(client).and_then(|stream| stream.peer).ok_or("the connection is gone")?;
        if let Kind::Control { is_hub, .. } = &mut self.world.object(control).kind {
            *is_hub = true;
        }
        self.world.lines.hub = Some(client);
        Ok(Value::object([]))
    }
    /// How much programs have said in lines, and the lines that were begun only.
    fn lines(&self) -> Reply {
        let unfinished = self.world.nodes.iter().enumerate().filter_map(|(i, node)| {
            let text = String::from_utf8_lossy(self.world.unfinished_line(i)?).into_owned();
            Some((node.name.clone(), text.into()))
        });
        let unfinished = Value::Object(unfinished.collect());
        let (sent, direct) = (self.world.lines.sent.into(), self.world.lines.direct.into());
        let leader =
            self.world.lines.rounds.leader.map_or(Value::Null, |node| self.world.nodes[node].name.clone().into());
        Ok(Value::object([("sent", sent), ("direct", direct), ("leader", leader), ("unfinished", unfinished)]))
    }

    fn node(&self, name: &Value) -> Result<usize, String> {
        let name = name.text().ok_or("node: a name is needed")?;
        let node = self.world.nodes.iter().skip(1).position(|node| node.name == name);
        node.map(|node| node + 1).ok_or_else(|| format!("no node is called {name:?}"))
    }
    fn fault(command: &Value) -> Result<&str, String> {
        command.get("fault").text().ok_or_else(|| "fault: a name is needed".into())
    }
    fn processes_of(&self, node: usize) -> Vec<usize> {
        self.pids.values().copied().filter(|process| self.processes[*process].node == node).collect()
    }

    fn states(&self) -> Value {
        let state = |(i, node): (usize, &super::world::Node)| {
            let state = match (self.processes_of(i).is_empty(), node.paused) {
                (true, _) => "stopped",
                (_, true) => "paused",
                _ => "running",
            };
            (node.name.clone(), state.into())
        };
        Value::Object(self.world.nodes.iter().enumerate().skip(1).map(state).collect())
    }

    fn start_program(&mut self, command: &Value) -> Reply {
        let program = match command.get("argv") {
            Value::Null => {
                let name = command.get("name").text().ok_or("name: a text is needed")?;
                self.programs.get(name).cloned().ok_or_else(|| format!("no program is called {name:?}"))?
            }
            _ => self.program(Program::read(command, &self.config.directory)?)?,
        };
        let runs = |process: &super::Process| process.is_main && process.is_alive && process.program == program.name;
        if self.processes.iter().any(runs) || self.to_launch.contains(&program.name) {
            return Err(format!("{} runs already", program.name));
        }
        self.launch(program);
        Ok(Value::object([]))
    }

    /// All of a node, or a program's first process alone: its children live on.
    fn kill_command(&mut self, command: &Value) -> Reply {
        let killed: Vec<usize> = match command.get("name").text() {
            Some(name) => {
                let main = |process: &super::Process| process.is_main && process.is_alive && process.program == name;
                self.processes.iter().position(main).into_iter().collect()
            }
            None => {
                let node = self.node(command.get("node"))?;
                let processes = self.processes_of(node);
                self.kill_all(&processes);
                // Killed while paused: the pause ends too.
                self.world.nodes[node].paused = false;
                return Ok(Value::object([("killed", (processes.len() as u64).into())]));
            }
        };
        self.kill_all(&killed);
        Ok(Value::object([("killed", (killed.len() as u64).into())]))
    }
    fn kill_all(&mut self, processes: &[usize]) {
        for process in processes {
            self.kill_process(*process);
        }
    }

    fn set_paused(&mut self, command: &Value, paused: bool) -> Reply {
        let node = self.node(command.get("node"))?;
        self.world.nodes[node].paused = paused;
        if !paused {
            self.schedule.resume(Pause::Node(node));
        }
        Ok(Value::object([]))
    }

    fn break_links(&mut self, command: &Value, effect: Effect) -> Reply {
        let links = command.get("links").list().ok_or("links: a list of pairs of nodes is needed")?;
        let link = |pair: &Value| match pair.list() {
            Some([from, to]) => Ok((self.node(from)?, self.node(to)?)),
            _ => Err("links: a pair of nodes is needed".to_string()),
        };
        let links: Vec<Link> = links.iter().map(link).collect::<Result<_, _>>()?;
        self.world.break_links(Self::fault(command)?, &links, effect);
        Ok(Value::object([]))
    }
    fn mend(&mut self, command: &Value) -> Reply {
        let hits = self.world.mend_links(Self::fault(command)?);
        let name = |node: usize| Value::from(self.world.nodes[node].name.as_str());
        let links = hits.into_iter().map(|((from, to), hits)| Value::List(vec![name(from), name(to), hits.into()]));
        Ok(Value::object([("links", Value::List(links.collect()))]))
    }

    fn set_clock(&mut self, command: &Value) -> Reply {
        let node = self.node(command.get("node"))?;
        if let Some(offset_ms) = command.get("offset_ms").number() {
            let before = self.clock.skew(node);
            self.clock.set_skew(node, (offset_ms * MILLISECOND as f64) as i64);
            self.follow_jump(&self.processes_of(node), self.clock.skew(node) - before);
        }
        if let Some(millionths) = command.get("drift_ppm").number() {
            self.clock.set_drift(node, millionths as i64);
        }
        Ok(Value::object([("offset_ms", (self.clock.skew(node) as f64 / MILLISECOND as f64).into())]))
    }

    /// Without power nothing is sent any more, not even that connections end.
    fn power(&mut self, command: &Value) -> Reply {
        let node = self.node(command.get("node"))?;
        self.world.nodes[node].is_off = true;
        self.world.nodes[node].paused = false;
        self.kill_all(&self.processes_of(node));
        self.shared_files.retain(|(other, _), _| *other != node);
        let disk = self.disks.get_mut(&node).ok_or("this node has no disk that could forget")?;
        let loss = disk.lose_power();
        Ok(Value::object([("bytes", loss.bytes.into()), ("names", loss.names.into())]))
    }
    fn impair(&mut self, command: &Value) -> Reply {
        let node = self.node(command.get("node"))?;
        let (delay_ms, error) = (command.get("delay_ms").number(), command.get("error").text());
        let kind = command.get("kind").text().unwrap_or("");
        let impairment = Impairment::read(kind, delay_ms.unwrap_or(0.0), error.unwrap_or(""))?;
        let disk = self.disks.get_mut(&node).ok_or("this node has no disk that could go bad")?;
        if !disk.impair(Self::fault(command)?, impairment) {
            return Err("another fault of this disk is in force".into());
        }
        Ok(Value::object([]))
    }
    fn repair(&mut self, command: &Value) -> Reply {
        let name = Self::fault(command)?;
        let repaired: Vec<(u64, Vec<i32>)> = self.disks.values_mut().filter_map(|disk| disk.repair(name)).collect();
        let mut total = 0;
        for (hits, waiting) in repaired {
            total += hits;
            for tid in waiting {
                self.look_again(tid);
            }
        }
        Ok(Value::object([("hits", total.into())]))
    }
}

fn shape(command: &Value) -> Result<Shape, String> {
    let number = |name: &str| match command.get(name) {
        Value::Null => Ok(0.0),
        value => value.number().filter(|n| *n >= 0.0).ok_or_else(|| format!("{name}: a number is needed")),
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
