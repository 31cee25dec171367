# mypy: disallow-any-explicit
"""Reads and appends to the record of a campaign. `recorded_run` has the entry of a finished run."""

import fcntl
import json
import os
from collections import deque
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from types import TracebackType
from typing import Annotated, BinaryIO, Literal, NamedTuple, Self

from pydantic import Field, StrictBool
from pydantic.json_schema import SkipJsonSchema

from splitbrain.harness.basics.errors import RecordingError, UsageError
from splitbrain.harness.basics.json_types import JsonObject
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.documents import reading
from splitbrain.harness.documents.campaign_record import (
    ITEMS_MAX,
    Count,
    Items,
    Named,
    ProfileEntry,
    RecordLine,
    Seconds,
    Text,
    TourEntry,
    always_written,
)
from splitbrain.harness.plans.inputs import is_recordable
from splitbrain.harness.search.experiments import AT_CRASH_POINTS, FaultCount, Scope
from splitbrain.harness.search.recorded_run import RECORD_FILE, Run

# One item of the checklist: the work that a pass needs.


@dataclass(frozen=True, slots=True)
class Essential:
    """Something that must happen to the system in runs that pass."""

    kind: Literal[
        "first-runs",
        "contention",
        "fault",
        "crash-points",
        "lost-replies",
        "lost-requests",
        "load",
        "claim",
        "deployment",
        "majority",
        "judged",
        "injected",
    ]
    text: Text
    """The item in words, without its role."""
    family: Text = ""
    role: Text = ""
    """The role that the fault must affect, or empty for any."""
    variant: Text = ""
    """The variant that the fault must have, or empty for any."""
    times: Annotated[int, Field(strict=True, ge=1, le=ITEMS_MAX)] = 1
    """How often the fault must take effect."""
    obstacle: Text = ""
    """The reason why the invocation has given up on it, if it has."""
    workload: Text = ""
    """The workload that the run must have, or empty for any."""
    traits: Items[Text] = ()
    """The traits that the run's load must have."""
    outcomes: Items[tuple[Text, Text]] = ()
    """The crash points, each with the outcome of a power loss, that the run is to repeat."""
    claim: Text = ""
    """The ID of the claim that must hold in the run, or empty for any."""
    target: Text = ""
    """The target that the run must have, or empty for any."""

    def to_json(self) -> JsonObject:
        return reading.fields_of(self)


StoredEssential = Annotated[Essential, always_written("family", "role", "variant", "times", "obstacle")]

FIRST_RUNS = Essential("first-runs", "the short runs that measure the system")
"""The item that is on the list until those runs have ended, because they may add further items."""


# One invocation of a campaign, as its record stores it.

ClaimKey = tuple[Text, Text, Text]
"""The target, the workload and the ID of a claim."""


class NamedFault(NamedTuple):
    """A fault family that the user asked for. `obstacle` is the reason why no run can inject it, if there is one."""

    target: Text
    family: Text
    obstacle: Text


@dataclass(frozen=True, slots=True)
class Call:
    """An invocation of the command. It cannot pass unless all `claims` were checked, and all `faults` injected."""

    at_s: Seconds
    targets: Items[Text]
    from_seed: Count
    bounds: JsonObject = field(default_factory=dict)
    """The settings that all its runs share."""
    claims: tuple[ClaimKey, ...] = ()
    """The target, workload and ID of each claim that it must check."""
    faults: Items[NamedFault] = ()
    """The target and family of each fault that it must inject, and the reason if it cannot."""
    levels: Named[Items[Text]] = field(default_factory=dict)
    """The rows of the isolation table, by target."""
    tours: Named[TourEntry] = field(default_factory=dict)
    """The targets that have a table of situations."""
    needs_fault: StrictBool = False
    """Whether it passes only after a fault has taken effect on each target."""
    is_test: StrictBool = False
    """Whether the command is `splitbrain test`."""
    repeats: Items[Text] = ()
    """The folders of the earlier failures whose plans must pass."""
    stopped: Annotated[Verdict | None, SkipJsonSchema(), Field(exclude=True)] = None
    """The best verdict that is left, if the invocation did not reach its end. A later line of the record has it."""
    unrepeatable: Items[Text] = ()
    """The earlier failures that were deleted, or whose plans no longer suit the target."""
    settings: Named[Text] = field(default_factory=dict)
    """A hash of each target's options."""
    changes: Named[Text] = field(default_factory=dict)
    """What has changed in each target since the previous invocation. Its earlier runs are then no evidence."""
    essentials: Items[StoredEssential] = ()
    """What a pass of `splitbrain test` needs, until a `profile` line replaces the list."""

    def to_json(self) -> JsonObject:
        return reading.fields_of(self)

    @classmethod
    def from_json(cls, entry: JsonObject) -> Call | None:
        """Parses the output of `to_json`. Returns None for invalid input."""
        return reading.instance(cls, {**entry, "stopped": None})


