"""Small servers that put a Raft library behind a socket: their protocol, and each library with real members."""

import asyncio
import socket
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.basics.errors import UnknownName, Unsupported, UsageError
from splitbrain.harness.basics.plugins import load
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.client import Failed, Indeterminate, WrongAnswer
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.history.operation import Operation
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.factories import checker_factory
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.running.run import record_and_judge
from splitbrain.targets.hashicorp_raft import target
from splitbrain.targets.hashicorp_raft.target import hashicorp_raft
from splitbrain.targets.protocols import line_protocol
from splitbrain.targets.pysyncobj.target import pysyncobj
from tests.targets.installed import NEEDS, SYSTEM_PYTHON
from tests.targets.local import LocalCluster, running, until
from tests.targets.outcomes import asked, outcomes

LIBRARIES = [
    pytest.param("pysyncobj", {"python": SYSTEM_PYTHON}, marks=NEEDS["pysyncobj"]),
    pytest.param("hashicorp-raft", {}, marks=NEEDS["hashicorp-raft"]),
]

WRITE, READ = Operation("write", 1, 5), Operation("read", 1)


def made_of(name: str, options: dict[str, Any]) -> Any:
    made = load("targets", name)(**options)
    if name == "hashicorp-raft":
        made.build()
    return made


@pytest.mark.parametrize(("name", "options"), LIBRARIES)
def test_registers_are_served_and_outlive_their_leader(tmp_path: Path, name: str, options: dict[str, Any]) -> None:
    async def main() -> None:
        made = made_of(name, options)
        async with running(made, tmp_path) as cluster:
            assert await asked(made, cluster, "n2", "register", WRITE, Operation("cas", 1, [5, 6])) == [5, [5, 6]]

            async def copied() -> bool:
                copies = [await made.replica(cluster, node) for node in cluster.nodes]
                return copies[0] is not None and "6" in copies[0].get("1", "") and copies[1:] == copies[:1] * 2

            await until(copied)
            [leader] = await made.primaries(cluster)
            await cluster.kill([leader])
            other = next(node for node in cluster.nodes if node != leader)

            async def served() -> bool:
                return await asked(made, cluster, other, "register", READ) == [6]

            await until(served, 30)
            assert await made.primaries(cluster) not in ([], [leader])

    asyncio.run(main())


@pytest.mark.parametrize(("name", "options"), LIBRARIES)
def test_what_snapshots_hold_outlives_a_restart_of_all(tmp_path: Path, name: str, options: dict[str, Any]) -> None:
    async def main() -> None:
        made = made_of(name, {**options, "snapshot_count": 5})
        async with running(made, tmp_path, ["n1"]) as cluster:
            adds = [Operation("add", 1, element) for element in range(40)]
            assert await asked(made, cluster, "n1", "set", *adds) == [*range(40)]
            await asyncio.sleep(3)  # hashicorp/raft looks every two seconds whether it is time for a snapshot
            await cluster.kill(["n1"])
            await cluster.start(["n1"])
            await made.ready(cluster)
            assert await asked(made, cluster, "n1", "set", Operation("read", 1)) == [[*range(40)]]

    asyncio.run(main())


def answered(answer: bytes, op: Operation) -> Any:
    """What an operation comes to when the server gives this answer and hangs up."""

    async def main() -> Any:
        async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            await reader.readline()
            writer.write(answer)
            writer.close()

        server = await asyncio.start_server(serve, "127.0.0.1", 0)

        async def dial() -> socket.socket:
            made = socket.socket()
            made.setblocking(False)
            await asyncio.get_running_loop().sock_connect(made, server.sockets[0].getsockname())
            return made

        async with server, asyncio.timeout(60):
            client = line_protocol.KeyClient("register", dial, "test", {"refused"})
            try:
                return (await outcomes(client, op))[0]
            finally:
                await client.close()

    return asyncio.run(main())


@pytest.mark.parametrize(
    ("answer", "write", "read"),
    [
        (b"error refused\n", Failed, Failed),
        (b"error unknown leadership lost\n", Indeterminate, Failed),
        (b"", Indeterminate, Failed),
        (b"HTTP/1.1 400 Bad Request\n", Indeterminate, Indeterminate),
    ],
)
def test_an_error_says_whether_a_write_may_have_happened(answer: bytes, write: type, read: type) -> None:
    assert (answered(answer, WRITE)[0], answered(answer, READ)[0]) == (write, read)


def test_a_value_that_is_no_number_is_not_believed() -> None:
    error = {"type": "wrong-answer", "text": "expected a stored integer, got 'five'"}
    assert answered(b"ok five\n", READ) == (WrongAnswer, error)


def test_there_is_no_client_for_what_it_does_not_serve(tmp_path: Path) -> None:
    with pytest.raises(UnknownName, match="pysyncobj has no client for workload 'bank'; supported: register, set"):
        pysyncobj().client("bank", LocalCluster(tmp_path), "n1")


def test_without_go_the_server_cannot_be_built(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(target, "server_binary", lambda version: tmp_path / "server")
    with pytest.raises(Unsupported, match="hashicorp-raft needs Go"):
        hashicorp_raft().build()


@NEEDS["hashicorp-raft"]
def test_a_run_whose_server_cannot_be_built_says_why(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(target, "server_binary", lambda version: tmp_path / "server")
    monkeypatch.setattr(target, "SOURCES", tmp_path)
    (tmp_path / "main.go").write_text("package main\n\nfunc main() { nonsense }\n")
    outcome = record_and_judge(
        resolve(Plan.build({"target": "hashicorp-raft", "time": 1})), RunFolder.create(tmp_path, "x", 1)
    )
    assert outcome.verdict is Verdict.ERROR
    assert str(outcome.problem).startswith("cannot build the server of hashicorp-raft: ")


@pytest.mark.parametrize("made", [pysyncobj(), hashicorp_raft()])
def test_claims_can_be_judged(made: Any) -> None:
    for claim in made.claims:
        own = load("workloads", claim.workload)()
        assert claim.expect.name in own.expectations
        checker_factory(claim.expect.name)(**own.checker_options(claim.expect.name), **claim.expect.options)


def test_options_are_checked() -> None:
    with pytest.raises(UsageError, match="pysyncobj: snapshot_count must be an integer"):
        pysyncobj(snapshot_count=1)
    with pytest.raises(UsageError, match="pysyncobj: python must be the name or the path of a program"):
        pysyncobj(python="")
    with pytest.raises(UsageError, match="hashicorp-raft: snapshot_count must be an integer"):
        hashicorp_raft(snapshot_count=1)
