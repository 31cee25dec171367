# mypy: disallow-any-explicit
"""The work of `splitbrain clean`, which removes old runs and spares those that are still needed."""

import json
import re
import shutil
from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from splitbrain.harness.basics import invocation, plugins
from splitbrain.harness.basics.errors import HarnessError, UsageError
from splitbrain.harness.contracts.cluster import Cluster, load_cluster
from splitbrain.harness.documents import reading
from splitbrain.harness.documents.gate import GateDocument
from splitbrain.harness.documents.run import RunDocument
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.gate.recheck import RememberedFailure
from splitbrain.harness.running import own_files
from splitbrain.harness.search import record, recorded_run
from splitbrain.harness.terminal.output import echo, say

if TYPE_CHECKING:
    from splitbrain.harness.documents.commands import CleanDocument


# Chooses the stored runs that `splitbrain clean` removes, and those that it must spare.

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


def select_old_runs(runs_root: Path, now: datetime, *, older_than_s: float = 0, keep: int = 0) -> Selection:
    """Selects the runs that are older than a duration, except for the latest `keep` of each target."""
    stored = sorted(_stored(runs_root), key=_order)
    later = Counter(run.folder.path.parent for run in stored)
    records = _Records(runs_root)
    selection = Selection([], {})
    for run in stored:
        path = run.folder.path
        later[path.parent] -= 1
        if later[path.parent] < keep or (now - run.started).total_seconds() < older_than_s:
            continue
        if reason := _users_files(run) or records.need_of(run) or _active(run, now):
            selection.spared[path] = reason
        else:
            selection.removable.append(path)
    return selection


def remove_run(run: Path) -> None:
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
        if any(
            file.exists()
            for file in (folder.verdict, folder.history, folder.inputs, folder.path / invocation.ORIGIN_FILE)
        ):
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


def _users_files(run: _Run) -> str:
    try:
        found = own_files.of_user(run.folder)
    except OSError as problem:
        return f"cannot read {problem.filename}: {problem.strerror}"
    return own_files.describe(run.folder, found) if found else ""


class _Records:
    """What the campaigns and the gates below a directory need."""

    def __init__(self, runs_root: Path) -> None:
        self._mentions: dict[str, str] = {}
        self._failures: list[RememberedFailure] = []
        self._damaged: list[Path] = []
        readers = {
            "gates/*.json": self._read_gate,
            "gates/failures/*.json": self._read_failure,
            f"{record.FOLDER}/*/{recorded_run.RECORD_FILE}": self._read_campaign,
        }
        for pattern, read in readers.items():
            for file in sorted(runs_root.glob(pattern)):
                try:
                    read(file)
                except OSError, UsageError:
                    self._damaged.append(file)

    def need_of(self, run: _Run) -> str:
        """Returns the reason to spare a run, if there is one."""
        path = run.folder.path
        return self._failure_in(run) or self._mentions.get(f"{path.parent.name}/{path.name}") or self._doubt_about(run)

    def _read_gate(self, file: Path) -> None:
        self._read_mentions(file, f"named by the last gate of {file.stem}")
        reading.read(GateDocument, file)

    def _read_failure(self, file: Path) -> None:
        self._failures.append(reading.read(RememberedFailure, file))

    def _read_campaign(self, file: Path) -> None:
        self._read_mentions(file, f"needed by the campaign in {file.parent}")
        with file.open("rb") as opened:
            if record.Record.read(record.lines(opened), str(file)).torn:
                self._damaged.append(file)

    def _read_mentions(self, file: Path, reason: str) -> None:
        """Searching the text finds the runs in any field, also in one of another release."""
        with file.open(encoding="utf-8", errors="replace") as lines:
            self._mentions |= {run[0]: reason for line in lines for run in _MENTION.finditer(line)}

    def _failure_in(self, run: _Run) -> str:
        """A remembered failure names no directory, so it spares every failed run of its target and seed."""
        for failure in self._failures:
            if failure.seed == run.seed and _may_have_failed(run, failure.target):
                return f"the gate remembers the failure of {failure.case}"
        return ""

    def _doubt_about(self, run: _Run) -> str:
        """A damaged record may have named any run that had started when it was last written."""
        for file in self._damaged:
            if run.started.timestamp() <= _changed(file):
                return f"{file} is damaged, and may need it"
        return ""


