"""Measures the CPU time in which a campaign fills the three rows about the primary of a database.

Each campaign has an empty cache and one job, and is interrupted as soon as it has printed the third row. The time
includes the probe, the measuring runs and the final report. A SYSTEM is `etcd`, a deployment of `benchmarks.losses`, or
a target file. The exit code is 1 if a row is missing when the budget ends.
"""

from __future__ import annotations

import os
import re
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

from benchmarks.common import SPLITBRAIN, Parser
from benchmarks.gate import children_cpu_s
from benchmarks.losing.deployments import DEPLOYMENTS, installed

_FAULTS = ("killed", "paused", "cut off")
_ROW = re.compile(rf"primar(?:y|ies) ({'|'.join(_FAULTS)}) · ")
"""A row without a failover has a longer label, and does not count."""


def parser() -> Parser:
    parser = Parser(__doc__, systems=["redis-cluster"])
    parser.add_argument("systems", nargs="*", metavar="SYSTEM", help="by default, etcd, patroni and redis-cluster")
    parser.add_argument("--cpu-budget", default="5m", help="the budget of each campaign")
    parser.add_argument("--work", type=Path, help="keep the installed programs and the runs in this directory")
    return parser


def fills_rows(system: str, work: Path, cpu_budget: str) -> bool:
    deployment = DEPLOYMENTS.get(system)
    target = installed(deployment, work) if deployment else system
    folder = Path(tempfile.mkdtemp(dir=work, prefix="rows-"))
    folder.chmod(0o755)  # the servers run as another user
    variables = {**(deployment.variables if deployment else {}), "SPLITBRAIN_SIM_CACHE": str(folder / "cache")}
    options = ["--cpu-budget", cpu_budget, "--jobs", "1", "--runs", str(folder / "runs")]
    command = [*SPLITBRAIN, "campaign", str(target), *options]
    missing, began_s = set(_FAULTS), children_cpu_s()
    with (
        (folder / "campaign.txt").open("w") as output,
        subprocess.Popen(command, env=os.environ | variables, stdout=output, stderr=subprocess.PIPE, text=True) as run,
    ):
        for line in run.stderr or ():
            if missing and (row := _ROW.search(line)):
                print(f"  {line}", end="", flush=True)
                missing.discard(row[1])
                if not missing:
                    run.send_signal(signal.SIGINT)
    print(f"{system}: {len(_FAULTS) - len(missing)} of {len(_FAULTS)} rows in {children_cpu_s() - began_s:.0f} CPU s")
    return not missing


def main() -> int:
    given = parser().parse()
    with tempfile.TemporaryDirectory(prefix="splitbrain-rows-") as temporary:
        Path(temporary).chmod(0o755)
        work = (given.work or Path(temporary)).absolute()
        work.mkdir(parents=True, exist_ok=True)
        systems = given.systems or ["etcd", "patroni", "redis-cluster"]
        results = [fills_rows(system, work, given.cpu_budget) for system in systems]
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
