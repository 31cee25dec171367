"""Faults on the connections of a scenario, of test commands and of a workload's clients."""

import json
import re
import shutil
import sys
from pathlib import Path
from typing import Any

import pytest

import splitbrain
from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.contracts.system import System, SystemNode
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.plans.variations import entry_of
from splitbrain.harness.running.admission import admit
from splitbrain.nemeses.endpoints import OnDependencies
from splitbrain.nemeses.exchange import Exchange
from splitbrain.nemeses.sweep import Sweep
from tests.harness.pytest_plugin.project import Project, verdict_of
from tests.support.supervised import needs_namespaces

_MANUAL = Path(__file__).parents[3] / "docs" / "faults.md"

_ON_ANY_CLUSTER = (
    "check_vanishing(system)",
    "check_isolation(system)",
    "check_slow_links(system)",
    "check_stall_and_reset(system)",
)


def toxics(cluster: str) -> str:
    """Returns the source of a list of the rows of the manual's table. A row that the cluster lacks is None."""
    pattern = r"\| `(\w+)` \| (?:`(.+?)`)?.* \| `(behaviours=.+)` \| (.+) \|"
    rows = [
        f"({name!r}, dict({attributes}), dict({options}))" if clusters in ("All", f"`{cluster}`") else "None"
        for name, attributes, options, clusters in re.findall(pattern, _MANUAL.read_text(encoding="utf-8"))
    ]
    return f"[{', '.join(rows)}]"


def serve_bytes(project: Project, python: str = sys.executable, **fields: Any) -> None:
    shutil.copytree(Path(__file__).with_name("files"), project.folder, dirs_exist_ok=True)
    roles = {"web": {"command": f"{python} -S {{folder}}/byte_server.py", "port": 7000}} | fields.pop("roles", {})
    project.write("kv.yaml", json.dumps({"roles": roles, **fields}))


def faults_of(project: Project, cluster: str, *checks: str) -> list[dict[str, Any]]:
    """Runs functions of `client_checks` and `toxic_checks` against a single server, in one scenario that must pass."""
    serve_bytes(project, "python3" if cluster == "docker" else sys.executable)
    body = "".join(f"    {check}\n" for check in checks)
    project.write_tests(
        f"from client_checks import *\nfrom toxic_checks import check_equivalents\n\ndef test_client(system):\n{body}"
    )
    session = project.pytest("--splitbrain-keep=all", f"--splitbrain-cluster={cluster}")
    assert session.outcomes == {"test_client": "passed"}, session.output
    faults = list(verdict_of(project.only_run())["faults"])
    for fault in faults:
        assert (f"passed without its fault {fault['id']}:" in session.output) == (fault["status"] != "applied")
    return faults


@pytest.mark.system
@pytest.mark.long(but=["sim"])
@pytest.mark.parametrize(
    "cluster",
    [
        pytest.param("sim", marks=needs_namespaces),
        pytest.param("docker", marks=pytest.mark.docker),
        pytest.param("process", marks=pytest.mark.process),
    ],
)
def test_each_fault_reaches_a_scenario_and_leaves_evidence(project: Project, cluster: str) -> None:
    table = f"check_equivalents(system, {toxics(cluster)}, is_simulated={cluster == 'sim'})"
    faults = faults_of(project, cluster, *_ON_ANY_CLUSTER, table, "check_restart_behind_a_cut(system)")
    assert {fault["status"] for fault in faults} == {"applied"}, faults


@pytest.mark.system
@needs_namespaces
def test_simulated_faults_are_exact_and_can_be_combined(project: Project) -> None:
    faults = faults_of(
        project,
        "sim",
        "check_exact_times(system)",
        "check_exact_sizes(system)",
        "check_combinations(system)",
        "check_exchanges(system)",
    )
    assert any("truncated_connections stayed at 0" in fault["why"] for fault in faults)


@pytest.mark.long
@needs_namespaces
def test_an_isolated_node_serves_the_test_unless_the_clients_are_included(project: Project) -> None:
    project.write_tests(
        """
        def test_isolation(system):
            db = Client(system["db"].host, 8080)
            with system.fault("partition", targets=["db"]):
                db.write("x", 1)
                with pytest.raises(OSError, match="504"):
                    web(system).read("x")
            with system.fault("partition", targets=["db"], clients=True):
                with pytest.raises(OSError, match="timed out"):
                    db.read("x")
                with pytest.raises(OSError, match="504"):
                    web(system).read("x")
            with system.fault("dependency", callers="clients", callees="db", behaviours="cut"):
                with pytest.raises(OSError, match="timed out"):
                    db.read("x")
                assert web(system).read("x") == 1
            with system.fault("exchange", callers="web", behaviours="lose-reply"), pytest.raises(OSError, match="504"):
                web(system).read("x")
            with system.fault("packet", targets=["db"], behaviours="delay", delay="10s", clients=True):
                with pytest.raises(OSError, match="timed out"):
                    db.read("x")
                with pytest.raises(OSError, match="504"):
                    web(system).read("x")
        """
    )
    session = project.pytest()
    assert session.outcomes == {"test_isolation": "passed"}, session.output


