//! The zygote, the process that launches every simulated program.
//!
//! The supervisor forks the init process of a PID namespace that contains the whole simulation. That process creates
//! the namespaces of each node (see `namespaces`), forks the zygote, and becomes a `reaper`.
//!
//! The zygote installs the seccomp filter once, so that a single listener receives the calls of all programs. It then
//! blocks in the `NEXT_PROGRAM` call. Each time the call returns, the zygote forks and executes the next program. The
//! supervisor describes that program in shared memory.
//!
//! The supervisor may have other threads when it forks, so code that runs in these processes must not allocate or take
//! locks.
#![allow(unsafe_op_in_unsafe_fn, reason = "nearly every line after the fork is a call of libc")]
mod exec;
mod init;
mod limits;
mod namespaces;
mod process;
mod reaper;
pub mod view;

pub use limits::unmet_limits;

use super::arch::abi::PRIVATE_CALLS;
use super::exit::EXIT_TIMEOUT;
use super::kernel::listener::Listener;
use super::kernel::{procfs, root::Root, sys};
use libc::sock_filter;
use std::fs;
use std::io::{Error, Result};
use std::os::fd::{AsFd, AsRawFd, FromRawFd, OwnedFd};
use std::sync::atomic::{AtomicBool, AtomicI32, Ordering::SeqCst};
use std::time::{Duration, Instant};
use view::View;

/// The private system call in which the zygote blocks until there is a program to start.
pub const NEXT_PROGRAM: i64 = PRIVATE_CALLS[0];
/// The private system call with which a Maelstrom program or a container obtains simulated pipes as its standard
/// streams before `execve`.
pub const ATTACH_STDIO: i64 = PRIVATE_CALLS[1];

const TEXT_MAX: usize = 1 << 18;
const WORDS_MAX: usize = 4096;

/// The stages of the zygote's startup. The supervisor and the zygote complete the stages in turn.
#[derive(Clone, Copy)]
enum Stage {
    UserMapped = 1,
    NodesCreated,
    Traced,
    Listening,
}

#[repr(C)]
struct Shared {
    /// The latest `Stage`, or the negated errno with which the zygote failed.
    stage: AtomicI32,
    /// The location of a failure in setting up namespaces: the index of the node, and the index of its mount entry.
    failed: [AtomicI32; 2],
    listener: AtomicI32,
    /// A pidfd for the zygote, or 0 if it does not exist yet.
    zygote: AtomicI32,
    has_fixed_addresses: AtomicBool,
    /// A pidfd for the init process of each node, or 0 if the node has no namespaces.
    inits: [AtomicI32; crate::config::NODES_MAX + 1],
    launch: Launch,
}

/// The place of a program among the processes of its node.
#[derive(Clone, Copy, PartialEq)]
#[repr(u8)]
pub enum Role {
    /// The node is not a container.
    Plain,
    /// The program starts a container, and is its PID 1.
    PidOne,
    /// The program starts a container whose PID 1 is an init process.
    ChildOfInit,
    /// The program joins a running container.
    Member,
}

impl Role {
    pub fn starts_container(self) -> bool {
        matches!(self, Role::PidOne | Role::ChildOfInit)
    }
}

