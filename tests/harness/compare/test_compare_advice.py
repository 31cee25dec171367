"""The plans, labels and advice of a comparison, on scripted histories."""

import csv
import io
from collections.abc import Sequence
from functools import cache
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.basics.outline import Detail, Section, Table, words
from splitbrain.harness.compare import advice, exports, plans, view
from splitbrain.harness.compare.findings import Runs
from splitbrain.harness.compare.runs import json_columns
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.plan import Plan, PluginSpec
from splitbrain.harness.running.outcome import Outcome
from splitbrain.harness.search import overload
from tests.support.histories import FAIL, Script
from tests.targets.installed import NEEDS

NODES = ("n1", "n2", "n3")
Run = dict[str, Any]


def measured(script: Script, **fields: Any) -> Run:
    usual = {"target": "raft", "nodes": 3, "seed": 1, "arrivals": "fixed", "expect": ["availability"], "patience": 45}
    experiment = resolve(Plan.build(usual | {"workload": "register"} | fields))
    return json_columns(Outcome(experiment, RunFolder(Path("run")), [], [], {}, script.history()))


@cache
def run(cut: str = "", *, fails_over: bool = True, is_stale: bool = False) -> Run:
    """A register whose node `cut` refuses its writes while it is cut off, or else serves them and returns old data."""
    script = Script().phase("load", 0).op(0.5, "n1", f="write", value=0).op(0.8, "n1", value=0)
    lone = cut or "n1"
    others = [node for node in NODES if node != lone]
    if cut:
        script.cut("partition-1", 1, 21, [[cut], others])
    for at in range(2, 14):
        script.op(at, lone, *([FAIL] if cut and not is_stale else []), f="write", value=-at)
        script.op(at + 0.3, others[0], *([] if fails_over else [FAIL]), f="write", value=at)
        if is_stale:
            script.op(at + 0.6, lone, value=-at)
    for at, node in enumerate(NODES, 180):
        script.op(at, node, f="write", value=at).op(at + 20, node, value=182)
    name = f"{cut} cut off" if cut else "without faults"
    return measured(script.phase("heal", 190).phase("final", 195)) | {"run": name, "experiment": name}


def target(cuts: Sequence[str] = NODES, primary: str | None = None, control: Run | None = None, **kind: bool) -> Any:
    known = {"primaries": primary and [primary], "failovers": primary and 1}
    runs = Runs([(control or run()) | known], [run(cut, **kind) | known for cut in cuts], nodes=NODES)
    return runs.to_json("store")


def document(targets: dict[str, Any]) -> Any:
    return {"targets": targets, "examples": advice.by_workload(targets), "seed": 1, "report": None}


@pytest.mark.parametrize(
    ("cuts", "primary", "missing"),
    [
        (NODES, None, ""),
        (["n2"], "n2", ""),
        (["n1", "n3"], "n2", "no cut hit its primary"),
        (["n1", "n3"], None, "its primary is unknown, and no cut hit n2"),
        ([], "n2", "no cut hit its primary"),
    ],
)
def test_a_store_is_recommended_only_after_a_cut_of_its_primary(cuts: list[str], primary: str, missing: str) -> None:
    example = advice.example_of({"a": target(cuts, primary)})
    assert example["kept"]["a"] == {"status": "untested" if missing else "tested", "why": missing}
    assert (example["chosen"], example["targets"]["a"]["stance"]) == (([], "not tested") if missing else (["a"], "CP"))
    assert missing in example["reason"]


def test_a_cut_that_was_no_test_confirms_nothing() -> None:
    short = [run(cut) | {"gap": "too short"} for cut in NODES]
    assert Runs([run()], short, nodes=NODES).consistent.why == "too short"
    assert Runs([run()], short, [run("n1") | {"cut_off": NODES}], nodes=NODES).consistent.holds


def test_a_violation_in_the_control_refutes_the_rule_and_is_not_blamed_on_the_cut() -> None:
    found = target(control=run(is_stale=True))
    assert found["consistent"] == {"status": "refuted", "why": "stale-read, even without faults"}
    assert (found["stance"], found["stale_reads"]["stale"]) == ("neither", 0)


def test_a_figure_is_that_of_one_cut_and_the_worst_kind_of_cut_is_shown() -> None:
    assert target()["refusals"] == run("n1")["refusals"]
    found = Runs([run()], [run("n1"), run("n2", is_stale=True), run("n3", is_stale=True)], nodes=NODES).to_json("a")
    assert (found["run"], found["stale_reads"]["stale"]) == ("n2 cut off", 12)
    assert found["spread"]["stale_reads"]["stale"] == {"min": 0, "max": 12}


