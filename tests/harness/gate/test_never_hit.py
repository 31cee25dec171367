"""A gate judges `sometimes` and `reachable` assertions over all of its runs."""

from datetime import date
from pathlib import Path

import pytest

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.failure_identity import Judged, JudgedRun
from splitbrain.harness.gate import claims_file, document
from splitbrain.harness.gate.case import CaseStatus
from splitbrain.harness.gate.outline import outline
from splitbrain.harness.history.events import Property
from splitbrain.harness.terminal.show import draw
from splitbrain.reports.markdown import markdown

TODAY = date(2026, 1, 1)


def gate(folder: Path, expect: str, hits: list[bool]) -> CaseStatus:
    """Runs a gate of two seeds, in which each run hits an assertion or misses it."""
    (folder / "claims.yaml").write_text(f"claims: [{{id: a, target: raft, expect: {expect}, seeds: 2}}]")
    [case] = claims_file.load(folder / "claims.yaml")
    standing, judged = CaseStatus(case, [], TODAY), Judged("a", False, Verdict.PASS, "")
    while standing.wants:
        seen = (Property("sometimes", "[b]a retry", "db.go:7", hits[standing.tried]),)
        standing.note(JudgedRun(standing.tried, (judged,), "", "", 1, 1, 1, properties=seen), judged)
    return standing


@pytest.mark.parametrize(
    ("expect", "hits", "verdict", "runs"),
    [
        ("assertions", [True, False], "pass", 2),
        ("assertions", [False, False, True], "pass", 3),
        ("assertions", [False] * 4, "inconclusive", 4),
        ("{assertions: {require_hits: false}}", [False] * 2, "pass", 2),
        ("linearizable", [False] * 2, "pass", 2),
    ],
)
def test_one_hit_in_any_run_suffices(tmp_path: Path, expect: str, hits: list[bool], verdict: str, runs: int) -> None:
    found = document.document("claims.yaml", [gate(tmp_path, expect, hits)], [], TODAY, 1)
    assert (found["verdict"], found["runs"], "never_hit" in found) == (verdict, runs, not any(hits))


def test_the_outputs_list_what_was_never_hit(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    found = document.document("claims.yaml", [gate(tmp_path, "linearizable", [False] * 2)], [], TODAY, 1)
    draw(outline(found))
    assert "never hit: sometimes '[b]a retry' at db.go:7" in capsys.readouterr().out
    assert r"never hit: sometimes '\[b\]a retry' at db.go:7" in markdown(found)
