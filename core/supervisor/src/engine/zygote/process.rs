//! The code that the zygote runs.
use super::view::View;
use super::{exec, limits, namespaces, Shared, Stage, NEXT_PROGRAM};
use crate::engine::kernel::filter;
use libc::*;
use std::sync::atomic::Ordering::SeqCst;

/// Runs the zygote.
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
    let own = syscall(SYS_pidfd_open, syscall(SYS_getpid), 0) as c_int;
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
            let child = syscall(SYS_clone, SIGCHLD, 0, 0, 0, 0);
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
            if !views.is_empty() {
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
    // The kernel reaps the children of the zygote, and the orphans that a node's init process adopts.
    signal(SIGCHLD, SIG_IGN);
}
