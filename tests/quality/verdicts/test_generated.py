"""Every defect and every awkward trait of `stores`, crossed with the bundled workloads and each kind of arrivals."""

from collections.abc import Sequence
from itertools import product
from pathlib import Path
from random import Random
from typing import Any, get_args

import pytest

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.history.events import Arrivals
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.running.run import record_and_judge
from splitbrain.harness.verdicts.judge import ClaimVerdict
from splitbrain.targets.toy import EVERYTHING
from tests.quality.verdicts import stores
from tests.quality.verdicts.stores import BEGINNINGS, EFFECTS, EXTENTS, ROLES
from tests.support.tiers import examples

EVEN = {"read": 1, "write": 1}

WORKLOADS: dict[str, tuple[str, dict[str, Any]]] = {
    "register": ("linearizable", {"keys": 3}),
    "read-write": ("linearizable", {"keys": 3}),
    "lock": ("linearizable", {"keys": 2}),
    "catalog": ("linearizable", {"products": 3, "mix": EVEN}),
    "dns": ("linearizable", {"names": 3, "mix": EVEN}),
    "append": ("strict-serializable", {"keys": 3, "length": 2}),
    "txn": ("strict-serializable", {"keys": 3, "length": 2}),
    "long-fork": ("long-fork", {}),
    "set": ("linearizable", {"keys": 3}),
    "broadcast": ("set-final", {}),
    "counter": ("counter-bounds", {"keys": 3}),
    "queue": ("total-queue", {"keys": 3}),
    "log": ("log", {"keys": 3}),
    "unique-ids": ("unique-ids", {}),
    "bank": ("bank", {}),
    "checkout": ("no_oversell", {"items": 5, "mix": {"order": 1, "read": 1}}),
    "chat": ("no_lost_message", {"keys": 3}),
    "timeline": ("no_lost_post", {"keys": 3}),
    "orders": ("exactly_once", {"keys": 3}),
    "cart": ("cart", {"keys": 4}),  # with a key for each node, fixed arrivals would add to a cart on one node only
    "shop": ("no_oversell", {"products": 3, "items": 5, "mix": {"browse": 1, "checkout": 1}}),
}
"""The claim and the options of each workload."""

WITHOUT_KEYS = ("long-fork", "broadcast", "log", "unique-ids", "bank")
"""The workloads whose operations name no key to which a probe could return."""

WITHOUT_READS = ("lock", "queue", "log", "unique-ids")

EXACT = ("register", "read-write", "append", "txn", "set")
"""The workloads whose claim forbids every stale or lost value."""

PARTITIONABLE = ("queue", "bank")
"""The workloads whose claim still holds if a node works on data of its own."""

LOAD_S = 4

PATIENCE_S = 10
"""A store that never recovers gets the whole load until this wait is over, and so does its control run."""


def judged(folder: Path, workload: str, store: dict[str, Any], **fields: Any) -> Sequence[ClaimVerdict]:
    """Runs a workload against a store. The first node is cut off once, unless the defect needs no fault."""
    claim, options = WORKLOADS[workload]
    lasts_s = LOAD_S if store.get("beginning") == "last-fault" else 1
    script = [{"at": stores.MOVE_S - 0.5, "lasts": lasts_s, "partition": {"targets": ["n1"]}}]
    target = {"name": f"{stores.__name__}:target", "store": store}
    usual = {"target": target, "nodes": 3, "concurrency": 3, "time": LOAD_S, "timeout": 0.2, "settle": 1, "seed": 1}
    usual |= {"script": [] if store.get("beginning") == "requests" else script, "expect": [claim]}
    usual["workload"] = {"name": workload, "rate": 40, **options, **fields.pop("options", {})}
    experiment = resolve(Plan.build(usual | fields))
    outcome = record_and_judge(experiment, RunFolder.create(folder, "generated", 1))
    assert not outcome.problem
    return outcome.claims


def applies(extent: str, workload: str) -> bool:
    return not ("key" in extent and workload in WITHOUT_KEYS) and not ("reads" in extent and workload in WITHOUT_READS)


def is_broken(effect: str, extent: str, beginning: str, workload: str) -> bool:
    if effect == "diverges":
        may_be_overwritten = beginning == "cut-off" and "writes" in extent and workload not in ("append", "set")
        is_split = extent in ("everything", "node") and beginning != "cut-off" and workload not in PARTITIONABLE
        return is_split or (workload in EXACT and not may_be_overwritten)
    is_on_one_node = "node" in extent or (extent, workload) == ("key-writes", "dns")  # a name has one writer
    is_a_role = effect in ("refuses", "declines") and beginning == "always" and is_on_one_node
    return beginning != "cut-off" and not is_a_role


