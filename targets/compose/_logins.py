"""The settings of a compose file's services in which a protocol looks for its login."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from splitbrain.harness.contracts._service_settings import Mounted, ServiceSettings, Unreadable
from splitbrain.targets.compose.planned import PlannedService, role_of

_FROM_FILE = "_FILE"
"""The suffix with which the official images accept the path of a secret in place of its value."""


def configured(services: Mapping[str, PlannedService], clients: Sequence[str]) -> Iterator[ServiceSettings]:
    """Yields the settings of each service. Those that serve clients come first, and then the servers behind them."""

    def distance(name: str) -> tuple[bool, bool]:
        return {name, role_of(name)}.isdisjoint(clients), not services[name].ports

    for name in sorted(services, key=distance):
        service = services[name]
        mounted = _mounted(service)
        yield ServiceSettings({**_from_files(service, mounted), **service.env}, service.argv, service.source, mounted)


def _mounted(service: PlannedService) -> Mounted:
    from_host = (mount for mount in service.mounts if mount.source or mount.contents is not None)
    return Mounted({mount.at: Path(mount.source) if mount.source else mount.contents or "" for mount in from_host})


def _from_files(service: PlannedService, mounted: Mounted) -> dict[str, str]:
    """Returns `NAME` for each variable `NAME_FILE` that names a mounted file."""
    values = {}
    for name, path in service.env.items():
        if name.endswith(_FROM_FILE):
            with suppress(Unreadable, UnicodeError):  # the server then refuses the login, and the message says so
                values[name.removesuffix(_FROM_FILE)] = mounted.content(path).decode().rstrip("\r\n")
    return values
