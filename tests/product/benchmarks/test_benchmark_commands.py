"""Every benchmark runs at its smallest size, and the documentation's benchmark commands are valid."""

import re
import shlex
import subprocess
import sys
from importlib import import_module
from pathlib import Path
from typing import Any

import pytest

from benchmarks import recovery
from benchmarks.common import Parser, one_of, positive
from tests.support.tiers import needs, unavailable

ROOT = Path(__file__).parents[3]
BENCHMARKS = sorted(path.stem for path in (ROOT / "benchmarks").glob("*.py") if "__main__" in path.read_text())
"""The modules that `make bench` runs."""

COMMAND = re.compile(r"python3? -m benchmarks\.([^`\n]+)")
NUMBER = r"-?\d[\d,]*(?:\.\d+)?"


def smoke(command: str, *lines: str, marks: tuple[pytest.MarkDecorator, ...] = ()) -> Any:
    """Describes a smoke test: the command, and patterns that its output must contain, in which `#` is any number."""
    return pytest.param(command, lines, id=command.replace(" ", "-"), marks=marks)


SMOKE = [
    smoke("causes", "1 of 1 plans failed; an innocent fault was confirmed in 0"),
    smoke("checkers", r"valid 10,000 # s # s # s # MB # MB \| # s # s # MB #x", marks=(needs("go"),)),
    smoke("compose_files", r"(\d+) of \1 files load and agree with Compose", marks=(needs("docker-compose"),)),
    smoke(
        "conformance",
        "3 of 3 tests that pass natively pass simulated; 0 hang",
        "1 of 1 suites repeat",
        marks=(needs("go"), pytest.mark.process),
    ),
    smoke("first_minute", "02-quorum bad 1", "bugs: [01] of 1 found", marks=(needs("go", "cc"),)),
    smoke("fixes", "== 32-till-relay: # CPU s", "unrelated: fail", marks=(needs("patch"),)),
    smoke("interfaces runs", "small run python # s", "small run pytest # s", "small report pages # s"),
    smoke("interfaces gates searches", "small gate pytest # s", "small verify splitbrain # s"),
    smoke("killed", "runs: 1, nothing left behind", marks=(pytest.mark.alone,)),  # it examines all of /dev/shm
    smoke(
        "losses",
        r"primary-cut-off lost: ([1-9]\d*) of #, for # s; missing on .*: \1 of #, for # s; agree",
        r"primary-cut-off refused: .*; agree",
        marks=(needs("redis-server", "redis-cli"),),
    ),
    smoke(
        "races",
        "lock_order test (found # s # runs, .* replays exactly|missed)",
        "native: [01] of 1 bugs found",
        marks=(needs("cc"),),
    ),
    smoke("recovery", "relapse fail or inconclusive fail", "slow-warm-up pass pass", "2 of 2 verdicts are as expected"),
    smoke("repeated_runs", "idle run 1 this # s, pass", "idle run 2 this # s, pass"),
    smoke("search", r"local-reads # \S+ (found|missed) # runs # s", "mutants: [01] of 1 bugs", marks=(needs("go"),)),
    smoke("search nsq-1", "ledger: [01] of 1 bugs found", marks=(pytest.mark.network,)),
    smoke(
        "search jepsen-test/etcd-locks",
        r"jepsen-test/etcd-locks # \S+ (found|missed) [1-9]\d* runs # s # inconclusive, 0 errors",
        "jepsen-test: [01] of 1 bugs found",
        "of Jepsen's # findings, # get a campaign",
        marks=(pytest.mark.network, needs("micromamba")),
    ),
    smoke("search pysyncobj-restart", "defects: [01] of 1 bugs found", marks=(pytest.mark.network,)),
    smoke(
        "scenarios",
        "each further empty test: # s",
        "a lease of 1 minutes: # s, # calls, # virtual s, pass",
        marks=(needs("redis-server", "redis-cli"),),
    ),
    smoke("simulator", r"[1-9]\d* ok ops", "median #x real time"),
    smoke(
        "transactions",
        "list-append x32 4,000 # s # s # s # s # MB pass",
        "20% stale 4,000 # s # s # s # s # MB fail",
        "snapshot-isolation, valid 4,000 # s # s # s # s # MB pass",
    ),
]
WITH_ADYA = smoke(
    "transactions --adya --only valid", "adya pass, # s, # MB, #x", marks=(pytest.mark.network, needs("cargo"))
)


