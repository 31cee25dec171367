//! Passes the programs' starts, exits and writes to the output log. See `world::output_log`.
use super::Engine;
use super::control::COMMAND;
use super::disk::handles::id_of;
use super::disk::{FileId, OpenFile};
use super::kernel::memory::TRANSFER_MAX;
use super::syscalls::Caller;
use super::zygote::Program;

impl Engine {
    pub(super) fn log_start(&mut self, program: &Program) {
        if !program.name.starts_with(COMMAND) {
            self.begin_start(program.node);
        }
        let (Some(log), Some(name)) = (&mut self.world.output, &program.log_name) else { return };
        log.open(&program.name, &self.world.nodes[program.node].name, name);
        log.note(self.clock.now(), &program.name, (!program.name.starts_with(COMMAND)).then_some("started"));
    }

    /// Logs the exit of `process` if it is the main process of a program.
    pub(super) fn log_exit(&mut self, process: usize) {
        let process = &self.processes[process];
        let Some(log) = self.world.output.as_mut().filter(|_| process.is_main) else { return };
        let event = match libc::WIFEXITED(process.status) {
            true => format!("exited with status {}", libc::WEXITSTATUS(process.status)),
            false => format!("was killed by signal {}", libc::WTERMSIG(process.status)),
        };
        log.note(self.clock.now(), &process.program, (!process.program.starts_with(COMMAND)).then_some(&event));
    }

    /// Logs a write that the kernel is about to execute, if `file` is a log.
    pub(super) fn log_write(&mut self, c: Caller, file: &OpenFile, buffers: &[(u64, usize)]) {
        let Some(key) = self.source_of(c, file) else { return };
        let Ok(bytes) = self.gather(c, buffers, 0, TRANSFER_MAX) else { return };
        if !self.processes[c.process].program.starts_with(COMMAND) {
            self.pass_log(c.node, &key, &bytes);
        }
        if let Some(log) = &mut self.world.output {
            log.write(self.clock.now(), &key, &bytes);
        }
    }

    /// Returns whether `file` receives the standard output and standard error of the caller's program.
    pub(super) fn is_output(&self, c: Caller, file: FileId) -> bool {
        let program = self.programs.get(&self.processes[c.process].program);
        program.is_some_and(|program| std::fs::metadata(&program.log).is_ok_and(|data| id_of(&data) == file))
    }

    fn source_of(&mut self, c: Caller, file: &OpenFile) -> Option<String> {
        let (log, program) = (self.world.output.as_mut()?, &self.processes[c.process].program);
        let source = log.sources.get_mut(program)?;
        if source.file.is_none() {
            source.file = std::fs::metadata(&self.programs.get(program)?.log).ok().map(|data| id_of(&data));
        }
        if source.file == Some(file.id) {
            return Some(program.clone());
        }
        let path = self.config.log_files.iter().find(|path| file.path.ends_with(path))?;
        let node = &self.world.nodes[c.node].name;
        let key = format!("{node}/{path}");
        log.open(&key, node, &path.replace('/', "_"));
        Some(key)
    }
}