# The record of a campaign, `campaigns/<name>/campaign.jsonl`: one line per run, append-only.
#
# `RecordLine` describes the lines.
#
# Each line is appended with a single system call and synced to disk. A killed controller therefore loses only the runs
# in progress. At worst, the file ends with a partial line, and the next writer starts a new line. Readers skip and
# count invalid lines. The file is untrusted input, so every field is validated and limited in size.

FORMAT = 1
"""The version of the record format.

The version increases only if an older reader would misread a record. Adding a field does not change the version.
"""

FOLDER = "campaigns"
LINE_BYTES_MAX = 1 << 18
RUNS_MAX = 1_000_000


@dataclass(frozen=True, slots=True)
class Record:
    """The parsed record of a campaign.

    `torn` is the number of invalid lines. `profiles`
    holds the objects of the `profile` lines, oldest first. `scopes` has the latest scope of each target. `files` has
    the hashes of the files that each target's latest build has read.
    """

    calls: tuple[Call, ...] = ()
    runs: tuple[Run, ...] = ()
    torn: int = 0
    profiles: tuple[ProfileEntry, ...] = ()
    scopes: Mapping[str, Scope] = field(default_factory=dict)
    files: Mapping[str, Mapping[str, str]] = field(default_factory=dict)

    @classmethod
    def read(cls, lines: Iterable[bytes], file: str) -> Record:
        """Parses the lines of a campaign record.

        Raises `UsageError` if the file is not a campaign record or has another format version.
        """
        calls: list[Call] = []
        runs: list[Run] = []
        profiles: deque[ProfileEntry] = deque(maxlen=ITEMS_MAX)
        scope_lines: dict[str, list[Scope]] = {}
        files: dict[str, dict[str, str]] = {}
        torn, known = 0, False
        for number, line in enumerate(lines):
            fields = _parsed(line)
            if number == 0:
                _admit(fields, file)
                known = True
            elif "call" in fields and (call := Call.from_json(fields["call"])):
                calls.append(call)
                files = {target: hashes for target, hashes in files.items() if target not in call.changes}
            elif len(runs) < RUNS_MAX and (run := _run_in(fields, max(len(calls) - 1, 0))):
                runs.append(run)
            elif "profile" in fields and (scope := Scope.from_json(fields["profile"].get("scope"))):
                if scope.line == 0:
                    scope_lines[scope.target] = []
                scope_lines.setdefault(scope.target, []).append(scope)
            elif calls and "profile" in fields and (stopped := fields["profile"].get("stopped")):
                calls[-1] = replace(calls[-1], stopped=Verdict(stopped))
            elif calls and "profile" in fields and "essentials" in fields["profile"]:
                essentials = reading.instance(tuple[Essential, ...], fields["profile"]["essentials"])
                if essentials is None:
                    torn += 1
                else:
                    calls[-1] = replace(calls[-1], essentials=essentials)
            elif "profile" in fields and "files" in fields["profile"]:
                files.setdefault(fields["profile"].get("target", ""), {}).update(_hashes(fields["profile"]["files"]))
            elif "profile" in fields:
                profiles.append(fields["profile"])
            elif line.strip():
                torn += 1
        if not known:
            raise UsageError(f"{file} is empty: remove it to start the campaign again")
        scopes = {target: Scope.joined(parts) for target, parts in scope_lines.items()}
        return cls(tuple(calls), _without_random_outcomes(runs), torn, tuple(profiles), scopes, files)

    def is_test(self, call: int) -> bool:
        """Returns whether invocation number `call` is one of `splitbrain test`."""
        return call < len(self.calls) and self.calls[call].is_test

    def seeds(self, first: int | None = None) -> Iterator[int]:
        """Yields an endless sequence of the seeds that have not been run yet.

        The sequence starts at `first`. By default, the sequence starts at the first seed of the most recent `splitbrain
        campaign` command.
        """
        done = {run.seed for run in self.runs if not run.is_measuring}
        seed = first if first is not None else self.calls[-1].from_seed if self.calls else 1
        while True:
            if seed not in done:
                yield seed
            seed += 1


