"""Variations of a workload's options, from which a campaign chooses the load of each run."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from itertools import product
from typing import Any

from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.target import MeetsWorkload, Target
from splitbrain.harness.contracts.workload import LOST_WRITES
from splitbrain.harness.running.planning._resolving.factories import make
from splitbrain.harness.running.planning.plan import PluginSpec

CLIENTS = 5
FAVOURED = 3
"""A workload variant can favour one operation. That operation's weight is multiplied by this factor."""

_COMPLETE_MODELS = ("list-append", "set")
"""The data types that show every lost write. Lists come first, because they also tell the isolation levels apart."""


def loads(target: Target, workload: str) -> list[dict[str, Any]]:
    """Returns sets of workload options that both the workload and the target accept.

    The default options come first. The variants that follow use fewer keys, make one operation more frequent, or change
    the transaction length. No variant adds an operation to the default mix.
    """
    usual = make("workloads", PluginSpec(name=workload), concurrency=CLIENTS)
    keys, mix = getattr(usual, "keys", None), getattr(usual, "mix", None)
    shares = {f: share for f, share in mix.items() if share} if isinstance(mix, Mapping) else {}
    candidates: list[list[dict[str, Any]]] = [
        [{"keys": fewer} for fewer in (keys // 2, keys // 5) if fewer] if isinstance(keys, int) else [],
        [{"mix": {**shares, f: FAVOURED * share}} for f, share in shares.items()],
        [{"length": 2}, {"length": 8}],
    ]
    combined = (a | b | c for a, b, c in product(*([{}, *some] for some in candidates)))
    return [
        options
        for options in combined
        if not options or is_accepted(target, PluginSpec(name=workload, options=options))
    ]


def revealing(target: Target, workload: str) -> list[dict[str, Any]]:
    """Returns the option sets that a workload lists in its attribute `revealing`. Omits sets that the target rejects.

    A workload lists options there if its default load can hide a kind of defect.
    """
    listed = getattr(make("workloads", PluginSpec(name=workload), concurrency=CLIENTS), "revealing", ())
    return [dict(one) for one in listed if is_accepted(target, PluginSpec(name=workload, options=one))]


def racing(target: Target, workload: str) -> dict[str, Any]:
    """Returns the first option set in a workload's attribute `_racing` that the target accepts, or else none."""
    listed = getattr(make("workloads", PluginSpec(name=workload), concurrency=CLIENTS), "_racing", ())
    return next((dict(one) for one in listed if is_accepted(target, PluginSpec(name=workload, options=one))), {})


def detected(workload: str) -> tuple[str, ...]:
    """Returns the symptoms that a workload lists in its attribute `detects`."""
    return tuple(getattr(make("workloads", PluginSpec(name=workload), concurrency=CLIENTS), "detects", ()))


def by_sight_of_losses(workloads: Iterable[str]) -> list[str]:
    """Returns workloads in the order in which they show lost writes, the best first. Equals keep their order."""

    def rank(name: str) -> list[bool]:
        model = make("workloads", PluginSpec(name=name), concurrency=CLIENTS).model
        return [*(model == complete for complete in _COMPLETE_MODELS), LOST_WRITES in detected(name)]

    return sorted(workloads, key=rank, reverse=True)


def is_accepted(target: Target, part: PluginSpec, clients: int = CLIENTS) -> bool:
    """Returns whether both the workload and the target accept the workload's options."""
    try:
        made = make("workloads", part, concurrency=clients)
        if isinstance(target, MeetsWorkload):
            target.meet(made)
    except UsageError:
        return False
    return True
