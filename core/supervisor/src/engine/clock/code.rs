//! Machine code that replaces the kernel's vDSO functions in every program.
//!
//! The code is mapped at `ADDRESS`. The time page, the node's page and the process's hint page follow the code. The
//! code may use only these pages, relative jumps and caller-saved registers. Go and glibc call the replacements exactly
//! as they call the real vDSO functions. Hiding the vDSO instead would turn every clock read into a system call.
use std::arch::global_asm;

/// The address of the clock code in every program. By default, linkers and kernels place everything else at higher
/// addresses.
pub const ADDRESS: u64 = 0x10_0000;

/// The replaced vDSO functions, in the order of their 16-byte entry points.
const ENTRIES: [&str; 6] = ["clock_gettime", "gettimeofday", "time", "getcpu", "getrandom", "clock_getres"];

pub fn entry(name: &str) -> Option<u64> {
    let name = name.strip_prefix("__vdso_")?;
    ENTRIES.iter().position(|entry| *entry == name).map(|at| ADDRESS + 16 * at as u64)
}

/// Returns the address that holds a pointer to a stub. The stub replaces a `syscall` instruction in Go programs.
///
/// Set `compares` if the call site compares the result with -4095. Clear `compares` if the call site returns the
/// result.
pub fn shortcut(compares: bool) -> u64 {
    ADDRESS + 16 * ENTRIES.len() as u64 + if compares { 0 } else { 8 }
}

/// The private system call that asks the supervisor to suspend the calling thread briefly, as a loaded machine might.
pub const STALL: i64 = libc::SYS_set_thread_area;

