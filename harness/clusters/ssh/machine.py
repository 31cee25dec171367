"""The controller's handle to one remote machine: a persistent SSH connection and the agent that runs there."""

from __future__ import annotations

import time
from collections.abc import Mapping
from contextlib import suppress
from typing import TYPE_CHECKING, Any

from splitbrain.harness.clusters.linux.agent.byte_streams import StreamChannel
from splitbrain.harness.clusters.linux.agent.protocol import decode, encode, unpack_error
from splitbrain.harness.clusters.linux.agent.remote import Agent
from splitbrain.harness.clusters.ssh import connection, upload
from splitbrain.harness.clusters.ssh.channel import SshStream
from splitbrain.harness.clusters.ssh.hosts import Access, Host
from splitbrain.harness.contracts.errors import ClusterError, HarnessError, SplitbrainError

if TYPE_CHECKING:
    from paramiko import Channel, SSHClient

BOOT_TIMEOUT_S = 60.0
LEAVE_TIMEOUT_S = 40.0
_ANSWER_BYTES_MAX = 1 << 20


class Machine:
    """A remote machine. All methods except `attach` block. `agent` remains the same object across reconnections."""

    def __init__(self, host: Host, access: Access, run: str, *, lease_s: float = 60.0) -> None:
        self.host = host
        self.agent = Agent(lease_s=lease_s)
        self._access = access
        self._run = run
        self._lease_s = lease_s
        self._client: SSHClient | None = None
        self._channel: Channel | None = None
        self._rest = b""
        self._touched = False

    def open(self, order: Mapping[str, Any], program: bytes) -> dict[str, Any]:
        """Connects to the machine, uploads the agent, and sends the configuration `order` to the agent. Returns the
        agent's reply.

        If the agent replies with an error, raises that error with the machine's name as a prefix. Raises `ClusterError`
        if the connection fails or the agent does not start.
        """
        self.hang_up()
        self._client = connection.connect(self.host, self._access, silence_s=self._lease_s)
        transport = self._client.get_transport()
        assert transport is not None, "connected"
        try:
            channel = transport.open_session(timeout=connection.TIMEOUT_S)
            channel.settimeout(BOOT_TIMEOUT_S)
            channel.exec_command(upload.command(self._run, len(program), sudo=self._sudo()))
            self._touched = True
            return self._handshake(channel, program + encode(order))
        except SplitbrainError as problem:
            self.hang_up()
            raise type(problem)(f"{self.host}: {problem}") from None
        except Exception as problem:  # paramiko's errors, and any from the threads of a broken transport
            self.hang_up()
            raise ClusterError(f"{self.host}: cannot start the agent: {problem or type(problem).__name__}") from None

    def attach(self) -> None:
        """Connects the `agent` handle to the open SSH channel. The handle uses the current event loop until the
        connection ends."""
        assert self._channel is not None, "open"
        self.agent.attach(StreamChannel(SshStream(self._channel, self._rest)))

    def end(self, program: bytes) -> None:
        """Undoes all changes on the machine, removes the run's files, and closes the connection. Idempotent. Raises
        `ClusterError` if the machine does not confirm the cleanup."""
        if not self._touched:
            self.hang_up()
            return
        try:
            if not self._stopped():
                self.ask("clean", program)
        except HarnessError as problem:
            raise ClusterError(
                f"{problem}. The machine undoes all faults by itself within {self._lease_s:g} s; `splitbrain clean "
                f"--hosts {self.host}` removes the remaining files"
            ) from problem
        finally:
            self.hang_up()
        self._touched = False

    def ask(self, do: str, program: bytes) -> dict[str, Any]:
        """Runs an agent for a single task and returns the agent's reply once the agent has exited.

        `do` is the task, either `probe` or `clean`. Raises the same errors as `open`.
        """
        try:
            answer = self.open({"do": do}, program)
            if not self._exited():
                raise ClusterError(f"{self.host}: the agent for `{do}` did not exit")
            return answer
        finally:
            self.hang_up()

    def _stopped(self) -> bool:
        if self._channel is None:
            return False
        try:
            self._channel.sendall(encode({"do": "stop"}))
        except (OSError, EOFError):
            return False
        return self._exited()

    def _exited(self) -> bool:
        """Returns whether the agent exits successfully within `LEAVE_TIMEOUT_S`."""
        channel, client = self._channel, self._client
        transport = client.get_transport() if client is not None else None
        if channel is None or transport is None:
            return False
        deadline = time.monotonic() + LEAVE_TIMEOUT_S
        while not channel.status_event.wait(0.05):
            if not transport.is_active() or time.monotonic() >= deadline:
                return False
        return channel.exit_status == 0

    def _handshake(self, channel: Channel, request: bytes) -> dict[str, Any]:
        with suppress(OSError):  # the agent has already exited, and its output explains why
            channel.sendall(request)
        answer = bytearray()
        while b"\n" not in answer and len(answer) < _ANSWER_BYTES_MAX:
            data = channel.recv(65536)
            if not data:
                raise ClusterError(self._refusal(channel))
            answer += data
        line, _, self._rest = bytes(answer).partition(b"\n")
        try:
            reply = decode(line)
        except ValueError:
            raise ClusterError(f"expected the agent's response, but the login shell printed: {line[:80]!r}") from None
        if isinstance(reply.get("error"), dict):
            raise unpack_error({name: plain(text) for name, text in reply["error"].items()})
        reply["removed"] = [plain(one) for one in reply.get("removed", ())]
        reply["powers"] = {name: why and plain(why) for name, why in reply.get("powers", {}).items()}
        channel.settimeout(None)
        self._channel = channel
        return reply

    def _refusal(self, channel: Channel) -> str:
        raw = b""
        while len(raw) < 4096 and (more := channel.recv_stderr(4096)):
            raw += more
        lines = raw.decode("utf-8", "replace").strip().splitlines()
        last_line = plain(lines[-1] if lines else "")[:200]
        if "sudo" in last_line:
            return f"{last_line} (the agent needs root: allow this user sudo without a password, or log in as root)"
        if "python3" in last_line:
            return f"{last_line} (the agent needs python3 3.11 or later)"
        return f"the agent exited at startup: {last_line or 'no output'}"

    def _sudo(self) -> bool:
        if self._access.sudo is not None:
            return self._access.sudo
        return self._user() != "root"

    def _user(self) -> str:
        transport = self._client.get_transport() if self._client is not None else None
        return (transport.get_username() or "") if transport is not None else ""

    def hang_up(self) -> None:
        """Closes the connection, which makes the agent exit. Idempotent."""
        self.agent.close()
        client, self._client, self._channel = self._client, None, None
        if client is not None:
            client.close()


def plain(text: object) -> str:
    """Returns text from a remote machine without characters that could control a terminal."""
    return "".join(char if char.isprintable() else "?" for char in str(text))[:2000]
