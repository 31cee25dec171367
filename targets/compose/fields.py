"""The supported fields of a compose file. Validation converts each short form to its long form."""

from __future__ import annotations

import os
import posixpath
import re
from collections.abc import Callable, Mapping
from ipaddress import IPv4Address, IPv4Network
from pathlib import Path
from typing import Annotated, Any, Literal

from pydantic import AfterValidator, BaseModel, BeforeValidator, ConfigDict, Field, model_validator

from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.units import duration_s
from splitbrain.harness.images.archives import ARCHITECTURE
from splitbrain.targets.compose import words
from splitbrain.targets.compose.syntax import text_of

SETTINGS = "x-splitbrain"
"""The section of a compose file that describes the test."""

DEFAULT_NETWORK = "default"

NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,62}")
"""The pattern of a service's name."""

REMOTE = re.compile(r"[a-z][a-z+]*://|git@|github\.com/")
"""Matches a remote build context, such as a URL or a Git repository."""

_HOST_NAME = re.compile(r"[A-Za-z0-9_][A-Za-z0-9._-]{0,252}")
_PORTS = re.compile(r"(?:.*:)?(\d{1,5})(?:-(\d{1,5}))?(?:/(?:tcp|udp|sctp))?", re.IGNORECASE | re.ASCII)
_RESTART = re.compile(r"no|always|unless-stopped|on-failure(?::\d{1,9})?", re.ASCII)
_MODES_WITHOUT_EFFECT = ("rw", "z", "Z", "cached", "delegated", "consistent", "private", "rprivate")


class Section(BaseModel):
    """A mapping in a compose file. Extension fields are dropped, and other unknown fields are errors."""

    model_config = ConfigDict(frozen=True, extra="forbid")

    @model_validator(mode="before")
    @classmethod
    def _without_extensions(cls, raw: object) -> object:
        if isinstance(raw, Mapping):
            return {name: value for name, value in raw.items() if not name.startswith("x-")}
        if raw is None:
            return {}
        raise ValueError(f"expected a mapping, got {raw!r:.80}")


def _short(kind: type, long_form: Callable[[Any], object]) -> BeforeValidator:
    """Returns a validator that expands a short form. If a value has the type `kind`, it is passed to `long_form`."""
    return BeforeValidator(lambda raw: long_form(raw) if isinstance(raw, kind) else raw)


def _matching(pattern: re.Pattern[str], expected: str) -> AfterValidator:
    def check(text: str) -> str:
        if not pattern.fullmatch(text):
            raise ValueError(f"expected {expected}, got {text!r}")
        return text

    return AfterValidator(check)


def host_path(folder: Path, path: str) -> str:
    """Returns the absolute form of a host path in a compose file whose directory is `folder`."""
    return os.path.normpath(folder / os.path.expanduser(path))  # noqa: PTH111 - `Path` raises for an unknown user


def pairs(items: list[Any]) -> dict[str, Any]:
    """Converts a list of `NAME=VALUE` and `NAME` to a mapping. Raises ValueError."""
    if others := [item for item in items if not isinstance(item, str) or not item.partition("=")[0]]:
        raise ValueError(f"expected NAME=VALUE or NAME, got {others[0]!r:.80}")
    return {name: value if equals else None for name, equals, value in (item.partition("=") for item in items)}


def _names(items: list[Any]) -> dict[str, Any]:
    return {str(text_of(item)): None for item in items}


def _seconds(raw: object) -> float:
    try:
        return duration_s(raw)
    except UsageError as problem:
        raise ValueError(str(problem)) from None


def _absolute(path: str) -> str:
    if not path.startswith("/"):
        raise ValueError(f"expected an absolute path in the container, got {path!r}")
    return "/" + posixpath.normpath(path).lstrip("/")


def _ports(raw: object) -> object:
    """Returns the first and the last container port of a port mapping."""
    text = text_of(raw.get("target") if isinstance(raw, Mapping) else raw)
    found = _PORTS.fullmatch(text) if isinstance(text, str) else None
    if found is None or not 0 < int(found[1]) <= int(found[2] or found[1]) <= 65535:
        raise ValueError(f"expected a port or a mapping such as 8080:80, got {raw!r:.80}")
    return int(found[1]), int(found[2] or found[1])


