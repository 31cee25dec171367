"""Probes and measuring runs come from the cache, and show what they showed when they were simulated."""

import json
from pathlib import Path

import pytest

from splitbrain import UsageError, Verdict
from splitbrain.harness.basics import plugins
from splitbrain.harness.batch.judged_run import Job, Keep, execute
from splitbrain.harness.clusters.programs import supervisor
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.running import cache as running_cache
from splitbrain.harness.running.run import prepare
from tests.product.plugins import probing_protocol
from tests.support.supervised import needs_namespaces

pytestmark = [pytest.mark.system, needs_namespaces]

LISTENER = "use IO::Socket::INET; $s = IO::Socket::INET->new(LocalPort => 7000, Listen => 9); 1 while $s->accept"


def plan_of(project: Path, test: str = "sh -c 'cd /usr; readlink -f bin/sh; sleep 0.1'") -> Plan:
    fields = {"count": 1, "command": "sh -c 'date; exec sleep 600'", "port": None, "test": [{"command": test}]}
    (project / "db.yaml").write_text(json.dumps(fields))
    return Plan.build({"target": str(project / "db.yaml"), "time": 1, "settle": 0, "concurrency": 1, "seed": 1})


def recorded(run: RunFolder) -> list[object]:
    logs = {path.relative_to(run.path): path.read_bytes() for path in run.logs.rglob("*.log")}
    inputs = json.loads(run.inputs.read_text()) | {"run": ""}
    hashed = json.loads(run.simulation.read_text())["hash"]
    return [sorted(path.name for path in run.path.iterdir()), run.history.read_bytes(), logs, inputs, hashed]


def test_a_measuring_run_is_the_same_with_a_warm_a_cold_and_no_cache(project, simulated):
    job, runs = Job(plan_of(project), [], Keep.ALL, is_measuring=True), project / "runs"
    cold = execute(job, runs)
    with supervisor.take_folder():  # another worker has another directory, and another share of the budget
        warm = execute(job, runs, cpu_limit_s=100.0)
    assert len(simulated) == 1
    ordinary = execute(Job(job.plan, [], Keep.ALL), runs)
    assert len(simulated) == 2
    assert cold.judged == warm.judged == ordinary.judged
    cold, warm, ordinary = (RunFolder(Path(run.folder)) for run in (cold, warm, ordinary))
    assert recorded(cold) == recorded(warm) == recorded(ordinary)
    warm_s, cold_s = (sum(json.loads(run.simulation.read_text())["cpu_s"].values()) for run in (warm, cold))
    assert warm_s == 0 < cold_s


def test_a_failed_measuring_run_is_not_cached(project, cache):
    assert (
        execute(Job(plan_of(project, "false"), [], is_measuring=True), project / "runs").result.verdict is Verdict.FAIL
    )
    assert not list(cache.glob("*.simulation"))


def test_a_damaged_entry_is_replaced_and_an_unusable_cache_is_ignored(project, cache, simulated, monkeypatch):
    def simulations() -> int:
        assert execute(Job(plan, [], is_measuring=True), project / "runs").result.verdict is Verdict.PASS
        return len(simulated)

    plan = plan_of(project)
    assert simulations() == 1
    [entry] = cache.glob("*.simulation")
    entry.write_bytes(entry.read_bytes()[:-100])
    assert (simulations(), simulations()) == (2, 2)
    monkeypatch.setenv(running_cache.DIRECTORY_VARIABLE, str(entry / "below a file"))
    assert simulations() == 3


@pytest.fixture
def protocol(tmp_path, monkeypatch):
    """Installs a protocol with a probe, and yields its source file."""
    package = tmp_path / "site" / "probing-1.dist-info"
    package.mkdir(parents=True)
    (package / "METADATA").write_text("Metadata-Version: 2.1\nName: probing\nVersion: 1\n")
    (package / "entry_points.txt").write_text("[splitbrain.protocols]\nmy-db = cached_protocol:Probing\n")
    (source := package.parent / "cached_protocol.py").write_text(Path(probing_protocol.__file__).read_text())
    monkeypatch.syspath_prepend(package.parent)
    plugins._installed.cache_clear()
    yield source
    plugins._installed.cache_clear()


def test_a_probe_is_repeated_only_for_another_client_or_password(project, protocol, cache, simulated, monkeypatch):
    def accepted() -> str:
        return prepare(resolve(Plan.build({"target": str(target), "seed": 1})), project / "runs").plan.to_yaml()

    fields = {"count": 1, "command": "perl server.pl", "client": {"my-db": {"password": "${DB_PASSWORD}"}}}
    (project / "server.pl").write_text(LISTENER)
    (target := project / "db.yaml").write_text(json.dumps(fields))
    monkeypatch.setenv("DB_PASSWORD", probing_protocol.PASSWORD)
    assert (accepted() == accepted(), len(simulated)) == (True, 1)
    protocol.write_text(protocol.read_text().replace('{"nodes":', '{"edited_nodes":'))
    assert "edited_nodes" in accepted()
    monkeypatch.setenv("DB_PASSWORD", "a wrong one")
    with pytest.raises(UsageError, match="refuses the password"):
        accepted()
    assert len(list(cache.glob("*.simulation"))) == 1
