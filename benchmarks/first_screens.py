"""Prints the first screen of the failed run of each broken twin in `benchmarks/pairs`.

A reader who sees only these screens names the cause of each failure. The README of each group has the true ones.
A NAME is a pair or a group. Never change the stories to suit a held-out pair.
"""

from __future__ import annotations

import os
import subprocess
import tempfile
from pathlib import Path

from benchmarks.common import SPLITBRAIN, Parser, one_of
from benchmarks.first_minute import built, pairs

SCREEN_ROWS, SCREEN_COLUMNS = 15, 120
RUN_S_MAX = 1800
VIOLATED = 1
"""The exit code of a run that has failed."""


def proven_pairs() -> list[Path]:
    return [pair for pair in pairs() if (pair / "proof.yaml").exists()]


def parser() -> Parser:
    parser = Parser(__doc__, names=["02-quorum"])
    known = dict.fromkeys(name for pair in proven_pairs() for name in (pair.parent.name, pair.name))
    parser.add_argument("names", nargs="*", metavar="NAME", type=one_of(*known), help="by default, all")
    return parser


def first_screen(pair: Path) -> list[str]:
    """Runs the plan that shows the bug of a built pair, and returns the beginning of the result."""
    command = [*SPLITBRAIN, "run", "--plan", "proof.yaml"]
    variables = os.environ | {"COLUMNS": str(SCREEN_COLUMNS)}
    run = subprocess.run(
        command, cwd=pair, env=variables, capture_output=True, text=True, timeout=RUN_S_MAX, check=False
    )
    if run.returncode != VIOLATED:
        return [f"The run exited with {run.returncode}, and showed no violation."]
    return run.stdout.splitlines()[:SCREEN_ROWS]


def main() -> None:
    names = set(parser().parse().names)
    chosen = [pair for pair in proven_pairs() if not names or {pair.name, pair.parent.name} & names]
    with tempfile.TemporaryDirectory(prefix="splitbrain-screens-") as temporary:
        Path(temporary).chmod(0o755)  # some servers run as another user
        for pair in built(chosen, Path(temporary)):
            print(f"== {pair.name}", *first_screen(pair), "", sep="\n", flush=True)


if __name__ == "__main__":
    main()
