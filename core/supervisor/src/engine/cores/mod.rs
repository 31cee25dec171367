//! Core files of a node's processes at a given virtual time.
//!
//! The registers of a thread can be read only after its system call has returned. The supervisor therefore makes the
//! pending calls fail, and kills the processes after the dump. The history remains valid up to the time of the dump.
mod elf;

use super::arch::GeneralRegisters;
use super::clock::{PAGE, START, code};
use super::tracer::mappings;
use super::tracer::registers::{self, Registers};
use super::{Ending, Engine};
use serde_json::json;
use std::fs;
use std::io::{Result, Write};
use std::path::Path;

/// The file that lists the core files in their directory, one JSON object per line.
const INDEX: &str = "cores.jsonl";
/// The maximum depth of calls within the clock code.
const DEPTH_MAX: usize = 4;

impl Engine {
    /// Writes the core files that the configuration's `cores` field requests, once the virtual clock has passed the
    /// requested time.
    pub(super) fn dump_cores(&mut self) {
        let now = self.clock.now();
        let Some(cores) = self.config.cores.take_if(|cores| START + cores.at_ns < now) else { return };
        self.register_new_threads();
        let is_wanted = |process: &usize| cores.nodes.contains(&self.world.nodes[self.processes[*process].node].name);
        let mut processes: Vec<usize> = self.pids.values().copied().filter(is_wanted).collect();
        processes.retain(|process| !self.processes[*process].is_init);
        processes.sort_unstable();
        // The death of one process would wake the others, so all are dumped first.
        if let Err(error) = processes.iter().try_for_each(|process| self.dump(*process, Path::new(&cores.directory))) {
            self.ending = Some(Ending::Stuck(format!("cannot write a core file to {}: {error}", cores.directory)));
        }
        for process in processes {
            if self.processes[process].is_alive {
                self.kill_process(process);
            }
        }
    }

    fn dump(&self, process: usize, directory: &Path) -> Result<()> {
        let mut threads: Vec<_> = self.threads.values().filter(|thread| thread.process == process).collect();
        threads.sort_by_cached_key(|thread| thread.order);
        let tids: Vec<i32> = threads.iter().map(|thread| thread.tid).collect();
        let Some(&tid) = tids.first() else { return Ok(()) };
        let end_calls = || {
            for thread in &threads {
                self.listener.answer(thread.call.id, Err(libc::EINTR));
            }
        };
        let mut states = registers::stop_and_read(&self.channel, &tids, end_calls)?;
        states.iter_mut().for_each(|state| leave_clock_code(tid, state));

        let process = &self.processes[process];
        let name = format!("{}.{}.core", process.program, process.inner_id);
        let ids = threads.iter().map(|thread| thread.inner_id);
        elf::write(&directory.join(&name), tid, process.inner_id, &ids.zip(states).collect::<Vec<_>>())?;
        let executable = fs::read_link(format!("/proc/{tid}/exe"))?;
        let node = &self.world.nodes[process.node].name;
        // A debugger opens code by its real path, and also by the path that the loader used.
        let code = mappings::of(tid)?.into_iter().filter(|mapping| mapping.is_executable && mapping.inode != 0);
        let paths: Vec<String> = code.map(|mapping| mapping.name).chain(self.library_paths(process.node)).collect();
        let entry = json!({"node": node, "file": name, "executable": executable.to_string_lossy(), "paths": paths});
        writeln!(fs::File::options().create(true).append(true).open(directory.join(INDEX))?, "{entry}")
    }
}

/// If a thread is in the vDSO replacement (`clock::code`), unwinds its registers to the calling function. A debugger
/// cannot unwind through the replacement.
fn leave_clock_code(tid: i32, state: &mut Registers) {
    let registers = &mut state.general;
    for _ in 0..DEPTH_MAX {
        if (code::ADDRESS..code::ADDRESS + PAGE as u64).contains(&registers.instruction_pointer()) {
            registers.unwind_clock_code(tid);
        }
    }
}
