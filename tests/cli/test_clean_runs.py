"""`splitbrain clean` removes old runs, and nothing else."""

from __future__ import annotations

import json
import os
import shutil
from collections.abc import Callable
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest
from cli.conftest import Splitbrain

from splitbrain.harness.batch._old_runs import select

NOW = datetime(2026, 3, 10, tzinfo=UTC)
DAY_S = 86_400


def stored(root: Path, name: str, files: tuple[str, ...] = ("plan.yaml", "verdict.json")) -> Path:
    (run := root / name).mkdir(parents=True)
    for file in files:
        (run / file).write_text("{}")
    return run


@pytest.mark.parametrize(
    ("limits", "removed"),
    [
        ({"keep": 1}, ["kv/20260301T000000-9", "kv/20260305T000000-1"]),
        ({"older_than_s": 7 * DAY_S}, ["kv/20260301T000000-9", "db/20260302T000000-1-2"]),
        ({"older_than_s": 7 * DAY_S, "keep": 1}, ["kv/20260301T000000-9"]),
    ],
    ids=["count", "age", "both"],
)
def test_runs_are_old_by_their_start(tmp_path: Path, limits: dict[str, Any], removed: list[str]) -> None:
    for name in ("kv/20260309T000000-1", "kv/20260305T000000-1", "db/20260302T000000-1-2", "kv/20260301T000000-9"):
        stored(tmp_path, name)
    assert select(tmp_path, NOW, **limits) == ([tmp_path / name for name in removed], {})


def test_a_run_without_a_verdict_is_spared_while_it_may_be_running(tmp_path: Path) -> None:
    run = stored(tmp_path, "kv/20260301T000000-1", ("plan.yaml", "origin.json"))
    for age_s, is_spared in ((60, True), (2 * DAY_S, False)):
        for path in (run, *run.iterdir()):
            os.utime(path, (NOW.timestamp() - age_s,) * 2)
        assert (run in select(tmp_path, NOW).spared) == is_spared


def test_only_runs_are_removed(splitbrain: Splitbrain) -> None:
    root = splitbrain.folder / "runs"
    elsewhere = stored(splitbrain.folder, "elsewhere/20260301T000000-1")
    others = [stored(root, "kv/mine"), stored(root, "kv/20260301T000000-2", ("plan.yaml",)), elsewhere]
    others += [stored(root, "kv/20260301T000000-2 copy"), stored(root, "kv/20269999T000000-1")]
    run = stored(root, "kv/20260301T000000-1")
    stored(run, "smallest/20260301T000001-1")
    for link in (run / "link", root / "kv/20260301T000000-3"):
        link.symlink_to(elsewhere)
    (root / "linked").symlink_to(elsewhere.parent)
    name = "runs/kv/20260301T000000-1"
    assert splitbrain("clean", "--keep", "0", "--dry-run").stdout == f"would remove {name}\n" and run.exists()
    assert splitbrain.json("clean", "--older-than", "1d") == {"removed": {"runs": [name]}, "spared": {}}
    assert not run.exists() and all((other / "plan.yaml").exists() for other in others)


def test_the_runs_of_gates_and_campaigns_are_spared(splitbrain: Splitbrain) -> None:
    root = splitbrain.folder / "runs"
    claim = "target: multi-leader, nodes: 3, time: 2s, settle: 1s, seeds: 1, expect: linearizable"
    for file in ("accepted.yaml", "failing.yaml"):
        (splitbrain.folder / file).write_text(
            f"claims: [{{id: a, nemeses: [{{name: partition, interval: 1s}}], {claim}}}]"
        )

    def reasons() -> set[str]:
        return set(splitbrain.json("clean", "--keep", "0")["spared"].values())

    accepting = ("gate", "accepted.yaml", "--baseline", "known.yaml", "--jobs", "1")
    assert (splitbrain(*accepting, "--update-baseline").returncode, splitbrain(*accepting).returncode) == (1, 0)
    shutil.rmtree(root / "gates/failures", ignore_errors=True)
    assert reasons() == {"named by the last gate of accepted"}
    assert splitbrain("gate", "failing.yaml", "--jobs", "1").returncode == 1
    for result in root.glob("gates/*.json"):
        result.unlink()
    assert reasons() == {"the gate remembers the failure of a"}
    shutil.rmtree(root / "gates")
    run = next(root.glob("multi-leader/*"))
    (root / "campaigns/night").mkdir(parents=True)
    (root / "campaigns/night/campaign.jsonl").write_text(json.dumps({"run": {"folder": f"multi-leader/{run.name}"}}))
    assert reasons() == {"needed by the campaign in runs/campaigns/night"}
    assert list(root.glob("multi-leader/*")) == [run]


@pytest.mark.parametrize(
    ("words", "message"),
    [
        ("--older-than soon", "not a duration"),
        ("--older-than 30", "needs a unit"),
        ("--dry-run", "--older-than or --keep"),
        ("--keep 0 --cache", "cannot be combined"),
        ("--keep 0", "cannot tell which runs are needed"),
    ],
)
def test_nothing_is_removed_on_a_guess(
    splitbrain: Splitbrain, refused: Callable[..., str], words: str, message: str
) -> None:
    run = stored(splitbrain.folder, "runs/kv/20260301T000000-1")
    stored(splitbrain.folder, "runs/gates/failures", ("damaged.json",))
    assert message in refused(splitbrain("clean", *words.split()), 2) and run.exists()
