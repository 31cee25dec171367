"""Overload in the containers of a compose file."""

import re
from pathlib import Path
from typing import Any

import pytest
import yaml

from splitbrain import Verdict
from splitbrain.harness.history.events import markers
from splitbrain.harness.impact.overload import UNHEALTHY_RESTART
from tests.harness.impact.overload.loaded import EXAMPLES, fault, run
from tests.product.docs.guide_example import PYTHON, standard_library
from tests.support import images
from tests.support.supervised import needs_namespaces
from tests.support.tiers import needs

pytestmark = [needs_namespaces, needs("redis-server", "redis-cli", PYTHON)]

GUIDE = Path(__file__).parents[4] / "docs" / "faults.md"


@pytest.fixture(autouse=True)
def _own_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.chdir(tmp_path)


def write_compose_file(folder: Path, policy: str, **settings: Any) -> None:
    """Describes the services of `retry-storm.yaml` as containers."""
    image = images.oci_archive(
        folder / "image.tar",
        images.programs("redis-server", "redis-cli", PYTHON),
        standard_library(EXAMPLES, "serving", "random", "concurrent.futures.thread"),
        images.layer(images.entry(file.name, file.read_bytes()) for file in EXAMPLES.glob("*.py")),
        Env=["PYTHONHOME=/usr", f"POLICY={policy}"],
    )
    health = {"test": ["CMD", "redis-cli", "ping"], "interval": "2s", "timeout": "1s", "retries": 2}
    services = {
        "db": {"image": image, "command": "redis-server --protected-mode no --hz 1", "healthcheck": health},
        "web": {"image": image, "command": "python3 retrying.py db", "ports": ["8080"], "depends_on": ["db"]},
    }
    client = yaml.safe_load((EXAMPLES / "retry-storm.yaml").read_text())["client"]
    settings |= {"clients": ["web"], "port": 8080, "client": client}
    (folder / "compose.yaml").write_text(yaml.safe_dump({"services": services, "x-splitbrain": settings}))


@pytest.mark.long
@pytest.mark.parametrize(
    ("policy", "verdict", "words"),
    [("backoff", Verdict.FAIL, "after web had given up"), ("budget", Verdict.PASS, "(capacity: db 50)")],
    ids=["backoff", "budget"],
)
def test_the_first_plan_of_the_guide(policy: str, verdict: Verdict, words: str, tmp_path: Path) -> None:
    write_compose_file(tmp_path, policy)
    plan, *_ = re.findall(r"```yaml\n(.*?)```", GUIDE.read_text().partition("\n## Overload\n")[2], re.DOTALL)
    outcome = run(tmp_path, **yaml.safe_load(plan))
    assert outcome.verdict is verdict, outcome.claims
    assert words in outcome.claims[0].why


@pytest.mark.long
def test_a_failing_health_check_restarts_the_database_and_ends_the_storm(tmp_path: Path) -> None:
    write_compose_file(tmp_path, "eager", capacity={"db": 20}, restart_unhealthy=["db"])
    outcome = run(
        tmp_path,
        target="compose.yaml",
        workload={"name": "read-write", "rate": 13},
        script=fault("pause", targets=["db"]),
        time="26s",
        expect=[{"recovers": {"within": "10s", "share": 0.9}}, "no-crash"],
    )
    assert outcome.verdict is Verdict.PASS, outcome.claims
    assert outcome.history
    [restart] = markers(outcome.history, UNHEALTHY_RESTART)
    assert (restart.node, restart.value) == ("db", {"failed_checks": 2})
