"""The workload interface. A workload generates the operations of the clients."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any, ClassVar, Protocol

if TYPE_CHECKING:
    from splitbrain.harness.contracts.generators import Generator

STALE_READS, LOST_WRITES = "stale-reads", "lost-writes"
"""The symptoms that a workload can list in its optional attribute `detects`.

A campaign prefers such a workload for the fault schedules that tend to cause the symptom.
"""

LOSS_WINDOW = "loss-window"
FINAL_CHECKERS = ("set-final", "total-queue", "cart", "counter-final", "lost_writes", "no_lost_message", "no_lost_post")
"""The checkers of lost writes on which the claim `LOSS_WINDOW` can build."""


class Workload(Protocol):
    """A plugin that generates client operations, registered in the entry-point group `splitbrain.workloads`.

    The registered object is called with `concurrency` and the options of the plan's `workload` entry. Every workload
    accepts `rate`, in operations per second over all workers. Unknown or malformed options raise `UsageError`.

    The optional method `effect_of(op)` says whether an invocation is a `read`, a `write`, a `consume` or `none` of
    them. Outages, acknowledged writes and the waits for a failover depend on it.
    """

    name: ClassVar[str]
    model: ClassVar[str]
    """The data type that checkers assume for the history, such as `cas-register` or `list-append`."""

    expectations: ClassVar[Sequence[str]]
    """The names of the checkers and invariants that can be used in claims about this workload."""

    def generator(self) -> Generator:
        """Returns the generator for the main phase of the run. The generator is endless, and the harness adds the time
        limit and the nemeses."""
        ...

    def final(self) -> Generator:
        """Returns the generator for the final reads. Every worker reads all data after the faults have been healed."""
        ...

    def checker_options(self, expectation: str) -> Mapping[str, Any]:
        """Returns the options that this workload passes to a checker, such as `{"model": "cas-register"}`."""
        ...
