"""No command prints or writes eight consecutive characters of a secret, wherever the secret was cut."""

import json
import os
import random
import shutil
import string
import zipfile
from collections.abc import Iterable
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import Type
from splitbrain.harness.native import Recorder
from splitbrain.harness.plans.inputs import File
from splitbrain.harness.replay.exported_files import reason_to_omit
from splitbrain.harness.secrets.confidential import Confidential
from tests.quality.leaks import search
from tests.support import forking
from tests.support.supervised import needs_namespaces

RUN_CHARS = 8

_ALPHABETS = {
    "token": string.ascii_letters + string.digits,
    "lower-case": string.ascii_lowercase,
    "punctuated": string.ascii_letters + "'\"\\/&<% ",
    "non-ascii": "äöüßжщяλ密码钥" + string.digits,
}

_STORE = """\
import base64, json, random
from urllib.parse import quote
from splitbrain import Claim, Node, NodeService, RpcError, Toy

FORMS = [
    str, repr, json.dumps, quote,
    lambda text: repr(text.encode()),
    lambda text: text.encode().hex(),
    lambda text: base64.b64encode(text.encode()).decode(),
    lambda text: json.dumps(list(text.encode()), separators=(",", ":")),
]

class Store(Node):
    '''Repeats pieces of its token in its log, its messages, its errors and the values that it reads.'''

    def __init__(self, host, *, token):
        super().__init__(host)
        self.token, self.random = token, random.Random(self.name)

    def pieces(self):
        # A text is cut before or after it is encoded, and its padding moves the places at which splitbrain cuts it.
        first, second = self.random.sample([str, self.random.choice(FORMS)], 2)
        text = first("-" * self.random.randrange(300) + self.token)
        cuts = sorted(self.random.sample(range(len(text) - len(self.token), len(text)), 2))
        return [second(text[start:stop]) for start, stop in zip([0, *cuts], [*cuts, None])]

    async def on_read(self, source, body):
        for piece in self.pieces():
            self.log(piece)
        await self.rpc(self.nodes[0], {"type": "gossip", "pieces": self.pieces()}, 1)
        if self.random.random() < 0.3:
            raise RpcError(11, " | ".join(self.pieces()))
        return {"type": "read_ok", "value": " | ".join(self.pieces())}

    async def on_gossip(self, source, body):
        return {"type": "gossip_ok"}

    async def on_write(self, source, body):
        return {"type": "write_ok"}

def make(*, token: str):
    service = NodeService("store:Store", options={"token": token}, packages=())
    return Toy("store", service, [Claim.of("data", "linearizable", workload="read-write")], ("read-write",))
"""

_SERVER = """\
import socket, threading

def serve(connection):
    data = b""
    while chunk := connection.recv(65536):
        print("received", chunk, flush=True)
        data += chunk
        if data.endswith((b"\\r\\n\\r\\n", *b"0 1 2 3 4 5 6 7 8 9".split())) and b"\\r\\n\\r\\n" in data:
            connection.sendall(b"HTTP/1.1 200 OK\\r\\nContent-Length: 2\\r\\n\\r\\n-1")
            data = b""

listener = socket.create_server(("", 8080))
while True:
    threading.Thread(target=serve, args=(listener.accept()[0],)).start()
"""
"""Logs each read from a socket, and returns a value that was never written."""

_SHORT_RUN = {"time": "1s", "settle": "0s", "recovery": "0s", "expect": ["linearizable"]}


def leaks_of(secret: str, root: Path, lines: Iterable[str]) -> list[str]:
    """Runs commands in `root / "project"`, and searches all that they print and write but the store of secrets."""
    project, found = root / "project", []
    environment = {**os.environ, "TOKEN": secret, "XDG_STATE_HOME": str(root / "state"), "PYTHONPATH": str(project)}
    environment |= {"XDG_CACHE_HOME": str(project / "cache"), "SPLITBRAIN_CAUSE_BUDGET": "0"}
    printed = ""
    for line in lines:
        with forking.forked_workers():
            done = forking.run("splitbrain", *line.split(), cwd=project, env=environment)
        assert done.returncode in {0, 1}, f"{line}\n{done.stdout}{done.stderr}"
        printed += done.stdout + done.stderr
    assert "${TOKEN[" in printed, "no piece has reached the output"
    for start in range(len(secret) - RUN_CHARS + 1):
        run = secret[start : start + RUN_CHARS]
        found += [*search.in_data(printed.encode(), "the output", run), *search.in_files(project, run)]
    return found


@pytest.fixture
def project(tmp_path: Path) -> Path:
    (tmp_path / "project").mkdir()
    return tmp_path / "project"


