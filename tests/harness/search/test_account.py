"""An experiment counts only if its fault took effect and its claim was judged."""

import json
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from splitbrain.harness.contracts.system import System, SystemNode
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.search import effects as search_effects
from splitbrain.harness.search.candidates import Candidates, State, accounts
from splitbrain.harness.search.chooser import Ledger
from splitbrain.harness.search.effects import Aims, AppliedFault, Effects, EffectsObserver, places_of
from splitbrain.harness.search.experiments import (
    Attempt,
    Disturbance,
    Experiment,
    FaultCount,
    Place,
    PlaceKind,
    Planned,
    Scope,
)
from splitbrain.harness.search.profile import Profile
from splitbrain.harness.search.record import Record, Recorder, lines
from splitbrain.harness.search.recorded_run import Run
from tests.harness.campaign.runs import FAIL, PASS, UNSURE, ran
from tests.harness.search.searching import space_claiming

DB, API = Place(PlaceKind.ROLE, "db"), Place(PlaceKind.ROLE, "api")
LINK = Place(PlaceKind.DEPENDENCY, "api", "db")
UPDATE = Place(PlaceKind.REQUEST, "api", "db", "UPDATE orders")
OUTAGE = Disturbance("kill", "outage", DB)
SYSTEM = System((SystemNode("api1", role="api"), SystemNode("api2", role="api"), SystemNode("db1", role="db")))
APPLIED = {"status": "applied", "measured": {"pid": 1}}


def attempt(times: int = 1) -> Attempt:
    return Attempt.of(0, ["held"], [FaultCount.of(OUTAGE, times=times, is_aimed=True)])


NOT_REACHED = "no run has reached it"


@pytest.mark.parametrize(
    ("run", "state", "why"),
    [
        (ran(attempt=attempt()), State.TRIED, ""),
        (ran(1, FAIL, attempt=attempt()), State.FAILED, ""),
        (ran(attempt=attempt(times=0)), State.UNTRIED, "the fault did not take effect"),
        (ran(1, FAIL, attempt=attempt(times=0)), State.UNTRIED, "the fault did not take effect"),
        (ran(1, UNSURE, attempt=attempt()), State.UNTRIED, "the claim was not judged"),
        (ran(attempt=attempt(), claims={"other": PASS}), State.UNTRIED, "the claim was not judged"),
        (ran(attempt=attempt(), excused=("held",)), State.UNTRIED, "the claim was not judged"),
        (ran(attempt=attempt(), problem="no disk"), State.UNTRIED, "the claim was not judged"),
        (ran(attempt=attempt(), is_measuring=True), State.TRIED, ""),
        (ran(attempt=attempt().model_copy(update={"claims": ()}), is_measuring=True), State.UNTRIED, NOT_REACHED),
        (ran(), State.UNTRIED, "no run has reached it"),
    ],
)
def test_what_a_run_counts_for(run: Run, state: State, why: str) -> None:
    scope = Scope(target="raft", planned=(Planned.of(OUTAGE, claims={"register": ("held",)}),))
    account = accounts(Record(runs=(run,), scopes={"raft": scope}))["raft"]
    tally = account.experiments[Experiment("register", "held", OUTAGE)]
    assert (tally.state, tally.why_untried) == (state, why)


@pytest.mark.parametrize(
    ("resolved", "nodes", "places"),
    [
        ({}, {"api1": APPLIED, "api2": APPLIED, "db1": {"status": "skipped", "measured": {}}}, [API]),
        (
            {},
            {"db1": {"status": "applied", "measured": {"event": "after-sync"}}, "api1": APPLIED},
            [Place(PlaceKind.DISK_EVENT, "db", name="after-sync"), API],
        ),
        ({"callers": "api1, api2", "callees": "db1"}, {"api1": APPLIED}, [LINK]),
        ({"caller": "clients", "callee": "api2"}, {"api2": APPLIED}, [Place(PlaceKind.DEPENDENCY, "clients", "api")]),
        ({"command": "compact"}, {"db1": APPLIED}, [Place(PlaceKind.COMMAND, name="compact")]),
        ({}, {"elsewhere": APPLIED}, [Place()]),
    ],
)
def test_places_follow_from_the_evidence(resolved: dict, nodes: dict, places: list[Place]) -> None:
    assert list(places_of(span("kill", resolved, nodes), SYSTEM)) == places


def span(family: str, resolved: dict, nodes: dict, **description: Any) -> dict[str, Any]:
    return {"family": family, "draw": {}, "description": description or None, "resolved": resolved, "nodes": nodes}


def counting(**measured: Any) -> dict[str, Any]:
    return {"status": "applied", "measured": measured}


def test_a_partition_is_not_at_a_role_of_which_it_stopped_no_packet() -> None:
    system = System((*SYSTEM.nodes, SystemNode("mail1", role="mail")))
    nodes = {
        "db1": counting(dropped_packets=0, healed_dropped_packets=4, dropped_by_source={"api1": 4, "mail1": 0}),
        "api1": counting(dropped_packets=0, dropped_by_source={"db1": 0}),
        "mail1": counting(dropped_packets=0, dropped_by_source={"db1": 0}),
    }
    assert places_of(span("partition", {}, nodes), system) == (DB, API)


def test_a_fault_on_several_dependencies_is_only_at_those_whose_counter_moved() -> None:
    nodes = {"db1": counting(delayed_packets=3), "api2": counting(delayed_packets=0)}
    resolved = {"callers": "api1", "callees": "api2, db1"}
    delay = span("dependency", resolved, nodes, effects=["degrades"], counter="delayed_packets")
    assert places_of(delay, SYSTEM) == (LINK,)


