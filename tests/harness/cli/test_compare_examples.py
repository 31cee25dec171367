"""`compare` with several workloads, and its figures against the clients' operations."""

import html
import json
from collections import defaultdict
from pathlib import Path
from typing import Any

import pytest

from benchmarks.losing.operations import Event, operations, refusal_s
from splitbrain.harness.basics import plugins
from splitbrain.harness.compare.contenders import portable_targets
from splitbrain.harness.compare.findings import has_stopped_majority
from splitbrain.harness.documents.comparison import ComparisonDocument
from splitbrain.harness.plans.factories import offer_of
from splitbrain.harness.plans.plan import PluginSpec
from tests.harness.cli.conftest import Splitbrain
from tests.harness.documents.declared import assert_declared

pytestmark = pytest.mark.system

REGIONS = Path(__file__).parents[3] / "examples" / "compare" / "regions.yaml"


def history_of(splitbrain: Splitbrain, run: str) -> list[Event]:
    return list(map(json.loads, splitbrain("history", run).stdout.splitlines()))


def test_the_figures_of_a_comparison_follow_from_the_operations(splitbrain: Splitbrain) -> None:
    options = ("--plan", str(REGIONS), "--seed", "7", "--seeds", "2", "--no-extra-runs")
    compared = splitbrain.json("compare", "raft", "multi-leader", *options)
    histories = [history_of(splitbrain, run) for run in compared["runs"]["raft"]]
    for history, run in zip(histories, compared["targets"]["raft"]["runs"], strict=True):
        shown = {refused["side"]: refused for refused in run["refused_clients"]}
        assert shown["cut off"]["nodes"] == ["n1", "n2"] and shown["cut off"]["seconds"] > 5
        for side, nodes in (("cut off", ("n1", "n2")), ("connected", ("n3", "n4", "n5"))):
            counted = max(refusal_s(history, node) for node in nodes)
            assert shown.get(side, {"seconds": 0})["seconds"] == pytest.approx(counted, abs=0.001)
    assert compared["targets"]["multi-leader"]["refused_clients"] == []
    assert not any(refusal_s(history_of(splitbrain, compared["runs"]["multi-leader"][0]), n) for n in ("n1", "n5"))


def oversold_and_turned_away(history: list[Event]) -> tuple[int, int]:
    """An order that finds its item sold out is answered with the current stock."""
    end_ns = next(event["time"] for event in history if event["f"] == "phase" and event["value"] == "heal")
    sold, turned_away = defaultdict[str, int](int), 0
    for invoked, ended in (pair for pair in operations(history) if pair[0]["f"] == "order"):
        if ended["type"] == "ok":
            sold[invoked["key"]] += invoked["value"]["units"]
        elif invoked["time"] < end_ns and "current" not in ended["error"]:
            turned_away += 1
    return sum(max(units - 40, 0) for units in sold.values()), turned_away


def test_each_example_says_what_to_choose_and_what_that_costs(splitbrain: Splitbrain) -> None:
    words = ("compare", "raft", "crdt", "--workload", "checkout", "--workload", "timeline", "--nodes", "3")
    compared: Any = splitbrain.json(*words, "--seed", "1", "--markdown", "examples.md", "--csv", "examples.csv")
    assert_declared(ComparisonDocument, compared)
    checkout, timeline = compared["examples"]
    assert (checkout["chosen"], timeline["chosen"]) == (["raft"], ["crdt"])
    assert compared["labels"] == {"raft": ["CP"], "crdt": ["AP"]}
    for column in checkout["targets"].values():
        for run in (column, *column["control_runs"]):
            counts = run["refusals"]["orders"]
            shown = run["figures"]["units oversold"], counts["refused"] + counts["unanswered"]
            assert oversold_and_turned_away(history_of(splitbrain, run["run"])) == shown
    oversold = [side["lanes"]["oversold"] for side in checkout["targets"]["crdt"]["picture"]["sides"]]
    units = checkout["targets"]["crdt"]["figures"]["units oversold"]
    assert units / 5 <= sum(lane["count"] for lane in oversold) <= units, "an order has 1 to 5 units"
    page = html.unescape((splitbrain.folder / compared["report"]).read_text())
    markdown = (splitbrain.folder / "examples.md").read_text().replace("\\", "")
    for example in compared["examples"]:
        assert all(text in page and text in markdown for text in (example["answer"], example["reason"]))
    assert "strong eventual" not in markdown.partition("### Findings")[2].partition("| crdt |")[0]
    assert '"raft, timeline",,workload,timeline' in (splitbrain.folder / "examples.csv").read_text()


def test_the_control_shows_the_losses_that_need_no_cut(splitbrain: Splitbrain) -> None:
    compared = splitbrain.json("compare", "multi-leader", "--workload", "checkout", "--nodes", "3", "--seed", "1")
    column = compared["targets"]["multi-leader"]
    [control] = column["control_runs"]
    assert control["faults"] == [] and 0 < control["lost_writes"] < column["lost_writes"]


def test_a_primary_that_the_first_cut_misses_is_cut_off_too(splitbrain: Splitbrain) -> None:
    compared = splitbrain.json("compare", "async-replica", "--workload", "checkout", "--seed", "3")
    [example] = compared["examples"]
    column = example["targets"]["async-replica"]
    assert example["chosen"] == [] and column["lost_writes"]
    assert set(column["primaries"]) <= set(column["cut_off"]) != set(column["runs"][0]["cut_off"])


