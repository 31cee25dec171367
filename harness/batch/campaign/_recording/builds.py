# mypy: disallow-any-explicit
"""Evidence belongs to one build. Once a target's files or settings have changed, its earlier runs show nothing.

Each invocation records a hash of the settings, and its runs record the files that they are the first to read. The next
invocation compares both, and records what has changed. Earlier failures and used seeds are remembered in any case.
"""

from __future__ import annotations

import hashlib
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import replace
from pathlib import Path

from splitbrain.harness.batch._reducing.builds import change_in_words, changed_files
from splitbrain.harness.batch.campaign._isolation import system_of
from splitbrain.harness.batch.campaign._recording.record import ITEMS_MAX, Record
from splitbrain.harness.contracts._documents.campaign import BuildChange
from splitbrain.harness.contracts._documents.campaign_record import ProfileEntry
from splitbrain.harness.running.planning.plan import PluginSpec


def settings_of(targets: Iterable[PluginSpec]) -> dict[str, str]:
    """Returns a hash of each target's options, which include its target file and the IDs of its images."""
    texts = {target.name: repr(target.options).encode(errors="replace") for target in targets}
    return {name: hashlib.sha256(text).hexdigest()[:12] for name, text in texts.items()}


def changes_since(record: Record, settings: Mapping[str, str], cluster: str = "sim") -> dict[str, str]:
    """Returns a clause such as `server.py has changed` for each target that is no longer as in the record."""
    recorded = {target: digest for call in record.calls for target, digest in call.settings.items()}
    changes = {}
    for target, digest in settings.items():
        if files := changed_files(record.files.get(target, {})):
            changes[target] = change_in_words(files)
        elif recorded.get(target, digest) != digest:
            changes[target] = "the target's settings or images have changed"
        elif record.calls and record.calls[-1].bounds.get("cluster", "sim") != cluster:
            changes[target] = "the cluster has changed"
    return changes


def latest_changes(record: Record, call: int) -> list[BuildChange]:
    """Returns the change with which each target's build of invocation number `call` began, if it had an earlier one."""
    latest: dict[str, BuildChange] = {
        target: {"target": target, "call": number, "what": what}
        for number, invocation in enumerate(record.calls[: call + 1])
        for target, what in invocation.changes.items()
    }
    return list(latest.values())


def of_build(record: Record, call: int | None = None, changed: Collection[str] = ()) -> Record:
    """Returns the record without the runs of earlier builds than that of an invocation, by default the latest.

    All runs of the targets in `changed` are left out.
    """
    changes = latest_changes(record, len(record.calls) if call is None else call)
    first_call = {change["target"]: change["call"] for change in changes} | dict.fromkeys(changed, len(record.calls))
    if not first_call:
        return record
    return replace(record, runs=tuple(run for run in record.runs if run.call >= first_call.get(system_of(run), 0)))


class KnownFiles:
    """The files of the current builds that a record already has."""

    def __init__(self, record: Record) -> None:
        self._known = {(target, path) for target, files in record.files.items() for path in files}

    def news(self, target: str, hashes: Mapping[str, str]) -> Iterator[ProfileEntry]:
        """Yields the lines for the files that are not known. Those that only a remote worker has are left out."""
        new = [path for path in hashes if (target, path) not in self._known]
        self._known.update((target, path) for path in new)
        local = [path for path in new if Path(path).is_file()]
        for start in range(0, len(local), ITEMS_MAX):
            yield {"target": target, "files": {path: hashes[path] for path in local[start : start + ITEMS_MAX]}}
