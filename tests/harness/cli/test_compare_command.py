"""`compare` with every store: the table, the page, and the same answers however many processes there are."""

from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.cli.compare import BEGIN, END, write_between_markers
from splitbrain.harness.terminal.progress import Overview
from tests.harness.cli.conftest import Splitbrain

FAULTS = ("--nemesis", "partition", "--interval", "2s", "--time", "6s", "--settle", "2s", "--seed", "7")


@pytest.mark.long
def test_every_store_is_measured_in_every_cell(splitbrain: Splitbrain, tmp_path: Path) -> None:
    compared = splitbrain.json("compare", "--all", *FAULTS, "--no-extra-runs", "--markdown", "table.md")
    found = compared["targets"]
    assert {"raft", "paxos", "quorum", "sync-replicas", "multi-leader", "dynamo", "crdt", "outbox"} <= set(found)
    undecided = {"async-replica": "acknowledged writes were lost"}
    leaderless = {"paxos", "quorum", "crdt", "dynamo", "multi-leader", "sloppy-quorum"}
    for name, column in found.items():
        assert list(column["unmeasured"]) == (["failovers"] if name in leaderless else []), name
        assert column["undecided"] == undecided.get(name), name
        assert column["problem"] is None, name
    for name in ("raft", "paxos", "quorum", "sync-replicas", "primary-backup"):
        column = found[name]
        assert column["strongest_model"] == "linearizable", name
        assert (column["lost_writes"], column["staleness_ms"], column["convergence_s"]) == (0, 0, 0), name
        assert column["availability_by_f"]["minority"].get("write", 0) < 0.1, name
    for name in ("multi-leader", "dynamo", "crdt", "outbox"):
        assert found[name]["availability"] == {"majority": 1, "minority": 1}, name
        assert found[name]["converged"], name
    assert found["dynamo"]["strongest_model"] == found["crdt"]["strongest_model"] == "strong eventual"
    assert found["multi-leader"]["lost_writes"] > 0
    assert found["multi-leader"]["staleness_ms"] > 100
    assert next(iter(found)) in ("primary-backup", "quorum", "raft", "paxos"), "the most consistent stand first"
    assert all(f"| {name} (" in (tmp_path / "table.md").read_text() for name in found)
    page = (tmp_path / compared["report"]).read_text()
    assert "during a split" in page and "always answered" in page


@pytest.mark.long
def test_the_answers_do_not_depend_on_how_many_run_at_once(splitbrain: Splitbrain) -> None:
    words = ("compare", "cache", "dynamo", "quorum", "--nemesis", "partition", "--time", "4s", "--seed", "3")

    def measured(jobs: str) -> Any:
        columns = splitbrain.json(*words, "--no-extra-runs", "--jobs", jobs)["targets"]
        assert list(columns) == ["cache", "dynamo", "quorum"]
        for column in columns.values():
            for figures in (column, *column["runs"], *column["control_runs"]):
                del figures["run"]
        return columns

    assert measured("1") == measured("3")


@pytest.mark.system
def test_one_workload_can_be_asked_of_all_that_are_named(splitbrain: Splitbrain) -> None:
    columns = splitbrain.json(
        "compare",
        "crdt",
        "raft",
        "--no-extra-runs",
        "--workload",
        "register",
        "--time",
        "2s",
        "--seed",
        "1",
        "--jobs",
        "1",
    )
    assert [column["workload"] for column in columns["targets"].values()] == ["register", "register"]


@pytest.mark.parametrize(
    ("words", "message"),
    [
        ((), "compare takes the names of targets, or --all"),
        (("raft", "--all"), "not both"),
        (("rafft",), "did you mean raft?"),
        (("raft", "--jobs", "0"), "--jobs"),
        (("raft", "sloppy-quorum", "--workload", "register,checkout"), "sloppy-quorum"),
        (("raft", "--workload", "bank,bnak"), "bnak"),
    ],
)
def test_a_mistake_is_told(splitbrain: Splitbrain, refused: Callable[..., str], words: Any, message: str) -> None:
    assert message in refused(splitbrain("compare", *words), 2)
    assert not list(splitbrain.folder.glob("runs/*/*")), "nothing has run"


@pytest.mark.long
def test_progress_is_told_on_a_terminal(splitbrain: Splitbrain) -> None:
    """Only the last line is certain to be drawn."""
    words = ("compare", "raft", "cache", "--nemesis", "partition", "--time", "4s", "--seed", "1", "--jobs", "2")
    assert b"4 of 4 done" in splitbrain.on_terminal(*words, "--no-extra-runs")


def test_progress_names_the_runs_that_are_not_done() -> None:
    overview = Overview(["raft", "cache"])
    assert overview.line() == "0 of 2 done · starting"
    overview.hear("raft", ("load", 3.0))
    overview.hear("cache", ("creating", 0))
    assert overview.line() == "0 of 2 done · raft: under load 3 s · cache: starting the nodes"
    overview.done("raft")
    assert overview.line() == "1 of 2 done · cache: starting the nodes"


def test_a_table_in_markdown_is_put_in_place_and_nothing_else_is_touched(tmp_path: Path) -> None:
    file = tmp_path / "doc.md"
    file.write_text(f"# Mine\n\n{BEGIN}\nold\n{END}\n\nand more\n", encoding="utf-8")
    write_between_markers(file, "new\n")
    assert file.read_text(encoding="utf-8") == f"# Mine\n\n{BEGIN}\nnew\n{END}\n\nand more\n"
    write_between_markers(tmp_path / "fresh.md", "new\n")
    assert (tmp_path / "fresh.md").read_text() == f"{BEGIN}\nnew\n{END}\n"


@pytest.mark.parametrize("text", ["nothing", f"{BEGIN}\n", f"{END}\n{BEGIN}\n"])
def test_a_file_without_a_place_for_the_table_is_left_alone(tmp_path: Path, text: str) -> None:
    file = tmp_path / "doc.md"
    file.write_text(text, encoding="utf-8")
    with pytest.raises(UsageError, match="add the lines"):
        write_between_markers(file, "new\n")
    assert file.read_text(encoding="utf-8") == text
