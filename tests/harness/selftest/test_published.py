"""Published bugs: the catalog, packages from a registry, and the search for the seed that shows a bug."""

import re
from pathlib import Path

import pytest
import yaml

from splitbrain.harness.basics.errors import PlanError, UnknownName
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.runner import runner_for
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.selftest import published
from splitbrain.harness.selftest.published import PublishedBug, Reproduction, reproduce
from tests.harness.selftest.test_scorecard import run_with

BUG = """
system: A store
title: Reads are stale
found_by: its users, 2020
links: []
story: It answers from a copy.
plan: {target: async-replica, workload: register, nemeses: [{name: partition, interval: 1s}], nodes: 3, time: 4s, settle: 1s, expect: [linearizable]}
shows_as: [linearizable]
broken: {version: 1.0.0}
repaired: {version: 1.0.1, plan: {target: raft}}
seeds: 2
seconds: 1
"""  # noqa: E501


def written(folder: Path, text: str = BUG) -> Path:
    file = folder / "stale.yaml"
    file.write_text(text)
    return file


def reproduced(bug: PublishedBug, folder: Path, watch=lambda *_: None, **seeds: int) -> Reproduction:
    with runner_for([], folder / "runs", jobs=1) as runner:
        return reproduce(bug, runner, watch, **seeds)


@pytest.mark.system
def test_the_search_ends_at_the_seed_that_shows_the_bug_and_the_repaired_version_holds(tmp_path: Path) -> None:
    bug = published.load_bug(str(written(tmp_path)))
    runs = []
    result = reproduced(bug, tmp_path, lambda _, run: runs.append(run), seeds_max=20, clean_seeds=2)
    assert result.found is not None and result.found == result.broken[-1]
    assert result.verdict is Verdict.PASS, result.to_json()
    assert len(runs) == len(result.broken) + 2
    assert (Path(result.found.folder) / "report.html").exists()


@pytest.mark.long
def test_a_bug_that_does_not_show_or_that_the_repaired_version_has_as_well_is_a_failure(tmp_path: Path) -> None:
    sound = published.load_bug(str(written(tmp_path, BUG.replace("async-replica", "raft"))))
    result = reproduced(sound, tmp_path, seeds_max=1, clean_seeds=0)
    assert result.found is None and result.verdict is Verdict.FAIL
    unrepaired = published.load_bug(str(written(tmp_path, BUG.replace("target: raft", "target: async-replica"))))
    result = reproduced(unrepaired, tmp_path, seeds_max=20, clean_seeds=1)
    assert result.verdict is Verdict.FAIL


def test_a_repaired_version_that_fails_in_another_way_has_not_held(tmp_path: Path) -> None:
    bug = published.load_bug(str(written(tmp_path)))
    shown, passed = run_with(Verdict.FAIL, bug.shows_as[0]), run_with(Verdict.PASS)
    failed = run_with(Verdict.FAIL, "converges")
    assert Reproduction(bug, (shown,), (passed,), 1.0).verdict is Verdict.PASS
    assert Reproduction(bug, (shown,), (passed, failed), 1.0).verdict is Verdict.FAIL


def test_mistakes_are_reported_with_their_line(tmp_path: Path) -> None:
    with pytest.raises(PlanError, match=r"stale.yaml:3: .*found_bye"):
        published.load_bug(str(written(tmp_path, BUG.replace("found_by", "found_bye").replace("\n", "", 1))))
    with pytest.raises(PlanError, match="name the package in exactly one registry"):
        published.load_bug(
            str(written(tmp_path, BUG.replace("version: 1.0.0", "version: 1.0.0, package: {version: 1.0.0}")))
        )
    with pytest.raises(UnknownName, match="did you mean nats-power-loss"):
        published.load_bug("nats-power-los")


@pytest.mark.parametrize("name", published.bug_names())
def test_every_bug_of_the_catalog_is_complete(name: str) -> None:
    bug: PublishedBug = published.load_bug(name)
    assert bug.links or bug.found_by == published.OWN
    assert bug.repaired.version != bug.broken.version or bug.repaired.plan


def test_the_page_separates_fixed_defects_from_avoidable_behaviour_and_own_findings() -> None:
    bugs = [published.load_bug(name) for name in ("etcd-locks", "pysyncobj-lost-success", "pysyncobj-restart")]
    fixed, avoidable, own = published.bugs_page(bugs).split("\n## ")[1:4]
    assert fixed.startswith("Defects that a later version fixed (1)") and "[pysyncobj-restart]" in fixed
    assert avoidable.startswith("Behaviour that a setting") and "[etcd-locks]" in avoidable
    assert own.startswith("Findings of splitbrain that can be reproduced by name (1)")
    assert "[pysyncobj-lost-success]" in own


def test_every_finding_is_linked_and_has_a_valid_plan() -> None:
    folder, summary = published.FINDINGS.parent, published.FINDINGS.read_text()
    reports = {file.name: file.read_text() for file in folder.glob("*.md") if file != published.FINDINGS}
    assert set(reports) == set(re.findall(r"\]\(([\w-]+\.md)\)", summary))
    embedded = [plan for text in reports.values() for plan in re.findall("```yaml\n(.*?)```", text, re.DOTALL)]
    for text in (*embedded, *(file.read_text() for file in folder.glob("*.yaml"))):
        assert Plan.build(yaml.safe_load(text)).nemeses


def test_a_bug_may_record_its_control_runs(tmp_path: Path) -> None:
    controlled = published.load_bug(str(written(tmp_path, BUG + "control: {passed: 18, unanswered: 12}\n")))
    assert controlled.control and (controlled.control.passed, controlled.control.unanswered) == (18, 12)
    assert "| its users, 2020 |\n" in published.bugs_page([controlled])
