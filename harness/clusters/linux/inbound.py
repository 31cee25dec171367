"""An nftables table in a node's network namespace that drops or rejects packets from other nodes.

    table inet splitbrain_1a2b3c {
        set f1 { type ipv4_addr; counter; elements = { 198.18.0.11 } }      # one fault's senders
        set cut { type ipv4_addr; elements = { the union of all cuts } }
        set refused { type ipv4_addr; elements = { the union of all refusals } }
        counter lost_198_18_0_12 { }
        chain input {
            type filter hook input priority -300;
            ip saddr @f1
            ip saddr @cut drop comment "<identity of the controller>"
            ip saddr @refused tcp flags rst accept
            ip saddr @f2
            ip saddr @refused meta l4proto tcp reject with tcp reset
            ip saddr @refused reject with icmpx type port-unreachable
            ip saddr 198.18.0.12 numgen random mod 1000000 < 200000 counter name "lost_198_18_0_12" drop
        }
    }

As on the bridge (see `nft`), each fault's set counts packets, and a single rule gives the verdict. Dropping takes
precedence over rejecting. TCP resets pass in both directions, so that both sides see the connection close.

Packet loss is also injected at the receiver, so that the sender's TCP has to detect the loss itself. If the packet were
dropped at the sender, the sender's kernel would notify TCP directly.

Rules match only the addresses of other nodes, so the controller's packets always arrive. Each table changes atomically,
but the nodes change one by one, so a cluster-wide cut takes a few milliseconds.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from typing import Any

from splitbrain.harness.clusters.linux.nft import Table

HOOK, PRIORITY, FAMILY = "input", -300, "inet"

_MILLION = 1_000_000

Senders = Mapping[str, Collection[str]]
"""The addresses that each fault affects, keyed by set name."""


@dataclass(frozen=True, slots=True)
class Rules:
    """The filter rules of one node.

    `cuts` holds the source addresses whose packets are dropped, and `refusals` holds the source addresses whose packets
    are rejected. `losses` maps a source address to its probability of packet loss.
    """

    cuts: Senders = field(default_factory=dict)
    refusals: Senders = field(default_factory=dict)
    losses: Mapping[str, float] = field(default_factory=dict)

    @property
    def sets(self) -> dict[str, Collection[str]]:
        """Returns the source addresses whose packets each fault drops or rejects. The key is the name of the fault's
        nftables set."""
        return {**self.cuts, **self.refusals}

    def __bool__(self) -> bool:
        return bool(self.cuts or self.refusals or self.losses)


@dataclass(frozen=True, slots=True)
class Reading:
    """The state of a table, as read from the kernel.

    `cut`, `refused` and `lossy` hold the source addresses whose packets are dropped, rejected and randomly lost,
    respectively. `packets` holds the packet count of each address, keyed by set name. `lost` holds the number of lost
    packets per address.
    """

    cut: frozenset[str] = frozenset()
    refused: frozenset[str] = frozenset()
    lossy: frozenset[str] = frozenset()
    packets: Mapping[str, Mapping[str, int]] = field(default_factory=dict)
    lost: Mapping[str, int] = field(default_factory=dict)


def table(name: str, owner: str) -> Table:
    """Returns the description of a node's input table with this name and owner."""
    return Table(name, owner, FAMILY, HOOK, PRIORITY)


def create(table: Table) -> str:
    """Returns the transaction that creates the table, without rules."""
    return (
        f"add table {table.path}\n"
        f"add chain {table.path} {HOOK} {{ type filter hook {HOOK} priority {PRIORITY}; policy accept; }}\n"
        f"add set {table.path} cut {{ type ipv4_addr; }}\n"
        f"add set {table.path} refused {{ type ipv4_addr; }}\n"
    )


def change(table: Table, rules: Rules) -> str:
    """Returns an nftables transaction that replaces all rules with `rules`. It keeps unused sets and counters, so their
    final packet counts stay readable. `forget` deletes the sets later."""
    lines = []
    for name, addresses in rules.sets.items():
        lines.append(f"add set {table.path} {name} {{ type ipv4_addr; counter; }}")
        lines += _elements(table, name, addresses)
    lines += [f"add counter {table.path} {_counter(address)}" for address in rules.losses]
    lines.append(f"flush chain {table.path} {HOOK}")
    for name, faults in (("cut", rules.cuts), ("refused", rules.refusals)):
        lines.append(f"flush set {table.path} {name}")
        lines += _elements(table, name, {address for addresses in faults.values() for address in addresses})
    rule, comment = f"add rule {table.path} {HOOK} ip saddr", f'comment "{table.owner}"'
    lines += [f"{rule} @{name}" for name in rules.cuts]
    lines.append(f"{rule} @cut drop {comment}")
    if rules.refusals:
        lines.append(f"{rule} @refused tcp flags rst accept")
        lines += [f"{rule} @{name}" for name in rules.refusals]
        lines.append(f"{rule} @refused meta l4proto tcp reject with tcp reset {comment}")
        lines.append(f"{rule} @refused reject with icmpx type port-unreachable {comment}")
    for address, loss in rules.losses.items():
        below = round(loss * _MILLION)
        chance = "" if below >= _MILLION else f"numgen random mod {_MILLION} < {below} "
        lines.append(f'{rule} {address} {chance}counter name "{_counter(address)}" drop {comment}')
    return "\n".join(lines) + "\n"


def forget(table: Table, names: Collection[str]) -> str:
    """Returns the transaction that deletes the sets of healed faults."""
    return "".join(f"delete set {table.path} {name}\n" for name in names)


def parse(listing: str) -> Reading:
    objects: list[dict[str, Any]] = json.loads(listing)["nftables"]
    decided = {"cut": False, "refused": False}
    unions: dict[str, frozenset[str]] = {}
    packets: dict[str, dict[str, int]] = {}
    lost: dict[str, int] = {}
    dropping: set[str] = set()
    for item in objects:
        if found := item.get("set"):
            counts = dict(_element(raw) for raw in found.get("elem", ()))
            if found["name"] in decided:
                unions[found["name"]] = frozenset(counts)
            else:
                packets[found["name"]] = counts
        elif counter := item.get("counter"):
            lost[_address(counter["name"])] = counter["packets"]
        elif rule := item.get("rule"):
            expression = json.dumps(rule["expr"])
            decided["cut"] |= '"@cut"' in expression and '"drop"' in expression
            decided["refused"] |= '"@refused"' in expression and '"tcp reset"' in expression
            dropping |= {_address(one["counter"]) for one in rule["expr"] if isinstance(one.get("counter"), str)}
    active = {name: unions.get(name, frozenset()) if decided[name] else frozenset() for name in decided}
    return Reading(active["cut"], active["refused"], frozenset(dropping), packets, lost)


def _elements(table: Table, name: str, addresses: Collection[str]) -> list[str]:
    return [f"add element {table.path} {name} {{ {', '.join(sorted(addresses))} }}"] if addresses else []


def _element(raw: Any) -> tuple[str, int]:
    if isinstance(raw, str):
        return raw, 0
    return raw["elem"]["val"], raw["elem"].get("counter", {}).get("packets", 0)


def _counter(address: str) -> str:
    return f"lost_{address.replace('.', '_')}"


def _address(counter: str) -> str:
    return counter.removeprefix("lost_").replace("_", ".")
