"""Loads and validates a compose project and the settings of its test.

As in `docker compose config`, variables, profiles, environment files and paths are resolved.
"""

import graphlib
import os
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import reduce
from ipaddress import IPv4Address, IPv4Network
from pathlib import Path
from typing import Any

from pydantic import BaseModel, Field, ValidationError

from splitbrain.harness.basics import yaml_files
from splitbrain.harness.basics.errors import PlanError
from splitbrain.harness.basics.options import Record, conform
from splitbrain.harness.basics.text import did_you_mean, no_such
from splitbrain.harness.basics.yaml_files import Document, Location
from splitbrain.harness.clusters.programs.configuration import RESERVED_NAMES
from splitbrain.harness.plans.plan import NODES_MAX
from splitbrain.targets.compose import loading, syntax
from splitbrain.targets.compose.fields import (
    DEFAULT_NETWORK,
    HOST_GATEWAY,
    NAME,
    SETTINGS,
    Attachment,
    BuildSecret,
    ComposeFile,
    Content,
    Dependency,
    Grant,
    Pool,
    Service,
    Volume,
)
from splitbrain.targets.compose.syntax import Sourced, tree_of
from splitbrain.targets.compose.variables import (
    Environment,
    Journal,
    interpolated,
    read_env_file,
    read_raw_env_file,
    with_values,
)
from splitbrain.targets.target_files.field_types import Names, Port, Strict, Text
from splitbrain.targets.target_files.fields import TestFields


class UnknownProfile(PlanError):
    """The error for a profile that no service has. It has no file and line, because the caller named the profile."""


@dataclass(frozen=True, slots=True)
class Project:
    """A compose file with its variables replaced, and merged with the files that override it or that it includes.

    `content` has only the services of the active profiles, with complete environments and absolute host paths. `files`
    lists every file that was read, beginning with the compose file. `name` is the name of the Compose project. `notes`
    are warnings for the user.
    """

    name: str
    document: Document
    content: ComposeFile
    environment: Environment
    files: Sequence[Path]
    notes: Sequence[str] = ()


def load(
    document: Document,
    *,
    variables: Mapping[str, str] | None = None,
    profiles: Collection[str] = (),
    ignored: Collection[str] = (),
    join_networks: bool = False,
    overrides: Sequence[Path] = (),
    tokens: bool = False,
) -> Project:
    """Loads a parsed compose file, and merges the files in `overrides` into it. Raises `PlanError` with file and line.

    `ignored` lists what to leave out (see `loading.without_ignored`). `join_networks` puts all services on one network.
    For `tokens`, see `Environment`.
    """
    environment, journal = Environment(variables or {}, tokens=tokens), Journal()
    root = loading.combined([document, *map(syntax.parse_file, overrides)], environment, journal, ignored)
    document = Sourced.of(loading.without_ignored(root, ignored), document.file)
    if not isinstance(document.value.get("services"), dict):
        raise document.error("a compose file needs `services`, a mapping from names to services", ("services",))
    active, notes = _active(document, profiles, environment)
    content = _validated(document, {**document.value, **active}, ignored)
    services = {name: _completed(document, content, name, environment, journal) for name in content.services}
    sections = {
        "services": services,
        "secrets": {name: _filled(one, environment) for name, one in content.secrets.items()},
        "configs": {name: _filled(one, environment) for name, one in content.configs.items()},
    }
    content = content.model_copy(update=sections)
    check_references(document, content)
    notes = [*journal.notes(), *notes, *review_support(document, content)]
    name = str(environment.get("COMPOSE_PROJECT_NAME"))
    content = _on_one_network(content) if join_networks else content
    return Project(name, document, content, environment, list(dict.fromkeys(journal.files)), notes)


