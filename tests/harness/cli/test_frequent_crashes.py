"""The frequent crashes of a program find a fix that misses one key."""

import pytest

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.attempts import Attempts, workers_for
from splitbrain.harness.batch.budget import Budget
from splitbrain.harness.batch.failure_identity import KnownFailure
from splitbrain.harness.contracts.checker import Expectation
from splitbrain.harness.failures.harder_plans import with_frequent_crashes
from splitbrain.harness.plans.plan import Plan
from tests.harness.cli.conftest import Splitbrain
from tests.support.supervised import needs_supervisor

pytestmark = [pytest.mark.system, needs_supervisor]


@pytest.mark.parametrize(("syncs", "verdict"), [("key != '7'", Verdict.FAIL), ("True", Verdict.PASS)])
def test_one_run_finds_the_key_that_is_never_synced(splitbrain: Splitbrain, syncs: str, verdict: Verdict) -> None:
    splitbrain("new", "target", "kv")
    server = splitbrain.folder / "kv" / "server.py"
    server.write_text(server.read_text().replace("os.fsync(log)", f"if {syncs}: os.fsync(log)"))
    reduced = Plan.build(
        {
            "target": str(splitbrain.folder / "kv" / "kv.yaml"),
            "nodes": 1,
            "workload": {"name": "read-write", "rate": 20},
            "script": [{"at": 1, "lasts": 0.1, "power": {"targets": "all", "sync_setup": True}, "draw": {"seed": 1}}],
            "time": 2,
            "seed": 1,
            "expect": ["linearizable"],
        }
    )

    first, *_ = with_frequent_crashes(reduced, Expectation.parse("linearizable"), ["power"])

    with Attempts(workers_for(first, 1), KnownFailure("linearizable", "linearizable")) as pool:
        pool.budget = Budget()
        assert [attempt.verdict for attempt in pool.of([first])] == [verdict]