class Recorder:
    """A context manager that appends to a record while holding an exclusive lock.

    Raises `RecordingError` if writing fails, and `UsageError` if the file is locked or is not a campaign record.
    """

    def __init__(self, root: Path, name: str) -> None:
        self.path = root / FOLDER / name / RECORD_FILE
        self._name = name
        self._file: BinaryIO | None = None

    def __enter__(self) -> Self:
        try:
            self.path.parent.mkdir(parents=True, exist_ok=True)
            self._file = self.path.open("a+b", buffering=0)
            fcntl.flock(self._file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            self._close()
            raise UsageError(
                f"campaign {self._name} is already running in another process: use another --name"
            ) from None
        except OSError as problem:
            self._close()
            raise RecordingError(f"cannot write {self.path}: {problem.strerror}") from problem
        try:
            self._resume(self._file)
        except BaseException:
            self._close()
            raise
        return self

    def _resume(self, file: BinaryIO) -> None:
        head = _line({"format": FORMAT, "campaign": self._name})
        size = file.seek(0, os.SEEK_END)
        if size < len(head) and head.startswith(os.pread(file.fileno(), size, 0)):  # new, or partial first line
            file.truncate(0)
            self._write(head)
        self.read()
        if os.pread(file.fileno(), 1, file.seek(0, os.SEEK_END) - 1) != b"\n":
            self._write(b"\n")

    def __exit__(
        self, _type: type[BaseException] | None, _value: BaseException | None, _tb: TracebackType | None
    ) -> None:
        self._close()

    def read(self) -> Record:
        """Returns the current contents. Raises `UsageError` as `Record.read` does."""
        assert self._file is not None, "the recorder is open"
        self._file.seek(0)
        with open(self._file.fileno(), "rb", closefd=False) as buffered:  # the file itself reads lines byte by byte
            return Record.read(lines(buffered), str(self.path))

    def append(self, line: RecordLine) -> None:
        """Appends a line and syncs it to disk."""
        self._write(_line(line))

    def append_scope(self, scope: Scope) -> None:
        """Appends the lines of a scope, which replaces the earlier one of its target."""
        self._write(b"".join(_line({"profile": {"scope": line.to_json()}}) for line in scope.lines()))

    def _write(self, content: bytes) -> None:
        assert self._file is not None, "the recorder is open"
        try:
            if os.write(self._file.fileno(), content) != len(content):
                raise RecordingError(f"cannot write {self.path}: the disk is full")
            os.fsync(self._file.fileno())
        except OSError as problem:
            raise RecordingError(f"cannot write {self.path}: {problem.strerror}") from problem

    def _close(self) -> None:
        if self._file:
            self._file.close()


def _line(value: RecordLine) -> bytes:
    return json.dumps(value, separators=(",", ":")).encode() + b"\n"


def lines(file: BinaryIO) -> Iterator[bytes]:
    """Yields the lines of a file. A line longer than `LINE_BYTES_MAX` is truncated, and so becomes invalid JSON."""
    whole = True
    while piece := file.readline(LINE_BYTES_MAX):
        if whole:
            yield piece
        whole = piece.endswith(b"\n")


def _parsed(line: bytes) -> RecordLine:
    """Returns no fields for an invalid line."""
    try:
        return reading.parse(RecordLine, line, RECORD_FILE)
    except UsageError:
        return {}


def _run_in(fields: RecordLine, call: int) -> Run | None:
    entry = fields.get("run") or fields.get("measuring")
    return Run.from_json(entry, call) if entry else None


def _admit(head: RecordLine, file: str) -> None:
    form = head.get("format")
    if "campaign" not in head or form is None:
        raise UsageError(f"{file} is not a campaign record: expected a first line written by `splitbrain campaign`")
    if form != FORMAT:
        raise UsageError(f"{file} has format {form}, expected {FORMAT}: use the splitbrain version that wrote it")


def _hashes(stored: Mapping[str, str]) -> dict[str, str]:
    return {path: digest for path, digest in stored.items() if is_recordable(path)}


def _without_random_outcomes(runs: Sequence[Run]) -> tuple[Run, ...]:
    """Migrates a campaign of an earlier release, whose power losses at crash points had random outcomes.

    No sweep tries those any more, so they are forgotten once a run of the same target has seen named outcomes.
    """
    with_named = {run.target for run in runs if run.attempt and any(map(_has_named_outcome, run.attempt.faults))}

    def migrated(run: Run) -> Run:
        if run.target not in with_named or not (attempt := run.attempt):
            return run
        kept = [count for count in attempt.faults if (count.family, count.variant) != ("power", AT_CRASH_POINTS)]
        return run if len(kept) == len(attempt.faults) else replace(run, attempt=attempt.with_faults(kept))

    return tuple(map(migrated, runs))


def _has_named_outcome(count: FaultCount) -> bool:
    return count.family == "power" and count.variant.startswith(f"{AT_CRASH_POINTS}:")
