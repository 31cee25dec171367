"""The labels and the advice that `compare` gives to stores whose design is known."""

import asyncio
import json
from collections.abc import Callable
from pathlib import Path
from random import Random
from typing import Any

import pytest
from click.testing import CliRunner

from splitbrain.harness.cli.declarations import compare as command
from splitbrain.harness.contracts.system import NodeService
from splitbrain.harness.node import Node
from splitbrain.targets.toy import EVERYTHING, Toy
from tests.quality.verdicts import stores
from tests.quality.verdicts.test_generated import BROKEN, WORKLOADS
from tests.support.tiers import examples
from tests.targets.installed import NEEDS

pytestmark = pytest.mark.system

Compare = Callable[..., dict[str, Any]]

PLAN = {"nodes": 3, "time": 5, "settle": 2, "timeout": 0.5, "seed": 1}
FEWER_FINAL_READS = {"checkout": {"items": 30}, "shop": {"items": 20, "products": 5}}


@pytest.fixture
def compare(tmp_path: Path) -> Compare:
    """Compares contenders under a plan that cuts off one node once."""

    def compared(contenders: list[Any], workload: dict[str, Any], *words: str, cut: str = "n3") -> dict[str, Any]:
        script = [{"at": 1, "lasts": 3, "partition": {"targets": [cut]}}]
        fields = {"contenders": contenders, "workload": {"rate": 60, **workload}, "script": script}
        file = tmp_path / "plan.yaml"
        file.write_text(json.dumps(PLAN | fields))
        arguments = ["--plan", str(file), "--runs", str(tmp_path), "--jobs", "1", "--json", *words]
        return json.loads(CliRunner().invoke(command, arguments, catch_exceptions=False).stdout)

    return compared


@pytest.mark.long(but=["bank-multi-leader-transfers-of money", "orders-outbox-orders-None"])
@pytest.mark.parametrize(
    ("workload", "ap_store", "refused", "damage"),
    [
        ("bank", "multi-leader", "transfers", "of money"),
        ("checkout", "multi-leader", "orders", "units oversold"),
        ("shop", "multi-leader", "orders", "orders lost"),
        ("timeline", "multi-leader", "posts", "posts lost"),
        ("dns", "multi-leader", "lookups", None),
        ("orders", "outbox", "orders", None),
        ("chat", "crdt", "messages", None),
    ],
)
def test_an_application_gets_the_textbook_advice(
    compare: Compare, workload: str, ap_store: str, refused: str, damage: str | None
) -> None:
    """Without `damage`, the invariant needs no agreement, so the AP store keeps it, and pays with late reads."""
    found = compare(["raft", ap_store], {"name": workload, **FEWER_FINAL_READS.get(workload, {})})
    assert [target["stance"] for target in found["targets"].values()] == ["CP", "AP"]
    consistent, available = found["advice"]
    assert consistent["targets"] == (["raft"] if damage else ["raft", ap_store])
    assert available["targets"] == [ap_store]
    assert found["targets"]["raft"]["strongest_model"] != "eventual"
    assert f"{refused} turned away" in consistent["costs"][0]
    assert (damage or "") in available["costs"][0]


@pytest.mark.long(but=["raft:bug=stale-leader-reads"])
@pytest.mark.parametrize("target", ["raft:bug=stale-leader-reads", pytest.param("redis", marks=NEEDS["redis"])])
def test_a_store_that_fails_only_at_a_failover_is_not_cp(compare: Compare, target: str) -> None:
    workload = {"name": "register", "rate": 20}
    [untested] = compare([target], workload, "--no-extra-runs")["targets"].values()
    [tested] = compare([target], workload)["targets"].values()
    assert (untested["stance"], untested["violation"], untested["extra_runs"]) == ("not tested", None, [])
    assert (tested["stance"], tested["violation"]["is_extra"]) == ("neither", True)
    assert tested["latency_ms"] == untested["latency_ms"]


