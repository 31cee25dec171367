"""The client programs of an `ssh` cluster, which run on the controller's machine.

A program connects to a node's address with sockets of its own, and the controller may have no route to that address.
The programs therefore run in a network namespace whose loopback device has the addresses of all nodes. A *gateway*
process holds back the first packet of each connection there (see `harness.clusters.linux.forwarding`), and has the
controller dial the node. The program's connection is accepted only if the node has accepted, so outcomes stay exact.
Any port works, including one that a server announces.

Run as a program, this module is the gateway. Its arguments are the addresses, and its standard input is a socket to
the controller. When that socket closes, it removes the programs' directory and exits.
"""

import asyncio
import os
import shutil
import socket
import subprocess
import sys
import tempfile
from collections.abc import Awaitable, Callable, Collection, Sequence
from pathlib import Path
from types import SimpleNamespace

from splitbrain.harness.basics.errors import ClusterError, Unsupported
from splitbrain.harness.clusters.agent.protocol import UnixChannel, encode
from splitbrain.harness.clusters.agent.remote import Agent
from splitbrain.harness.clusters.agent.server import Server
from splitbrain.harness.clusters.linux import commands, namespaces, nftables, node_output
from splitbrain.harness.clusters.linux.commands import inherited_module_path
from splitbrain.harness.clusters.linux.forwarding import Attempt, Attempts, Switchboard, inode_of, tcp_sockets
from splitbrain.harness.clusters.linux.services import KeptPrograms

_IP_TIMEOUT_S = 60.0

_NO_LEASE_S = 1e9
"""The gateway and the controller share a machine, so each notices the other's end without a lease."""


class Clients:
    """The client programs of one run. The gateway starts with the first program.

    `dial` connects to a port of one of the `addresses`, which may be filled in until then.
    """

    def __init__(self, addresses: Collection[str], dial: Callable[[str, int], Awaitable[socket.socket]]) -> None:
        self._addresses = addresses
        self._dial = dial
        self._environment = {**os.environ, "PYTHONPATH": os.pathsep.join(inherited_module_path())}
        self._logs: Path | None = None
        self._programs: KeptPrograms | None = None
        self._gateway: subprocess.Popen[bytes] | None = None
        self._opening: asyncio.Task[None] | None = None
        self._serving: asyncio.Task[None] | None = None

    async def problem(self) -> str | None:
        """Starts the gateway unless it runs. Returns why this machine cannot start client programs, or None."""
        self._opening = self._opening or asyncio.create_task(self._open())
        try:
            await asyncio.shield(self._opening)
        except ClusterError as problem:
            return f"client programs, Python client classes and scenarios cannot run on this machine: {problem}"
        return None

    async def start(self, name: str, argv: Sequence[str]) -> socket.socket:
        """Raises `Unsupported` if there is a `problem`."""
        if reason := await self.problem():
            raise Unsupported(f"on the ssh cluster, {reason}")
        assert self._gateway is not None and self._programs is not None, "opened"
        as_user = ["--user", "--preserve-credentials"] if os.geteuid() else []
        return self._programs.start(name, ["nsenter", f"--target={self._gateway.pid}", "--net", *as_user, "--", *argv])

    def end(self, name: str) -> None:
        if self._programs is not None:
            self._programs.end(name)

    def copy_logs(self, directory: Path) -> None:
        if self._logs is not None:
            node_output.copy_logs(self._logs, directory)

    def close(self) -> None:
        """Kills the programs and the gateway, and removes the logs. Blocks. Idempotent."""
        if self._programs is not None:
            self._programs.end_all()
        if self._gateway is not None:
            self._gateway.kill()
            self._gateway.wait()
        if self._logs is not None:
            shutil.rmtree(self._logs, ignore_errors=True)

    async def _open(self) -> None:
        if sys.platform != "linux":
            raise ClusterError("they need Linux")
        channel = UnixChannel(self._start_gateway())
        try:
            reply, _ = await channel.receive() or ({"problem": "their gateway exited"}, [])
            if "problem" in reply:
                raise ClusterError(reply["problem"])
        except BaseException:
            channel.close()
            raise
        self._logs = Path(reply["logs"])
        self._programs = KeptPrograms(self._logs, self._environment)
        self._serving = asyncio.create_task(self._serve(channel))

    def _start_gateway(self) -> socket.socket:
        ours, theirs = socket.socketpair()
        with theirs:
            self._gateway = subprocess.Popen(
                [sys.executable, "-P", "-m", __name__, *self._addresses],
                stdin=theirs.fileno(),
                env=self._environment,
                start_new_session=True,
            )
        return ours

    async def _serve(self, channel: UnixChannel) -> None:
        try:
            await Server(channel, {"nodes": SimpleNamespace(dial=self._dial)}, lease_s=_NO_LEASE_S).serve()
        finally:
            channel.close()


def _make_network(addresses: Sequence[str]) -> Attempts:
    """Moves this process into the programs' namespace, and returns its queue. Raises `ClusterError`."""
    is_root = os.geteuid() == 0
    try:
        if not is_root:
            namespaces.become_root_of_user_namespace()
        namespaces.unshare(namespaces.NEWNET)
    except OSError as problem:
        raise ClusterError(namespaces.refusal(problem, root=is_root)) from problem
    steps = ["link set lo up", *(f"address replace {address}/32 dev lo" for address in addresses)]
    done = commands.run(["ip", "-batch", "-"], "\n".join(steps).encode(), _IP_TIMEOUT_S)
    if done.code:
        raise ClusterError(f"ip: {done.complaint}")
    try:
        return Attempts(f"{nftables.PREFIX}gateway", [(1, 65535)])
    except OSError as problem:
        raise ClusterError(f"packets cannot be queued: {problem.strerror}") from problem


async def _forward(control: socket.socket, attempts: Attempts, addresses: Collection[str]) -> None:
    controller = Agent(lease_s=_NO_LEASE_S)
    controller.attach(UnixChannel(control))

    async def reach(attempt: Attempt, _: asyncio.Lock) -> socket.socket | None:
        if str(attempt.address) not in addresses:
            return None
        connected: socket.socket = await controller.call("nodes.dial", str(attempt.address), attempt.port)
        if inode_of(attempt, tcp_sockets()) is None:  # the program has given up
            connected.close()
            return None
        return connected

    with Switchboard(attempts, reach):
        await controller.ended()


def _main(addresses: Sequence[str]) -> None:
    control = socket.socket(fileno=0)
    try:
        attempts = _make_network(addresses)
    except ClusterError as problem:
        control.sendall(encode({"problem": str(problem)}))
        return
    with tempfile.TemporaryDirectory(prefix="splitbrain-clients-", ignore_cleanup_errors=True) as directory:
        control.sendall(encode({"logs": directory}))
        asyncio.run(_forward(control, attempts, addresses))


if __name__ == "__main__":
    _main(sys.argv[1:])