def _active(document: Document, chosen: Collection[str], environment: Environment) -> tuple[dict[str, Any], list[str]]:
    """Returns `services` and `jobs` without those of inactive profiles, and warnings about `COMPOSE_PROFILES`."""
    profiles = chosen or [
        name for name in (environment.get("COMPOSE_PROFILES") or "").replace(" ", "").split(",") if name
    ]
    sections = {name: one for name in ("services", "jobs") if isinstance(one := document.value.get(name), dict)}
    active: dict[str, dict[str, Any]] = {section: {} for section in sections}
    known: set[str] = set()
    for section, entries in sections.items():
        for name, entry in entries.items():
            own = entry.get("profiles") if isinstance(entry, dict) else None
            own = {str(syntax.text_of(one)) for one in own if one != ""} if isinstance(own, list) else set()
            known |= own
            if not own or "*" in profiles or not own.isdisjoint(profiles):
                active[section][name] = entry
    unknown = [no_such("profile", name, known) for name in profiles if name not in (*known, "*")]
    if unknown and chosen:
        raise UnknownProfile(f"profiles: {unknown[0]}")
    if not active["services"]:
        hint = f": add `profiles: [{min(known)}]` to {SETTINGS}" if known else ""
        raise document.error(f"there is no service to start{hint}", ("services",))
    return active, [f"COMPOSE_PROFILES: {message}" for message in unknown]


def _validated(document: Document, value: dict[str, Any], ignored: Collection[str]) -> ComposeFile:
    """Validates the file. An unsupported field is reported by name, unless it is empty or listed in `ignored`."""
    try:
        return ComposeFile.model_validate(value)
    except ValidationError as problem:
        unknown = [(tuple(one["loc"]), one["input"]) for one in problem.errors() if one["type"] == "extra_forbidden"]
        if not unknown:
            raise yaml_files.as_plan_error(problem, document, ComposeFile) from None
    if refused := [
        at for at, given in unknown if is_error_if_unsupported(at, given) and not loading.names_field(ignored, at)
    ]:
        raise unsupported_fields_error(document, refused)
    for location, _ in unknown:
        parent: Any = value
        for step in location[:-1]:
            parent = parent[step]
        del parent[location[-1]]
    return _validated(document, value, ())


def _completed(
    document: Document, content: ComposeFile, name: str, environment: Environment, journal: Journal
) -> Service:
    """Reads a service's environment and label files, and adds the dependencies that other fields imply."""
    service = content.services[name]

    def lookup(key: str) -> str | None:
        return value if (value := environment.get(key)) is not None else service.environment.get(key)

    def read(field: str, files: Sequence[tuple[str, bool, str | None]]) -> dict[str, str]:
        found: dict[str, str] = {}
        for place, (path, is_required, form) in enumerate(files):
            if os.path.isfile(path):  # noqa: PTH113 - `Path` raises for a name that is too long
                journal.files.append(file := Path(path))
                budget = journal.budget
                found |= read_raw_env_file(file, lookup, budget) if form else read_env_file(file, lookup, found, budget)
            elif is_required and path != os.devnull:
                raise field_error(document, ("services", name, field, place), f"there is no file {path}")
        return found

    variables = read("env_file", [(one.path, one.required, one.format) for one in service.env_file])
    labels = read("label_file", [(path, True, None) for path in service.label_file])
    implied = dict.fromkeys(implied_dependencies(content, service), Dependency())
    fields = {
        "environment": {key: environment.as_text(value) for key, value in variables.items()} | service.environment,
        "build": service.build and service.build.model_copy(update={"args": with_values(service.build.args)}),
        "labels": {**labels, **service.labels},
        "depends_on": implied | service.depends_on,
        "volumes": list({one.target: one for one in service.volumes}.values()),
    }
    return service.model_copy(update=fields)


def _filled(file: Content, environment: Environment) -> Content:
    content = environment.as_text(environment.get(file.environment)) if file.environment else file.content
    return file.model_copy(update={"content": content})


