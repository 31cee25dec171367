"""Nodes that never contact each other: every output says so first, and only copies that were asked for fail."""

import json
import sys
from pathlib import Path
from typing import Any

import pytest
import yaml

from splitbrain.harness.batch.judged_run import Keep
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.observers.network import UNCONNECTED_FILE, UNCONNECTED_HEADLINE, Unconnected
from splitbrain.harness.plans.plan import Plan
from splitbrain.reports.finding import write_finding
from tests.harness.cli.conftest import Splitbrain
from tests.harness.documents.validation import defect
from tests.harness.search.planning import described
from tests.support import images, selftest_stores
from tests.support.judging import run_and_judge
from tests.support.supervised import needs_namespaces, needs_supervisor

SHORT = ("--time", "1s", "--settle", "0s", "--seed", "1")
KILLS = ("--nemesis", "kill", "--interval", "200ms")

PEER = """\
import socket, sys
how, peer = sys.argv[1:]
server = socket.create_server(("", 8080))
if how == "datagram":
    socket.socket(type=socket.SOCK_DGRAM).sendto(b"nobody listens", (peer, 9))
if how == "broadcast":
    sender = socket.socket(type=socket.SOCK_DGRAM)
    sender.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
    sender.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, b"eth0")
    sender.sendto(b"anybody?", ("255.255.255.255", 9))
if how == "connection":
    socket.socket().connect_ex((peer, 9))
while True:
    with server.accept()[0] as client:
        if client.recv(1):
            client.sendall(b"!")
"""


@pytest.fixture
def stores(tmp_path_factory: pytest.TempPathFactory) -> dict[str, str]:
    """The environment in which `honest` is a target: a correct store for one node."""
    return {"PYTHONPATH": str(selftest_stores.install(tmp_path_factory.mktemp("stores")))}


def result_of(splitbrain: Splitbrain, fields: dict[str, Any], *options: str) -> Any:
    """Runs a target file whose only load is a test command, and returns the result."""
    (splitbrain.folder / "peer.py").write_text(PEER)
    (splitbrain.folder / "system.yaml").write_text(yaml.safe_dump({"test": [{"command": "sleep 0.5"}], **fields}))
    done = splitbrain("run", "system.yaml", *SHORT, *options, "--json")
    assert done.returncode == 0, done.stdout + done.stderr
    return json.loads(done.stdout)


def peer(how: str) -> str:
    return f"{sys.executable} -S peer.py {how} {{first}}"


def test_every_output_of_a_run_says_it_first(splitbrain: Splitbrain, stores: dict[str, str]) -> None:
    done = splitbrain("run", "honest", "--nodes", "3", "--expect", "linearizable", *KILLS, *SHORT, **stores)
    warning, verdict, *_, report, _ = done.stdout.splitlines()
    assert done.returncode == 1 and verdict.startswith("✗ fail")
    assert warning.startswith(f"warning: {UNCONNECTED_HEADLINE}, so these 3 nodes") and "set `nodes` to 1" in warning

    folder = splitbrain.folder / Path(report.split()[1]).parent
    stored = json.loads((folder / "verdict.json").read_text())
    assert stored["unconnected"]["nodes"] == ["n1", "n2", "n3"] and not defect("run", stored)
    page = (folder / "report.html").read_text()
    assert page.index(UNCONNECTED_HEADLINE) < page.index('id="headline"') and "Suspected cause" not in page
    markdown = write_finding(folder).read_text()
    assert (
        markdown.splitlines()[2].startswith(f"**Warning:** {UNCONNECTED_HEADLINE}")
        and "Suspected cause" not in markdown
    )
    assert splitbrain("check", str(folder), **stores).stdout.startswith(warning.partition(". To test")[0])


def test_a_gate_warns_of_it_once(splitbrain: Splitbrain, stores: dict[str, str]) -> None:
    defaults = {"target": "honest", "nodes": 3, "time": "1s", "seeds": 1, "nemeses": []}
    (splitbrain.folder / "claims.yaml").write_text(yaml.safe_dump({"defaults": defaults, "claims": ["linearizable"]}))
    done = splitbrain("gate", "claims.yaml", "--jobs", "1", "--json", **stores)
    [case] = json.loads(done.stdout)["cases"]
    assert case["verdict"] == "fail"
    assert done.stderr.count(f"warning: honest: {UNCONNECTED_HEADLINE}") == 1


@pytest.mark.system
def test_a_single_node_is_not_warned_of(splitbrain: Splitbrain, stores: dict[str, str]) -> None:
    done = splitbrain("run", "honest", "--nodes", "1", *SHORT, **stores)
    assert done.returncode == 0 and UNCONNECTED_HEADLINE not in done.stdout


@pytest.mark.system
def test_nodes_that_a_partition_keeps_apart_have_tried_to_talk(splitbrain: Splitbrain) -> None:
    (splitbrain.folder / "plan.yaml").write_text("script: [{at: 0s, lasts: 1s, partition: {}}]")
    result = splitbrain.json("run", "multi-leader", "--nodes", "2", "--plan", "plan.yaml", *SHORT)
    assert result["faults"][0]["status"] == "applied" and "unconnected" not in result