@pytest.mark.parametrize(("lasted_s", "counts"), [(330, True), (51, False)])
def test_an_outage_that_ended_early_with_the_load_does_not_count(tmp_path: Path, lasted_s: int, counts: bool) -> None:
    script = [{"at": 9, "lasts": 330, "kill": {"targets": "one"}}]
    observer = EffectsObserver(None, resolve(Plan.build({"target": "raft", "time": 460, "script": script})))
    times = {"id": "kill-1", "status": "applied", "start_ns": 0, "end_ns": lasted_s * 10**9}
    faults = [span("kill", {}, {"n1": APPLIED}) | times]
    outcome: Any = SimpleNamespace(
        verdict=PASS, folder=RunFolder(tmp_path), faults=faults, claims=[], stats={}, isolation=None, history=None
    )
    outcome.experiment, outcome.impact, outcome.unconnected = observer.experiment, None, None
    assert bool(observer.seen(outcome).applied) == counts


def test_repeated_restarts_count_only_with_the_last_restart() -> None:
    [candidate] = Candidates(space_claiming(linearizable="kill pause"), Profile()).first["repeated-restarts", 0]
    restarts = [AppliedFault(f"kill-{number}", "kill", (Place(PlaceKind.ROLE),)) for number in range(1, 7)]
    assert [count.times for count in candidate.aims.counted(Effects(tuple(restarts[:2])))] == [0, 0]
    assert [count.times for count in candidate.aims.counted(Effects(tuple(restarts)))] == [0, 1]


def test_each_fault_of_a_script_counts_only_for_its_own_variant_and_place() -> None:
    at_sync = Place(PlaceKind.DISK_EVENT, "db", name="after-sync")
    short, elsewhere = Disturbance("kill", "short", DB), Disturbance("kill", "outage", API)
    aims = Aims((short, OUTAGE, elsewhere), {"kill-1": "short", "kill-2": "outage", "kill-3": "outage"})
    counts = aims.counted(Effects((AppliedFault("kill-2", "kill", (at_sync,)),)))
    times = {count.disturbance: count.times for count in counts}
    assert times == {short: 0, OUTAGE: 1, elsewhere: 0, Disturbance("kill", "outage", at_sync): 1}


def test_a_callee_has_not_vanished_because_it_was_among_the_callers_of_another() -> None:
    aims = Aims((Disturbance("dependency", "vanishing", DB), Disturbance("dependency", "vanishing", API)))
    effects = Effects((AppliedFault("dependency-1", "dependency", (LINK, LINK._replace(role="web"))),))
    assert [count.times for count in replace(aims, default="vanishing").counted(effects)] == [1, 0]


def test_a_sweep_reveals_untried_pairs_and_the_next_one_gets_the_hits() -> None:
    row = {"caller": "api", "callee": "db", "request": "UPDATE orders"}
    seen = [row | {"seen": 9, "hits": {"lose-reply": 2, "hold-request": 0, "kill-caller": 1}}]
    effects = Effects(sweep_hits=search_effects.hits_of_requests(seen, SYSTEM.roles))
    run = ran(schedule="sweep", attempt=Attempt.of(0, ["held"], Aims().counted(effects)))
    experiments = accounts(Record(runs=(run,)))["raft"].experiments
    tallies = {experiment: tally for experiment, tally in experiments.items() if experiment.disturbance.place == UPDATE}
    assert {experiment.disturbance.fault: tally.state for experiment, tally in tallies.items()} == {
        "sweep (lose-reply)": State.TRIED,
        "sweep (hold-request)": State.UNTRIED,
        "sweep-kill (kill-caller)": State.TRIED,
    }
    ledger = Ledger()
    ledger.settle(run)
    plan = search_effects.with_earlier_hits(
        Plan.build({"target": "x", "nemeses": ["sweep", "pause"]}), ledger.sweep_hits
    )
    assert [nemesis.options for nemesis in plan.nemeses] == [{"tried": [row | {"hits": {"lose-reply": 2}}]}, {}]


def test_a_large_account_is_stored_and_the_latest_scope_counts(tmp_path: Path) -> None:
    many = [Disturbance("sweep", "lose-reply", UPDATE._replace(name=f"{'é' * 150}{number}")) for number in range(400)]
    scope = Scope(target="raft", planned=tuple(Planned.of(each, claims={"register": ("held",)}) for each in many))
    run = ran(attempt=Attempt.of(0, ["held"], [FaultCount.of(each, times=1) for each in many]), calls=7, schedule="x")
    with Recorder(tmp_path, "x") as recorder:
        recorder.append_scope(Scope(target="raft", planned=(Planned.of(OUTAGE, claims={}),)))
        recorder.append_scope(scope)
        recorder.append({"run": run.to_json()})
        assert recorder.read() == Record(runs=(run,), scopes={"raft": scope})


@pytest.mark.parametrize(
    "damaged", [7, [], {"part": -1}, {"faults": [{"variant": "x", "place": ["moon", "", "", ""]}]}]
)
def test_a_damaged_attempt_leaves_the_run_unaccounted(damaged: Any) -> None:
    run = Run.from_json(json.loads(json.dumps(ran().to_json() | {"attempt": damaged})), 0)
    assert run == ran()


def test_the_runs_of_an_earlier_release_are_unaccounted() -> None:
    with (Path(__file__).parents[2] / "stored" / "a717559" / "campaigns" / "raft" / "campaign.jsonl").open(
        "rb"
    ) as file:
        account = accounts(Record.read(lines(file), "campaign.jsonl"))["raft"]
    assert (account.unaccounted_runs, account.experiments) == (2, {})
