//! The life cycle of a container, which is a node that runs an image.
//!
//! The node's mounts last for the whole simulation. Each start gets a new PID namespace, whose PID 1 is the first
//! program or a small init process. Further programs and commands join that namespace, and die with its PID 1.
use super::Engine;
use super::disk::handles::{file_system_of, link_to, mount_of, pin};
use super::kernel::listener::Place;
use super::kernel::procfs::Status;
use super::launch::Launch;
use super::syscalls::{Answer, Caller, Identity, Limits, Outcome::*};
use super::threads::Process;
use super::world::pipe::Pipe;
use super::zygote::view::{GENERATED, LINKS, memory_mounts};
use crate::config::{Container, MountSource};
use libc::*;
use std::fs::{self, File};
use std::io::Write;
use std::path::Path;

impl Engine {
    /// Returns the settings of `node` if it is a container.
    pub(super) fn container(&self, node: usize) -> Option<&Container> {
        self.config.nodes[node.checked_sub(1)?].image.as_ref().map(|image| &image.container)
    }

    /// Returns whether `process` is the PID 1 of a container.
    pub(super) fn is_pid_one(&self, process: usize) -> bool {
        self.processes[process].inner_id == 1 && self.container(self.processes[process].node).is_some()
    }

    pub(super) fn is_container_running(&self, node: usize) -> bool {
        self.processes_of(node).into_iter().any(|process| self.is_pid_one(process))
    }

    /// Gives a new process its credentials and limits. Those of a program's main process come from the configuration.
    pub(super) fn inherit(&mut self, process: usize) {
        let Process { parent, node, is_main, ref program, .. } = self.processes[process];
        let (identity, limits, root) = match &self.processes[parent] {
            _ if is_main => {
                let container = self.container(node);
                let identity = self.programs[program].ids.map(|ids| Identity::new(ids, container));
                (identity, container.map(Limits::of), None)
            }
            parent => (parent.identity.clone(), parent.limits.clone(), parent.root.clone()),
        };
        let new = &mut self.processes[process];
        (new.identity, new.limits, new.root) = (identity, limits, root);
        // Only an init process forks before it has loaded a program. Its child continues the launch.
        if self.launch == Launch::Preparing(parent) {
            self.processes[parent].is_init = true;
            self.launch = Launch::Preparing(process);
        }
    }

    /// Resets the files that a container engine creates anew for each start.
    pub(super) fn renew_container(&mut self, node: usize) {
        self.semaphores.clear(node);
        self.files.renew(node);
        let root = self.root(node);
        if let Some(devices) = root.open("/dev", O_PATH).ok().filter(|_| self.is_topmost(node, "/dev")) {
            clear(&devices, |name| LINKS.iter().any(|(link, _)| Path::new("/dev").join(name) == Path::new(link)));
        }
        for (at, memory) in memory_mounts(&self.config.nodes[node - 1]) {
            let Ok(directory) = root.open(&at, O_PATH) else { continue };
            // Another mount may hide this one.
            if file_system_of(&directory) == TMPFS_MAGIC && self.is_topmost(node, &at) {
                clear(&directory, |_| false);
                self.files.set_owner(&directory, memory.owner, memory.mode);
            }
        }
        let texts = [self.world.hosts_file(node), format!("{}\n", self.hostname(node)), self.world.resolver_file(node)];
        for (path, text) in GENERATED.into_iter().zip(texts) {
            let is_own = !self.config.nodes[node - 1].mounts.iter().any(|mount| mount.at == path);
            let mounts = ["/etc", path].map(|path| root.open(path, O_PATH).map(|file| mount_of(&file)).ok());
            if is_own && mounts[0] != mounts[1] {
                let _ = root.open(path, O_WRONLY | O_TRUNC).and_then(|mut file| file.write_all(text.as_bytes()));
            }
        }
    }

