"""The rule for suitable claims agrees with what the checkers make of real histories."""

from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from splitbrain.checkers.linearizable import Linearizable
from splitbrain.harness.basics import plugins
from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Claim, Expectation
from splitbrain.harness.contracts.workload import Workload
from splitbrain.harness.explaining.runs import execute
from splitbrain.harness.plans.claims import OPERATIONS, UNLISTED, objection
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.factories import make
from splitbrain.harness.plans.plan import Plan, PluginSpec
from splitbrain.workloads.set import Set
from tests.support.tiers import examples

STORE = make("targets", PluginSpec(name="raft"))
WORKLOADS = list(dict.fromkeys(["siblings", "broadcast", *STORE.workloads]))[: examples(2, 100)]

REFUSED_FOR_OTHER_CLIENTS = {("stream", "log")}
"""Checkers and workloads that suit each other only with the store's own clients.

`stream` assumes that each consumer reads every log from its start, which a client of `log` need not do.
"""


class Unlisted(Set):
    """A third party's workload that lists no expectations."""

    expectations = ()


class Own(Linearizable):
    """A third party's checker."""


def objection_to(expect: Any, workload: Any) -> str:
    if isinstance(workload, str | dict):
        workload = make("workloads", PluginSpec.of(workload), concurrency=10)
    return objection(Expectation.parse(expect), workload, STORE, ["n1", "n2", "n3"])


@pytest.mark.system
@pytest.mark.parametrize("workload", WORKLOADS)
def test_a_refused_checker_never_passes_a_correct_store_and_an_accepted_one_can_read_the_history(
    workload: str, tmp_path: Path
) -> None:
    fields = {"target": "dynamo" if workload == "siblings" else "raft", "nodes": 3, "seed": 1}
    fields |= {"workload": {"name": workload, "rate": 40}, "nemeses": [{"name": "partition", "interval": 1}]}
    experiment = resolve(Plan.build(fields | {"time": 4, "settle": 2, "expect": ["works-again"]}))
    history = execute(experiment, tmp_path, with_replay=False).history
    assert {op.f for op in history if op.process >= 0} <= set(OPERATIONS[workload])
    for checker in sorted(set(plugins.names("checkers")) - {"log-files"}):
        try:
            [judged] = replace(experiment, claims=[Claim.of(checker, checker, workload=workload)]).judge(history)
        except UsageError:  # a required option is missing, which `resolve` reports
            continue
        if (checker, workload) in REFUSED_FOR_OTHER_CLIENTS:
            assert objection_to(checker, workload)
            assert judged.verdict is Verdict.PASS, (checker, judged.why)
        elif objection_to(checker, workload):
            assert judged.verdict is not Verdict.PASS, checker
        else:
            assert judged.verdict is not Verdict.ERROR, (checker, judged.why)


def test_the_table_names_only_installed_plugins() -> None:
    assert UNLISTED.keys() <= set(plugins.names("checkers"))
    assert {name for names in UNLISTED.values() for name in names} <= set(plugins.names("workloads"))


@pytest.mark.parametrize(
    ("expect", "workload", "suits"),
    [
        ({"linearizable": {"model": "set"}}, "broadcast", True),
        ({"linearizable": {"model": "queue"}}, "register", False),
        ({"serializable": {"model": "rw-register"}}, "long-fork", True),
        ({"loss-window": {"max": 1, "of": "lost_writes"}}, "catalog", True),
        ({"monotonic-writes": {"flow": "browse"}}, "shop", True),
        ({"linearizable": {"flow": "checkout"}}, "shop", False),
        ("set-final", {"name": "cart", "mix": {"add": 1, "read": 1}}, True),
        ("set-final", "cart", False),
        ({"converges": {"within": "5s"}}, "long-fork", False),
        ({"availability": {"of": "cas"}}, "register", True),
        ({"availability": {"of": "cas"}}, "read-write", False),
        ({"recovers": {"of": "anything"}}, Unlisted(), True),
        ("linearizable", "commands", False),
        ("works-again", "commands", False),
        ("works-again", "scenario", False),
        ("availability", "commands", True),
        ("linearizable", "api", False),
        ("converges", "api", False),
        ("works-again", "api", True),
        ("exit-codes", "register", False),
        ("replicas-agree", "register", False),
        (f"{__name__}:Own", "siblings", True),
        ("set-final", Unlisted(), True),
        ("converges", Unlisted(), True),
        ("linearizable", Unlisted(), False),
        ("no_lost_post", Unlisted(), False),
    ],
    ids=lambda value: "third-party" if isinstance(value, Unlisted) else None,
)
def test_options_loads_and_third_parties(expect: Any, workload: Any, suits: bool) -> None:
    assert (objection_to(expect, workload) == "") is suits


def test_a_workload_without_a_base_class_is_not_taken_for_a_bundled_one() -> None:
    workload = plugins.adapted(SimpleNamespace(name="set", generator=Set().generator), Workload)
    assert objection_to("set-final", workload) == ""


@pytest.mark.parametrize("name", plugins.names("targets"))
def test_the_claims_of_every_installed_target_suit_their_workloads(name: str) -> None:
    try:
        target = make("targets", PluginSpec(name=name))
    except UsageError:
        pytest.skip("the target needs options")
    for claim in target.claims:
        workload = make("workloads", PluginSpec(name=claim.workload), concurrency=10)
        assert objection(claim.expect, workload, target, ["n1", "n2", "n3"]) == "", claim.id
