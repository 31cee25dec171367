"""The addresses of the machines, and the experiments that show who reaches them.

Each agent listens on a free port of its address. The controller and the other agents try to connect to it. A route in
the controller's table would prove nothing, because a default route matches every private address too.
"""

import asyncio
import socket
from collections.abc import Awaitable, Callable, Collection
from contextlib import suppress
from dataclasses import dataclass
from ipaddress import IPv4Address

from splitbrain.harness.basics.errors import ClusterError, UsageError
from splitbrain.harness.clusters.linux.node import dial
from splitbrain.harness.clusters.ssh.connection import plain_text
from splitbrain.harness.clusters.ssh.machine import Machine

DIRECT_TIMEOUT_S = 2.0
"""The time for the controller's attempt, which allows for one lost packet. A wrong result only costs speed."""

ANSWER_TIMEOUT_S = 10.0
"""The time for an agent's attempt. It allows for three lost packets (7 s), because a wrong result may refuse a run."""

_ADVICE = "set 'addresses' to the addresses at which the nodes reach each other"

Dial = Callable[[str, int], Awaitable[socket.socket]]


@dataclass(frozen=True, slots=True)
class Site:
    """A machine in its network. Its node uses `address`, and its SSH connection comes from `origin`.

    The address `is_guessed` if it is neither given nor the address of the host name.
    """

    machine: Machine
    address: str
    origin: str
    is_guessed: bool


@dataclass(frozen=True, slots=True)
class Reach:
    """Why the controller cannot connect to a machine's address by itself, and why other machines cannot. None if they
    can."""

    direct: str | None
    peers: str | None


def locate_site(machine: Machine, program: bytes, given: str | None) -> Site:
    """Logs in to a machine. Its default address is the one at which the connection arrives, which is the private one
    behind address translation or a jump host. Raises `SplitbrainError`."""
    login, session = machine.log_in(program)
    if given:
        return Site(machine, given, session.origin, is_guessed=False)
    named = _looked_up(login.host_name)
    address = session.arrival if _ipv4(session.arrival) else next(iter(named), None)
    if address is None:
        raise ClusterError(f"{machine.host}: no IPv4 address of the machine is known: {_ADVICE}")
    return Site(machine, address, session.origin, is_guessed=address not in named)


def check_site(site: Site, sites: Collection[Site]) -> None:
    """Raises `UsageError` if a machine cannot form a cluster with the other `sites`."""
    host, address = site.machine.host, _ipv4(site.address)
    for other in sites:
        if other is site:
            continue
        if other.address == site.address:
            raise UsageError(f"{host} has the same address as {other.machine.host}, {site.address}: {_ADVICE}")
        if address and address.is_loopback:
            raise UsageError(f"{host} has the address {address}, which no other machine can reach: {_ADVICE}")
        if other.address == site.origin:
            raise UsageError(
                f"the connection to {host} comes from {other.machine.host} ({other.address}), so a partition would cut "
                "it, too: neither the machine that runs splitbrain nor a jump host may be a node"
            )


async def survey_routes(site: Site, sites: Collection[Site]) -> Reach:
    """Tries to reach a machine from the controller, through its agent, and from the other `sites`. All agents must be
    attached. Raises `ClusterError` if clients have no way to reach the machine."""
    agent, addresses = site.machine.agent, {one.address for one in sites}
    port, word = await agent.call("tunnel.open_beacon", site.address)

    async def dial_from_outside(address: str, port: int) -> socket.socket:
        connected = await dial(address, port)
        if (source := connected.getsockname()[0]) in addresses - {address}:
            connected.close()
            raise ConnectionError(f"a partition would cut off its connections, which come from {source}")
        return connected

    async def attempt(dial: Dial, timeout_s: float = ANSWER_TIMEOUT_S) -> str | None:
        try:
            async with asyncio.timeout(timeout_s):
                with await dial(site.address, port) as connected:
                    heard = await asyncio.get_running_loop().sock_recv(connected, len(word))
        except TimeoutError:
            return f"no answer within {timeout_s:g} s"
        except OSError as problem:
            return plain_text(problem).removeprefix(f"{site.address}:{port}: ")
        return None if heard == word.encode() else "another machine has that address"

    others = [other.machine for other in sites if other is not site]
    direct, *answers = await asyncio.gather(
        attempt(dial_from_outside, DIRECT_TIMEOUT_S), *(attempt(other.tunnel.dial) for other in others)
    )
    if direct and (reason := await attempt(site.machine.tunnel.dial)):
        raise ClusterError(
            f"{site.machine.host}: clients cannot reach {site.address}, neither from this machine ({direct}) nor "
            f"through SSH ({reason})"
        )
    await agent.call("tunnel.close_beacon")
    cut_off = [f"{other.host} ({reason})" for other, reason in zip(others, answers, strict=True) if reason]
    detour = f"clients connect through SSH, because this machine cannot reach {site.address}: {direct}"
    isolation = (
        f"a test port of {site.address} cannot be reached from {', '.join(cut_off)}; unless a firewall admits only "
        f"the ports of the system, {_ADVICE}"
    )
    return Reach(detour if direct else None, isolation if cut_off else None)


def _ipv4(text: str) -> IPv4Address | None:
    with suppress(ValueError):
        return IPv4Address(text)
    return None


def _looked_up(name: str) -> list[str]:
    with suppress(OSError, UnicodeError):  # perhaps only a jump host knows the name
        return [str(found[4][0]) for found in socket.getaddrinfo(name, None, socket.AF_INET, socket.SOCK_STREAM)]
    return []
