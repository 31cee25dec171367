"""The assertions and test commands that no run of a campaign has hit."""

from pathlib import Path

from splitbrain.harness.batch.failure_identity import Judged, JudgedRun, Violation
from splitbrain.harness.campaign import results
from splitbrain.harness.campaign.recording import NEWS_MAX, Reached, summary
from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.history.events import Property
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.search.record import Recorder
from splitbrain.harness.search.recorded_run import Failure
from tests.harness.campaign.runs import FAIL, ran


def test_a_property_is_missed_until_some_invocation_hits_it(tmp_path: Path) -> None:
    def invocation(*hits: str) -> list[str]:
        reached = Reached()
        with Recorder(tmp_path, "c") as recorder:
            for hit in hits:
                observed = [Property("sometimes", name, hit=name == hit) for name in "abc"]
                news = reached.news("raft", [*observed, Property("unreachable", "d")])
                recorder.append({"run": ran(properties=news).to_json()})
            return [one["message"] for one in results.document("c", recorder.read(), 0, 0)["never_hit"]]

    assert invocation("", "a", "") == ["b", "c"]
    assert invocation("", "c") == ["b"]


def test_each_change_is_recorded_once_and_lines_stay_short() -> None:
    reached, declared = Reached(), [Property("always", str(number)) for number in range(NEWS_MAX + 5)]
    assert [len(reached.news("raft", declared)) for _ in range(3)] == [NEWS_MAX, 5, 0]
    assert len(reached.news("paxos", declared[:1])) == 1
    assert "properties" not in ran().to_json()


def test_each_violated_assertion_is_a_failure_of_its_own() -> None:
    def failures(*subjects: str) -> tuple[Failure, ...]:
        seen = tuple(Violation("always-violated", f"{one} at {at} s", (), one) for at, one in enumerate(subjects))
        result = JudgedRun(1, (Judged("assertions", False, FAIL, "", seen),), "", "", 0, 0.0, 0.0)
        return summary(Plan.build({"target": "raft"}), result, Path()).failures

    (a, b), (again,) = failures("a", "b", "a"), failures("b")
    assert a.fingerprint != b.fingerprint == again.fingerprint
    anomaly = Anomaly("always-violated", "", (), None, {"message": "b"})
    assert b.matches(anomaly) and not a.matches(anomaly)
    assert len(failures("", "")) == 1
