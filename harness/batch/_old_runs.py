# mypy: disallow-any-explicit
"""Chooses the stored runs that `splitbrain clean` removes, and those that it must spare."""

from __future__ import annotations

import re
import shutil
from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import NamedTuple

from splitbrain.harness.batch.campaign._recording import record
from splitbrain.harness.contracts import _origin
from splitbrain.harness.contracts._documents import reading
from splitbrain.harness.contracts._documents.gate import RememberedFailure
from splitbrain.harness.contracts._documents.run import RunDocument
from splitbrain.harness.contracts.errors import HarnessError, UsageError
from splitbrain.harness.running.run_directory import RunFolder

_NAME = re.compile(r"(?P<start>\d{8}T\d{6})-(?P<seed>\d+)(?:-\d+)?")
_MENTION = re.compile(rf"(?<![\w.-])[\w.-]++/{_NAME.pattern}")

_ABANDONED_S = 86_400
"""A run without a verdict may still be running, until it has changed no file for this long."""


class _Run(NamedTuple):
    started: datetime
    seed: int
    folder: RunFolder


class Selection(NamedTuple):
    """The runs to remove, and the reason why each other old run is `spared`. The oldest come first."""

    removable: list[Path]
    spared: dict[Path, str]


def select(runs_root: Path, now: datetime, *, older_than_s: float = 0, keep: int = 0) -> Selection:
    """Selects the runs that are older than a duration, except for the latest `keep` of each target.

    Raises `UsageError` if a file that may need a run cannot be read.
    """
    stored = sorted(_stored(runs_root), key=_order)
    later = Counter(run.folder.path.parent for run in stored)
    mentions, failures = dict(_mentions(runs_root)), list(_remembered(runs_root))
    selection = Selection([], {})
    for run in stored:
        path = run.folder.path
        later[path.parent] -= 1
        if later[path.parent] < keep or (now - run.started).total_seconds() < older_than_s:
            continue
        if reason := _failure_in(run, failures) or mentions.get(f"{path.parent.name}/{path.name}") or _active(run, now):
            selection.spared[path] = reason
        else:
            selection.removable.append(path)
    return selection


def remove(run: Path) -> None:
    """Removes a run, but nothing to which a link in it leads. Raises `HarnessError`."""
    try:
        shutil.rmtree(run)
    except OSError as problem:
        if run.exists():
            raise HarnessError(f"cannot remove {run}: {problem.strerror}") from problem


def _stored(runs_root: Path) -> Iterator[_Run]:
    """Yields the directories that have both the name and the files of a run. A link may lead to anybody's files."""
    for plan in runs_root.glob("*/*/plan.yaml"):
        folder, name = RunFolder(plan.parent), _NAME.fullmatch(plan.parent.name)
        if name is None or folder.path.is_symlink() or folder.path.parent.is_symlink():
            continue
        if any(file.exists() for file in (folder.verdict, folder.history, folder.inputs, folder.path / _origin.FILE)):
            with suppress(ValueError):  # no date
                yield _Run(
                    datetime.strptime(name["start"], "%Y%m%dT%H%M%S").replace(tzinfo=UTC), int(name["seed"]), folder
                )


def _order(run: _Run) -> tuple[datetime, float]:
    return run.started, _changed(run.folder.plan)


def _changed(path: Path) -> float:
    try:
        return path.lstat().st_mtime
    except OSError:  # a running campaign removes the runs that pass
        return 0.0


def _mentions(runs_root: Path) -> Iterator[tuple[str, str]]:
    """Yields each run that a campaign or the latest result of a gate names, with the reason to spare it.

    Searching the text also finds the runs in a damaged file, and in one of another release.
    """
    reasons = {file: f"named by the last gate of {file.stem}" for file in runs_root.glob("gates/*.json")}
    for file in runs_root.glob(f"{record.FOLDER}/*/{record.FILE}"):
        reasons[file] = f"needed by the campaign in {file.parent}"
    for file, reason in reasons.items():
        try:
            with file.open(encoding="utf-8", errors="replace") as lines:
                yield from ((run[0], reason) for line in lines for run in _MENTION.finditer(line))
        except OSError as problem:
            raise UsageError(f"cannot tell which runs are needed: {file}: {problem.strerror}") from problem


def _remembered(runs_root: Path) -> Iterator[RememberedFailure]:
    for file in runs_root.glob("gates/failures/*.json"):
        try:
            yield reading.read(RememberedFailure, file)
        except UsageError as problem:
            raise UsageError(f"cannot tell which runs are needed: {problem}") from problem


def _failure_in(run: _Run, failures: list[RememberedFailure]) -> str:
    """A remembered failure names no directory, so it spares every failed run of its target and seed."""
    if of_seed := [failure for failure in failures if failure["seed"] == run.seed]:
        with suppress(UsageError):  # unfinished or damaged
            result = reading.read(RunDocument, run.folder.verdict)
            for failure in of_seed:
                if result["verdict"] == "fail" and result["target"] == failure["target"]:
                    return f"the gate remembers the failure of {failure['case']}"
    return ""


def _active(run: _Run, now: datetime) -> str:
    if run.folder.verdict.exists():
        return ""
    changed = max(map(_changed, (run.folder.path, *run.folder.path.glob("*"))))
    return "perhaps still running" if now.timestamp() - changed < _ABANDONED_S else ""
