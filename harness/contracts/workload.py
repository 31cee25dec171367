"""The workload interface. A workload generates the clients' operations, and may have probes and flows."""

from abc import ABC, abstractmethod
from collections import Counter
from collections.abc import Callable, Generator, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, ClassVar, Protocol, TypeGuard
from weakref import WeakKeyDictionary

from splitbrain.harness.basics import plugins
from splitbrain.harness.basics.errors import UnknownName, UsageError
from splitbrain.harness.basics.plugins import NO_ENTRIES
from splitbrain.harness.contracts.cluster import Cluster, whole
from splitbrain.harness.history.operation import (
    CONSUME,
    NONE,
    READ,
    UNKNOWN,
    WRITE,
    DataEffect,
    EffectOf,
    Operation,
    Type,
    effect_by_name,
    usual_effect,
)

if TYPE_CHECKING:
    from splitbrain.harness import generators
    from splitbrain.harness.history.history import History


STALE_READS, LOST_WRITES = "stale-reads", "lost-writes"
"""The symptoms that a workload can list in its optional attribute `detects`.

A campaign prefers such a workload for the fault schedules that tend to cause the symptom.
"""

LOSS_WINDOW = "loss-window"
FINAL_CHECKERS = ("set-final", "total-queue", "cart", "counter-final", "lost_writes", "no_lost_message", "no_lost_post")
"""The checkers of lost writes on which the claim `LOSS_WINDOW` can build."""


class Workload:
    """A plugin that generates client operations, registered in the entry-point group `splitbrain.workloads`.

    The registered object is called with `concurrency` and the options of the plan's `workload` entry. Every workload
    accepts `rate`, in operations per second over all workers. Unknown or malformed options raise `UsageError`.
    """

    name: ClassVar[str]
    model: ClassVar[str]
    """The data type that checkers assume for the history, such as `cas-register` or `list-append`."""

    expectations: ClassVar[Sequence[str]] = ()
    """The names of the checkers and invariants that can be used in claims about this workload."""

    rate: float | None = None
    """The operations per second over all workers, if the load has a steady rate."""

    keys: int | None = None
    """The value of the option `keys`. Campaigns and `shrink` try smaller ones."""

    mix: Mapping[str, float] | None = None
    """The value of the option `mix`, the share of each kind of operation. Campaigns vary it."""

    keys_to_write: int = 0
    """The number of keys that need a successful write. The plan's `extend` prolongs the load until they have one."""

    finishes_every_client: bool = False
    """Whether each client has its own work to finish. If not, a fixed load leaves the final reads to a few."""

    has_independent_operations: ClassVar[bool] = False
    """Whether any client may send any operation, whatever the earlier replies were. Unique values must count up from 1.
    A reduction then writes the values into its script. Otherwise, the workload draws them anew in each replay."""

    blocking: ClassVar[Sequence[str]] = ()
    """The operations that may wait for another client indefinitely, so that a key on which they hang is no failure."""

    accepts_stand_ins: bool | None = None
    """Whether temporary clients may continue the work of a blocked one. By default, they may unless an operation is
    `blocking`: closing a client that holds a lock could release the lock unnoticed."""

    stand_in_threads: int | None = None
    """The number of threads, from the first, that get stand-ins; by default all. The others have another role, so a
    node is blocked even while they are free."""

    detects: ClassVar[Sequence[str]] = ()
    """The symptoms that the workload detects well: `stale-reads`, `lost-writes` or `lost-updates`."""

    revealing: ClassVar[Sequence[Mapping[str, Any]]] = ()
    """Sets of workload options that expose defects which the defaults can hide. Campaigns test each."""

    invariants: ClassVar[Mapping[str, str]] = NO_ENTRIES
    """The checkers by which `compare` judges an application's consistency, each with its rule in words."""

    asks_for: ClassVar[Mapping[str, str]] = NO_ENTRIES
    """Maps each operation name to a plural noun, such as "orders". If the workload has flows, names are `flow/f`."""

    flows: ClassVar[Sequence[str]] = ()
    """The names of the groups of keys that can be checked separately."""

    audit: Callable[[float], generators.Generator] | None = None
    """Replaces `final` by operations that change the data. A wrong answer gets the given seconds to become right."""

    @abstractmethod
    def generator(self) -> generators.Generator:
        """Returns the generator for the main phase of the run. The generator is endless, and the harness adds the time
        limit and the nemeses."""

    @abstractmethod
    def final(self) -> generators.Generator:
        """Returns the generator for the final reads. Every worker reads all data after the faults have been healed."""

    def checker_options(self, expectation: str) -> Mapping[str, Any]:
        """Returns the options that this workload passes to a checker, such as `{"model": "cas-register"}`."""
        return {}

    def effect_of(self, op: Operation) -> str | None:
        """Says whether an invocation is a `read`, a `write`, a `consume` or `none`. None leaves it to the name.

        Outages, acknowledged writes and the waits for a failover depend on it.
        """
        return None

    def probe_keys(self) -> Sequence[Key]:
        """Returns the keys that can be probed, the most important first. A probe without keys has `[None]`."""
        return ()

    def probe(self, key: Key, fresh: Iterator[int]) -> Probe:
        """Yields the probe of one key. `fresh` supplies numbers that no other operation uses."""
        raise NotImplementedError(f"workload {self.name} has keys to probe, but no probe")

    def _ledger_of_conditions(self) -> Ledger | None:
        """Returns a ledger that has seen no event, if a healthy system may refuse some operations."""
        return None


