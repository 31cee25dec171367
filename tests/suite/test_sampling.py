"""`make test-changed` prefers the changed subjects, rotates through the others, and keeps to its time."""

from __future__ import annotations

import random
import subprocess
import sys
from pathlib import Path

import pytest

from tools.suite import checkout, deadline
from tools.suite.durations import Durations, file_of
from tools.suite.journal import Journal
from tools.suite.relevance import Relevance
from tools.suite.sampling import ONE_RUN_ON_EACH_CLUSTER, Case, choose, wall_s

CLUSTERS = ("docker", "process", "ssh")
REQUIRED = [Case(name, 30, cluster) for name, cluster in zip(ONE_RUN_ON_EACH_CLUSTER, CLUSTERS, strict=True)]
CASES = REQUIRED + [Case(f"test_{number % 40}.py::test[{number}]", 20) for number in range(120)]


def sample(cases=CASES, *, related=(), changed=(), commit="0", seconds=600):
    ranks = {file_of(case.id): Relevance.UNRELATED for case in cases} | dict.fromkeys(related, Relevance.SAME_SUBJECT)
    return choose(cases, changed, ranks, commit=commit, seconds=seconds, cores=2)


def files(cases):
    return {file_of(case.id) for case in cases}


def test_a_small_change_gets_its_tests_and_a_tenth_of_the_tier():
    chosen = sample(related=["test_1.py", "test_2.py"])
    assert chosen.required == REQUIRED
    assert files(chosen.changed) == {"test_1.py", "test_2.py"}
    assert len(files(chosen.rotating)) == 4
    assert not chosen.omitted_changed


def test_a_large_change_leaves_time_to_the_rotation_and_names_what_did_not_fit():
    related = [f"test_{number}.py" for number in range(30)]
    chosen = sample(related=related)
    assert len(files(chosen.changed)) == 14
    assert len(files(chosen.rotating)) == 4
    assert files(chosen.omitted_changed) == set(related) - files(chosen.chosen)


def test_a_changed_cluster_gets_its_cases_in_every_file():
    on_clusters = [Case(f"test_far.py::test[{cluster}]", 1, cluster) for cluster in CLUSTERS]
    assert sample(CASES + on_clusters, changed=["harness/clusters/ssh/hosts.py"]).changed == on_clusters[2:]
    assert sample(CASES + on_clusters, changed=["harness/clusters/linux/links.py"]).changed == on_clusters


def test_the_commit_chooses_the_share_and_every_file_has_its_turn():
    assert sample(commit="1") == sample(commit="1")
    rotated = [case for commit in range(80) for case in sample(commit=str(commit)).chosen]
    assert files(rotated) == files(CASES)


def test_the_runs_on_real_clusters_need_no_time_to_be_left():
    assert sample(related=["test_1.py"], seconds=-5).chosen == REQUIRED


def test_a_cluster_runs_one_case_at_a_time_and_alone_cases_come_last():
    assert wall_s([Case("a", 10), Case("b", 10)], cores=2) == 10
    assert wall_s([Case("a", 10, "docker"), Case("b", 10, "docker")], cores=2) == 20
    assert wall_s([Case("a", 10, "docker"), Case("b", 10, "ssh"), Case("c", 5, is_alone=True)], cores=2) == 15


@pytest.mark.parametrize("seed", range(20))
def test_every_case_runs_or_is_reported_and_the_sample_fits(seed):
    draw = random.Random(seed)
    cases = REQUIRED + [
        Case(f"{draw.randrange(30)}.py::{number}", draw.uniform(0, 40), draw.choice([None, *CLUSTERS]), number < 5)
        for number in range(100)
    ]
    related = draw.sample(sorted(files(cases)), draw.randrange(20))
    seconds = draw.uniform(50, 1000)
    chosen = sample(cases, related=related, commit=str(seed), seconds=seconds)
    accounted = chosen.chosen + chosen.omitted_changed + chosen.omitted_unrelated
    assert sorted(case.id for case in accounted) == sorted(case.id for case in cases)
    assert wall_s(chosen.chosen, cores=2) <= seconds


def test_the_command_fails_with_a_changed_test_and_prints_what_it_left_out(repository):
    for name in ("edited", "huge", "far"):
        Path(f"tests/test_{name}.py").write_text("def test(): assert False")
    costs = {"tests/test_edited.py::test": 1, "tests/test_huge.py::test": 1e9, "tests/test_far.py::test": 1e9}
    Durations({"system": costs}).save(repository)
    checkout.git("add", "tests/test_far.py")
    checkout.git("commit", "--message=Add a test")
    command = [sys.executable, "-m", "tools.suite.sampled"]
    done = subprocess.run(command, capture_output=True, text=True)
    assert done.returncode == 1
    assert [line.split()[1] for line in done.stdout.splitlines() if line.startswith("FAILED")] == [
        "tests/test_edited.py::test"
    ]
    assert "unrelated to the change: 1 case, 1000000000 s\n   tests/: test_far.py (1)\n" in done.stdout
    assert "too long for the time limit: 1 case, 1000000000 s\n   tests/: test_huge.py (1)\n" in done.stdout


def test_only_the_required_cases_begin_after_the_deadline(repository):
    file, _, function = ONE_RUN_ON_EACH_CLUSTER[0].partition("::")
    Path(file).parent.mkdir()
    Path(file).write_text(f"def {function}(): pass\ndef test_late(): assert False")
    journal = Journal(repository / "results.log")
    arguments = ["-p", "tools.suite.deadline", "--deadline=0", *journal.arguments()]
    assert "1 passed, 1 skipped" in subprocess.check_output([sys.executable, "-m", "pytest", *arguments], text=True)
    assert journal.skipped(deadline.REASON) == {f"{file}::test_late"}