def _on_one_network(content: ComposeFile) -> ComposeFile:
    """Puts every service on the networks of all services, and gives it each of its aliases on all of them."""
    attached = {name: one for name, one in content.services.items() if not one.network_mode}
    networks = dict.fromkeys(network for one in attached.values() for network in one.networks or [DEFAULT_NETWORK])
    services = dict(content.services)
    for name, service in attached.items():
        aliases = {"aliases": [alias for one in service.networks.values() for alias in one.aliases]}
        joined = {one: service.networks.get(one, Attachment()).model_copy(update=aliases) for one in networks}
        services[name] = service.model_copy(update={"networks": joined})
    return content.model_copy(update={"services": services})


# Checks the references from the services of a compose file to other services, volumes, secrets and networks.

_MODES = ("none", "host", "bridge", "default")


def field_error(document: Document, location: Location, message: str) -> PlanError:
    """Returns an error that names the file, the line and the field at `location`."""
    return document.error(f"{'.'.join(map(str, location))}: {message}", location)


def check_references(document: Document, content: ComposeFile) -> None:
    """Raises `PlanError` if a service refers to something that does not exist."""
    for name, service in content.services.items():
        if not NAME.fullmatch(name):
            raise field_error(
                document, ("services", name), "expected a name of at most 63 letters, digits, `.`, `_` and `-`"
            )
        _check_files(document, content, name, service)
        _check_networks(document, content, name, service)
        _check_replicas(document, content, name, service)
    if not 0 < sum(service.replicas for service in content.services.values()) <= NODES_MAX:
        raise field_error(document, ("services",), f"expected between 1 and {NODES_MAX} containers in total")
    _check_dependencies(document, content)
    _check_addresses(document, content)


def address_pool(content: ComposeFile) -> Pool | None:
    """Returns the address pool that the services' static addresses belong to, or None if there is no such pool."""
    network = content.networks.get(next((name for one in content.services.values() for name in one.addresses), ""))
    pools = [one for one in (network.ipam.config if network else ()) if isinstance(one.subnet, IPv4Network)]
    static = [address for one in content.services.values() for address in one.addresses.values()]
    return next((one for one in pools if one.subnet and static[0] in one.subnet), pools[0] if pools else None)


def named_service(content: ComposeFile, reference: str) -> str:
    """Returns the service that `NAME`, `service:NAME` or `container:NAME` refers to. The service may not exist."""
    kind, _, name = reference.rpartition(":")
    found = (other for other, one in content.services.items() if kind == "container" and one.container_name == name)
    return next(found, name)


def network_host(content: ComposeFile, service: Service) -> str | None:
    """Returns the service that the `network_mode` of a service names, if any."""
    return (
        named_service(content, mode)
        if (mode := service.network_mode or "").startswith(("service:", "container:"))
        else None
    )


def volume_sources(content: ComposeFile, service: Service) -> list[tuple[str, bool]]:
    """Returns the services in a service's `volumes_from`, and whether their volumes are mounted read-only."""
    return [
        (named_service(content, one.removesuffix(":ro").removesuffix(":rw")), one.endswith(":ro"))
        for one in service.volumes_from
    ]


def implied_dependencies(content: ComposeFile, service: Service) -> dict[str, str]:
    """Returns the services that must start first although `depends_on` may omit them, with the field that says so."""
    host = network_host(content, service)
    return {
        **{link.partition(":")[0]: "links" for link in service.links},
        **{other: "volumes_from" for other, _ in volume_sources(content, service)},
        **({host: "network_mode"} if host else {}),
    }


def nodes_of(name: str, service: Service) -> list[str]:
    """Returns the names of a service's nodes, such as `web` for one replica, or `web-1` and `web-2` for two.

    A name that the simulator reserves is numbered even for one replica."""
    if service.replicas == 1 and name not in RESERVED_NAMES:
        return [name]
    return [f"{name}-{number + 1}" for number in range(service.replicas)]


