"""Detection of the packet faults that this machine supports.

Each fault is tried in a temporary network namespace. A process that cannot create namespaces, such as the agent in a
Docker sidecar, tries the faults on its own loopback device.
"""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from functools import cache

from splitbrain.harness.clusters.linux import commands, nft, tc
from splitbrain.harness.clusters.linux.delays.started import Delays
from splitbrain.harness.contracts.cluster import PACKETS, Shape
from splitbrain.harness.contracts.errors import ClusterError

_PEER, _OTHER_PEER = "198.18.0.1", "198.18.0.2"
_NAMESPACE = ("unshare", "--net", "--")
_DEVICE = "lo"


def problems() -> Mapping[str, str | None]:
    """Maps each packet capability to the reason why it is unavailable. An available capability maps to None.

    The keys are "reject" and the names in `harness.contracts.cluster.PACKETS`. The caller needs the privilege to
    configure the network.
    """
    filtering = nft.problem("inet")

    def queueing(instead: str) -> str | None:
        refused = filtering or queueing_problem()
        return refused and f"{instead}, and its packets cannot be queued to a program instead: {refused}"

    if not has_netem():
        delaying = duplicating = queueing("this kernel has no netem")
    else:
        delaying = None
        duplicating = None if _copies_on_links() else queueing("this kernel's netem duplicates on one link only")
    return {
        "reject": filtering,
        **dict.fromkeys(PACKETS, delaying),
        "duplicate": duplicating,
        "loss": filtering,
        "rate": _tc_problem("htb"),
    }


@cache
def has_netem() -> bool:
    """Returns whether tc and the kernel support both the netem and htb qdiscs. htb is needed to apply netem only to
    selected peers."""
    return _tc_problem("htb") is None and _tc_problem("netem", "delay", "1ms") is None


def netem_does(shape: Shape) -> bool:
    """Returns whether netem can apply `shape` to every link of a node. Some kernels, such as 6.12.50, allow packet
    duplication only if the device has a single netem qdisc."""
    return has_netem() and (not shape.duplicate or _copies_on_links())


@cache
def _copies_on_links() -> bool:
    wanted = Shape(duplicate=0.5)
    tree = tc.create(_DEVICE, 1, [_PEER, _OTHER_PEER]) + tc.reshape(_DEVICE, 1, 2, wanted, netem=True)
    try:
        if not _unshared():
            listed = commands.run(["tc", "-j", "qdisc", "show", "dev", _DEVICE]).out
            if tc.root(listed.decode("utf-8", "replace"))[1] != "0:":
                return False  # another program's qdisc, which the test would delete
        done = commands.run([*_unshared(), "tc", "-batch", "-"], tree.encode())
        if not _unshared():
            commands.run(["tc", "qdisc", "del", "dev", _DEVICE, "root"])
    except ClusterError:
        return False
    return not done.code


@cache
def _unshared() -> Sequence[str]:
    """Returns the command prefix that creates a temporary network namespace, or () if that is not permitted."""
    try:
        refused = commands.run([*_NAMESPACE, "true"]).code
    except ClusterError:
        refused = 1
    return () if refused else _NAMESPACE


@cache
def _tc_problem(kind: str, *options: str) -> str | None:
    if commands.found("tc") is None:
        return "tc is not installed (on Debian: apt-get install iproute2)"
    try:
        done = commands.run([*_unshared(), "tc", "qdisc", "add", "dev", _DEVICE, "root", kind, *options])
        if not done.code and not _unshared():
            commands.run(["tc", "qdisc", "del", "dev", _DEVICE, "root"])
    except ClusterError as problem:
        return str(problem)
    return f"this kernel has no qdisc {kind}: {done.complaint}" if done.code else None


@cache
def queueing_problem() -> str | None:
    """Returns why the daemon that delays packets cannot run, or None if it can."""

    def entering(argv: Sequence[str]) -> list[str]:
        return [*_unshared(), *argv]

    try:
        Delays(entering, f"{nft.PREFIX}probe", f"probe:{os.getpid()}", [_PEER]).stop()
    except ClusterError as problem:
        return str(problem)
    return None
