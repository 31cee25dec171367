"""Kills Pogreb after a recovery from a torn record, and as a control after a recovery from a plain kill."""

import resource
from contextlib import suppress
from pathlib import Path
from tempfile import TemporaryDirectory

from benchmarks.systems.findings.loopback import free_port, request, running

PROGRAM = Path(__file__).parent / "env/bin/pogreb"


def tear_a_record(pid: int, port: int, log: Path) -> None:
    """Lets the next write succeed only in part, as on a full disk. The server exits at that error."""
    limit = log.stat().st_size + 10
    resource.prlimit(pid, resource.RLIMIT_FSIZE, (limit, limit))
    with suppress(ConnectionError):
        request(port, "PUT", "/torn", "x" * 100)
    assert log.stat().st_size == limit


def read_after_two_recoveries(folder: Path, is_torn: bool) -> int:
    """Writes a key between two recoveries, and returns the status of a read after the second."""
    port = free_port()
    with running([PROGRAM, port], port, cwd=folder) as server:
        assert request(port, "PUT", "/early", "1")[0] == 200
        if is_torn:
            tear_a_record(server.pid, port, folder / "db/00000-1.psg")
    with running([PROGRAM, port], port, cwd=folder):
        assert request(port, "PUT", "/late", "2")[0] == 200
        assert request(port, "GET", "/late") == (200, "2")
    with running([PROGRAM, port], port, cwd=folder):
        assert request(port, "GET", "/early") == (200, "1")
        return request(port, "GET", "/late")[0]


for history, is_torn in (("with a torn record", True), ("without one", False)):
    with TemporaryDirectory() as folder:
        status = read_after_two_recoveries(Path(folder), is_torn)
    print(f"{history}: a read of the key that was written between the recoveries gets {status}")
