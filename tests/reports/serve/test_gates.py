"""Kept answers of gates, whatever is in the files."""

import json
import os
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from splitbrain.reports.serve import gates
from splitbrain.reports.serve.gate_page import gate_page, saved_run
from splitbrain.reports.serve.store import Missing, RunName, Store
from tests.reports.answers import answer, case
from tests.reports.serve.folders import judged
from tests.reports.serve.test_index import JSON


def kept(root: Path, content: Any, name: str = "claims") -> Store:
    (root / "gates").mkdir(exist_ok=True)
    (root / "gates" / f"{name}.json").write_text(json.dumps(content), encoding="utf-8")
    return Store(root)


def test_a_real_answer_is_read_whole(tmp_path: Path) -> None:
    document = answer(case(), case("fail", name="broken"), case("inconclusive", name="unsure"))
    gate = gates.one(kept(tmp_path, document), "claims")
    assert (gate.verdict, gate.document, gate.problem) == ("fail", document, "")


def test_a_violation_leads_to_its_run_only_where_that_was_kept(tmp_path: Path) -> None:
    judged(tmp_path, "raft", "one")
    for run, expected in (("runs/raft/one", RunName("raft", "one")), ("runs/raft/two", None), ("../../etc", None)):
        assert saved_run(Store(tmp_path), run) == expected


def test_the_latest_is_first_and_what_is_none_is_left_out(tmp_path: Path) -> None:
    for age_s, name in enumerate(("new", "old", "oldest")):
        kept(tmp_path, answer(case()), name)
        os.utime(tmp_path / "gates" / f"{name}.json", (1e9 - age_s, 1e9 - age_s))
    (tmp_path / "gates" / "folder.json").mkdir()
    (tmp_path / "gates" / "notes.txt").write_text("")
    assert [gate.name for gate in gates.every(Store(tmp_path))] == ["new", "old", "oldest"]
    with pytest.raises(Missing):
        gates.one(Store(tmp_path), "folder")
    assert gates.every(Store(tmp_path / "nowhere")) == []


CASE = st.dictionaries(
    st.sampled_from(("name", "verdict", "nemeses", "runs", "shown", "known", "why")), JSON, max_size=7
).map(lambda fields: case() | fields)


@pytest.mark.system
@settings(max_examples=60)
@given(st.lists(CASE | JSON, max_size=3) | JSON, st.dictionaries(st.sampled_from(("file", "runs", "seconds")), JSON))
def test_any_json_gives_an_answer(tmp_path_factory: pytest.TempPathFactory, cases: Any, fields: dict[str, Any]) -> None:
    store = kept(tmp_path_factory.mktemp("runs"), answer(case()) | {"cases": cases} | fields)
    gate = gates.one(store, "claims")
    assert gate.problem or gate_page(gate.document, store.root)
