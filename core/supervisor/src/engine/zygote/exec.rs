//! The code that turns a child of the zygote into a program.
use super::{Launch, ATTACH_STDIO, WORDS_MAX};
use libc::*;

const CAP_DAC_OVERRIDE: u32 = 1;
const CAP_DAC_READ_SEARCH: u32 = 2;
const CAPABILITY_VERSION_3: u32 = 0x2008_0522;

/// Executes the program that `launch` describes. `init` is a pidfd for the node's init process, or 0.
///
/// # Safety
///
/// Must be called in a newly forked child of the zygote. `launch` must have been filled in by `Zygote::prepare`, which
/// ensures that the strings are terminated and fit in `words`. The supervisor leaves `launch` unchanged until `execve`.
pub(super) unsafe fn run(launch: &Launch, init: c_int) -> ! {
    let mut at = launch.text.as_ptr().cast::<c_char>();
    let mut next = || {
        let word = at;
        at = at.add(strlen(at) + 1);
        word
    };
    let (directory, log, executable) = (next(), next(), next());
    let mut words = [std::ptr::null::<c_char>(); WORDS_MAX];
    for i in 0..launch.arguments + launch.variables {
        // Leave a null pointer between the arguments and the environment.
        words[i + usize::from(i >= launch.arguments)] = next();
    }
    signal(SIGCHLD, SIG_DFL);
    if *log != 0 {
        let output = open(log, O_WRONLY | O_CREAT | O_APPEND, 0o644);
        dup2(output, 1);
        dup2(output, 2);
    }
    if init != 0 && setns(init, CLONE_NEWNS | CLONE_NEWIPC) != 0 {
        fail(c"cannot enter the namespaces of the node for", executable);
    }
    // This must be the node's /dev/null. Through a descriptor for the host's, a program could change the host's file.
    close(0);
    dup2(open(c"/dev/null".as_ptr(), O_RDWR), 0);
    syscall(SYS_close_range, 3, u32::MAX, 0);
    make_directories(directory);
    if chdir(directory) != 0 {
        fail(c"cannot change to the directory", directory);
    }
    if let Some(user) = launch.user {
        drop_privileges(user);
    }
    if launch.is_maelstrom {
        syscall(ATTACH_STDIO);
    }
    execve(executable, words.as_ptr(), words.as_ptr().add(launch.arguments + 1));
    fail(c"cannot execute", executable)
}

/// Creates a directory and any missing parents. A container image may lack its own working directory.
unsafe fn make_directories(path: *const c_char) {
    let path = std::ffi::CStr::from_ptr(path).to_bytes_with_nul();
    let mut prefix = [0u8; PATH_MAX as usize];
    for (i, byte) in path.iter().enumerate().take(prefix.len()) {
        if matches!(byte, b'/' | 0) {
            mkdir(prefix.as_ptr().cast(), 0o755);
        }
        prefix[i] = *byte;
    }
}

/// Gives the program the same privileges whether or not root started the simulation.
///
/// `user` is the ID that the program sees. Errors are ignored: these calls fail only if the process has no privileges
/// to drop.
unsafe fn drop_privileges(user: u32) {
    let kept = match (user, geteuid()) {
        (0, _) => CAP_DAC_OVERRIDE,
        // Root may have installed the programs in another user's home directory.
        (_, 0) => CAP_DAC_READ_SEARCH,
        _ => return,
    };
    prctl(PR_SET_SECUREBITS, SECBIT_NOROOT | SECBIT_NOROOT_LOCKED, 0, 0, 0);
    // The words are the effective, permitted and inheritable sets, for capabilities 0 to 31 and then 32 to 63.
    let sets = [1u32 << kept, 1 << kept, 1 << kept, 0, 0, 0];
    syscall(SYS_capset, &[CAPABILITY_VERSION_3, 0], &sets);
    prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_RAISE, kept, 0, 0);
}

/// Logs the latest error, and exits with the status that a shell would use.
unsafe fn fail(what: &std::ffi::CStr, path: *const c_char) -> ! {
    let reason = strerror(*__errno_location()).cast_const();
    for text in [what.as_ptr(), c" ".as_ptr(), path, c": ".as_ptr(), reason, c"\n".as_ptr()] {
        write(2, text.cast(), strlen(text));
    }
    _exit(127)
}
