"""The form of a table of promises, and the restriction of claims to the faults under which no write is lost."""

import re
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum
from typing import Any

from splitbrain.harness.contracts.protocol import MAY_HIDE_DEFECT
from splitbrain.harness.history.events import NO_CRASH

# The claims of servers that may lose acknowledged writes under some faults, and the sentences that say why.

WITHOUT_CRASHES = ("partition", "packet", "pause", "clock")
"""The faults under which a server keeps its memory."""

OWN_CLAIMS = "to demand more, state your own `claims`"


def reason(effect: str, cause: str, advice: str = OWN_CLAIMS) -> str:
    """Returns an entry of `claim_reasons`."""
    return f"the default claims {effect}, because {cause}; {advice}"


def lost_under(faults: str, cause: str, advice: str = OWN_CLAIMS) -> str:
    return reason(f"allow acknowledged writes to be lost {faults}", cause, advice)


def defect_warning(cause: str, advice: str) -> str:
    """Returns an entry of `claim_reasons` for a sign of a defect that a run may not prove."""
    return f"{MAY_HIDE_DEFECT}, because {cause}; {advice}"


def without(claims: Sequence[Mapping[str, Any]], faults: Collection[str]) -> list[Mapping[str, Any]]:
    """Removes faults from claims that list theirs."""
    return [{**claim, "nemeses": [fault for fault in claim["nemeses"] if fault not in faults]} for claim in claims]


def except_under(claims: Sequence[Mapping[str, Any]], unsafe: Collection[str]) -> list[Mapping[str, Any]]:
    """Removes faults from the claims. Under those faults, the servers must still start again and keep running.

    That claim is `no-crash`, which unlike `works-again` adds no request. It lets a run measure the losses.
    """
    widest: dict[str, Sequence[str]] = {}
    for claim in claims:
        widest[claim["workload"]] = max(claim["nemeses"], widest.get(claim["workload"], ()), key=len)
    weakened = {workload: faults for workload, faults in widest.items() if not set(unsafe).isdisjoint(faults)}
    survival = ({"expect": NO_CRASH, "workload": name, "nemeses": list(faults)} for name, faults in weakened.items())
    return [*without(claims, unsafe), *survival]


# The form of a table of promises. A table is plain data, so that it can be read beside the vendor's documentation.

Facts = Mapping[str, str]
"""What is known about one server. A setting has the server's own name for it, and a value in lower case.

A setting that the server has not answered is missing. The constants below name the facts that are not settings.
"""

PRODUCT, VERSION = "product", "version"

STORAGE = "storage"
ON_DISK, IN_MEMORY = "disk", "memory"
PERHAPS_IN_MEMORY = "perhaps memory"
"""The server names no directory. It has a `tmpfs` and was not seen to use a disk, or a kill erased its data."""

SYNCS = "observed syncs"
"""How often the simulator saw the node sync while it acknowledged writes."""
FOR_EACH_WRITE, FEWER_THAN_WRITES, NEVER = "for each write", "fewer than writes", "none"

REPLICATION = "replication"
"""The arrangement of the servers, as the protocol has found it."""

PROXY = "proxy"
"""The proxy before the servers, if a row depends on it. Any other proxy is empty, so that no note mentions it."""
DETACHING, NO_PROXY = "Pgpool-II with failover", ""

TAKEN_FOR_SYNCHRONOUS = ("synchronous", "unknown")
"""The kinds of SQL replication whose claims rely on a standby that has every commit."""

UNREPORTED = "unreported"
"""The value of a setting that a server does not reveal, if the table has rows for that case."""

_TMPFS = "https://docs.docker.com/engine/storage/tmpfs/"

POWER = ("power",)
CRASHES = ("kill", "power")
ANY_FAULT = (*WITHOUT_CRASHES, *CRASHES, "disk", "limits", "membership")


@dataclass(frozen=True, slots=True)
class Not:
    value: str


@dataclass(frozen=True, slots=True)
class Below:
    """A number or a version that is less than `bound`."""

    bound: str


@dataclass(frozen=True, slots=True)
class AtLeast:
    bound: str


Condition = str | tuple[str, ...] | Not | Below | AtLeast
"""A tuple lists alternatives."""


