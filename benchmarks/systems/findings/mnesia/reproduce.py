"""Reproduces a Mnesia bug without the simulator: a dump on a nearly full disk replaces a table with a part of it.

The disk is a tmpfs in a mount namespace. The table takes 37 KB. The control leaves room for a second copy.
"""

import subprocess
from pathlib import Path
from tempfile import TemporaryDirectory

from benchmarks.systems.findings.loopback import PATIENCE_S

ENV = Path(__file__).resolve().parent / "env"

ON_SMALL_DISK = 'mount -t tmpfs -o size=1m none "$0" && cd "$0" && exec "$@"'


def outcome(folder: str, free_kb: int) -> str:
    erlang = [str(ENV / "bin/erl"), "-noinput", "-pa", str(ENV), "-mnesia", "dir", '"."']
    steps = [*erlang, "-run", "steps", "main", str(free_kb * 1024)]
    command = ["unshare", "--map-root-user", "--mount", "sh", "-c", ON_SMALL_DISK, folder, *steps]
    lines = subprocess.check_output(command, text=True, timeout=PATIENCE_S).splitlines()
    return next(line for line in lines if line.startswith("dump_log"))


def main() -> None:
    for free_kb in (16, 512):
        with TemporaryDirectory() as folder:
            print(f"with {free_kb} KB free, {outcome(folder, free_kb)}")


if __name__ == "__main__":
    main()
