# mypy: disallow-any-explicit
"""Tells the files that splitbrain wrote in a run's directory from those of the user, which it must never remove.

splitbrain's records have fixed names. A name says little about the other files: programs choose the names of their
logs and data, and users edit a plan or a `finding.md`, or write their own. Whoever writes those files therefore calls
`note`, which adds them to `written.txt` with their sizes or checksums. Unlike a time, these survive a copy of the run.

Releases up to 0.9.0 kept no such list, and a killed run has none. There, a file is the user's if it is younger than the
record that splitbrain wrote after it. In doubt, a file counts as the user's.
"""

import os
import re
import stat
import zlib
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import cached_property
from itertools import count
from pathlib import Path
from urllib.parse import quote

from splitbrain.harness.basics.errors import RecordingError, UsageError
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.plans.inputs import Inputs, field_hashes

LIST = "written.txt"
"""Each line has a fingerprint and a path within the run, which is quoted as in a URL."""

_RECORDS = frozenset(
    {
        LIST,
        "answer.json",
        "cited.json",
        "clock-flaws.json",
        "control.json",
        "disk-calls.jsonl",
        "epoch.json",
        "exchanges.jsonl",
        "explanation.json",
        "failure-rate.json",
        "failures.json",
        "faults.jsonl",
        "history.arrow",
        "inputs.json",
        "masked.json",
        "messages.jsonl",
        "origin.json",
        "output.tsv",
        "pytest.json",
        "question.json",
        "replaced.json",
        "report.html",
        "simulation.json",
        "statements.jsonl",
        "traffic.pcapng",
        "unconnected.json",
        "verdict.json",
    }
)
"""The records of every release. A killed process may leave a draft of each, whose name ends in `.part`."""

_PLANS = frozenset({"plan.yaml", "shrunk.yaml"})
_TEXTS = frozenset({"finding.md", "trace.txt", "trace-again.txt"})
_SMALLEST = re.compile(r"smallest(?:-\d+)?")

_COLLECTING_S = 600
"""The longest plausible time from the end of a history until the logs have arrived from remote machines."""

_COPYING_S = 2
"""A copy of a run gets its files in any order, so a log may be this much younger than the run's records."""


def note(run: RunFolder, *paths: Path) -> None:
    """Lists files of a run as splitbrain's own, and all that is now in these directories."""
    with suppress(OSError), (run.path / LIST).open("a", encoding="ascii") as written:  # unlisted files are spared
        for path in paths:
            written.write(f"0 {_name(run, path)}\n")
            for file, status in _files(path):
                written.write(f"{_fingerprint(run, file, status)} {_name(run, file)}\n")


@contextmanager
def replacing(run: RunFolder, file: Path) -> Iterator[None]:
    """Lists a file that the block writes. The user's version of it is renamed first. Raises `RecordingError`."""
    try:
        if of_user(run, file):
            names = (file.with_stem(f"{file.stem}-edited-{number}") for number in count(1))
            file.rename(next(name for name in names if not os.path.lexists(name)))
    except OSError as problem:
        raise RecordingError(f"cannot keep your version of {file}: {problem.strerror}") from problem
    yield
    note(run, file)


def of_user(run: RunFolder, within: Path | None = None) -> list[Path]:
    """Returns the user's files in a run, or `within` one of its entries. Follows no link. Raises `OSError`."""
    directory = _Directory(run)
    return [file for entry in ([within] if within else sorted(run.path.iterdir())) for file in directory.of_user(entry)]


def describe(run: RunFolder, files: list[Path]) -> str:
    """Words a result of `of_user` that is not empty."""
    more = f" and {len(files) - 1} more" if files[1:] else ""
    return f"splitbrain did not write {files[0].relative_to(run.path)}{more}"


class _Directory:
    def __init__(self, run: RunFolder) -> None:
        self._run = run
        self._listed: dict[str, str] = {}
        with suppress(FileNotFoundError), (run.path / LIST).open(encoding="ascii", errors="replace") as lines:
            self._listed = {name: mark for mark, _, name in (line.strip().partition(" ") for line in lines)}

    def of_user(self, entry: Path) -> list[Path]:
        if _SMALLEST.fullmatch(entry.name) and entry.is_dir(follow_symlinks=False):
            return of_user(RunFolder(entry))
        return [file for file, status in _files(entry) if not self._is_own(entry, file, status)]

    def _is_own(self, entry: Path, file: Path, status: os.stat_result) -> bool:
        is_plain = file == entry and stat.S_ISREG(status.st_mode)
        if entry.name in _RECORDS or (entry.suffix == ".part" and entry.stem in _RECORDS | _PLANS):
            return is_plain
        if entry == self._run.files:
            return f"/{file.relative_to(entry)}" in self._imported
        if _name(self._run, entry) in self._listed:
            return self._listed.get(_name(self._run, file)) == _fingerprint(self._run, file, status)
        if entry.name in _PLANS:
            return is_plain and self._is_unlisted_plan(file, status)
        if entry == self._run.logs:
            return self._is_unlisted_log(file, status)
        if entry.name.startswith("until-"):
            return status.st_mtime <= _changed(entry / "history.jsonl")
        is_listed_run = _name(self._run, self._run.logs) in self._listed
        return is_plain and entry.name in _TEXTS and not is_listed_run

    def _is_unlisted_plan(self, file: Path, status: os.stat_result) -> bool:
        """Records are written after a plan, and `inputs.json` has the hashes of the run's own."""
        hashes = self._inputs.plan if file == self._run.plan and self._inputs else None
        if hashes and hashes != field_hashes(file.read_text(encoding="utf-8", errors="replace")):
            return False
        return status.st_mtime <= max(_changed(self._run.path / name) for name in _RECORDS - {LIST}) + _COPYING_S

    def _is_unlisted_log(self, file: Path, status: os.stat_result) -> bool:
        run = self._run
        if not stat.S_ISREG(status.st_mode):
            return False
        if file.name == "node.log":
            return True
        # `check` writes the faults again, so they alone do not show when the run ended.
        latest = max(_changed(run.plan), _changed(run.history)) + _COLLECTING_S
        ended = min(_changed(run.faults) or latest, latest)
        return status.st_mtime <= ended + (_COPYING_S if file.suffix == ".log" else 0)

    @cached_property
    def _imported(self) -> set[str]:
        """The original paths of the copies that an imported run may have."""
        return {*self._inputs.files, *self._inputs.links} if self._inputs else set()

    @cached_property
    def _inputs(self) -> Inputs | None:
        with suppress(UsageError):
            return Inputs.read(self._run)
        return None


def _fingerprint(run: RunFolder, file: Path, status: os.stat_result) -> str:
    """An edit of a plan often keeps its size. Logs and data are too large to be read again."""
    is_document = file.parent == run.path and file.suffix in (".yaml", ".md") and stat.S_ISREG(status.st_mode)
    return f"{zlib.crc32(file.read_bytes()):08x}" if is_document else str(status.st_size)


def _files(path: Path) -> Iterator[tuple[Path, os.stat_result]]:
    """Yields all that is at or below a path, except for the directories themselves."""
    try:
        status = path.lstat()
    except FileNotFoundError:
        return
    if not stat.S_ISDIR(status.st_mode):
        yield path, status
        return
    for entry in sorted(path.iterdir()):
        yield from _files(entry)


def _name(run: RunFolder, path: Path) -> str:
    return quote(os.fsencode(path.relative_to(run.path)))


def _changed(path: Path) -> float:
    try:
        return path.lstat().st_mtime
    except FileNotFoundError, NotADirectoryError:
        return 0.0