@pytest.mark.system
@pytest.mark.long(only=["process-datagram", "process-broadcast"])
@pytest.mark.parametrize(
    ("cluster", "how"),
    [
        *(pytest.param("sim", how, marks=needs_supervisor) for how in ("silent", "datagram", "connection")),
        *(pytest.param("process", how, marks=pytest.mark.process) for how in ("silent", "datagram", "broadcast")),
    ],
)
def test_any_packet_between_programs_is_a_contact(splitbrain: Splitbrain, cluster: str, how: str) -> None:
    result = result_of(splitbrain, {"command": peer(how), "count": 2}, "--cluster", cluster)
    assert ("unconnected" in result) == (how == "silent")
    if how == "silent":
        assert "set `count: 1` in the target file" in result["unconnected"]["remedy"]


@pytest.mark.system
@needs_supervisor
@pytest.mark.parametrize(("count", "called", "nodes"), [(1, 1, None), (2, 2, ["store1", "store2"]), (2, 1, None)])
def test_a_node_that_runs_the_tests_is_a_client_and_may_use_only_one_copy(
    splitbrain: Splitbrain, count: int, called: int, nodes: list[str] | None
) -> None:
    roles = {"store": {"count": count, "port": 8080, "command": peer("silent")}, "tests": {"idle": True}}
    ask = "store = socket.create_connection(('store{}', 8080)); store.sendall(b'?'); store.recv(1)"
    connect = [sys.executable, "-S", "-c", "; ".join(["import socket", *map(ask.format, range(1, called + 1))])]
    result = result_of(splitbrain, {"roles": roles, "test": [{"node": "tests", "command": connect, "when": "once"}]})
    assert result.get("unconnected", {}).get("nodes") == nodes


@pytest.mark.system
@needs_supervisor
def test_different_services_are_not_taken_for_copies(splitbrain: Splitbrain) -> None:
    roles = {role: {"port": 8080, "command": peer("silent")} for role in ("orders", "cache")}
    unconnected = result_of(splitbrain, {"roles": roles})["unconnected"]
    assert not unconnected["are_copies"] and "check the addresses" in unconnected["remedy"]


RELAY = """\
import itertools, socket, sys
server = socket.create_server(("", 8080))
for callee in itertools.cycle(sys.argv[1:] or [""]):
    with server.accept()[0] as client:
        if not client.recv(1):
            continue
        if callee:
            with socket.create_connection((callee, 8080)) as onwards:
                onwards.sendall(b"?")
                onwards.recv(1)
        client.send(b"!")
"""

ASK = """\
import socket, sys
for _ in range(8):
    proxy = socket.create_connection(("proxy", 8080))
    proxy.sendall(b"?")
    proxy.recv(1)
sys.exit(int(sys.argv[1]))
"""


def relay(*callees: str, **fields: int) -> dict[str, Any]:
    return {**fields, "port": 8080, "command": [sys.executable, "-S", "-c", RELAY, *callees]}


@pytest.mark.system
@needs_supervisor
@pytest.mark.parametrize(
    ("servers", "exit_code", "is_warned"),
    [
        pytest.param({"app": relay(count=2)}, 1, True, id="one-role"),
        pytest.param({"app1": relay(), "app2": relay()}, 1, True, id="equal-roles"),
        pytest.param({"app": relay(count=2)}, 0, False, id="no-violation"),
        pytest.param({"app": relay("db", count=2), "db": relay()}, 1, False, id="shared-database"),
        pytest.param({"app1": relay(), "app2": relay("")}, 1, False, id="different-services"),
    ],
)
def test_copies_behind_a_proxy_are_named_with_a_violation(
    tmp_path: Path, servers: dict[str, Any], exit_code: int, is_warned: bool
) -> None:
    roles = {**servers, "proxy": relay("app1", "app2"), "tests": {"idle": True}}
    test = {"node": "tests", "command": [sys.executable, "-S", "-c", ASK, str(exit_code)], "when": "once"}
    target = described(tmp_path, roles=roles, test=[test]).target
    run = run_and_judge(Plan.build({"target": target, "time": 1, "settle": 0}), [], tmp_path, Keep.NONE)
    assert run.result.verdict.exit_code == exit_code, run
    warning = run.warnings.get((target.name, "unconnected"), "")
    assert warning.startswith("app1 and app2 run the same program behind proxy.") if is_warned else not warning
    messages = [violation.message for claim in run.judged for violation in claim.sightings]
    assert all(message.startswith("python exited with status 1") and "Error" not in message for message in messages)


