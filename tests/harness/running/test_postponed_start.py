"""A restart may fail while the node's disk is full, provided that the node starts later."""

from __future__ import annotations

import json
import sys
from pathlib import Path

import splitbrain
from splitbrain import Verdict
from tests.supervised import needs_supervisor

SERVER = """
import atexit, signal, socket, time
atexit.register(time.sleep, 0.5)  # the disk is repaired before the failed start ends
with open("journal", "ab", buffering=0) as file:
    file.write(bytes(8192))
listener = socket.create_server(("", 80))
signal.pause()
"""


@needs_supervisor
def test_a_start_that_a_full_disk_prevented_is_no_error(tmp_path: Path) -> None:
    roles = {"db": {"command": [sys.executable, "-SI", "-c", SERVER], "port": 80}}
    (tmp_path / "db.yaml").write_text(json.dumps({"roles": roles, "test": [{"command": "sleep 0.1", "node": "db"}]}))
    outcome = splitbrain.run(
        str(tmp_path / "db.yaml"),
        runs=tmp_path,
        workload="commands",
        nemeses=["kill", {"name": "disk", "kinds": ["full"]}],
        fault_times={"disk-1": {"at": 0.2, "lasts": 0.8}, "kill-1": {"at": 0.5, "lasts": 0.2}},
        concurrency=1,
        time=3,
        settle=0.5,
        seed=1,
    )
    assert "No space left" in next(outcome.folder.logs.glob("db*/db.log")).read_text()
    assert (outcome.verdict, outcome.problem) == (Verdict.PASS, None)