def _platform(name: str) -> str:
    if name.replace("x86_64", "amd64").split("/")[:2] not in (["linux"], ["linux", ARCHITECTURE]):
        raise ValueError(f"{name} is not supported: this machine runs linux/{ARCHITECTURE}")
    return name


def mount(text: str) -> dict[str, Any]:
    """Converts the short form of a volume, `SOURCE:TARGET:OPTIONS`, to its long form. Raises ValueError."""
    parts = text.split(":")
    if len(parts) > 3 or not all(parts):
        raise ValueError(f"expected SOURCE:TARGET or SOURCE:TARGET:ro, got {text!r}")
    if len(parts) == 1:
        return {"type": "volume", "target": text}
    modes = parts[2].split(",") if len(parts) == 3 else []
    if others := [mode for mode in modes if mode not in ("ro", *_MODES_WITHOUT_EFFECT)]:
        raise ValueError(f"the mount option {others[0]} is not supported")
    kind = "bind" if parts[0].startswith((".", "/", "~")) else "volume"
    return {"type": kind, "source": parts[0], "target": parts[1], "read_only": "ro" in modes}


Text = Annotated[str, BeforeValidator(text_of)]
Words = Annotated[list[Text], _short(str, words.split)]
Variables = Annotated[dict[str, Text | None], _short(list, pairs)]
Seconds = Annotated[float, BeforeValidator(_seconds)]
HostName = Annotated[Text, _matching(_HOST_NAME, "a host name")]
Ports = Annotated[tuple[int, int], BeforeValidator(_ports)]
AbsolutePath = Annotated[str, AfterValidator(_absolute)]
Replicas = Annotated[int, Field(ge=0, le=1000)]
_LISTED = _short(str, lambda one: [one])


class Build(Section):
    """The `build` field of a service."""

    context: str = "."
    dockerfile: str = "Dockerfile"
    args: Variables = {}
    target: str | None = None
    network: str | None = None
    labels: Variables = {}


class EnvFile(Section):
    """An entry of `env_file`."""

    path: str
    required: bool = True


class Dependency(Section):
    """An entry of `depends_on`. `restart` has no effect, because it applies only to `docker compose restart`."""

    condition: Literal["service_started", "service_healthy", "service_completed_successfully"] = "service_started"
    required: bool = True
    restart: bool = False


class Healthcheck(Section):
    """The `healthcheck` field of a service. A missing value is taken from the image."""

    test: Annotated[list[Text], _short(str, lambda line: ["CMD-SHELL", line])] = []
    interval: Seconds = 0.0
    timeout: Seconds = 0.0
    start_period: Seconds = 0.0
    start_interval: Seconds = 0.0
    retries: int = Field(default=0, ge=0)
    disable: bool = False

    @model_validator(mode="after")
    def _has_a_kind(self) -> Healthcheck:
        if self.test and self.test[0] != "NONE" and (self.test[0] not in ("CMD", "CMD-SHELL") or len(self.test) < 2):
            raise ValueError(f"test: expected CMD or CMD-SHELL and then a command, or NONE, got {self.test!r:.80}")
        return self


class BindOptions(Section):
    """The options of a bind mount. They have no effect, because a run mounts a copy of the host's files."""

    create_host_path: bool = True
    selinux: str | None = None


class Volume(Section):
    """An entry of a service's `volumes`."""

    type: Literal["bind", "volume", "tmpfs"]
    source: str | None = None
    target: AbsolutePath
    read_only: bool = False
    consistency: str | None = None
    bind: BindOptions | None = None
    volume: Section | None = None
    tmpfs: Section | None = None

    @model_validator(mode="after")
    def _is_complete(self) -> Volume:
        if self.type == "bind" and not self.source:
            raise ValueError("a bind mount needs a source")
        if self.target == "/":
            raise ValueError("a volume cannot be mounted at /")
        return self


