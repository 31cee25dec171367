"""Kills ZODB after the first rename of a pack, and as a control after the second. Needs strace."""

import signal
from pathlib import Path
from tempfile import TemporaryDirectory

from benchmarks.systems.findings.loopback import HOST, PATIENCE_S, free_port, request, running, terminated_after

HERE = Path(__file__).parent
SERVER = [HERE / "env/bin/python", HERE / "server.py"]


def read_after_a_kill(folder: Path, renamed: str) -> int:
    """Commits a value, kills the server when its pack has renamed this file, and returns the status of a later read."""
    port = free_port()
    options = {"cwd": folder, "env": {"ADDRESS": HOST, "PORT": str(port), "PATH": "/usr/bin"}}
    with running([*terminated_after("/^rename", folder / renamed), *SERVER], port, **options) as server:
        assert request(port, "PUT", "/key", "1")[0] == 200
        assert server.wait(PATIENCE_S) == -signal.SIGTERM
    with running(SERVER, port, **options):
        return request(port, "GET", "/key")[0]


for renamed in ("Data.fs", "Data.fs.pack"):
    with TemporaryDirectory() as folder:
        status = read_after_a_kill(Path(folder), renamed)
    print(f"killed after the rename of {renamed}: a read of the committed key gets {status}")
