//! The PID 1 of a container that asks for an init process. It forwards signals to the program, and reaps orphans.
use libc::*;

/// The name of the process, which is the same as in Docker.
const NAME: &std::ffi::CStr = c"docker-init";

/// Forks. Returns in the child, while the parent serves as the init process until that child exits.
///
/// # Safety
///
/// Must be called in a newly forked child of the zygote.
pub(super) unsafe fn fork_program() {
    let (mut all, mut before): (sigset_t, sigset_t) = std::mem::zeroed();
    sigfillset(&mut all);
    sigprocmask(SIG_SETMASK, &all, &mut before);
    prctl(PR_SET_NAME, NAME.as_ptr(), 0, 0, 0);
    let program = syscall(SYS_clone, SIGCHLD, 0, 0, 0, 0) as pid_t;
    if program <= 0 {
        sigprocmask(SIG_SETMASK, &before, std::ptr::null_mut());
        setpgid(0, 0);
        return;
    }
    let mut status = 0;
    loop {
        match sigwaitinfo(&all, std::ptr::null_mut()) {
            SIGCHLD => {
                while let child @ 1.. = waitpid(-1, &mut status, WNOHANG) {
                    if child == program {
                        _exit(if WIFEXITED(status) { WEXITSTATUS(status) } else { 128 + WTERMSIG(status) });
                    }
                }
            }
            signal @ 1.. => drop(kill(program, signal)),
            _ => {}
        }
    }
}