# Flows: groups of keys within one workload. Each flow is checked separately against its own guarantees.
#
# For example, a shop may guarantee that browsing is always available and that ordering never sells an item twice. No
# store can give both guarantees for both uses, so an expectation may be limited to one flow:
#
#     {availability: {min: 0.99, flow: browse}}
#
# A flow consists of the objects whose keys begin with the flow's name and a slash, such as `browse/7`. The checker and
# the coverage computation see only the operations on those objects. This is sound because each object keeps all of its
# operations, so a violation in the flow is also a violation in the whole history. Dividing flows by kind of operation
# would be unsound, because a read cannot be judged without the writes that it observed.
#
# If an invariant can apply to only one flow, the workload adds `flow` to the checker's options.

FLOW_OPTION = "flow"
"""The name of the option that restricts a check to one flow (a group of keys with a common prefix)."""

_NAMES, _NAME_CHARS = 10, 40
"""How many flow names an error message may show, and how long each may be. The names come from an untrusted file."""


def separate_flow(options: Mapping[str, Any], workload: Workload) -> tuple[str | None, dict[str, Any]]:
    """Splits the `flow` option from a checker's options. Returns the flow (or None) and the remaining options."""
    left = dict(options)
    if FLOW_OPTION not in left:
        return None, left
    flow = left.pop(FLOW_OPTION)
    has = workload.flows
    if flow not in has:
        raise UsageError(f"workload {workload.name} has no flow {flow!r}; available flows: {', '.join(has) or 'none'}")
    return flow, left


def key_in_flow(flow: str, key: str | int) -> str:
    """Returns `key` prefixed with the name of its flow, such as `browse/7`."""
    return f"{flow}/{key}"


def select_flow(history: History, flow: str | None) -> History:
    """Returns the operations of a flow and all non-client events, or the whole history if `flow` is None."""
    if flow is None:
        return history
    column, keys = history.core.codes("key")
    mine = [*(key.startswith(f"{flow}/") for key in keys), False]  # the last entry is for -1 (no key)
    rows = zip(memoryview(column), history.column("process"), strict=True)
    return history.select(row for row, (code, process) in enumerate(rows) if process < 0 or mine[code])


