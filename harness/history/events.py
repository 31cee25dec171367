"""What a history records besides operations and faults: markers, arrivals and forms of statements."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from random import Random
from typing import TYPE_CHECKING, Any, Final, Literal, get_args

from splitbrain.harness.history import migrations
from splitbrain.harness.history.faults import nemesis_ops
from splitbrain.harness.history.operation import Operation, Type

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History


# History events that record assertions and program exits. Exits that splitbrain caused are not recorded.
#
# Each of these events is a marker of type `info` on a negative process, without an invocation. Its `node` is the node
# concerned, and its value is one of these JSON objects:
#
#     exit        {"program": "etcd", "status": 2, "at_ns": 1204000000, "log": ["panic: ...", ...], "cause": "panic:
# ...",
#                  "expected": false, "start": "confirmed"}
#     assertion   {"kind": "always", "message": "...", "hit": true, "condition": false, "location": "store.go:17",
#                  "function": "Put", "details": "{...}", "program": "etcd"}
#     sdk         {"type": "sdk", "language": "Go", "version": "0.9.0"}, or the type `unreadable` or `truncated`
#     commands    {"all": ["a", "b"], "load": ["a"], "final": ["b"]}: the target's test commands, and those of this
#                 run; `interchangeable` lists the commands of a template among which the seed picks, and `local` the
#                 final checks that need not contact a node
#     requests    {"at_ms": [0, 100], "sent": [3, 5], "served": [3, 0], "unconnected": [0, 2]}: the requests that test
#                 commands sent to other nodes, in short periods before the final commands
#     health      {"state": "unhealthy", "text": "it keeps exiting", "log": [...], "waited_s": 60.5}: a node after the
#                 faults; the other states are `healthy` and `stopped`
#     probe       {"f": "add", "kind": "add", "keys": ["3"], "at_ns": 9000000000, "served": false, "type": "info",
#                 "error": {...}}: an operation after the final reads; a refusal that the data may justify is `served`
#     shortfall   see `harness.verdicts.recovery`, also for the marker `recovery`
#     effect      {"f": "fetch", "effect": "read"}: see `harness.history.answers`
#     no-leader   {"answer": "10.9.9.9"}: the target's answer, if none in the run has named a node as the leader
#     stall       {"since_ns": 4921000000}: see `harness.verdicts.stalls`
#     noise       see `harness.contracts.abilities`
#     extra-read  {"f": "read", "key": "3", "at_ns": 9000000000, "value": 7}: a final read of a node without a client
#
# `expected` is true if the node's restart policy covers the exit. `start` is `confirmed` if the node had been seen to
# be ready, `assumed` if nothing checks its readiness, and `incomplete` if the system was not ready yet. An assertion
# with `hit: false` only declares that the assertion exists.
#
# A test command is an operation with the function `command`, whose key is the command's name. It completes as `ok` if
# it exits with 0, as `fail` if it exits with another status, reports a failed test or cannot start, and otherwise as
# `info`. An exit with 0 that proves nothing is `info` too. `harness.test_output.results` describes the single tests.

EXIT, ASSERTION, SDK, COMMANDS, COMMAND = "exit", "assertion", "sdk", "commands", "command"
HEALTH, PROBE, REQUESTS = "health", "probe", "requests"

NO_CRASH, ASSERTIONS, EXIT_CODES, HEALTHY = "no-crash", "assertions", "exit-codes", "healthy"
WORKS_AGAIN = "works-again"
DEFAULT_CLAIMS = (NO_CRASH, ASSERTIONS, EXIT_CODES, HEALTHY, WORKS_AGAIN)
"""The claims that are checked by default for every target.

A target may disable them. Each claim has the name of its checker.
"""

RECOVERY_S = 60.0
"""The default time after the last heal within which a system must work again."""

PROBE_TIMEOUT_S = 5.0
"""The shortest timeout of a probe. A plan's timeout may be short on purpose."""

PROBES_MIN = 8
"""The number of failed attempts without which a kind of operation does not count as broken."""

