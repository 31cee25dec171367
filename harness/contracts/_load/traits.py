"""What other code may know about a kind of load. It asks for these traits, never for the name of a workload."""

from __future__ import annotations

from contextlib import suppress
from typing import ClassVar

from splitbrain.harness.contracts import plugins
from splitbrain.harness.contracts.errors import UnknownName

FORMER_NAMES = {"scenario": "commands"}
"""The names under which version 0.4.0 stored a workload. Plans may still use them, and fingerprints always do."""

LOST_UPDATES = "lost-updates"
"""The symptom of a race or an expired lease. A workload `detects` it if each write depends on the previous value."""


class LoadTraits:
    """The base of `harness.running.execution._loads.load.Load`. The defaults describe an ordinary workload."""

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
