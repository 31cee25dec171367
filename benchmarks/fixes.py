"""Takes each system in `benchmarks/repairs` from its failure to its fix, with `splitbrain test` and no option.

It prints the screen of the failure, from which a reader is to name the bug. It then applies the fix, an unrelated edit
and half of the fix, each to the broken system, and prints what `test` concludes.
The exit code is 1 if a system that is still broken is called fixed.
"""

import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

from benchmarks.common import SPLITBRAIN, Parser, children_cpu_s, one_of

SYSTEMS = Path(__file__).parent / "repairs"
FIX, STILL_BROKEN = "fix", ("unrelated", "half")
COMMAND_S_MAX = 1800


class Answer(NamedTuple):
    output: str
    exit_code: int
    cpu_s: float


def build(system: Path, folder: Path, change: str = "") -> None:
    """Puts the broken system into a folder, with one of its changes."""
    shutil.copytree(system / "app", folder, dirs_exist_ok=True)
    if change:
        subprocess.run(["patch", "--quiet", "-p1", "--input", system / f"{change}.patch"], cwd=folder, check=True)
    if (folder / "build.sh").exists():
        subprocess.run(["sh", "build.sh"], cwd=folder, check=True)


def run_test(folder: Path, *options: str, reduces: bool = True) -> Answer:
    began_s = children_cpu_s()
    command = [*SPLITBRAIN, "test", "target.yaml", *options]
    variables = os.environ | ({} if reduces else {"SPLITBRAIN_CAUSE_BUDGET": "0"})
    done = subprocess.run(
        command, cwd=folder, env=variables, capture_output=True, text=True, timeout=COMMAND_S_MAX, check=False
    )
    return Answer(done.stdout, done.returncode, children_cpu_s() - began_s)


def conclusion(answer: Answer) -> str:
    """Returns `fixed` only if the command's first line would say so."""
    document = json.loads(answer.output)
    conclusions = {fix["conclusion"] for fix in document.get("fixes", ())}
    return "fixed" if conclusions == {"fixed"} and document["verdict"] == "pass" else str(document["verdict"])


def measure(system: Path, changes: list[str], work: Path) -> bool:
    """Prints the results of one system, and returns whether no broken build was called fixed."""
    folder, runs_of_failure = work / "app", work / "runs"
    build(system, folder)
    found = run_test(folder)
    print(f"== {system.name}: {found.cpu_s:.0f} CPU s", found.output, sep="\n", flush=True)
    if found.exit_code != 1:
        return True
    (folder / "runs").rename(runs_of_failure)
    conclusions = {}
    for change in changes:
        shutil.rmtree(folder / "runs", ignore_errors=True)
        shutil.copytree(runs_of_failure, folder / "runs")
        build(system, folder, change)
        answer = run_test(folder, "--json", reduces=change == FIX)  # only the verdict of the others matters
        conclusions[change] = conclusion(answer)
        print(f"{change}: {conclusions[change]}, after {found.cpu_s + answer.cpu_s:.0f} CPU s in all", flush=True)
    return all(conclusions.get(change) != "fixed" for change in STILL_BROKEN)


def systems() -> list[Path]:
    return sorted(app.parent for app in SYSTEMS.glob("*/app"))


def parser() -> Parser:
    parser = Parser(__doc__, names=["32-till-relay"], change=["unrelated"])
    known = one_of(*(system.name for system in systems()))
    parser.add_argument("names", nargs="*", metavar="NAME", type=known, help="by default, all")
    parser.add_argument("--change", action="append", choices=(FIX, *STILL_BROKEN), help="by default, all")
    return parser


def main() -> None:
    given = parser().parse()
    is_sound = True
    for system in systems():
        if system.name in given.names or not given.names:
            with tempfile.TemporaryDirectory(prefix="splitbrain-fixes-") as work:
                is_sound &= measure(system, given.change or [FIX, *STILL_BROKEN], Path(work))
    sys.exit(0 if is_sound else 1)


if __name__ == "__main__":
    main()
