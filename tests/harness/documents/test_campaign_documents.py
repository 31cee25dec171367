"""A campaign's record and result have the declared fields, and the records of all releases validate."""

import json
from dataclasses import fields
from pathlib import Path

import pytest

from splitbrain.harness.campaign.results import document
from splitbrain.harness.documents import reading
from splitbrain.harness.documents.campaign import CampaignDocument
from splitbrain.harness.documents.campaign_record import CHARS_MAX, RecordLine
from splitbrain.harness.history.events import Property
from splitbrain.harness.impact.figures import Impact
from splitbrain.harness.impact.isolation import Reading
from splitbrain.harness.impact.overload import Ratio
from splitbrain.harness.search.costs import USUAL
from splitbrain.harness.search.overload import TippingPoint
from splitbrain.harness.search.profile import Profile, StoredProfile
from splitbrain.harness.search.record import FIRST_RUNS, Call, NamedFault, Record
from splitbrain.harness.search.recorded_run import Exits, Run
from splitbrain.harness.search.situations import Circumstances
from splitbrain.harness.verdicts.coverage import ServerErrors
from tests.harness.campaign.accounts import STEPS, random_system, run_with
from tests.harness.campaign.runs import FAIL, ran
from tests.harness.documents.declared import assert_declared

STORED = Path(__file__).parents[2] / "stored"
RECORDS = sorted(str(file.parent.relative_to(STORED)) for file in STORED.rglob("campaign.jsonl"))
WITH_EVERY_FIELD = run_with(
    [STEPS],
    verdict=FAIL,
    limits={"not-held": True},
    properties=(Property("sometimes", "retries", "app.py:1"),),
    excused=("works-again",),
    cpu_s=1.5,
    logged={"0123456789": "n1: disk error"},
    is_measuring=True,
    doubt="too few operations",
    is_outage=True,
    schedule="clock-steps",
    calls=9,
    ratios=(Ratio("app", "db", "", 100, 100), Ratio("app", "db", "clock", 500, 100)),
    isolation=Reading(requested="serializable", refuted=2, transactions=5, anomalies={"G2-item": 1}, lost_writes=1),
    impact=Impact(failovers=1, outage_s=1.5, acknowledged_writes=9, lost_writes=2, models={"eventual": True}),
    situation="other",
    is_controlled=True,
    is_down_at_heal=True,
    circumstances=Circumstances(primaries=3, vain_wait_s=90, combined=("all-killed",)),
    remark="n1 did not start again",
    ideal=FAIL,
    surprises=ran(1, FAIL).failures,
    reach={"power": "a minority"},
    has_own_faults=True,
    has_missed_load=True,
    exits=(Exits("n1", "TypeError", 2),),
    refused=("io_uring_setup",),
    server_errors=ServerErrors(3, 100, (("code 11: busy", 3),)),
    is_unconnected=True,
    traits=("deletions",),
)


def record_of(*lines: object) -> Record:
    head = {"format": 1, "campaign": "nightly"}
    return Record.read([json.dumps(line).encode() for line in (head, *lines)], "campaign.jsonl")


@pytest.mark.parametrize("folder", RECORDS)
def test_every_line_of_a_released_record_validates(folder: str) -> None:
    file = STORED / folder / "campaign.jsonl"
    lines = list(reading.read_lines(RecordLine, file))
    record = Record.read(file.read_bytes().splitlines(), str(file))
    assert record.torn == 0
    assert len(record.runs) == sum("run" in line or "measuring" in line for line in lines) > 0
    assert_declared(CampaignDocument, document("stored", record, 0, 1.0))


def test_every_field_of_a_run_is_declared_written_and_read_back() -> None:
    entry = WITH_EVERY_FIELD.to_json()
    assert entry.keys() ^ {field.name for field in fields(Run)} == {"call"}
    record = record_of({"run": entry})
    assert record.runs == (WITH_EVERY_FIELD,)


def test_a_call_is_written_and_read_back() -> None:
    call = Call(
        at_s=1.5,
        targets=("raft",),
        from_seed=3,
        claims=(("raft", "register", "held"),),
        faults=(NamedFault("raft", "kill", ""),),
        levels={"raft": ("serializable",)},
        tours={"raft": {"workload": "set", "obstacles": {"power-losses": "it is excluded"}}},
        essentials=(FIRST_RUNS,),
    )
    assert record_of({"call": call.to_json()}).calls == (call,)


def test_a_damaged_call_or_list_of_essentials_is_counted_and_changes_nothing() -> None:
    call = Call(1.5, ("raft",), 3, essentials=(FIRST_RUNS,))
    damaged = {"call": call.to_json() | {"is_test": "yes"}}, {"profile": {"essentials": [{"kind": "moon"}]}}
    record = record_of({"call": call.to_json()}, *damaged)
    assert (record.torn, record.calls) == (2, (call,))


def test_a_run_with_the_observations_of_a_guided_search_is_read() -> None:
    seen = {"features": [1], "moments": [2], "faults": [["kill-1", 3, 4]]}
    assert record_of({"run": WITH_EVERY_FIELD.to_json() | {"seen": seen}}).runs == (WITH_EVERY_FIELD,)


def test_the_parts_that_only_some_systems_have_are_declared() -> None:
    subject = {"target": "raft", "workload": "register", "claim": "held", "capacity": {"db": 100}}
    record = record_of(
        {"call": {"at_s": 1, "targets": ["raft"], "from_seed": 1, "levels": {"raft": ["serializable"]}}},
        {"run": ran(2, nemeses=(), applied=()).to_json()},
        {"run": WITH_EVERY_FIELD.to_json()},
        {"profile": {"overload": subject | TippingPoint(served=80).to_json()}},
    )
    result = document("nightly", record, 0, 1.0)
    assert all(
        result[part] for part in ("failures", "never_hit", "log_notes", "overload", "amplification", "isolation")
    )
    assert_declared(CampaignDocument, result)


def test_the_profile_of_an_application_is_declared() -> None:
    measured = random_system(4, seed=1)["profiles"]["raft"]
    profile = Profile(**measured, costs=USUAL, groups=[["db"]])
    assert StoredProfile.model_validate(profile.to_json(), extra="forbid").sentences == profile.lines()


@pytest.mark.parametrize(
    "damage",
    [
        {"seed": -1},
        {"seed": True},
        {"seed": 1 << 63},
        {"wall_s": float("nan")},
        {"at_s": 10**400},
        {"verdict": "\ud800"},
        {"claims": {"\ud800": 1}},
        {"nemeses": ["kill"] * 1000},
        {"ratios": [["app", "db"]]},
        {"failures": [{"claim": "held"}]},
    ],
)
def test_a_damaged_line_is_counted_and_costs_no_other(damage: dict[str, object]) -> None:
    record = record_of({"run": ran(1).to_json() | damage}, {"run": ran(2).to_json()})
    assert (record.torn, record.runs) == (1, (ran(2),))


def test_unknown_fields_and_unprintable_text_do_not_cost_a_run() -> None:
    [run] = record_of({"run": ran(problem="\ud800" * 2 * CHARS_MAX).to_json() | {"later": 1}}).runs
    assert run.problem == "?" * CHARS_MAX
