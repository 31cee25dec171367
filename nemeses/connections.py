"""What the network nemeses share: the behaviours of a disrupted connection, and faults on the clients' connections."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from typing import Any

from splitbrain.harness.basics import options, units
from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.clusters.agent.fanout import merge_evidence
from splitbrain.harness.contracts.abilities import CLIENTS, Dependency, Disruption
from splitbrain.harness.contracts.cluster import Network
from splitbrain.harness.contracts.nemesis import CLIENTS_OF, TooFewNodes
from splitbrain.harness.contracts.system import System
from splitbrain.harness.history.faults import Evidence, Injection

# The behaviours of the nemesis `dependency`: their words in a report, and the options that each of them takes.

_SIZE_MAX = 1 << 40


@dataclass(frozen=True, slots=True)
class Behaviour:
    """A kind of `Disruption`. `defaults` has the fields that options can set. If it `cuts`, no exchange succeeds."""

    action: str
    defaults: Mapping[str, Any] = field(default_factory=dict)
    cuts: bool = False


_CONNECTIONS = "the connections from {callers} to {callees}"

BEHAVIOURS = {
    # The latency has no default, because each fault draws its own.
    "delay": Behaviour(
        f"Delay {_CONNECTIONS} by {{delay_ms}} ms", {"delay_ms": None, "direction": "both", "jitter_ms": 0}
    ),
    "stall": Behaviour(f"Stall {_CONNECTIONS}", cuts=True),
    "reset": Behaviour(f"Reset {_CONNECTIONS}", cuts=True),
    "vanish": Behaviour("Make {callees} vanish from the open connections from {callers}, without closing them"),
    "vanish-caller": Behaviour("Make {callers} vanish from the open connections to {callees}, without closing them"),
    "dns": Behaviour("Fail the DNS lookups of {callees} by {callers}"),
    "dns-timeout": Behaviour("Leave the DNS lookups of {callees} by {callers} unanswered"),
    "cut": Behaviour(f"Drop all packets of {_CONNECTIONS}", cuts=True),
    "refuse": Behaviour(f"Reset and refuse {_CONNECTIONS}", cuts=True),
    "loss": Behaviour(f"Lose packets of {_CONNECTIONS}", {"direction": "both", "loss": 0.2}),
    "rate": Behaviour(f"Limit {_CONNECTIONS} to {{rate_kbit}} kbit/s", {"direction": "both", "rate_kbit": 1000}),
    # One byte is the only size that affects every message, however short.
    "slice": Behaviour(
        f"Split the data on {_CONNECTIONS} into {{size}}-byte pieces",
        {"direction": "replies", "size": 1, "delay_ms": 1},
    ),
    "truncate": Behaviour(
        f"End {_CONNECTIONS} after byte {{size}}", {"direction": "replies", "size": 1, "delay_ms": 0}
    ),
    "slow-close": Behaviour(
        f"Delay the closing of {_CONNECTIONS} by {{delay_ms}} ms", {"direction": "replies", "delay_ms": 1000}
    ),
    "limit": Behaviour(f"End {_CONNECTIONS} with byte {{size}}", {"direction": "replies", "size": 1}),
    "abort": Behaviour(
        f"Lose the next data on {_CONNECTIONS}, and reset them", {"direction": "replies", "delay_ms": 0}, cuts=True
    ),
    "discard": Behaviour(
        f"Discard the data on {_CONNECTIONS}, and end them", {"direction": "replies", "delay_ms": 0}, cuts=True
    ),
}

_FIELDS = {
    "delay": "delay_ms",
    "jitter": "jitter_ms",
    "loss": "loss",
    "rate": "rate_kbit",
    "size": "size",
    "direction": "direction",
}
"""The field of a `Disruption` that each option sets."""

BEHAVIOURS_BY_OPTION = {
    option: [kind for kind, behaviour in BEHAVIOURS.items() if name in behaviour.defaults]
    for option, name in _FIELDS.items()
}
"""The behaviours that use each option."""


def disruption_fields(owner: str, kinds: Sequence[str], **given: Any) -> dict[str, Any]:
    """Converts the options that are not None to fields of a `Disruption`. Raises `UsageError`."""
    fields = {_FIELDS[option]: _value(owner, option, raw) for option, raw in given.items() if raw is not None}
    if "slice" in kinds and fields.get("size") == 0:
        raise UsageError(f"{owner}: the size of a slice must be at least 1 byte")
    return fields


def rate_kbit(owner: str, raw: Any) -> float:
    """Validates the option `rate`."""
    try:
        kbit = units.rate_kbit(raw)
    except UsageError as problem:
        raise UsageError(f"{owner}: rate: {problem}") from None
    return options.number(owner, "rate in kbit", kbit, min=1, max=1e8)


def _value(owner: str, option: str, raw: Any) -> Any:
    match option:
        case "jitter":
            return options.duration(owner, option, raw, min_s=0, max_s=60) * 1000
        case "loss":
            return options.chance(owner, option, raw)
        case "rate":
            return rate_kbit(owner, raw)
        case "size":
            return _size(owner, raw)
    if raw not in ("requests", "replies", "both"):
        raise UsageError(f"{owner}: direction must be requests, replies or both, not {raw!r}")
    return raw


def _size(owner: str, raw: Any) -> int:
    try:
        size = units.size_bytes(raw)
    except UsageError as problem:
        raise UsageError(f"{owner}: size: {problem}") from None
    return options.integer(owner, "size in bytes", size, min=0, max=_SIZE_MAX)


# The connections of the clients, and the part of a partition or packet fault that affects them.
#
# The clients are not nodes, so they count towards no majority, and appear in no partition's `drops`.


def callers_in(system: System) -> list[str]:
    """Returns the callers for which `clients` stands: the harness's side, and the nodes that only run commands."""
    return [CLIENTS, *(node.name for node in system.nodes if node.idle)]


async def extend_to_clients(
    injection: Injection, network: Network, fault: str, links: Sequence[Dependency], disruption: Disruption
) -> Injection:
    """Extends a fault between nodes to the clients' connections `links`."""
    if not links:
        return injection
    evidence = await network.disrupt(_part_of(fault), links, disruption)
    nodes = list(dict.fromkeys(callee for _, callee in links))
    resolved = {**injection.resolved, "nodes": nodes, CLIENTS_OF: ", ".join(nodes)}
    return Injection(resolved, _merged(injection.nodes, evidence))


async def heal_with_clients(network: Network, fault: str) -> dict[str, Evidence]:
    """Heals both parts of an extended fault. The measurement `clients` has the clients' share of the counters."""
    of_clients = await network.mend(_part_of(fault))
    labelled = {
        node: replace(evidence, measured={**evidence.measured, CLIENTS: evidence.measured})
        for node, evidence in of_clients.items()
    }
    return _merged(await network.mend(fault), labelled)


@contextmanager
def suggest_clients() -> Iterator[None]:
    """Adds the option `clients` to the remedies for too few nodes."""
    try:
        yield
    except TooFewNodes as problem:
        raise type(problem)(f"{problem}; with `clients: true`, it affects the connections of the clients") from None


def _part_of(fault: str) -> str:
    return f"{fault}/{CLIENTS}"


def _merged(first: Mapping[str, Evidence], second: Mapping[str, Evidence]) -> dict[str, Evidence]:
    return {
        node: merge_evidence([part[node] for part in (first, second) if node in part]) for node in {**first, **second}
    }
