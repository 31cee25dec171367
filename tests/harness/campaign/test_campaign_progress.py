"""The progress line of a campaign has its share done, and its time left once that can be estimated."""

import math
import time
from types import SimpleNamespace
from typing import Any

import pytest

from splitbrain.harness.basics.process import Cost
from splitbrain.harness.batch import judged_run
from splitbrain.harness.campaign.progress import CampaignProgress
from splitbrain.harness.failures.terminal import AttemptsProgress
from splitbrain.harness.history.operation import NEMESIS, Operation, Type
from tests.harness.campaign.runs import PASS, ran

MEASURED = [ran(seed, PASS, is_measuring=True) for seed in range(4)]


def after_a_minute(
    monkeypatch: pytest.MonkeyPatch, runs_max: float, cpu_share: float = 0, budget_s: float = math.inf
) -> CampaignProgress:
    monkeypatch.setattr(time, "monotonic", lambda: 0.0)
    progress = CampaignProgress("nightly", runs_max, budget_s)
    limit = Cost(budget_s, cpu_s=40)
    used = Cost(wall_s=60)
    budget = SimpleNamespace(is_limited=cpu_share > 0, limit=limit, used_share=cpu_share, used=used, made_up_s=0)
    runner: Any = SimpleNamespace(unrecorded=1, budget=budget)
    progress.follow(runner, measuring_expected=10)
    monkeypatch.setattr(time, "monotonic", lambda: 60.0)
    return progress


def test_the_share_grows_from_the_first_measuring_run(monkeypatch: pytest.MonkeyPatch) -> None:
    progress = after_a_minute(monkeypatch, runs_max=8)
    progress.watch([], [])
    assert progress.line() == "campaign nightly: 60 s · 2 % done, time left unknown · measuring the system: 1 run done"
    progress.watch(MEASURED, [])
    assert progress.line().endswith("10 % done, time left unknown · measuring the system: 5 runs done")
    progress.end_measuring()
    progress.watch(MEASURED, [])
    assert progress.line().endswith("measuring the system: 5 runs done")
    progress.watch([*MEASURED, ran(1, PASS), ran(2, PASS)], [])
    assert progress.line().endswith("33 % done, time left unknown · 2 of 8 runs: 2 pass")
    progress.watch([*MEASURED, *(ran(seed, PASS) for seed in range(5))], [])
    assert progress.line().endswith("66 % done, about 30 s left · 5 of 8 runs: 5 pass")


def test_a_cpu_budget_gives_the_share_of_a_campaign_without_a_number_of_runs(monkeypatch: pytest.MonkeyPatch) -> None:
    progress = after_a_minute(monkeypatch, runs_max=math.inf, cpu_share=0.75)
    progress.watch([ran(1, PASS)], [])
    assert progress.line().endswith("75 % done, about 20 s left · 1 run: 1 pass")


def test_the_start_of_a_cpu_budget_gives_no_estimate(monkeypatch: pytest.MonkeyPatch) -> None:
    progress = after_a_minute(monkeypatch, runs_max=math.inf, cpu_share=0.1, budget_s=3600)
    assert "CPU budget 40s · 10 % done, time left unknown" in progress.line()


def test_the_line_follows_a_run_and_tells_of_its_outage(monkeypatch: pytest.MonkeyPatch) -> None:
    progress = CampaignProgress("shop", math.inf, 60, is_test=True)
    progress.watch([], [])
    monkeypatch.setattr(judged_run, "tell", lambda news: progress.hear("first", news))
    monkeypatch.setattr(judged_run, "_TELL_S", 0)
    reporter = judged_run._Reporter()
    reporter.phase("load")
    progress.hear("second", ("creating", 0))
    for at_s, process, outcome, shown in [
        (1, 0, Type.OK, "under load 1 s"),
        (20, 0, Type.INFO, "under load 20 s"),
        (40, NEMESIS, Type.OK, "under load 40 s"),
        (140, 1, Type.FAIL, "no request has succeeded for 120 s"),
        (141, 1, Type.OK, "under load 141 s"),
    ]:
        reporter._event(Operation("write", process=process, type=outcome, time=at_s * 10**9))
        assert progress.line().endswith(f"0 runs done, {shown}")
    progress.watch([ran(1, PASS)], [])
    assert progress.line().endswith("1 run done")


def test_the_line_of_explain_has_its_cpu_budget() -> None:
    assert AttemptsProgress("explaining", lambda: "starting", 300, 20).line().endswith("of at most 20 CPU s")


def test_the_line_of_test_has_its_name_and_counts_the_first_runs() -> None:
    progress = CampaignProgress("raft", math.inf, 60, is_test=True)
    progress.watch([*MEASURED, ran(1, PASS)], [])
    assert progress.line().startswith("test raft: ")
    assert progress.line().endswith(" · 5 runs done")
