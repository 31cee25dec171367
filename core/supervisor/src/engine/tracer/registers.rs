//! Access to the registers of traced threads. Only the tracer thread may use ptrace, and only on a stopped thread.
use super::channel::Channel;
use libc::*;
use std::io::{Error, Result};
use std::sync::mpsc;
use std::time::{Duration, Instant};

/// The maximum real time to wait for a thread to stop. Stopping normally takes microseconds.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);
const SYSCALL_LENGTH: u64 = 2;

pub struct Registers {
    pub general: user_regs_struct,
    floating_point: [u8; size_of::<user_fpregs_struct>()],
}

impl Registers {
    /// Returns the general and the floating-point registers in the kernel's layout.
    pub fn bytes(&self) -> (&[u8], &[u8]) {
        let start = std::ptr::from_ref(&self.general).cast::<u8>();
        // SAFETY: `user_regs_struct` consists of 64-bit integers, without padding.
        (unsafe { std::slice::from_raw_parts(start, size_of::<user_regs_struct>()) }, &self.floating_point)
    }
}

pub(super) fn get(tid: i32) -> Result<user_regs_struct> {
    // SAFETY: `user_regs_struct` consists of integers, so all zeros is a valid value.
    let mut registers: user_regs_struct = unsafe { std::mem::zeroed() };
    // SAFETY: `PTRACE_GETREGS` writes one `user_regs_struct`.
    match unsafe { ptrace(PTRACE_GETREGS, tid, 0, &mut registers) } {
        0 => Ok(registers),
        _ => Err(Error::last_os_error()),
    }
}

pub(super) fn set(tid: i32, registers: &user_regs_struct) -> Result<()> {
    // SAFETY: `PTRACE_SETREGS` reads one `user_regs_struct`.
    match unsafe { ptrace(PTRACE_SETREGS, tid, 0, registers) } {
        0 => Ok(()),
        _ => Err(Error::last_os_error()),
    }
}

/// Returns the registers with which a thread that has just made a system call makes that call again.
pub(super) fn before_call(after: &user_regs_struct) -> user_regs_struct {
    user_regs_struct { rip: after.rip - SYSCALL_LENGTH, rax: after.orig_rax, orig_rax: u64::MAX, ..*after }
}

/// Stops a thread that is in a system call until `Channel::release`, and returns its registers. `end_call` must
/// complete the call. If `repeats` is set, the thread makes the call again when it is released.
pub fn hold(channel: &Channel, tid: i32, end_call: impl FnOnce(), repeats: bool) -> Result<Registers> {
    let registers = stop_and_read(channel, &[tid], end_call)?.remove(0);
    if repeats {
        let rewound = before_call(&registers.general);
        on_tracer(channel, move || set(tid, &rewound))?;
    }
    channel.hold(tid);
    Ok(registers)
}

/// Returns the registers of a thread that the tracer has stopped or is about to stop.
pub fn of_held(channel: &Channel, tid: i32) -> Result<Registers> {
    on_tracer(channel, move || read_once_stopped(tid))
}

fn on_tracer<T: Send + 'static>(channel: &Channel, job: impl FnOnce() -> Result<T> + Send + 'static) -> Result<T> {
    let (sender, result) = mpsc::channel();
    channel.start_job(move || drop(sender.send(job())));
    result.recv().map_err(Error::other)?
}

/// Stops threads permanently and returns their registers. Must be called from the main loop. A thread stops only after
/// its system call returns, so `end_calls` must complete the pending calls.
pub fn stop_and_read(channel: &Channel, tids: &[i32], end_calls: impl FnOnce()) -> Result<Vec<Registers>> {
    let ((interrupted, is_interrupted), (sender, result)) = (mpsc::channel(), mpsc::channel());
    let tids = tids.to_vec();
    channel.start_job(move || {
        for tid in &tids {
            // SAFETY: `PTRACE_INTERRUPT` takes no pointers.
            unsafe { ptrace(PTRACE_INTERRUPT, *tid, 0, 0) };
        }
        let _ = interrupted.send(());
        let read = |tid| {
            let registers = read_once_stopped(tid)?;
            // Consume the report of the stop, which would make the tracer resume the thread.
            // SAFETY: the status pointer may be null.
            unsafe { waitpid(tid, std::ptr::null_mut(), __WALL | WNOHANG) };
            Ok(registers)
        };
        let _ = sender.send(tids.into_iter().map(read).collect());
    });
    is_interrupted.recv().map_err(Error::other)?;
    end_calls();
    result.recv().map_err(Error::other)?
}

fn read_once_stopped(tid: i32) -> Result<Registers> {
    let start = Instant::now();
    let mut floating_point = [0; size_of::<user_fpregs_struct>()];
    loop {
        match get(tid).or_else(|error| of_vfork_parent(tid).ok_or(error)) {
            Ok(general) => {
                // SAFETY: `PTRACE_GETFPREGS` writes one `user_fpregs_struct`, or nothing.
                unsafe { ptrace(PTRACE_GETFPREGS, tid, 0, floating_point.as_mut_ptr()) };
                return Ok(Registers { general, floating_point });
            }
            Err(error) if start.elapsed() > STOP_TIMEOUT => return Err(error),
            Err(_) => std::thread::sleep(Duration::from_micros(100)),
        }
    }
}

/// Reads a thread's registers from `/proc`. Used for a thread that is blocked in `vfork`, which ptrace cannot stop.
fn of_vfork_parent(tid: i32) -> Option<user_regs_struct> {
    let line = std::fs::read_to_string(format!("/proc/{tid}/syscall")).ok()?;
    let (number, rest) = line.trim_end().split_once(' ')?;
    let words = rest.split(' ').map(|word| u64::from_str_radix(word.strip_prefix("0x")?, 16).ok());
    let words: [u64; 8] = words.collect::<Option<Vec<_>>>()?.try_into().ok()?;
    // SAFETY: `user_regs_struct` consists of integers, so all zeros is a valid value.
    let mut r: user_regs_struct = unsafe { std::mem::zeroed() };
    [r.rdi, r.rsi, r.rdx, r.r10, r.r8, r.r9, r.rsp, r.rip] = words;
    [SYS_vfork, SYS_clone, SYS_clone3].contains(&number.parse().ok()?).then_some(r)
}
