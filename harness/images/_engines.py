"""The local container engines, Docker and Podman, whose command lines agree."""

from __future__ import annotations

import shutil
from collections.abc import Sequence
from contextlib import suppress

from splitbrain.harness.images import _docker_command, tools
from splitbrain.harness.images.tools import ToolError

DOCKER, PODMAN = "docker", "podman"


def installed() -> list[str]:
    """Returns the engines to ask, in order. If there is none, returns Docker, so that an error can name it."""
    return [engine for engine in (DOCKER, PODMAN) if shutil.which(engine)] or [DOCKER]


def image_id(engine: str, name: str) -> str | None:
    """Returns the ID under which an engine stores an image. Returns None if the engine is not running, or does not have
    the image."""
    return _inspect(engine, name, "{{.Id}}")


def registry_names(engine: str, name: str) -> list[str]:
    """Returns the references, such as `postgres@sha256:...`, that name exactly this image in a registry."""
    return (_inspect(engine, name, "{{range .RepoDigests}}{{println .}}{{end}}") or "").split()


def build(arguments: Sequence[str]) -> None:
    """Builds an image with the first engine that is running. Raises `ToolError`."""
    *preferred, last = installed()
    engine = next(filter(_is_running, preferred), last)
    _docker_command.run([engine, "build", *arguments])


def _inspect(engine: str, name: str, template: str) -> str | None:
    with suppress(ToolError):
        return tools.run([engine, "image", "inspect", f"--format={template}", name], timeout_s=tools.ANSWER_S_MAX)
    return None


def _is_running(engine: str) -> bool:
    try:
        tools.run([engine, "version"], timeout_s=tools.ANSWER_S_MAX)
    except ToolError:
        return False
    return True
