"""Each application of `examples/overload` fails for its own reason, and its repair passes."""

from pathlib import Path
from typing import Any

import pytest

from splitbrain import Type, Verdict
from tests.harness.impact.overload.loaded import EXAMPLES, fault, run
from tests.support.supervised import needs_namespaces
from tests.support.tiers import needs

pytestmark = [needs_namespaces, needs("redis-server")]

CASES = {
    "retry-storm": (15, 44, fault("pause", targets=["db"]), "budget", "of its answers after web had given up"),
    "cold-cache": (26, 30, fault("kill", targets=["cache"]), "limited", "requests for each of its own (0."),
    "long-queue": (7, 25, fault("surge"), "shedding", "its backlog was still draining"),
    "restarts": (13, 62, fault("kill", targets=["api1"]), "shedding", "failed health checks restarted api"),
}

SCENARIO = """\
import time
from http.client import HTTPConnection

import pytest


def read():
    connection = HTTPConnection("web", 8080)
    connection.request("GET", "/kv/1")
    return connection.getresponse().status


@pytest.mark.splitbrain({target!r}, capacity={{"db": 8}})
def test_retries(system):
    before, began = system.requests("web", "db"), time.monotonic()
    assert read() == 404
    assert time.monotonic() - began > 1 / 8
    with system.fault("limits", cpus=0.01):
        assert read() == 504
    assert system.requests("web", "db") - before == 1 + 3
"""


def plan(name: str, options: str = "") -> dict[str, Any]:
    rate, time_s, script, _, _ = CASES[name]
    workload = {"name": "read-write", "rate": rate}
    return {"target": f"{EXAMPLES / name}.yaml{options}", "workload": workload, "time": time_s, "script": script}


@pytest.mark.long
@pytest.mark.parametrize("name", CASES)
def test_the_failure_is_explained(name: str, tmp_path: Path) -> None:
    [claim] = run(tmp_path, **plan(name)).claims
    assert claim.verdict is Verdict.FAIL, claim.why
    assert CASES[name][-1] in claim.why


@pytest.mark.long
@pytest.mark.parametrize("name", CASES)
def test_the_repair_passes(name: str, tmp_path: Path) -> None:
    [claim] = run(tmp_path, **plan(name, f":variant={CASES[name][3]}")).claims
    assert claim.verdict is Verdict.PASS, claim.why


@pytest.mark.long
def test_replicas_serve_more_than_one_database_and_shards_the_most(tmp_path: Path) -> None:
    def served(layout: str) -> int:
        target = f"{EXAMPLES / 'scaling.yaml'}:variant={layout}"
        load = {"workload": {"name": "read-write", "rate": 1000}, "time": 10}
        history = run(tmp_path, target=target, expect=[{"availability": {"min": 0.99}}], **load).history
        assert history
        return sum(op.type is Type.OK for op in history)

    assert served("single") < served("replicas") < served("shards")


def test_an_overload_repeats_exactly(tmp_path: Path) -> None:
    first, second = (run(tmp_path, **plan("retry-storm") | {"time": 14}) for _ in range(2))
    assert first.stats["simulation"]["hash"] == second.stats["simulation"]["hash"]
    assert first.history and second.history
    assert list(first.history) == list(second.history)


@pytest.mark.long
def test_a_scenario_sets_a_capacity_and_counts_requests(tmp_path: Path) -> None:
    file = tmp_path / "test_counting.py"
    file.write_text(SCENARIO.format(target=str(EXAMPLES / "retry-storm.yaml")))
    outcome = run(tmp_path, target=f"{file}::test_retries", capacity={"db": 8})
    assert outcome.verdict is Verdict.PASS, outcome.claims
