"""The pytest plugin as its users meet it: a pytest of its own, in a folder of its own."""

import re
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

OWN = ("harness", "checkers", "workloads", "nemeses", "targets", "reports")
"""Packages that a project may have of its own."""

CLAIMS = """
defaults: {time: 3s, settle: 1s, nodes: 3, seeds: 2, nemeses: [{name: partition, interval: 1s}]}
claims:
  - {id: holds, target: multi-leader, expect: {converges: {within: 5s}}}
  - {id: broken, target: multi-leader, expect: linearizable}
"""

Pytest = Callable[..., "subprocess.CompletedProcess[str]"]


@pytest.fixture
def run_pytest(tmp_path: Path) -> Pytest:
    def run(*words: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            [sys.executable, "-m", "pytest", "-p", "no:cacheprovider", "-p", "no:asyncio", *words],
            cwd=tmp_path,
            capture_output=True,
            text=True,
            timeout=240,
            check=False,
        )

    return run


@pytest.mark.system
@pytest.mark.parametrize("words", [(), ("-n", "2")], ids=["alone", "xdist"])
def test_every_claim_is_a_test_at_its_line_that_tells_its_counterexample(
    tmp_path: Path, run_pytest: Pytest, words: tuple[str, ...]
) -> None:
    (tmp_path / "store.claims.yaml").write_text(CLAIMS)
    done = run_pytest("--junit-xml", "junit.xml", *words)
    assert done.returncode == 1, done.stdout + done.stderr
    assert "1 failed, 1 passed" in done.stdout
    assert re.search(r"store\.claims\.yaml:5: broken: fail", done.stdout)
    assert re.search(r"\d s  process \d+ on n\d: write \d+ \d+ -> ok", done.stdout)
    assert "replay: splitbrain run multi-leader" in done.stdout
    assert "harness/gate" not in done.stdout  # no traceback
    assert list((tmp_path / "runs").glob("multi-leader/*/report.html"))
    junit = (tmp_path / "junit.xml").read_text()
    assert 'name="fingerprint"' in junit
    assert 'name="clean" value="2"' in junit


COUNTING = """
import pytest

from splitbrain.harness.batch import pool
from splitbrain.harness.gate import scheduler


def pytest_collection_modifyitems(items):
    next(item for item in items if item.name == "skipped").add_marker(pytest.mark.skip)


def pytest_configure():
    run_cases, start_python = scheduler.run_cases, pool._start_python
    scheduler.run_cases = lambda cases, *more: print("gate:", *(c.name for c in cases)) or run_cases(cases, *more)
    pool._start_python = lambda *arguments: print("worker") or start_python(*arguments)
    pool.local_processors = lambda: 1
"""


@pytest.mark.system
def test_the_selected_claims_share_their_runs_and_workers(tmp_path: Path, run_pytest: Pytest) -> None:
    (tmp_path / "conftest.py").write_text(COUNTING)
    (tmp_path / "store.claims.yaml").write_text("""
        defaults: {workload: register, nodes: 3, time: 2s, seeds: 1}
        claims:
          - {id: first, target: raft, expect: linearizable}
          - {id: longer, target: raft, expect: linearizable, time: 3s}
          - {id: second, target: raft, expect: sequential}
          - {id: skipped, target: raft, expect: no-crash}
          - {id: other, target: raft, expect: availability}
    """)
    done = run_pytest("-s", "-k", "not other")
    assert "3 passed, 1 skipped, 1 deselected" in done.stdout, done.stdout + done.stderr
    assert re.findall(r"gate: (.*)", done.stdout) == ["first second", "longer"]
    assert done.stdout.count("worker") == 1


@pytest.mark.long
def test_one_claim_can_be_chosen_and_a_mistake_is_an_error_of_the_collection(
    tmp_path: Path, run_pytest: Pytest
) -> None:
    (tmp_path / "store.claims.yaml").write_text(CLAIMS)
    assert run_pytest("store.claims.yaml::holds").returncode == 0
    (tmp_path / "bad.claims.yaml").write_text("claims:\n  - {id: a, target: rafft, expect: linearizable}\n")
    done = run_pytest("--collect-only")
    assert done.returncode == 2
    assert "bad.claims.yaml:2: a: no target is called 'rafft': did you mean raft?" in done.stdout