def sample(cases: list[tuple[str, ...]], size: int) -> list[tuple[Any, ...]]:
    """Returns a seeded sample of the cases, or all in the long tier. Each gets its arrivals, and perhaps a bound."""
    random = Random(1)
    drawn = [(*case, random.choice(get_args(Arrivals)), random.choice([False, True])) for case in cases]
    random.shuffle(drawn)
    return drawn[: examples(size, len(drawn))]


def expectations(workload: str, has_bound: bool, within_s: int = 10) -> list[Any]:
    return [WORKLOADS[workload][0], *([{"works-again": {"within": within_s}}] if has_bound else [])]


DEFECTS = [case for case in product(EFFECTS, EXTENTS, BEGINNINGS, WORKLOADS) if applies(case[1], case[3])]
BROKEN = [case for case in DEFECTS if is_broken(*case)]
PASSING = [case for case in DEFECTS if case[0] in ("refuses", "hangs") and case[2] in ("last-fault", "cut-off")]
"""The defects that make a store merely awkward if they end by themselves."""

DEFECT = ("effect", "extent", "beginning", "workload", "arrivals", "has_bound")


def test_every_workload_of_the_bundled_protocol_is_crossed() -> None:
    assert set(WORKLOADS) == set(EVERYTHING)


@pytest.mark.system
@pytest.mark.parametrize(DEFECT, sample(BROKEN, 24))
def test_a_broken_store_never_passes(
    tmp_path: Path, effect: str, extent: str, beginning: str, workload: str, arrivals: str, has_bound: bool
) -> None:
    store = {"effect": effect, "extent": extent, "beginning": beginning}
    # Without a fault, the load is not compared, and a lock that it cannot release justifies the refusal of the probes.
    stays_held = (effect, beginning, workload) == ("declines", "requests", "lock") and "key" in extent
    # Once the item has sold out, its refusals are true. Only the claim about the data still shows the earlier ones.
    sells_out = (effect, extent, workload) == ("declines", "key-writes", "checkout")
    expect = expectations(workload, has_bound and effect != "diverges" and not (stays_held or sells_out))
    has_idle_nodes = (extent, workload) == ("busy-reads", "shop")  # they would serve reads, and only shed load
    is_rare = beginning == "cut-off" or extent == "node-key" or has_idle_nodes  # few requests meet the defect
    busier = {"concurrency": 9 if beginning == "cut-off" else 3, "options": {"rate": 100}} if is_rare else {}
    for claim in judged(tmp_path, workload, store, arrivals=arrivals, expect=expect, patience=PATIENCE_S, **busier):
        assert claim.verdict in (Verdict.FAIL, Verdict.INCONCLUSIVE), claim.id


@pytest.mark.parametrize(DEFECT, sample(PASSING, 8))
def test_a_store_that_recovers_slowly_passes(
    tmp_path: Path, effect: str, extent: str, beginning: str, workload: str, arrivals: str, has_bound: bool
) -> None:
    store = {"effect": effect, "extent": extent, "beginning": beginning, "lasts_s": 4}
    options = {"keys": 3} if workload == "lock" else {}  # or the two clients that are cut off may hold every lock
    expect = expectations(workload, has_bound)
    for claim in judged(tmp_path, workload, store, arrivals=arrivals, expect=expect, options=options):
        assert claim.verdict is Verdict.PASS, claim.why


@pytest.mark.parametrize("effect", EFFECTS)
@pytest.mark.parametrize("arrivals", get_args(Arrivals))
def test_a_node_that_is_cut_off_is_available_only_if_it_answers(tmp_path: Path, arrivals: str, effect: str) -> None:
    store = {"effect": effect, "beginning": "cut-off"}
    expect = [{"availability": {"min": 0.9, "side": "majority"}}]
    [claim] = judged(tmp_path, "read-write", store, arrivals=arrivals, concurrency=9, expect=expect)
    assert claim.verdict is (Verdict.PASS if effect == "diverges" else Verdict.FAIL), claim.why


@pytest.mark.system
@pytest.mark.parametrize(("lasts_s", "verdict"), [(1000, Verdict.FAIL), (6, Verdict.PASS)])
@pytest.mark.parametrize("keys", [1, 20])
def test_followers_must_stop_declining_writes(tmp_path: Path, keys: int, lasts_s: int, verdict: Verdict) -> None:
    store = {"effect": "declines", "extent": "writes", "beginning": "fault", "lasts_s": lasts_s}
    fields = {"options": {"keys": keys}, "expect": expectations("read-write", True), "patience": PATIENCE_S}
    _, claim = judged(tmp_path, "read-write", store, **fields)
    assert claim.verdict is verdict, claim.why