@pytest.mark.system
@pytest.mark.parametrize("kind", _ALPHABETS)
def test_a_secret_that_the_system_cuts_at_random_places(project: Path, kind: str) -> None:
    secret = "".join(random.Random(kind).choices(_ALPHABETS[kind], k=32)).strip()
    plan = _SHORT_RUN | {"target": {"name": "store:make", "token": "${TOKEN}"}, "nodes": 2}
    plan["workload"] = {"name": "read-write", "rate": 60, "keys": 2}
    (project / "store.py").write_text(_STORE)
    (project / "plan.yaml").write_text(json.dumps(plan | {"seed": 1}))
    claim = plan | {"id": "data", "expect": "linearizable", "seeds": 1, "nemeses": []}
    (project / "claims.yaml").write_text(json.dumps({"claims": [claim]}))
    lines = [
        "run --plan plan.yaml",
        "check --json",
        "logs",
        "history",
        "report --kind markdown",
        "export --output run.zip",
        "gate claims.yaml --jobs 1 --junit junit.xml --sarif gate.sarif --markdown gate.md --baseline known.yaml "
        "--update-baseline",
    ]
    assert leaks_of(secret, project.parent, lines) == []


@needs_namespaces
def test_a_secret_that_the_noise_splits(project: Path) -> None:
    request = {"headers": {"Authorization": "Bearer ${TOKEN}"}}
    client = {
        "read": request | {"request": "GET /kv/{key}", "done": {200: "body"}},
        "write": request | {"request": "PUT /kv/{key}", "body": "{value}", "done": 200},
    }
    target = {"command": "/usr/bin/python3 -S server.py", "count": 1, "client": {"http": {"read-write": client}}}
    plan = _SHORT_RUN | {"target": "kv.yaml", "cluster": {"name": "sim", "split_writes": True}, "seed": 1}
    (project / "server.py").write_text(_SERVER)
    (project / "kv.yaml").write_text(json.dumps(target))
    (project / "plan.yaml").write_text(json.dumps(plan | {"workload": {"name": "read-write", "rate": 100}}))
    lines = ["run --plan plan.yaml", "logs", "export --output run.zip"]
    assert leaks_of("Zq7vXk29LmPw4Rt8Yb3NcH6s", project.parent, lines) == []
    assert list(project.glob("runs/kv/*/traffic.pcapng"))


@pytest.mark.system
def test_the_export_of_an_earlier_run_lacks_the_pieces_that_its_release_has_stored(project: Path) -> None:
    secret = "Zq7vXk29LmPw4Rt8Yb3NcH6s"
    [stored] = (Path(__file__).parents[2] / "stored" / "a94b0638").glob("runs/kv/*")
    run = shutil.copytree(stored, project / "run")
    inputs = json.loads((run / "inputs.json").read_text())
    (run / "inputs.json").write_text(json.dumps(inputs | {"files": {}}))  # they were on another machine
    assert search.in_files(run, secret[:RUN_CHARS])
    piece, recorder = secret[3:16], Recorder(None)
    recorder.complete(recorder.invoke(1, 0, "read", 0, None, "n1"), 2, Type.FAIL, piece, {"text": f"bad {piece}"})
    recorder.close()
    History(recorder.history()).write(run / "history.arrow", "arrow")
    (run / "verdict.json").write_text(json.dumps(json.loads((run / "verdict.json").read_text()) | {"notes": [piece]}))
    for name in ("exchanges.jsonl", "traffic.pcapng"):
        (run / name).write_bytes((run / name).read_bytes().replace(b"Authorization", piece.encode()))
    done = forking.run("splitbrain", "export", "run", "-o", "run.zip", cwd=project, env={**os.environ, "TOKEN": secret})
    assert done.returncode == 0, done.stderr
    runs = (secret[start : start + RUN_CHARS] for start in range(len(secret) - RUN_CHARS + 1))
    assert [leak for piece in runs for leak in search.in_file(project / "run.zip", piece)] == []
    with zipfile.ZipFile(project / "run.zip") as archive:
        assert json.loads(archive.read("run/verdict.json"))["notes"] == ["${TOKEN[3:16]}"]
        assert len(archive.read("run/traffic.pcapng")) == (run / "traffic.pcapng").stat().st_size
        assert archive.read("run/simulation.json") == (run / "simulation.json").read_bytes()


@pytest.mark.parametrize(
    ("kind", "content", "is_withheld"),
    [
        ("data", b"\0\1Xk29LmPw\xff", True),
        ("data", "Xk29LmPw".encode("utf-16"), True),
        ("data", b"\0\1Xk29LmP\xff", False),
        ("binary", b"\x7fELF\0Xk29LmPw", True),
        ("binary", b"\x7fELF\0wrong password", False),
    ],
)
def test_a_binary_file_with_a_piece_is_not_exported(
    tmp_path: Path, kind: Any, content: bytes, is_withheld: bool
) -> None:
    (path := tmp_path / "shop.bin").write_bytes(content)
    file = File(sha256="0" * 64, size=len(content), mode=0o644, mtime_ns=0, kind=kind, origin="target")
    confidential = Confidential({"${TOKEN}": "password-Zq7vXk29LmPw4Rt8"})
    assert bool(reason_to_omit(str(path), file, confidential, tmp_path)) == is_withheld
