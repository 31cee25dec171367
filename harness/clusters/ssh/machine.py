"""The controller's handle to one remote machine: a persistent SSH connection and the agent that runs there."""

import asyncio
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from splitbrain.harness.basics.errors import ClusterError, HarnessError, SplitbrainError
from splitbrain.harness.clusters.agent.protocol import CHUNK, StreamChannel, decode, encode, unpack_error
from splitbrain.harness.clusters.agent.remote import (
    Agent,
)
from splitbrain.harness.clusters.ssh.connection import Access, Host, Login, Session, plain_text
from splitbrain.harness.clusters.ssh.tunnel import Tunnel
from splitbrain.harness.clusters.ssh.upload import boot_command

LEAVE_TIMEOUT_S = 40.0


class Machine:
    """A remote machine. `agent` and `tunnel` remain the same objects across reconnections.

    `attach` and `detach` belong to the event loop. The other methods block.
    """

    def __init__(self, host: Host, access: Access, run: str, *, lease_s: float = 60.0) -> None:
        self.host = host
        self.agent = Agent(lease_s=lease_s)
        self.tunnel = Tunnel(self.agent)
        self._access = access
        self._run = run
        self._lease_s = lease_s
        self._program = b""
        self._session: Session | None = None
        self._has_files = False

    def log_in(self, program: bytes) -> tuple[Login, Session]:
        """Connects to the machine, which then waits for `start` to upload `program`. Raises `SplitbrainError`."""
        self.hang_up()
        login = Login.of(self.host, self._access)
        sudo = login.user != "root" if self._access.sudo is None else self._access.sudo
        self._program = program
        self._session = Session(login, boot_command(self._run, len(program), sudo=sudo), silence_s=self._lease_s)
        return login, self._session

    def start(self, order: Mapping[str, Any]) -> dict[str, Any]:
        """Uploads the agent, sends it the configuration `order`, and returns its reply.

        If the agent replies with an error, raises that error with the machine's name as a prefix. Raises `ClusterError`
        if the agent does not start.
        """
        assert self._session is not None, "logged in"
        self._has_files |= order["do"] == "run"
        try:
            return _handshake(self._session, self._program + encode(order))
        except SplitbrainError as problem:
            self.hang_up()
            raise type(problem)(f"{self.host}: {problem}") from None
        except OSError as problem:
            self.hang_up()
            raise ClusterError(f"{self.host}: cannot start the agent: {problem}") from None

    async def attach(self) -> None:
        """Connects the `agent` handle to the started agent, until `detach` or the end of the connection."""
        assert self._session is not None, "started"
        self.agent.attach(StreamChannel(_Stream(*await asyncio.open_connection(sock=self._session.socket.dup()))))

    async def detach(self) -> None:
        """Ends the tunnel's connections, and the use of the `agent` handle. The agent keeps running."""
        self.agent.close()
        await self.tunnel.close()

    def end(self) -> None:
        """Undoes all changes on the machine, removes the run's files, and closes the connection. Idempotent. Raises
        `ClusterError` if the machine does not confirm the cleanup."""
        try:
            if self._has_files and not self.stop():
                self.clean(self._program)
        except HarnessError as problem:
            raise ClusterError(
                f"{problem}. The machine undoes all faults by itself within {self._lease_s:g} s; `splitbrain clean "
                f"--hosts {self.host}` removes the remaining files"
            ) from problem
        finally:
            self.hang_up()
        self._has_files = False

    def clean(self, program: bytes) -> list[str]:
        """Removes what this run and dead runs have left on the machine, and returns it. Raises `SplitbrainError`."""
        try:
            self.log_in(program)
            removed: list[str] = self.start({"do": "clean"})["removed"]
            self.stop()
            return removed
        finally:
            self.hang_up()

    def hang_up(self) -> None:
        """Closes the connection, which makes the agent exit. Idempotent."""
        session, self._session = self._session, None
        if session is not None:
            session.close()

    def stop(self) -> bool:
        """Tells the agent to stop, waits for its exit, and returns whether it has removed everything."""
        if self._session is None:
            return False
        with suppress(OSError):
            self._session.socket.settimeout(LEAVE_TIMEOUT_S)
            self._session.socket.sendall(encode({"do": "stop"}))
            while self._session.socket.recv(CHUNK):  # ssh exits only when its output has been read
                pass
        return self._session.exit_status() == 0


class _Stream:
    """A `harness.clusters.agent.protocol.Stream` over a socket."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader = reader
        self._writer = writer

    async def read(self) -> bytes:
        return await self._reader.read(CHUNK)

    async def write(self, data: bytes) -> None:
        if self._writer.is_closing():
            raise ConnectionResetError("the stream is closed")
        self._writer.write(data)
        await self._writer.drain()

    def close(self) -> None:
        self._writer.transport.abort()


def _handshake(session: Session, request: bytes) -> dict[str, Any]:
    with suppress(ConnectionError):  # the agent has already exited, and its output explains why
        # Unlike `sendall`, `send` has its own timeout for each part, so a slow upload succeeds.
        rest = memoryview(request)
        while rest:
            rest = rest[session.socket.send(rest) :]
    line = session.read_line()
    if not line:
        raise ClusterError(_refusal(session.errors()))
    try:
        reply = decode(line)
    except ValueError:
        raise ClusterError(f"expected the agent's response, but the machine printed: {line[:80]!r}") from None
    if isinstance(reply.get("error"), dict):
        raise unpack_error({name: plain_text(text) for name, text in reply["error"].items()})
    reply["removed"] = [plain_text(one) for one in reply.get("removed", ())]
    reply["powers"] = {name: why and plain_text(why) for name, why in reply.get("powers", {}).items()}
    return reply


def _refusal(errors: str) -> str:
    lines = errors.strip().splitlines()
    last_line = plain_text(lines[-1] if lines else "")[:200]
    if "sudo" in last_line:
        return f"{last_line} (the agent needs root: allow this user sudo without a password, or log in as root)"
    if "python3" in last_line:
        return f"{last_line} (the agent needs python3 3.11 or later)"
    return f"the agent exited at startup: {last_line or 'no output'}"
