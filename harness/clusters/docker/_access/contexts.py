"""Finds the engine of the selected Docker context, by the rules of the `docker` command.

The SDK's own reader ignores DOCKER_CONTEXT, and finds no context unless there is a config.json.
"""

from __future__ import annotations

import hashlib
import json
import os

from splitbrain.harness.contracts.errors import ClusterError
from splitbrain.harness.images import _docker_command


def endpoint() -> str | None:
    """Returns the address of the selected context's engine, or None for the default context. Raises `ClusterError`."""
    name = str(os.environ.get("DOCKER_CONTEXT") or _docker_command.settings().get("currentContext") or "default")
    if name == "default":
        return None
    folder = _docker_command.directory() / "contexts" / "meta" / hashlib.sha256(os.fsencode(name)).hexdigest()
    try:
        return str(json.loads((folder / "meta.json").read_bytes())["Endpoints"]["docker"]["Host"])
    except (OSError, ValueError, KeyError, TypeError):
        raise ClusterError(
            f"the Docker context {name!r} is missing or damaged: select another with `docker context use`"
        ) from None
