# mypy: disallow-any-explicit
"""What a workload knows about the conditions of its operations, such as the stock that an order needs."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Iterator, Sequence
from typing import ClassVar, Protocol, runtime_checkable

from splitbrain.harness.contracts._probe import Key
from splitbrain.harness.contracts.operation import Operation, Type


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


@runtime_checkable
class HasConditions(Protocol):
    """A workload whose operations a healthy system may refuse."""

    def _ledger_of_conditions(self) -> Ledger:
        """Returns a ledger that has seen no event."""
        ...