@pytest.fixture
def by_default(tmp_path: Path) -> Callable[..., str]:
    """Returns the output of a comparison without a plan."""

    def printed(*words: str) -> str:
        arguments = ["--runs", str(tmp_path), "--jobs", "1", "--seed", "3", "--nodes", "3", *words]
        return CliRunner().invoke(command, arguments, catch_exceptions=False).stdout

    return printed


def test_without_options_every_row_is_filled_from_runs_with_partitions(by_default: Callable[..., str]) -> None:
    targets = json.loads(by_default("quorum", "multi-leader", "--no-extra-runs", "--json"))["targets"]
    assert [(target["gap"], [*target["unmeasured"]]) for target in targets.values()] == 2 * [(None, ["failovers"])]
    assert [target["stance"] for target in targets.values()] == ["CP", "AP"]
    assert [run["cut_off"] for run in targets["quorum"]["runs"]] == [["n1"], ["n2"], ["n3"]]
    assert targets["multi-leader"]["staleness_ms"] > 500


def test_a_comparison_can_be_without_faults(by_default: Callable[..., str]) -> None:
    found = json.loads(by_default("multi-leader", "--nemesis", "none", "--time", "2s", "--json"))
    [target] = found["targets"].values()
    assert (target["stance"], target["faults"], target["extra_runs"]) == ("not tested", [], [])
    assert set(target["conditions"].values()) == {"without faults"}
    assert not any(choice["targets"] for choice in found["advice"])


def test_single_nodes_get_advice_for_the_faults_that_they_met(by_default: Callable[..., str]) -> None:
    words = ("--nodes", "1", "--workload", "set", "--nemesis", "power", "--interval", "2s", "--time", "6s")
    lossy = "multi-leader:bug=acknowledges-unsynced,label=lossy"
    [example] = json.loads(by_default("raft", lossy, "--rate", "60", *words, "--json"))["examples"]
    assert (example["chosen"], example["kept"]["lossy"]["status"]) == (["raft"], "refuted")
    assert "raft kept the rule under power faults, and met no other faults." in example["reason"]
    assert example["targets"]["lossy"]["lost_writes"] > 0


@pytest.mark.parametrize("seed", range(examples(1, 10)))
@pytest.mark.parametrize("target", ["cache", "cache:ttl_ms=150,stale_ms=150", "async-replica"])
def test_a_store_that_is_seldom_stale_or_seldom_refuses_is_neither(target: str, seed: int, tmp_path: Path) -> None:
    arguments = [target, "--workload", "read-write", "--runs", str(tmp_path), "--seed", str(seed), "--json"]
    [found] = json.loads(CliRunner().invoke(command, arguments).stdout)["targets"].values()
    assert found["stance"] == "neither"


class Forgetful(Node):
    """Acknowledges every request, and stores nothing. Its heartbeats show that a partition has an effect."""

    async def start(self) -> None:
        self.spawn(self._beat())

    async def _beat(self) -> None:
        while True:
            await asyncio.sleep(0.2)
            for peer in self.peers:
                self.send(peer, {"type": "beat"})

    def on_beat(self, source: str, body: Any) -> None:
        return None

    def on_read(self, source: str, body: Any) -> Any:
        return {"type": "read_ok", "value": None}

    def on_write(self, source: str, body: Any) -> Any:
        return {"type": "write_ok"}

    def on_txn(self, source: str, body: Any) -> Any:
        return {"type": "txn_ok", "results": [None for _ in body["steps"]]}


def forgetful() -> Toy:
    return Toy("forgetful", NodeService(f"{__name__}:Forgetful", packages=()), (), ("bank", "read-write", "append"))


@pytest.mark.parametrize("workload", ["bank", "read-write", "append"])
def test_a_store_that_stores_nothing_is_not_recommended(compare: Compare, workload: str) -> None:
    found = compare([f"{__name__}:forgetful"], {"name": workload}, "--no-extra-runs")
    [target] = found["targets"].values()
    assert (target["stance"], target["available"]["why"]) == ("neither", "no write ever became visible")
    assert not any(choice["targets"] for choice in found["advice"])


