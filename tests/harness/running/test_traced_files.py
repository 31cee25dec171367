"""The disk calls in a trace of system calls, and the names of their files."""

from __future__ import annotations

import pytest

from splitbrain.harness.running._replay.traced_files import disk_calls_in

WRITE, SYNC, FORK = "write(3, 0, 10, 0)", "fsync(3, 0, 0, 0) = 0", "clone(1200011, 0, 0, 0)"


def opens(path: str, flags: int = 0o102) -> list[str]:
    return [f"  opens {path}", f"openat(ffffff9c, 0, {flags:x}, 0)"]


def line_of(call: str) -> str:
    if call.startswith(" "):
        return f"{call}\n"
    program = "" if call.startswith("zygote") else "n1.db.1 "
    return f"{10**12} {program}{call}{'' if ' = ' in call else ' = (kernel)'}\n"


CASES = {
    "plain": ([*opens("./log"), WRITE, SYNC], ["write log", "sync log"]),
    "failed": ([*opens("log"), WRITE, "fdatasync(3, 0, 0, 0) = -5"], ["write log", "sync log EIO"]),
    "synchronous": ([*opens("log", 0o10102), WRITE], ["write log", "sync log"]),
    "used later": ([*opens("log"), *opens(".", 0), "fsync(4, 0, 0, 0) = 0", WRITE], ["sync .", "write log"]),
    "ambiguous": ([*opens("log"), *opens("index"), WRITE], ["write"]),
    "closed": ([*opens("log"), WRITE, "close(3, 0, 0, 0)", SYNC], ["write log", "sync"]),
    "forked": ([FORK, *opens("log"), WRITE], ["write"]),
    "started by a script": ([FORK, "execve(0, 0, 0, 0)", *opens("log"), WRITE], ["write log"]),
    "restarted": ([*opens("a"), WRITE, f"zygote.1 {FORK}", *opens("b"), WRITE], ["write a", "open b", "write b"]),
    "no data": ([*opens("/lib/libc.so", 0), "read(3, 0, 9, 0)", "write(1, 0, 9, 0)", "write(4, 0, 9, 0) = 9"], []),
}


@pytest.mark.parametrize(("trace", "expected"), CASES.values(), ids=CASES)
def test_a_file_is_named_unless_that_is_ambiguous(trace: list[str], expected: list[str]) -> None:
    calls = disk_calls_in([*map(line_of, trace), "1000000000001 n1.db.1 wri"], ["n1"], 0, 1)
    assert [f"{call.action} {call.file} {call.error}".strip() for call in calls] == expected
