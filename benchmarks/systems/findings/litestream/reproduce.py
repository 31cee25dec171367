"""Reproduces a Litestream bug without the simulator: it confirms a replication whose rename it has not synced.

Needs strace. No power is lost: the script reads Litestream's system calls, and reverts the last rename in a copy of the
replica if no sync follows it. The control restores the unchanged replica.
"""

import json
import re
import shutil
import sqlite3
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

from benchmarks.systems.findings.loopback import PATIENCE_S, wait_until

PROGRAM = Path(__file__).parent / "env/bin/litestream"

ROWS = 3

CALLS = "/^rename,fsync,fdatasync,sync,syncfs"


@contextmanager
def replicating(folder: Path) -> Iterator[None]:
    """Runs Litestream under strace, and ends it with SIGKILL. Only `litestream sync` makes it replicate."""
    control, config = folder / "control.sock", folder / "litestream.yml"
    replica = {"path": str(folder / "replica"), "sync-interval": "1h"}
    database = {"path": str(folder / "source.db"), "monitor-interval": "1h", "replica": replica}
    config.write_text(json.dumps({"socket": {"enabled": True, "path": str(control)}, "levels": [], "dbs": [database]}))
    tracer = ["strace", "--daemonize", "--follow-forks", "--decode-fds=path", f"--trace={CALLS}", "--output=calls"]
    command = [*tracer, str(PROGRAM), "replicate", "-config", str(config)]
    with subprocess.Popen(command, cwd=folder, stdout=subprocess.DEVNULL) as server:
        try:
            wait_until(control.exists)
            yield
        finally:
            server.kill()


def run(*command: str | Path) -> None:
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL, timeout=PATIENCE_S)


def replicate_rows(folder: Path) -> str:
    """Inserts rows, and waits for the replication of each. Returns the calls up to the last confirmation."""
    with closing(sqlite3.connect(folder / "source.db", isolation_level=None, timeout=PATIENCE_S)) as database:
        database.executescript("PRAGMA journal_mode = WAL; CREATE TABLE t (value)")
        with replicating(folder):
            for value in range(ROWS):
                database.execute("INSERT INTO t VALUES (?)", (value,))
                run(PROGRAM, "sync", "-wait", "-socket", folder / "control.sock", folder / "source.db")
                # Litestream makes one snapshot soon after its start, whose syncs must not overlap the last row.
                wait_until(lambda: any(folder.glob("replica/ltx/9/*.ltx")))
            return (folder / "calls").read_text()


def restored_rows(replica: Path) -> int:
    file = replica.with_suffix(".db")
    run(PROGRAM, "restore", "-o", file, replica.as_uri())
    with closing(sqlite3.connect(file)) as database:
        return len(database.execute("SELECT * FROM t").fetchall())


def main(folder: Path) -> None:
    calls = replicate_rows(folder)
    replica, copy = folder / "replica", folder / "copy"
    *_, rename = re.finditer(rf'rename.*?"{re.escape(str(replica))}/(.*?)".*?"{re.escape(str(replica))}/(.*?)"', calls)
    old, new = rename.groups()
    # On a journaling file system, the sync of another file can persist the rename too, so every sync counts.
    later_syncs = re.findall(r"\b(?:fsync|fdatasync|sync|syncfs)\(", calls[rename.end() :])
    print(f"syncs between the last rename in the replica and its confirmation: {len(later_syncs)}")

    shutil.copytree(replica, copy)
    if not later_syncs:
        (copy / new).rename(copy / old)
    kept = restored_rows(copy)
    print(f"restored from the unchanged replica: {restored_rows(replica)} of {ROWS} confirmed rows")
    print(f"restored from what a power loss can leave: {kept} of {ROWS} confirmed rows")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as name:
        main(Path(name).resolve())
