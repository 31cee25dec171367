"""Counts the lost writes of a run from the servers' data. Of the history, it uses only the acknowledgements."""

from __future__ import annotations

import json
import subprocess
from collections.abc import Collection, Iterator, Mapping
from pathlib import Path
from typing import NamedTuple

from benchmarks.common import SPLITBRAIN
from benchmarks.losing.reading import Copy, copies_in


class Recount(NamedTuple):
    """`survivors` are the primaries against which `lost` was counted, and `deposed` those that were replaced."""

    lost: int
    acknowledged: int
    survivors: list[str]
    deposed: list[str]


def recount(run: Path) -> Recount | None:
    """Returns None if the vendor's client has found no primary."""
    primaries = {server: copy for server, copy in copies_in(run).items() if copy.is_primary}
    if not primaries:
        return None
    deposed = _deposed(primaries, _hit_nodes(run))
    survivors = [server for server in primaries if server not in deposed]
    kept = {write for server in survivors for write in primaries[server].writes}
    acknowledged = list(_acknowledged_writes(run))
    return Recount(sum(write not in kept for write in acknowledged), len(acknowledged), survivors, deposed)


def _deposed(primaries: Mapping[str, Copy], hit: Collection[str]) -> list[str]:
    """Returns the primaries that the fault has hit, and of whose keys a server that it has spared is a primary too."""
    keys = {server: {key for key, _ in copy.writes} for server, copy in primaries.items()}
    of_spared = {key for server in primaries if server not in hit for key in keys[server]}
    return [server for server in primaries if server in hit and keys[server] & of_spared]


def _hit_nodes(run: Path) -> set[str]:
    """Returns the nodes that were killed or paused, or that the cut has left with the fewest peers."""
    hit = set()
    for fault in map(json.loads, (run / "faults.jsonl").read_text().splitlines()):
        drops = fault["resolved"].get("drops")
        most = max(map(len, drops.values())) if drops else 0
        hit |= {node for node in drops if len(drops[node]) == most} if drops else set(fault["nodes"])
    return hit


def _acknowledged_writes(run: Path) -> Iterator[tuple[str, int]]:
    history = subprocess.run([*SPLITBRAIN, "history", str(run)], capture_output=True, text=True, check=True).stdout
    for event in map(json.loads, history.splitlines()):
        if event["type"] == "ok" and event["f"] == "add":
            yield str(event["key"]), event["value"]
        elif event["type"] == "ok" and event["f"] == "txn":
            yield from ((str(key), element) for step, key, element in event["value"] if step == "append")
