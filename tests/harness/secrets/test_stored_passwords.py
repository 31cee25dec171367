"""For every way to give a login, no file of a failed run, gate, campaign or export has the password."""

import base64
import json
import sys
from collections.abc import Iterator
from functools import partial
from itertools import cycle
from pathlib import Path
from string import ascii_lowercase
from typing import Any, NamedTuple

import pytest

from splitbrain.harness.basics import plugins
from splitbrain.harness.contracts.protocol import WireProtocol
from splitbrain.targets.target_files.protocol import protocol_attributes
from tests.harness.secrets.test_used_passwords import (
    MARK,
    PASSWORD,
    VARIABLES,
    other_services,
    stored_passwords,
    write_login_files,
)
from tests.quality.saboteurs import image
from tests.support import forking
from tests.support.supervised import needs_namespaces

pytestmark = needs_namespaces

_CLAIMS = {
    "redis": ("set", "set-full"),
    "nats": ("set", "set-full"),
    "amqp": ("queue", "total-queue"),
    "mysql": ("append", "serializable"),
    "postgresql": ("append", "serializable"),
}
"""A workload and a claim that a forged value violates, for each protocol whose clients always log in."""

_ON_DEMAND = ("etcd", "kafka", "mongodb", "zookeeper")
"""The protocols whose clients log in only if the server demands it, which their saboteurs do not."""

_INDISCREET_EXIT = [image.ENTRYPOINT[0], "-S", "-c", "import os, sys; sys.exit(str(dict(os.environ)))"]

_OPTIONS = {
    "run": "--rate 50 --concurrency 2 --seed 1",
    "campaign": "--blind --nemesis none --seeds 1 --from-seed 1 --jobs 1",
}

_WEB_SERVER = """\
import http.server, sys
class Handler(http.server.BaseHTTPRequestHandler):
    def answer(self):
        print(self.headers, self.path, self.rfile.read(int(self.headers["Content-Length"] or 0)), flush=True)
        self.send_response(200)
        self.send_header("X-Echo", str(self.headers["Authorization"]))
        self.send_header("Content-Length", "6")
        self.end_headers()
        self.wfile.write(b"987654")
    do_GET = do_PUT = answer
http.server.HTTPServer((sys.argv[1], int(sys.argv[2])), Handler).serve_forever()
"""


class Way(NamedTuple):
    """The fields of a compose service or of a target file, and the options that follow the file's name."""

    client: Any
    service: dict[str, Any] | None = None
    options: str = ""

    @property
    def protocol(self) -> str:
        return self.client if isinstance(self.client, str) else next(iter(self.client))


def compose_ways() -> Iterator[tuple[str, Way]]:
    """The variables of a protocol share one service, each with a password of its own, because a case takes seconds."""
    for protocol, names in VARIABLES.items():
        environment = {
            name: f"{PASSWORD}-{letter}" for name, letter in zip(names.split(), ascii_lowercase, strict=False)
        }
        yield f"{protocol}-variables", Way(protocol, {"environment": environment})
    for client, service in other_services(PASSWORD):
        settings = [*service.get("environment", ()), *service.get("command", ())[1:2], service.get("env_file")]
        named = "+".join(filter(None, settings)).replace(PASSWORD, "").strip("-=")
        if isinstance(client, str):
            yield f"{client}-{named}", Way(client, service)
    yield "nats-option", Way({"nats": {"user": "app", "password": PASSWORD}}, {})
    yield "amqp-interpolated", Way("amqp", {"environment": {"RABBITMQ_DEFAULT_PASS": "${PW}"}})
    from_secret = {"environment": {"MYSQL_ROOT_PASSWORD_FILE": "/run/secrets/login"}, "secrets": ["login"]}
    yield "mysql-secret", Way("mysql", from_secret)


def target_file_ways() -> Iterator[tuple[str, Way]]:
    """A target file's forms are the same for all protocols, so each protocol gets one."""
    yield "nats-literal", Way({"nats": {"user": "app", "password": PASSWORD}})
    yield "redis-variable", Way({"redis": {"user": "app", "password": "${PW}"}})
    yield "mysql-default", Way({"mysql": {"user": "app", "password": f"${{UNSET:-{PASSWORD}}}"}})
    yield "postgresql-file", Way({"postgresql": {"user": "app", "password": {"from": "login"}}})
    yield "amqp-command-line", Way("amqp", options=f":client={{amqp: {{user: app, password: {PASSWORD}}}}}")
    basic = base64.b64encode(f"app:{PASSWORD}".encode()).decode()
    for name, login in {"basic": f"Basic {basic}", "bearer": f"Bearer {PASSWORD}", "variable": "Bearer ${PW}"}.items():
        headers = {"Authorization": login}
        read = {"request": "GET /{key}", "headers": headers, "done": {200: "body"}}
        write = {"request": "PUT /{key}", "headers": headers, "body": "{value}"}
        yield f"http-{name}", Way({"http": {"read-write": {"read": read, "write": write}}})


