"""An nftables table, owned by this process, that sends a node's outgoing packets to a queue.

    table ip NAME {  # owned: the kernel removes the table when the process exits
        chain output {
            type filter hook output priority -150;
            meta priority != COPY  ip daddr PEER  counter  xt target NFQUEUE (queue N, bypass)
            ...
        }
    }

The table is created over netlink rather than with `nft` or `iptables`, for two reasons. First, only netlink lets the
process that forwards the packets own the table (Linux 5.12). Second, some kernels lack nft's `queue` statement and have
only the NFQUEUE target of iptables. The `iptables` program would put that target in a shared table, where the rules
would outlive the process.

TCP would notice a packet that is dropped at the output hook, but TCP treats a queued packet as sent. This process later
sends a copy of each queued packet. The rules recognise a copy by an otherwise unused packet priority (`COPY`). A packet
mark is not used, because a mark might match another program's rule or route.
"""

from __future__ import annotations

import socket
import struct
from collections.abc import Sequence

from splitbrain.harness.clusters.linux.delays.netlink import (
    ACK,
    CREATE,
    ask,
    attribute,
    message,
    nested,
    number,
    opened,
    text,
)

COPY = 0x0B1D0000
"""The priority that the delay daemon sets on the packets it sends. These packets are copies of queued packets, and the
priority keeps them from being queued again.

tc reads this priority as a class of a nonexistent qdisc.
"""

_EARLY_COPY = COPY + 1
"""The priority of the copies of a daemon that selects packets by port.

Such a daemon sees packets first, and its copies then pass through any other daemon, so that the delays add up.
"""

_LATE_COPY = COPY - 1
"""The priority of the copies of a daemon that delays the links between regions. Such a daemon sees packets last."""

CHAIN = "output"
PRIORITY = -150

_BEGIN, _END = 16, 17
_NFTABLES = 10
_NEW_TABLE, _NEW_CHAIN, _NEW_RULE = (_NFTABLES << 8 | kind for kind in (0, 3, 6))
_OWNED = 2
_LOCAL_OUT = 3
_REGISTER = 1
_EQUAL, _DIFFERENT, _AT_MOST, _AT_LEAST = 0, 1, 3, 5
_NETWORK_HEADER, _DESTINATION = 1, 16
_TRANSPORT_HEADER, _SOURCE_PORT = 2, 0
_META_PRIORITY, _META_PROTOCOL = 2, 16
_BYPASS = 1


def copy_priority(peers: Sequence[str]) -> int:
    """Returns the priority that marks the copies of the packets for `peers`."""
    if any("@" in peer for peer in peers):
        return _LATE_COPY
    return _EARLY_COPY if any(":" in peer for peer in peers) else COPY


def queue_to(name: str, owner: str, peers: Sequence[str], queue: int) -> socket.socket:
    """Creates a table that sends packets for `peers` to the queue numbered `queue`. Returns the netlink socket that
    owns the table. Closing the socket removes the table. Raises OSError.

    A peer is an address, or `ADDRESS:FIRST-LAST` to select only the TCP packets from a range of local ports. The peer
    `ADDRESS@MS` is in another region: its packets are always delayed by that many milliseconds.
    """
    netlink = opened()
    family = socket.AF_INET
    table = text(1, name)
    hook = nested(4, number(1, _LOCAL_OUT), number(2, PRIORITY - (copy_priority(peers) - COPY)))
    parts = [
        message(_NEW_TABLE, ACK | CREATE, family, 0, table + number(2, _OWNED)),
        message(_NEW_CHAIN, ACK | CREATE, family, 0, table + text(3, CHAIN) + hook + text(7, "filter")),
        *(message(_NEW_RULE, ACK | CREATE | 0x800, family, 0, table + _rule(peer, owner, queue)) for peer in peers),
    ]
    batch = message(_BEGIN, 0, 0, _NFTABLES) + b"".join(parts) + message(_END, 0, 0, _NFTABLES)
    try:
        ask(netlink, batch, len(parts))
    except OSError:
        netlink.close()
        raise
    return netlink


def _rule(peer: str, owner: str, queue: int) -> bytes:
    target = struct.pack("=HHHxx", queue, 1, _BYPASS)
    address, _, ports = peer.partition("@")[0].partition(":")
    copies = range(_LATE_COPY, copy_priority([peer]) + 1)  # those of this daemon, and of the daemons that follow it
    expressions = nested(
        4,
        _expression("meta", number(1, _REGISTER) + number(2, _META_PRIORITY)),
        *(_expression("cmp", _compare(_DIFFERENT, struct.pack("=I", own))) for own in copies),
        _expression(
            "payload", number(1, _REGISTER) + number(2, _NETWORK_HEADER) + number(3, _DESTINATION) + number(4, 4)
        ),
        _expression("cmp", _compare(_EQUAL, socket.inet_aton(address))),
        *(_from_ports(*map(int, ports.split("-"))) if ports else ()),
        _expression("counter", b""),
        _expression("target", text(1, "NFQUEUE") + number(2, 3) + attribute(3, target)),
    )
    comment = owner.encode()[:127] + b"\0"
    return text(2, CHAIN) + expressions + attribute(7, bytes([0, len(comment)]) + comment)


def _from_ports(first: int, last: int) -> list[bytes]:
    source_port = number(1, _REGISTER) + number(2, _TRANSPORT_HEADER) + number(3, _SOURCE_PORT) + number(4, 2)
    return [
        _expression("meta", number(1, _REGISTER) + number(2, _META_PROTOCOL)),
        _expression("cmp", _compare(_EQUAL, bytes([socket.IPPROTO_TCP]))),
        _expression("payload", source_port),
        _expression("cmp", _compare(_AT_LEAST, struct.pack("!H", first))),
        _expression("cmp", _compare(_AT_MOST, struct.pack("!H", last))),
    ]


def _expression(name: str, data: bytes) -> bytes:
    return nested(1, text(1, name), nested(2, data))


def _compare(operation: int, value: bytes) -> bytes:
    return number(1, _REGISTER) + number(2, operation) + nested(3, attribute(1, value))
