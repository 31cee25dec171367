"""Compose's rules for merging a file with an override, and a service with the service that it extends."""

from __future__ import annotations

import os
import posixpath
from collections.abc import Callable
from pathlib import Path

from splitbrain.harness.contracts.suggestions import no_such
from splitbrain.harness.running.planning._reading.documents import DEPTH_MAX, Location
from splitbrain.targets.compose.tree import RESET, Budget, Node

EXTENDS = "extends"


def merged(base: Node, override: Node, location: Location = ()) -> Node:
    """Merges two normalized values. Mappings are merged by key, lists are joined, and other values are replaced."""
    if override.tag or base.tag == RESET or _is_replaced(location):
        return override
    if isinstance(base.value, dict) and isinstance(override.value, dict):
        shared = base.value.keys() & override.value.keys()
        both = {name: merged(base.value[name], override.value[name], (*location, name)) for name in shared}
        return Node(base.value | override.value | both, base.file, base.line, base.tag)
    if isinstance(base.value, list) and isinstance(override.value, list):
        items = {_identity(item, location): item for item in (*base.value, *override.value)}
        return Node(list(items.values()), override.file, override.line, base.tag)
    return base if override.value is None else override


def extended(root: Node, read: Callable[[Path], Node], budget: Budget) -> Node:
    """Returns a normalized file whose services include the fields that they inherit. Raises `PlanError`.

    `read` returns another normalized file.
    """

    def service(file: Node, name: str, chain: tuple[tuple[str, str], ...]) -> Node:
        """Returns a service with its inherited fields. `chain` lists the services that inherit from it."""
        own: Node = file.value["services"].value[name]
        fields, location = dict(own.value) if isinstance(own.value, dict) else {}, ("services", name, EXTENDS)
        if (extends := fields.pop(EXTENDS, None)) is None or extends.tag == RESET:
            return own
        if (link := (os.path.realpath(own.file), name)) in chain:
            raise extends.error(location, f"{name} extends itself, directly or through other services")
        if len(chain) > DEPTH_MAX:
            raise extends.error(location, f"more than {DEPTH_MAX} services extend each other in a chain")
        inherited = service(*_base(file, extends, location, read), (*chain, link))
        budget.copy(inherited, extends)
        # The base's tags refer to earlier definitions of the base, not of this service.
        return own.holding(merged(_untagged(inherited), Node(fields, own.file, own.line), location[:2]).value)

    if (services := root.entries.get("services")) is None or not services.entries:
        return root
    resolved = {name: service(root, name, ()) for name in services.entries}
    return root.holding(root.value | {"services": services.holding(services.value | resolved)})


def _base(file: Node, extends: Node, location: Location, read: Callable[[Path], Node]) -> tuple[Node, str]:
    """Returns the file and the name of the service that the value of `extends` refers to."""
    given = extends.plain()
    is_valid = isinstance(given, dict) and {"service"} <= given.keys() <= {"service", "file"}
    if not is_valid or not all(isinstance(value, str) for value in given.values()):
        expected = "expected the name of a service, or {file: common.yaml, service: NAME}"
        raise extends.error(location, f"{expected}, got {given!r:.80}")
    if "file" in given:
        if not os.path.isfile(given["file"]):  # noqa: PTH113 - `Path` raises for a name that is too long
            raise extends.error(location, f"there is no file {given['file']}")
        file = read(Path(given["file"]))
    services = file.entries.get("services", file.holding({}))
    if not isinstance(services.value, dict) or given["service"] not in services.value:
        raise extends.error(location, no_such("service", given["service"], services.entries))
    return file, given["service"]


def _untagged(node: Node) -> Node:
    value = {name: _untagged(inner) for name, inner in node.entries.items()} if node.entries else node.value
    return Node(value, node.file, node.line)


def _is_replaced(location: Location) -> bool:
    """Returns whether a later value replaces an earlier one even if it is null, a list or a mapping."""
    match location:
        case ("services", _, "command" | "entrypoint") | ("services", _, "healthcheck", "test"):
            return True
        case ("services", _, "environment" | "labels" | "annotations" | "ulimits", _):
            return True
        case ("services", _, "build", "args" | "labels", _):
            return True
    return False


def _identity(item: Node, location: Location) -> str:
    """Returns a text that is equal for two items of a list if the later item replaces the earlier one."""
    match location, value := item.plain():
        case ("services", _, "volumes" | "secrets" | "configs"), {"target": str(target)}:
            return posixpath.normpath(target)
        case ("services", _, "env_file"), {"path": str(path)}:
            return path
        case ("networks", _, "ipam", "config"), {"subnet": str(subnet)}:
            return subnet
    return repr(value)
