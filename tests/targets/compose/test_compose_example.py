"""The example in examples/compose, with images that are assembled from this machine's Redis and Python."""

from __future__ import annotations

import json
import subprocess
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.running.planning.experiment import resolve
from splitbrain.harness.running.planning.plan import Plan
from splitbrain.harness.running.run import Outcome, attempt
from splitbrain.harness.running.run_directory import RunFolder
from tests import images
from tests.supervised import needs_supervisor
from tests.tiers import needs

EXAMPLE = Path(__file__).parents[3] / "examples" / "compose" / "compose.yaml"
PYTHON = "/usr/bin/python3"
FAULTS = [{"name": "kill", "interval": "1s"}, {"name": "partition", "interval": "1s"}]

pytestmark = [needs("redis-server", "redis-cli", PYTHON), needs_supervisor]


def standard_library() -> bytes:
    """Returns a layer with the modules that the example imports."""
    lines = [line for file in sorted(EXAMPLE.parent.glob("bank/*.py")) for line in file.read_text().splitlines()]
    script = "".join(f"{line}\n" for line in lines if line.startswith(("import ", "from "))) + (
        "import encodings.idna, json, sys\n"
        "files = (getattr(m, name, None) for m in sys.modules.values() for name in ('__file__', '__cached__'))\n"
        "print(json.dumps(list(filter(None, files))))"
    )
    files = map(Path, json.loads(subprocess.check_output([PYTHON, "-I", "-S", "-c", script])))
    return images.layer(
        images.entry(str(one), one.read_bytes(), mtime=int(one.stat().st_mtime)) for one in files if one.exists()
    )


def run(folder: Path, **fields: Any) -> Outcome:
    replacements = {
        "redis:7": images.oci_archive(folder / "redis.tar", images.programs("sh", "redis-server", "redis-cli")),
        "python:3.11-slim": images.oci_archive(
            folder / "python.tar", images.programs("sleep", PYTHON), standard_library(), Env=["PYTHONHOME=/usr"]
        ),
    }
    plan = Plan.build({"target": {"name": str(EXAMPLE), "images": replacements}, "settle": "1s", "seed": 1, **fields})
    return attempt(resolve(plan), RunFolder.create(folder, "bank", plan.seed))


def test_the_banks_own_assertion_catches_the_planted_bug(tmp_path: Path) -> None:
    outcome = run(tmp_path, nemeses=FAULTS, time="8s")
    assert outcome.verdict is Verdict.FAIL, outcome.problem
    [failed] = [claim for claim in outcome.to_json()["claims"] if claim["verdict"] == "fail"]
    assert "no money is lost" in json.dumps(failed)


@pytest.mark.slow
def test_it_passes_without_faults(tmp_path: Path) -> None:
    assert run(tmp_path, time="3s").verdict is Verdict.PASS


@pytest.mark.slow
def test_the_fix_passes_with_the_same_faults(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("FIXED", "1")
    assert run(tmp_path, nemeses=FAULTS, time="8s").verdict is Verdict.PASS
