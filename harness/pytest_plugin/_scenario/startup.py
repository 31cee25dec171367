"""The state of the user's pytest session before it has loaded any `conftest.py`."""

from __future__ import annotations

import argparse
import os
from typing import NamedTuple


class Startup(NamedTuple):
    """The names of the options of pytest and its plugins, and of the variables with which the user started it."""

    options: frozenset[str]
    variables: frozenset[str]

    @classmethod
    def now(cls, options: argparse.Namespace) -> Startup:
        return cls(frozenset(vars(options)), frozenset(os.environ))
