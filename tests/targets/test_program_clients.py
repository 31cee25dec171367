"""The clients of a target file, against a scripted server."""

import asyncio
import os
import socket
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.basics import yaml_files
from splitbrain.harness.basics.errors import Unsupported
from splitbrain.harness.clusters.linux.services import ClientPrograms
from splitbrain.harness.contracts.client import Failed, Indeterminate
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.history.operation import Operation
from splitbrain.targets.target_files.fields import Request
from splitbrain.targets.target_files.http import Requests
from splitbrain.targets.target_files.http_client import HttpClient
from splitbrain.targets.target_files.target import Program
from tests.targets.scripted_http import ScriptedServer

READ = Request(request="GET /kv/{key}", done={200: "body.value", 404: None})
WRITE = Request(request="PUT /kv/{key}", body={"to": "{value}"}, done={201: "body"}, refused={409: "body", 503: "body"})
DELETE = Request(request="DELETE /kv/{key}", done=[200, 204, 404])
CAS = Request(
    request="POST /kv/{key}?from={from}", body="{to}", refused={409: "body.found", 404: None, 503: None, 429: 0}
)
ECHO = "import sys, json\nfor line in sys.stdin:\n    op = json.loads(line)\n    "


def asked(op: Operation, *answers: str) -> tuple[Any, list[bytes]]:
    """What an operation comes to against a server that gives these answers and hangs up, and what it was asked."""
    server = ScriptedServer(*(answer.replace("\n", "\r\n").encode() for answer in answers))

    async def main() -> Any:
        requests = {"read": READ, "write": WRITE, "cas": CAS, "delete": DELETE}
        client = HttpClient("register", requests, Requests(server.dial, "n1"))
        await client.open()
        try:
            return (await client.invoke(op)).value
        except (Failed, Indeterminate) as problem:
            return problem
        finally:
            await client.close()

    return asyncio.run(main()), server.requests


@pytest.mark.parametrize(
    ("answer", "value"),
    [
        ('HTTP/1.1 200 OK\nContent-Length: 11\n\n{"value":3}', 3),
        ('HTTP/1.1 200 OK\nContent-Length: 13\n\n{"value":"3"}', 3),
        ('HTTP/1.0 200 OK\n\n{"value": 4}', 4),
        ('HTTP/1.1 200 OK\nTransfer-Encoding: chunked\n\n6\n{"valu\n6\ne": 5}\n0\n\n', 5),
        ("HTTP/1.1 404 Not Found\nContent-Length: 0\n\n", None),
    ],
)
def test_a_read_has_what_the_answer_says(answer: str, value: Any) -> None:
    found, heard = asked(Operation("read", 7), answer)
    assert found == value
    assert heard[0].startswith(b"GET /kv/7 HTTP/1.1\r\nHost: n1\r\n")


@pytest.mark.parametrize(
    ("op", "answer", "kind"),
    [
        (Operation("write", 1, 5), "HTTP/1.1 409 Conflict\nContent-Length: 0\n\n", Failed),
        (Operation("write", 1, 5), "HTTP/1.1 500 Oops\nContent-Length: 0\n\n", Indeterminate),
        (Operation("write", 1, 5), "HTTP/1.1 200 OK\nContent-Length: 0\n\n", Indeterminate),
        (Operation("write", 1, 5), "", Indeterminate),
        (Operation("write", 1, 5), "nonsense\n\n", Indeterminate),
        (Operation("read", 1), "HTTP/1.1 500 Oops\nContent-Length: 0\n\n", Failed),
        (Operation("read", 1), "", Failed),
        (Operation("read", 1), "HTTP/1.1 200 OK\nContent-Length: 2\n\n{}", Indeterminate),
    ],
)
def test_only_what_is_declared_is_definite(op: Operation, answer: str, kind: type[Exception]) -> None:
    found, _ = asked(op, answer)
    assert type(found) is kind


def test_a_refused_compare_and_set_says_what_it_found() -> None:
    refused, heard = asked(Operation("cas", 1, [4, 5]), 'HTTP/1.1 409 No\nContent-Length: 11\n\n{"found":6}')
    assert refused.error["current"] == 6
    assert heard[0].startswith(b"POST /kv/1?from=4 ") and heard[0].endswith(b"\r\n\r\n5")