def _may_have_failed(run: _Run, target: str) -> bool:
    try:
        result = reading.read(RunDocument, run.folder.verdict)
    except UsageError:
        return run.folder.verdict.exists()
    return result["verdict"] == "fail" and result["target"] == target


def _active(run: _Run, now: datetime) -> str:
    if run.folder.verdict.exists():
        return ""
    changed = max(map(_changed, (run.folder.path, *run.folder.path.glob("*"))))
    return "perhaps still running" if now.timestamp() - changed < _ABANDONED_S else ""


_LONG_UNITS = {"y|years?": 366, "mos?|months?": 31, "w|weeks?": 7}
"""The days in each unit that only ages have. A month and a year are the longest, so that no run is removed early."""


def run_clean(
    as_json: bool,
    cache: bool = False,
    older_than: str | None = None,
    keep: int | None = None,
    dry_run: bool = False,
    runs_root: Path = Path("runs"),
    **given: object,
) -> None:
    """Removes old runs, or else the leftovers of crashed runs."""
    from splitbrain.harness.cli.plan_options import machines_from

    machines = machines_from(given)
    if older_than is not None or keep is not None:
        if cache or machines:
            raise UsageError("--older-than and --keep cannot be combined with --cache or --hosts: use two commands")
        _remove_runs(runs_root, _age_s(older_than), keep or 0, dry_run=dry_run, as_json=as_json)
        return
    if dry_run:
        raise UsageError("--dry-run needs --older-than or --keep, because it applies only to runs")
    removed: dict[str, list[str]]
    if machines:
        removed = dict(plugins.load("clusters", "ssh").clean_hosts(machines))
    else:
        removed = {name: _sweep(load_cluster(name)) for name in plugins.names("clusters")}
    if cache:
        removed["cache"] = _empty_cache()
    if as_json:
        document: CleanDocument = {"removed": removed}
        echo(json.dumps(document))
        return
    lines = [f"{cluster}: removed {thing}" for cluster, things in removed.items() for thing in things]
    echo("\n".join(lines) or "nothing to remove")


def _age_s(older_than: str | None) -> float:
    """Unlike other durations, an age has no default unit. `30` may well mean days, and `1m` or `6ms` months."""
    from splitbrain.harness.basics.units import duration_s, number_in

    if older_than is None:
        return 0.0
    age = older_than.strip()
    if number_in(age) is not None:
        raise UsageError(f"--older-than needs a unit, as in {age}d")
    if unclear := re.fullmatch(r"([\d._+e]+)\s*[mM]s?", age):
        raise UsageError(f"--older-than {age} is ambiguous: write {unclear[1]}mo for months, or {unclear[1]}min")
    seconds = 0.0
    for units, days in _LONG_UNITS.items():
        if term := re.match(rf"(\d{{1,9}}(?:\.\d+)?)\s*(?:{units})(?![a-z])\s*", age):
            seconds, age = seconds + float(term[1]) * days * 86_400, age[term.end() :]
            if not age:
                return seconds
    if number_in(age) is None:
        with suppress(UsageError):
            return seconds + duration_s(age)
    raise UsageError(f"{older_than!r} is not a duration: write a number with a unit, such as 12h, 30d, 2w or 6mo")


def _remove_runs(runs_root: Path, older_than_s: float, keep: int, *, dry_run: bool, as_json: bool) -> None:

    removable, spared = select_old_runs(runs_root, datetime.now(UTC), older_than_s=older_than_s, keep=keep)
    for run in removable:
        if not dry_run:
            remove_run(run)
        if not as_json:
            echo(f"{'would remove' if dry_run else 'removed'} {run}")
    if as_json:
        reasons = {str(run): reason for run, reason in spared.items()}
        document: CleanDocument = {"removed": {"runs": list(map(str, removable))}, "spared": reasons}
        echo(json.dumps(document))
        return
    if not removable:
        say(f"no run to remove in {runs_root}")
    for run, reason in spared.items():
        say(f"{'would spare' if dry_run else 'spared'} {run}: {reason}")


def _empty_cache() -> list[str]:
    from splitbrain.harness.running.cache import cache_directory, clear_entries

    try:
        return [str(path) for path in clear_entries()]
    except OSError as problem:
        raise HarnessError(f"cannot empty {cache_directory()}: {problem.strerror}") from problem


def _sweep(cluster: type[Cluster]) -> list[str]:
    return [thing for each in (cluster, *cluster.kinds().values()) for thing in each.sweep()]
