"""The target that a compose file describes. Each service is a node."""

import asyncio
import os
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import Path, PurePosixPath
from typing import Any

from pydantic import Field, ValidationError

from splitbrain.harness.basics import yaml_files
from splitbrain.harness.basics.errors import PlanError
from splitbrain.harness.clusters import helper_files
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.service_settings import ServiceSettings
from splitbrain.harness.contracts.system import ALL_FAULTS, READY_S, CommandService, System, SystemNode
from splitbrain.harness.contracts.target import CommandSuite
from splitbrain.harness.history.events import ASSERTIONS
from splitbrain.harness.images import sources
from splitbrain.harness.plans.targets import Starter
from splitbrain.harness.secrets.confidential import Logins
from splitbrain.targets.compose import planned_services
from splitbrain.targets.compose.planned_services import PlannedService, ServiceName, unescaped
from splitbrain.targets.target_files import node_control
from splitbrain.targets.target_files.described import Described
from splitbrain.targets.target_files.field_types import Port
from splitbrain.targets.target_files.fields import TestFields
from splitbrain.targets.target_files.protocol import logins_of


class Planned(TestFields):
    """A compose file, in the form in which a plan stores it under `target.compose`.

    `subnet` is set if a service has a static address. `files` lists the source files of the plan. A run does not read
    those files again. `upgraded` holds the services that differ in the next version. `ports` has the port for
    clients of each node that the settings give one.
    """

    files: tuple[str, ...] = ()
    services: dict[ServiceName, PlannedService] = Field(min_length=1)
    subnet: str | None = None
    ports: dict[str, Port] = Field({})
    upgraded: dict[ServiceName, PlannedService] = Field({})


class Compose(Described):
    """A target that runs the services of a compose file from their images."""

    def __init__(self, name: str, described: Mapping[str, Any]) -> None:
        planned = _planned(described)
        templates = {node: service.tests for node, service in planned.services.items()}
        super().__init__(
            name,
            planned,
            templates,
            has_api=bool(planned.clients),
            has_upgrade=bool(planned.upgraded),
            configured=planned_services.login_settings(planned.services, planned.clients),
        )
        self._usual_port, self._ports = planned.client.usual_port, planned.ports
        self._services = services = _as_run(planned)
        self._test_services = {
            node: planned.services[node].argv for node in planned_services.suite_nodes(planned, planned.services)
        }
        self._described, self._upgraded = described, planned.upgraded
        self.node_names = list(services)
        self.nodes_needed = len(services)
        nodes = tuple(_node(node, services[node], planned) for node in services)
        nodes = tuple(replace(node, idle=True) if node.name in self._test_services else node for node in nodes)
        checks_s = sum(service.health.longest_s for service in services.values() if service.health)
        system = self.completed(System(nodes, ready_timeout_s=READY_S + checks_s, subnet=planned.subnet))
        self._clients = system.select(planned.clients)
        servers = (replace(node, may_finish=False) if node.name in self._clients else node for node in system.nodes)
        self._system = replace(system, nodes=tuple(servers))
        self.service = CommandService(
            lambda node, _addresses, _data: [services[node].daemon(node)], (), (), system=lambda _nodes: self._system
        )

    @staticmethod
    def read(file: Path, options: Mapping[str, Any]) -> dict[str, Any]:
        """Fetches the images of a compose file, and returns the `target` field of the plan. Raises `PlanError`."""
        from splitbrain.targets.compose import (
            description,
            variables,  # not needed to execute a plan
        )

        with variables.readable_errors():
            return description.describe(file, options)

    @staticmethod
    def variables(file: Path) -> dict[str, str]:
        """Returns the variables of an environment file. Raises `PlanError`."""
        from splitbrain.targets.compose import variables

        return variables.read_env_file(file, os.environ.get)

    @staticmethod
    def starter(file: Path, folder: Path, *, finds_tests: bool) -> Starter:
        """Returns the first settings for a test of a compose file, to be written to `folder`. Raises `PlanError`."""
        from splitbrain.targets.compose import starter, variables

        with variables.readable_errors():
            return starter.starter_settings(file, folder, finds_tests=finds_tests)

    @staticmethod
    def _logins(described: Mapping[str, Any]) -> Logins:
        return logins_of(described.get("client"), _configured(described))

    def upgraded(self) -> Compose | None:
        if not self._upgraded:
            return None
        services = {**self._described["services"], **self._described["upgraded"]}
        return Compose(self.name, {**self._described, "services": services, "upgraded": {}})

    def build(self) -> None:
        """Fetches the images that are not cached, as when a run is replayed on another machine."""
        services = [*self._services.values(), *self._upgraded.values()]
        for image, source in {service.image: service.source for service in services}.items():
            sources.ensure(image, source)

    def port_of(self, node: str) -> int | None:
        """Returns the usual port of the client's protocol if the service declares it, or else its first port.

        If the service serves clients, the setting `port` takes precedence, and `ports` does so for any service.
        """
        if stated := self._ports.get(node):
            return stated
        own = next((first for first, _ in self._services[node].ports), None)
        if "port" in self._fields.model_fields_set and (node in self._clients or own is None):
            return self._fields.port
        return self._usual_port if self._has_usual_port(node) else own or self._fields.port

    def ports_of(self, node: str) -> Sequence[int]:
        is_chosen = node in self._ports or "port" in self._fields.model_fields_set or self._has_usual_port(node)
        return () if is_chosen else [first for first, _ in self._services[node].ports]

    def _has_usual_port(self, node: str) -> bool:
        service = self._services[node]
        return self._usual_port is not None and (service.has_port(self._usual_port) or not service.ports)

    def command_suite(self, nodes: Sequence[str]) -> CommandSuite:
        """Returns the test commands. If nothing else checks the system, the services' ports show their health."""
        found = super().command_suite(nodes)
        if found.commands or self._has_clients:
            return found
        return replace(found, ports={node: one.ports[0][0] for node, one in self._services.items() if one.ports})

    async def ready(self, cluster: Cluster) -> None:
        """Waits until the services that serve clients accept connections.

        Then waits for the `ready` check to succeed.
        """
        for node in self._clients:
            if port := self.port_of(node):
                failure = f"{node} did not accept connections on port {port}"
                await node_control.wait_for(
                    partial(_connect, cluster, node, port), failure, self._system.ready_timeout_s
                )
        await super().ready(cluster)