RecoveryCheck = Literal["brief", "usual", "long", "busy"]
"""Which bad requests after the faults prolong a run: more than chance explains, also new ones, or any of very many.

`busy` is like `usual`, but the whole load follows the last heal at once, although its writes may hide a loss.
"""

CRASH, FAILED_RESTART = "crash", "failed-restart"
"""The anomaly types that the `no-crash` checker reports."""

NO_RECOVERY = "no-recovery"
"""The anomaly type of `recovers`. The detail `down` is true if the node was not running at the end."""

MUST_BE_HIT = ("always", "sometimes", "reachable", COMMAND)
"""The kinds of property that must be hit. One hit in any run of a campaign or gate is enough."""


def markers(history: History, f: str) -> Iterator[Operation]:
    """Returns the history's `info` events that the harness recorded under the function name `f`, in order."""
    found = (op for op in nemesis_ops(history) if op.f == f and op.type is Type.INFO and isinstance(op.value, Mapping))
    return map(migrations.probe, found) if f == PROBE else found


PATIENCE_NS = 1_900_000_000
"""A shorter timeout than the usual 2 s does not show that an operation is broken."""


def is_silence(type: Type, error: Any, took_ns: int) -> bool:
    """Returns whether an operation with this outcome timed out, or found no node to connect to.

    A driver may name its own timeout in any way, so that is recognized by its length, and by the lack of a code.
    """
    fields = error if isinstance(error, Mapping) else {}
    if type is not Type.INFO:
        return type is Type.FAIL and fields.get("type") == "no-client"
    is_declared = fields.get("type") == "timeout" or fields.get("class") == TimeoutError.__name__
    return is_declared or (took_ns >= PATIENCE_NS and fields.keys().isdisjoint(("code", "status")))


def command_executions(history: History) -> Iterator[tuple[Operation, Operation | None]]:
    """Yields an (invocation, completion) pair for each test command. A missing completion is None."""
    column, texts = history.core.codes("f")
    if COMMAND not in texts:
        return
    code, kinds = texts.index(COMMAND), history.types()
    for row, f in enumerate(memoryview(column)):
        if f == code and kinds[row] == Type.INVOKE:
            completion = history.completion(row)
            yield history[row], None if completion is None else history[completion]


def command_requests(history: History) -> list[tuple[int, int, int]]:
    """Returns `(time_ns, sent, served)` for each period in which test commands were seen to send requests."""
    return [
        (at_ms * 1_000_000, sent, served)
        for op in markers(history, REQUESTS)
        for at_ms, sent, served in zip(*(op.value.get(name, ()) for name in ("at_ms", "sent", "served")), strict=False)
    ]


def is_false_assertion(assertion: Mapping[str, Any]) -> bool:
    """Returns whether a recorded assertion failed: an `always` condition was false, or unreachable code was reached."""
    kind = assertion.get("kind")
    is_false = kind in ("always", "always-or-unreachable") and not assertion.get("condition")
    return bool(assertion.get("hit")) and (kind == "unreachable" or is_false)


@dataclass(frozen=True, slots=True)
class Property:
    """A condition that a test tracks: either an assertion, or the success of a test command.

    Assertions with the same kind and message count as one property. `hit` is true if the assertion was reached or the
    command exited with 0. A `sometimes` assertion is hit only if its condition was also true.
    """

    kind: str
    message: str
    location: str = ""
    hit: bool = False
    violated: bool = False

    @property
    def is_missed(self) -> bool:
        """Whether the property must hold at least once but has never held."""
        return self.kind in MUST_BE_HIT and not self.hit

    def merged(self, other: Property) -> Property:
        """Combines two observations of the same property. The flags `hit` and `violated` are combined with OR."""
        location = self.location or other.location
        return replace(self, location=location, hit=self.hit or other.hit, violated=self.violated or other.violated)

    def __str__(self) -> str:
        return f"{self.kind} {self.message!r}" + (f" at {self.location}" if self.location else "")


