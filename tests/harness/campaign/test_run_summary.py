"""The failures into which a campaign divides the violations of one run."""

from pathlib import Path

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.failure_identity import Judged, JudgedRun, Violation
from splitbrain.harness.campaign.recording import summary
from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.search.recorded_run import Failure


def failures(*broken: str) -> tuple[Failure, ...]:
    sightings = tuple(Violation("no-service", f"no node served {f}", (), "", (f,)) for f in broken)
    judged = Judged("works-again", False, Verdict.FAIL, "", sightings)
    run = JudgedRun(1, (judged,), "", "", 0, 0.0, 0.0)
    return summary(Plan.model_validate({"target": "raft", "workload": "register", "seed": 1}), run, Path()).failures


def test_an_outage_of_reads_and_writes_is_one_failure() -> None:
    [outage] = failures("read", "write")
    assert outage.matches(Anomaly("no-service", "", details={"operation": "write"}))


def test_broken_writes_alone_are_another_failure() -> None:
    [outage], [writes] = failures("read", "write"), failures("write")
    assert writes.cause == "write" and writes.fingerprint != outage.fingerprint
