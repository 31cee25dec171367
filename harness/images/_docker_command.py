"""Runs `docker pull` and `docker build`, and works around two common states of a user's Docker installation.

A credential program may be gone or logged out, although the images are public. Docker before version 23 uses BuildKit
only on request, whereas Compose always uses it.
"""

from __future__ import annotations

import json
import os
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from splitbrain.harness.images import tools
from splitbrain.harness.images.tools import ToolError

_SETTINGS = "config.json"
_CREDENTIAL_PROGRAMS = ("credsStore", "credHelpers")

_DEFAULTS = {
    # An attestation has a timestamp. In the containerd image store, it gives an unchanged image a new ID.
    "BUILDX_NO_DEFAULT_ATTESTATIONS": "1",
    # Podman, which may be installed under the name `docker`, leaves HEALTHCHECK out of its default format.
    "BUILDAH_FORMAT": "docker",
}


def directory() -> Path:
    """Returns the directory of the user's Docker settings."""
    return Path(os.environ.get("DOCKER_CONFIG") or os.path.expanduser("~/.docker")).absolute()  # noqa: PTH111 - `Path` raises for a user without a home


def settings() -> dict[str, Any]:
    """Returns the user's Docker settings. Like `docker`, ignores a file that cannot be read."""
    try:
        return dict(json.loads((directory() / _SETTINGS).read_bytes()))
    except (OSError, ValueError, TypeError):
        return {}


def run(argv: Sequence[str]) -> str:
    """Returns the output of a pull or build, and tries each remedy once. Raises `ToolError` with every failure."""
    environment = {**_DEFAULTS, **os.environ}
    has_login = any(name in settings() for name in _CREDENTIAL_PROGRAMS)
    story = ""
    with ExitStack() as stack:
        while True:
            try:
                return tools.run(argv, env=environment)
            except ToolError as problem:
                failure = str(problem)
            if has_login and "error getting credentials" in failure:
                has_login = False
                environment["DOCKER_CONFIG"] = stack.enter_context(_without_credential_programs())
                story += f"{failure}\nwithout a login: "
            elif "DOCKER_BUILDKIT" not in environment and _needs_buildkit(failure):
                environment["DOCKER_BUILDKIT"] = "1"
                story += f"{failure}\nwith BuildKit: "
            else:
                raise ToolError(story + failure)


def _needs_buildkit(failure: str) -> bool:
    signs = ("requires buildkit", "unknown flag", "unknown instruction", "buildkit enabled", "failed to parse platform")
    return any(sign in failure.lower() for sign in signs)


@contextmanager
def _without_credential_programs() -> Iterator[str]:
    """Yields a directory of settings that has the user's contexts, plugins and proxies."""
    with TemporaryDirectory(prefix="splitbrain-docker-") as copy:
        for entry in directory().iterdir():
            if entry.name != _SETTINGS:
                Path(copy, entry.name).symlink_to(entry)
        kept = {name: value for name, value in settings().items() if name not in _CREDENTIAL_PROGRAMS}
        # Without any entry here, Docker falls back to the platform's usual credential program.
        kept["auths"] = kept.get("auths") or {"splitbrain.invalid": {}}
        Path(copy, _SETTINGS).write_text(json.dumps(kept), encoding="utf-8")
        yield copy
