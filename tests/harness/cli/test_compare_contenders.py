"""`compare` with several settings of one target, with a plan's contenders, and with several seeds."""

from collections.abc import Callable
from pathlib import Path

import pytest

from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import Type
from tests.harness.cli.conftest import ROOT, Splitbrain
from tests.support.supervised import needs_supervisor
from tests.targets.installed import NEEDS

EXAMPLES = ROOT / "examples" / "compare"

BRIEF = """
regions:
  east: {nodes: [n1], round_trip: {west: 100ms}}
  west: {nodes: [n2, n3]}
workload: {name: read-write, rate: 20, keys: 2}
script: [{at: 2s, lasts: 2s, partition: {targets: [east]}}]
time: 4s
settle: 1s
timeout: 500ms
"""


def requests(run: Path) -> list[tuple[object, ...]]:
    """Returns the requests of a run's load, with their times counted from the first."""
    history = History.read(run / "history.arrow")
    sent = [op for op in history if op.type is Type.INVOKE and op.f in ("read", "write")][:60]
    return [(round((op.time - sent[0].time) / 1e6), op.node, op.f, op.key, op.value) for op in sent]


@pytest.mark.system
def test_a_plan_compares_two_settings_of_its_target_with_several_seeds(splitbrain: Splitbrain, tmp_path: Path) -> None:
    listed = "target: quorum:n=3\ncontenders: ['quorum:r=2,w=2', {name: quorum, r: 1, w: 1, label: local}]"
    (tmp_path / "plan.yaml").write_text(listed + BRIEF)
    compared = splitbrain.json(
        "compare", "--no-extra-runs", "--plan", "plan.yaml", "--seeds", "3", "--csv", "table.csv"
    )
    strong, weak = compared["targets"]["quorum:r=2,w=2"], compared["targets"]["local"]
    assert compared["seeds"] == [compared["seed"] + number for number in range(3)]
    assert weak["options"] == {"n": 3, "r": 1, "w": 1}
    assert (strong["strongest_model"], strong["stale_reads"]["stale"]) == ("linearizable", 0)
    assert weak["strongest_model"] != "linearizable" and weak["stale_reads"]["stale"] > 0
    assert [run["seed"] for run in weak["control_runs"]] == compared["seeds"]
    assert strong["regions"]["east"]["latency_ms"]["write"]["p50"] == pytest.approx(200, rel=0.05)
    assert [target["regions"]["east"]["cut_off"]["share"] for target in (strong, weak)] == [0, 1]
    sent_to_strong, sent_to_weak = (requests(tmp_path / folders[1]) for folders in compared["runs"].values())
    assert sent_to_strong == sent_to_weak
    assert "local,east,cut_off.share,1.0,1.0,1.0" in (tmp_path / "table.csv").read_text()


@pytest.mark.parametrize(
    ("words", "text", "message"),
    [
        (["compare"], "contenders:\n- raft\n- quorum:m=1", "plan.yaml:3: quorum has no option 'm'"),
        (["compare"], "contenders:\n- raft\n- rafft", "plan.yaml:3: no target is called"),
        (["run"], "contenders: [raft]", "plan.yaml:1: this plan lists contenders"),
    ],
)
def test_a_wrong_contender_is_refused_with_its_line(
    splitbrain: Splitbrain, refused: Callable[..., str], words: list[str], text: str, message: str
) -> None:
    (splitbrain.folder / "plan.yaml").write_text(text)
    assert message in refused(splitbrain(*words, "--plan", "plan.yaml"), 2)


@pytest.mark.system
def test_a_target_that_never_became_ready_is_not_said_to_show_no_violation(splitbrain: Splitbrain) -> None:
    (splitbrain.folder / "plan.yaml").write_text(BRIEF.replace("100ms", "10s"))
    assert splitbrain("compare", "raft:election_ms=300", "--plan", "plan.yaml", "--seed", "1").returncode == 4
    [page] = splitbrain.folder.glob("*/compare-*.html")
    assert "could not be measured" in page.read_text() and "showed no violation" not in page.read_text()


@pytest.mark.system
def test_the_committed_comparison_of_databases_is_valid(splitbrain: Splitbrain) -> None:
    assert splitbrain.json("lint", str(EXAMPLES / "databases.yaml"))["mistakes"] == []


@pytest.mark.system
def test_writes_that_a_wrong_clock_discards_are_lost(splitbrain: Splitbrain) -> None:
    words = ("--nemesis", "clock", "--interval", "3s", "--time", "8s", "--rate", "80", "--keys", "5", "--seed", "1")
    targets = splitbrain.json("compare", "--no-extra-runs", "quorum:bug=timestamps-by-clock", "quorum", *words)[
        "targets"
    ]
    assert targets["quorum:bug=timestamps-by-clock"]["lost_writes"] > 0
    assert targets["quorum"]["lost_writes"] == 0


@pytest.mark.long
@needs_supervisor
def test_target_files_with_one_name_are_told_apart(splitbrain: Splitbrain, tmp_path: Path) -> None:
    assert splitbrain("new", "target", "kv").returncode == 0
    (tmp_path / "kv" / "plan.yaml").write_text(
        "contenders: [kv.yaml, 'kv.yaml:count=2']\nworkload: {read-write: {rate: 10, keys: 1}}"
    )
    words = ("--plan", "kv/plan.yaml", "--time", "1s", "--settle", "0s", "--seed", "1")
    targets = splitbrain.json("compare", "--no-extra-runs", *words)["targets"]
    assert list(targets) == ["kv", "kv:count=2"]
    assert all(target["latency_ms_by_f"]["read"]["p50"] > 0 for target in targets.values())


@pytest.mark.long
@pytest.mark.parametrize(
    ("strong", "weak"),
    [
        pytest.param("etcd linearizable", "etcd serializable", marks=NEEDS["etcd"]),
        pytest.param("Redis WAIT", "Redis local", marks=NEEDS["redis"]),
        pytest.param("MongoDB majority", "MongoDB nearest", marks=NEEDS["mongodb"]),
        pytest.param("PostgreSQL synchronous", "PostgreSQL local", marks=NEEDS["postgresql"]),
        pytest.param("Galera sync wait", "Galera no wait", marks=NEEDS["galera"]),
    ],
)
def test_a_weak_setting_reads_nearby_and_a_strong_one_pays_for_the_distance(
    splitbrain: Splitbrain, strong: str, weak: str
) -> None:
    # The latency of a Galera read varies by half from seed to seed, so it gets as many seeds as the plan has.
    seeds = "3" if strong == "Galera sync wait" else "1"
    words = ("--plan", str(EXAMPLES / "databases.yaml"), "--seeds", seeds, "--no-extra-runs")
    targets = splitbrain.json("compare", strong, weak, *words)["targets"]
    reads_ms = {label: of["regions"]["hyderabad"]["latency_ms"]["read"]["p50"] for label, of in targets.items()}
    round_trip_ms = 120
    # A Galera read waits for the messages that are already under way, and seldom needs a round trip of its own.
    round_trips = 0.5 if strong == "Galera sync wait" else 1
    assert reads_ms[weak] < round_trip_ms / 4
    assert reads_ms[strong] >= round_trips * round_trip_ms
    assert targets[weak]["stale_reads"]["stale"] > 0
