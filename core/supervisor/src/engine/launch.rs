//! Launching of programs through the zygote.
use super::Engine;
use super::control::COMMAND;
use super::kernel::root::Root;
use super::record::Record;
use super::syscalls::{Answer, Caller, Outcome::*};
use super::threads::WaitFor;
use super::zygote::{Program, Role};
use crate::config;
use std::os::unix::fs::MetadataExt;

/// The user and group ID that programs see by default.
pub const DEFAULT_ID: u32 = 1000;

/// The progress of the program that the zygote is starting. The zygote starts one program at a time.
#[derive(Clone, Copy, Default, PartialEq)]
pub enum Launch {
    #[default]
    None,
    /// The zygote is about to fork the new program's process.
    Forking,
    /// The new program's process exists but has not called `execve`. The field is the index of the process.
    Preparing(usize),
}

impl Engine {
    pub(super) fn program(&self, described: config::Program) -> Result<Program, String> {
        let node = self.world.nodes.iter().skip(1).position(|node| node.name == described.node);
        let node = node.ok_or_else(|| format!("unknown node {:?}", described.node))? + 1;
        let user = described.user.unwrap_or(DEFAULT_ID);
        Ok(Program {
            node,
            name: described.name,
            arguments: described.argv,
            environment: described.env,
            directory: described.directory,
            log: described.log,
            log_name: described.log_name,
            ids: (!self.is_outside(node)).then_some((user, described.group.unwrap_or(user))),
            is_maelstrom: described.is_maelstrom,
            is_forwarded: described.is_forwarded,
        })
    }

    /// Queues a program for launch. The program starts when the zygote is next scheduled.
    pub(super) fn launch(&mut self, program: Program) {
        self.world.nodes[program.node].is_off = false;
        if !program.name.starts_with(COMMAND) {
            self.world.nodes[program.node].has_stopped = false;
        }
        if program.is_maelstrom {
            self.world.add_maelstrom_stdio(program.node);
        }
        if program.is_forwarded {
            self.forwarded_programs.insert(program.name.clone());
        }
        self.log_start(&program);
        self.to_launch.push_back(program.name.clone());
        self.programs.insert(program.name.clone(), program);
        self.retry_call(self.zygote.pid);
    }

    /// Handles the zygote's `NEXT_PROGRAM` call, which blocks until there is a program to start.
    pub(super) fn next_program(&mut self) -> Answer {
        while let Some(name) = self.to_launch.front().filter(|_| self.launch == Launch::None) {
            let (program, node) = (&self.programs[name], self.programs[name].node);
            let role = match self.container(node) {
                None => Role::Plain,
                Some(_) if name.starts_with(COMMAND) || self.is_container_running(node) => Role::Member,
                Some(container) if container.has_init => Role::ChildOfInit,
                Some(_) => Role::PidOne,
            };
            match self.zygote.prepare(program, &executable(program, &self.root(node)), role) {
                Ok(()) => {
                    if role.starts_container() {
                        self.renew_container(node);
                    }
                    self.launch = Launch::Forking;
                    return Ok(Return(0));
                }
                Err(why) => Record::count(&mut self.record.unsupported, format!("cannot start {name}: {why}")),
            }
            self.to_launch.pop_front();
        }
        Ok(Wait(WaitFor::Objects(vec![]), None))
    }

    /// Returns whether this system call is part of launching a program. The zygote and its child make such calls. They
    /// operate on the host, and are not emulated.
    pub(super) fn is_preparation(&self, c: Caller) -> bool {
        let [number, ..] = c.args;
        let is_launcher = c.process == 0 || self.launch == Launch::Preparing(c.process);
        // An error message goes to the log, which may already be a simulated pipe.
        let is_logging = c.number == libc::SYS_write && self.object(c, number).is_some();
        is_launcher && !is_logging && !matches!(c.number, libc::SYS_clone | libc::SYS_execve | libc::SYS_exit_group)
    }

    /// Ends the launch of `process`, so that the zygote can start the next program. Ignores any other process.
    pub(super) fn finish_launch(&mut self, process: usize) {
        if self.launch == Launch::Preparing(process) {
            self.launch = Launch::None;
            self.files.forget_devices(self.processes[process].node);
            if !self.processes[process].program.starts_with(COMMAND) {
                self.announce_state();
            }
            self.retry_call(self.zygote.pid);
        }
    }
}

/// Returns the path of a program's file. A name without a slash is looked up in the program's `PATH`.
fn executable(program: &Program, root: &Root) -> String {
    let name = &program.arguments[0];
    let search = program.environment.iter().find(|(variable, _)| variable == "PATH" && !name.contains('/'));
    let is_executable = |path: &String| {
        let found = root.open(path, libc::O_PATH).and_then(|file| file.metadata());
        found.is_ok_and(|found| found.is_file() && found.mode() & 0o111 != 0)
    };
    let mut candidates = search.into_iter().flat_map(|(_, path)| path.split(':')).map(|at| format!("{at}/{name}"));
    candidates.find(is_executable).unwrap_or_else(|| name.clone())
}
