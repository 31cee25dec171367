"""Stops this process from connecting to node addresses that exist only inside a `process` cluster.

The nodes of a `process` cluster have addresses that exist only in its namespaces (`addresses.ENCLOSED`). A target
receives these addresses for its configuration files, and may pass them by mistake to a client that opens its own
sockets. That client's requests would leave this machine by the default route, and the store would appear dead. The
guard therefore rejects any call that connects or sends to such an address. The error message explains how to reach the
node instead.

Python's audit hooks cover every library built on `socket` or `subprocess`, on any thread. uvloop bypasses the hooks, so
`harness.clusters.uvloops` calls this module directly. C libraries and other programs can only be stopped by a kernel
routing rule (see `barrier`).
"""

from __future__ import annotations

import logging
import re
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any

from splitbrain.harness.clusters.linux import addresses
from splitbrain.harness.contracts.errors import Unsupported

_log = logging.getLogger(__name__)

_PREFIX = str(addresses.ENCLOSED.network_address).removesuffix("0")
_ADDRESS = re.compile(rf"(?<![\d.]){re.escape(_PREFIX)}[1-9]\d*(?![\d.]*\d)")
"""Matches the IP address of a node, but not the subnet's own address."""

_INSTEAD = (
    "build the client on the socket that `await cluster.dial(node, port)` returns (on a client's own thread: "
    "`asyncio.run_coroutine_threadsafe(cluster.dial(node, port), loop).result()`), or use --cluster docker, "
    "whose nodes are reached by their addresses"
)

_CONNECTS = frozenset(("socket.connect", "socket.sendto", "socket.sendmsg"))
_STARTS = frozenset(("subprocess.Popen", "os.system", "os.exec", "os.posix_spawn"))

_configuring: ContextVar[bool] = ContextVar("configuring", default=False)


class _Watch:
    """The guard's process-wide state. Audit hooks cannot be removed, so the hook is installed only once."""

    hooked = False
    programs = True
    warned = False


def watch(*, programs: bool) -> None:
    """Enables the guard for the rest of this process's life.

    If `programs` is true, the guard also refuses to start a program whose arguments contain a node's address. If
    `programs` is false, the guard only logs a warning about such a program. Pass true if no routing rule blocks the
    nodes' addresses.
    """
    _Watch.programs = programs
    if not _Watch.hooked:
        _Watch.hooked = True
        sys.addaudithook(_audit)


@contextmanager
def configuring() -> Iterator[None]:
    """Allows command lines to contain node addresses while the `with` block runs. A target may need the addresses to
    configure a node, for example to create a certificate."""
    token = _configuring.set(True)
    try:
        yield
    finally:
        _configuring.reset(token)


def check_address(address: Any) -> None:
    """Raises `Unsupported` if a socket address or host is the address of a node."""
    host = address[0] if isinstance(address, tuple) and address else address
    if _Watch.hooked and isinstance(host, str) and (found := _ADDRESS.search(host)):
        _refuse(
            f"{found[0]} is a node's address within its cluster's own network; from here, the connection would leave "
            "this machine"
        )


def check_program(arguments: Any) -> None:
    """Raises `Unsupported`, or logs a warning, if a command line contains the address of a node."""
    if not _Watch.hooked or _configuring.get():
        return
    words = arguments if isinstance(arguments, list | tuple) else [arguments]
    for word in words:
        text = word.decode("utf-8", "replace") if isinstance(word, bytes) else str(word)
        if found := _ADDRESS.search(text):
            why = (
                f"{found[0]} is a node's address within its cluster's own network, which programs started here cannot "
                "reach"
            )
            _refuse(why, only_warn=not _Watch.programs)


def _audit(event: str, arguments: tuple[Any, ...]) -> None:
    if event in _CONNECTS:
        check_address(arguments[1])
    elif event in _STARTS:
        check_program(arguments[0] if event == "os.system" else arguments[1])


def _refuse(why: str, *, only_warn: bool = False) -> None:
    """Raises `Unsupported` unless `only_warn` is set.

    The first call in a process also logs a warning, because a library may swallow the exception.
    """
    if not _Watch.warned:
        _Watch.warned = True
        _log.warning("%s: %s", why, _INSTEAD)
    if not only_warn:
        raise Unsupported(f"{why}: {_INSTEAD}")
