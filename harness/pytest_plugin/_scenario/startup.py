"""The state of the user's pytest session before it has loaded any `conftest.py`."""

from __future__ import annotations

import argparse
import os
from collections.abc import Sequence
from typing import Any, NamedTuple


class Startup(NamedTuple):
    """The names of the options of pytest and its plugins, and of the variables with which the user started it."""

    options: frozenset[str]
    variables: frozenset[str]
    reads: Sequence[Sequence[Any]] = ()
    """The project's reads of these variables since then. Only a session that a command has started records them."""

    @classmethod
    def now(cls, options: argparse.Namespace) -> Startup:
        return cls(frozenset(vars(options)), frozenset(os.environ))
