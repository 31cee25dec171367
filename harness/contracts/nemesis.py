"""The nemesis interface. A nemesis injects and heals one family of faults.

A nemesis chooses the nodes, parameters and timing, and the cluster's capabilities (`cluster`) carry
out the fault. Each nemesis has its own worker, so a slow fault does not block the others.
"""

import asyncio
import random as _random
from abc import abstractmethod
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Literal

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.text import name_list
from splitbrain.harness.contracts.target import Successor
from splitbrain.harness.history.faults import (
    Evidence,
    Fault,
    FaultSpan,
    Injection,
    Status,
    description_of,
    family_of,
    nemesis_ops,
)

if TYPE_CHECKING:
    import random

    from splitbrain.harness.contracts.cluster import Cluster
    from splitbrain.harness.contracts.system import System
    from splitbrain.harness.contracts.target import Target
    from splitbrain.harness.history.history import History


ROLES = "roles"
"""The name of the fault parameter that lists the nodes of each role.

The key is present only if the target has roles, or has nodes that are exempt from faults.
"""


@dataclass(frozen=True, slots=True)
class FaultImpact:
    """The nodes and links that a fault may take down.

    `down` holds the nodes whose service may stop or pause. `drops` maps each node to the senders that may be unable to
    reach it. `held` holds the nodes in `down` that other nemeses must not restart while the fault is active.
    """

    down: frozenset[str] = frozenset()
    drops: Mapping[str, Sequence[str]] = field(default_factory=dict)
    held: frozenset[str] = frozenset()

    @classmethod
    def holding(cls, nodes: Iterable[str]) -> FaultImpact:
        """Returns the impact of a fault that keeps `nodes` down until the fault is healed."""
        return cls(down=frozenset(nodes), held=frozenset(nodes))

    @property
    def nodes(self) -> frozenset[str]:
        """Returns the nodes that go down, and the nodes that lose some incoming messages."""
        return self.down | frozenset(self.drops)


class Nemesis:
    """A plugin that injects faults, registered in the entry-point group `splitbrain.nemeses`.

    The registered object is called with the JSON options of the plan's entry. Every nemesis accepts the option
    `interval`, in seconds. Faults last that long on average, and so do the pauses between faults. Unknown or malformed
    options raise `UsageError`.

    A nemesis should also have the class attribute `description`, a `FaultDescription`. If effects or wording depend on
    a fault's parameters, the optional method `describe(draw)` returns the description of that fault.
    """

    family: str
    """The name of the fault family, such as `partition`. Its operations are `start-<family>` and `stop-<family>`."""

    interval_s: float

    needs: frozenset[str] = frozenset()
    """The required capabilities, a subset of `harness.contracts.cluster.CAPABILITIES`."""

    faults_max: int | None = None
    """The number of faults after which a rolling schedule ends."""

    load_factor: float = 1.0
    """The most by which a fault multiplies the rate of requests. The run gets as many more clients."""

    outcomes: str = ""
    """`power-loss` or `failed-call` if a sweep of crash points has to try the outcomes of such a fault."""

    mean_duration_s: float | None = None
    """The mean duration of a scheduled fault, if it differs from `interval_s`."""

    draw_numbered: Callable[[random.Random, int], Mapping[str, Any]] | None = None
    """Replaces `draw` in a schedule, if the parameters depend on the fault's number."""

    block_of: Callable[[str], Block] | None = None
    """Returns the `Block` of a fault by its ID, if the faults wait for a test's message."""

    meet_successor: Callable[[Successor], None] | None = None
    """Receives the next version once, before the run starts, if the nemesis moves nodes between two versions.

    That version is the target with the option `version` and with `packages`, if those are set, and otherwise the one
    that the target describes.
    """

    version: str | None = None
    packages: Sequence[Mapping[str, Any]] = ()

    @abstractmethod
    def draw(self, random: random.Random) -> Mapping[str, Any]:
        """Generates the JSON parameters of the next fault. Must have no side effects other than advancing `random`.

        The parameter `when` selects the fault's timing (`harness.faults.timing`).
        """

    @abstractmethod
    def toll(self, nodes: Sequence[str], draw: Mapping[str, Any]) -> FaultImpact:
        """Returns the nodes and links that a fault may take down in the worst case.

        `draw` holds the fault's parameters, as in `inject`. This method must have no side effects.
        """

    @abstractmethod
    async def inject(self, cluster: Cluster, fault: Fault) -> Injection:
        """Activates the fault and collects evidence from each affected node.

        If a generated parameter has the value `"primaries"`, `fault.draw["primaries"]` lists the current primaries
        reported by the target. The list may be empty.
        """

    @abstractmethod
    async def heal(self, cluster: Cluster, fault: Fault) -> Mapping[str, Evidence]:
        """Heals the fault, even if `inject` failed partway. Idempotent.

        Each node's evidence confirms the heal and reports the fault's effects, such as the number of dropped packets.
        """

    def meet_system(self, system: System) -> None:
        """Receives all nodes, including those that it may not affect, before any other call. May raise `UsageError`."""

    def isolate_from(self, others: Sequence[str]) -> None:
        """Receives the nodes that a partition may separate from the targeted ones, before the run starts."""

    def meet(self, target: Target) -> None:
        """Receives the target once, before the run starts. Raises `Unsupported` if it lacks a required feature."""

    def check_nodes(self, nodes: Sequence[str]) -> None:
        """Raises `TooFewNodes` if there are too few nodes, and `UsageError` if the options do not fit the nodes."""
        if len(nodes) < (least := description_of(self).nodes_min):
            raise AlwaysSkipped(f"{self.family} needs at least {least} nodes, but this cluster has {len(nodes)}")

    def unused_options(self, source: Source) -> Mapping[str, str]:
        """Returns the options that would change nothing, given the others, whether or not they are set.

        Each has the words that follow "has no effect" in the error, such as "unless `kinds` includes slow".
        """
        return {}

    async def setup(self, cluster: Cluster) -> None:
        """Prepares the nemesis before the load starts. May probe the cluster, but must not disturb it."""

    async def choose(self, cluster: Cluster, draw: Mapping[str, Any]) -> Mapping[str, Any]:
        """Returns more parameters for a fault that is due, for `toll` and `inject`. Must not disturb anything."""
        return {}

    async def teardown(self, cluster: Cluster) -> None:
        """Removes anything that this fault family may have left on any node. Called after the last heal."""


