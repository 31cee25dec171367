"""Generates short run names, and validates node names."""

from __future__ import annotations

import re
import secrets
from collections.abc import Sequence

from splitbrain.harness.clusters.linux import addresses
from splitbrain.harness.contracts.errors import UsageError

_NODE_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,62}")


def new_run() -> str:
    """Returns a new short name for a run: ten random hexadecimal digits.

    The run id is unsuitable as a name, because it is longer and is unique only within one directory.
    """
    return secrets.token_hex(5)


def check_nodes(nodes: Sequence[str], cluster: str) -> None:
    """Raises `UsageError` if there are too many nodes, if two have the same name, or if a name is not a valid host
    name."""
    for name in nodes:
        if not _NODE_NAME.fullmatch(name):
            raise UsageError(
                f"invalid {cluster} node name {name!r}: use at most 63 letters, digits, '.', '_' and '-', beginning "
                "with a letter or a digit"
            )
    if len(nodes) > addresses.MAX_NODES or len(set(nodes)) != len(nodes):
        raise UsageError(f"a {cluster} cluster has at most {addresses.MAX_NODES} nodes, each with a unique name")
