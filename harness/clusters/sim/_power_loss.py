"""The evidence of a power loss on the disk of a Python store: what each file lost.

The fields are those of the simulator for real programs, which `docs/disk-model.md` lists.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any

from splitbrain.harness.clusters.sim.file import Content, File, Rename

FILES_MAX = 16
"""The maximum number of files in the evidence, which is stored in the history."""


@dataclass(frozen=True, slots=True)
class UnsyncedFile:
    """A file with unsynced changes, as it was just before a power loss."""

    name: str
    file: File
    content: Content
    synced_size: int
    ever_synced: bool


def unsynced_files(files: Mapping[str, File], renames: Iterable[Rename]) -> list[UnsyncedFile]:
    """Returns the files that a power loss could change."""
    moved = {rename.moved for rename in renames}
    return [
        UnsyncedFile(name, file, file.current, file.synced_size, file.ever_synced)
        for name, file in sorted(files.items())
        if file.changes or file in moved
    ]


def describe_losses(unsynced: Iterable[UnsyncedFile], files: Mapping[str, File]) -> dict[str, Any]:
    """Returns the fields `files` and `more_files`, unless they are empty. `files` is the disk after the power loss."""
    names = {file: name for name, file in files.items()}
    described = (_describe(before, names.get(before.file)) for before in unsynced)
    losses = sorted((loss for loss in described if loss), key=_rank)
    fields = {"files": losses[:FILES_MAX], "more_files": len(losses[FILES_MAX:])}
    return {name: value for name, value in fields.items() if value}


def _describe(before: UnsyncedFile, name: str | None) -> dict[str, Any] | None:
    """Describes the loss of a file that now has the name `name`. Returns None if the file lost nothing."""
    content = None if name is None else before.file.current
    loss: dict[str, Any] = {}
    if before.content is not None and before.content != (content or b""):
        loss |= _data_loss(before.content, content or bytearray(), before.synced_size)
    if undone := _undone(before, name, content):
        loss["undone"] = undone
    if "rename" in undone:
        loss["old_name"] = name
    return {"file": before.name, "ever_synced": before.ever_synced, **loss} if loss else None


def _undone(before: UnsyncedFile, name: str | None, content: Content) -> list[str]:
    if before.content is None:
        return [] if content is None else ["removal"]
    if content is None:
        return ["creation"]
    undone = []
    if len(content) > len(before.content):
        undone.append("truncation")
    if name != before.name:
        undone.append("rename")
    return undone


def _data_loss(before: bytearray, after: bytearray, synced_size: int) -> dict[str, int]:
    dropped = max(0, len(before) - len(after))
    replacements = b""
    if not before.startswith(after):
        replacements = bytes(new for old, new in zip(before, after, strict=False) if old != new)
    return {
        "lost_bytes": dropped + len(replacements),
        "dropped_bytes": dropped,
        "zeroed_bytes": 0 if any(replacements) else len(replacements),
        "synced_size": synced_size,
        "size_before": len(before),
        "size": len(after),
    }


def _rank(loss: Mapping[str, Any]) -> int:
    """Orders the files by how likely their loss is to explain a failure, the likeliest first."""
    if "old_name" in loss or loss.get("zeroed_bytes"):
        return 0
    return 2 if "creation" in loss.get("undone", ()) else 1
