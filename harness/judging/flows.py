"""Flows: groups of keys within one workload. Each flow is checked separately against its own guarantees.

For example, a shop may guarantee that browsing is always available and that ordering never sells an item twice. No
store can give both guarantees for both uses, so an expectation may be limited to one flow:

    {availability: {min: 0.99, flow: browse}}

A flow consists of the objects whose keys begin with the flow's name and a slash, such as `browse/7`. The checker and
the coverage computation see only the operations on those objects. This is sound because each object keeps all of its
operations, so a violation in the flow is also a violation in the whole history. Dividing flows by kind of operation
would be unsound, because a read cannot be judged without the writes that it observed.

If an invariant can apply to only one flow, the workload adds `flow` to the checker's options.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any, Protocol, runtime_checkable

from splitbrain.harness.contracts.errors import UsageError

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History

OPTION = "flow"
"""The name of the option that restricts a check to one flow (a group of keys with a common prefix)."""

_NAMES, _NAME_CHARS = 10, 40
"""How many flow names an error message may show, and how long each may be. The names come from an untrusted file."""


@runtime_checkable
class HasFlows(Protocol):
    """A workload whose keys are divided into named groups (flows) that can be checked separately."""

    flows: Sequence[str]


def separate(options: Mapping[str, Any], workload: Any) -> tuple[str | None, dict[str, Any]]:
    """Splits the `flow` option from a checker's options. Returns the flow (or None) and the remaining options."""
    left = dict(options)
    if OPTION not in left:
        return None, left
    flow = left.pop(OPTION)
    has = workload.flows if isinstance(workload, HasFlows) else ()
    if flow not in has:
        raise UsageError(f"workload {workload.name} has no flow {flow!r}; available flows: {', '.join(has) or 'none'}")
    return flow, left


def key_in(flow: str, key: str | int) -> str:
    """Returns `key` prefixed with the name of its flow, such as `browse/7`."""
    return f"{flow}/{key}"


def select(history: History, flow: str | None) -> History:
    """Returns the operations of a flow and all non-client events, or the whole history if `flow` is None."""
    if flow is None:
        return history
    column, keys = history.core.codes("key")
    mine = [*(key.startswith(f"{flow}/") for key in keys), False]  # the last entry is for -1 (no key)
    rows = zip(memoryview(column), history.column("process"), strict=True)
    return history.select(row for row, (code, process) in enumerate(rows) if process < 0 or mine[code])


def only(history: History, flow: str) -> History:
    """Returns the part of a history that belongs to `flow`. Raises `UsageError` if the flow has no operations.

    The available flows are inferred from the keys, so the workload need not be known.
    """
    keys = history.keys()
    named = list(dict.fromkeys(key.partition("/")[0] for key in keys if "/" in key))
    if flow in named:
        return select(history, flow)
    shown = [f"{name!r:.{_NAME_CHARS}}" for name in named[:_NAMES]] + ["..."] * (len(named) > _NAMES)
    hint = f"the history has the flows {', '.join(shown)}" if named else "the history has no flows, so omit the option"
    raise UsageError(f"unknown flow {flow!r}: no key begins with {flow + '/'!r}: {hint}")