#[repr(C)]
struct Launch {
    node: usize,
    role: Role,
    arguments: usize,
    variables: usize,
    user: Option<u32>,
    is_maelstrom: bool,
    /// Null-terminated strings: the working directory, the log path (possibly empty), the executable, the arguments
    /// and the environment.
    text: [u8; TEXT_MAX],
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Program {
    pub name: String,
    pub node: usize,
    pub arguments: Vec<String>,
    pub environment: Vec<(String, String)>,
    pub directory: String,
    /// The host path of the log file. If empty, output goes to the supervisor's own output.
    pub log: String,
    /// The name under which the output log records the program's output, if it does.
    pub log_name: Option<String>,
    /// The user and group IDs that the program sees. If this field is `None`, the program keeps the supervisor's IDs
    /// and privileges.
    pub ids: Option<(u32, u32)>,
    /// Whether standard input and output carry Maelstrom messages.
    pub is_maelstrom: bool,
    /// Whether the program sees published ports.
    pub is_forwarded: bool,
}

pub struct Zygote {
    pub pid: i32,
    /// The process ID of the simulation's init process.
    pub init_pid: i32,
    /// A pidfd for that process. Unlike a PID, a pidfd never comes to refer to a different process.
    init: OwnedFd,
    shared: *mut Shared,
}

impl Zygote {
    /// Forks the zygote, which waits for [`Zygote::listen`] so that the tracer can attach first. `views` has an element
    /// for each node that needs its own namespaces.
    pub fn start_isolated(filter: &mut [sock_filter], views: &mut [Option<View>]) -> Result<Zygote> {
        let separate = libc::CLONE_NEWPID | libc::CLONE_NEWIPC;
        // Root needs no user namespace, and would lose access to the files of other users in one.
        if sys::effective_ids().0 == 0 {
            match Self::start(filter, views, separate) {
                Err(error) if error.raw_os_error() == Some(libc::EPERM) => {}
                result => return result,
            }
        }
        Self::start(filter, views, separate | libc::CLONE_NEWUSER)
    }

    pub fn start_shared(filter: &mut [sock_filter]) -> Result<Zygote> {
        Self::start(filter, &mut [], 0)
    }

    fn start(filter: &mut [sock_filter], views: &mut [Option<View>], flags: i32) -> Result<Zygote> {
        // SAFETY: the kernel chooses the address, so no existing mapping is replaced.
        let shared = unsafe {
            let (rights, flags) = (libc::PROT_READ | libc::PROT_WRITE, libc::MAP_SHARED | libc::MAP_ANONYMOUS);
            libc::mmap(std::ptr::null_mut(), size_of::<Shared>(), rights, flags, -1, 0)
        };
        if shared == libc::MAP_FAILED {
            return Err(Error::last_os_error());
        }
        let shared: *mut Shared = shared.cast();
        // The zygote shares the descriptor table at first, so that the supervisor receives the listener and the pidfds.
        // Containers forbid `pidfd_getfd`, and the filter would intercept an attempt to send them.
        // SAFETY: without `CLONE_VM` this is a fork, so the child has its own copy of the memory.
        let pid = unsafe { libc::syscall(libc::SYS_clone, flags | libc::CLONE_FILES | libc::SIGCHLD, 0, 0, 0, 0) };
        match pid as i32 {
            // SAFETY: this is the forked child. The mapping is never unmapped, and zeros are a valid `Shared`.
            0 => unsafe { process::main(&*shared, filter, views) },
            -1 => Err(Error::last_os_error()),
            init_pid => {
                let mut zygote = Zygote { pid: 0, init_pid, init: sys::pidfd_open(init_pid)?, shared };
                if flags & libc::CLONE_NEWUSER != 0 {
                    map_user(init_pid)?;
                }
                zygote.shared().stage.store(Stage::UserMapped as i32, SeqCst);
                zygote.await_stage(Stage::NodesCreated).map_err(|error| zygote.explain(error, views))?;
                zygote.pid = procfs::pid_of(zygote.shared().zygote.load(SeqCst))?;
                Ok(zygote)
            }
        }
    }

    fn shared(&self) -> &Shared {
        // SAFETY: the mapping is never unmapped, and the zygote writes only to its atomic fields.
        unsafe { &*self.shared }
    }

    fn await_stage(&self, stage: Stage) -> Result<()> {
        for _ in 0..600_000 {
            match self.shared().stage.load(SeqCst) {
                error @ ..0 => return Err(Error::from_raw_os_error(-error)),
                reached if reached >= stage as i32 => return Ok(()),
                _ => std::thread::sleep(Duration::from_micros(100)),
            }
        }
        Err(Error::other("timed out after 60 s"))
    }

    /// If the zygote failed to create a mount, adds the path of the mount point to `error`.
    fn explain(&self, error: Error, views: &[Option<View>]) -> Error {
        let [node, entry] = [0, 1].map(|i| self.shared().failed[i].load(SeqCst) as usize);
        match views.get(node).and_then(|view| view.as_ref()?.entries.get(entry)) {
            Some(entry) => Error::other(format!("cannot mount {}: {error}", entry.at.to_string_lossy())),
            None => error,
        }
    }