def _check_replicas(document: Document, content: ComposeFile, name: str, service: Service) -> None:
    for field, what, value in (
        ("container_name", "container_name", service.container_name),
        ("networks", "ipv4_address", service.addresses),
    ):
        if value and service.replicas > 1:
            raise field_error(
                document, ("services", name, field), f"{service.replicas} replicas cannot share one {what}"
            )
    for node in nodes_of(name, service):
        if node != name and (node in content.services or not NAME.fullmatch(node)):
            message = f"the name of the replica {node} is too long, or is also the name of a service"
            raise field_error(document, ("services", name), message)


def _check_files(document: Document, content: ComposeFile, name: str, service: Service) -> None:
    for place, volume in enumerate(service.volumes):
        if volume.type == "volume" and volume.source and volume.source not in content.volumes:
            message = f"the volume {volume.source} is not listed under the top-level `volumes`"
            raise field_error(
                document, ("services", name, "volumes", place), f"{message}; a host path begins with ./ or /"
            )
    uses: tuple[tuple[Location, str, Sequence[Grant | BuildSecret]], ...] = (
        (("secrets",), "secrets", service.secrets),
        (("configs",), "configs", service.configs),
        (("build", "secrets"), "secrets", service.build.secrets if service.build else []),
    )
    for field, kind, grants in uses:
        for place, grant in enumerate(grants):
            if (defined := getattr(content, kind).get(grant.source)) is None:
                message = f"{grant.source} is not listed under the top-level `{kind}`"
                raise field_error(document, ("services", name, *field, place), message)
            if not defined.file and defined.content is None:
                message = "expected a `file`, an `environment` variable or `content`"
                if defined.environment:
                    message = f"the variable {defined.environment} is not set"
                elif defined.external:
                    message = "a run cannot read the engine's store: give it a `file` in an override file"
                raise field_error(document, (kind, grant.source), message)


def _check_dependencies(document: Document, content: ComposeFile) -> None:
    for name, service in content.services.items():
        implied = implied_dependencies(content, service)
        for other, dependency in service.depends_on.items():
            location = (
                ("services", name, implied[other]) if other in implied else ("services", name, "depends_on", other)
            )
            if other not in document.value["services"]:
                raise field_error(document, location, no_such("service", other, content.services))
            if other not in content.services and (dependency.required or other in implied):
                message = f"{other} will not run, because none of its profiles is active: see `profiles` in {SETTINGS}"
                raise field_error(document, location, message)
            if implied.get(other, "links") != "links" and not content.services[other].replicas and service.replicas:
                raise field_error(document, location, f"{other} will not run, because it has no replicas")
    try:
        graphlib.TopologicalSorter({name: one.depends_on for name, one in content.services.items()}).prepare()
    except graphlib.CycleError as problem:
        cycle = problem.args[1][::-1]
        message = f"the services wait for each other: {' -> '.join(cycle)}"
        raise field_error(document, ("services", cycle[0], "depends_on"), message) from None


def _check_networks(document: Document, content: ComposeFile, name: str, service: Service) -> None:
    for network in service.networks:
        if network != DEFAULT_NETWORK and network not in content.networks:
            message = f"the network {network} is not listed under the top-level `networks`"
            raise field_error(document, ("services", name, "networks"), message)
    if service.network_mode not in (None, *_MODES) and not network_host(content, service):
        message = f"expected service:NAME, none, bridge or host, got {service.network_mode!r:.80}"
        raise field_error(document, ("services", name, "network_mode"), message)