@pytest.mark.parametrize(("status", "is_read"), [(404, True), (503, False), (429, False)])
def test_a_constant_is_the_current_value_only_if_the_key_is_absent(status: int, is_read: bool) -> None:
    refused, _ = asked(Operation("cas", 1, [4, 5]), f"HTTP/1.1 {status} No\nContent-Length: 4\n\nbusy")
    assert isinstance(refused, Failed)
    assert ("current" in refused.error) == is_read


def test_a_body_is_sent_as_it_was_typed(tmp_path: Path) -> None:
    (tmp_path / "request.yaml").write_text("request: PUT /\nbody: {version: 1.10, mode: 027, sync: no, all: true}")
    request = Request.model_validate(yaml_files.read(tmp_path / "request.yaml", Request).value)
    server = ScriptedServer(b"HTTP/1.1 204 No Content\r\n\r\n")

    async def main() -> None:
        client = HttpClient("register", {"write": request}, Requests(server.dial, "n1"))
        await client.invoke(Operation("write", 1, 2))
        await client.close()

    asyncio.run(main())
    assert server.requests[0].endswith(b'{"version": 1.10, "mode": "027", "sync": "no", "all": true}')


def test_a_write_of_null_is_the_request_that_deletes() -> None:
    found, heard = asked(Operation("write", 7), "HTTP/1.1 404 Not Found\nContent-Length: 0\n\n")
    assert found is None
    assert heard[0].startswith(b"DELETE /kv/7 HTTP/1.1\r\n")


class Here(Cluster):
    """The part of a cluster that clients which are programs need."""

    runs_programs = True

    name = "here"
    nodes = ("n1",)

    def __init__(self, folder: Path) -> None:
        self.programs = ClientPrograms(folder, dict(os.environ))

    def address(self, node: str) -> str:
        return "127.0.0.1"

    async def start_client(self, name: str, argv: Any) -> socket.socket:
        return self.programs.start(name, argv)

    async def end_client(self, name: str) -> None:
        self.programs.end(name)


@pytest.fixture
def here(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Here]:
    monkeypatch.setattr("splitbrain.targets.target_files.line_client.LINGERS_S", 0)
    made = Here(tmp_path)
    yield made
    made.programs.end_all()


def play(here: Here, client: dict[str, Any], *ops: Operation) -> list[Any]:
    """What these operations come to, each with a client of its own, side by side."""
    target = Program("x", {"command": ["x"], "client": client})

    async def one(op: Operation) -> Any:
        made = target.client("register", here, "n1")
        await made.open()
        try:
            return (await made.invoke(op)).value
        except (Failed, Indeterminate) as problem:
            return type(problem), problem.error
        finally:
            await made.close()

    async def main() -> list[Any]:
        return await asyncio.gather(*map(one, ops))

    return asyncio.run(main())


def script(here: Here, text: str) -> list[str]:
    file = here.programs._logs / "client.py"
    file.write_text(text)
    return [sys.executable, str(file), "{address}", "{port}"]


@pytest.mark.parametrize("shared", [False, True])
def test_a_program_reads_operations_and_writes_results(here: Here, shared: bool) -> None:
    answer = "{'client': op['client'], 'type': 'ok', 'value': [op['key'], op['host'], op['port'], sys.argv[1:]]}"
    program = script(here, ECHO + f"if op['type'] == 'invoke': print(json.dumps({answer}), flush=True)")
    reads = play(
        here, {"command": program, "shared": shared, "workloads": ["register"]}, *(Operation("read", k) for k in (3, 4))
    )
    assert reads == [[3, "127.0.0.1", 8080, ["127.0.0.1", "8080"]], [4, "127.0.0.1", 8080, ["127.0.0.1", "8080"]]]


def test_a_shared_program_is_not_started_again_after_all_its_clients_have_closed(here: Here) -> None:
    answer = "{'client': op['client'], 'type': 'ok', 'value': __import__('os').getpid()}"
    program = script(here, ECHO + f"if op['type'] == 'invoke': print(json.dumps({answer}), flush=True)")
    target = Program("x", {"command": ["x"], "client": {"command": program, "shared": True, "workloads": ["register"]}})

    async def pid_of_program() -> Any:
        client = target.client("register", here, "n1")
        await client.open()
        pid = (await client.invoke(Operation("read", 1))).value
        await client.close()
        return pid

    async def main() -> None:
        assert await pid_of_program() == await pid_of_program()

    asyncio.run(main())


