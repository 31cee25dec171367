"""A row says what was really done, and no two outputs of a campaign disagree about a loss or a fault."""

from dataclasses import replace
from html import escape
from pathlib import Path
from random import Random

import pytest
import yaml

from splitbrain.harness.campaign import situations, written_claims
from splitbrain.harness.campaign.caveats import missing_failovers
from splitbrain.harness.campaign.results import document
from splitbrain.harness.campaign.situations import situation_table
from splitbrain.harness.campaign.surprises import distinct_surprises
from splitbrain.harness.plans.plan import PluginSpec
from splitbrain.harness.search.record import Call, Record
from splitbrain.harness.search.recorded_run import Run
from splitbrain.harness.search.situations import BY_NAME, FAILOVERS, ROWS, Circumstances, stayed_down
from splitbrain.harness.search.space import Bounds, menu
from splitbrain.harness.search.survey import SCHEDULE, Tour
from splitbrain.reports.campaign.page import write_campaign
from tests.harness.campaign.runs import FAIL, ran
from tests.harness.campaign.situations.test_situation_table import CALL, LOSSY, cells, measured, shown
from tests.harness.terminal.snapshots import campaign_screen
from tests.support.histories import Script, applied, indeterminate


@pytest.fixture(scope="module")
def tour() -> Tour:
    return Tour(menu(PluginSpec(name="raft"), Bounds()), "set", None)


def done(run: Run, **circumstances) -> Run:
    return replace(run, circumstances=Circumstances(**circumstances))


def claims_of(folder: Path, tour: Tour, *runs: Run) -> dict[str, dict]:
    written = {"raft": ({"name": "raft"}, PluginSpec(name="raft"))}
    generated = written_claims.write(folder, [tour], written, {}, Record((CALL,), runs))
    claims = yaml.safe_load(generated.path.read_text())["claims"] if generated else []
    return {claim["id"]: claim for claim in claims}


def test_a_row_names_the_number_of_primaries_and_the_promotion(tmp_path: Path, tour: Tour) -> None:
    run = done(measured(), primaries=3, is_promoted=True)
    assert cells(run, row="1 of 3 primaries cut off")[:3] == ["1", "11.0 s", "0 of 646"]
    assert shown(run).notes[0].startswith("1 of 3 primaries cut off: the operator's command promoted a standby")
    assert "primary-cut-off-lost-writes" in claims_of(tmp_path, tour, run)
    assert "partition: {targets: one_primary}" in (tmp_path / written_claims.FILE).read_text()


@pytest.mark.parametrize(
    ("figures", "circumstances", "note"),
    [
        ({"failovers": 0}, {"vain_wait_s": 90}, "primary cut off: no failover within 90 s"),
        ({"failovers": 0}, {}, "primary cut off: no failover"),
        ({"failovers": None}, {"vain_wait_s": 9, "problem": "oops"}, "one node cut off: no failover within 9 s: oops"),
    ],
    ids=["reported", "earlier record", "failed promotion"],
)
def test_no_failover_shows_its_losses_and_claims_them(
    tmp_path: Path, tour: Tour, figures: dict, circumstances: dict, note: str
) -> None:
    run = done(measured(**figures), **circumstances)
    assert cells(run, row=f"{note.partition(':')[0]} (no failover)")[2:4] == ["0 of 646", "not measured"]
    assert shown(run).notes[-1] == note
    is_by_design = "problem" not in circumstances
    assert list(claims_of(tmp_path, tour, run)) == ["primary-cut-off-lost-writes"] * is_by_design
    assert not is_by_design or "until" not in (tmp_path / written_claims.FILE).read_text()
    assert not claims_of(tmp_path, tour, run, measured(2)), "a failover that comes only sometimes"


def test_a_node_that_stays_down_is_named(tmp_path: Path, tour: Tour) -> None:
    script = Script().fault("corruption-1", 3, 6, ["n1"], healed={"n1": indeterminate("it does not start")})
    run = done(measured(), stayed_down=stayed_down(script.history()))
    assert shown(run).notes == ["primary cut off: n1 did not start again: it does not start"]
    assert not claims_of(tmp_path, tour, run)
    assert not stayed_down(script.fault("kill-1", 7, 8, ["n1"], healed={"n1": applied()}).history())


def test_a_wait_in_vain_still_shows_its_damage() -> None:
    run = done(measured(failovers=0, lost_writes=7), vain_wait_s=90)
    assert cells(run, row="primary cut off (no failover)")[2] == "7 of 646"


def test_a_fault_without_effect_is_named_as_that() -> None:
    run = done(replace(measured(situation=""), applied=()), missed="primary-paused", problem="it was down")
    assert "primary paused: the fault had no effect (it was down)" in shown(run).impossible


