//! The seccomp filter, which decides whether the kernel or the supervisor handles a system call.
use crate::engine::arch::{abi::AUDIT_ARCH, vdso};
use libc::{sock_filter, sock_fprog, syscall, SYS_seccomp};

const ALLOW: u32 = 0x7fff_0000;
const USER_NOTIF: u32 = 0x7fc0_0000;
const NO_SUCH_CALL: u32 = 0x0005_0000 | libc::ENOSYS as u32;
const INVALID: u32 = 0x0005_0000 | libc::EINVAL as u32;
const PR_GET_AUXV: u32 = 0x4155_5856;
const NEW_LISTENER: u64 = 1 << 3;
/// A seccomp flag that limits interruptions. Once the supervisor has received a system call, only a fatal signal can
/// interrupt that call. The flag requires Linux 5.19.
const WAIT_KILLABLE_RECV: u64 = 1 << 5;
/// The first system call number of the x32 ABI.
const NUMBERS_MAX: u32 = 0x4000_0000;
/// An upper bound on the system call numbers that Linux defines.
const CALLS_MAX: i64 = 600;

/// Builds the BPF program of the seccomp filter. The kernel executes a system call directly if `is_free` returns `true`
/// for the call's number. All other calls, including unknown calls, go to the supervisor. The exceptions are `mmap`,
/// `mprotect` and `lseek`. For these calls, the filter's decision depends on the arguments.
pub fn program(is_free: impl Fn(i64) -> bool) -> Vec<sock_filter> {
    let step = |code: u16, jt: u8, jf: u8, k: u32| sock_filter { code, jt, jf, k };
    let (load, equals, at_least, has_bit, answer) = (0x20, 0x15, 0x35, 0x45, 0x06);
    // The offset of the low 32 bits of an argument in `struct seccomp_data`.
    let argument = |number: u32| 16 + 8 * number;
    let mut program = vec![
        step(load, 0, 0, 4),
        step(equals, 1, 0, AUDIT_ARCH),
        step(answer, 0, 0, NO_SUCH_CALL),
        step(load, 0, 0, 0),
        step(at_least, 0, 1, NUMBERS_MAX),
        step(answer, 0, 0, NO_SUCH_CALL),
    ];
    // Some frequent calls matter only with certain arguments, and the kernel executes them directly otherwise. These
    // are `mmap` of a shared file, `mprotect` that allows writing, and `lseek` to an absolute position.
    let verdicts = [step(answer, 0, 0, USER_NOTIF), step(answer, 0, 0, ALLOW)];
    program.extend([
        step(equals, 0, 5, libc::SYS_mmap as u32),
        step(load, 0, 0, argument(3)),
        step(has_bit, 2, 0, libc::MAP_ANONYMOUS as u32),
        step(has_bit, 0, 1, libc::MAP_SHARED as u32),
    ]);
    program.extend(verdicts);
    for (call, test, value) in
        [(libc::SYS_mprotect, has_bit, libc::PROT_WRITE), (libc::SYS_lseek, equals, libc::SEEK_SET)]
    {
        program.extend([
            step(equals, 0, 4, call as u32),
            step(load, 0, 0, argument(2)),
            step(test, 0, 1, value as u32),
        ]);
        program.extend(verdicts);
    }
    if vdso::OWN_ADDRESS.is_some() {
        // `PR_GET_AUXV` fails as it does before Linux 6.4, so that programs read the simulated `/proc/self/auxv`.
        program.extend([
            step(equals, 0, 4, libc::SYS_prctl as u32),
            step(load, 0, 0, argument(0)),
            step(equals, 0, 1, PR_GET_AUXV),
            step(answer, 0, 0, INVALID),
            step(load, 0, 0, 0),
        ]);
    }
    // Emit one comparison per run of consecutive numbers with the same verdict, from the highest number down.
    let verdict = |number| if is_free(number) { ALLOW } else { USER_NOTIF };
    for number in (1..CALLS_MAX).rev().filter(|number| is_free(*number) != is_free(number - 1)) {
        program.push(step(at_least, 0, 1, number as u32));
        program.push(step(answer, 0, 0, verdict(number)));
    }
    program.push(step(answer, 0, 0, verdict(0)));
    program
}

/// Installs the filter for the calling process and its descendants. Returns the listener's descriptor, or -1.
///
/// This function does not allocate, so it may be called between `fork` and `exec`.
pub fn install(program: &mut [sock_filter]) -> i32 {
    let all = sock_fprog { len: program.len() as u16, filter: program.as_mut_ptr() };
    // SAFETY: `all` describes `program`, which the kernel only reads.
    unsafe { syscall(SYS_seccomp, 1, NEW_LISTENER | WAIT_KILLABLE_RECV, &all) as i32 }
}
