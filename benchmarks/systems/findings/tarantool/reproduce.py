"""Reproduces a Tarantool bug without the simulator: a master crashes when it confirms a transaction from its log.

A master and two replicas run on loopback. The replicas are killed, a synchronous write waits for them, and the master
is killed too. Then all restart. The control has no waiting write.
"""

import re
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from benchmarks.systems.findings.loopback import HOST, free_port

PROGRAM = Path(__file__).parent / "env/usr/bin/tarantool"

PRELUDE = """
fiber = require('fiber')
function await(condition) while not condition() do fiber.sleep(0.01) end end
function followers()
    local count = 0
    for _, member in pairs(box.info.replication) do
        if member.downstream and member.downstream.status == 'follow' then count = count + 1 end
    end
    return count
end
function say(line) print(line) io.stdout:flush() end
fiber.create(function() fiber.sleep(60) os.exit(1) end)
box.cfg{feedback_enabled = false, wal_mode = 'fsync', replication_synchro_quorum = 2, replication_synchro_timeout = 60,
        %s}
say('ready')
"""
"""Starts a member. It exits after a minute, which only turns a hang into an error."""

SCHEMA = """
box.schema.user.grant('guest', 'replication')
box.schema.space.create('kv', {is_sync = true}):create_index('key')
"""

WRITE = """
await(function() return followers() == 2 end)
box.space.kv:replace{1}
say('confirmed')
"""
"""Waits until the replicas follow, and commits a write."""

WAITING_WRITE = """
await(function() return followers() == 0 end)
local before = box.info.lsn
fiber.create(function() box.space.kv:replace{2} end)
await(function() return box.info.lsn > before end)
say('logged')
"""
"""Waits until the replicas are gone, and starts a write that reaches only the master's log."""

CONFIRMATION = """
local recovered = box.info.lsn
await(function() return box.info.lsn > recovered end)
"""
"""Waits until the master logs its confirmation of the recovered write."""


@contextmanager
def running(folder: Path, settings: str, script: str = "") -> Iterator[subprocess.Popen[str]]:
    """Starts a member, and waits until it is configured. Ends it with SIGKILL."""
    folder.mkdir(exist_ok=True)
    (folder / "member.lua").write_text(PRELUDE % settings + script)
    with (
        (folder / "log").open("w") as log,
        subprocess.Popen([PROGRAM, "member.lua"], cwd=folder, stdout=subprocess.PIPE, stderr=log, text=True) as member,
    ):
        try:
            expect(member, "ready")
            yield member
        finally:
            member.kill()


def next_line(member: subprocess.Popen[str]) -> str:
    assert member.stdout is not None
    return str(member.stdout.readline()).strip()


def expect(member: subprocess.Popen[str], line: str) -> None:
    if (said := next_line(member)) != line:
        raise RuntimeError(f"a member said {said!r} instead of {line!r}")


def crash_after_restart(folder: Path, has_waiting_write: bool) -> str | None:
    """Describes the crash of the restarted master, or returns None if it commits a write."""
    address = f"{HOST}:{free_port()}"
    as_master = folder / "master", f"listen = '{address}'"
    as_replica = f"replication = '{address}', read_only = true"
    first, second = ((folder / name, as_replica) for name in ("first", "second"))

    with running(*as_master, SCHEMA + WRITE + (WAITING_WRITE if has_waiting_write else "")) as master:
        with running(*first), running(*second):
            expect(master, "confirmed")
        if has_waiting_write:
            expect(master, "logged")

    script = (CONFIRMATION if has_waiting_write else "") + WRITE
    with running(*as_master, script) as master, running(*first), running(*second):
        if next_line(master) == "confirmed":
            return None
        status = master.wait()
    log = (folder / "master/log").read_text()
    # Tarantool handles SIGSEGV: it prints a backtrace, whose first three frames belong to the handler, and aborts.
    if "Segmentation fault" not in log:
        raise RuntimeError(f"the master exited with {status}:\n{log}")
    callee, caller = re.findall(r"^#\d+ +\S+ in (\w+)", log, re.MULTILINE)[3:5]
    return f"a segmentation fault in {callee}, called by {caller}"


def main() -> None:
    for case, has_waiting_write in (("with a waiting write", True), ("without one", False)):
        with tempfile.TemporaryDirectory() as folder:
            crash = crash_after_restart(Path(folder), has_waiting_write)
        print(f"killed {case}: the restarted master {f'dies of {crash}' if crash else 'commits a write'}")


if __name__ == "__main__":
    main()
