"""Runs the plan of each system in `benchmarks/recoveries`, and prints its expected and its actual verdict.

A NAME is `correct`, `broken`, or one system. A correct system must pass, and a broken one must fail or be inconclusive.
The exit code is 1 if any run ends otherwise. That includes an error, such as a server that is not installed.
"""

import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from benchmarks.common import SPLITBRAIN, Parser, one_of, positive

SYSTEMS = Path(__file__).parent / "recoveries"
EXPECTED = {"correct": ("pass",), "broken": ("fail", "inconclusive")}
"""The right verdicts of the systems in each folder."""

RUN_S_MAX = 900


def systems() -> list[Path]:
    return sorted(plan.parent for plan in SYSTEMS.glob("*/*/plan.yaml"))


def parser() -> Parser:
    parser = Parser(__doc__, names=["relapse", "slow-warm-up"])
    known = one_of(*EXPECTED, *(system.name for system in systems()))
    parser.add_argument("names", nargs="*", metavar="NAME", type=known, help="by default, all")
    parser.add_argument("--seed", type=positive, default=1, help="the seed of each run")
    return parser


def verdict_of(system: Path, seed: int) -> str:
    """Runs a system's plan in a copy of its folder. If that ends in an error, prints the output and returns `error`."""
    command = [*SPLITBRAIN, "run", "--plan", "plan.yaml", "--seed", str(seed), "--json"]
    variables = os.environ | {"PYTHONPATH": ".", "SPLITBRAIN_CAUSE_BUDGET": "0"}  # only the verdict matters
    with tempfile.TemporaryDirectory(prefix="splitbrain-recovery-") as work:
        shutil.copytree(system, work, dirs_exist_ok=True)
        shutil.copy(SYSTEMS / "base.py", work)
        Path(work).chmod(0o755)  # PostgreSQL runs as another user
        done = subprocess.run(
            command, cwd=work, env=variables, capture_output=True, text=True, timeout=RUN_S_MAX, check=False
        )
    verdict = str(json.loads(done.stdout or "{}").get("verdict", "error"))
    if verdict == "error":
        print(done.stdout, done.stderr, sep="", file=sys.stderr)
    return verdict


def measure(system: Path, seed: int) -> bool:
    """Prints the row of one system, and returns whether its verdict is right."""
    expected = EXPECTED[system.parent.name]
    actual = verdict_of(system, seed)
    mark = "" if actual in expected else "  WRONG"
    print(f"{system.name:26} {' or '.join(expected):22} {actual}{mark}", flush=True)
    return actual in expected


def main() -> int:
    given = parser().parse()
    chosen = [system for system in systems() if not given.names or {system.name, system.parent.name} & set(given.names)]
    print(f"{'system':26} {'expected':22} actual", flush=True)
    right = sum(measure(system, given.seed) for system in chosen)
    print(f"{right} of {len(chosen)} verdicts are as expected")
    return 0 if right == len(chosen) else 1


if __name__ == "__main__":
    sys.exit(main())
