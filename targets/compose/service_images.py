"""Builds or fetches the image of each service."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.images import sources
from splitbrain.harness.images.image import Image
from splitbrain.targets.compose import references
from splitbrain.targets.compose.fields import Build, Service
from splitbrain.targets.compose.project import Project


def of(project: Project, replacements: Mapping[str, str], base: Path) -> dict[str, tuple[Image, str]]:
    """Returns each active service's image, with the reference that was used to fetch it. Raises `PlanError`.

    `replacements` maps the name of a service, or else of an image, to the reference to use instead. Archive paths in
    `replacements` are relative to `base`. As in Compose, a service with both `build` and `image` is built only if that
    image is missing, and other services may use the result.
    """
    services, folder = project.content.services, project.files[0].parent
    instead = {name: sources.anchored(reference, base) for name, reference in replacements.items()}
    built: dict[str, str] = {}
    for name, service in services.items():
        with _about(project, name, "build"):
            if service.build and name not in replacements and service.image not in replacements and _builds(service):
                key = json.dumps(service.build.model_dump())
                instead[name] = built[key] = built.get(key) or _build(service.build)
                instead.setdefault(service.image or name, instead[name])
    fetched: dict[str, str] = {}
    found = {}
    for name, service in services.items():
        if not service.replicas:
            continue
        with _about(project, name, "image"):
            reference = sources.anchored(
                instead.get(name) or instead.get(str(service.image), str(service.image)), folder
            )
            if reference not in fetched:
                pull = service.pull_policy if reference == service.image else "missing"
                fetched[reference] = sources.fetch(reference, pull=pull if pull in ("always", "never") else "missing")
            found[name] = Image(fetched[reference]), reference
    return found


def _builds(service: Service) -> bool:
    if not service.image or service.pull_policy == "build":
        return True
    return sources.local(sources.anchored(service.image, Path())) is None


def _build(build: Build) -> str:
    dockerfile = Path(build.context, build.dockerfile) if build.context.startswith("/") else build.dockerfile
    if isinstance(dockerfile, Path) and not dockerfile.is_file():
        raise UsageError(f"there is no file {dockerfile}")
    options = [
        f"--file={dockerfile}",
        *(f"--build-arg={name}={value}" for name, value in build.args.items() if value is not None),
        *(f"--label={name}={value or ''}" for name, value in build.labels.items()),
        *(f"--{name}={value}" for name, value in (("target", build.target), ("network", build.network)) if value),
    ]
    return sources.build(build.context, options)


@contextmanager
def _about(project: Project, service: str, field: str) -> Iterator[None]:
    try:
        yield
    except UsageError as problem:
        raise references.error(project.document, ("services", service, field), str(problem)) from None
