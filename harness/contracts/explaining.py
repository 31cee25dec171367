"""A context manager that catches exceptions in reporting code, so that they cannot change a verdict."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager

from splitbrain.harness.contracts.errors import SplitbrainError


@contextmanager
def explaining(step: str, failed: Callable[[str], object]) -> Iterator[None]:
    """Catches any exception in the block except KeyboardInterrupt, and passes an error message to `failed`.

    The message starts with `step`.
    """
    try:
        yield
    except KeyboardInterrupt:
        raise
    except (SplitbrainError, OSError) as problem:
        failed(f"{step}: {problem}")
    except BaseException as problem:  # Rust panics and a plugin's sys.exit do not derive from Exception
        failed(f"{step}: internal error: {type(problem).__name__}: {problem}")