ALL_WAYS = sorted([*compose_ways(), *target_file_ways()], key=lambda named: named[0])
WAYS = [(name, way) for name, way in ALL_WAYS if way.protocol not in _ON_DEMAND]
WAYS_ON_DEMAND = [pytest.param(way, id=name) for name, way in ALL_WAYS if way.protocol in _ON_DEMAND]

CASES = [
    pytest.param(way, command, id=f"{name}-{command}")
    for (name, way), command in zip(WAYS, cycle(["run", "gate", "campaign"]))
]
"""Each way gets one command and an export. A protocol has at least three ways, so it gets every command."""


@pytest.fixture(scope="session")
def archive(tmp_path_factory: pytest.TempPathFactory) -> str:
    return image.write_image(tmp_path_factory.mktemp("saboteurs") / "image.tar")


@pytest.fixture(autouse=True)
def _environment(tmp_path_factory: pytest.TempPathFactory, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path_factory.getbasetemp() / "cache-of-logins"))
    monkeypatch.setenv("PW", PASSWORD)


def write_compose_file(folder: Path, way: Way, archive: str, entrypoint: list[str]) -> str:
    service = {**way.service, "image": archive, "entrypoint": entrypoint, "healthcheck": {"disable": True}}
    content = {"services": {"db": service}, "secrets": {"login": {"file": "login"}}}
    text = json.dumps({**content, "x-splitbrain": {"client": way.client}})
    (folder / "compose.yaml").write_text(text.replace("$X", "$$X"))
    return "compose.yaml"


def write_target(folder: Path, way: Way, archive: str) -> str:
    """Writes the files of a target whose server gives wrong answers, and returns the target's name."""
    write_login_files(folder, PASSWORD)
    if way.service is not None:
        port = plugins.load("protocols", way.protocol)().port
        return write_compose_file(folder, way, archive, [*image.ENTRYPOINT, way.protocol, "0.0.0.0", str(port)])
    (folder / "web.py").write_text(_WEB_SERVER)
    program = ["-B", "-m", image.MODULE, way.protocol] if way.protocol in _CLAIMS else ["{folder}/web.py"]
    fields = {
        "count": 1,
        "command": [sys.executable, "-S", *program, "{address}", "{port}"],
        "environment": {"PYTHONPATH": str(image.ROOT)},
        "client": way.client,
    }
    if way.protocol not in _CLAIMS:
        fields["claims"] = [{"expect": "linearizable", "workload": "read-write"}]
    (folder / "db.yaml").write_text(json.dumps(fields))
    return f"db.yaml{way.options}"


def arguments(command: str, folder: Path, way: Way, target: str) -> list[str]:
    workload, expect = _CLAIMS.get(way.protocol, ("read-write", "linearizable"))
    if command == "gate":
        claim = {"target": target, "expect": expect, "workload": {"name": workload, "keys": 1, "rate": 50}}
        (folder / "claims.yaml").write_text(json.dumps({"claims": [{**claim, "time": "1s", "concurrency": 2}]}))
        return ["claims.yaml", "--jobs", "1"]
    return [target, "--workload", workload, "--time", "1s", *_OPTIONS[command].split()]


@pytest.mark.long
@pytest.mark.parametrize(("way", "command"), CASES)
def test_no_file_of_a_failure_has_the_password(tmp_path: Path, archive: str, way: Way, command: str) -> None:
    splitbrain = partial(forking.run, "splitbrain", cwd=tmp_path)
    done = splitbrain(command, *arguments(command, tmp_path, way, write_target(tmp_path, way, archive)))
    assert done.returncode == 1, done.stdout + done.stderr
    run = min(tmp_path.glob("runs/**/history.arrow")).parent
    exported = splitbrain("export", str(run), "-o", "run.zip")
    assert exported.returncode == 0, exported.stderr
    assert stored_passwords(tmp_path) == []
    assert MARK not in done.stdout + done.stderr + exported.stdout + exported.stderr
    # The client has sent the password, and the server has logged it.
    assert b"${" in (run / "traffic.pcapng").read_bytes()
    assert any(b"${" in file.read_bytes() for file in (run / "logs").rglob("*") if file.is_file())


@pytest.mark.system
@pytest.mark.parametrize("way", WAYS_ON_DEMAND)
def test_no_file_of_a_failed_start_has_the_password(tmp_path: Path, archive: str, way: Way) -> None:
    write_login_files(tmp_path, PASSWORD)
    done = forking.run("splitbrain", "run", write_compose_file(tmp_path, way, archive, _INDISCREET_EXIT), cwd=tmp_path)
    assert done.returncode == 4, done.stdout + done.stderr
    assert stored_passwords(tmp_path) == []
    assert MARK not in done.stdout + done.stderr
    assert any(b"${" in file.read_bytes() for file in tmp_path.glob("runs/**/db.log"))


def test_every_protocol_with_a_login_has_its_ways() -> None:
    names = [
        name for name in plugins.names("protocols") if protocol_attributes(name).login_of is not WireProtocol.login_of
    ]
    assert set(names) == {*_CLAIMS, *_ON_DEMAND}
