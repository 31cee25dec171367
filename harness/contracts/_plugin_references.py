"""References of the form `module:name`, which can import any code: whether they are allowed, and why one fails."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

ARE_ALLOWED = ContextVar("are_references_allowed", default=True)


@contextmanager
def only_installed_plugins() -> Iterator[None]:
    """Within the block, a reference is an unknown name. Use it to read a plan that is not trusted."""
    token = ARE_ALLOWED.set(False)
    try:
        yield
    finally:
        ARE_ALLOWED.reset(token)


def why_not_loaded(reference: str, problem: Exception) -> str:
    """Returns the error of an import, with a remedy if the referenced module itself was not found."""
    module, _, _ = reference.partition(":")
    is_missing = isinstance(problem, ModuleNotFoundError) and f"{module}.".startswith(f"{problem.name}.")
    return f"{problem}; put its directory on PYTHONPATH" if is_missing else str(problem)
