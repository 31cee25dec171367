"""Kills beanstalkd just after it removes its first log file, and as a control a little later. Needs strace.

The log files have their default size.
"""

import socket
from contextlib import suppress
from pathlib import Path
from tempfile import TemporaryDirectory

from benchmarks.systems.findings.loopback import HOST, PATIENCE_S, free_port, running, terminated_after

PROGRAM = Path(__file__).parent / "env/usr/bin/beanstalkd"

LARGE_JOB = "x" * 60_000
LARGE_JOBS = 600
"""Enough to fill three log files, after which the server compacts the first."""


def ask(port: int, command: str) -> list[str]:
    with socket.create_connection((HOST, port), timeout=PATIENCE_S) as link, link.makefile() as replies:
        link.sendall(f"{command}\r\n".encode())
        if words := replies.readline().split():
            return words
    raise ConnectionError("the server has gone")


def put(port: int, body: str) -> str:
    status, job = ask(port, f"put 0 0 60 {len(body)}\r\n{body}")
    assert status == "INSERTED"
    return job


def peek_after_a_kill(folder: Path, is_aimed: bool) -> str:
    """Lets one job wait while others come and go, kills the server, and returns its later answer about that job."""
    port, first_log = free_port(), folder / "binlog.1"
    server = [PROGRAM, "-l", HOST, "-p", port, "-b", folder, "-f", 0]
    prefix = terminated_after("/^unlink", first_log) if is_aimed else []
    with running([*prefix, *server], port):
        waiting = put(port, "keep")
        with suppress(ConnectionError):
            for _ in range(LARGE_JOBS):
                ask(port, f"delete {put(port, LARGE_JOB)}")
        assert not first_log.exists()
    with running(server, port):
        return ask(port, f"peek {waiting}")[0]


for moment, is_aimed in (("just after the removal of binlog.1", True), ("after the compaction", False)):
    with TemporaryDirectory() as folder:
        print(f"killed {moment}: the waiting job is {peek_after_a_kill(Path(folder), is_aimed)}")