@pytest.mark.parametrize("roles", ["read-replicas", "moved-leader", "moved-shards"])
@pytest.mark.parametrize("rate", [8, 40])
def test_a_node_may_decline_because_of_its_role(tmp_path: Path, rate: int, roles: str) -> None:
    fields = {"options": {"rate": rate}, "expect": [{"works-again": {"within": 60}}]}
    [claim] = judged(tmp_path, "read-write", {"roles": roles, "role_code": 22}, **fields)
    assert claim.verdict is Verdict.PASS, claim.why


WITH_ROLES = [
    (roles, faults, workload)
    for roles, faults, workload in product(ROLES, ("partition", "none"), WORKLOADS)
    if roles != "moved-shards" or applies("key", workload)
]


@pytest.mark.parametrize(("roles", "faults", "workload", "arrivals", "has_bound"), sample(WITH_ROLES, 12))
def test_a_store_with_roles_passes(
    tmp_path: Path, roles: str, faults: str, workload: str, arrivals: str, has_bound: bool
) -> None:
    expect = expectations(workload, has_bound, 60)  # the final reads take long on a node that refuses them
    fields: dict[str, Any] = {"arrivals": arrivals, "expect": expect}
    if (roles, faults) == ("moved-shards", "partition"):  # during the fault, one node serves one key, for half a second
        fields["options"] = {"rate": 200}
    for claim in judged(tmp_path, workload, {"roles": roles}, **fields, **({"script": []} if faults == "none" else {})):
        assert claim.verdict is Verdict.PASS, claim.why


@pytest.mark.parametrize(("workload", "options"), [("read-write", {"rate": 4}), ("append", {"writes_per_key": 2})])
def test_few_requests_and_retired_keys_are_no_outage(tmp_path: Path, workload: str, options: dict[str, int]) -> None:
    store = {"effect": "refuses", "extent": "node-writes", "beginning": "last-fault", "lasts_s": 20}
    [claim] = judged(tmp_path, workload, store, options=options)
    assert claim.verdict is Verdict.PASS, claim.why


@pytest.mark.parametrize(
    ("effect", "lasts_s", "verdict"),
    [("diverges", 1000, Verdict.FAIL), ("refuses", 1000, Verdict.INCONCLUSIVE), ("diverges", 10, Verdict.PASS)],
)
def test_a_node_without_a_client_must_converge(tmp_path: Path, effect: str, lasts_s: int, verdict: Verdict) -> None:
    store = {"effect": effect, "extent": "node", "beginning": "always", "lasts_s": lasts_s}
    [claim] = judged(tmp_path, "read-write", store, concurrency=2, recovery=20, expect=["converges"])
    assert claim.verdict is verdict, claim.why


BUSY_RACE = {"arrivals": "racing", "options": {"rate": 200}}


@pytest.mark.system
@pytest.mark.parametrize(
    ("workload", "store", "fields"),
    [
        pytest.param("orders", {"roles": "moved-shards"}, {"script": []}, id="a shard that moves away"),
        pytest.param("queue", {"roles": "moved-leader"}, {"script": []}, id="slow final reads without a fault"),
        pytest.param("log", {"effect": "refuses", "beginning": "cut-off"}, {}, id="no new client after the heal"),
        pytest.param(
            "checkout",
            {"effect": "refuses", "extent": "key", "beginning": "last-fault", "lasts_s": 4},
            {"arrivals": "fixed"},
            id="an unserved last request",
        ),
        pytest.param("register", {"roles": "moved-shards"}, BUSY_RACE, id="a compare-and-set on own keys only"),
        pytest.param("txn", {"roles": "moved-shards"}, BUSY_RACE, id="a transaction that reads another shard"),
    ],
)
def test_a_correct_store_works_again_despite(tmp_path: Path, workload: str, store: dict, fields: dict) -> None:
    for claim in judged(tmp_path, workload, store, expect=expectations(workload, True), **fields):
        assert claim.verdict is Verdict.PASS, claim.why


@pytest.mark.system
def test_one_lucky_read_at_the_end_of_the_load_proves_nothing(tmp_path: Path) -> None:
    store = {"effect": "refuses", "extent": "busy-reads", "beginning": "always"}
    for claim in judged(tmp_path, "catalog", store, arrivals="racing", expect=expectations("catalog", True)):
        assert claim.verdict is not Verdict.PASS, claim.id