    /// Returns whether the configuration mounts nothing of the host at `at`, or over it.
    fn is_topmost(&self, node: usize, at: &str) -> bool {
        let mounts = &self.config.nodes[node - 1].mounts;
        let above = mounts.iter().rfind(|mount| Path::new(at).starts_with(&mount.at));
        above.is_none_or(|mount| mount.at == at && matches!(mount.source, MountSource::Temporary(_)))
    }

    /// Kills the other processes of a container whose PID 1, `process`, is about to exit. Ignores any other process.
    ///
    /// The kernel would kill them too, but they would exit in an order that varies between runs.
    pub(super) fn stop_container(&mut self, process: usize) {
        if self.is_pid_one(process) {
            let mut others = self.processes_of(self.processes[process].node);
            others.retain(|other| *other != process);
            others.sort_unstable();
            self.kill_all(&others);
        }
    }

    /// Ends the PID 1 whose thread `tid` has caused the fatal `signal`. See [`is_fatal_to_pid_one`].
    pub(super) fn crash_container(&mut self, tid: i32, signal: i32) -> bool {
        self.register_new_threads();
        let Some(process) = self.threads.get(&tid).map(|thread| thread.process) else { return false };
        self.end_process(process, Some(signal));
        true
    }

    /// Replaces the caller's standard output and standard error with pipes that lead to its log.
    pub(super) fn attach_log(&mut self, c: Caller) -> Answer {
        for number in [1, 2] {
            let program = &self.programs[&self.processes[c.process].program];
            let log = File::options().append(true).open(&program.log).map_err(|_| EIO)?;
            let mut pipe = Pipe::new(None);
            (pipe.log, pipe.readers.open) = (Some((log, program.name.clone())), 1);
            let pipe = self.world.add_pipe(pipe);
            let end = self.world.open_pipe(pipe, false, true, false);
            self.install_descriptor(c, end, Place { number: Some(number), ..Place::default() })?;
        }
        Ok(Return(0))
    }
}

/// Returns whether the stopped thread `tid` belongs to a PID 1, and has caused a fault that no handler will catch.
///
/// Linux lets no fault kill a PID 1 that is being traced. The thread would repeat the faulting instruction forever.
/// Must be called in the tracer thread.
pub fn is_fatal_to_pid_one(tid: i32, signal: i32) -> bool {
    if !matches!(signal, SIGSEGV | SIGBUS | SIGILL | SIGFPE | SIGTRAP | SIGSYS) {
        return false;
    }
    // SAFETY: `siginfo_t` consists of integers, and `PTRACE_GETSIGINFO` writes one `siginfo_t`.
    let is_from_kernel = unsafe {
        let mut information: siginfo_t = std::mem::zeroed();
        ptrace(PTRACE_GETSIGINFO, tid, 0, &mut information) == 0 && information.si_code > 0
    };
    let status = Status::of(tid);
    is_from_kernel && status.is_pid_one() && status.signals("SigCgt:") & super::signals::bit(signal) == 0
}

/// Removes the contents of a directory, except for mount points and the directories that lead to them. `is_kept` gets
/// the relative path of any other file.
fn clear(top: &File, is_kept: impl Fn(&Path) -> bool) {
    let (mount, top) = (mount_of(top), link_to(top));
    let (mut pending, mut directories) = (vec![top.clone()], vec![]);
    while let Some(directory) = pending.pop() {
        for path in fs::read_dir(&directory).into_iter().flatten().flatten().map(|entry| entry.path()) {
            let file = pin(&path, O_NOFOLLOW).ok().filter(|file| mount_of(file) == mount);
            match file.and_then(|file| file.metadata().ok()) {
                Some(data) if data.is_dir() => pending.push(path),
                Some(_) if !path.strip_prefix(&top).is_ok_and(&is_kept) => drop(fs::remove_file(path)),
                _ => {}
            }
        }
        directories.push(directory);
    }
    for directory in directories.iter().skip(1).rev() {
        let _ = fs::remove_dir(directory);
    }
}