class Attachment(Section):
    """An entry of a service's `networks`."""

    aliases: list[HostName] = []
    ipv4_address: Annotated[IPv4Address, BeforeValidator(str)] | None = None


class Deploy(Section):
    """The `deploy` field of a service."""

    mode: Literal["replicated"] = "replicated"
    replicas: Replicas | None = None


class Service(Section):
    """A service. The fields from `logging` onward have no effect on a test."""

    image: Text | None = None
    build: Annotated[Build | None, _short(str, lambda context: {"context": context})] = None
    pull_policy: Literal["missing", "if_not_present", "always", "never", "build"] = "missing"
    platform: Annotated[str, AfterValidator(_platform)] | None = None
    entrypoint: Words | None = None
    command: Words | None = None
    working_dir: AbsolutePath | None = None
    user: Text | None = None
    group_add: list[Text] = []
    environment: Variables = {}
    env_file: Annotated[list[Annotated[EnvFile, _short(str, lambda path: {"path": path})]], _LISTED] = []
    hostname: HostName | None = None
    container_name: HostName | None = None
    networks: Annotated[dict[str, Attachment], _short(list, _names)] = {}
    ports: list[Ports] = []
    expose: list[Ports] = []
    volumes: list[Annotated[Volume, _short(str, mount)]] = []
    tmpfs: Annotated[list[Annotated[AbsolutePath, _short(str, lambda text: text.partition(":")[0])]], _LISTED] = []
    depends_on: Annotated[dict[str, Dependency], _short(list, _names)] = {}
    scale: Replicas | None = None
    deploy: Deploy = Deploy()
    healthcheck: Healthcheck = Healthcheck()
    restart: Annotated[Text, _matching(_RESTART, "no, always, unless-stopped, on-failure or on-failure:N")] = "no"
    init: bool = False
    privileged: bool = False
    cap_add: list[str] = []
    profiles: list[Text] = []
    labels: Variables = {}
    annotations: Variables = {}
    logging: Any = None
    stop_signal: Any = None
    stop_grace_period: Any = None
    tty: bool = False
    stdin_open: bool = False

    @model_validator(mode="after")
    def _is_consistent(self) -> Service:
        if not self.image and self.build is None:
            raise ValueError("a service needs an image or a build")
        if self.scale not in (None, self.replicas):
            raise ValueError(f"scale is {self.scale}, but deploy.replicas is {self.replicas}")
        return self

    @property
    def replicas(self) -> int:
        """The number of containers of the service."""
        return next(count for count in (self.deploy.replicas, self.scale, 1) if count is not None)

    @property
    def addresses(self) -> dict[str, IPv4Address]:
        """The service's static addresses, by network."""
        return {name: one.ipv4_address for name, one in self.networks.items() if one.ipv4_address}


class Pool(Section):
    """An entry of a network's `ipam.config`."""

    subnet: Annotated[IPv4Network, BeforeValidator(lambda raw: IPv4Network(str(raw), strict=False))]
    gateway: IPv4Address | None = None
    ip_range: str | None = None


class Ipam(Section):
    """The `ipam` field of a network."""

    driver: Literal["default"] = "default"
    config: list[Pool] = Field(default=[], max_length=1)


class Network(Section):
    """An entry of the top-level `networks`. Every run creates one new, internal network for all services."""

    name: Text | None = None
    driver: Literal["bridge"] = "bridge"
    ipam: Ipam = Ipam()
    external: Any = False
    internal: bool = False
    attachable: bool = False
    labels: Variables = {}


class NamedVolume(Section):
    """An entry of the top-level `volumes`. Every run creates new volumes."""

    name: Text | None = None
    driver: Literal["local"] = "local"
    labels: Variables = {}


_OR_EMPTY = _short(type(None), lambda _: {})


class ComposeFile(Section):
    """A whole compose file."""

    version: Any = None
    name: Text | None = None
    services: dict[str, Service]
    networks: Annotated[dict[str, Network], _OR_EMPTY] = {}
    volumes: Annotated[dict[str, NamedVolume], _OR_EMPTY] = {}