def _check_addresses(document: Document, content: ComposeFile) -> None:
    found = address_pool(content)
    taken: dict[IPv4Address, str] = {}
    static = [(name, *item) for name, service in content.services.items() for item in service.addresses.items()]
    for name, network, _ in static:
        location = ("services", name, "networks", network, "ipv4_address")
        if network != static[0][1]:
            message = (
                f"static addresses on several networks ({static[0][1]}, {network}) are not supported, because a node "
                "has one address: keep those of one network, and refer to the other services by name"
            )
            raise field_error(document, location, message)
    for name, network, address in static:
        location = ("services", name, "networks", network, "ipv4_address")
        if found is None or found.subnet is None:
            raise field_error(document, location, "a static address needs a subnet in the network's `ipam.config`")
        subnet = found.subnet
        if address not in subnet or address in (subnet.network_address, subnet.broadcast_address):
            raise field_error(document, location, f"{address} is not a host address of the subnet {subnet}")
        if address.is_loopback or address.is_multicast or address.is_link_local:
            raise field_error(
                document, location, f"{address} is reserved; expected a private address such as 172.28.0.2"
            )
        if taken.setdefault(address, name) != name:
            raise field_error(document, location, f"{address} is also the address of {taken[address]}")


# Decides what happens to the fields that a run cannot provide as Docker does.
#
# A field is refused if leaving it out would change what the services do. The message then says what the user can do,
# and never advises to ignore the field. Any other field gives a note. A test compares the fields with the published
# schema.

_HARDWARE = "a run has no access to this machine's devices"
_ENGINE = "a service that controls the Docker engine could start containers outside the test"
_OUTSIDE = "a run has only the services of the compose file: add the other program as a service"
_MOUNTS = "a run mounts only volumes, files of this machine, and tmpfs"
_REFUSED = {
    "devices": _HARDWARE,
    "deploy.resources.reservations.devices": _HARDWARE,
    "gpus": _HARDWARE,
    "use_api_socket": _ENGINE,
    "pid": "each node has its own processes, so that a kill affects only that node",
    "external_links": _OUTSIDE,
    "provider": _OUTSIDE,
    "models": _OUTSIDE,
    "post_start": f"run the command from `setup` in {SETTINGS}, or from the service's entrypoint",
    "pre_start": "run the command in a service that this one waits for with `service_completed_successfully`",
    "volumes.image": _MOUNTS,
    "volumes.volume.subpath": "mount a separate volume",
}
"""The refused fields of a service, with the reason or the alternative."""

_UMASK = 0o022
"""The umask with which every program starts."""

_OF_THE_KERNEL = ("/proc", "/sys", "/dev")
_PROVIDED = ("/dev/shm", "/sys/fs/cgroup", "/dev/random", "/dev/urandom")
"""The kernel's files that every container has, so that mounting the host's is unnecessary."""

_NOT_SIMULATED = ("privileged", "cap_add", "cap_drop", "mem_limit")
_WITHOUT_EFFECT = ("cgroup_parent", "domainname", "mac_address", "pre_stop", "uts")
_OF_INTERFACE = ("interface_name", "link_local_ips", "mac_address")


def is_error_if_unsupported(location: Location, value: object) -> bool:
    """Returns whether an unsupported field is an error. A refused field that asks for nothing is none."""
    return _reason(location) is None or value not in ([], {}, False)


def unsupported_fields_error(document: Document, locations: Sequence[Location]) -> PlanError:
    """Returns one error for all fields that are unknown or refused."""
    errors = []
    for location in sorted(locations, key=document.line):
        name = ".".join(map(str, location))
        if reason := _reason(location):
            message = f"{name} is not supported: {reason}. {_way_out(document, *map(str, location[:2]))}"
        else:
            hint = did_you_mean(str(location[-1]), _known_beside(location), likeness=0.8).strip()
            message = f"{name} is unknown to this release of splitbrain" + (hint and f": {hint}")
        errors.append(document.error(message, location))
    return _joined(errors)


