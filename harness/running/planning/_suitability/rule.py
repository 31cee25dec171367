"""Decides whether a checker can judge the runs of a workload. In doubt, it can: a third party's checker always does."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from splitbrain.harness.contracts import plugins
from splitbrain.harness.contracts._bundled import is_bundled
from splitbrain.harness.contracts._copies import HasCopies
from splitbrain.harness.contracts._load.command_suite import WORKLOAD, HasCommandSuite
from splitbrain.harness.contracts._load.traits import traits_of
from splitbrain.harness.contracts.claims import Expectation
from splitbrain.harness.contracts.observations import ASSERTIONS, EXIT_CODES, HEALTHY, NO_CRASH, WORKS_AGAIN
from splitbrain.harness.contracts.target import Replicated, Target
from splitbrain.harness.contracts.workload import Workload
from splitbrain.harness.judging._impact.losses import LOST_WRITES, loss_checkers
from splitbrain.harness.judging._impact.outage import OUTAGE
from splitbrain.harness.running.planning._resolving.factories import checker_factory
from splitbrain.harness.running.planning._suitability import sample
from splitbrain.harness.running.planning._suitability.operations import unknown_operation

_OF_ANY_LOAD = (NO_CRASH, HEALTHY, ASSERTIONS, "availability", "recovers", "stats", "log-files", "protocol")
"""The checkers that do not interpret the operations."""

_SETS = ("set", "broadcast", "cart")
_WITH_KEYS = (
    *("api", "catalog", "chat", "checkout", "commands", "counter", "dns", "exclusive-inserts", "fenced-lock"),
    *("lock", "orders", "queue", "scenario", "shop", "siblings", "timeline", "watch", *_SETS),
)

UNLISTED: Mapping[str, Sequence[str]] = {
    "cart": _SETS,
    "catches_up": ("fenced-lock",),
    "causal-reverse": _SETS,
    "contained": _WITH_KEYS,
    "converges": ("append", "fenced-lock", "txn"),
    "fresh-reads": _SETS,
    "loss-window": _SETS,
    "monotonic-writes": ("catalog", "dns"),
    "read-your-writes": ("dns",),
    "rw-register": ("long-fork",),
    "set-final": _SETS,
    "set-full": _SETS,
    "stale_reads": ("read-write", "register"),
    "writes-follow-reads": ("catalog", "dns"),
}
"""The bundled workloads that a bundled checker can judge, although their `expectations` omit it.

A cart is a set if its `mix` has no removals. A test compares this table with the verdicts on real histories.
"""

_REINTERPRETING = ("model", "of", "read", "flow")
"""The options with which a checker reads other operations than by default."""


def choices(workload: Workload, target: Target, nodes: Sequence[str]) -> list[str]:
    """Returns the expectations to offer in place of one that is unknown or unsuitable."""
    usual = dict.fromkeys([*getattr(workload, "expectations", ()), OUTAGE, LOST_WRITES, NO_CRASH, WORKS_AGAIN])
    installed = plugins.names("checkers")
    return [
        name for name in usual if name in installed and not objection(Expectation(name, {}), workload, target, nodes)
    ]


def objection(expect: Expectation, workload: Workload, target: Target, nodes: Sequence[str]) -> str:
    """Returns the reason why no run could decide a valid expectation, or "". `workload` must be unused."""
    name, has_clients = expect.name, traits_of(workload).has_clients
    if reason := unknown_operation(expect, workload):
        return reason
    if name in _OF_ANY_LOAD or not is_bundled(checker_factory(name)):
        return ""
    if name == WORKS_AGAIN:
        return "" if has_clients else _objection_to_commands(workload, target, nodes)
    if name == EXIT_CODES:
        has_commands = isinstance(target, HasCommandSuite) and target.command_suite(nodes).commands
        return "" if has_commands or not has_clients else "the target has no test commands"
    if name == OUTAGE:
        return "" if _may_write(workload) else "it has no clients that write"
    if name == LOST_WRITES and loss_checkers(workload) and "model" not in expect.options:
        return ""
    if name == "replicas-agree":
        is_readable = isinstance(target, Replicated) or (has_clients and isinstance(target, HasCopies))
        return "" if is_readable else "the target cannot read the local copy of a node"
    return _objection_to_operations(expect, workload)


def _may_write(workload: Workload) -> bool:
    """The effects of a plugin's operations show only in a run, whose outage is inconclusive if none is a write."""
    if is_bundled(type(workload)):
        return "availability" in workload.expectations
    return traits_of(workload).has_clients


def _objection_to_commands(workload: Workload, target: Target, nodes: Sequence[str]) -> str:
    if workload.name != WORKLOAD or not isinstance(target, HasCommandSuite):
        return "it has no clients whose operations could be tried again after the faults"
    commands = target.command_suite(nodes).commands
    if commands and all(command.kind in ("first", "singleton") or command.is_local for command in commands):
        return "no test command runs after the faults: add one that repeats, or one with `when: final`"
    return ""


def _objection_to_operations(expect: Expectation, workload: Workload) -> str:
    is_listed = expect.name in getattr(workload, "expectations", ())
    is_reinterpreted = traits_of(workload).has_clients and not expect.options.keys().isdisjoint(_REINTERPRETING)
    if is_listed and not is_reinterpreted:
        return ""
    if is_bundled(type(workload)) and not is_reinterpreted and workload.name not in UNLISTED.get(expect.name, ()):
        return "the checker cannot judge its operations"
    return sample.rejection(expect, workload)
