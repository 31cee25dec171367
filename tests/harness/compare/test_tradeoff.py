"""Both sides of a choice, in numbers."""

from pathlib import Path

import pytest

from splitbrain.harness.basics import plugins
from splitbrain.harness.compare import measure
from splitbrain.harness.compare.runs import json_columns
from splitbrain.harness.contracts.checker import checker_attributes
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.history.events import PROBING
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.factories import checker_factory
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.running.run import record_and_judge
from splitbrain.workloads.checkout import Checkout
from splitbrain.workloads.register import Register
from splitbrain.workloads.shop import Shop
from tests.support.histories import FAIL, INFO, Script

APPLICATIONS = ("bank", "checkout", "catalog", "shop", "timeline", "dns", "chat", "orders", "cart")


def test_what_was_not_served_of_the_load_is_counted() -> None:
    script = Script().phase("load", 0)
    for at, kind in ((1, FAIL), (2, INFO), (3, None)):
        script.op(at, f="order", type=kind)
    script.op(4, f="order", type=FAIL, error={"current": 3}).op(5, f="order")
    script.op(6, type=FAIL).phase("heal", 10).op(11, f="order", type=FAIL)
    script.op(0.5, f="order", type=FAIL, process=PROBING[0])
    counted = {
        "orders": {"asked": 5, "refused": 1, "unanswered": 2},
        "stock checks": {"asked": 1, "refused": 1, "unanswered": 0},
    }
    assert measure.count_refusals(Checkout(), script.history()) == counted, "sold out is an answer"
    assert measure.count_refusals(Register(), script.history()) == {
        "writes": counted["orders"],
        "reads": counted["stock checks"],
    }


def test_the_same_operation_is_something_else_in_another_flow() -> None:
    script = Script().op(1, key="browse/1").op(2, key="browse/1", type=FAIL).op(3, key="checkout/1", type=FAIL)
    script.op(4, key="checkout/1", f="order")
    assert measure.count_refusals(Shop(), script.history()) == {
        "pages": {"asked": 2, "refused": 1, "unanswered": 0},
        "updates": {"asked": 0, "refused": 0, "unanswered": 0},
        "orders": {"asked": 1, "refused": 0, "unanswered": 0},
        "stock checks": {"asked": 1, "refused": 1, "unanswered": 0},
    }


@pytest.mark.system
def test_a_column_of_two_flows_is_measured_flow_by_flow(tmp_path: Path) -> None:
    load = {"name": "shop", "products": 5, "items": 10, "rate": 60}
    plan = {"target": "shop", "workload": load, "nemeses": ["partition"], "time": "8s", "settle": "3s", "seed": 3}
    outcome = record_and_judge(resolve(Plan.build(plan)), RunFolder.create(tmp_path, "shop", 3))
    column = json_columns(outcome)
    assert column["strongest_model"], "that of the pages"
    assert column["figures"]["units oversold"] == column["figures"]["acknowledged orders lost"] == 0
    refused = column["refusals"]
    assert refused["pages"]["refused"] == 0 < refused["orders"]["refused"] < refused["orders"]["asked"]


@pytest.mark.parametrize("name", APPLICATIONS)
def test_every_application_has_numbers_on_both_sides(name: str) -> None:
    workload = plugins.load("workloads", name)()
    assert workload.asks_for
    assert any(getattr(checker_factory(expectation), "figures", None) for expectation in workload.expectations)
    for checker in map(checker_attributes, workload.expectations):
        assert checker.figures.keys() - {"stale reads"} == checker.totals.keys(), "every count has its total"