def review_support(document: Document, content: ComposeFile) -> list[str]:
    """Returns the notes on a valid project. Raises `PlanError` for all values that would change the result."""
    running = {name: service for name, service in content.services.items() if service.replicas}
    errors = [
        field_error(document, ("services", name, *field), f"{reason}. {_way_out(document, 'services', name)}")
        for name, service in running.items()
        for field, reason in _obstacles(content, service)
    ]
    if errors:
        raise _joined(errors)
    clauses = [
        f"{label}: {', '.join(dict.fromkeys(found))}"
        for label, found in (
            ("only the docker cluster applies", [one for service in running.values() for one in _of_engine(service)]),
            ("without effect", [one for service in running.values() for one in _without_effect(content, service)]),
            ("never started", [f"the job {name}" for name in content.jobs]),
            ("new and empty in every run", list(_foreign_volumes(content, list(running.values())))),
        )
        if found
    ]
    return [*_cut_commands(document, list(running)), *[f"{document.file}: {'; '.join(clauses)}"] * bool(clauses)]


def is_provided_mount(volume: Volume) -> bool:
    """Returns whether a bind mount gives the container only what it has anyway."""
    return volume.type == "bind" and volume.source in _PROVIDED and volume.target in _PROVIDED


def _joined(errors: Sequence[PlanError]) -> PlanError:
    joined = PlanError("\n".join(map(str, errors)))
    joined.file, joined.line = errors[0].file, errors[0].line
    return joined


def _reason(location: Location) -> str | None:
    """Returns why a field is refused, or None if the field is unknown."""
    match location:
        case ("services", _, *field):
            return _REFUSED.get(".".join(step for step in field if isinstance(step, str)))
        case ("jobs", _, "triggers", "schedule"):
            return "a run starts no job, so repeat the job's command in a service"
    return None


def _known_beside(location: Location) -> Collection[str]:
    match location:
        case (_,):
            return ComposeFile.model_fields
        case ("services", _, _):
            return Service.model_fields
    return ()


def _way_out(document: Document, section: str, name: str) -> str:
    """Returns the advice for a service or a job that cannot run as it is."""
    if section == "jobs":
        return f"To test the services without {name}, add `ignore: [jobs.{name}]` to {SETTINGS}"
    others = [one for other, one in document.value["services"].items() if other != name and isinstance(one, dict)]
    fields = ("depends_on", "links", "volumes_from", "network_mode")
    if others and not any(name in str(one.get(field, "")) for one in others for field in fields):
        return f"To test the other services without {name}, add `ignore: [services.{name}]` to {SETTINGS}"
    return f"Change {name}, or replace it with a stand-in, in an override file (see docs/compose.md)"


def _obstacles(content: ComposeFile, service: Service) -> Iterator[tuple[Location, str]]:
    for place, volume in enumerate(service.volumes):
        if volume.type not in ("bind", "volume", "tmpfs"):
            yield ("volumes", place), f"the type {volume.type} is not supported: {_MOUNTS}"
        path = volume.source if volume.type == "bind" else volume.type == "volume" and _bound(content, volume)
        if path and path != "/dev/null" and not is_provided_mount(volume) and _is_special(Path(path)):
            is_engine = Path(path).name in ("docker.sock", "podman.sock", "containerd.sock")
            reason = _ENGINE if is_engine else "a run mounts only copies of ordinary files and directories"
            yield ("volumes", place), f"mounting {path} is not supported: {reason}"
    if (service.ipc or "").startswith(("service:", "container:")):
        yield ("ipc",), "services cannot share memory, except through files in a volume"
    if service.umask is not None and _UMASK & ~service.umask:  # other users may need to write the service's files
        yield ("umask",), f"every program starts with the umask {_UMASK:04o}: set another in the service's entrypoint"


def _bound(content: ComposeFile, volume: Volume) -> str | None:
    return content.volumes[volume.source].bound if volume.source else None


def _is_special(path: Path) -> bool:
    if path in map(Path, ("/", "/run", "/var/run")) or any(map(path.is_relative_to, _OF_THE_KERNEL)):
        return True
    try:
        return not path.is_file() and not path.is_dir() if path.exists() else path.suffix == ".sock"
    except OSError:  # reported when the path is copied
        return False


