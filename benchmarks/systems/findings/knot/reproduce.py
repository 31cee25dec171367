"""Updates a zone on a full disk, frees the space, and restarts the server. The control leaves the disk with room.

The disk is a small tmpfs, in a mount namespace of this script.
"""

import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from tempfile import TemporaryDirectory
from types import SimpleNamespace

from benchmarks.systems.findings.knot.client import Client
from benchmarks.systems.findings.loopback import HOST, PATIENCE_S, free_port, running, wait_until

PROGRAMS = Path(__file__).parent / "env/usr"
ENVIRONMENT = {"LD_LIBRARY_PATH": str(PROGRAMS / "lib/x86_64-linux-gnu")}
DISK_BYTES = 8 << 20

UPDATES = 50
"""The updates before the disk is full. By then the journal reuses its pages, so it needs no more space."""

SETTINGS = """
server:
  listen: {host}@{port}
  rundir: {folder}
log:
  - target: {folder}/log
    any: info
database:
  storage: {folder}/disk
acl:
  - id: update
    action: update
zone:
  - domain: example.test
    storage: {folder}/disk
    acl: update
"""

ZONE = "@ 60 SOA ns hostmaster 1 10 3 1209600 60\n@ 60 NS ns\nns 60 A 192.0.2.1\n"


@contextmanager
def mounted(disk: Path) -> Iterator[Path]:
    disk.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={DISK_BYTES}", "tmpfs", disk], check=True)
    try:
        yield disk
    finally:
        subprocess.run(["umount", disk], check=True)


@contextmanager
def serving(folder: Path) -> Iterator[Client]:
    """Starts the server, waits until it has tried to load the zone, and stops it with SIGTERM."""
    port, log = free_port(), folder / "log"
    log.write_text("")
    (folder / "knot.conf").write_text(SETTINGS.format(host=HOST, port=port, folder=folder))
    with running([PROGRAMS / "sbin/knotd", "-c", folder / "knot.conf"], port, env=ENVIRONMENT) as server:
        wait_until(lambda: "] loaded, serial" in log.read_text() or "'load' failed" in log.read_text())
        yield Client(HOST, port, [SimpleNamespace(role="primary", host=HOST, port=port)])
        server.terminate()
        server.wait(PATIENCE_S)


def update(folder: Path, client: Client, number: int) -> None:
    """Adds a record, and waits until the server reports that it has written the zone file."""
    client.add(0, number)
    wait_until(lambda: f"zone file updated, serial {number} -> " in (folder / "log").read_text())


def restart_after_an_update(folder: Path, is_full: bool) -> str:
    with mounted(folder / "disk") as disk:
        zone, filler = disk / "example.test.zone", disk / "filler"
        zone.write_text(ZONE)
        with serving(folder) as client:
            for number in range(1, UPDATES + 1):
                update(folder, client, number)
            with suppress(OSError):
                filler.write_bytes(bytes(DISK_BYTES if is_full else DISK_BYTES // 2))
            update(folder, client, UPDATES + 1)
            filler.unlink()
        state = "has data" if zone.stat().st_size else "is empty"
        with serving(folder) as client:
            try:
                answer = f"{len(client.read(0))} of {UPDATES + 1} records"
            except OSError as error:
                answer = str(error)
    return f"the zone file {state}, and the restarted server answers with {answer}"


if sys.argv[1:] != ["unshared"]:
    os.execvp("unshare", ["unshare", "--map-root-user", "--mount", sys.executable, "-m", __spec__.name, "unshared"])
for case, is_full in (("on a full disk", True), ("with free space", False)):
    with TemporaryDirectory() as folder:
        print(f"updated {case}: {restart_after_an_update(Path(folder), is_full)}")
