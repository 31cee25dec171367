"""The system calls, registers and machine code that clock faults need on x86-64."""

from __future__ import annotations

from splitbrain.harness.contracts._arch.abi import Abi, Listing

_CLOCK_CODE = Listing("""
version:
    0000000000000000  .quad 0
since:
    0000000000000000  .quad 0
rate:
    0000000000000000  .quad 0
shift:
    0000000000000000  .quad 0
clock_gettime:
    85ff              test edi, edi                 ; CLOCK_REALTIME
    740f              jz wall
    83ff05            cmp edi, 5                    ; CLOCK_REALTIME_COARSE
    740a              je wall
unmarked:
    31d2              xor edx, edx
    b8e4000000        mov eax, 228                  ; clock_gettime
    0f05              syscall
    c3                ret
wall:
    31ff              xor edi, edi
    4c8b05c4ffffff    mov r8, [rip + version]
    4584c0            test r8b, r8b
    75e8              jnz unmarked                  ; the setting is changing, so the tracer answers
    ba00001c5b        mov edx, 0x5b1c0000           ; the mark
    b8e4000000        mov eax, 228
    0f05              syscall
    31d2              xor edx, edx
    85c0              test eax, eax
    7546              jnz done
    b900ca9a3b        mov ecx, 1000000000
    488b06            mov rax, [rsi]
    48f7e1            mul rcx
    48034608          add rax, [rsi + 8]
    4989c1            mov r9, rax                   ; the true time
    482b059cffffff    sub rax, [rip + since]
    48c1e008          shl rax, 8
    48f72d99ffffff    imul qword ptr [rip + rate]   ; rdx = the drift
    498d0411          lea rax, [r9 + rdx]
    48030596ffffff    add rax, [rip + shift]
    4c3b0577ffffff    cmp r8, [rip + version]
    75a8              jne wall
    31d2              xor edx, edx
    48f7f1            div rcx
    488906            mov [rsi], rax
    48895608          mov [rsi + 8], rdx
succeed:
    31c0              xor eax, eax
done:
    c3                ret
gettimeofday:
    4885f6            test rsi, rsi
    7404              jz no_zone
    48832600          and qword ptr [rsi], 0        ; UTC
no_zone:
    4885ff            test rdi, rdi
    74ef              jz succeed
    4889fe            mov rsi, rdi
    e883ffffff        call wall
    8b4608            mov eax, [rsi + 8]
    31d2              xor edx, edx
    b9e8030000        mov ecx, 1000
    f7f1              div ecx
    48894608          mov [rsi + 8], rax
    ebd5              jmp succeed
time:
    57                push rdi
    4883ec10          sub rsp, 16
    4889e6            mov rsi, rsp
    e864ffffff        call wall
    58                pop rax                       ; the seconds
    59                pop rcx
    5f                pop rdi
    4885ff            test rdi, rdi
    74c2              jz done
    488907            mov [rdi], rax
    c3                ret
""")

_GATE_CODE = Listing("""
    b827000000        mov eax, 39                   ; getpid
    0f05              syscall
    89c7              mov edi, eax
    be13000000        mov esi, 19                   ; SIGSTOP
    b83e000000        mov eax, 62                   ; kill
    0f05              syscall
    488b0424          mov rax, [rsp]                ; argc
    488d54c410        lea rdx, [rsp + 8*rax + 16]   ; the environment
    488d5c2410        lea rbx, [rsp + 16]           ; the first path
    4889de            mov rsi, rbx
skip_path:
    48ad              lodsq
    803800            cmp byte ptr [rax], 0
    75f9              jne skip_path
try_path:
    488b3b            mov rdi, [rbx]
    b83b000000        mov eax, 59                   ; execve
    0f05              syscall
    4883c308          add rbx, 8
    4839f3            cmp rbx, rsi
    75ed              jne try_path
    bf7f000000        mov edi, 127
    b83c000000        mov eax, 60                   ; exit
    0f05              syscall
""")


def _jump(function: bytes, distance: int) -> bytes:
    return b"\xe9" + (distance - 5).to_bytes(4, "little", signed=True)


ABI = Abi(
    audit_arch=0xC000003E,
    calls={
        "adjtimex": 159,
        "clock_adjtime": 305,
        "clock_gettime": 228,
        "clock_nanosleep": 230,
        "fstat": 5,
        "futex": 202,
        "futex_wait": 455,
        "futex_waitv": 449,
        "futimesat": 261,
        "gettimeofday": 96,
        "io_uring_enter": 426,
        "lstat": 6,
        "mq_timedreceive": 243,
        "mq_timedsend": 242,
        "newfstatat": 262,
        "pidfd_getfd": 438,
        "prctl": 157,
        "ptrace": 101,
        "restart_syscall": 219,
        "seccomp": 317,
        "stat": 4,
        "statx": 332,
        "time": 201,
        "timer_settime": 223,
        "timerfd_settime": 286,
        "utime": 132,
        "utimensat": 280,
        "utimes": 235,
    },
    register_count=27,
    argument_registers=(14, 13, 12, 7, 9, 8),  # rdi, rsi, rdx, r10, r8, r9
    number_register=10,  # rax
    saved_number_register=15,  # orig_rax
    number_register_set=None,
    result_register=10,
    program_counter=16,
    call_size=2,
    vdso_functions={name: f"__vdso_{name}" for name in ("clock_gettime", "gettimeofday", "time")},
    jump=_jump,
    clock_code=_CLOCK_CODE,
    gate_code=_GATE_CODE,
)
