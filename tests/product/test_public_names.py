"""The names that other people's code may rely on: documented, importable, typed, and here to stay."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

import splitbrain

ROOT = Path(__file__).parents[2]
PAGE = (ROOT / "docs" / "api.md").read_text(encoding="utf-8")

PROMISED = """
Anomaly Body Budget Bug Checker Claim Client Cluster ClusterError CommandService Connection Daemon Evidence
Effect FaultDescription ILLEGAL UNKNOWN FaultNotApplied OperatorCommand Service System Servers WireProtocol SimCluster
Failed Fault FaultImpact Generator History HistoryError Host Indeterminate Injection Membership Model Nemesis Node
NodeError NodeService Operation Outcome Replicated Result RpcError SplitbrainError Steps SyncClient Table Target
Toy Trial Type Unsupported UsageError Verdict Workload WrongAnswer check check_leniently generators operations run
""".split()  # noqa: SIM905  # one a line would be fifty lines
"""A new name is added here and in docs/api.md. Removing one needs an upgrade step."""


def test_the_promised_names_are_there_and_no_others() -> None:
    assert splitbrain.__all__ == sorted(PROMISED)
    assert all(getattr(splitbrain, name) is not None for name in PROMISED)
    assert set(PROMISED) <= set(dir(splitbrain))


def test_the_page_explains_each() -> None:
    rows = re.findall(r"^\| (`.+?`) \|", PAGE, re.MULTILINE)
    assert sorted(name for row in rows for name in re.findall(r"`(\w+)`", row)) == sorted(PROMISED)


def test_names_are_imported_when_they_are_used(tmp_path: Path) -> None:
    code = (
        "import sys, splitbrain\n"
        "loaded = [name for name in sys.modules if name.startswith('splitbrain.')]\n"
        "assert not loaded\n"
        "from splitbrain import Node\n"
        "assert 'pydantic' not in sys.modules\n"
        "for wrong in ('nothing', '_private'):\n"
        "    try: getattr(splitbrain, wrong)\n"
        "    except AttributeError as problem: print(problem)\n"
    )
    done = subprocess.run([sys.executable, "-c", code], cwd=tmp_path, capture_output=True, text=True, check=True)
    assert done.stdout.splitlines() == [
        "module 'splitbrain' has no attribute 'nothing'",
        "module 'splitbrain' has no attribute '_private'",
    ]


def test_a_module_can_be_the_first_name_that_a_program_imports() -> None:
    subprocess.run([sys.executable, "-c", "from splitbrain import generators"], check=True)


HASHING_STORE = """\
from splitbrain import Node, NodeService, Toy


class Store(Node):
    async def on_read(self, source, body):
        return {"type": "read_ok", "value": hash("text") % 1_000_000}

    async def on_write(self, source, body):
        return {"type": "write_ok"}


def target():
    return Toy("hashing", NodeService(f"{__name__}:Store"), claims=(), workloads=("read-write",))
"""
RUN_HASHING_STORE = """\
import splitbrain
outcome = splitbrain.run("{module}:target", workload="read-write", time="1s", seed=1, expect=["linearizable"])
print(outcome.verdict, outcome.claims[0].why, len(outcome.history))
"""


@pytest.mark.system
def test_a_run_from_python_does_not_depend_on_the_hash_seed(tmp_path: Path) -> None:
    (tmp_path / "hashing.py").write_text(HASHING_STORE)
    command = [sys.executable, "-c", RUN_HASHING_STORE.format(module="hashing")]
    first, second = (
        subprocess.check_output(command, cwd=tmp_path, env=os.environ | {"PYTHONHASHSEED": seed}, text=True)
        for seed in ("0", "1")
    )
    assert first.startswith("fail")
    assert first == second


@pytest.mark.system
def test_a_store_that_only_the_calling_process_knows_still_runs(tmp_path: Path) -> None:
    command = [sys.executable, "-c", HASHING_STORE + RUN_HASHING_STORE.format(module="__main__")]
    printed = subprocess.check_output(command, cwd=tmp_path, env=os.environ | {"PYTHONHASHSEED": "1"}, text=True)
    assert printed.startswith("fail")


def test_a_run_from_python(tmp_path: Path) -> None:
    outcome = splitbrain.run("multi-leader", time="3s", settle="1s", seed=1, runs=tmp_path)
    assert outcome.verdict is splitbrain.Verdict.PASS
    assert (outcome.folder.path / "verdict.json").exists()