def test_a_loss_in_one_failover_counts_against_the_model_of_another() -> None:
    runs = measured(1, "primary-killed"), measured(2, lost_writes=60, models=LOSSY)
    assert cells(*runs, row="primary killed")[2:4] == ["0 of 646", "eventual"]
    assert shown(*runs).notes[0].startswith("primary killed: it may be chance that no write was lost")


def test_two_primaries_are_shown_and_leave_only_the_claim_about_the_outage(tmp_path: Path, tour: Tour) -> None:
    runs = measured(1), measured(2, rival_primaries=("n1", "n2"))
    assert cells(*runs)[3:] == ["not measured", "no: 2 primaries"]
    assert [(one["run"], "n1 and n2" in one["seen"]) for one in distinct_surprises(Record((), runs))] == [
        ("raft/2", True)
    ]
    assert list(claims_of(tmp_path, tour, *runs)) == ["primary-cut-off-outage"]


@pytest.mark.parametrize("failovers", [0, 1])
def test_only_a_system_that_never_failed_over_is_advised_to_promote(failovers: int) -> None:
    rows = situation_table(Record((CALL,), (measured(failovers=failovers),)))
    answer = {"situations": rows, "profiles": {"raft": {"no_failover": "name that command with `promote`"}}}
    assert bool(missing_failovers(answer)) == (not failovers)


def generated_run(random: Random, seed: int) -> Run:
    situation = BY_NAME[random.choice([*BY_NAME, *(row.name for row in FAILOVERS)])]
    is_controlled = situation in ROWS and random.random() < 0.6
    failovers, lost = random.choice([0, 1, 1, 1]), random.choice([0, 0, 0, 0, None, 40])
    figures = {"failovers": failovers, "lost_writes": lost, "is_loss_exact": random.random() < 0.8}
    run = measured(seed, situation.name, is_measuring=is_controlled, **figures)
    combined = [] if situation in ROWS else random.sample(ROWS[1:], 2)
    families = tuple({row.family for row in (situation, *combined)} - {""})
    has_waited_in_vain = is_controlled and situation.awaits_failover and not failovers
    run = done(run, vain_wait_s=90 if has_waited_in_vain else None, combined=[row.name for row in combined])
    run = replace(run, nemeses=families, applied=families, schedule=SCHEDULE * is_controlled)
    if random.random() < 0.15:
        failure = replace(ran(seed, FAIL).failures[0], anomaly="lost")
        return replace(run, verdict=FAIL, failures=(failure,))
    return run


@pytest.mark.parametrize("seed", range(15))
def test_the_outputs_of_a_generated_campaign_agree(tmp_path: Path, tour: Tour, seed: int) -> None:
    random = Random(seed)
    runs = [generated_run(random, number) for number in range(random.randint(1, 12))]
    call = Call(0, ("raft",), 1, tours={"raft": {"workload": "set", "obstacles": {"power-losses": "it is excluded"}}})
    answer = document("nightly", Record((call,), tuple(runs)), 0, 1.0)
    terminal = campaign_screen(answer).partition("what each fault costs")[2].splitlines()
    page = write_campaign(tmp_path / "page.html", answer, tmp_path).read_text()
    claims = claims_of(tmp_path, tour, *runs)
    words = situations.by_target(answer["situations"])["raft"]
    assert bool(answer["surprises"]) == any(run.impact.lost_writes and not run.failures for run in runs)
    untested = [name for line in terminal if "not tested" in line for name in line.split(": ")[1].split(", ")]
    assert all(escape(cell.text) in page for row in words.rows for cell in row if cell.is_known)
    for row in answer["situations"]:
        name, label, loss = row["situation"], row["label"], row["lost_writes"]
        own = [run for run in runs if run.situation == name]
        was_tried = bool(own) or any(name in run.circumstances.combined for run in runs)
        assert (label in untested) != was_tried
        is_counted = any(run.impact.lost_writes for run in own)
        assert is_counted == bool(loss and loss["count"])
        assert is_counted == any(line.startswith(f"  {label}  ") and "40 of 646" in line for line in terminal)
        is_forbidden = any(run.failures for run in own)
        if is_counted and not is_forbidden:
            assert any("lost-write" in surprise["anomalies"] for surprise in answer["surprises"])
        if is_counted or is_forbidden:
            assert loss is None or loss["count"]
            assert claims.get(f"{name}-lost-writes", {}).get("expect") != {"lost-writes": 0}
        model = row["model"] and row["model"]["model"]
        assert f"{name}-linearizable" not in claims or model == "linearizable"
        if any(run.circumstances.vain_wait_s for run in own):
            of_row = [claim["expect"] for id, claim in claims.items() if id.startswith(name)]
            assert of_row in ([], [{"lost-writes": 0}])
