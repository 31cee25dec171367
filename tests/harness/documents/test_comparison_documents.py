"""The results of comparisons have the fields that their types declare."""

import json
from pathlib import Path

import pytest
from click.testing import CliRunner

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.cli.declarations import compare as command
from splitbrain.harness.compare import advice, view
from splitbrain.harness.compare.findings import Runs
from splitbrain.harness.documents import reading
from splitbrain.harness.documents.comparison import ComparisonDocument, TargetFigures
from splitbrain.reports import markdown
from splitbrain.reports.compare import write_comparison
from tests.harness.compare.test_comparing import cut_off, figures
from tests.harness.documents.declared import assert_declared

STORED = Path(__file__).parents[2] / "stored"


@pytest.mark.parametrize("release", ["a717559", "a377c7f", "bc1f9d4", "9cfaa24", "095b729"])
def test_the_comparison_of_a_release_is_read_and_rendered(tmp_path, release):
    """The releases before these printed the same fields as the first."""
    comparison = reading.read(ComparisonDocument, STORED / release / "comparison.json")
    assert_declared(ComparisonDocument, comparison)
    costs = advice.costs(comparison["targets"]["multi-leader"])
    texts = markdown.drawn(view.outline(comparison)), write_comparison(comparison, tmp_path).read_text()
    assert costs != [advice.NO_COST]
    assert all(word in text for cost in costs for word in cost.split() for text in texts)


@pytest.mark.system
def test_a_comparison_prints_only_declared_fields(tmp_path):
    words = ["multi-leader", "--workload", "register", "--time", "2", "--seed", "1", "--no-extra-runs", "--json"]
    done = CliRunner().invoke(command, [*words, "--runs", str(tmp_path)], standalone_mode=False, catch_exceptions=False)
    comparison = json.loads(done.stdout)
    assert_declared(ComparisonDocument, comparison)
    assert comparison.keys() == ComparisonDocument.__annotations__.keys()
    lacking = TargetFigures.__annotations__.keys() - comparison["targets"]["multi-leader"].keys()
    assert lacking == {"situation", "overload", "overload_runs"}, "the types require no field, so mypy misses one"


def test_a_target_that_recorded_nothing_is_valid():
    assert_declared(TargetFigures, Runs([figures(None)], []).to_json("raft"))


def test_a_damaged_comparison_has_one_message():
    damaged = {"targets": {"raft": {"lost_writes": "none"}}, "seed": 1, "report": None}
    with pytest.raises(UsageError) as raised:
        reading.validate(ComparisonDocument, damaged, "compared.json")
    assert str(raised.value) == 'compared.json: targets.raft.lost_writes is "none"; expected a number'


def test_what_a_release_did_not_measure_or_check_is_not_invented():
    column = reading.read(ComparisonDocument, STORED / "a717559" / "comparison.json")["targets"]["multi-leader"]
    assert (column["lost_writes"], column["failovers"], column["outage_s"]) == (10, None, None)
    assert "earlier release" in column["unmeasured"]["failovers"]
    assert (column["stance"], column["consistent"]["status"]) == ("not tested", "untested")
    assert [part["lost_writes"] for part in column["damage"]] == [10]


def test_reading_leaves_the_figures_of_today_alone():
    written = json.dumps(
        {"targets": {"raft": Runs([figures(cut_off())], []).to_json("raft")}, "seed": 1, "report": None}
    )
    assert reading.parse(ComparisonDocument, written, "compared.json") == json.loads(written)