@pytest.mark.system
def test_each_default_claim_is_a_test(tmp_path: Path, run_pytest: Pytest) -> None:
    entry = "{target: raft, workload: lock, nemeses: [kill], expect: default-claims}"
    (tmp_path / "store.claims.yaml").write_text(f"claims: [{entry}]")
    done = run_pytest("--collect-only")
    assert "default-claims/lock/raft-lock-linearizable" in done.stdout and "default-claims/lock/no-crash" in done.stdout


@pytest.mark.system
def test_a_claim_does_not_pass_beside_a_damaged_failure(tmp_path: Path, run_pytest: Pytest) -> None:
    (tmp_path / "store.claims.yaml").write_text("claims: [{target: raft, time: 1s, seeds: 1, expect: linearizable}]")
    failures = tmp_path / "runs/gates/failures"
    failures.mkdir(parents=True)
    (failures / "cut.json").write_text("{")
    done = run_pytest()
    assert done.returncode == 1
    assert "an earlier failure was not tried: runs/gates/failures/cut.json:1: invalid JSON" in done.stdout


@pytest.mark.long
def test_a_claim_without_an_answer_is_no_success(tmp_path: Path, run_pytest: Pytest) -> None:
    (tmp_path / "store.claims.yaml").write_text(CLAIMS)
    done = run_pytest("store.claims.yaml::holds", "--splitbrain-budget", "0s")
    assert done.returncode == 1
    assert "holds: inconclusive" in done.stdout


@pytest.mark.system
def test_a_test_without_seeds_is_no_success_either(tmp_path: Path, run_pytest: Pytest) -> None:
    mark = "import pytest\n\n@pytest.mark.splitbrain(target='raft', seeds=0)\n"
    (tmp_path / "test_store.py").write_text(mark + "def test_it(run_test):\n    run_test()\n")
    done = run_pytest()
    assert done.returncode == 2, done.stdout
    assert "splitbrain(seeds=0): a test needs at least one seed" in done.stdout


UNREPEATED = """
import unittest
import pytest

pytestmark = pytest.mark.splitbrain(target="raft", seed=3, seeds=2)


class Case(unittest.TestCase):
    @pytest.fixture(autouse=True)
    def _fixtures(self, run_test, seed):
        self.seed = seed

    def test_case(self):
        pass

    @pytest.mark.splitbrain(target="raft", seed=3, seeds=1)
    def test_one_seed(self):
        assert self.seed in (3, 7)


class Unrelated(unittest.TestCase):
    def test_unrelated(self):
        pass


class TestPlain:
    def test_plain(self, run_test):
        pass


def test_late(request):
    request.getfixturevalue("run_test")
"""


@pytest.mark.system
def test_seeds_that_pytest_does_not_repeat_are_an_error(tmp_path: Path, run_pytest: Pytest) -> None:
    (tmp_path / "test_store.py").write_text(UNREPEATED)
    output = run_pytest("-v").stdout
    assert dict(re.findall(r"::(test_\S+) ([A-Z]+)", output)) == {
        "test_case": "ERROR",
        "test_one_seed": "PASSED",
        "test_unrelated": "PASSED",
        "test_plain[3]": "PASSED",
        "test_plain[4]": "PASSED",
        "test_late": "FAILED",
    }
    assert "splitbrain(seeds=2): a unittest.TestCase cannot have `seeds`" in output
    assert "splitbrain(seeds=2): pytest did not repeat this test" in output
    assert "5 passed" in run_pytest("--splitbrain-seed", "7").stdout


@pytest.mark.long
def test_a_baseline_accepts_what_is_known(tmp_path: Path, run_pytest: Pytest) -> None:
    (tmp_path / "store.claims.yaml").write_text(CLAIMS.replace("seeds: 2", "seeds: 1"))
    known = "\n".join(
        f"  - {{claim: broken, anomaly: {anomaly}, reason: last write wins}}"
        for anomaly in ("stale-read", "lost-write", "non-linearizable", "read-inversion", "future-read", "forked-cas")
    )
    (tmp_path / "known.yaml").write_text(f"accepted:\n{known}\n")
    done = run_pytest("store.claims.yaml::broken", "--splitbrain-baseline", "known.yaml")
    assert done.returncode == 0, done.stdout


