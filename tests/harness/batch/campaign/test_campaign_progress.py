"""The progress line of a campaign has its share done, and its time left once that can be estimated."""

from __future__ import annotations

import math
import time
from types import SimpleNamespace
from typing import Any

import pytest

from splitbrain.harness.cli._campaign.progress import CampaignProgress
from splitbrain.harness.contracts._cost import Cost
from tests.harness.batch.campaign.runs import PASS, ran

MEASURED = [ran(seed, PASS, is_measuring=True) for seed in range(4)]


def after_a_minute(monkeypatch: pytest.MonkeyPatch, runs_max: float, cpu_share: float = 0) -> CampaignProgress:
    monkeypatch.setattr(time, "monotonic", lambda: 0.0)
    progress = CampaignProgress("nightly", runs_max, math.inf)
    budget = SimpleNamespace(is_limited=cpu_share > 0, used_share=cpu_share, used=Cost(wall_s=60))
    runner: Any = SimpleNamespace(unrecorded=1, budget=budget)
    progress.follow(runner, measuring_expected=10)
    monkeypatch.setattr(time, "monotonic", lambda: 60.0)
    return progress


def test_the_share_grows_from_the_first_measuring_run(monkeypatch: pytest.MonkeyPatch) -> None:
    progress = after_a_minute(monkeypatch, runs_max=8)
    progress.watch([], [])
    assert progress.line() == "campaign nightly: 60 s · 2 % done, time left unknown · measuring: 1 run done"
    progress.watch(MEASURED, [])
    assert progress.line().endswith("10 % done, time left unknown · measuring: 5 runs done")
    progress.end_measuring()
    progress.watch([*MEASURED, ran(1, PASS), ran(2, PASS)], [])
    assert progress.line().endswith("33 % done, time left unknown · 2 of 8 runs: 2 pass")
    progress.watch([*MEASURED, *(ran(seed, PASS) for seed in range(5))], [])
    assert progress.line().endswith("66 % done, about 30 s left · 5 of 8 runs: 5 pass")


def test_a_cpu_budget_gives_the_share_of_a_campaign_without_a_number_of_runs(monkeypatch: pytest.MonkeyPatch) -> None:
    progress = after_a_minute(monkeypatch, runs_max=math.inf, cpu_share=0.75)
    progress.watch([ran(1, PASS)], [])
    assert progress.line().endswith("75 % done, about 20 s left · 1 run: 1 pass")