@pytest.mark.system
def test_early_errors_do_not_make_a_node_a_shard(tmp_path: Path) -> None:
    defect = {"effect": "refuses", "extent": "node-cas", "beginning": "fault"}
    store = defect | {"terse": ["n1", "n2", "n3"], "read_only_s": [3, 4]}
    script = [{"at": 15, "lasts": 1, "partition": {"targets": ["n1"]}}]
    [claim] = judged(tmp_path, "register", store, script=script, time=18, options={"keys": 8})
    assert claim.is_outage, claim.why


def test_a_quota_that_outlasts_the_bound_is_no_violation_without_a_fault(tmp_path: Path) -> None:
    expect = [{"works-again": {"within": 10}}]
    [claim] = judged(tmp_path, "read-write", {"quota": 40, "window_s": 17}, script=[], expect=expect)
    assert claim.verdict is Verdict.INCONCLUSIVE, claim.why


@pytest.mark.parametrize("quota", [64, 76], ids=["used up by the load", "used up afterwards"])
def test_a_short_bound_does_not_turn_a_quota_into_an_outage(tmp_path: Path, quota: int) -> None:
    expect = expectations("read-write", True, 30)
    consistency, recovery = judged(tmp_path, "read-write", {"quota": quota}, expect=expect, script=[])
    assert (consistency.verdict, recovery.verdict) == (Verdict.PASS, Verdict.INCONCLUSIVE), recovery.why


@pytest.mark.system
def test_a_current_value_does_not_excuse_a_refusal_without_a_condition(tmp_path: Path) -> None:
    store = {"effect": "declines-with-value", "extent": "writes", "beginning": "fault"}
    _, claim = judged(tmp_path, "set", store, expect=expectations("set", True), patience=PATIENCE_S)
    assert claim.verdict is Verdict.FAIL, claim.why


@pytest.mark.system
def test_a_key_that_fails_only_in_probes_of_its_kind_is_probed_too(tmp_path: Path) -> None:
    store = {"effect": "refuses", "extent": "node-key", "beginning": "last-fault"}
    [claim] = judged(tmp_path, "lock", store, arrivals="fixed", options={"rate": 100})
    assert claim.is_outage, claim.why


@pytest.mark.parametrize("lasts_s", [1000, 20])
@pytest.mark.parametrize("faults", [{}, {"script": []}], ids=["partition", "none"])
@pytest.mark.parametrize("workload", ["read-write", "log"])
def test_a_node_that_first_refuses_a_probe_must_serve_again(
    tmp_path: Path, workload: str, faults: dict, lasts_s: int
) -> None:
    store = {"effect": "refuses", "extent": "node-writes", "began_s": LOAD_S + 0.7, "lasts_s": lasts_s}
    data, recovery = judged(tmp_path, workload, store, expect=expectations(workload, True, 30), **faults)
    expected = Verdict.PASS if lasts_s < 30 else Verdict.INCONCLUSIVE  # the defect needs no fault, so none is blamed
    assert (data.verdict, recovery.verdict, data.is_outage) == (expected, expected, lasts_s > 30), recovery.why


def judged_after_a_slow_start(folder: Path, workload: str, store: dict, fault_s: int, **fields: Any) -> ClaimVerdict:
    defect = {"effect": "refuses", "beginning": "fault"}
    script = [{"at": fault_s, "lasts": 1, "partition": {"targets": ["n1"]}}]
    fields |= {"script": script, "time": fault_s + 3, "seed": 3, "patience": PATIENCE_S}
    [claim] = judged(folder, workload, defect | store, **fields)
    return claim


@pytest.mark.system
@pytest.mark.parametrize(
    ("store", "fault_s"),
    [
        pytest.param({"extent": "node-writes", "loading_s": [0, 1]}, 4, id="all keys"),
        pytest.param({"extent": "node-key-writes", "read_only_s": [0, 0.5]}, 10, id="some keys"),
    ],
)
def test_a_slow_start_does_not_excuse_refused_transactions(tmp_path: Path, store: dict, fault_s: int) -> None:
    options = {"keys": 20, "length": 4, "rate": 100}
    claim = judged_after_a_slow_start(tmp_path, "txn", store, fault_s, options=options, concurrency=10)
    assert claim.is_outage, claim.why


@pytest.mark.system
def test_a_slow_start_does_not_excuse_a_refused_compare_and_set(tmp_path: Path) -> None:
    store = {"extent": "node-cas", "loading_s": [0, 3], "terse": ["n1", "n2", "n3"]}
    claim = judged_after_a_slow_start(tmp_path, "register", store, 5, options={"keys": 20, "rate": 200})
    assert claim.is_outage, claim.why
