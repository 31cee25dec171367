"""The screens of commands, drawn from fixed documents. This command records them again in `screens/`:

python -m tests.harness.terminal.snapshots
"""

import io
from collections.abc import Callable
from contextlib import redirect_stdout
from dataclasses import replace
from pathlib import Path
from typing import Any

from splitbrain.harness.basics.outline import Outline
from splitbrain.harness.campaign import summary
from splitbrain.harness.campaign.results import document
from splitbrain.harness.gate import outline as gate
from splitbrain.harness.search.record import Record
from splitbrain.harness.search.recorded_run import Failure
from splitbrain.harness.terminal import show
from splitbrain.reports.markdown import markdown
from tests.harness.campaign.accounts import DRIFT, STEPS, answer, kill, run_with, scope
from tests.harness.campaign.runs import ERROR, FAIL, UNSURE, ran
from tests.harness.campaign.situations.test_situation_table import CALL, LOSSY, measured
from tests.reports import answers
from tests.reports.test_selftest_page import with_problems

FOLDER = Path(__file__).with_name("screens")

FINDING = {
    "claim": "held",
    "anomaly": "stale-read",
    "is_lost": True,
    "extent": "1 of 4 keys not linearizable",
    "message": "process 2 read null",
    "headline": "The value 7 was lost.",
    "time_ns": 3 * 10**9,
    "proof": [2, 5],
    "conclusion": "Cause: a kill of n1.",
    "story": [
        {"time_ns": 10**9, "sentence": "n1 writes `log`.", "is_trouble": False},
        {"time_ns": 2 * 10**9, "sentence": "splitbrain kills n1.", "is_trouble": True},
    ],
    "quoted": ["panic: log is empty"],
    "waits": [],
    "tested": "6 of 6 runs failed with such faults",
    "loss": "1 of 9 acknowledged writes was lost",
    "cause": {"standing": "confirmed", "faults": ["kill-1"], "trials": [], "rate": {"failed": 6, "runs": 6}},
    "smallest": "smallest",
    "next": "splitbrain verify runs/raft/1",
}


def printed(outline: Outline, *, verbose: bool = False) -> str:
    with redirect_stdout(io.StringIO()) as screen:
        show.draw(outline, verbose=verbose)
    return screen.getvalue()


def campaign_screen(found: Any, *, verbose: bool = False) -> str:
    return printed(summary.outline(found, summary.Invocation(Path("runs"))), verbose=verbose)


def as_test(found: dict[str, Any]) -> dict[str, Any]:
    """Only the document of `splitbrain test` has essentials."""
    return {"essentials": []} | found


def _searched(*runs: Any, **profiles: Any) -> dict[str, Any]:
    return answer(runs, scope([STEPS, DRIFT, kill("db")]), **profiles) | {"page": "campaign.html"}


def _passed() -> dict[str, Any]:
    runs = run_with([DRIFT]), *(run_with([STEPS], ["works-again"], seed=seed) for seed in range(2, 5))
    return _searched(*runs, raft={"dependencies": [{"caller": "web", "callee": "db", "is_unbounded": True}]})


def _failed() -> dict[str, Any]:
    found = _searched(run_with([kill("db")], verdict=FAIL))
    found["failures"][0]["finding"] = FINDING
    return found


def _many_failures() -> dict[str, Any]:
    crashes = [
        (Failure("no-crash", "crash", "n1 exited", f"{seed:032}", cause=name),) for seed, name in enumerate("abcde")
    ]
    runs = [ran(seed, FAIL, failures=failures) for seed, failures in enumerate(crashes, 1)]
    return _searched(*runs, ran(6, FAIL), ran(7, ERROR))


def _two_targets() -> dict[str, Any]:
    runs = run_with([STEPS]), run_with([kill("db")], target="paxos")
    return answer(runs, scope([STEPS, kill("db")]), scope([STEPS, kill("db")], "paxos"))


def _costs() -> dict[str, Any]:
    lossy = measured(lost_writes=217, models=LOSSY)
    runs = lossy, replace(measured(2, "no-fault"), applied=(), nemeses=())
    return document("nightly", Record((CALL,), runs), 0, 1.0) | {"claims_file": "claims.yaml"}


def _gate() -> Any:
    known = answers.shown() | {"reason": "last write wins", "issue": "#12", "expires": "", "baseline": "known.yaml:3"}
    follow_up = {"regression": "splitbrain verify runs/raft/1 --add-to claims.yaml", "other_build": "splitbrain verify"}
    cases = (
        answers.case(name="converges", known=[known], nemeses=[], test_faults=["kill"]),
        answers.case("inconclusive", name="served", why="no fault took effect", unclaimed=[answers.shown()]),
        answers.case("fail", why="seed 7: a write is gone", shown=answers.shown(finding=FINDING), follow_up=follow_up),
    )
    entry = {"claim": "converges", "anomaly": "lost-write", "state": "shown", "why": "shown", "file": "known.yaml"}
    missed = {"target": "raft", "kind": "sometimes", "message": "a retry", "location": "db.go:7"}
    return answers.answer(*cases, baseline=(entry | {"line": 3},), never_hit=[missed], page="runs/gate-claims.html")


SCREENS: dict[str, Callable[[], str]] = {
    "test-pass.txt": lambda: campaign_screen(as_test(_passed())),
    "test-fail.txt": lambda: campaign_screen(as_test(_failed())),
    "campaign-pass-verbose.txt": lambda: campaign_screen(_passed(), verbose=True),
    "campaign-fail.txt": lambda: campaign_screen(_failed()),
    "campaign-many-failures.txt": lambda: campaign_screen(_many_failures()),
    "campaign-error.txt": lambda: campaign_screen(_searched(ran(1, ERROR, folder="raft/1"), ran(2, ERROR))),
    "campaign-inconclusive.txt": lambda: campaign_screen(_searched(ran(1, UNSURE, doubt="nothing was served"))),
    "campaign-two-targets.txt": lambda: campaign_screen(_two_targets()),
    "campaign-costs.txt": lambda: campaign_screen(_costs()),
    "selftest.txt": lambda: printed(with_problems()),
    "gate.txt": lambda: printed(gate.outline(_gate())),
    "gate-markdown.txt": lambda: markdown(_gate()),
}

if __name__ == "__main__":
    for name, screen in SCREENS.items():
        (FOLDER / name).write_text(screen(), encoding="utf-8")