@pytest.mark.system
@pytest.mark.long(only=["first_minute", "fixes", "interfaces-gates-searches", "losses", "races", "scenarios"])
@pytest.mark.parametrize(("command", "lines"), [*SMOKE, WITH_ADYA])
def test_a_benchmark_prints_its_figures_at_the_smallest_size(command: str, lines: tuple[str, ...]) -> None:
    name, *arguments = command.split()
    words = [sys.executable, "-m", f"benchmarks.{name}", "--smoke", *arguments]
    done = subprocess.run(words, cwd=ROOT, capture_output=True, text=True, check=False)
    output = done.stdout + done.stderr
    if missing := re.search(r"^(not available|skipping \w+|not opened): .*", output, re.MULTILINE):
        unavailable(missing[0])
    assert done.returncode == 0, output
    for line in lines:
        assert re.search(line.replace("#", NUMBER).replace(" ", " +"), done.stdout), f"no {line!r} in:\n{output}"


def documented_commands(*pages: Path) -> list[list[str]]:
    return [shlex.split(command) for page in pages for command in COMMAND.findall(page.read_text(encoding="utf-8"))]


def test_every_benchmark_has_a_smoke_test_and_is_documented() -> None:
    assert {case.values[0].split()[0] for case in SMOKE} == set(BENCHMARKS)
    assert {name for name, *_ in documented_commands(ROOT / "docs" / "benchmarks.md")} == set(BENCHMARKS)


def test_documented_commands_name_a_benchmark_and_options_that_it_accepts() -> None:
    commands = documented_commands(*ROOT.glob("*.md"), *(ROOT / "docs").rglob("*.md"))
    assert len(commands) > len(BENCHMARKS)
    for name, *arguments in commands:
        assert name in BENCHMARKS
        import_module(f"benchmarks.{name}").parser().parse(arguments)  # exits on invalid arguments


@pytest.mark.parametrize(
    ("system", "verdict", "exit_code"),
    [
        ("sold-out", "inconclusive", 1),
        ("relapse", "pass", 1),
        ("relapse", "error", 1),
        ("relapse", "inconclusive", 0),
    ],
)
def test_a_wrong_verdict_on_recovery_is_marked_and_fails_the_benchmark(
    system: str, verdict: str, exit_code: int, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(sys, "argv", ["recovery", system])
    monkeypatch.setattr(recovery, "verdict_of", lambda system, seed: verdict)
    assert recovery.main() == exit_code
    assert (f"{verdict}  WRONG" in capsys.readouterr().out) == bool(exit_code)


def example_parser() -> Parser:
    parser = Parser(None, ops=5)
    parser.add_argument("--ops", type=positive, default=100)
    parser.add_argument("parts", nargs="*", type=one_of("busy", "idle"))
    return parser


@pytest.mark.parametrize(("arguments", "ops"), [("", 100), ("--smoke", 5), ("--ops 7 --smoke", 7)])
def test_smoke_changes_defaults_but_not_explicit_options(arguments: str, ops: int) -> None:
    assert example_parser().parse(arguments.split()).ops == ops


@pytest.mark.parametrize(
    ("arguments", "message"),
    [("--ops 0", "expected a positive integer, got '0'"), ("lazy", "expected one of busy, idle, got 'lazy'")],
)
def test_invalid_arguments_are_usage_errors(arguments: str, message: str, capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit, match="2"):
        example_parser().parse(arguments.split())
    assert message in capsys.readouterr().err