def _of_engine(service: Service) -> Iterator[str]:
    yield from (field for field in _NOT_SIMULATED if getattr(service, field))
    yield from ["deploy.resources"] if service.deploy.resources.limits.memory else ()
    yield from (field for field, _ in service.engine_options(service.deploy.resources).values())


def _without_effect(content: ComposeFile, service: Service) -> Iterator[str]:
    yield from (field for field in _WITHOUT_EFFECT if getattr(service, field))
    yield from (field for one in service.networks.values() for field in _OF_INTERFACE if getattr(one, field))
    yield from ["umask"] if service.umask not in (None, _UMASK) else ()
    yield from ["ipc: host"] if service.ipc == "host" else ()
    yield from (f"the host name {name}" for name, address in service.extra_hosts if address == HOST_GATEWAY)
    yield from (f"the mount of {volume.source}" for volume in service.volumes if is_provided_mount(volume))
    networks = [content.networks[name] for name in service.networks or ["default"] if name in content.networks]
    if any(one.enable_ipv6 for one in networks) or any(one.ipv6_address for one in service.networks.values()):
        yield "IPv6"
    yield from (f"the network driver {one.driver}" for one in networks if one.driver not in (None, "bridge"))


def _foreign_volumes(content: ComposeFile, services: Sequence[Service]) -> Iterator[str]:
    """Yields the mounted volumes whose contents Docker would take from elsewhere."""
    for name in (one.source for service in services for one in service.volumes if one.type == "volume" and one.source):
        volume = content.volumes[name]
        if volume.external or volume.driver not in (None, "local") or (volume.driver_opts and not volume.bound):
            yield f"the volume {name}"


def _cut_commands(document: Document, names: Sequence[str]) -> Iterator[str]:
    """Yields a warning for each command of which Compose silently discards the end."""
    for name in names:
        for field in ("entrypoint", "command"):
            text = document.value["services"][name].get(field)
            if isinstance(text, str) and (rest := syntax.discarded_words(text)):
                message = f"as in Compose, everything from `{rest[:2].strip()}` is discarded; for a shell, use sh -c"
                yield str(field_error(document, ("services", name, field), message))


# The settings of a test. They are in the compose file's `x-splitbrain` section, or in a separate file.

COMPOSE = "compose"
"""The field in a separate settings file that holds the path of the compose file, or a list of files to merge."""

INTERPOLATE = "interpolate"


class Reading(Strict):
    """The settings that control how to read the compose file.

    - `variables`: values for `${NAME}`, which take precedence over the environment and over `.env`.
    - `ignore`: the fields, the services and the host paths of the bind mounts to leave out.
    - `join_networks`: whether to put all services on one network.
    - `images`: replacements for images, by the name of the image or of a service.
    - `interpolate`: whether to replace the variables in a separate file as in the compose file.
    - `upgrade`: the images of the next version, in the same form.
    """

    profiles: Names = Field([])
    variables: dict[str, Text] = Field({})
    ignore: Names = Field([])
    join_networks: bool = False
    images: dict[str, str] = Field({})
    interpolate: bool = False
    upgrade: dict[str, str] = Field({})


class Settings(Reading, TestFields):
    """All settings.

    The services in `one_shot` must complete before the load starts, even if no other service waits for them.
    `ports` has the port for clients of each service or role, if they differ.
    """

    name: str | None = None
    one_shot: Names = Field([])
    ports: dict[str, Port] = Field({})


