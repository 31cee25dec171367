//! The code that the simulation's init process and the zygote run.
use super::view::View;
use super::{NEXT_PROGRAM, Shared, Stage, exec, limits, namespaces, reaper};
use crate::engine::kernel::filter;
use libc::*;
use std::sync::atomic::Ordering::SeqCst;

/// The highest process IDs under the two usual values of `kernel.pid_max`.
const HIGHEST_IDS: [pid_t; 2] = [(1 << 22) - 1, (1 << 15) - 1];

/// Runs the simulation's init process, which creates the nodes and the zygote.
///
/// # Safety
///
/// Must be called in a newly forked child.
pub(super) unsafe fn main(shared: &Shared, filter: &mut [sock_filter], views: &mut [Option<View>]) -> ! {
    prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0);
    prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0);
    await_stage(shared, Stage::UserMapped);
    reset_inherited_state();
    shared.has_fixed_addresses.store(personality(ADDR_NO_RANDOMIZE as c_ulong) >= 0, SeqCst);
    for (node, view) in views.iter_mut().enumerate() {
        let Some(view) = view else { continue };
        match namespaces::create(view) {
            Ok(init) => shared.inits[node].store(init, SeqCst),
            Err((entry, errno)) => {
                shared.failed[0].store(node as i32, SeqCst);
                shared.failed[1].store(entry, SeqCst);
                fail(shared, errno);
            }
        }
    }
    match fork_zygote() {
        -1 => fail(shared, *__errno_location()),
        0 => launch_programs(shared, filter, !views.is_empty()),
        zygote => reaper::serve_simulation(zygote),
    }
}

/// Forks a process that shares the caller's descriptors. In a PID namespace, it takes an ID outside the sequence,
/// because a recorded history may depend on the IDs of the harness and its client programs.
unsafe fn fork_zygote() -> pid_t {
    if reaper::is_init() {
        for id in &HIGHEST_IDS {
            let mut arguments: clone_args = std::mem::zeroed();
            arguments.flags = CLONE_FILES as u64;
            arguments.exit_signal = SIGCHLD as u64;
            arguments.set_tid = std::ptr::from_ref(id) as u64;
            arguments.set_tid_size = 1;
            if let child @ 0.. = syscall(SYS_clone3, &arguments, size_of::<clone_args>()) {
                return child as pid_t;
            }
        }
    }
    syscall(SYS_clone, CLONE_FILES | SIGCHLD, 0, 0, 0, 0) as pid_t
}

/// Runs the zygote.
unsafe fn launch_programs(shared: &Shared, filter: &mut [sock_filter], is_isolated: bool) -> ! {
    prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0);
    let own = syscall(SYS_pidfd_open, syscall(SYS_getpid), 0) as c_int;
    shared.zygote.store(own, SeqCst);
    shared.stage.store(Stage::NodesCreated as i32, SeqCst);
    await_stage(shared, Stage::Traced);
    limits::apply();
    let listener = filter::install(filter);
    if listener < 0 {
        fail(shared, *__errno_location());
    }
    shared.listener.store(listener, SeqCst);
    shared.stage.store(Stage::Listening as i32, SeqCst);
    // Stop sharing descriptors with the supervisor.
    syscall(SYS_close_range, listener, listener, CLOSE_RANGE_UNSHARE);
    // A pidfd for the latest PID 1 of each container, or 0.
    let mut containers = [0; crate::config::NODES_MAX + 1];
    while syscall(NEXT_PROGRAM) >= 0 {
        let (launch, node) = (&shared.launch, shared.launch.node);
        let (init, container) = (shared.inits[node].load(SeqCst), &mut containers[node]);
        let fork = |namespaces: c_int| {
            // The zygote runs only when it is scheduled, so it could not reap a program in time.
            let child = syscall(SYS_clone, CLONE_PARENT | SIGCHLD, 0, 0, 0, 0);
            if child == 0 {
                exec::run(launch, init, namespaces);
            }
            child
        };
        // `setns` and `unshare` select the PID namespace of the next child.
        if launch.role.starts_container() && setns(own, CLONE_NEWPID) == 0 && unshare(CLONE_NEWPID) == 0 {
            if *container > 0 {
                close(*container);
            }
            *container = syscall(SYS_pidfd_open, fork(0), 0) as c_int;
        } else if *container <= 0 || setns(*container, CLONE_NEWPID) != 0 || fork(*container) < 0 {
            // A command also gets here if its container has just stopped.
            if is_isolated {
                setns(if init == 0 { own } else { init }, CLONE_NEWPID);
            }
            fork(init);
        }
    }
    _exit(0)
}

/// Waits until the supervisor reaches `stage`, or until a timeout.
///
/// The zygote normally gets a signal when the supervisor dies. The timeout is needed because the supervisor may die
/// before the zygote has requested that signal.
unsafe fn await_stage(shared: &Shared, stage: Stage) {
    for _ in 0..600_000 {
        if shared.stage.load(SeqCst) >= stage as i32 {
            return;
        }
        usleep(100);
    }
    fail(shared, ETIMEDOUT)
}

unsafe fn fail(shared: &Shared, errno: c_int) -> ! {
    shared.stage.store(-errno, SeqCst);
    _exit(1)
}

/// Resets the process state that programs would otherwise inherit from the user's shell.
unsafe fn reset_inherited_state() {
    // Start a new session, so that signals from the terminal reach only the supervisor.
    setsid();
    umask(0o022);
    prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
    for number in 1..=64 {
        signal(number, SIG_DFL);
    }
    let mut none: sigset_t = std::mem::zeroed();
    sigemptyset(&mut none);
    sigprocmask(SIG_SETMASK, &none, std::ptr::null_mut());
}