@pytest.mark.system
@needs_namespaces
def test_the_replicas_of_a_compose_service_are_copies(splitbrain: Splitbrain, tmp_path: Path) -> None:
    image = images.oci_archive(tmp_path / "image.tar", images.programs("sh", "sleep"))
    app = {"image": image, "command": ["sh", "-c", "sleep 1000"], "deploy": {"replicas": 2}}
    settings = {"test": [{"node": "app-1", "command": "sleep 0.5"}]}
    (splitbrain.folder / "compose.yaml").write_text(
        yaml.safe_dump({"services": {"app": app}, "x-splitbrain": settings})
    )
    done = splitbrain("run", "compose.yaml", *SHORT, XDG_CACHE_HOME=str(tmp_path / "cache"))
    assert (
        done.stdout.startswith(f"warning: {UNCONNECTED_HEADLINE}") and "run one replica of its service" in done.stdout
    )


def test_a_damaged_finding_is_ignored(tmp_path: Path) -> None:
    (tmp_path / UNCONNECTED_FILE).write_text("[")
    assert Unconnected.read(RunFolder(tmp_path)) is None


STORE = """\
import os, socket, sys
from threading import Thread
how, values = sys.argv[1], {}
first = min([os.environ["NAME"], *(peer.split("=")[0] for peer in os.environ["PEERS"].split(",") if peer)])

def serve(client):
    request = client.makefile("rb").readline()
    if how == "forwards" and first != os.environ["NAME"] and request:
        with socket.create_connection((first, 8080)) as onwards:
            onwards.sendall(request)
            client.sendall(onwards.makefile("rb").read())
    elif request:
        key, *value = request.split()
        client.sendall(values.update({key: value[0]}) or b"ok" if value else values.get(key, b"null"))
    client.close()

server = socket.create_server(("", 8080), backlog=128)
while True:
    Thread(target=serve, args=(server.accept()[0],)).start()
"""

CLIENTS = """\
import json, socket

class Own:
    def __init__(self, host, port):
        self.host = host

    def ask(self, request):
        with socket.create_connection((self.host, 8080)) as server:
            server.sendall(f"{request}\\n".encode())
            return server.makefile("rb").read()

    def read(self, key):
        return json.loads(self.ask(f"{key}"))

    def write(self, key, value):
        self.ask(f"{key} {value}")

class Replicating(Own):
    def write(self, key, value):
        own = self.host
        for self.host in ("n1", "n2", own) if value % 2 else (own,):  # loses every other write
            super().write(key, value)
"""


def store(splitbrain: Splitbrain, how: str, client: str = "Own", **fields: Any) -> str:
    """Writes the target file of a store that keeps its data in memory."""
    (splitbrain.folder / "store.py").write_text(STORE)
    (splitbrain.folder / "client.py").write_text(CLIENTS)
    fields |= {"command": f"{sys.executable} -S store.py {how}", "client": {"python": f"client.py:{client}"}}
    (splitbrain.folder / "kv.yaml").write_text(yaml.safe_dump(fields))
    return "kv.yaml"


@needs_supervisor
@pytest.mark.parametrize(
    ("how", "client", "fields", "verdict"),
    [
        pytest.param("alone", "Own", {}, "inconclusive", id="a single server, or a cluster that ignores PEERS"),
        pytest.param("forwards", "Own", {}, "pass", id="peers from the environment"),
        pytest.param("alone {peers}", "Own", {}, "fail", id="peers in the command"),
        pytest.param("alone", "Own", {"files": {"peers.conf": "{nodes}"}}, "fail", id="peers in a file"),
        pytest.param("alone", "Own", {"count": 2}, "fail", id="a count"),
        pytest.param("alone", "Replicating", {}, "fail", id="a client that replicates badly"),
    ],
)
def test_copies_fail_only_if_something_shows_that_they_belong_together(
    splitbrain: Splitbrain, how: str, client: str, fields: dict[str, Any], verdict: str
) -> None:
    done = splitbrain("run", store(splitbrain, how, client, **fields), "--nodes", "2", *SHORT, "--json")
    result = json.loads(done.stdout)
    assert result["verdict"] == verdict, done.stdout
    assert ("the target file's count is missing" in done.stdout) == (verdict == "inconclusive")
    assert ("unconnected" in result) == (verdict == "fail")


@needs_supervisor
def test_a_real_loss_of_a_single_server_is_not_told_as_a_disagreement_of_its_copies(splitbrain: Splitbrain) -> None:
    (splitbrain.folder / "plan.yaml").write_text("script: [{at: 1s, lasts: 100ms, kill: {targets: all}}]")
    options = ("--plan", "plan.yaml", "--time", "2s", "--settle", "0s", "--seed", "1", "--expect", "linearizable")
    assert splitbrain("run", store(splitbrain, "alone"), *options, "--nodes", "2").returncode == 3
    assert splitbrain("run", store(splitbrain, "alone", count=1), *options).returncode == 1


@needs_supervisor
def test_the_search_stops_at_separate_copies_and_names_the_field(splitbrain: Splitbrain) -> None:
    done = splitbrain("test", store(splitbrain, "alone"), "--seeds", "1", "--jobs", "1", "--json")
    answer = json.loads(done.stdout)
    assert done.returncode == 3 and not answer["failures"] and not answer["runs"]
    assert "kv.yaml:1) is missing" in answer["mistake"]["why"] and "add `count: 1`" in answer["mistake"]["why"]