class TooFewNodes(UsageError):
    """The error raised if a cluster has too few nodes for a kind of fault.

    If a plan requests `all` nemeses, the nemesis is omitted and the run goes ahead.
    """


class AlwaysSkipped(TooFewNodes):
    """The error raised if a cluster is so small that the nemesis would skip every fault."""


# The parameters of a fault (its draw) that the harness interprets, and the draw of a family's first fault.
#
# The schedules that the values of `when` select are in `harness.faults`.

PRIMARIES = "primaries"
"""A fault parameter value that makes the fault affect the primary nodes.

The injector asks the target for the names of the primaries, and stores the names in the parameters under this key.
"""

FOLLOWERS = "followers"
"""A fault parameter value that makes the fault affect all nodes except the primaries.

The injector asks the target for the names of the primaries, and stores the names in the parameters.
"""

ONE_PRIMARY = "one_primary"
"""A value of `targets` that selects one of several primaries, such as those of shards (see `one_primary`)."""

LED = (PRIMARIES, ONE_PRIMARY, FOLLOWERS)
"""The values whose nodes depend on the current primaries."""

ELECTION = "election"
"""The value of a fault's parameter `when` that delays the fault until a new leader is elected."""

HANDOVER = "handover"
"""The value of `when` that selects a series of three faults, each targeting a new leader (see `handover`).

A fault with the parameter `reign_s` waits until a new leader has led for that many seconds, and then targets that
leader.
"""

FAILOVER = "failover"
"""The value of `when` that makes each fault target the current leader until the next one (see `failover`)."""

ROTATION = "rotation"
"""The value of `when` that keeps a different majority of the nodes running in each round (see `rotation`)."""

ROLLING = "rolling"
"""The value of `when` that visits every node in turn (see `rolling`)."""

IN_ORDER = "in-order"
"""The value of `when` for short faults whose order matters (see `rolling`). Each gets the parameter `number`."""

COMMAND = "command"
"""The value of `when` that delays a fault until an operator command is running (see `faults.schedules`)."""

OPERATED = "operated"
"""A value of `targets` that selects the node on which that command runs. The node is stored under this key."""

OPENING_DRAWS = 64
"""The number of random candidates that are generated to choose the first fault of a nemesis.

Even if the family has a dozen kinds of fault, each kind is almost certain to be a candidate.
"""


def is_led(draw: Mapping[str, Any]) -> bool:
    """Returns whether the nodes of a fault depend on the current primaries."""
    return any(value in LED for value in draw.values())


