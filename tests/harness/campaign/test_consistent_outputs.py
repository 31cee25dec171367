"""No two statements of the summary of `splitbrain test`, its table and its page contradict each other."""

import re
from dataclasses import replace
from pathlib import Path
from random import Random

import pytest

from splitbrain.harness.basics.plugins import family_in_words
from splitbrain.harness.campaign.recording import record_of_build
from splitbrain.harness.campaign.results import document
from splitbrain.harness.search.experiments import Disturbance, Place
from splitbrain.harness.search.record import Call, Essential, NamedFault, Record
from splitbrain.harness.search.recorded_run import Exits, Run
from splitbrain.harness.search.situations import ROWS
from splitbrain.harness.search.survey import SCHEDULE
from splitbrain.reports.campaign.page import write_campaign
from tests.harness.campaign.accounts import run_with, scope
from tests.harness.campaign.runs import FAIL, PASS, UNSURE
from tests.harness.campaign.situations.test_situation_table import CALL, measured
from tests.harness.terminal.snapshots import as_test, campaign_screen
from tests.reports.markup import parse
from tests.support.tiers import examples

CLAIMS = ("held", "ordered", "unique")
FAMILIES = ("kill", "partition", "pause", "clock")
SITUATIONS = [situation for situation in ROWS if situation.family in FAMILIES]


def fault(family: str) -> Disturbance:
    return Disturbance(family, "at random" if family else "contention", Place())


def generated_run(random: Random, seed: int, call: int, has_table: bool) -> Run:
    """Returns a run of the search, a first run, or that of a situation. Only an earlier invocation has violations."""
    claims = random.sample(CLAIMS, random.randint(1, 2))
    verdict = random.choice([PASS, PASS, PASS, UNSURE])
    verdicts = {claim: verdict if claim == claims[0] else PASS for claim in claims}
    if has_table and random.random() < 0.4:
        situation = random.choice(SITUATIONS)
        fields = {"nemeses": (situation.family,), "applied": (situation.family,), "workload": "register"}
        run = replace(measured(seed, situation.name), schedule=SCHEDULE, call=call, **fields)
        is_claimed = random.random() < 0.7
        return replace(run, verdict=verdict, claims=verdicts) if is_claimed else replace(run, verdict=UNSURE, claims={})
    families = random.sample(FAMILIES, random.randint(0, 2))
    fields = {"seed": seed, "call": call, "nemeses": tuple(families), "applied": tuple(families), "schedule": "swarm"}
    faults = list(map(fault, families or [""]))
    if call == 0 and "held" in claims and random.random() < 0.1:
        return run_with(faults, claims, verdict=FAIL, **fields)
    run = run_with(faults, claims, is_measuring=random.random() < 0.5, **fields)
    if verdict is UNSURE:
        run = replace(run, doubt="too few requests", is_outage=random.random() < 0.3)
    exits = (Exits(f"node{seed}", "TypeError", 1),) if random.random() < 0.15 else ()
    return replace(run, verdict=verdict, claims=verdicts, exits=exits)


def generated_record(random: Random) -> Record:
    has_table = random.random() < 0.6
    essentials = [Essential("fault", f"one {family}", family) for family in random.sample(FAMILIES, 2)]
    call = Call(
        0,
        ("raft",),
        1,
        claims=tuple(("raft", "register", claim) for claim in CLAIMS[: random.randint(1, 2)]),
        faults=tuple(NamedFault("raft", family, "") for family in random.sample(FAMILIES, random.randint(0, 1))),
        tours=CALL.tours if has_table else {},
        needs_fault=True,
        is_test=True,
        essentials=tuple(essentials[: random.randint(0, 2)]),
    )
    calls = [replace(call, changes={"raft": "it has changed"}) if random.random() < 0.2 else call for _ in range(3)]
    numbers = sorted(random.randrange(len(calls)) for _ in range(random.randint(1, 12)))
    runs = [generated_run(random, seed, number, has_table) for seed, number in enumerate(numbers)]
    return Record(tuple(calls), tuple(runs), scopes={"raft": scope(map(fault, FAMILIES), claims=CLAIMS)})