def test_the_store_whose_majority_keeps_writing_is_preferred() -> None:
    targets = {"stops": target(fails_over=False), "goes on": target(), "stale": target(is_stale=True)}
    assert advice.example_of(targets)["chosen"] == ["goes on"]
    consistent, available = advice.advise(targets)
    assert (consistent["targets"], consistent["preferred"]) == (["stops", "goes on"], ["goes on"])
    assert available["targets"] == ["stale"]


@pytest.mark.parametrize(
    ("defect", "stance"),
    [
        ({"lost_writes": 3}, "neither"),
        ({"converged": False}, "neither"),
        ({"outage": "no write was served"}, "outage"),
        ({"problem": "no node came up", "models": None}, "not tested"),
        ({"models": {"linearizable": "inconclusive"}}, "not tested"),
    ],
    ids=lambda value: next(iter(value)) if isinstance(value, dict) else "",
)
def test_one_bad_run_keeps_a_store_from_being_recommended(defect: Run, stance: str) -> None:
    found = Runs([run()], [*map(run, NODES), run("n1") | defect], nodes=NODES).to_json("a")
    assert (found["stance"], advice.example_of({"a": found})["chosen"]) == (stance, [])


def test_a_store_that_hardly_serves_without_faults_is_not_recommended() -> None:
    found = target(control=run() | {"refusals": {"audits": {"asked": 67, "refused": 60, "unanswered": 5}}})
    assert found["consistent"] == {
        "status": "untested",
        "why": "it had 65 of 67 audits turned away, even without faults",
    }


def test_a_rule_that_held_while_a_lone_node_answered_gets_another_test() -> None:
    refusing = [run(cut) for cut in NODES]
    reading = {"sides": refusing[0]["sides"] | {"minority": {"read": {"asked": 20, "served": 20, "share": 1}}}}
    assert not Runs([run()], refusing, nodes=NODES).lacks_own_test
    assert Runs([run()], [*refusing, run("n1") | reading], nodes=NODES).lacks_own_test


def test_an_available_store_must_converge() -> None:
    assert target(is_stale=True)["stance"] == "AP"
    assert target(is_stale=True, control=run() | {"converged": False})["stance"] == "neither"


@pytest.mark.parametrize(("lost", "status"), [(None, "untested"), (0, "tested"), (2, "refuted")])
def test_a_rule_that_survives_losses_needs_a_run_that_shows_them(lost: int | None, status: str) -> None:
    rule = {"name": "invariant", "words": "no money is made", "is_invariant": True, "hides_losses": True}
    bank = {"workload": "bank", "rule": rule, "invariant": {"verdict": "pass", "why": ""}, "primaries": ["n1"]}
    extra = [] if lost is None else [run("n1") | {"workload": "set", "lost_writes": lost, "primaries": ["n1"]}]
    took_over = {"failovers": 1}
    runs = Runs([run() | bank], [run("n1") | bank | took_over], [one | took_over for one in extra])
    assert runs.consistent.status == status


def test_the_table_sets_the_cut_against_the_control_and_every_count_has_its_total() -> None:
    shown = view.outline(document({"a": target()})).at(Detail.BRIEF)
    table = next(block for part in shown.blocks if isinstance(part, Section) for block in part.blocks)
    assert isinstance(table, Table)
    assert list(map(words, table.rows[0])) == ["register", "a (CP)", "writes turned away", "0 of 28", "12 of 28", "+12"]
    assert [cell[0].link.run for cell in table.rows[0][3:5]] == ["without faults", "n1 cut off"]


def test_the_csv_has_the_control_and_leaves_missing_figures_empty() -> None:
    rows = {row["figure"]: row for row in csv.DictReader(io.StringIO(exports.as_csv({"=a": target()})))}
    assert (rows["refusals.writes.refused"]["value"], rows["control_runs.0.refusals.writes.refused"]["value"]) == (
        "12",
        "0",
    )
    assert (rows["failovers"]["target"], rows["failovers"]["value"], rows["failovers"]["status"]) == (
        "'=a",
        "",
        "not measured",
    )