def test_divergence_in_the_runs_of_the_plan_rules_out_ap(by_default: Callable[..., str]) -> None:
    words = ("--workload", "read-write", "--rate", "20", "--nemesis", "power", "--interval", "3s", "--time", "12s")
    [target] = json.loads(by_default("multi-leader:bug=digest-skips-groups", *words, "--json"))["targets"].values()
    assert (target["converged"], target["stance"]) == (False, "neither")


class Island(Node):
    """Serves transactions from its own data, and never talks to another node."""

    async def start(self) -> None:
        self.values: dict[Any, Any] = {}

    async def on_read(self, _source: str, body: dict[str, Any]) -> dict[str, Any]:
        return stores._apply(self.values, body)

    on_txn = on_read


def islands() -> Toy:
    return Toy("islands", NodeService(f"{__name__}:Island", packages=()), (), ("append",))


def test_transactions_whose_copies_differ_at_the_end_do_not_earn_ap(compare: Compare) -> None:
    answer = compare([f"{__name__}:islands"], {"name": "append"}, "--no-extra-runs")
    [target] = answer["targets"].values()
    assert "its copies did not agree again" in target["available"]["why"]
    assert not any(choice["targets"] for choice in answer["advice"])


def test_lost_orders_are_lost_writes(compare: Compare) -> None:
    found = compare(["multi-leader"], {"name": "shop", **FEWER_FINAL_READS["shop"]}, "--no-extra-runs")
    [target] = found["targets"].values()
    assert target["lost_writes"] >= target["figures"]["acknowledged orders lost"] > 0


def test_a_store_that_only_reads_is_not_available(compare: Compare) -> None:
    workload = {"name": "register", "rate": 300, "mix": {"read": 14, "write": 1}}
    found = compare(["sync-replicas"], workload, "--no-extra-runs")
    target = found["targets"]["sync-replicas"]
    assert min(target["availability"].values()) > 0.9
    assert target["available"]["why"].startswith("while cut off, it served only read requests")
    assert not any(choice["targets"] for choice in found["advice"])


def store(*, effect: str = "", extent: str = "everything", beginning: str = "never") -> Toy:
    options = {"effect": effect, "extent": extent, "beginning": beginning}
    return Toy("generated", NodeService(f"{stores.__name__}:Store", packages=(), options=options), (), EVERYTHING)


def test_the_generated_store_is_cp_without_a_defect(compare: Compare) -> None:
    [target] = compare([f"{__name__}:store"], {"name": "append"}, cut="n1")["targets"].values()
    assert target["stance"] == "CP"
    cuts = [run for run in target["extra_runs"] if run["cuts_each_node"]]
    assert [bool(run["gap"]) for run in cuts] == [False], "a wait for a failover rules one out"
    assert set(target["sides"]["minority"]) == {"read-only txn", "writing txn"}


@pytest.mark.parametrize(("effect", "extent", "beginning", "workload"), Random(1).sample(BROKEN, examples(2, 20)))
def test_a_broken_store_earns_no_label_that_it_contradicts(
    compare: Compare, effect: str, extent: str, beginning: str, workload: str
) -> None:
    contender = {"name": f"{__name__}:store", "effect": effect, "extent": extent, "beginning": beginning}
    options = {name: value for name, value in WORKLOADS[workload][1].items() if name != "names"}  # one for each client
    found = compare([contender], {"name": workload, **options}, cut="n1")
    [target] = found["targets"].values()
    recommended = {choice["requires"] for choice in found["advice"] if choice["targets"]}
    if effect == "diverges":
        assert target["consistent"]["status"] == "refuted"
        assert target["stance"] != "CP" and "consistent" not in recommended
    else:
        assert (target["stance"], recommended) == ("outage", set())