def _planned(described: Mapping[str, Any]) -> Planned:
    try:
        stored = {key: unescaped(described[key]) for key in ("services", "upgraded") if key in described}
        return Planned.model_validate({**described, **stored})
    except ValidationError as problem:
        raise yaml_files.as_plan_error(problem, None, Planned) from None


def _configured(described: Mapping[str, Any]) -> Iterator[ServiceSettings]:
    with suppress(PlanError):  # reported when the target is created
        yield from planned_services.login_settings(_planned({"services": described.get("services")}).services, ())


def _as_run(planned: Planned) -> dict[str, PlannedService]:
    """Returns the services as they run: test services are idle, and all have the library of the assertion SDKs."""
    idle, services = planned_services.suite_nodes(planned, planned.services), {}
    for name, service in planned.services.items():
        in_mount = any(
            PurePosixPath(mount.at) in PurePosixPath(helper_files.VOIDSTAR_PATH).parents for mount in service.mounts
        )
        wants_library = ASSERTIONS not in planned.drop_claims and not in_mount
        services[name] = planned_services.idle_service(service) if name in idle else service
        services[name] = services[name].model_copy(update={"has_sdk_stub": service.has_sdk_stub or wants_library})
    return services


def _node(name: str, service: PlannedService, planned: Planned) -> SystemNode:
    """Converts a service to a node.

    If the service only runs test templates, the node is exempt from faults by default.
    """
    node = service.node(name)
    has_servers = any(not other.tests and not other.one_shot for other in planned.services.values())
    is_named = service.spared or {name, node.role} & planned.spare.keys()
    is_spared = service.tests and not service.ports and has_servers and not is_named
    return replace(node, spared=frozenset({ALL_FAULTS})) if is_spared else node


async def _connect(cluster: Cluster, node: str, port: int) -> str | None:
    try:
        async with asyncio.timeout(node_control.ATTEMPT_S_MAX):
            (await cluster.dial(node, port)).close()
    except OSError as problem:
        return str(problem)
    return None