def read_settings(file: Path, options: Mapping[str, Any], *, tokens: bool = False) -> tuple[Project, Document]:
    """Loads a compose file and its settings. Raises `PlanError`.

    `file` is either the compose file or a separate settings file. Returns the project, and the settings as a document
    whose value is a mapping. `options` override the settings. For `tokens`, see `Environment`.
    """
    document, overrides, own = settings_as_written(file)
    is_separate = Path(document.file) != file
    given = {name: value for name, value in {**own.value, **options}.items() if name in Reading.model_fields}
    reading = validate_settings(Reading, interpolated(own, given, (SETTINGS,), Environment(tokens=tokens).get), own)
    # A compose file that uses ${PWD} expects to be run from its own directory, not from that of the separate file.
    directory = {"PWD": str(Path(document.file).resolve().parent)} if is_separate else {}
    try:
        loaded = load(
            document,
            variables=directory | reading.variables,
            profiles=reading.profiles,
            ignored=reading.ignore,
            join_networks=reading.join_networks,
            overrides=overrides,
            tokens=tokens,
        )
    except UnknownProfile as problem:
        raise own.error(str(problem), ("profiles",)) from None
    if not is_separate:
        own = _section(loaded.document)
    elif reading.interpolate:
        own = replace(own, value=conform(interpolated(own, own.value, (SETTINGS,), loaded.environment.get), Settings))
    return loaded, replace(own, value={**own.value, **options, **reading.model_dump(exclude_unset=True)})


def settings_as_written(file: Path) -> tuple[Document, list[Path], Document]:
    """Returns the compose file, the files that override it, and the settings, all with their variables in place."""
    document = syntax.parse_file(file)
    top = document.value if isinstance(document.value, dict) else {}
    if COMPOSE in top and "services" not in top:
        own = yaml_files.read(file, Record({COMPOSE: str | list[str], **_types()}))
        first, *overrides = _files(own, file.parent)
        document = syntax.parse_file(first)
    else:
        overrides = loading.automatic_overrides(file)
        trees = [tree_of(one) for one in (document, *map(syntax.parse_file, overrides))]
        sections = [tree.holding({SETTINGS: tree.value[SETTINGS]}) for tree in trees if SETTINGS in tree.entries]
        own = _section(Sourced.of(reduce(loading.merge, sections, trees[0].holding({})), document.file))
    return document, overrides, own


def _files(settings: Document, folder: Path) -> list[Path]:
    """Removes the field `compose` from separate settings, and returns the compose file and its overrides."""
    named = settings.value.pop(COMPOSE)
    names = named if isinstance(named, list) else [named]
    for place, name in enumerate(names or [named]):
        if not isinstance(name, str) or not os.path.isfile(folder / name):  # noqa: PTH113 - `Path` raises for a long name
            message = f"{COMPOSE}: expected the path of a compose file, or a list of such paths, got {name!r:.200}"
            raise settings.error(message, (COMPOSE, place))
    files = [folder / name for name in names]
    return files if isinstance(named, list) else [*files, *loading.automatic_overrides(files[0])]


def validate_settings[Model: BaseModel](model: type[Model], value: Any, document: Document, **context: Any) -> Model:
    """Validates a part of the settings. Raises `PlanError` with the line in `document`."""
    try:
        return model.model_validate(value, context=context)
    except ValidationError as problem:
        raise yaml_files.as_plan_error(problem, document, model) from None


def _types() -> dict[str, Any]:
    return {name: field.rebuild_annotation() for name, field in Settings.model_fields.items()}


def _section(document: Document) -> Document:
    value = document.value.get(SETTINGS) or {} if isinstance(document.value, dict) else {}
    if not isinstance(value, dict):
        raise document.error(f"{SETTINGS}: expected a mapping of settings, got {value!r:.80}", (SETTINGS,))
    lines = {path[1:]: line for path, line in document.lines.items() if path[:1] == (SETTINGS,)}
    nodes = document.nodes if isinstance(document, Sourced) else {}
    nodes = {path[1:]: node for path, node in nodes.items() if path[:1] == (SETTINGS,)}
    return Sourced(document.file, yaml_files.conformed(Document(document.file, value, lines), Settings), lines, nodes)