    /// Returns whether address space layout randomization is disabled. Containers usually forbid disabling it.
    pub fn has_fixed_addresses(&self) -> bool {
        self.shared().has_fixed_addresses.load(SeqCst)
    }

    pub fn root(&self, node: usize) -> Result<Root> {
        match self.shared().inits[node].load(SeqCst) {
            0 => Root::of(self.pid),
            init => Root::of(procfs::pid_of(init)?),
        }
    }

    /// Returns whether `pid` is one of the reapers that can be the parent of a process on `node`.
    pub fn is_reaper(&self, pid: i32, node: usize) -> bool {
        let node_init = self.shared().inits[node].load(SeqCst);
        pid == self.init_pid || node_init != 0 && procfs::pid_of(node_init).is_ok_and(|init| init == pid)
    }

    /// Waits for the simulation's init process, which exits after the zygote. The CPU time of all programs then counts
    /// as that of the supervisor's children.
    pub fn await_init(&self) {
        let began = Instant::now();
        while !sys::reap(self.init.as_fd()) && began.elapsed() < EXIT_TIMEOUT {
            std::thread::sleep(Duration::from_millis(1));
        }
    }

    /// Lets the zygote install the seccomp filter, and returns the listener that receives the system calls of all
    /// programs.
    pub fn listen(&self) -> Result<Listener> {
        self.shared().stage.store(Stage::Traced as i32, SeqCst);
        self.await_stage(Stage::Listening)?;
        // SAFETY: the zygote opened the descriptor in the table that it shares with this process, and never closes it.
        Ok(Listener(unsafe { OwnedFd::from_raw_fd(self.shared().listener.load(SeqCst)) }))
    }

    /// Writes the description of the next program to the shared memory. `executable` is the path of the program's file.
    /// The zygote must have finished reading the previous description.
    pub fn prepare(&self, program: &Program, executable: &str, role: Role) -> std::result::Result<(), String> {
        let variables = program.environment.iter().map(|(name, value)| format!("{name}={value}"));
        let first = [program.directory.clone(), program.log.clone(), executable.to_string()];
        let mut text = vec![];
        for word in first.into_iter().chain(program.arguments.iter().cloned()).chain(variables) {
            text.extend_from_slice(word.as_bytes());
            text.push(0);
        }
        if text.len() > TEXT_MAX || program.arguments.len() + program.environment.len() + 2 > WORDS_MAX {
            return Err("its arguments and environment are too long".into());
        }
        // SAFETY: the mapping is never unmapped. The zygote is blocked in `NEXT_PROGRAM`, so it is not reading.
        let launch = unsafe { &mut (*self.shared).launch };
        (launch.node, launch.role, launch.is_maelstrom) = (program.node, role, program.is_maelstrom);
        (launch.arguments, launch.variables) = (program.arguments.len(), program.environment.len());
        launch.user = program.ids.map(|(user, _)| user);
        launch.text[..text.len()].copy_from_slice(&text);
        Ok(())
    }
}

impl Drop for Zygote {
    fn drop(&mut self) {
        // Killing the init process of a PID namespace kills every process in it.
        let process = self.init.as_raw_fd();
        // SAFETY: `process` is an open pidfd, and the `siginfo` argument may be null.
        unsafe { libc::syscall(libc::SYS_pidfd_send_signal, process, libc::SIGKILL, 0, 0) };
    }
}

/// Maps the supervisor's user and group to the same IDs in the user namespace of process `pid`.
fn map_user(pid: i32) -> Result<()> {
    let (user, group) = sys::effective_ids();
    fs::write(format!("/proc/{pid}/uid_map"), format!("{user} {user} 1"))?;
    fs::write(format!("/proc/{pid}/setgroups"), "deny")?;
    fs::write(format!("/proc/{pid}/gid_map"), format!("{group} {group} 1"))
}
