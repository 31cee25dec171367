"""The system calls, registers and machine code that clock faults need on arm64."""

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
    e0000034          cbz w0, wall                  ; CLOCK_REALTIME
    1f140071          cmp w0, 5                     ; CLOCK_REALTIME_COARSE
    a0000054          b.eq wall
unmarked:
    020080d2          mov x2, 0
    280e80d2          mov x8, 113                   ; clock_gettime
    010000d4          svc 0
    c0035fd6          ret
wall:
    000080d2          mov x0, 0
    09feff10          adr x9, version
    2afddfc8          ldar x10, [x9]
    2aff0737          tbnz x10, 0, unmarked         ; the setting is changing, so the tracer answers
    8263abd2          mov x2, 0x5b1c0000            ; the mark
    280e80d2          mov x8, 113
    010000d4          svc 0
    020080d2          mov x2, 0
    600200b5          cbnz x0, done
    0d409952          mov w13, 0xca00
    4d73a772          movk w13, 0x3b9a, lsl 16      ; 1,000,000,000
    2b3040a9          ldp x11, x12, [x1]
    6b310d9b          madd x11, x11, x13, x12       ; the true time
    2cb940a9          ldp x12, x14, [x9, 8]         ; since, rate
    6c010ccb          sub x12, x11, x12
    8cdd78d3          lsl x12, x12, 8
    8c7d4e9b          smulh x12, x12, x14           ; the drift
    cefcff58          ldr x14, shift
    6b010c8b          add x11, x11, x12
    6b010e8b          add x11, x11, x14
    bf3903d5          dmb ishld
    89fbff58          ldr x9, version
    3f010aeb          cmp x9, x10
    21fdff54          b.ne wall
    6c09cd9a          udiv x12, x11, x13
    8bad0d9b          msub x11, x12, x13, x11
    2c2c00a9          stp x12, x11, [x1]
done:
    c0035fd6          ret
gettimeofday:
    410000b4          cbz x1, no_zone
    3f0000f9          str xzr, [x1]                 ; UTC
no_zone:
    a0ffffb4          cbz x0, done
    e10300aa          mov x1, x0
    e3031eaa          mov x3, x30
    dfffff97          bl wall
    fe0303aa          mov x30, x3
    2b0440f9          ldr x11, [x1, 8]
    0c7d80d2          mov x12, 1000
    6b09cc9a          udiv x11, x11, x12
    2b0400f9          str x11, [x1, 8]
    c0035fd6          ret
""")

_GATE_CODE = Listing("""
    881580d2          mov x8, 172                   ; getpid
    010000d4          svc 0
    610280d2          mov x1, 19                    ; SIGSTOP
    281080d2          mov x8, 129                   ; kill
    010000d4          svc 0
    e90340f9          ldr x9, [sp]                  ; argc
    ea430091          add x10, sp, 16               ; the first path
    420d098b          add x2, x10, x9, lsl 3        ; the environment
    e1030aaa          mov x1, x10
skip_path:
    298440f8          ldr x9, [x1], 8
    29014039          ldrb w9, [x9]
    c9ffff35          cbnz w9, skip_path
try_path:
    408540f8          ldr x0, [x10], 8
    a81b80d2          mov x8, 221                   ; execve
    010000d4          svc 0
    5f0101eb          cmp x10, x1
    81ffff54          b.ne try_path
    e00f80d2          mov x0, 127
    a80b80d2          mov x8, 93                    ; exit
    010000d4          svc 0
""")

_BTI_C = bytes.fromhex("5f2403d5")
_PACIASP = bytes.fromhex("3f2303d5")
_BRANCH = 0x14000000


def _jump(function: bytes, distance: int) -> bytes:
    # With branch target identification, a function must begin with one of these two instructions.
    landing = _BTI_C if function.startswith((_BTI_C, _PACIASP)) else b""
    return landing + (_BRANCH | (distance - len(landing)) // 4).to_bytes(4, "little")


ABI = Abi(
    audit_arch=0xC00000B7,
    calls={
        "adjtimex": 171,
        "clock_adjtime": 266,
        "clock_gettime": 113,
        "clock_nanosleep": 115,
        "fstat": 80,
        "futex": 98,
        "futex_wait": 455,
        "futex_waitv": 449,
        "gettimeofday": 169,
        "io_uring_enter": 426,
        "mq_timedreceive": 183,
        "mq_timedsend": 182,
        "newfstatat": 79,
        "pidfd_getfd": 438,
        "prctl": 167,
        "ptrace": 117,
        "restart_syscall": 128,
        "seccomp": 277,
        "statx": 291,
        "timer_settime": 110,
        "timerfd_settime": 86,
        "utimensat": 88,
    },
    register_count=34,
    argument_registers=(0, 1, 2, 3, 4, 5),
    number_register=8,
    saved_number_register=8,
    number_register_set=0x404,  # NT_ARM_SYSTEM_CALL
    result_register=0,
    program_counter=32,
    call_size=4,
    vdso_functions={name: f"__kernel_{name}" for name in ("clock_gettime", "gettimeofday")},
    jump=_jump,
    clock_code=_CLOCK_CODE,
    gate_code=_GATE_CODE,
)