def rows_of(screen: str) -> dict[str, str]:
    """Returns the text of each label. The table follows the rows after an empty line."""
    rows: dict[str, str] = {}
    label = ""
    for line in screen.split("\n\n")[1].splitlines():
        label = line[:10].strip() or label
        rows[label] = f"{rows.get(label, '')} {line[11:]}"
    return rows


def faults_in(text: str) -> set[str]:
    return {family for family in FAMILIES if family_in_words(family) in text or f"one {family}" in text}


def claims_in(text: str) -> set[str]:
    return {claim for claim in CLAIMS if re.search(rf"\b{claim}\b", text)}


@pytest.mark.system
def test_the_summary_the_table_and_the_page_agree(tmp_path: Path) -> None:
    for seed in range(examples(60, 1000)):
        check_outputs(seed, tmp_path)


def check_outputs(seed: int, tmp_path: Path) -> None:
    record = generated_record(Random(seed))
    found = document("raft", record, len(record.calls) - 1, 1.0)
    screen = campaign_screen(as_test(found))
    page = write_campaign(tmp_path / "page.html", found, tmp_path).read_text()
    rows = dict.fromkeys(("passed", "tried", "untried", "missing", "because", "open"), "") | rows_of(screen)
    held, tried, missing = claims_in(rows["passed"]), faults_in(rows["tried"]), faults_in(rows["missing"])
    runs, gaps = record_of_build(record).runs, found["experiments"]["raft"]["gaps"]

    assert tried <= {family for run in runs if run.claims for family in run.applied}
    failed = faults_in(rows["open"])
    assert failed == {family for run in runs if run.failures for family in run.applied}
    assert ("still open" in screen) == ("still open" in page) == any(run.failures for run in runs)
    assert failed.isdisjoint(tried | faults_in(rows["untried"]))
    assert tried | failed >= {family for run in runs if run.verdict is PASS for family in run.applied}
    assert held <= {claim for run in runs if run.applied for claim in run.claims if run.claims[claim] is PASS}
    assert held.isdisjoint(failure.claim for run in runs for failure in run.failures)

    assert faults_in(rows["untried"]).isdisjoint(tried | missing)
    assert held.isdisjoint(claims_in(rows["untried"]) | claims_in(rows["because"]))
    assert not any(f"some {family_in_words(family)}" not in rows["tried"] for family in tried & missing)
    assert not (screen.startswith("✓ pass") and (missing or rows["because"]))
    assert not (screen.startswith("✓ pass") and any(run.is_outage for run in runs))
    assert set(re.findall(r"(node\d+) exited", page)) == {exits.node for run in runs for exits in run.exits}
    assert ("exits" in rows) == any(run.exits for run in runs)

    in_table = {family for row in found["situations"] for family in row["faults"]}
    assert faults_in(rows["untried"]).isdisjoint(in_table)
    assert in_table <= {family for run in runs for family in run.applied}
    assert all(claim["runs"] <= sum(claim["claim"] in run.claims for run in runs) for claim in found["claims"])

    summary = [row.text.strip() for row in parse(page).one("section", id="summary").all("div", class_="row")]
    for label in ("passed", "tried", "untried", "missing"):
        assert " ".join(rows[label].split()) in " ".join(summary), label
    assert tried | failed == set(FAMILIES).difference(*(gap["faults"] for gap in gaps if gap["kind"] == "fault"))
    passed = {family for run in runs if run.verdict is PASS for family in run.applied}
    assert passed.isdisjoint(fault["family"] for fault in found["uninjected"])
    judged = {one["claim"] for one in found["experiments"]["raft"]["each"] if one["family"] and one["passed"]}
    assert judged.isdisjoint(claims_in(rows["untried"]))
    assert not (tried and found["undisturbed"])