def test_a_read_that_goes_back_only_as_a_cut_begins_is_found(splitbrain: Splitbrain) -> None:
    [example] = splitbrain.json("compare", "sloppy-quorum", "--workload", "catalog", "--seed", "2")["examples"]
    assert (example["chosen"], example["kept"]["sloppy-quorum"]["status"]) == ([], "refuted")


def test_a_shard_without_a_replica_counts_even_if_the_other_shards_work(splitbrain: Splitbrain) -> None:
    words = ("--workload", "checkout", "--nodes", "3", "--seed", "2")
    [example] = splitbrain.json("compare", "raft", "sharded", *words)["examples"]
    assert all(run["stranded_keys"] for run in example["targets"]["sharded"]["runs"])
    assert example["chosen"] == ["raft"]


def test_a_failover_that_outlasts_the_cuts_is_awaited(splitbrain: Splitbrain) -> None:
    words = ("async-replica:lease_ms=10000", "--workload", "checkout", "--nodes", "3", "--seed", "1")
    [example] = splitbrain.json("compare", *words)["examples"]
    assert [finding["status"] for finding in example["kept"].values()] == ["refuted"]


def test_a_deposed_primary_that_is_stale_for_a_moment_is_found(splitbrain: Splitbrain) -> None:
    [example] = splitbrain.json("compare", "raft:bug=stale-leader-reads", "--seed", "1")["examples"]
    assert [finding["status"] for finding in example["kept"].values()] == ["refuted"]


@pytest.mark.long
def test_a_delay_that_the_load_also_has_without_faults_is_no_outage(splitbrain: Splitbrain) -> None:
    """Before the cut, no audit of this seed is sent from the distant city, so those after it seem slow."""
    (splitbrain.folder / "plan.yaml").write_text("recovery_check: long")
    words = ("--plan", "plan.yaml", "--workload", "bank", "--nodes", "3", "--seed", "1", "--no-extra-runs")
    column = splitbrain.json("compare", "raft", *words)["targets"]["raft"]
    assert (splitbrain.folder / column["run"] / "control.json").is_file()
    assert column["outage"] == ""


def test_a_store_need_not_claim_the_rule_to_be_recommended(splitbrain: Splitbrain) -> None:
    words = ("--workload", "dns", "--expect", "converges", "--nodes", "3", "--seed", "1")
    assert splitbrain.json("compare", "crdt", *words)["examples"][0]["chosen"] == ["crdt"]


EXAMPLES = ("bank", "checkout", "catalog", "timeline", "chat", "dns")
STORES = {
    store: workloads
    for store in portable_targets()
    if (workloads := [name for name in EXAMPLES if offer_of(PluginSpec(name=store)).can_run(name)])
}

UNSUITABLE = {
    "async-replica": {"bank", "checkout", "timeline", "chat"},  # a failover loses writes
    "crdt": {"bank", "checkout"},  # both sides spend what they share
    "multi-leader": {"bank", "checkout", "timeline", "chat"},  # the last writer wins
    "sharded": {"bank"},  # an audit must lock every shard, and hardly ever gets them across two cities
    "sloppy-quorum": {"catalog", "dns"},  # a read can ask other nodes than the last one did
}
"""The examples for which each design must not be recommended."""

WITHOUT_FAILOVER = {"cache", "sharded", "sync-replicas"}


def advice_of(splitbrain: Splitbrain, store: str, workloads: list[str], seed: int) -> dict[str, str]:
    """Returns all that decides whether a store is chosen among others."""

    def standing(example: Any) -> str:
        column = example["targets"][store]
        if not example["chosen"]:
            return "unsuitable"
        return "stops" if any(map(has_stopped_majority, column["runs"])) else column["stance"]

    compared = splitbrain.json("compare", store, "--workload", ",".join(workloads), "--seed", str(seed))
    return {example["workload"]: standing(example) for example in compared["examples"]}


@pytest.mark.long
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("store", STORES)
@pytest.mark.parametrize("seed", range(1, 11))
def test_the_advice_is_the_same_with_every_seed_and_any_number_of_workloads(
    splitbrain: Splitbrain, store: str, seed: int
) -> None:
    """Each seed also runs one of the examples alone, so that the ten seeds cover them all."""
    suitable = "stops" if store in WITHOUT_FAILOVER else "AP" if store in ("crdt", "multi-leader") else "CP"
    expected = {name: "unsuitable" if name in UNSUITABLE.get(store, ()) else suitable for name in STORES[store]}
    assert advice_of(splitbrain, store, STORES[store], seed) == expected
    alone = STORES[store][seed % len(STORES[store])]
    assert advice_of(splitbrain, store, [alone], seed) == {alone: expected[alone]}


@pytest.mark.long
@pytest.mark.parametrize(
    ("store", "workload"),
    [(store, name) for store, names in STORES.items() for name in names if name not in UNSUITABLE.get(store, ())],
)
def test_no_search_breaks_a_rule_for_which_a_store_is_recommended(
    splitbrain: Splitbrain, store: str, workload: str
) -> None:
    """A gate makes the search of a campaign, for claims that the store need not make itself."""
    defaults = {"target": store, "workload": workload, "nemeses": ["partition"], "seeds": 6}
    claims = [{"expect": name} for name in plugins.load("workloads", workload).invariants]
    (splitbrain.folder / "claims.yaml").write_text(json.dumps({"defaults": defaults, "claims": claims}))
    assert splitbrain.json("gate", "claims.yaml")["verdict"] == "pass"
