"""Makes the core files that the supervisor wrote usable with a debugger."""

from __future__ import annotations

import json
import os
import shlex
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from splitbrain.harness.images import cache
from splitbrain.harness.running.planning.inputs import Inputs

DIRECTORY = "cores"
_INDEX = "cores.jsonl"


@dataclass(frozen=True, slots=True)
class Core:
    """The core file of a process. `sysroot` shows the programs and libraries at the paths that the node saw."""

    node: str
    file: Path
    executable: Path
    sysroot: Path

    @property
    def command(self) -> list[str]:
        """The command that opens the core file."""
        return ["gdb", "-iex", f"set sysroot {self.sysroot}", str(self.executable), str(self.file)]

    def to_json(self) -> dict[str, Any]:
        """Returns an item of the field `cores` of `replay --until --json`."""
        paths = {"file": self.file, "executable": self.executable, "sysroot": self.sysroot}
        return {
            "node": self.node,
            **{name: str(path) for name, path in paths.items()},
            "command": shlex.join(self.command),
        }


def add_sysroots(directory: Path, inputs: Inputs, nodes: Sequence[str]) -> None:
    """Creates a directory of links for each node, through which a debugger finds that node's files."""
    links = {path: str(path) for path in Path("/").iterdir()}
    for mount in inputs.layout.mounts if inputs.layout else ():
        at = Path(mount["at"])
        if "link" in mount:
            links[at] = os.path.relpath(at.parent / mount["link"], at.parent)
        elif mount.get("from", str(at)) != str(at):
            links[at] = mount["from"]
    parents = {parent for path in links for parent in path.parents}
    for node in nodes:
        if node in inputs.images:
            (directory / node).symlink_to(cache.root(inputs.images[node]))
            continue
        for path in links.keys() - parents:
            link = directory / node / path.relative_to("/")
            link.parent.mkdir(parents=True, exist_ok=True)
            link.symlink_to(links[path])


def listed(directory: Path) -> list[Core]:
    """Returns the core files in a directory."""
    index = directory / _INDEX
    entries = map(json.loads, index.read_text(encoding="utf-8").splitlines() if index.exists() else ())
    return [
        Core(
            one["node"],
            directory / one["file"],
            Path(f"{directory / one['node']}{one['executable']}"),
            directory / one["node"],
        )
        for one in entries
    ]
