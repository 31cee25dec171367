"""The functions with which earlier releases shortened their start-up. They do nothing now."""

from __future__ import annotations

from contextlib import AbstractContextManager, nullcontext
from pathlib import Path

FILE = Path(__file__).with_suffix(".methods")
METHODS_MAX = 5000


def compiled_dataclasses(file: Path = FILE) -> AbstractContextManager[None]:
    return nullcontext()


def list_folders() -> None:
    """Does nothing, and exists only for compatibility.

    Earlier releases needed this function because imports consumed virtual time.
    """
