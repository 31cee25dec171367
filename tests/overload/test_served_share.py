"""The option `share` of `recovers`, on histories whose service is known."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from random import Random
from typing import Any

import pytest

from splitbrain import Budget, Result, UsageError, Verdict
from splitbrain.checkers.recovery import Recovery
from tests.histories import FAIL, OK, Script

Curve = Callable[[float], float]


def judged(
    chance: Curve = lambda at: 1,
    *,
    latency: Curve = lambda at: 0.01,
    rate: Curve = lambda at: 20,
    pauses: Sequence[float] = (10,),
    end: float = 50,
    within: float | None = 10,
    status: int = 503,
    seed: int = 0,
) -> Result:
    """Judges a load of which each request is served with a `chance`. Each pause lasts two seconds."""
    script, random, at = Script().phase("load", 0).phase("heal", end), Random(seed), 0.0
    for number, start in enumerate(pauses, 1):
        script.fault(f"pause-{number}", start, start + 2, ["db"])
    while (at := at + 1 / rate(at)) < end:
        is_served = random.random() < chance(at)
        script.op(at, type=OK if is_served else FAIL, error=None if is_served else {"status": status}, took=latency(at))
    return Recovery(within=within, share=0.9).check(script.history(), budget=Budget())


def down(*spans: tuple[float, float], level: float = 0) -> Curve:
    return lambda at: level if any(start <= at < end for start, end in spans) else 1


VIOLATIONS: dict[str, tuple[dict[str, Any], str]] = {
    "a trickle": ({"chance": down((10, 50), level=0.1)}, "sustained-outage"),
    "a little too few": ({"chance": down((10, 50), level=0.85)}, "sustained-outage"),
    "a relapse": ({"chance": down((10, 13), (35, 37))}, "sustained-outage"),
    "a relapse at the end": ({"chance": down((48, 50))}, "sustained-outage"),
    "no time limit": ({"chance": down((10, 50), level=0.3), "within": None}, "sustained-outage"),
    "just too late": ({"chance": down((10, 22.5), level=0.05)}, "slow-recovery"),
    "a decline in steps": (
        {"chance": lambda at: 1 if at < 10 else 0.94 if at < 40 else 0.86, "pauses": (10, 40), "end": 100},
        "sustained-outage",
    ),
    "clients that wait": (
        {"rate": lambda at: 20 if at < 10 else 5, "latency": lambda at: 0.01 if at < 10 else 1},
        "sustained-outage",
    ),
}

DOUBTS: dict[str, tuple[dict[str, Any], str]] = {
    "no fault": ({"pauses": ()}, "no fault"),
    "an early fault": ({"pauses": (0.5,)}, "begin the faults later"),
    "drops before": ({"chance": lambda at: 0.7}, "overloaded before"),
    "a backlog before": ({"latency": lambda at: at / 20}, "overloaded before"),
    "a backlog afterwards": ({"latency": lambda at: max(at - 10, 0.1) / 30}, "a backlog is growing"),
    "a short load": ({"end": 14}, "leave more time"),
    "a load that ends before the deadline": ({"chance": down((10, 50)), "end": 20}, "raise --time"),
    "a load that falls": ({"rate": lambda at: 20 if at < 12 else 2}, "less than their usual load"),
    "an outage between later faults": ({"chance": down((30, 50)), "pauses": (10, 30, 36, 42, 48)}, "raise --time"),
}


@pytest.mark.parametrize("case", VIOLATIONS)
def test_a_violation(case: str) -> None:
    load, anomaly = VIOLATIONS[case]
    assert [found.type for found in judged(**load).anomalies] == [anomaly]


@pytest.mark.parametrize("case", DOUBTS)
def test_missing_evidence(case: str) -> None:
    load, why = DOUBTS[case]
    result = judged(**load)
    assert result.verdict is Verdict.INCONCLUSIVE
    assert why in result.why


@pytest.mark.parametrize("seed", range(10))
def test_the_time_of_a_recovery_is_measured_despite_stray_failures(seed: int) -> None:
    back = Random(seed).uniform(12, 21)
    result = judged(lambda at: 0 if 10 <= at < back else 0.98, seed=seed)
    assert result.verdict is Verdict.PASS
    assert result.stats["share"]["worst_s"] == pytest.approx(back - 12, abs=1)


@pytest.mark.parametrize("seed", range(10))
def test_a_steady_rate_of_conflicts_is_no_violation(seed: int) -> None:
    assert judged(lambda at: 0.7, status=409, seed=seed).verdict is not Verdict.FAIL


@pytest.mark.parametrize("share", [0, 90, -1, True, "most"])
def test_a_share_is_a_positive_fraction(share: Any) -> None:
    with pytest.raises(UsageError, match="share"):
        Recovery(share=share)
