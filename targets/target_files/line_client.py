"""Client programs, which read operations and write results as JSON lines."""

import asyncio
import json
from collections.abc import Sequence
from contextlib import suppress
from itertools import count
from typing import Any

from splitbrain.harness.basics.errors import Unsupported
from splitbrain.harness.contracts.client import Failed, Indeterminate
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.history.operation import Operation
from splitbrain.targets.target_files.operations import completed, has_result

LINE_BYTES_MAX = 64 << 20

LINGERS_S = 0.5
"""The number of seconds that a shared client program gets to close a client, before the run may end."""

TYPES = ("ok", "fail", "info", "error")
"""The response types of a client program.

`ok` means success, `fail` means definite failure, and `info` means an indeterminate outcome. `error` reports a problem
in the client and ends the run.
"""


class ClientProgram:
    """A running client program, which performs operations for one or more clients.

    The `client` field of a response holds the number of the client that the response is for. The program may omit the
    field while only one client is waiting.
    """

    def __init__(self, cluster: Cluster, name: str, argv: Sequence[str]) -> None:
        self._cluster = cluster
        self._name = name
        self._argv = argv
        self._waiting: dict[int, asyncio.Future[dict[str, Any]]] = {}
        self._writer: asyncio.StreamWriter | None = None
        self._listening: asyncio.Task[None] | None = None
        self._problem: Exception = ConnectionError("the client program was not started")

    @property
    def running(self) -> bool:
        """Whether the program is running and accepts requests."""
        return self._listening is not None and not self._listening.done()

    async def start(self) -> None:
        """Starts the program. Raises `ClusterError`."""
        connected = await self._cluster.start_client(self._name, self._argv)
        reader, self._writer = await asyncio.open_connection(sock=connected, limit=LINE_BYTES_MAX)
        self._listening = asyncio.create_task(self._listen(reader))

    async def ask(self, client: int, message: dict[str, Any]) -> dict[str, Any]:
        """Sends `message` on behalf of the client numbered `client`, and returns the program's response.

        Raises `ConnectionError` if the program has exited, and `Unsupported` if the response is invalid.
        """
        if not self.running or self._writer is None:
            raise self._problem
        answer: asyncio.Future[dict[str, Any]] = asyncio.get_running_loop().create_future()
        self._waiting[client] = answer
        try:
            self.tell({"client": client, **message})
            return await answer
        finally:
            self._waiting.pop(client, None)

    def tell(self, message: dict[str, Any]) -> None:
        if self._writer is not None and self.running:
            self._writer.write(json.dumps(message).encode() + b"\n")

    async def end(self) -> None:
        if self._listening is not None:
            self._listening.cancel()
        if self._writer is not None:
            self._writer.close()
            with suppress(OSError):
                await self._writer.wait_closed()
        await self._cluster.end_client(self._name)

    async def _listen(self, reader: asyncio.StreamReader) -> None:
        self._problem = ConnectionError("the client program has ended: see clients/clients.log")
        try:
            while line := await reader.readline():
                self._take(line)
        except OSError:  # treated as the end of the output
            pass
        except ValueError:
            self._problem = Unsupported(f"the client program wrote a line of more than {LINE_BYTES_MAX:,} bytes")
        except Unsupported as problem:
            self._problem = problem
        finally:
            if self._writer is not None:
                self._writer.close()
            for waiting in self._waiting.values():
                if not waiting.done():
                    waiting.set_exception(self._problem)

    def _take(self, line: bytes) -> None:
        with suppress(ValueError, TypeError, RecursionError):
            answer = json.loads(line)
            if isinstance(answer, dict) and answer.get("type") in TYPES:
                alone = next(iter(self._waiting)) if len(self._waiting) == 1 else 0
                waiting = self._waiting.get(answer.get("client", alone))
                if waiting is not None and not waiting.done():
                    waiting.set_result(answer)
                return
        if not line.endswith(b"\n"):  # the program died while writing it, so the operation is indeterminate
            return
        raise Unsupported(
            f"the client program wrote {line[:200].decode('utf-8', 'replace').strip()!r}: expected a line such as "
            '{"type": "ok", "value": 3}, with "fail" or "info" in place of "ok"'
        )


class Programs:
    """The client programs of one run. Either each client has its own program, or all clients share one program."""

    def __init__(self, *, shared: bool) -> None:
        self._shared = shared
        self._numbers = count(1)
        self._one: ClientProgram | None = None
        self._starting = asyncio.Lock()

    async def for_client(self, cluster: Cluster, argv: Sequence[str]) -> tuple[int, ClientProgram]:
        """Allocates a number for a new client, and starts a client program if needed.

        Returns the number and the program.
        """
        number = next(self._numbers)
        if not self._shared:
            program = ClientProgram(cluster, str(number), argv)
            await program.start()
            return number, program
        async with self._starting:
            if self._one is None or not self._one.running:
                self._one = ClientProgram(cluster, f"all-{number}", argv)
                await self._one.start()
            return number, self._one

    async def leave(self, number: int, program: ClientProgram) -> None:
        """Detaches the client `number` from `program`, and stops the program unless it is shared.

        A shared program ends with the cluster. While the nodes are down, all of its clients are replaced again and
        again, and starting the program each time would cost more than the rest of the run.
        """
        if self._shared:
            program.tell({"client": number, "type": "close"})
            await asyncio.sleep(LINGERS_S)
        else:
            await program.end()


class LineClient:
    """A client that sends its operations to a client program.

    `node` holds the name, host and port of the node to contact, and the list of all nodes. These fields are added to
    every request.
    """

    def __init__(
        self, programs: Programs, cluster: Cluster, argv: Sequence[str], workload: str, node: dict[str, Any]
    ) -> None:
        self._programs = programs
        self._cluster = cluster
        self._argv = argv
        self._workload = workload
        self._node = node
        self._names = {each[field]: each["name"] for each in node.get("nodes", ()) for field in ("host", "name")}
        self.server: str | None = None
        self._number = 0
        self._program: ClientProgram | None = None

    async def open(self) -> None:
        self._number, self._program = await self._programs.for_client(self._cluster, self._argv)

    async def close(self) -> None:
        """Stops the program, or notifies a shared program that this client has closed."""
        if self._program is not None:
            await self._programs.leave(self._number, self._program)

    async def invoke(self, op: Operation) -> Operation:
        """Sends the operation to the program. Raises `Failed` or `Indeterminate` according to the response."""
        assert self._program is not None, "open"
        message = {
            "type": "invoke",
            "workload": self._workload,
            **self._node,
            "f": op.f,
            "key": op.key,
            "value": op.value,
        }
        self.server = None
        answer = await self._program.ask(self._number, message)
        self.server = self._names.get(str(answer.get("server")))
        if answer["type"] == "ok":
            if has_result(self._workload, op.f) and "value" not in answer:
                raise Unsupported(
                    f'the response of the client program to {op.f!r} has no "value"; send null if there is none'
                )
            return completed(self._workload, op, answer.get("value"))
        error = answer.get("error", "the client program gave no reason")
        if answer["type"] == "error":
            raise Unsupported(str(error))
        raise Failed(error) if answer["type"] == "fail" else Indeterminate(error)
