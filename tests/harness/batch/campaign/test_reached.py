"""The assertions and test commands that no run of a campaign has hit."""

from __future__ import annotations

from pathlib import Path

from splitbrain.harness.batch.campaign import findings
from splitbrain.harness.batch.campaign.reached import NEWS_MAX, Reached
from splitbrain.harness.batch.campaign.record import Recorder
from splitbrain.harness.contracts.observations import Property
from tests.harness.batch.campaign.runs import ran


def test_a_property_is_missed_until_some_invocation_hits_it(tmp_path: Path) -> None:
    def invocation(*hits: str) -> list[str]:
        reached = Reached()
        with Recorder(tmp_path, "c") as recorder:
            for hit in hits:
                observed = [Property("sometimes", name, hit=name == hit) for name in "abc"]
                news = reached.news("raft", [*observed, Property("unreachable", "d")])
                recorder.append({"run": ran(properties=news).to_json()})
            return [one["message"] for one in findings.document("c", recorder.read(), 0, 0)["never_hit"]]

    assert invocation("", "a", "") == ["b", "c"]
    assert invocation("", "c") == ["b"]


def test_each_change_is_recorded_once_and_lines_stay_short() -> None:
    reached, declared = Reached(), [Property("always", str(number)) for number in range(NEWS_MAX + 5)]
    assert [len(reached.news("raft", declared)) for _ in range(3)] == [NEWS_MAX, 5, 0]
    assert len(reached.news("paxos", declared[:1])) == 1
    assert "properties" not in ran().to_json()