class Trait(Enum):
    """An effect of a row that only its protocol can apply. The value completes "The default claims"."""

    CONSENSUS = "check the requested level under every fault"
    SHOWS_UNSYNCED = "check only read uncommitted under crashes"
    SHOWS_UNCONFIRMED = "check only read uncommitted under any fault"
    SERVES_DESPITE_BACKLOG = "check at most read committed under faults"
    UNRELIABLE_STANDBYS = "take the replication for asynchronous"
    FRAGILE_REPLICA = "do not judge the replicas under crashes"
    NO_COORDINATORS = "leave out transactions and consumer groups"


@dataclass(frozen=True, slots=True, kw_only=True)
class Row:
    """One statement of a vendor. It applies to a server that meets all conditions in `when`."""

    id: str
    when: Mapping[str, Condition] = field(default_factory=dict)

    keeps: Sequence[str] = ()
    """The crashes that acknowledged writes survive, unless another row gives that up. No crash is safe otherwise."""
    loses: Sequence[str] = ()
    """The faults under which acknowledged writes may be lost. Runs measure the losses.

    A row that gives up syncs also `damages` in a power loss, unless a crash sweep has shown that the server restarts.
    """
    damages: Sequence[str] = ()
    """The faults after which the server may not work again, so that no claim covers them."""
    isolation: Mapping[str, str] = field(default_factory=dict)
    """The model that each requested level gives. A later row overrides an earlier one."""
    trait: Trait | None = None

    says: str
    """The vendor's statement, as a clause that can follow "because"."""
    source: str
    advice: str = OWN_CLAIMS
    remedy: str = ""
    """How to get the stronger guarantee, as a clause in the imperative."""
    excuse: str = ""
    """The setting that would explain an observation. Without that setting, the observation shows a defect."""
    unshown: str = ""
    """Why no test shows the row on a real server, although the product is installed."""

    def mismatches(self, facts: Facts) -> list[str]:
        """Returns the names of the known facts that rule the row out."""
        return [name for name, condition in self.when.items() if _holds(condition, facts.get(name)) is False]

    def unanswered(self, facts: Facts) -> list[str]:
        return [name for name, condition in self.when.items() if _holds(condition, facts.get(name)) is None]

    def applies(self, facts: Facts) -> bool:
        return not self.mismatches(facts) and not self.unanswered(facts)


@dataclass(frozen=True, slots=True, kw_only=True)
class Product:
    name: str
    rows: Sequence[Row]
    defaults: Facts = field(default_factory=dict)
    """The facts of a server with the documented default settings."""
    is_run: bool = True
    """Whether the tests run the real server. Otherwise they give the protocol its documented answers."""

    @property
    def fact_names(self) -> set[str]:
        """The names of the facts on which the table depends."""
        return {name for row in self.rows for name in row.when}

    def facts(self, settings: Facts) -> dict[str, str]:
        """Returns the facts of a server that differs from the defaults by `settings`."""
        return {PRODUCT: self.name, STORAGE: ON_DISK, **self.defaults, **settings}


def in_memory(source: str = _TMPFS, *, recovers: bool = False) -> Row:
    """Returns the row for data in a `tmpfs` or a memory store. Few servers work again once their data has vanished."""
    return Row(
        id="in-memory",
        when={STORAGE: (IN_MEMORY, PERHAPS_IN_MEMORY)},
        loses=CRASHES if recovers else (),
        damages=() if recovers else CRASHES,
        says="a restart erases data that is stored in memory",
        source=source,
        advice="to test crashes, store the data on a disk",
        remedy="store the data on a disk",
    )


def _holds(condition: Condition, value: str | None) -> bool | None:
    """Returns None if the value is unknown, or is not the number that the condition needs."""
    if value is None:
        return None
    if isinstance(condition, Not):
        return value != condition.value
    if isinstance(condition, Below | AtLeast):
        number = _numbers(value)
        return (number < _numbers(condition.bound)) == isinstance(condition, Below) if number else None
    return value == condition if isinstance(condition, str) else value in condition


def _numbers(text: str) -> tuple[int, ...]:
    leading = re.match(r"\d{1,20}(?:\.\d{1,20})*", text)
    return tuple(map(int, leading[0].split("."))) if leading else ()
