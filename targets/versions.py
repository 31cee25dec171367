"""The `version` option of real systems, and the registries that their releases are downloaded from."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from typing import Any

from splitbrain.harness.contracts.errors import UsageError

Packages = tuple[Mapping[str, Any], ...]

_JAVA_LOG = {"maven": "org.slf4j:slf4j-simple", "version": "1.7.36", "dependencies": True, "modules": "."}
"""The Maven package of a logging backend that writes to standard error. Without a backend, Kafka logs nothing."""


def downloads(system: str, version: Any) -> Packages:
    """Returns the packages to download for a version of `system`. Raises `UsageError` for an invalid version.

    If `version` is None, the installed release is used and the result is empty.
    """
    if version is None:
        return ()
    number = release(system, version)
    return tuple({"version": number, **package} for package in _RELEASES[system](number))


def release(system: str, version: Any) -> str:
    """Returns `version` as a string. Raises `UsageError` if it is not a release number such as `3.5.1`."""
    if isinstance(version, float):
        raise UsageError(f"{system}: write the version in quotes, because an unquoted 3.10 is parsed as the number 3.1")
    if not re.fullmatch(r"[0-9]{1,4}(\.[0-9]{1,4}){0,3}", str(version)):
        raise UsageError(f"{system}: version must be a release number, such as 3.5.1, not {version!r}")
    return str(version)


def at_least(system: str, version: Any, first: tuple[int, ...]) -> bool:
    """Returns whether `version` is at least the release `first`. Raises `UsageError` for an invalid version.

    Returns False if `version` is None, because the number of the installed release is unknown.
    """
    return version is not None and tuple(map(int, release(system, version).split("."))) >= first


def _etcd(version: str) -> Packages:
    """Returns the packages of an etcd release: a Go module for 3.5 and later, and otherwise a conda package."""
    if not at_least("etcd", version, (3, 5)):
        return ({"conda": "etcd"},)
    return ({"go": "go.etcd.io/etcd/server/v3", "name": "etcd"},)


_RELEASES: Mapping[str, Callable[[str], Packages]] = {
    "etcd": _etcd,
    "kafka": lambda _: ({"maven": "org.apache.kafka:kafka_2.13", "dependencies": True, "modules": "."}, _JAVA_LOG),
    "mariadb": lambda _: ({"debian": "mariadb-server-core", "programs": "usr/sbin"},),
    "mongodb": lambda _: ({"conda": "mongodb"},),
    "nats": lambda _: ({"go": "github.com/nats-io/nats-server/v2"},),
    "postgresql": lambda _: ({"conda": "postgresql"},),
    "pysyncobj": lambda version: ({"pypi": "pysyncobj", "modules": f"pysyncobj-{version}"},),
    "rabbitmq": lambda _: ({"conda": "rabbitmq-server"},),
    "redis": lambda _: ({"conda": "redis-server"},),
    "zookeeper": lambda _: tuple(
        {"maven": f"org.apache.zookeeper:{name}", "modules": "."} for name in ("zookeeper", "zookeeper-jute")
    ),
}
