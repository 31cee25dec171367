"""An experiment counts only if its fault took effect and its claim was judged."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.batch.campaign._search import sweeping
from splitbrain.harness.batch.campaign._search.account import State, accounts
from splitbrain.harness.batch.campaign._search.aims import Aims
from splitbrain.harness.batch.campaign._search.effects import AppliedFault, Effects, places_of
from splitbrain.harness.batch.campaign._search.experiments import Disturbance, Experiment, Place, PlaceKind
from splitbrain.harness.batch.campaign._search.ledger import Ledger
from splitbrain.harness.batch.campaign._search.stored import Attempt, FaultCount, Planned, Scope
from splitbrain.harness.batch.campaign.record import Record, Recorder, Run, lines
from splitbrain.harness.contracts.system import System, SystemNode
from splitbrain.harness.running.planning.plan import Plan
from tests.harness.batch.campaign.runs import FAIL, PASS, UNSURE, ran

DB, API = Place(PlaceKind.ROLE, "db"), Place(PlaceKind.ROLE, "api")
LINK = Place(PlaceKind.DEPENDENCY, "api", "db")
UPDATE = Place(PlaceKind.REQUEST, "api", "db", "UPDATE orders")
OUTAGE = Disturbance("kill", "outage", DB)
SYSTEM = System((SystemNode("api1", role="api"), SystemNode("api2", role="api"), SystemNode("db1", role="db")))
APPLIED = {"status": "applied", "measured": {"pid": 1}}


def attempt(times: int = 1) -> Attempt:
    return Attempt.of(0, ["held"], [FaultCount.of(OUTAGE, times=times, is_aimed=True)])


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
        (ran(attempt=attempt(), is_measuring=True), State.UNTRIED, "no run has reached it"),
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
    assert list(places_of({"resolved": resolved, "nodes": nodes}, SYSTEM)) == places


def test_each_fault_of_a_script_counts_only_for_its_own_variant_and_place() -> None:
    at_sync = Place(PlaceKind.DISK_EVENT, "db", name="after-sync")
    short, elsewhere = Disturbance("kill", "short", DB), Disturbance("kill", "outage", API)
    aims = Aims((short, OUTAGE, elsewhere), {"kill-1": "short", "kill-2": "outage", "kill-3": "outage"})
    counts = aims.counted(Effects((AppliedFault("kill-2", "kill", (at_sync,)),)))
    times = {count.disturbance: count.times for count in counts}
    assert times == {short: 0, OUTAGE: 1, elsewhere: 0, Disturbance("kill", "outage", at_sync): 1}


def test_a_sweep_reveals_untried_pairs_and_the_next_one_gets_the_hits() -> None:
    row = {"caller": "api", "callee": "db", "request": "UPDATE orders"}
    seen = [row | {"seen": 9, "hits": {"lose-reply": 2, "hold-request": 0, "kill-caller": 1}}]
    effects = Effects(request_hits=sweeping.hits(seen, SYSTEM.roles))
    run = ran(schedule="sweep", attempt=Attempt.of(0, ["held"], Aims().counted(effects)))
    tallies = accounts(Record(runs=(run,)))["raft"].by_place()[UPDATE]
    assert {experiment.disturbance.fault: tally.state for experiment, tally in tallies.items()} == {
        "sweep (lose-reply)": State.TRIED,
        "sweep (hold-request)": State.UNTRIED,
        "sweep-kill (kill-caller)": State.TRIED,
    }
    ledger = Ledger()
    ledger.settle(run)
    plan = sweeping.with_earlier_hits(Plan.build({"target": "x", "nemeses": ["sweep", "pause"]}), ledger.request_hits)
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
    with (Path(__file__).parents[3] / "stored/a717559/campaigns/raft/campaign.jsonl").open("rb") as file:
        account = accounts(Record.read(lines(file), "campaign.jsonl"))["raft"]
    assert (account.unaccounted_runs, account.experiments) == (2, {})