class Properties:
    """The assertions and test commands that were observed in one or more runs."""

    def __init__(self) -> None:
        self._known: dict[tuple[str, str], Property] = {}

    def add(self, *observed: Property) -> None:
        """Adds properties, merging each with any earlier observation of the same property."""
        for one in observed:
            key = one.kind, one.message
            self._known[key] = self._known.get(key, one).merged(one)

    def __iter__(self) -> Iterator[Property]:
        return (self._known[key] for key in sorted(self._known))

    @property
    def missed(self) -> list[Property]:
        return [one for one in self if one.is_missed]


def assertions(history: History) -> Properties:
    """Returns the assertions that a run declared or reached."""
    found = Properties()
    for op in markers(history, ASSERTION):
        kind, message, location = (str(op.value.get(name, "")) for name in ("kind", "message", "location"))
        hit = bool(op.value.get("hit") and (kind != "sometimes" or op.value.get("condition")))
        found.add(Property(kind, message, location, hit, is_false_assertion(op.value)))
    return found


def properties(history: History) -> Properties:
    """Returns the outcome of each assertion and each test command in a run."""
    found = assertions(history)
    for op in markers(history, COMMANDS):
        found.add(*(Property(COMMAND, str(name)) for name in op.value.get("all", ())))
    for invoked, completed in command_executions(history):
        found.add(Property(COMMAND, str(invoked.key), hit=completed is not None and completed.type is Type.OK))
    return found


# The arrivals of requests, as a plan selects them and a history records them.
#
# With adaptive arrivals, a request waits for a free client. Sustained arrivals are the same, but a node whose clients
# all hang gets *stand-ins*: temporary clients that keep sending it requests. Racing arrivals are sustained ones in
# which some writes are followed by a rival write of the same key, and by a read as soon as they are acknowledged.
#
# With fixed arrivals, a request is due at a time that depends only on the plan and its seed. The request never waits
# for a client, so the time of its invocation is the planned time. If every client of its node is busy, the request is
# *unserved*: it is invoked by a spare process on that node, and fails at the same instant with the error `UNSERVED`.

Arrivals = Literal["sustained", "racing", "adaptive", "fixed"]
"""When requests are sent: whenever a client is free and the rate allows it, or at times that are fixed in advance."""

RACING: Final = "racing"

UNSERVED = {"type": "unserved", "text": "every client of the node was busy"}

SPARE_PROCESS = 1_000_000_000
"""The first spare process. Each node has one. No client reaches this number, because a history has fewer events."""

STAND_INS = range(900_000_000, SPARE_PROCESS)
"""The processes of stand-ins. Like any process, each equals its thread modulo the number of regular clients."""

PROBING = range(990_000_000, SPARE_PROCESS)
"""The last of those processes, which belong to the temporary clients that send probes before the first fault."""


def arrival_keys(op: Operation, *, only_written: bool = False) -> frozenset[str]:
    """Returns the keys for which an invocation can race: its own, or those of its steps `[name, key, value]`.

    A step that writes has a value. Operations without a key all concern the same object.
    """
    steps = op.value if op.key is None and isinstance(op.value, list) else []
    if steps and all(isinstance(step, list | tuple) and len(step) == 3 for step in steps):
        return frozenset(str(key) for _, key, value in steps if value is not None or not only_written)
    return frozenset([str(op.key)])


def is_unserved(error: Any) -> bool:
    """Returns whether the error belongs to a request that found no free client, and so never reached the target."""
    return isinstance(error, Mapping) and error.get("type") == UNSERVED["type"]


# The forms in which SQL clients may send an operation, and the record of what they have sent.

Form = Literal[
    "index-reads",
    "range-reads",
    "predicate-reads",
    "for-update",
    "for-share",
    "update-insert",
    "insert-update",
    "merge",
    "replace",
    "autocommit",
    "pauses",
]

FORMS: Sequence[Form] = get_args(Form)
"""A seed chooses among them in this order, so a new form belongs at the end."""

STATEMENTS = "statements"
"""The field of an anomaly's details that lists the statements of its operations, as lines of text."""


@dataclass(frozen=True, slots=True)
class Variation:
    """What the clients of one run share. They mix `forms` with their plain statements."""

    forms: Sequence[Form]
    random: Random
    timeout_s: float
    sent: dict[int, list[str]] = field(default_factory=dict)
    """The statements of each operation, by the index of its invocation."""