def opening_draw(nemesis: Nemesis, random: _random.Random) -> Mapping[str, Any]:
    """Returns the parameters of a family's first fault. A fault that targets the primaries is preferred.

    A short run has only one or two faults per family, and a fault on the leader is the most informative.
    """
    draws = [nemesis.draw(random) for _ in range(OPENING_DRAWS)]
    return next((draw for draw in draws if PRIMARIES in draw.values()), draws[0])


# Tells the faults that a test injects by itself from those of the plan.
#
# Commands that repeat, vary or remove faults can do so only with the plan's. The test injects its own in every run.

IN_TEST = "in_test"
"""The parameter that is true in the draw of a test's own fault."""

INTERCEPT = "intercept"
"""The word with which a test asks for one hit of the nemesis `_INTERCEPTING`."""

_INTERCEPTING = "sweep"

LEFT_BY = "left_by"
"""The field of a heal that names the test which has ended without healing its fault."""


def planned_faults[Span: Mapping[str, object]](spans: Iterable[Span]) -> list[Span]:
    """Returns the entries of faults.jsonl that the plan caused."""
    return [span for span in spans if not _is_own(span)]


def applied_by_tests(spans: Iterable[Mapping[str, Any]]) -> tuple[str, ...]:
    """Returns the kinds of fault that tests have applied, by `kind_of`."""
    return tuple(sorted({kind_of(span) for span in spans if _is_own(span) and span["status"] == Status.APPLIED}))


def kind_of(span: Mapping[str, Any]) -> str:
    """Returns a fault's family, or the word with which a test has asked for it."""
    return INTERCEPT if _is_own(span) and span["family"] == _INTERCEPTING else str(span["family"])


def is_interception(span: FaultSpan) -> bool:
    return span.family == _INTERCEPTING and bool(span.draw.get(IN_TEST))


def name_in_messages(id: str) -> str:
    """Returns what a message calls a test's own fault."""
    return "an interception" if family_of(id) == _INTERCEPTING else id


def _is_own(span: Mapping[str, Any]) -> bool:
    return bool((span.get("draw") or {}).get(IN_TEST))


def leftover_notes(history: History) -> list[str]:
    """Returns a note for each test that has left faults active."""
    left: dict[str, dict[str, None]] = {}
    for op in nemesis_ops(history):
        if isinstance(op.value, Mapping) and LEFT_BY in op.value:
            left.setdefault(op.value[LEFT_BY], {})[name_in_messages(op.value["fault"])] = None
    return [f"{test} ended without healing {name_list(faults)}, so splitbrain did" for test, faults in left.items()]


# How a nemesis tells which of its options have no effect, given the others.

Source = Literal["schedule", "script", "test"]
"""What starts and ends the faults of a nemesis."""


def unless_chosen(selector: str, chosen: Collection[str], **users: Sequence[str]) -> dict[str, str]:
    """Returns the options that none of the `chosen` values of the option `selector` uses.

    `users` has, for each option, the values that use it.
    """
    return {
        option: f"unless `{selector}` includes {' or '.join(values)}"
        for option, values in users.items()
        if set(values).isdisjoint(chosen)
    }


def unless_scheduled(source: Source, *, waits: bool = False) -> dict[str, str]:
    """Returns `interval` if no schedule needs it. If a fault `waits` for an event, it also limits that wait."""
    if source == "schedule" or waits:
        return {}
    if source == "script":
        return {"interval": "in a script, where `at` and `lasts` set the times"}
    return {"interval": "in a test, whose fault lasts until the test heals it"}


# What the harness knows of the faults that affect the clients' own connections, or wait for a test's message.

CLIENTS_OF = "clients_of"
"""The field of a fault's `resolved` that names the nodes whose connections with the clients are disrupted."""


def clients_of(resolved: Mapping[str, Any]) -> list[str]:
    """Returns the nodes that may seem slow or dead to their clients during a fault, however healthy they are."""
    return str(resolved[CLIENTS_OF]).split(", ") if CLIENTS_OF in resolved else []


@dataclass(frozen=True, slots=True)
class Block:
    """The `with` block of a test whose fault waits for a message, which the block itself may have to cause.

    The nemesis sets `may_begin` if it goes on waiting while the block runs, and gives up at `has_ended`.
    """

    may_begin: asyncio.Event = field(default_factory=asyncio.Event)
    has_ended: asyncio.Event = field(default_factory=asyncio.Event)