def test_a_program_says_what_failed_and_what_is_unknown(here: Here) -> None:
    program = script(here, ECHO + "print(json.dumps({'type': op['value'][0], 'error': {'current': 3}}), flush=True)")
    ops = [Operation("cas", 1, [kind, 1]) for kind in ("fail", "info")]
    error = {"current": 3}
    assert play(here, {"command": program}, *ops) == [(Failed, error), (Indeterminate, error)]


@pytest.mark.system
def test_a_program_that_makes_no_sense_ends_the_run_and_one_that_ends_leaves_its_operation_open(here: Here) -> None:
    for text, message in (
        (ECHO + "print('hello', flush=True)", "wrote 'hello'"),
        (ECHO + 'print(\'{"type": "ok"}\', flush=True)', "value"),
    ):
        with pytest.raises(Unsupported, match=message):
            play(here, {"command": script(here, text)}, Operation("read", 1))
    with pytest.raises(ConnectionError, match="the client program has ended"):
        play(here, {"command": script(here, "")}, Operation("read", 1))


def test_a_truncated_line_is_indeterminate_and_a_complete_one_needs_no_newline(here: Here) -> None:
    def dying(text: str) -> dict[str, Any]:
        return {"command": ["sh", "-c", 'read -r line; printf %s "$0"', text]}

    with pytest.raises(ConnectionError, match="the client program has ended"):
        play(here, dying('{"type": "ok", "value": 1'), Operation("read", 1))
    assert play(here, dying('{"type": "ok", "value": 12}'), Operation("read", 1)) == [12]


BLOCKING = """
from splitbrain import Failed, Indeterminate

class Client:
    def __init__(self, host, port):
        if port == 1: raise OSError("refused")
        self.where = host, port
        print("this is for people")
    def read(self, key):
        return [key, *self.where]
    def write(self, key, value):
        if value == 1: raise Failed("no")
        if value == 2: raise Indeterminate("perhaps")
        if value == 3: raise ValueError("oops")
        if value is None: raise Failed("cannot delete")
    def cas(self, key, old, new):
        raise Failed({"current": old + new})
"""


@pytest.mark.system
@pytest.mark.parametrize(
    "text", [BLOCKING, BLOCKING.replace("    def read", "    async def read").replace("    def w", "    async def w")]
)
def test_a_class_is_a_client(here: Here, text: str) -> None:
    script(here, text)
    client = {"python": f"{here.programs._logs}/client.py:Client", "workloads": ["register"]}
    writes = [Operation("write", 1, value) for value in (*range(4), None)]
    found = play(here, client, Operation("read", 5), *writes, Operation("cas", 1, [2, 3]))
    assert found == [
        [5, "127.0.0.1", 8080],
        0,
        (Failed, "no"),
        (Indeterminate, "perhaps"),
        (Indeterminate, {"type": "exception", "class": "ValueError", "message": "oops"}),
        (Failed, "cannot delete"),
        (Failed, {"current": 5}),
    ]


@pytest.mark.system
@pytest.mark.parametrize(
    ("text", "message"),
    [("x", "does not load: NameError"), ("class Client:\n def __init__(s, *a): pass", "no method 'read'")],
)
def test_a_class_that_is_no_client_ends_the_run(here: Here, text: str, message: str) -> None:
    script(here, text)
    with pytest.raises(Unsupported, match=message):
        play(here, {"python": f"{here.programs._logs}/client.py:Client"}, Operation("read", 1))


def test_a_cluster_that_starts_no_programs_says_what_to_use_instead() -> None:
    class Elsewhere(Cluster):
        name = "ssh"

    target = Program("x", {"command": ["x"], "client": {"command": ["y"]}})
    with pytest.raises(Unsupported, match=r"cluster ssh cannot start a client program .*: use HTTP requests"):
        target.client("read-write", Elsewhere(), "n1")


REFUSED = """
from splitbrain import Failed

class Client:
    def __init__(self, host, port, workload):
        self.workload = workload
    def read(self, key):
        return self.workload
    def write(self, key, value):
        try:
            raise ConnectionRefusedError("refused")
        except ConnectionRefusedError:
            if value == 1:
                raise Failed("nothing was sent") from None
            raise
"""


@pytest.mark.system
def test_a_class_learns_its_workload_and_decides_what_a_refused_connection_means(here: Here) -> None:
    client = {"python": f"{script(here, REFUSED)[1]}:Client", "workloads": ["register"]}
    read, known, unknown = play(here, client, Operation("read", 5), *(Operation("write", 1, n) for n in (1, 2)))
    assert (read, known, unknown[0]) == ("register", (Failed, "nothing was sent"), Indeterminate)
