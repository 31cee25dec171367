"""An nftables table, owned by this process, that sends a node's packets to a queue.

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

A chain `input` does the same for arriving packets. Their copies reach the node through its loopback device.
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
from splitbrain.harness.clusters.linux.delays.queue import NUMBERS

COPY = 0x0B1D0000
"""The priority that the delay daemon sets on the packets it sends. These packets are copies of queued packets, and the
priority keeps them from being queued again.

tc reads this priority as a class of a nonexistent qdisc.
"""

_EARLY_COPY = COPY + 1
"""The lowest priority of the copies of a daemon that selects packets by port. Each such daemon has its own.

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
_INPUT = "input"
_HOOKS = {_INPUT: 1, CHAIN: 3}
_REGISTER = 1
_EQUAL, _DIFFERENT, _AT_MOST, _AT_LEAST = 0, 1, 3, 5
_NETWORK_HEADER, _SOURCE, _DESTINATION = 1, 12, 16
_TRANSPORT_HEADER, _SOURCE_PORT, _DESTINATION_PORT = 2, 0, 2
_META_PRIORITY, _META_PROTOCOL = 2, 16
_BYPASS = 1


def copy_priority(peers: Sequence[str], queue: int = NUMBERS[0]) -> int:
    """Returns the priority that marks the copies of the packets for `peers` that pass through `queue`."""
    if any("@" in peer for peer in peers):
        return _LATE_COPY
    return _EARLY_COPY + NUMBERS.index(queue) if any(":" in peer for peer in peers) else COPY


def queue_to(name: str, owner: str, peers: Sequence[str], queue: int) -> socket.socket:
    """Creates a table that sends packets for `peers` to the queue numbered `queue`. Returns the netlink socket that
    owns the table. Closing the socket removes the table. Raises OSError.

    A peer is an address, or `ADDRESS:FIRST-LAST` to select only the TCP packets from a range of local ports. The peer
    `ADDRESS@MS` is in another region: its packets are always delayed by that many milliseconds. With ports,
    the address may be a range too, and a leading `<` selects the packets from the peer instead of those to it.
    """
    netlink = opened()
    family = socket.AF_INET
    table = text(1, name)
    own = copy_priority(peers, queue)
    parts = [message(_NEW_TABLE, ACK | CREATE, family, 0, table + number(2, _OWNED))]
    for chain in dict.fromkeys(map(_chain_of, peers)):
        hook = nested(4, number(1, _HOOKS[chain]), number(2, PRIORITY - (own - COPY)))
        parts.append(message(_NEW_CHAIN, ACK | CREATE, family, 0, table + text(3, chain) + hook + text(7, "filter")))
    parts += [message(_NEW_RULE, ACK | CREATE | 0x800, family, 0, table + _rule(peer, owner, queue)) for peer in peers]
    batch = message(_BEGIN, 0, 0, _NFTABLES) + b"".join(parts) + message(_END, 0, 0, _NFTABLES)
    try:
        ask(netlink, batch, len(parts))
    except OSError:
        netlink.close()
        raise
    return netlink


def _chain_of(peer: str) -> str:
    return _INPUT if peer.startswith("<") else CHAIN


def _rule(peer: str, owner: str, queue: int) -> bytes:
    target = struct.pack("=HHHxx", queue, 1, _BYPASS)
    chain = _chain_of(peer)
    addresses, _, ports = peer.removeprefix("<").partition("@")[0].partition(":")
    address_at, port_at = (_SOURCE, _DESTINATION_PORT) if chain == _INPUT else (_DESTINATION, _SOURCE_PORT)
    copies = range(_LATE_COPY, copy_priority([peer], queue) + 1)  # those of this daemon, and of the daemons after it
    expressions = nested(
        4,
        _expression("meta", number(1, _REGISTER) + number(2, _META_PRIORITY)),
        *(_expression("cmp", _compare(_DIFFERENT, struct.pack("=I", own))) for own in copies),
        *_within(_NETWORK_HEADER, address_at, [socket.inet_aton(address) for address in addresses.split("-")]),
        *(_with_ports(port_at, ports) if ports else ()),
        _expression("counter", b""),
        _expression("target", text(1, "NFQUEUE") + number(2, 3) + attribute(3, target)),
    )
    comment = owner.encode()[:127] + b"\0"
    return text(2, chain) + expressions + attribute(7, bytes([0, len(comment)]) + comment)


def _with_ports(offset: int, ports: str) -> list[bytes]:
    return [
        _expression("meta", number(1, _REGISTER) + number(2, _META_PROTOCOL)),
        _expression("cmp", _compare(_EQUAL, bytes([socket.IPPROTO_TCP]))),
        *_within(_TRANSPORT_HEADER, offset, [struct.pack("!H", int(port)) for port in ports.split("-")]),
    ]


def _within(header: int, offset: int, bounds: Sequence[bytes]) -> list[bytes]:
    """Returns the expressions that compare a field of a header with one value, or with a first and a last one."""
    field = number(1, _REGISTER) + number(2, header) + number(3, offset) + number(4, len(bounds[0]))
    operations = (_EQUAL,) if len(bounds) == 1 else (_AT_LEAST, _AT_MOST)
    return [_expression("payload", field), *(_expression("cmp", test) for test in map(_compare, operations, bounds))]


def _expression(name: str, data: bytes) -> bytes:
    return nested(1, text(1, name), nested(2, data))


def _compare(operation: int, value: bytes) -> bytes:
    return number(1, _REGISTER) + number(2, operation) + nested(3, attribute(1, value))
