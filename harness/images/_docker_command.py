"""Runs `docker pull` and `docker build`, and works around common states of a user's Docker installation.

A credential program may be gone or logged out, although the images are public. Docker before version 23 uses BuildKit
only on request, whereas Compose always uses it. Docker before version 20.10 refuses `--platform`. Podman does not
look for a name such as `postgres:17` on Docker Hub unless it is configured to.
"""

from __future__ import annotations

import json
import os
import re
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from splitbrain.harness.images import _platform, tools
from splitbrain.harness.images.tools import ToolError

_SETTINGS = "config.json"
_CREDENTIAL_PROGRAMS = ("credsStore", "credHelpers")
_NO_PLATFORM_OPTION = re.compile(r'"--platform" (is only supported|requires API)|unknown flag: --platform')
_UNRESOLVED_NAME = re.compile(r'short-name "([^"]+)" did not resolve')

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
    except OSError, ValueError, TypeError:
        return {}


def qualified(name: str) -> str:
    """Returns an image's name with the registry that Docker would ask."""
    first, has_slash, _ = name.partition("/")
    if not has_slash:
        return f"docker.io/library/{name}"
    is_registry = first == "localhost" or re.search("[.:A-Z]", first)
    return name if is_registry else f"docker.io/{name}"


def run(argv: Sequence[str]) -> str:
    """Returns the output of a pull or build, and tries each remedy once. Raises `ToolError` with every failure."""
    environment = {**_DEFAULTS, **os.environ}
    environment.pop(_platform.VARIABLE, None)
    pulled: set[str] = set()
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
            elif _platform_options(argv) and _NO_PLATFORM_OPTION.search(failure):  # it has only its own platform
                argv = [word for word in argv if word not in _platform_options(argv)]
            elif argv[1] == "build" and (bases := set(_UNRESOLVED_NAME.findall(failure)) - pulled):
                pulled |= bases
                for base in sorted(bases):  # a short name does find a local image
                    run([argv[0], "pull", "--quiet", *_platform_options(argv), qualified(base)])
            elif "DOCKER_BUILDKIT" not in environment and _needs_buildkit(failure):
                environment["DOCKER_BUILDKIT"] = "1"
                story += f"{failure}\nwith BuildKit: "
            else:
                raise ToolError(story + failure)


def _platform_options(argv: Sequence[str]) -> list[str]:
    return [word for word in argv if word.startswith("--platform=")]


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
