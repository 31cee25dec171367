//! The code that turns a child of the zygote into a program.
use super::{ATTACH_STDIO, Launch, Role, WORDS_MAX, init, limits, namespaces};
use libc::*;

const CAP_DAC_OVERRIDE: u32 = 1;
const CAP_DAC_READ_SEARCH: u32 = 2;
const CAP_SYS_CHROOT: u32 = 18;
const CAPABILITY_VERSION_3: u32 = 0x2008_0522;

/// Executes the program that `launch` describes. `node` is a pidfd for the process that holds the node's mounts, or 0.
/// `peer` is a pidfd for a process whose IPC namespace the program shares, or 0 if the program starts a container.
///
/// # Safety
///
/// Must be called in a newly forked child of the zygote. `launch` must have been filled in by `Zygote::prepare`, which
/// ensures that the strings are terminated and fit in `words`. The supervisor leaves `launch` unchanged until `execve`.
pub(super) unsafe fn run(launch: &Launch, node: c_int, peer: c_int) -> ! {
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
    if *log != 0 {
        let output = open(log, O_WRONLY | O_CREAT | O_APPEND, 0o644);
        dup2(output, 1);
        dup2(output, 2);
    }
    let has_entered = match (node, peer) {
        (0, _) => true,
        (_, 0) => namespaces::enter_with_own_processes(node).is_ok(),
        _ => setns(node, CLONE_NEWNS) == 0 && setns(peer, CLONE_NEWIPC) == 0,
    };
    if !has_entered {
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
    if launch.role == Role::Plain {
        limits::limit_files();
    } else {
        setsid();
    }
    if launch.is_maelstrom || launch.role != Role::Plain && *log != 0 {
        syscall(ATTACH_STDIO);
    }
    // The init process keeps its real capabilities, so that the program cannot read its memory.
    if launch.role == Role::ChildOfInit {
        init::fork_program();
    }
    match (launch.role, launch.user, geteuid()) {
        (Role::Plain, Some(0), _) => keep_only(&[CAP_DAC_OVERRIDE]),
        // Root may have installed the programs in another user's home directory.
        (Role::Plain, Some(_), 0) => keep_only(&[CAP_DAC_READ_SEARCH]),
        (Role::Plain, ..) => {}
        // The supervisor checks the permissions of a container's processes.
        _ => keep_only(&[CAP_DAC_OVERRIDE, CAP_SYS_CHROOT]),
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

/// Gives the program the same real capabilities whether or not root started the simulation.
///
/// Errors are ignored: these calls fail only if the process has no privileges to drop.
unsafe fn keep_only(capabilities: &[u32]) {
    let kept = capabilities.iter().fold(0u32, |set, capability| set | 1 << capability);
    prctl(PR_SET_SECUREBITS, SECBIT_NOROOT | SECBIT_NOROOT_LOCKED, 0, 0, 0);
    // The words are the effective, permitted and inheritable sets, for capabilities 0 to 31 and then 32 to 63.
    syscall(SYS_capset, &[CAPABILITY_VERSION_3, 0], &[kept, kept, kept, 0, 0, 0]);
    for capability in capabilities {
        prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_RAISE, *capability, 0, 0);
    }
}

/// Logs the latest error, and exits with the status that a shell would use.
unsafe fn fail(what: &std::ffi::CStr, path: *const c_char) -> ! {
    let reason = strerror(*__errno_location()).cast_const();
    for text in [what.as_ptr(), c" ".as_ptr(), path, c": ".as_ptr(), reason, c"\n".as_ptr()] {
        write(2, text.cast(), strlen(text));
    }
    _exit(127)
}
