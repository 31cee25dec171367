"""Network partitions with nftables: one table per run, changed in atomic transactions.

The table's chain first counts and then drops:

    table bridge splitbrain_1a2b3c {
        set f1  { type ipv4_addr . ipv4_addr; counter; elements = { 198.18.0.11 . 198.18.0.12 } }
        set f2  { ... }
        set cut { type ipv4_addr . ipv4_addr; elements = { the union of all sets } }
        chain forward {
            type filter hook forward priority 0;
            ip saddr . ip daddr @f1
            ip saddr . ip daddr @f2
            ip saddr . ip daddr @cut drop comment "<identity of the controller>"
        }
    }

Each fault has a set, and a rule that only counts packets per direction. Only the last rule drops packets. If each fault
had its own drop rule, the first rule would hide packets from the counters of overlapping faults. The kernel commits a
transaction atomically, so no packet sees a partial partition. A change takes 5 to 20 ms, mostly to start `nft`.

The bridge family sees only packets forwarded between bridge ports, so these rules never affect the local traffic
between the controller and a node. If the nodes share no bridge, each receiving node drops the packets instead (see
`inbound`).

This module generates and parses text, and only `run` and `listing` access the kernel. The rules require Linux 5.7
(counters in sets) and nft 0.9.5.
"""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from typing import Any

from splitbrain.harness.clusters.linux import commands
from splitbrain.harness.contracts.errors import ClusterError

PREFIX = "splitbrain_"
"""The prefix of splitbrain's table names. The run's short name follows the prefix."""

TIMEOUT_S = 10.0

_ABSENT = "nft is not installed (on Debian: apt-get install nftables)"

_TABLE = re.compile(r'"table": \{"family": "(\w+)", "name": "([^"]+)"')

Pair = tuple[str, str]
"""A direction of traffic: (source address, destination address)."""

Cuts = Mapping[str, Collection[Pair]]
"""The directions that each fault blocks. The key is the name of the fault's nftables set."""


@dataclass(frozen=True, slots=True)
class Table:
    """An nftables table and its chain. `owner` (at most 128 bytes) is stored in a rule comment to identify the
    creator."""

    name: str
    owner: str
    family: str = "bridge"
    hook: str = "forward"
    priority: int = 0

    @property
    def path(self) -> str:
        """Returns the family and name, as written in nft commands."""
        return f"{self.family} {self.name}"


@dataclass(frozen=True, slots=True)
class Reading:
    """The state of a table, as read from the kernel. `cut` holds the (source, destination) pairs whose packets are
    dropped. `packets` holds the packet count of each pair, keyed by set name."""

    cut: frozenset[Pair]
    packets: Mapping[str, Mapping[Pair, int]]


def create(table: Table) -> str:
    """Returns the transaction that creates the table, with no links cut."""
    return (
        f"add table {table.path}\n"
        f"add chain {table.path} {table.hook} "
        f"{{ type filter hook {table.hook} priority {table.priority}; policy accept; }}\n"
        f"add set {table.path} cut {{ type ipv4_addr . ipv4_addr; }}\n" + _rules(table, ())
    )


def swap(table: Table, before: Cuts, after: Cuts) -> str:
    """Returns an nftables transaction that changes the cut links from `before` to `after`. It keeps the sets of healed
    faults, so their final packet counts stay readable. `forget` deletes those sets later."""
    lines = [
        f"add set {table.path} {name} {{ type ipv4_addr . ipv4_addr; counter; }}"
        for name in after
        if name not in before
    ]
    lines += [
        f"add element {table.path} {name} {_elements(after[name])}"
        for name in after
        if name not in before and after[name]
    ]
    lines += [f"flush chain {table.path} {table.hook}", f"flush set {table.path} cut"]
    union = {pair for pairs in after.values() for pair in pairs}
    if union:
        lines.append(f"add element {table.path} cut {_elements(union)}")
    return "\n".join(lines) + "\n" + _rules(table, tuple(after))


def forget(table: Table, name: str) -> str:
    """Returns the transaction that deletes the set of a healed fault."""
    return f"delete set {table.path} {name}\n"


