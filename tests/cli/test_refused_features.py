"""When a simulated program fails after a refused system call, the output names that call."""

from __future__ import annotations

import sys

import pytest

from splitbrain.harness.clusters.supervised import refusals
from tests.cli.conftest import Splitbrain

SERVER = """
import ctypes, socket, sys, time
if sys.argv[1] == "later":
    server = socket.create_server(("", 8080))
    time.sleep(0.5)
sys.exit(ctypes.CDLL(None).msgget(0, 0o600) < 0)
"""


@pytest.mark.parametrize("when", ["at-once", "later"])
def test_a_failure_names_the_refused_call(splitbrain: Splitbrain, when: str) -> None:
    (splitbrain.folder / "server.py").write_text(SERVER)
    (splitbrain.folder / "kv.yaml").write_text(f"command: {sys.executable} -IS server.py {when}\n")
    done = splitbrain("run", "kv.yaml", "--nodes", "1", "--time", "1s", "--rate", "2", "--settle", "0s")
    output = " ".join((done.stdout + done.stderr).split())
    assert done.returncode != 0
    assert output.count("the simulator does not support msgget (used by n1.kv)") == 1, output


def test_programs_with_the_same_refusals_are_named_together() -> None:
    refused = {"n1.db": ["mq_open", "msgget"], "n10.db": ["mq_open", "msgget"], "n1.agent": ["bpf"]}
    assert refusals.explain(refused).endswith("bpf (used by n1.agent); mq_open, msgget (used by n1.db, n10.db)")
    assert refusals.explain(refused, "n10").endswith("does not support mq_open, msgget (used by n10.db)")
    assert refusals.explain(refused, "n2") == ""
