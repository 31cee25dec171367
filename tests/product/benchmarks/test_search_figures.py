"""The search benchmark's rows, its recognition of bugs, and the figures that it derives."""

import runpy
from dataclasses import replace
from pathlib import Path

import pytest

from benchmarks import search
from benchmarks.searching import campaigns, rows
from benchmarks.searching.case import Workplace
from benchmarks.searching.installation import Installation
from benchmarks.searching.intervals import wilson
from benchmarks.searching.rows import MEASURING, UNFINISHED, Row
from benchmarks.searching.summary import summary
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.search.recorded_run import Failure, Run

CASES = {case.name: case for case in search.CASES}


def campaign(bug: str, first_seed: int, cpu_s: float, hit: bool, version: str = "new") -> list[Row]:
    blank = Row(version, bug, f"{version}-{bug}-{first_seed}", first_seed, 150)
    failed = replace(blank, schedule="crashes", verdict="fail", hit=1, failures="set-full/lost")
    last = failed if hit else replace(blank, schedule=UNFINISHED)
    return [replace(blank, schedule=MEASURING, verdict="pass", cpu_s=5), replace(last, cpu_s=cpu_s - 5)]


def printed(stored: list[Row]) -> str:
    return " ".join(" ".join(summary(search.CASES, stored)).split())


def test_rows_are_read_as_they_were_appended(tmp_path: Path) -> None:
    first, second = campaign("nsq-1", 1, 20, True), campaign("nsq-3", 1, 150, False)
    rows.append(tmp_path / "rows.csv", first)
    rows.append(tmp_path / "rows.csv", second)
    assert rows.read(tmp_path / "rows.csv") == first + second


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("version,", "version;", r"rows.csv:1: read the columns 'version;bug"),
        (",crashes,", ",", "rows.csv:3: read 12 values, expected 13"),
        (",150,crashes", ",long,crashes", "rows.csv:3: read 'long' as budget_s, expected a number"),
    ],
)
def test_a_damaged_file_is_refused_with_its_line(tmp_path: Path, old: str, new: str, message: str) -> None:
    file = tmp_path / "rows.csv"
    rows.append(file, campaign("nsq-1", 1, 20, True))
    file.write_text(file.read_text().replace(old, new))
    with pytest.raises(SystemExit, match=message):
        rows.read(file)


def test_a_stored_campaign_is_not_run_again(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    case, missing_program = CASES["nsq-1"], Installation("new", ("/nonexistent",))
    key = campaigns.key_of(case, missing_program, 1)
    rows.append(tmp_path / "rows.csv", [replace(row, key=key) for row in campaign("nsq-1", 1, 20, True)])
    search.measure_campaign(case, missing_program, 1, Workplace(tmp_path, ""), tmp_path / "rows.csv")
    assert "found 2 runs 20 s" in " ".join(capsys.readouterr().out.split())


def test_missing_runs_only_the_campaigns_that_no_version_has(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    measured = []
    monkeypatch.setattr(search, "measure_campaign", lambda case, _, seed, *__: measured.append((case.name, seed)))
    rows.append(tmp_path / "rows.csv", campaign("nsq-1", 1, 20, True, "old"))
    options = search.parser().parse(["--missing", "--seed", "1", "--repeat", "2"])
    search.measure([CASES["nsq-1"], CASES["nsq-3"]], options, Workplace(tmp_path, ""), tmp_path / "rows.csv")
    assert measured == [("nsq-3", 1), ("nsq-1", 1001), ("nsq-3", 1001)]


def test_another_version_seed_budget_or_definition_is_measured_again() -> None:
    case, version = CASES["nsq-1"], Installation("new", ())
    keys = {
        campaigns.key_of(case, version, 1),
        campaigns.key_of(case, version, 2),
        campaigns.key_of(case, Installation("newer", ()), 1),
        campaigns.key_of(replace(case, budget_s=10), version, 1),
        campaigns.key_of(replace(case, definition="changed"), version, 1),
    }
    assert len(keys) == 5


def test_a_bug_counts_only_by_its_own_invariant(tmp_path: Path) -> None:
    log = tmp_path / "run" / "logs" / "tests" / "check.log"
    log.parent.mkdir(parents=True)
    log.write_text("FAILED stock adds up: 1, e.g. [('a', 1, 2)]\n")
    failures = (Failure("exit-codes", "exit-code", "check.py exited with 1", ""),)
    run = Run(1, "shop", "commands", (), (), 9, Verdict.FAIL, {}, {}, failures, "", "run", "", 1, 1.0, 1.0)
    shown = [case.name for case in search.CASES if case.system == "shop" and case.is_shown(tmp_path, run)]
    assert shown == ["lost_update", "correct-shop"]


def test_a_bug_is_found_if_most_campaigns_hit_it_within_the_budget() -> None:
    stored = [
        *campaign("nsq-1", 1, 20, True),
        *campaign("nsq-1", 2, 40, True),
        *campaign("nsq-1", 3, 150, False),
        *campaign("nsq-3", 1, 30, True),
        *campaign("nsq-3", 2, 151, True),
    ]
    text = printed(stored)
    assert "nsq-1 2 of 3 campaigns median 40 s crashes" in text
    assert "nsq-3 1 of 2 campaigns median over budget" in text
    assert "ledger: 1 of 2 bugs found, 2 not measured; 3 of 5 campaigns (23% to 88%)" in text
    assert "shop:" not in text


def test_a_control_lists_each_failed_run() -> None:
    blank = Row("new", "correct-shop", "key", 1, 3000, "crashes", verdict="pass")
    stored = [blank, replace(blank, seed=7, verdict="fail", hit=1, failures="healthy/down"), blank]
    assert "3 runs, 2 pass, 1 fail; 1 to examine (6% to 79%) seed 7: healthy/down in crashes" in printed(stored)


def test_versions_are_compared_in_pairs_and_a_miss_counts_as_its_budget() -> None:
    old = [*campaign("nsq-1", 1, 160, False, "old"), *campaign("nsq-3", 2, 10, True, "old")]
    new = [*campaign("nsq-1", 1, 30, True), *campaign("nsq-3", 1, 100, True)]
    assert "new / old, ledger: median ratio of CPU time 0.20 (0.20 to 0.20) over 1 bugs" in printed(old + new)


def test_the_interval_of_no_failure_in_fifty_runs_is_not_empty() -> None:
    assert wilson(0, 50) == pytest.approx((0, 0.0714), abs=1e-4)


def test_a_bundled_store_has_its_bug_but_no_trials(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    case = CASES["primary-backup/wall-clock-lease"]
    variables = case.install(Workplace(tmp_path, "")).variables
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    target = runpy.run_path(f"{variables['PYTHONPATH']}/without_trials.py")["target"]()
    assert target.service.node_class.endswith("WallClockLease") and not target.trials
    assert (case.group, CASES["cache/ages-by-wall-clock"].group) == ("locks", "stores")