def delete(family: str, name: str) -> str:
    """Returns the transaction that removes a table. The transaction succeeds even if the table does not exist."""
    return f"add table {family} {name}\ndelete table {family} {name}\n"


def parse(listing: str) -> Reading:
    """Parses the JSON listing of one table (`nft -j list table`)."""
    cut: frozenset[Pair] = frozenset()
    packets: dict[str, dict[Pair, int]] = {}
    dropping = False
    for item in _objects(listing):
        if found := item.get("set"):
            counts = dict(_element(raw) for raw in found.get("elem", ()))
            if found["name"] == "cut":
                cut = frozenset(counts)
            else:
                packets[found["name"]] = counts
        elif rule := item.get("rule"):
            dropping = dropping or any("drop" in statement for statement in rule["expr"])
    # The set's elements have no effect without the drop rule.
    return Reading(cut if dropping else frozenset(), packets)


def owners(listing: str) -> list[str]:
    """Returns the comments of a table's rules. In a table that splitbrain created, a comment holds the controller's
    identity."""
    return [item["rule"]["comment"] for item in _objects(listing) if "comment" in item.get("rule", {})]


def tables(listing: str) -> list[tuple[str, str]]:
    """Returns (family, name) of each table in a listing (`nft -j list tables`) whose name starts with `PREFIX`."""
    # Not parsed as JSON, because nft 1.0.6 prints uninitialized memory as the flags of an owned table.
    return [(family, name) for family, name in _TABLE.findall(listing) if name.startswith(PREFIX)]


def run(text: str, *, check_only: bool = False, enter: commands.Enter = commands.run) -> None:
    """Applies an nftables transaction atomically. To apply it inside a node, pass `ServiceNode.enter` as `enter`.
    Raises `ClusterError` with nft's error message."""
    _nft(["-c", "-f", "-"] if check_only else ["-f", "-"], text, enter)


def listing(*what: str, enter: commands.Enter = commands.run) -> str:
    """Returns the JSON output of `nft list`, e.g. `listing("table", "bridge", name)`."""
    return _nft(["-j", "list", *what], None, enter)


def installed() -> bool:
    """Returns whether nft is installed. Without nft, splitbrain cannot have created any tables."""
    return commands.found("nft") is not None


def problem(family: str) -> str | None:
    """Returns why nftables tables of `family` cannot cut links, or None if they can. The check changes nothing."""
    if not installed():
        return _ABSENT
    table = Table(f"{PREFIX}probe", "probe", family)
    pair = ("198.18.0.1", "198.18.0.2")
    try:
        run(create(table) + swap(table, {}, {"f1": [pair]}), check_only=True)
    except ClusterError as refused:
        return f"the kernel does not support nftables rules of the {family} family: {refused}"
    return None


def _rules(table: Table, names: Collection[str]) -> str:
    rule = f"add rule {table.path} {table.hook} ip saddr . ip daddr"
    counting = [f"{rule} @{name}\n" for name in names]
    return "".join(counting) + f'{rule} @cut drop comment "{table.owner}"\n'


def _elements(pairs: Collection[Pair]) -> str:
    return "{ " + ", ".join(f"{source} . {destination}" for source, destination in sorted(pairs)) + " }"


def _element(raw: Any) -> tuple[Pair, int]:
    # With a counter, an element is {"elem": {"val": VALUE, "counter": {...}}}, without one it is VALUE.
    body = raw.get("elem", {"val": raw})
    source, destination = body["val"]["concat"]
    return (source, destination), body.get("counter", {}).get("packets", 0)


def _objects(listing: str) -> list[dict[str, Any]]:
    objects: list[dict[str, Any]] = json.loads(listing)["nftables"]
    return objects


def _nft(arguments: list[str], text: str | None, enter: commands.Enter) -> str:
    if not installed():
        raise ClusterError(_ABSENT)
    done = enter(["nft", *arguments], (text or "").encode(), TIMEOUT_S)
    if done.code:
        raise ClusterError(f"nft {' '.join(arguments)}: {done.complaint}")
    return done.out.decode("utf-8", "replace")
