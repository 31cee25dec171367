"""Describes the data that nodes lost when they stopped, from the evidence of faults.

The evidence comes from either simulator, from a real file system, or from an earlier release. A sentence leaves out
what its evidence does not state.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from splitbrain.harness.contracts import faults
from splitbrain.harness.contracts.history import History
from splitbrain.harness.running._timeline.entries import FAULT, Entry

_UNDONE = {
    "creation": "vanished",
    "removal": "came back after its removal",
    "truncation": "got back the data that had been truncated",
}


@dataclass(frozen=True, slots=True)
class DiskLoss:
    """What one fault did to one file of a node, or to files that the evidence does not name."""

    time_ns: int
    fault: str
    node: str
    what: str
    evidence: Mapping[str, Any]

    @property
    def file(self) -> str:
        return str(self.evidence.get("file", ""))

    @property
    def names(self) -> tuple[str, str]:
        """The file's name, and its earlier one if a rename was undone."""
        return self.file, str(self.evidence.get("old_name", ""))

    @property
    def is_name_lost(self) -> bool:
        return any(change in ("creation", "rename") for change in _items(self.evidence, "undone"))

    @property
    def is_renamed_back(self) -> bool:
        return "rename" in _items(self.evidence, "undone")

    @property
    def changes(self) -> str:
        """What happened to the file, as in `lost all its 24 bytes and vanished`."""
        return " and ".join(_changes(self.evidence)) or self.what.partition(f" on {self.node} ")[2]

    def entry(self) -> Entry:
        return Entry(self.time_ns, FAULT, self.node, self.fault, self.what, is_error=True)


def disk_losses(history: History) -> list[DiskLoss]:
    """Returns the losses in the order of their faults. Within a fault, a node's worst loss comes first.

    A fault that impairs a disk cuts the power only at its end.
    """
    return [
        DiskLoss(span.end_ns if span.has(faults.Effect.IMPAIRS) else span.start_ns, span.id, node, what, file)
        for span in faults.spans(history)
        for node, evidence in span.nodes.items()
        if isinstance(evidence.measured, Mapping)
        for what, file in _losses(node, evidence.measured)
    ]


def _losses(node: str, measured: Mapping[str, Any]) -> Iterator[tuple[str, Mapping[str, Any]]]:
    """Yields each description with the evidence on its file."""
    files = [file for file in _items(measured, "files") if isinstance(file, Mapping) and "file" in file]
    for file in files:
        if changes := list(_changes(file)):
            noun = "directory" if file.get("directory") else "file"
            yield f"the {noun} `{file['file']}` on {node} {' and '.join(changes)}{_syncing(file)}{_remedy(file)}", file
    if more := _number(measured, "more_files"):
        yield f"{_counted(more, 'more file')} on {node} lost unsynced changes", {}
    if not any("undone" in file for file in files):
        for change in _items(measured, "reverted"):
            yield f"the unsynced change `{change}` on {node} was undone", {}
    for name in _items(measured, "files_cut_short"):
        yield f"the file `{name}` on {node} lost its end", {"file": name}
    for name in _items(measured, "files_lost"):
        yield f"the file `{name}` on {node} vanished", {"file": name}
    if not files and (writes := _number(measured, "lost_writes")):
        yield f"{node} lost {_counted(writes, 'unsynced write')}", {}


def _changes(file: Mapping[str, Any]) -> Iterator[str]:
    if _number(file, "lost_bytes"):
        yield _lost_data(file)
    for change in map(str, _items(file, "undone")):
        if change == "rename":
            yield f"got its old name `{file['old_name']}` back" if "old_name" in file else "got its old name back"
        elif change in _UNDONE:
            yield _UNDONE[change]


def _lost_data(file: Mapping[str, Any]) -> str:
    lost, size = _number(file, "lost_bytes"), _number(file, "size_before")
    dropped, zeroed = _number(file, "dropped_bytes"), _number(file, "zeroed_bytes")
    if lost == size:
        amount = f"all its {_counted(size, 'byte')}"
    elif lost < size:
        amount = f"{'the last ' if lost == dropped else ''}{lost:,} of its {size:,} bytes"
    else:
        amount = _counted(lost, "byte")
    if lost == dropped or not ("dropped_bytes" in file or "zeroed_bytes" in file):
        return f"lost {amount}"
    fates = {"cut off": dropped, "now zeros": zeroed, "back to older content": lost - dropped - zeroed}
    return f"lost {amount} ({', '.join(f'{count:,} {fate}' for fate, count in fates.items() if count > 0)})"


def _syncing(file: Mapping[str, Any]) -> str:
    if "ever_synced" in file:
        # The earlier sync of a file may have been splitbrain's own, before the load.
        return "; this change had not been synced" if file["ever_synced"] else "; it was never synced"
    # Earlier releases recorded only an upper bound of the synced size.
    return "; it had no synced data" if file.get("synced_size") == 0 else ""


def _remedy(file: Mapping[str, Any]) -> str:
    """Names the setting for a loss that a widely used program does not tolerate by default."""
    if str(file["file"]).endswith(".aof") and _number(file, "zeroed_bytes"):
        return "; Redis refuses an append-only file that ends in zeros, unless `aof-load-corrupt-tail-max-size` is set"
    return ""


def _items(evidence: Mapping[str, Any], name: str) -> list[Any]:
    items = evidence.get(name)
    return items if isinstance(items, list) else []


def _number(evidence: Mapping[str, Any], name: str) -> int:
    number = evidence.get(name)
    return number if isinstance(number, int) else 0


def _counted(number: int, noun: str) -> str:
    return f"{number:,} {noun}{'' if number == 1 else 's'}"
