"""Keeps the traffic of a test on this machine when its cluster is real. In the simulator, nothing can leave.

The test then sees the network as in the simulator: the names of nodes resolve, other names do not, and other addresses
are unreachable. An audit hook covers every library that is built on `socket`. For C libraries and other programs, only
name lookups are turned off.
"""

from __future__ import annotations

import errno
import os
import socket
import sys
from collections.abc import Mapping
from ipaddress import IPv4Address, IPv6Address, ip_address
from typing import Any

_NO_LOOKUPS = {"RES_OPTIONS": "attempts:0", "SYSTEMD_NSS_RESOLVE_NETWORK": "0"}
"""The variables with which neither the C library nor systemd's resolver sends a query."""

_SENDS = frozenset({"socket.connect", "socket.sendto", "socket.sendmsg"})
_LOOKUPS = frozenset({"socket.getaddrinfo", "socket.gethostbyname"})

_WHY = "a scenario can reach only the nodes of its system, at system[NAME].host, and this machine's loopback addresses"


def confine(addresses: Mapping[str, str]) -> None:
    """Confines this process for the rest of its life. `addresses` has the address for each name of a node."""
    os.environ.update(_NO_LOOKUPS)
    nodes, own_names = frozenset(addresses.values()), ("", "localhost", socket.gethostname())

    def audit(event: str, arguments: tuple[Any, ...]) -> None:
        if event in _SENDS and arguments[0].family in (socket.AF_INET, socket.AF_INET6) and arguments[1]:
            host = _text(arguments[1][0])
            if host not in nodes and host not in own_names and not _is_local(host):
                raise OSError(errno.ENETUNREACH, f"{host} is unreachable: {_WHY}")
        elif event in _LOOKUPS and (host := _text(arguments[0])) not in own_names and _parsed(host) is None:
            raise socket.gaierror(socket.EAI_NONAME, f"{host} is unknown: {_WHY}")

    sys.addaudithook(audit)
    _resolve_nodes(addresses)


def _resolve_nodes(addresses: Mapping[str, str]) -> None:
    """Makes Python resolve the names of nodes. The C library would need another /etc/hosts, and that needs root."""
    getaddrinfo, gethostbyname = socket.getaddrinfo, socket.gethostbyname

    def with_nodes(host: Any, *arguments: Any, **options: Any) -> Any:
        return getaddrinfo(addresses.get(_text(host), host), *arguments, **options)

    socket.getaddrinfo = with_nodes
    socket.gethostbyname = lambda host: gethostbyname(addresses.get(host, host))


def _text(host: object) -> str:
    return host.decode(errors="replace") if isinstance(host, bytes | bytearray) else str(host or "")


def _parsed(host: str) -> IPv4Address | IPv6Address | None:
    try:
        return ip_address(host)
    except ValueError:
        return None


def _is_local(host: str) -> bool:
    address = _parsed(host)
    return address is not None and (address.is_loopback or address.is_unspecified)