TESTS = """
import pytest

PLAN = {"target": "multi-leader", "nemeses": [{"name": "partition", "interval": "1s"}], "time": "3s", "settle": "1s"}


@pytest.mark.splitbrain(**PLAN, seeds=2)
def test_own_claims(run_test, seed):
    assert run_test().seed == seed


@pytest.mark.splitbrain(**PLAN)
def test_broken(run_test):
    run_test(expect=["linearizable"])


@pytest.mark.splitbrain(target="raft", nodes=3, nemeses=["partition"])
def test_story(cluster):
    async def story(nodes):
        connection = await nodes.connect("n1")
        await connection.call({"type": "write", "key": "x", "value": 7})
        evidence = await nodes.network.cut("mine", {"n1": ["n2", "n3"], "n2": ["n1"], "n3": ["n1"]})
        assert set(evidence) == {"n1", "n2", "n3"}
        await nodes.network.mend("mine")
        other = await nodes.connect("n2")
        return await other.call({"type": "read", "key": "x"})

    assert cluster(story)["value"] == 7


@pytest.mark.splitbrain(target="raft")
def test_story_that_fails(cluster):
    async def story(nodes):
        raise RuntimeError("the plot thickens")

    with pytest.raises(RuntimeError, match="thickens"):
        cluster(story)
"""


@pytest.mark.long
def test_fixtures_and_marker_make_tests_in_python(tmp_path: Path, run_pytest: Pytest) -> None:
    (tmp_path / "test_store.py").write_text(TESTS)
    done = run_pytest("--strict-markers", "-v", "-W", "error")
    assert "test_own_claims[0] PASSED" in done.stdout, done.stdout + done.stderr
    assert "test_own_claims[1] PASSED" in done.stdout
    assert "test_story PASSED" in done.stdout
    assert "test_story_that_fails PASSED" in done.stdout
    assert "test_broken FAILED" in done.stdout
    assert re.search(r"linearizable: fail: (.*\n)+? +proof: +\d+\.\d+ to .* process \d+ on n\d: ", done.stdout)
    assert "replay: splitbrain run multi-leader" in done.stdout


def test_a_pytest_that_needs_nothing_of_it_imports_nothing_of_it(tmp_path: Path, run_pytest: Pytest) -> None:
    (tmp_path / "test_other.py").write_text(
        "import sys\n\ndef test_it():\n    loaded = {name for name in sys.modules if name.startswith('splitbrain')}\n"
        "    hooks = {'', '.fixtures', '.scenario_hooks'}\n"
        "    plugin = {f'splitbrain.harness.pytest_plugin{module}' for module in hooks}\n"
        "    assert loaded == {'splitbrain', 'splitbrain.harness', *plugin}\n"
    )
    done = run_pytest()
    assert done.returncode == 0, done.stdout


@pytest.mark.long
@pytest.mark.parametrize("command", [("python", "-m", "pytest"), ("pytest",)], ids=["module", "plain"])
def test_a_project_may_have_packages_called_like_ours(tmp_path: Path, command: tuple[str, ...]) -> None:
    for name in OWN:
        (tmp_path / name).mkdir()
        (tmp_path / name / "__init__.py").write_text(f"name = {name!r}\n")
    imports = "".join(f"    import {name}\n    assert {name}.name == {name!r}\n" for name in OWN)
    (tmp_path / "test_own.py").write_text(f"def test_it():\n{imports}")
    (tmp_path / "store.claims.yaml").write_text(CLAIMS)
    done = subprocess.run(
        [Path(sys.executable).with_name(command[0]), *command[1:]],
        cwd=tmp_path,
        capture_output=True,
        text=True,
        timeout=240,
        check=False,
    )
    assert "1 failed, 2 passed" in done.stdout, done.stdout + done.stderr
    assert "broken: fail" in done.stdout
    words = [sys.executable, "-m", "splitbrain", "run", "raft", "--time", "2s", "--settle", "1s"]
    ran = subprocess.run(words, cwd=tmp_path, capture_output=True, text=True, timeout=240, check=False)
    assert ran.returncode == 0, ran.stdout + ran.stderr
