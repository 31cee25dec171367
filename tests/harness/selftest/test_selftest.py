"""The selftest: hunts that find or do not, trials that blame or do not, and what there is to do."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from splitbrain.harness.basics import plugins
from splitbrain.harness.basics.errors import UnknownName, UsageError
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.judged_run import execute
from splitbrain.harness.batch.runner import Steps, step_through
from splitbrain.harness.contracts.target import Bug
from splitbrain.harness.selftest import selftest
from tests.support import selftest_stores


@pytest.fixture(autouse=True)
def stores(tmp_path: Path) -> Iterator[None]:
    with pytest.MonkeyPatch.context() as patch:
        patch.syspath_prepend(selftest_stores.install(tmp_path / "site"))
        plugins._installed.cache_clear()
        yield
    plugins._installed.cache_clear()


def done[Finding](steps: Steps[Finding]) -> Finding:
    return step_through(steps, execute)


def bug(name: str) -> Bug:
    return next(bug for bug in selftest_stores.honest().bugs if bug.name == name)


@pytest.mark.system
def test_a_hunt_tells_the_seed_the_trial_and_the_anomaly() -> None:
    hunted = done(selftest.hunt("honest", bug("loses-writes"), 1000, 3))
    found = hunted.found
    assert found is not None
    assert (found["seeds"], found["seed"], found["workload"], found["nemeses"]) == (1, 1000, "register", ())
    assert (found["claim"], found["anomaly"]) == ("honest-promise", "stale-read")
    assert found["message"]
    assert hunted.virtual_s == 2


@pytest.mark.system
def test_a_failure_of_another_kind_is_no_find() -> None:
    other = Bug("loses-writes", "forgets writes", ("divergent",))
    hunted = done(selftest.hunt("honest", other, 0, 2))
    assert hunted.found is None
    assert hunted.virtual_s == 4, "both seeds were tried"


@pytest.mark.system
def test_a_bug_that_does_not_show_is_not_found() -> None:
    hunted = done(selftest.hunt("honest", bug("does-nothing"), 0, 2))
    assert (hunted.found, hunted.seeds, hunted.problem) == (None, 2, "")


@pytest.mark.parametrize(
    ("store", "verdict", "why"),
    [
        ("honest", Verdict.PASS, ""),
        ("boastful", Verdict.FAIL, "boastful-promise: "),
        ("unsure", Verdict.INCONCLUSIVE, "which does not prove its absence"),
        ("crashing", Verdict.ERROR, "no such disk"),
    ],
)
def test_a_trial_of_an_unspoiled_store_tells_its_verdict_and_why(store: str, verdict: Verdict, why: str) -> None:
    run = done(selftest.run_trial(store, selftest.subjects([store])[store].trials[0], 3, selftest.OBJECTS))
    assert (run.seed, run.result.verdict) == (3, verdict)
    assert why in selftest.why_of(run)
    assert bool(selftest.why_of(run)) == (verdict is not Verdict.PASS)


def test_hunts_come_first_and_repeated_hunts_have_seeds_of_their_own() -> None:
    todo = selftest.tasks(["unsure", "honest"], seeds_max=5, clean_seeds=2, repeats=2)
    assert [task.name for task in todo] == [
        "honest: search for loses-writes from seed 0",
        "honest: search for loses-writes from seed 1000",
        "honest: search for does-nothing from seed 0",
        "honest: search for does-nothing from seed 1000",
        "unsure: trial 1 with seed 0",
        "unsure: trial 1 with seed 1",
        "honest: trial 1 with seed 0",
        "honest: trial 1 with seed 1",
    ]


def test_a_bug_or_a_store_that_nobody_has_is_refused() -> None:
    with pytest.raises(UnknownName, match="no bug is called 'lose-writes': did you mean loses-writes"):
        list(selftest.tasks(["honest"], seeds_max=1, clean_seeds=0, repeats=1, only_bugs=["lose-writes"]))
    with pytest.raises(UsageError, match="etcd has no self-test trials"):
        list(selftest.tasks(["etcd"], seeds_max=1, clean_seeds=0, repeats=1))


def test_every_installed_store_with_trials_is_a_subject() -> None:
    found = selftest.subjects()
    assert {"raft", "cache", "honest"} <= set(found)
    assert not {"etcd", "redis"} & set(found)
    assert all(bug.shows_as and bug.story for target in found.values() for bug in target.bugs)


def test_bugs_that_need_repeated_messages_are_left_out_where_nodes_speak_tcp() -> None:
    skipped = ["raft applies-repeats", "raft snapshots-without-memory"]
    assert selftest.unreachable(["raft"], selftest.PROGRAMS) == skipped
    assert selftest.unreachable(["raft"], selftest.OBJECTS) == []
    todo = {
        nodes is selftest.PROGRAMS: selftest.planted_bugs(["raft"], (), nodes)
        for nodes in (selftest.OBJECTS, selftest.PROGRAMS)
    }
    assert len(todo[False]) - len(todo[True]) == len(skipped)
