"""Helper functions that declare the bundled stores, their claims and their default test runs."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from splitbrain.harness.contracts.checker import Claim
from splitbrain.harness.contracts.system import NodeService
from splitbrain.harness.contracts.target import Trial
from splitbrain.targets.toy import Planted, Toy

FAULTS = ("partition", "kill", "pause", "clock", "packet", "disk", "power")
"""The fault families under which the safety claims of the bundled stores apply by default."""

SERVED_UNDER = ("partition", "clock", "packet")
"""The fault families under which an always available store answers every request."""

OFTEN = {"interval": "2s"}
POWER = {**OFTEN, "targets": ["primaries", "minority", "all"]}

SPAN = {"time": "12s", "settle": "2s"}
"""Default trial duration, long enough for several faults at two-second intervals."""

Options = Mapping[str, Any]


def bundled(
    name: str,
    options: Options,
    claims: Sequence[Claim],
    workloads: Sequence[str],
    bugs: Sequence[Planted],
    trials: Sequence[Trial],
    **fields: Any,
) -> Toy:
    """Returns the target of a bundled store. `options` go to its servers, and `fields` are the other ones of `Toy`.

    The classes are named after the store and its bugs: `servers.multi_leader` has `MultiLeader` for the store
    `multi-leader`, and `StampsByClock` for its bug `stamps-by-clock`.
    """

    def server(title: str) -> str:
        return f"splitbrain.targets.stores.servers.{name.replace('-', '_')}:{title.title().replace('-', '')}"

    planted = tuple(replace(bug, node_class=server(bug.name)) for bug in bugs)
    service = NodeService(server(name), options=options)
    return Toy(name, service, claims, workloads, trials, planted, every_node_serves=True, **fields)


def promise(id: str, expect: Any, *nemeses: str, workload: str = "register") -> Claim:
    """Returns a claim that `workload` has the property `expect` under any combination of the faults in `nemeses`."""
    return Claim.of(id, expect, workload=workload, nemeses=nemeses)


STRICT: Mapping[str, Sequence[str]] = {
    "register": ("linearizable",),
    "read-write": ("linearizable",),
    "lock": ("linearizable",),
    "catalog": ("linearizable",),
    "dns": ("linearizable",),
    "counter": ("linearizable",),
    "queue": ("linearizable",),
    "set": ("set-full",),
    "broadcast": ("set-full",),
    "append": ("strict-serializable",),
    "txn": ("strict-serializable",),
    "long-fork": ("long-fork",),
    "log": ("log",),
    "unique-ids": ("unique-ids",),
    "bank": ("bank",),
    "checkout": ("no_oversell", "no_lost_order"),
    "chat": ("no_lost_message", "causal_order"),
    "timeline": ("no_lost_post", "own_posts_seen", "posts_in_order"),
    "orders": ("exactly_once",),
    "cart": ("cart",),
    "shop": ("linearizable", "no_oversell", "no_lost_order"),
}
"""The properties to check for each workload on a strictly serializable store."""


def strict(store: str, workloads: Sequence[str], faults: Sequence[str] = FAULTS) -> tuple[Claim, ...]:
    """Returns the claims of a strictly serializable store for `workloads` under `faults`."""
    return tuple(
        promise(f"{store}-{workload}-{expectation.replace('_', '-')}", expectation, *faults, workload=workload)
        for workload in workloads
        for expectation in STRICT[workload]
    )


def trial(
    workload: str,
    nemeses: Mapping[str, Options],
    load: Options | None = None,
    store: Options | None = None,
    **fields: Any,
) -> Trial:
    """Returns a trial, which is a short run that tests a store's claims with `workload` and the faults `nemeses`.

    `load` holds the workload options, `store` the store options, and `fields` any other plan fields.
    """
    plan = {"nemeses": [{"name": name, **options} for name, options in nemeses.items()], **SPAN, **fields}
    return Trial(workload, tuple(nemeses), {"workload": {"name": workload, **(load or {})}, **plan}, store or {})


def in_turn(*trials: Trial) -> tuple[Trial, ...]:
    """Divides the seeds among self-test runs.

    With two runs, one gets the even seeds and the other gets the odd seeds.
    """
    return tuple(replace(each, turn=turn, turns=len(trials)) for turn, each in enumerate(trials))
