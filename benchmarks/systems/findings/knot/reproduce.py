"""Restarts the server after an update on a full disk, and after a power loss. The control has neither.

The disk is a small tmpfs, in a mount namespace of this script. The power loss replaces the zone file's data by zeros,
as ext4 may, unless `strace` has seen a sync of that file.
"""

import os
import subprocess
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from tempfile import TemporaryDirectory
from types import SimpleNamespace

from benchmarks.systems.findings.knot.client import Client
from benchmarks.systems.findings.loopback import HOST, free_port, running, wait_until

PROGRAMS = Path(__file__).parent / "env/usr"
ENVIRONMENT = os.environ | {"LD_LIBRARY_PATH": str(PROGRAMS / "lib/x86_64-linux-gnu")}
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
def serving(folder: Path, tracer: Sequence[object] = ()) -> Iterator[Client]:
    """Starts the server, waits until it has tried to load the zone, and kills it."""
    port, log = free_port(), folder / "log"
    log.write_text("")
    (folder / "knot.conf").write_text(SETTINGS.format(host=HOST, port=port, folder=folder))
    with running([*tracer, PROGRAMS / "sbin/knotd", "-c", folder / "knot.conf"], port, env=ENVIRONMENT):
        wait_until(lambda: "] loaded, serial" in log.read_text() or "'load' failed" in log.read_text())
        yield Client(HOST, port, [SimpleNamespace(role="primary", host=HOST, port=port)])


def update(folder: Path, client: Client, number: int) -> None:
    """Adds a record, and waits until the server reports that it has written the zone file."""
    client.add(0, number)
    wait_until(lambda: f"zone file updated, serial {number} -> " in (folder / "log").read_text())


def restart_after_an_update(folder: Path, fault: str) -> str:
    tracer = ["strace", "-D", "-f", "-y", "-e", "trace=fsync,fdatasync", "-o", folder / "syncs"]
    with mounted(folder / "disk") as disk:
        zone, filler = disk / "example.test.zone", disk / "filler"
        zone.write_text(ZONE)
        with serving(folder, tracer) as client:
            for number in range(1, UPDATES + 1):
                update(folder, client, number)
            with suppress(OSError):
                filler.write_bytes(bytes(DISK_BYTES if fault == "a full disk" else DISK_BYTES // 2))
            update(folder, client, UPDATES + 1)
            filler.unlink()
        syncs = (folder / "syncs").read_text()
        assert "journal/data.mdb" in syncs, "strace sees the syncs"
        if fault == "a power loss" and zone.name not in syncs:
            zone.write_bytes(bytes(zone.stat().st_size))
        state = "has records" if any(zone.read_bytes()) else "has zeros" if zone.read_bytes() else "is empty"
        with serving(folder) as client:
            try:
                answer = f"{len(client.read(0))} of {UPDATES + 1} records"
            except OSError as error:
                answer = str(error)
    return f"the zone file {state}, and the restarted server answers with {answer}"


if sys.argv[1:] != ["unshared"]:
    os.execvp("unshare", ["unshare", "--map-root-user", "--mount", sys.executable, "-m", __spec__.name, "unshared"])
for fault in ("a full disk", "a power loss", "only a kill"):
    with TemporaryDirectory() as folder:
        print(f"after {fault}: {restart_after_an_update(Path(folder), fault)}")