def require_flow(history: History, flow: str) -> History:
    """Returns the part of a history that belongs to `flow`. Raises `UsageError` if the flow has no operations.

    The available flows are inferred from the keys, so the workload need not be known.
    """
    keys = history.keys()
    named = list(dict.fromkeys(key.partition("/")[0] for key in keys if "/" in key))
    if flow in named:
        return select_flow(history, flow)
    shown = [f"{name!r:.{_NAME_CHARS}}" for name in named[:_NAMES]] + ["..."] * (len(named) > _NAMES)
    hint = f"the history has the flows {', '.join(shown)}" if named else "the history has no flows, so omit the option"
    raise UsageError(f"unknown flow {flow!r}: no key begins with {flow + '/'!r}: {hint}")


# The probe of a workload: a fixed sequence of operations on one key, which any healthy system serves.
#
# A probe is a Python generator. It yields invocations, and receives the completion of each, whether `ok`, `fail` or
# `info`. One client performs them in order. The operations are valid in the workload's history:
#
#     def probe(self, key, fresh):
#         yield Operation("write", key, next(fresh))
#         read = yield Operation("read", key)

type Key = str | int | None

type Probe = Generator[Operation, Operation]

FIRST_FRESH = 2_000_000_001
"""The first value that probes write. No load gets this far, and over a hundred million more fit into 32 bits."""

_DEFINING_THE_LOAD = ("generator", "operations", "draw", "load")


def probed(workload: Workload) -> Workload | None:
    """Returns the workload if it has a probe, and otherwise None.

    A subclass that replaces the operations of its base class does not inherit the probe, which its clients and
    checkers may not understand.
    """
    return workload if _inherits(workload, "probe") and workload.probe_keys() else None


def has_independent_operations(workload: Workload) -> bool:
    """Returns the attribute of that name, unless a subclass has replaced the operations."""
    return workload.has_independent_operations and _inherits(workload, "has_independent_operations")


def _inherits(workload: Workload, attribute: str) -> bool:
    """Returns whether a class of the workload has the attribute, and no subclass of it defines other operations."""
    for owner in workload.__class__.__mro__:
        if attribute in vars(owner):
            return True
        if any(name in vars(owner) for name in _DEFINING_THE_LOAD):
            break
    return False


# What a workload knows about the conditions of its operations, such as the stock that an order needs.


class Ledger(ABC):
    """Follows the events of the clients, to tell when the data may justify a refusal.

    An operation that is in flight or indeterminate may or may not have taken effect.
    """

    conditional: ClassVar[tuple[str, ...]]
    """The functions that have a condition."""

    def __init__(self) -> None:
        self._in_flight: dict[int | None, Operation] = {}

    def take(self, event: Operation) -> None:
        if event.type is Type.INVOKE:
            self._in_flight[event.process] = event
        elif invoked := self._in_flight.pop(event.process, None):
            self._end(invoked, event)

    def pause(self) -> None:  # noqa: B027 (most data do not change by themselves)
        """Accounts for a pause of the load, in which its leases and sessions may end."""

    def releases(self, key: Key) -> Sequence[Operation]:
        """Returns the operations that would free what the load holds of a key, such as its lock."""
        return ()

    def _rivals(self, op: Operation, f: str) -> Iterator[Operation]:
        """Yields the operations with the function `f` that other clients have in flight."""
        return (other for process, other in self._in_flight.items() if other.f == f and process != op.process)

    @abstractmethod
    def _end(self, invoked: Operation, completed: Operation) -> None:
        """Accounts for an operation that has ended."""

    @abstractmethod
    def may_refuse(self, op: Operation) -> bool:
        """Returns whether the condition of a `conditional` operation may be false at this moment."""


# What other code may know about a kind of load. It asks for these traits, never for the name of a workload.

FORMER_NAMES = {"scenario": "commands"}
"""The names under which version 0.4.0 stored a workload. Plans may still use them, and fingerprints always do."""

LOST_UPDATES = "lost-updates"
"""The symptom of a race or an expired lease. A workload `detects` it if each write depends on the previous value."""


