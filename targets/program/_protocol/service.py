"""The protocol of one target: its login, its clients, and its preparation of the servers."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

from splitbrain.harness.contracts import plugins
from splitbrain.harness.contracts._copies import Copies, ReadsCopies
from splitbrain.harness.contracts._service_settings import ServiceSettings
from splitbrain.harness.contracts._wire_protocol import (
    ACCEPTED,
    PROBE,
    FindsLogin,
    FindsPrimaries,
    KnowsImages,
    OfProtocol,
    Probes,
    Servers,
)
from splitbrain.harness.contracts.client import Client, SyncClient
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.errors import SplitbrainError
from splitbrain.harness.contracts.operation import Operation
from splitbrain.harness.contracts.system import System
from splitbrain.harness.running.planning._secrets.logins import Logins
from splitbrain.targets.program._protocol import settings, written


class ProtocolService:
    """The protocol `name` with the user's options. Raises `UsageError`.

    The first of `services` that configures a login supplies the options that the user has left out.
    """

    def __init__(
        self,
        name: str,
        options: Mapping[str, Any],
        services: Iterable[ServiceSettings],
        system: Callable[[Sequence[str]], System],
        port_of: Callable[[str], int | None],
        *,
        promotes: bool,
    ) -> None:
        self.name = name
        self.protocol = settings.create(name, {**_login(name, options, services), **options})
        self.needs_probe = isinstance(self.protocol, Probes) and ACCEPTED not in options
        self._system = system
        self._port_of = port_of
        self._promotes = promotes
        self._written = written.Written()

    def client(self, workload: str, cluster: Cluster, node: str) -> Client | SyncClient:
        servers = self._servers(cluster)
        if workload == PROBE and isinstance(self.protocol, Probes):
            return _Prober(self.protocol, servers)
        client = self.protocol.client(workload, servers, node)
        if OfProtocol(self.protocol).starts_empty and workload in written.WORKLOADS:
            return written.WatchfulClient(client, node, self._written)
        return client

    async def prepare(self, workload: str, cluster: Cluster) -> None:
        """Prepares the servers, unless this is the run that probes them."""
        self._written = written.Written()
        if not self.needs_probe:
            await self.protocol.prepare(workload, self._servers(cluster))

    async def primaries(self, cluster: Cluster) -> Sequence[str]:
        if not isinstance(self.protocol, FindsPrimaries):
            return []
        return await self.protocol.primaries(self._servers(cluster))

    def own_copies(self, workload: str, cluster: Cluster) -> Copies | None:
        if not isinstance(self.protocol, ReadsCopies) or workload not in self.protocol.workloads:
            return None
        return self.protocol.own_copies(workload, self._servers(cluster))

    def _servers(self, cluster: Cluster) -> Servers:
        port_of = partial(_port, self._port_of, self.protocol.port)
        return Servers(cluster, self._system(cluster.nodes), port_of, promotes=self._promotes)


def _port(port_of: Callable[[str], int | None], usual: int, node: str) -> int:
    return port_of(node) or usual


def _login(name: str, options: Mapping[str, Any], services: Iterable[ServiceSettings]) -> Mapping[str, Any]:
    """Returns the first login that a service configures. Another user's login does not complete the given one."""
    logins = filter(None, _configured_logins(plugins.load(settings.KIND, name), services))
    user = options.get("user")
    return next((login for login in logins if user is None or login.get("user", user) == user), {})


def _configured_logins(factory: object, services: Iterable[ServiceSettings]) -> Iterator[Mapping[str, Any]]:
    """Yields the logins in the variables and commands, and then those in the files of the protocol's own servers."""
    services = list(services)
    if isinstance(factory, FindsLogin):
        yield from (factory.login_of(service.environment, service.command) for service in services)
    if isinstance(factory, KnowsImages):
        nodes = (replace(service, server_names=factory.server_names) for service in services if service.mounted.mounts)
        yield from (OfProtocol(factory).login_in_files(node) for node in nodes if node.runs(*factory.server_names))


def logins_of(client: object, services: Iterable[ServiceSettings] = ()) -> Logins:
    """Returns the login in the stored field `client`, and all that its protocol finds in the services."""
    if not isinstance(client, Mapping):
        return Logins()
    name = next((name for name in plugins.names(settings.KIND) if name in client), None)
    if name is None:
        return Logins()
    factory = plugins.load(settings.KIND, name)
    logins: list[Mapping[str, Any]] = [settings.filled(client[name] or {})]
    logins += _configured_logins(factory, services)
    passwords = dict.fromkeys(str(login["password"]) for login in logins if login.get("password"))
    names = [str(login[option]) for login in logins for option in ("user", "database") if option in login]
    servers = factory.server_names if isinstance(factory, KnowsImages) else ()
    return Logins(tuple(passwords), frozenset([*names, *servers]))


class _Prober:
    """The client of the run that probes. Its one operation returns what the servers accept, or why they cannot be used.

    The history is the only result that a simulation hands to its caller.
    """

    def __init__(self, protocol: Probes, servers: Servers) -> None:
        self._protocol = protocol
        self._servers = servers

    async def open(self) -> None:
        """Does nothing, because the protocol opens its own connections."""

    async def invoke(self, op: Operation) -> Operation:
        try:
            accepted = await self._protocol.probe(self._servers)
        except SplitbrainError as problem:
            return op.ok({"problem": str(problem), "exit_code": problem.exit_code})
        return op.ok({ACCEPTED: json.dumps(accepted)})

    async def close(self) -> None:
        """Does nothing; see `open`."""
