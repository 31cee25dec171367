"""Remembers the faults and waits that a test asked for in vain, so that the test cannot pass without them."""

from __future__ import annotations

from collections.abc import Coroutine, Iterator
from contextlib import contextmanager
from inspect import CORO_CREATED, getcoroutinestate
from typing import Any

from splitbrain.harness.contracts.errors import NodeError, SplitbrainError, UsageError


class Unapplied:
    """The faults of one test, each identified by its nemesis and options. One success makes up for other attempts."""

    def __init__(self) -> None:
        self._errors: dict[str, SplitbrainError] = {}
        self._applied: set[str] = set()
        self._waits: list[Coroutine[Any, Any, object]] = []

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

    def must_be_awaited(self, wait: Coroutine[Any, Any, object]) -> None:
        self._waits.append(wait)

    def check(self) -> None:
        """Raises the error of the first fault that was never applied, or of a wait that never began."""
        __tracebackhide__ = True
        for fault, error in list(self._errors.items()):
            if fault not in self._applied:
                raise error
        for wait in self._waits:
            if getcoroutinestate(wait) == CORO_CREATED:
                wait.close()
                raise UsageError("wait_until_async() was never awaited, so its condition was not checked")