class LoadTraits:
    """The base of `harness.loads.load.Load`. The defaults describe an ordinary workload."""

    has_clients: ClassVar[bool] = True
    """Whether the harness's clients send the requests. If not, the load keeps its own pace, and cannot be probed."""

    clients_per_request: ClassVar[int] = 1
    """The number of clients that a hanging request keeps from sending, because their requests depend on it."""

    injects_faults: ClassVar[bool] = False
    """Whether the load may inject faults that the plan does not have."""

    needs_preparation: ClassVar[bool] = False
    """Whether the load must examine the system before its first run."""

    uses_sdk: ClassVar[bool] = False
    """Whether the load's programs may report through the Antithesis SDKs, for example that the setup is complete."""


def traits_of(workload: object) -> type[LoadTraits]:
    """Returns the traits of a workload, or of the workload with this name."""
    if isinstance(workload, str):
        with suppress(UnknownName):  # `resolve` reports it, and a stored run may be read without its plugins
            workload = plugins.load("workloads", workload)
    return getattr(workload, "_load_class", LoadTraits)


# Asks a workload what its operations do to the system's data.

_DECLARABLE = {effect.value: effect for effect in (READ, WRITE, CONSUME, NONE)}


def effects_of(workload: Workload) -> EffectOf:
    """Returns the function that asks a workload for an effect. It raises `UsageError` if the answer is invalid."""

    def effect_of(op: Operation) -> DataEffect:
        try:
            answer = workload.effect_of(op)
        except Exception as problem:
            raise UsageError(f"{_call(workload, op)} raised {problem!r}") from problem
        if answer is None:
            return effect_by_name(op)
        if isinstance(answer, str) and answer in _DECLARABLE:
            return _DECLARABLE[answer]
        raise UsageError(f"{_call(workload, op)} returned {answer!r}; expected {', '.join(_DECLARABLE)} or None")

    return effect_of


def effect_in_mix(workload: Workload, name: str) -> DataEffect:
    """Returns the effect of an entry of a workload's `mix`, which may name a step, and has no value to ask about."""
    if (usual := usual_effect(name)) is not UNKNOWN:
        return usual
    try:
        return effects_of(workload)(Operation(name))
    except UsageError:
        return UNKNOWN


def _call(workload: Workload, op: Operation) -> str:
    return f"workload {workload.name}: `effect_of` for the operation {op.f!r}"


# The link between a fault that raises the load and the generator of fixed arrivals.


@dataclass(slots=True, eq=False)
class Demand:
    """The load of one run.

    Attributes:
        surges: The factor of each active surge, by the ID of its fault.
        nodes: The nodes that serve clients. It is empty unless the load has fixed arrivals.
        sent: The number of requests that were sent to each node.
    """

    surges: dict[str, float] = field(default_factory=dict)
    nodes: Sequence[str] = ()
    sent: Counter[str | None] = field(default_factory=Counter)

    @property
    def factor(self) -> float:
        """The factor by which the workload's rate is multiplied. If surges overlap, the highest applies."""
        return max(self.surges.values(), default=1.0)


_demands: WeakKeyDictionary[Cluster, Demand] = WeakKeyDictionary()


def demand_on(cluster: Cluster) -> Demand:
    """Returns the demand that all views of a cluster share."""
    return _demands.setdefault(whole(cluster), Demand())


# New clients for the final reads. A consumer that has passed a message cannot tell whether the log still has it.

NEW_CLIENTS = "new-clients"
"""The name (`f`) of the harness's operation that gives each idle thread in its value a new process and client.

It tells a checker that the new clients must receive everything again.
"""

CLOSE_CLIENTS = "close-clients"
"""The name of the harness's operation that closes all clients of the load, once it has made its final reads.

A server may admit only so many connections, and the later checks need some of their own.
"""


class ReadsAgain(Protocol):
    def _final_after(self, history: History) -> generators.Generator:
        """Returns a round of final reads that waits for what was written or read in `history`."""


def ends_with_new_clients(workload: object) -> TypeGuard[ReadsAgain]:
    return bool(getattr(workload, "_ends_with_new_clients", False))
