"""Gives the fields of one file the form in which files are merged: long forms, and absolute host paths.

A value of an unexpected type is left as it is, and is reported when the merged project is validated.
"""

from __future__ import annotations

import os
import posixpath
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from splitbrain.harness.contracts._validation import as_list
from splitbrain.harness.running.planning._reading.documents import Location
from splitbrain.targets.compose.fields import REMOTE
from splitbrain.targets.compose.interpolation import Lookup
from splitbrain.targets.compose.syntax import text_of
from splitbrain.targets.compose.tree import RESET, Node

_SECRETS = "/run/secrets"
_DEPTH = 5
"""The depth of the deepest field that has a short form."""


def normalized(root: Node, folder: Path, lookup: Lookup) -> Node:
    """Returns a compose file in its long form. Raises `PlanError`.

    Host paths are relative to `folder`. `lookup` gives the value of a variable that a service lists only by name.
    """
    return _Normalizer(folder, lookup).visit(root, ())


def host_path(folder: Path, path: str) -> str:
    """Returns the absolute form of a host path in a compose file whose directory is `folder`."""
    return os.path.normpath(folder / os.path.expanduser(path))  # noqa: PTH111 - `Path` raises for an unknown user


def pairs(items: list[Any]) -> dict[str, Any]:
    """Converts a list of `NAME=VALUE` and `NAME` to a mapping. Raises ValueError."""
    if others := [item for item in items if not isinstance(item, str) or item.startswith("=")]:
        raise ValueError(f"expected NAME=VALUE or NAME, got {others[0]!r:.80}")
    return {name: value if equals else None for name, equals, value in (item.partition("=") for item in items) if name}


def mount(text: str) -> dict[str, Any]:
    """Converts the short form of a volume, `SOURCE:TARGET:OPTIONS`, to its long form. Raises ValueError."""
    parts = text.split(":")
    if len(parts) > 3 or not all(parts):
        raise ValueError(f"expected SOURCE:TARGET or SOURCE:TARGET:ro, got {text!r}")
    if len(parts) == 1:
        return {"type": "volume", "target": text}
    modes = parts[2].split(",") if len(parts) == 3 else []
    kind = "bind" if parts[0].startswith((".", "/", "~")) else "volume"
    long = {"type": kind, "source": parts[0], "target": parts[1], "read_only": "ro" in modes}
    return long | {"volume": {"nocopy": True}} if "nocopy" in modes else long


@dataclass(frozen=True, slots=True)
class _Normalizer:
    folder: Path
    lookup: Lookup

    def visit(self, node: Node, location: Location) -> Node:
        if node.tag == RESET or len(location) > _DEPTH:
            return node
        try:
            node = self._long_form(node, location)
        except ValueError as problem:
            raise node.error(location, str(problem)) from None
        if isinstance(node.value, dict):
            return node.holding({name: self.visit(inner, (*location, name)) for name, inner in node.value.items()})
        if isinstance(node.value, list):
            return node.holding([self.visit(inner, (*location, place)) for place, inner in enumerate(node.value)])
        return node

    def _long_form(self, node: Node, location: Location) -> Node:
        match location, node.value:
            case ("services", _, *field), _:
                return self._of_service(node, tuple(field))
            case ("secrets" | "configs", _, "file"), str():
                return self._on_host(node)
            case ("volumes", _, "driver_opts"), {"device": Node(str()) as device, "o": Node(str(options))}:
                is_bind = "bind" in options.split(",")
                return node.holding(node.value | {"device": self._on_host(device)}) if is_bind else node
            case ("networks" | "volumes" | "secrets" | "configs", _, "labels"), list():
                return _mapping(node, lambda item: pairs([item]))
        return node

    def _of_service(self, node: Node, field: Location) -> Node:
        match field, node.value:
            case (
                (
                    ("environment" | "labels" | "annotations" | "sysctls",)
                    | ("build", "args" | "labels" | "additional_contexts")
                    | ("deploy", "labels")
                ),
                list(),
            ):
                return _mapping(node, lambda item: pairs([item]))
            case ("environment", str(name)) | ("build", "args", str(name)), None:
                return node.holding(self.lookup(name))
            case ("depends_on",), list():
                return _mapping(node, lambda name: {_name(name): {"condition": "service_started", "required": True}})
            case ("networks",), list():
                return _mapping(node, lambda name: {_name(name): None})
            case ((("extra_hosts",) | ("build", "extra_hosts")), dict()):
                hosts = {name: as_list(inner.plain()) for name, inner in node.entries.items()}
                return node.holding([f"{name}={address}" for name in hosts for address in hosts[name]])
            case ("env_file" | "label_file" | "tmpfs" | "dns" | "dns_search",), str(text):
                return node.holding([text] if text else [])
            case ("build",), str(context) if context:
                return node.holding({"context": context})
            case ("extends",), str(service):
                return node.holding({"service": service})
            case ("env_file", _), str(path):
                return node.holding({"path": path})
            case ("ulimits", _), int() | str():
                return node.holding({"soft": node.value, "hard": node.value})
            case ("volumes", _), str(text):
                return self._of_service(node.holding(mount(text)), field)
            case ("volumes", _), {"type": Node("bind"), "source": Node(str(path)) as source} if path:
                return node.holding(node.value | {"source": self._on_host(source)})
            case ((("secrets" | "configs", _) | ("build", "secrets", _)), str(source)):
                return self._of_service(node.holding({"source": source}), field)
            case ("secrets" | "configs" as kind, _), {"source": Node(str(source))}:
                target = text_of(node.value["target"].value) if "target" in node.value else None
                path = posixpath.join(_SECRETS if kind == "secrets" else "/", str(target or source))
                return node.holding(node.value | {"target": path})
            case ((("build", "context") | ("build", "additional_contexts", _)), str(path)):
                return node if REMOTE.match(path) else self._on_host(node)
            case ((("env_file", _, "path") | ("label_file", _) | ("extends", "file")), str()):
                return self._on_host(node)
        return node

    def _on_host(self, node: Node) -> Node:
        return node.holding(host_path(self.folder, node.value))


def _mapping(node: Node, entry: Callable[[Any], dict[str, Any]]) -> Node:
    """Converts a list to a mapping. `entry` converts one item."""
    return node.holding({name: one.holding(value) for one in node.value for name, value in entry(one.plain()).items()})


def _name(item: Any) -> str:
    if not isinstance(name := text_of(item), str):
        raise ValueError(f"expected a name, got {item!r:.80}")
    return name
