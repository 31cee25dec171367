"""Builds or fetches the image of each service."""

from __future__ import annotations

import hashlib
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

from splitbrain.harness.contracts import _placement
from splitbrain.harness.contracts.errors import Unsupported, UsageError
from splitbrain.harness.images import cache, sources
from splitbrain.harness.images._offline import image_with
from splitbrain.harness.images.image import Image
from splitbrain.targets.compose import references
from splitbrain.targets.compose.fields import Build, Content, Service
from splitbrain.targets.compose.project import Project


def of(project: Project, replacements: Mapping[str, str], base: Path) -> dict[str, tuple[Image, str]]:
    """Returns each active service's image, with the reference that was used to fetch it. Raises `PlanError`.

    `replacements` maps the name of a service, or else of an image, to the reference to use instead. Archive paths in
    `replacements` are relative to `base`. As in Compose, a service with both `build` and `image` is built only if that
    image is missing, and other services may use the result.
    """
    _placement.announce(_placement.Needs(paths=frozenset(map(str, project.files))))
    if reason := _placement.obstacle("sim"):  # other file systems lose owners, and the case of names
        raise Unsupported(f"{project.files[0]} cannot be used here: {reason}")
    services, folder = project.content.services, project.files[0].parent
    instead = {name: sources.anchored(reference, base) for name, reference in replacements.items()}
    built: dict[str, str] = {}
    for name, service in services.items():
        with _about(project, name, "build"):
            if service.build and name not in replacements and service.image not in replacements and _builds(service):
                key = service.build.model_dump_json()
                instead[name] = built[key] = built.get(key) or _build(service.build, project.content.secrets)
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
            found[name] = image_with(fetched[reference]), reference
    return found


def replaced(project: Project, replacements: Mapping[str, str], base: Path) -> dict[str, tuple[Image, str]]:
    """Returns the images of only those active services that `replacements` names. See `of`."""
    found = {}
    for name, service in project.content.services.items():
        if service.replicas and (given := replacements.get(name) or replacements.get(str(service.image))):
            with _about(project, name, "image"):
                reference = sources.anchored(given, base)
                found[name] = image_with(sources.fetch(reference, pull="missing")), reference
    return found


def _builds(service: Service) -> bool:
    if not service.image or service.pull_policy == "build":
        return True
    return sources.local(sources.anchored(service.image, Path())) is None


def _build(build: Build, secrets: Mapping[str, Content]) -> str:
    dockerfile = Path(build.context, build.dockerfile) if build.context.startswith("/") else build.dockerfile
    if build.dockerfile_inline:
        dockerfile = _written(build.dockerfile_inline)
    if isinstance(dockerfile, Path) and not dockerfile.is_file():
        raise UsageError(f"there is no file {dockerfile}")
    if of_service := [one for one in build.additional_contexts.values() if one.startswith("service:")]:
        raise UsageError(f"the context {of_service[0]} is not supported: run `docker compose build`, and set `image`")
    options = [
        f"--file={dockerfile}",
        *(f"--build-arg={name}={value}" for name, value in build.args.items() if value is not None),
        *(f"--label={name}={value or ''}" for name, value in build.labels.items()),
        *(f"--{name}={value}" for name, value in (("target", build.target), ("network", build.network)) if value),
        *(f"--build-context={name}={context}" for name, context in build.additional_contexts.items()),
        *(f"--add-host={name}:{address}" for name, address in build.extra_hosts),
        *(f"--ssh={key}" for key in build.ssh),
        *(f"--secret=id={one.target or one.source},{_origin(secrets[one.source])}" for one in build.secrets),
        *(option for option, is_set in (("--no-cache", build.no_cache), ("--pull", build.pull)) if is_set),
    ]
    return sources.build(build.context, options)


def _origin(secret: Content) -> str:
    return f"src={secret.file}" if secret.file else f"env={secret.environment}"


def _written(dockerfile: str) -> Path:
    """Writes an inline Dockerfile to a file whose name depends only on the text, so that the image's name is stable."""
    file = cache.directory() / "dockerfiles" / hashlib.sha256(dockerfile.encode()).hexdigest()
    try:
        file.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        with cache.locked(file.name):
            if not file.exists() or file.read_text(encoding="utf-8") != dockerfile:
                file.write_text(dockerfile, encoding="utf-8")
    except OSError as problem:
        raise UsageError(f"cannot write {file}: {problem.strerror}") from None
    return file


@contextmanager
def _about(project: Project, service: str, field: str) -> Iterator[None]:
    try:
        yield
    except UsageError as problem:
        raise references.error(project.document, ("services", service, field), str(problem)) from None