def single_server(*, lost: int, restarts_at: int = 20) -> Any:
    script = Script().phase("load", 0).fault("kill-1", restarts_at, restarts_at + 0.2, ["n1"])
    for value in range(1, 13):
        script.op(value, f="write", value=value).op(value + 0.5, value=value)
    script.op(22, f="write", key="y", value=1).phase("heal", 30).phase("settle", 30)
    for at in (35, 120):
        script.phase("final", at).op(at + 1, value=12 - lost).op(at + 2, key="y", value=1)
    killed = measured(script.phase("end", 125), nodes=1)
    return Runs([run() | {"is_single_server": True}], [killed], obstacle="there is one node").to_json("a")


def test_single_servers_get_advice_for_the_faults_that_they_met() -> None:
    targets = {
        "keeps": single_server(lost=0),
        "loses": single_server(lost=3),
        "early": single_server(lost=0, restarts_at=1),
    }
    example = advice.example_of(targets)
    assert example["chosen"] == ["keeps"]
    assert [found["status"] for found in example["kept"].values()] == ["tested", "refuted", "untested"]
    assert (targets["loses"]["lost_writes"], targets["loses"]["staleness_ms"]) == (3, 0), "a loss is not a late read"


# The plans.


def entrants(*targets: str, stated: Sequence[str] = (), **fields: Any) -> list[plans.Entrant]:
    written = [overload.for_measuring(Plan.build({"target": name, "seed": 1, **fields})) for name in targets]
    return plans.entrants(written, stated, has_own_faults="nemeses" in fields)


def victims(entrant: plans.Entrant) -> list[Any]:
    return [entry.options["targets"] for trial in entrant.trials for entry in trial.plan.script]


def test_the_runs_of_all_targets_differ_only_in_their_cut() -> None:
    raft, leaders = entrants("raft", "multi-leader", workload="register")
    assert victims(raft) == victims(leaders) == [["n1", "n2"], ["n3", "n4"], ["n5"]]
    assert not any(trial.gap for trial in raft.trials)
    for trial in (*raft.trials, *leaders.trials):
        assert trial.plan.model_copy(update={"script": [], "target": raft.written.target}) == raft.control.plan


def test_the_smallest_of_the_user_s_regions_is_cut_off_first() -> None:
    regions = {"west": {"nodes": ["n1", "n2"], "round_trip": {"east": "10ms"}}, "east": {"nodes": ["n3"]}}
    [entrant] = entrants("raft", regions=regions)
    assert [trial.name for trial in entrant.trials] == ["east cut off", "n1 cut off", "n2 cut off"]


@pytest.mark.parametrize(
    "fields", [{"time": 5}, {"workload": {"name": "register", "keys": 20}}, {"nemeses": ["kill"]}], ids=str
)
def test_what_the_user_states_is_kept_and_an_extra_run_makes_up_for_it(fields: dict[str, Any]) -> None:
    [entrant] = entrants("raft", stated=list(fields), **fields)
    assert all(trial.gap and trial.plan.time == fields.get("time", trial.plan.time) for trial in entrant.trials)
    extra = plans.extra_trial(entrant, entrant.written.workload, is_led=True).plan
    assert [entry.options["targets"] for entry in extra.script] == ["one_primary", ["n1", "n2"], ["n3", "n4"], ["n5"]]
    assert (extra.workload.options["keys"], extra.nemeses, extra.script[0].lasts) == (2, [], 6)


def test_a_single_node_has_only_its_control() -> None:
    [entrant] = entrants("raft", nodes=1)
    assert entrant.obstacle and not entrant.trials


def test_the_default_load_stays_below_a_capacity() -> None:
    [entrant] = entrants("multi-leader", nodes=3, capacity={"n1": 20})
    assert entrant.control.plan.workload.options["rate"] == 10


@pytest.mark.system
@pytest.mark.parametrize("program_name", [pytest.param("redis", marks=NEEDS["redis"])])
def test_a_program_s_cuts_take_its_clients_along(program_name: str) -> None:
    store, program = entrants("raft", program_name, nodes=3, workload="register")
    assert store.control.plan.concurrency == program.control.plan.concurrency
    assert [region.nodes for region in program.control.plan.regions.values()] == [["n1"], ["n2"], ["n3"]]


def test_only_a_cut_that_waits_for_a_failover_tests_a_target_with_unknown_timers(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(plans, "has_known_timers", lambda _: False)
    [entrant] = entrants("raft", nodes=3)
    [held] = [trial.plan.script[0] for trial in entrant.trials if not trial.gap]
    assert (held.options["targets"], held.until, held.at) == ("one_primary", "failover", 12)
    in_turn = plans.extra_trial(entrant, PluginSpec(name="set"), is_led=False).plan
    assert [entry.until for entry in in_turn.script] == ["failover"] * 3