@pytest.mark.long
@needs_namespaces
def test_the_probes_of_the_harness_are_no_evidence_for_a_fault(project: Project) -> None:
    project.write("kv.yaml", f"command: {sys.executable} -m http.server 8080\nport: 8080\nready: /\n")
    project.write_tests(
        """
        def test_no_request(system):
            with system.fault("dependency", callers="clients", behaviours="cut"):
                time.sleep(1)
                system["n1"].kill()
                system["n1"].start()
        """
    )
    session = project.pytest()
    assert "dropped_packets stayed at 0" in session.output
    assert verdict_of(project.only_run())["verdict"] == "inconclusive"


POLLER = """
    import socket, time

    for _ in range(60):
        time.sleep(0.1)
        try:
            with socket.create_connection(("web", 7000), 0.2) as connection:
                connection.sendall(b"9\\n")
                print(len(connection.recv(9)))
        except OSError as error:
            print(type(error).__name__)
"""


@pytest.mark.system
@needs_namespaces
def test_the_faults_of_a_plan_reach_test_commands_and_can_be_scripted_again(project: Project) -> None:
    project.write("poll.py", POLLER)
    test = [{"command": f"{sys.executable} -S {{folder}}/poll.py", "when": "once"}]
    serve_bytes(project, roles={"tests": {"idle": True}}, test=test)
    faults = [
        {"dependency": {"callers": "clients", "behaviours": "truncate", "size": 4}},
        {"partition": {"clients": True}},
        {"exchange": {"callers": "tests", "behaviours": "lose-reply", "endings": "reset"}},
        {"sweep": {"callers": "tests", "containing": "9", "behaviours": "lose-reply"}},
    ]
    script = [{"at": at, "lasts": 0.5, **fault} for at, fault in enumerate(faults, 1)]
    target = str(project.folder / "kv.yaml")
    outcome = splitbrain.run(target, script=script, time=9, settle=0, seed=1, runs=project.folder / "runs")
    assert outcome.verdict is splitbrain.Verdict.PASS
    assert [fault["status"] for fault in outcome.faults] == ["applied"] * len(faults)
    [log] = outcome.folder.path.glob("logs/tests/command-*")
    assert {"9", "4", "TimeoutError", "ConnectionResetError"} <= set(log.read_text().split())

    experiment = resolve(Plan.build({"target": target, "script": script}))
    again = [entry_of(fault, experiment.plan, experiment.system, 1, 1).options for fault in outcome.faults]
    assert [options.get("callers") for options in again] == [["clients"], None, ["tests"], "tests"]
    assert again[1] == {"clients": True, "targets": ["web"]}


@pytest.mark.parametrize("family", [Exchange, Sweep])
@pytest.mark.parametrize(
    ("callers", "expected"), [(["clients"], {"clients"}), (["web", "tests"], {"web"}), (["tests"], {"tests"})]
)
def test_a_plan_of_an_earlier_release_selects_no_messages_of_test_commands(
    family: type[OnDependencies], callers: list[str], expected: set[str]
) -> None:
    """Only the last plan was a usage error."""
    nemesis = family(callers=callers)
    nemesis.meet_system(System((SystemNode("web"), SystemNode("db"), SystemNode("tests", idle=True))))
    assert {caller for caller, _ in nemesis.candidates(["web", "db"])} == expected


@pytest.mark.system
@needs_namespaces
def test_a_store_is_not_blamed_for_clients_that_are_cut_off(tmp_path: Path) -> None:
    outcome = splitbrain.run(
        "multi-leader",
        cluster={"name": "sim", "programs": True},
        nodes=2,
        workload={"name": "register", "rate": 30},
        script=[{"at": 1, "lasts": 2, "dependency": {"callers": "clients", "callees": "n1", "behaviours": "refuse"}}],
        expect=[{"availability": {"side": "majority", "min": 0.95}}],
        time=5,
        settle=1,
        seed=1,
        runs=tmp_path,
    )
    assert outcome.verdict is splitbrain.Verdict.PASS, outcome.claims
    assert {op.node for op in outcome.history if "refused" in str(op.error).lower()} == {"n1"}


@pytest.mark.parametrize(
    ("nemesis", "message"),
    [
        ({"name": "partition"}, "with `clients: true`, it affects"),
        ({"name": "packet"}, "with `clients: true`, it affects"),
        ({"name": "dependency"}, "set `callers` to `clients`"),
        ({"name": "partition", "clients": True}, "set the cluster's option `programs`"),
        ({"name": "partition", "clients": "web"}, "clients must be true or false"),
        ({"name": "partition", "clients": True, "grudges": "ring"}, "cannot be used with `grudges`"),
        ({"name": "packet", "clients": True, "behaviours": "reorder"}, "one or more of delay, loss, rate"),
    ],
)
def test_a_refusal_names_the_remedy(nemesis: dict[str, Any], message: str) -> None:
    with pytest.raises(UsageError, match=message):
        admit(resolve(Plan.build({"target": "raft", "nodes": 1, "nemeses": [nemesis]})))