global_asm!(
    ".pushsection .rodata",
    ".balign 16",
    ".hidden splitbrain_clock_code",
    ".globl splitbrain_clock_code",
    "splitbrain_clock_code:",
    "jmp 25f",
    ".balign 16",
    "jmp 20f",
    ".balign 16",
    "jmp 30f",
    ".balign 16",
    "jmp 40f",
    ".balign 16",
    "jmp 50f",
    ".balign 16",
    "jmp 60f",
    ".balign 16",
    ".quad {address} + 62f - splitbrain_clock_code",
    ".quad {address} + 63f - splitbrain_clock_code",
    // Reads the monotonic clock into rax and leaves the address of the time page in r9. The page starts with the
    // current time, the cost of a read, the number of reads, and the reads left until the next stall.
    "70:",
    "mov r9d, {time}",
    "cmp qword ptr [r9 + 4096 + 24], 0",
    "je 71f",
    "dec qword ptr [r9 + 24]",
    "jnz 71f",
    "mov eax, {stall}",
    "syscall",
    "71:",
    "mov rax, [r9]",
    // A read is free if the running thread may use the allowance, and some of it is left.
    "cmp qword ptr [r9 + {may_be_free}], 0",
    "je 74f",
    "cmp qword ptr [r9 + {free_reads}], 0",
    "je 74f",
    "dec qword ptr [r9 + {free_reads}]",
    "ret",
    "74:",
    "add rax, [r9 + 8]",
    "mov [r9], rax",
    "inc qword ptr [r9 + 16]",
    "ret",
    // Reads the node's wall clock into rax. The node's page holds the offset, the drift in ppm and the drift's start.
    "80:",
    "call 70b",
    "mov r10, [r9 + 4096]",
    "cmp qword ptr [r9 + 4096 + 8], 0",
    "je 81f",
    "mov r8, rax",
    "sub rax, [r9 + 4096 + 16]",
    "mov ecx, 1000",
    "cqo",
    "idiv rcx",
    "imul rax, [r9 + 4096 + 8]",
    "cqo",
    "idiv rcx",
    "add r10, rax",
    "mov rax, r8",
    "81:",
    "add rax, r10",
    "ret",
    // Splits the nanoseconds in rax into seconds (rdx) and remainder (rax). Divides by 10^9 through multiplication.
    "90:",
    "mov rcx, rax",
    "shr rax, 9",
    "movabs rdx, 0x44b82fa09b5a53",
    "mul rdx",
    "shr rdx, 11",
    "imul rax, rdx, 1000000000",
    "sub rcx, rax",
    "mov rax, rcx",
    "ret",
    // clock_gettime(edi: clock, rsi: timespec). CPU-time clocks fall back to the system call.
    "25:",
    "cmp edi, 11",
    "ja 28f",
    "mov eax, {wall_clocks}",
    "bt eax, edi",
    "jc 26f",
    "mov eax, {monotonic_clocks}",
    "bt eax, edi",
    "jnc 28f",
    "call 70b",
    "jmp 27f",
    "26:",
    "call 80b",
    "27:",
    "call 90b",
    "mov [rsi], rdx",
    "mov [rsi + 8], rax",
    "xor eax, eax",
    "ret",
    "28:",
    "mov eax, 228",
    "syscall",
    "ret",
    // gettimeofday(rdi: timeval, rsi: timezone)
    "20:",
    "call 80b",
    "call 90b",
    "test rdi, rdi",
    "jz 21f",
    "mov [rdi], rdx",
    "xor edx, edx",
    "mov ecx, 1000",
    "div ecx",
    "mov [rdi + 8], rax",
    "21:",
    "test rsi, rsi",
    "jz 22f",
    "mov qword ptr [rsi], 0",
    "22:",
    "xor eax, eax",
    "ret",
    // time(rdi: seconds)
    "30:",
    "call 80b",
    "call 90b",
    "mov rax, rdx",
    "test rdi, rdi",
    "jz 31f",
    "mov [rdi], rax",
    "31:",
    "ret",
    // getcpu(rdi: cpu, rsi: node). Always reports CPU 0.
    "40:",
    "test rdi, rdi",
    "jz 41f",
    "mov dword ptr [rdi], 0",
    "41:",
    "test rsi, rsi",
    "jz 42f",
    "mov dword ptr [rsi], 0",
    "42:",
    "xor eax, eax",
    "ret",
    // getrandom. Returns ENOSYS, because Go 1.24 and glibc 2.41 would otherwise bypass the seeded random source.
    "50:",
    "mov rax, -38",
    "ret",
    // clock_getres(edi: clock, rsi: timespec)
    "60:",
    "test rsi, rsi",
    "jz 61f",
    "mov qword ptr [rsi], 0",
    "mov qword ptr [rsi + 8], 1",
    "61:",
    "xor eax, eax",
    "ret",
    // Replaces `syscall; cmp rax, -4095`.
    "62:",
    "call 64f",
    "cmp rax, -4095",
    "ret",
    // Replaces `syscall; mov [rsp + 32], eax; ret`.
    "63:",
    "call 64f",
    "mov [rsp + 40], eax",
    "add rsp, 8",
    "ret",
    // Makes a system call, unless the descriptor's byte in the hint page shows that the read or epoll_pwait would find
    // nothing, or that the write can be buffered. Clobbers only the registers that `syscall` does.
    "64:",
    "cmp rdi, 4095",
    "ja 69f",
    "mov r11d, {nothing}",
    "cmp eax, 1",
    "je 72f",
    "test eax, eax",
    "jnz 65f",
    "test rdx, rdx",
    "jz 69f",
    "test byte ptr [r11 + rdi], {no_data}",
    "jz 69f",
    "mov rcx, -11",
    "jmp 66f",
    "65:",
    "cmp eax, 281",
    "jne 69f",
    "test r10d, r10d",
    "jnz 69f",
    "test byte ptr [r11 + rdi], {no_events}",
    "jz 69f",
    "xor ecx, ecx",
    // A skipped call costs the usual virtual time. If that would reach the next event, the real call is made.
    "66:",
    "mov r11d, {time}",
    "mov rax, [r11]",
    "add rax, [r11 + 40]",
    "cmp rax, [r11 + 32]",
    "jae 67f",
    "mov [r11], rax",
    "inc qword ptr [r11 + 48]",
    "mov rax, rcx",
    "ret",
    "67:",
    "xor eax, eax",
    "test rcx, rcx",
    "jnz 69f",
    "mov eax, 281",
    "69:",
    "syscall",
    "ret",
    // Appends a write to the output buffer in the time page, if it fits.
    "72:",
    "test byte ptr [r11 + rdi], {buffered}",
    "jz 69b",
    "test rdx, rdx",
    "jz 69b",
    "mov r11d, {time}",
    "mov ecx, {output_max}",
    "sub rcx, [r11 + 56]",
    "cmp rdx, rcx",
    "ja 69b",
    "add r11, [r11 + 56]",
    "mov rcx, rdx",
    "73:",
    "mov al, [rsi + rcx - 1]",
    "mov [r11 + rcx + {output} - 1], al",
    "dec rcx",
    "jnz 73b",
    "mov r11d, {time}",
    "add [r11 + 56], rdx",
    "inc qword ptr [r11 + 48]",
    "mov rax, rdx",
    "ret",
    ".hidden splitbrain_clock_code_end",
    ".globl splitbrain_clock_code_end",
    "splitbrain_clock_code_end:",
    ".popsection",
    address = const ADDRESS,
    time = const ADDRESS + 4096,
    nothing = const ADDRESS + 3 * 4096,
    no_data = const super::shortcuts::NO_DATA,
    no_events = const super::shortcuts::NO_EVENTS,
    buffered = const super::shortcuts::BUFFERED,
    output_max = const super::shortcuts::OUTPUT_MAX,
    output = const 8 * (super::OUTPUT - super::NOW),
    may_be_free = const 8 * (super::MAY_BE_FREE - super::NOW),
    free_reads = const 8 * (super::FREE_READS - super::NOW),
    stall = const STALL,
    wall_clocks = const 1 << libc::CLOCK_REALTIME | 1 << libc::CLOCK_REALTIME_COARSE | 1 << libc::CLOCK_TAI,
    monotonic_clocks = const 1 << libc::CLOCK_MONOTONIC | 1 << libc::CLOCK_MONOTONIC_RAW
        | 1 << libc::CLOCK_MONOTONIC_COARSE | 1 << libc::CLOCK_BOOTTIME,
);

extern "C" {
    #[link_name = "splitbrain_clock_code"]
    static CODE: u8;
    #[link_name = "splitbrain_clock_code_end"]
    static CODE_END: u8;
}

pub fn bytes() -> &'static [u8] {
    let (start, end) = (&raw const CODE, &raw const CODE_END);
    // SAFETY: both symbols are labels in the same read-only block of assembly above, and `start` precedes `end`.
    unsafe { std::slice::from_raw_parts(start, end.offset_from(start) as usize) }
}
