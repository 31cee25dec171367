"""New clients for the final reads. A consumer that has passed a message cannot tell whether the log still has it."""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol, TypeGuard

if TYPE_CHECKING:
    from splitbrain.harness.contracts.generators import Generator
    from splitbrain.harness.contracts.history import History

NEW_CLIENTS = "new-clients"
"""The name (`f`) of the harness's operation that gives each idle thread in its value a new process and client.

It tells a checker that the new clients must receive everything again.
"""

CLOSE_CLIENTS = "close-clients"
"""The name of the harness's operation that closes all clients of the load, once it has made its final reads.

A server may admit only so many connections, and the later checks need some of their own.
"""


class ReadsAgain(Protocol):
    def _final_after(self, history: History) -> Generator:
        """Returns a round of final reads that waits for what was written or read in `history`."""


def ends_with_new_clients(workload: object) -> TypeGuard[ReadsAgain]:
    return bool(getattr(workload, "_ends_with_new_clients", False))
