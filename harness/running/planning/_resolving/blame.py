"""Names the fields of a plan that caused a usage error, so that the message can point to their line."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from splitbrain.harness.contracts.errors import UsageError


@contextmanager
def about(*fields: str) -> Iterator[None]:
    """Attaches the names of plan fields to any `UsageError` that the `with` block raises."""
    try:
        yield
    except UsageError as problem:
        problem.fields = problem.fields or fields
        raise
