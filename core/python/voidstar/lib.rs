//! A replacement for `libvoidstar.so`, the native library of the Antithesis SDKs.
//!
//! An SDK that finds this library calls it instead of writing to the file that an environment variable names. Its
//! messages then arrive even if `su`, `sudo` or `env -i` has removed that variable, and no SDK truncates the file. The
//! library also replaces the vendor's stub, which discards all messages. It collects no coverage.
//!
//! `build.rs` compiles this file on its own. The library is not linked against a C library. It uses the C library that
//! the program has loaded, so it works with both glibc and musl.
#![no_std]

use core::ffi::{CStr, c_char, c_int, c_uint, c_void};

const O_WRONLY_CREAT_APPEND_CLOEXEC: c_int = 0o1 | 0o100 | 0o2000 | 0o2000000;

/// The output directory of a node in the simulator and in Docker, each with the file that all programs may append to.
const OUTPUTS: [(&CStr, &CStr); 2] =
    [(c"/splitbrain.d/sdk/", c"/splitbrain.d/sdk/sdk.jsonl"), (c"/.splitbrain/sdk/", c"/.splitbrain/sdk/sdk.jsonl")];

/// A lease that lets instrumented code skip reporting the next million hits of a coverage edge. Bits 0 to 19 are the
/// hits that remain, bits 20 to 39 the hits granted, and the rest is the epoch.
const LONGEST_LEASE: u64 = (1 << 40) - 1;

static LEASE_GENERATION: u64 = 0;

#[repr(C)]
struct IoVec(*const c_void, usize);

unsafe extern "C" {
    fn abort() -> !;
    fn close(fd: c_int) -> c_int;
    fn exit(status: c_int) -> !;
    fn getenv(name: *const c_char) -> *const c_char;
    fn getrandom(buffer: *mut c_void, length: usize, flags: c_uint) -> isize;
    fn open(path: *const c_char, flags: c_int, ...) -> c_int;
    fn strncmp(one: *const c_char, other: *const c_char, length: usize) -> c_int;
    fn writev(fd: c_int, parts: *const IoVec, count: c_int) -> isize;
}

#[panic_handler]
fn panic(_: &core::panic::PanicInfo<'_>) -> ! {
    // SAFETY: `abort` has no preconditions.
    unsafe { abort() }
}

/// Appends a message and a line break in one system call, so that the messages of several processes do not mix.
///
/// # Safety
/// `data` must point to `length` readable bytes.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn fuzz_json_data(data: *const c_void, length: usize) {
    let append = |path: *const c_char| {
        let fd = open(path, O_WRONLY_CREAT_APPEND_CLOEXEC, 0o666 as c_uint);
        if fd >= 0 {
            writev(fd, [IoVec(data, length), IoVec(c"\n".as_ptr().cast(), 1)].as_ptr(), 2);
            close(fd);
        }
        fd >= 0
    };
    let named = getenv(c"ANTITHESIS_SDK_LOCAL_OUTPUT".as_ptr());
    let mut is_read = false;
    if !named.is_null() && append(named) {
        is_read = OUTPUTS.iter().any(|(directory, _)| strncmp(named, directory.as_ptr(), directory.count_bytes()) == 0);
    }
    if !is_read {
        OUTPUTS.iter().any(|(_, shared)| append(shared.as_ptr()));
    }
}

/// Returns random bits from the kernel, which the simulator derives from the seed.
#[unsafe(no_mangle)]
pub extern "C" fn fuzz_get_random() -> u64 {
    let mut bits = 0u64;
    // SAFETY: the buffer is the eight bytes of `bits`.
    unsafe { getrandom((&raw mut bits).cast(), 8, 0) };
    bits
}

#[unsafe(no_mangle)]
pub extern "C" fn fuzz_getchar() -> c_int {
    (fuzz_get_random() & 0xff) as c_int
}

#[unsafe(no_mangle)]
pub extern "C" fn fuzz_exit(status: c_int) -> ! {
    // SAFETY: `exit` has no preconditions.
    unsafe { exit(status) }
}

/// Defines functions that ignore their arguments and return a constant.
macro_rules! constants {
    ($($name:ident() -> $type:ty = $value:expr;)*) => {$(
        #[unsafe(no_mangle)]
        pub extern "C" fn $name() -> $type {
            $value
        }
    )*};
}

constants! {
    fuzz_flush() -> () = ();
    fuzz_set_source_name() -> () = ();
    init_coverage_module() -> usize = 0;
    notify_coverage() -> bool = false;
    instrumentation_request_abi_version() -> u64 = 2;
    coverage_lease_generation_addr() -> *const u64 = &LEASE_GENERATION;
    notify_coverage_v2() -> u64 = LONGEST_LEASE;
    __sanitizer_cov_trace_pc_guard_init() -> () = ();
    __sanitizer_cov_trace_pc_guard_internal() -> () = ();
    __sanitizer_cov_trace_pc_guard() -> () = ();
}
