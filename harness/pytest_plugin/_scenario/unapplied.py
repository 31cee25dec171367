"""Remembers the faults that a test asked for in vain, so that the test cannot pass by catching their errors."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from splitbrain.harness.contracts.errors import NodeError, SplitbrainError, UsageError


class Unapplied:
    """The faults of one test, each identified by its nemesis and options. One success makes up for other attempts."""

    def __init__(self) -> None:
        self._errors: dict[str, SplitbrainError] = {}
        self._applied: set[str] = set()

    def created(self, fault: str) -> None:
        self._errors[fault] = UsageError(f"{fault} was never injected: use it in a `with` statement")

    @contextmanager
    def attempt(self, fault: str) -> Iterator[None]:
        """Notes why the block failed to apply a fault. A node that does not recover has had its fault."""
        __tracebackhide__ = True
        self._errors.pop(fault, None)
        try:
            yield
        except NodeError:
            raise
        except SplitbrainError as error:
            self._errors[fault] = type(error)(f"the test went on without {fault}: {error}")
            raise

    def applied(self, fault: str) -> None:
        self._applied.add(fault)

    def check(self) -> None:
        """Raises the error of the first fault that was never applied."""
        __tracebackhide__ = True
        for fault, error in list(self._errors.items()):
            if fault not in self._applied:
                raise error
