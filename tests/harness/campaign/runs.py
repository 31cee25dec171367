"""Runs as a campaign records them."""

from __future__ import annotations

from typing import Any

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.campaign.results import verdict_of
from splitbrain.harness.search.record import Record
from splitbrain.harness.search.recorded_run import Failure, Run

PASS, FAIL, UNSURE, ERROR = Verdict.PASS, Verdict.FAIL, Verdict.INCONCLUSIVE, Verdict.ERROR


def verdict_on(runs: list[Run]) -> Verdict:
    """The verdict of a campaign whose checklist is empty."""
    return verdict_of(Record(runs=tuple(runs)), 0)


def ran(seed: int = 1, verdict: Verdict = PASS, **fields: Any) -> Run:
    """A run of that verdict on its one claim."""
    failures = (Failure("held", "stale-read", f"seed {seed} read an old value", "f" * 32),) if verdict is FAIL else ()
    usual: dict[str, Any] = {
        "seed": seed,
        "target": "raft",
        "workload": "register",
        "nemeses": ("kill", "partition"),
        "applied": ("kill",),
        "nodes": 5,
        "verdict": verdict,
        "claims": {"held": verdict},
        "limits": {},
        "failures": failures,
        "problem": "no disk" if verdict is ERROR else "",
        "folder": f"raft/20260101T000000-{seed}" if failures else "",
        "command": f"splitbrain run raft --seed {seed}" if failures else "",
        "ops": 100 + seed,
        "wall_s": 0.5,
        "at_s": 1.7e9 + seed,
    }
    return Run(**{**usual, **fields})
