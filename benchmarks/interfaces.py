"""Measures the CPU time of the main features through the command line, Python, pytest and the pages, at two sizes.

Each figure is that of one new process and its descendants, or of one request to a running `splitbrain serve`. The rows
`start` show how much of a figure is the interface's own start. Each part has an empty directory, in which later steps
use the results of earlier ones.
"""

import os
import re
import shlex
import subprocess
import sys
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory
from urllib.request import ProxyHandler, build_opener

import yaml

from benchmarks import task_clock
from benchmarks.common import Parser, one_of

CLAIMS = Path(__file__).with_name("gate.claims.yaml")
PAGES = "pages"


@dataclass(frozen=True, slots=True)
class Size:
    time_s: int
    rate: int
    claims: int
    seeds: int


SIZES = {"small": Size(time_s=4, rate=200, claims=2, seeds=2), "large": Size(time_s=20, rate=800, claims=20, seeds=20)}


@dataclass(frozen=True, slots=True)
class Step:
    """A feature through an interface, which is a program or `PAGES`. `words` are its arguments, or a page's path."""

    feature: str
    interface: str
    words: str
    exit_code: int = 0


def python(feature: str, names: str, code: str) -> Step:
    return Step(feature, "python", shlex.join(["-c", f"from splitbrain import {names}; {code}"]))


def runs(size: Size, folder: Path, seed: int) -> Iterator[Step]:
    """One passing run, and whatever reads it."""
    yield Step("start", "splitbrain", "--help")
    yield Step("start", "python", "-c 'import splitbrain'")
    yield Step("start", "pytest", "", exit_code=5)  # it finds no test

    plan = {"nodes": 3, "nemeses": [{"name": "partition", "interval": "1s"}], "time": f"{size.time_s}s", "seed": seed}
    plan |= {"target": "raft", "workload": {"name": "register", "rate": size.rate}, "expect": ["linearizable"]}
    (folder / "plan.yaml").write_text(yaml.safe_dump(plan))
    (folder / "test_run.py").write_text(f"def test_run(run_test):\n    run_test(**{plan})\n")
    yield Step("run", "splitbrain", "run --plan plan.yaml")
    [run] = (verdict.parent.relative_to(folder) for verdict in folder.glob("runs/*/*[0-9]/verdict.json"))
    yield python("run", "run", f"exit(run(**{plan}).verdict.exit_code)")
    yield Step("run", "pytest", "test_run.py")

    history = run / "history.arrow"
    yield Step("check a run", "splitbrain", f"check {run}")
    yield Step("check a model", "splitbrain", f"check {history} --model cas-register")
    result = f"check(History.read('{history}'), 'cas-register')"
    yield python("check a model", "History, check", f"exit({result}.verdict.exit_code)")
    yield Step("operations", "splitbrain", f"history {run}")
    yield python("operations", "operations", f"operations('{run}')")
    yield Step("operations", PAGES, f"{run}/history.jsonl")
    yield Step("timeline", "splitbrain", f"logs {run}")
    yield Step("report", "splitbrain", f"report {run}")
    yield Step("report", PAGES, str(run))
    yield Step("list of runs", PAGES, "")


def gates(size: Size, folder: Path, seed: int) -> Iterator[Step]:
    """Claims about the bundled stores, which all hold."""
    document = yaml.safe_load(CLAIMS.read_text())
    selection = {"defaults": document["defaults"] | {"seed": seed}, "claims": document["claims"][: size.claims]}
    (folder / CLAIMS.name).write_text(yaml.safe_dump(selection))
    yield Step("read claims", "splitbrain", f"lint {CLAIMS.name}")
    yield Step("read claims", "pytest", f"--collect-only {CLAIMS.name}")
    yield Step("gate", "splitbrain", f"gate {CLAIMS.name} --jobs 1")
    yield Step("gate", "pytest", CLAIMS.name)
    yield Step("gate", PAGES, "gates")


def searches(size: Size, folder: Path, seed: int) -> Iterator[Step]:
    """A planted bug from its discovery to its fix, and the commands with many runs."""
    many = f"--nodes 3 --seed {seed} --jobs 1"
    yield Step("test", "splitbrain", f"test quorum --bug flushes-later --time {size.time_s}s {many}", exit_code=1)
    yield Step("explain", "splitbrain", "explain --jobs 1", exit_code=1)
    [failure] = (record.parent.relative_to(folder) for record in folder.glob("runs/*/*[0-9]/explanation.json"))
    yield Step("replay", "splitbrain", f"replay {failure}", exit_code=1)
    yield Step("export", "splitbrain", f"export {failure}")
    yield Step("verify", "splitbrain", f"verify {failure} quorum:bug=null --jobs 1")
    yield Step("compare", "splitbrain", f"compare raft crdt --workload dns --time {size.time_s}s {many}")
    yield Step("campaigns", PAGES, "campaigns")


PARTS: dict[str, Callable[[Size, Path, int], Iterator[Step]]] = {"runs": runs, "gates": gates, "searches": searches}


def cost_of_command(step: Step, programs: Path, folder: Path) -> float:
    words = [str(programs / step.interface), *shlex.split(step.words)]
    with task_clock.counting(words, folder, {}, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as (process, cpu_s):
        assert process.stdout
        output = process.stdout.read().decode()
        if process.wait() != step.exit_code:
            raise SystemExit(f"{shlex.join(words)} exited with {process.returncode}:\n{output}")
        return cpu_s()


def cost_of_page(step: Step, programs: Path, folder: Path) -> float:
    """Returns what a new server spends on its first request. It may still be reading the list of runs meanwhile."""
    words = [str(programs / "splitbrain"), "serve", "--port", "0"]
    with task_clock.counting(words, folder, {"PYTHONUNBUFFERED": "1"}, stdout=subprocess.PIPE) as (server, cpu_s):
        try:
            assert server.stdout
            [address] = re.findall(r"http://[\d.:]+", server.stdout.readline().decode())
            before_s = cpu_s()
            with build_opener(ProxyHandler({})).open(f"{address}/{step.words}", timeout=60) as response:
                response.read()
            return cpu_s() - before_s
        finally:
            server.terminate()


def parser() -> Parser:
    parser = Parser(__doc__, size="small")
    parser.add_argument("parts", nargs="*", metavar="PART", type=one_of(*PARTS), help=f"any of {', '.join(PARTS)}")
    parser.add_argument("--size", choices=SIZES, help="only this size")
    parser.add_argument("--seed", type=int, default=1, help="another seed gives inputs that nobody has tuned to")
    parser.add_argument(
        "--programs", type=Path, default=Path(sys.executable).parent, help="the `bin` of another installation"
    )
    return parser


def main() -> None:
    options = parser().parse()
    for name in [name for name in os.environ if name.startswith("PYTHON")]:
        del os.environ[name]  # PYTHONDONTWRITEBYTECODE, for example, would slow every start
    for size in [options.size] if options.size else SIZES:
        for part in options.parts or PARTS:
            with TemporaryDirectory(prefix="splitbrain-interfaces-") as folder:
                for step in PARTS[part](SIZES[size], Path(folder), options.seed):
                    cost = cost_of_page if step.interface == PAGES else cost_of_command
                    cpu_s = cost(step, options.programs.absolute(), Path(folder))
                    print(f"{size:6} {step.feature:14} {step.interface:11} {cpu_s:6.2f} s", flush=True)


if __name__ == "__main__":
    main()
