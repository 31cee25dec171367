# mypy: disallow-any-explicit
"""The record of a campaign, `campaigns/<name>/campaign.jsonl`: one line per run, append-only.

`RecordLine` describes the lines.

Each line is appended with a single system call and synced to disk. A killed controller therefore loses only the runs in
progress. At worst, the file ends with a partial line, and the next writer starts a new line. Readers skip and count
invalid lines. The file is untrusted input, so every field is validated and limited in size.
"""

from __future__ import annotations

import fcntl
import json
import os
from collections import deque
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from types import TracebackType
from typing import BinaryIO, NamedTuple, Self

from splitbrain.harness.batch._known_failures.known_failure import KnownFailure
from splitbrain.harness.batch.campaign._essentials.essential import Essential
from splitbrain.harness.batch.campaign._recording.observations import KEPT, Observations
from splitbrain.harness.batch.campaign._search.caveats import Exits
from splitbrain.harness.batch.campaign._search.stored import Attempt, Scope
from splitbrain.harness.batch.campaign._situations.circumstances import Circumstances
from splitbrain.harness.contracts._documents import reading
from splitbrain.harness.contracts._documents.campaign_record import ITEMS_MAX as ITEMS_MAX
from splitbrain.harness.contracts._documents.campaign_record import (
    CallEntry,
    EssentialEntry,
    FailureEntry,
    ProfileEntry,
    PropertyEntry,
    RecordLine,
    RunEntry,
    TourEntry,
)
from splitbrain.harness.contracts._documents.fields import Json, JsonObject
from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.contracts.errors import RecordingError, UsageError
from splitbrain.harness.contracts.observations import Property
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging._impact.impact import Impact
from splitbrain.harness.judging._isolation import Reading
from splitbrain.harness.judging._overload import Ratio
from splitbrain.harness.judging._pass_rule.tally import RunResult, result_of
from splitbrain.harness.running.planning.inputs import is_recordable

FORMAT = 1
"""The version of the record format.

The version increases only if an older reader would misread a record. Adding a field does not change the version.
"""

FOLDER, FILE = "campaigns", "campaign.jsonl"
LINE_BYTES_MAX = 1 << 18
CHARS_MAX = 2_000
RUNS_MAX = 1_000_000

_OMITTED_IF_EMPTY = (
    "properties",
    "excused",
    "logged",
    "skipped",
    "is_measuring",
    "doubt",
    "is_outage",
    "schedule",
    "calls",
    "ratios",
    "isolation",
    "impact",
    "situation",
    "is_controlled",
    "is_down_at_heal",
    "circumstances",
    "remark",
    "has_own_faults",
    "has_missed_load",
    "exits",
    "refused",
)

ClaimKey = tuple[str, str, str]
"""The target, the workload and the ID of a claim."""


@dataclass(frozen=True, slots=True)
class Failure:
    """The first violation of one claim in a run.

    A claim with several subjects, such as assertions, has one failure per `subject`, and one per `cause` if the
    evidence shows causes (`harness.judging._failures.causes`).

    `fingerprint` is equal in all runs that show the same failure.
    """

    claim: str
    anomaly: str
    message: str
    fingerprint: str
    subject: str = ""
    cause: str = ""

    def matches(self, anomaly: Anomaly) -> bool:
        """Returns whether an anomaly of any run shows this failure."""
        return KnownFailure.named(self.claim, self.anomaly, self.subject, self.cause).matches(anomaly)

    def to_json(self) -> FailureEntry:
        return {
            "claim": self.claim,
            "anomaly": self.anomaly,
            "message": self.message,
            "fingerprint": self.fingerprint,
            "subject": self.subject,
            "cause": self.cause,
        }


@dataclass(frozen=True, slots=True)
class Run:
    """A finished run.

    `claims` maps claims to verdicts, and `limits` records whether each known limit occurred. `applied` lists the
    families with at least one applied fault. `folder` is relative to the runs directory, or empty if the run was not
    saved. `at_s` is the end time in Unix seconds. `call` is the zero-based index of the command's invocation.
    `properties` are the target's assertions and test commands about which this run showed something new. `excused`
    lists the claims that passed only because indeterminate operations may explain missing data. `logged` has the
    errors in the nodes' logs (`harness.batch.campaign._results.log_notes`). `skipped` lists the seeds that version
    0.3.0 passed over before this run. A measuring run uses up no seed. Unless it `searches` too, it counts only with a
    violation or an error.
    """

    seed: int
    target: str
    workload: str
    nemeses: tuple[str, ...]
    applied: tuple[str, ...]
    nodes: int
    verdict: Verdict
    claims: Mapping[str, Verdict]
    limits: Mapping[str, bool]
    failures: tuple[Failure, ...]
    problem: str
    folder: str
    command: str
    ops: int
    wall_s: float
    at_s: float
    call: int = 0
    properties: tuple[Property, ...] = ()
    excused: tuple[str, ...] = ()
    cpu_s: float = 0.0
    logged: Mapping[str, str] = field(default_factory=dict)
    skipped: tuple[int, ...] = ()
    is_measuring: bool = False
    doubt: str = ""
    """The reason why the run is inconclusive, if it is."""
    is_outage: bool = False
    """Whether a claim is inconclusive because the system never worked again."""
    schedule: str = ""
    """The name of the schedule from which the plan was made, if any."""
    calls: int = 0
    """The system calls that the simulator forwarded for real programs. Unlike `cpu_s`, this cost repeats exactly."""
    attempt: Attempt | None = None
    """The experiments of the run (`_search.account`)."""
    ratios: tuple[Ratio, ...] = ()
    """The requests between roles, from which the amplification is computed."""
    isolation: Reading | None = None
    """What the run showed about a transactional database."""
    impact: Impact | None = None
    """What the faults of the run cost, whatever is claimed."""
    situation: str = ""
    """The run's row in the table of situations, if it has one."""
    is_controlled: bool = False
    """Whether the run measured its situation with one fault of the usual length, under the usual conditions."""
    is_down_at_heal: bool = False
    """Whether writes had not resumed when that fault ended."""
    circumstances: Circumstances = field(default_factory=Circumstances)
    remark: str = ""
    """What went wrong in a run that no claim covers, such as a node that did not start again."""
    has_own_faults: bool = False
    """Whether the target's tests have injected a fault themselves."""
    has_missed_load: bool = False
    """Whether a fault came too late for the load, met none of it, or killed the test command that is the load.

    An operator command that never succeeded beside a sweep has not met the load either.
    """
    exits: tuple[Exits, ...] = ()
    """The exits that a restart policy has excused."""
    refused: tuple[str, ...] = ()
    """The features of Linux that the simulator has refused to the programs."""

    @property
    def searches(self) -> bool:
        """Whether the run was meant to check claims, as are those with a seed, and most of a target's first runs."""
        return not self.is_measuring or bool(self.attempt and self.attempt.claims)

    @property
    def is_evidence(self) -> bool:
        """Whether the run bears on the verdict. A first run was planned blindly, so its doubts are not the system's."""
        if not self.is_measuring or self.verdict in (Verdict.FAIL, Verdict.ERROR):
            return True
        return self.searches and (self.verdict is Verdict.PASS or self.is_outage)

    @property
    def is_in_vain(self) -> bool:
        """Whether the run decided nothing because one of its faults had no effect. That says nothing of the system."""
        lacks_fault = not set(self.nemeses) <= set(self.applied) or bool(self.attempt and self.attempt.lacks_failover)
        return (lacks_fault or self.has_missed_load) and self.verdict is Verdict.INCONCLUSIVE and not self.is_outage

    @property
    def is_broken(self) -> bool:
        """Whether the harness or a checker failed. Such a run shows violations, but is no evidence for a claim."""
        return bool(self.problem) or self.verdict is Verdict.ERROR

    @property
    def verdicts(self) -> dict[str, Verdict]:
        """The verdicts that count for the campaign. In a broken run, each claim that was not violated has an error."""
        return {claim: self.result_for(verdict).verdict for claim, verdict in self.claims.items()}

    def result_for(self, checked: Verdict) -> RunResult:
        """Returns what the run showed about a claim whose own verdict is `checked`."""
        claim = RunResult(checked, is_outage=self.is_outage and checked is Verdict.INCONCLUSIVE)
        return result_of([claim, RunResult(self.verdict)], self.problem, about=[claim])

    def to_json(self) -> RunEntry:
        """Returns the run as a JSON object.

        Omits `call`, because a reader derives `call` from the run's position in the file.
        """
        entry: RunEntry = {
            "seed": self.seed,
            "target": self.target,
            "workload": self.workload,
            "nemeses": list(self.nemeses),
            "applied": list(self.applied),
            "nodes": self.nodes,
            "verdict": self.verdict.value,
            "claims": {claim: verdict.value for claim, verdict in self.claims.items()},
            "limits": dict(self.limits),
            "failures": [failure.to_json() for failure in self.failures],
            "problem": self.problem,
            "folder": self.folder,
            "command": self.command,
            "ops": self.ops,
            "wall_s": self.wall_s,
            "at_s": self.at_s,
            "properties": list(map(_property_entry, self.properties)),
            "excused": list(self.excused),
            "cpu_s": self.cpu_s,
            "logged": dict(self.logged),
            "skipped": list(self.skipped),
            "is_measuring": self.is_measuring,
            "doubt": self.doubt,
            "is_outage": self.is_outage,
            "schedule": self.schedule,
            "calls": self.calls,
            "ratios": list(self.ratios),
            "isolation": self.isolation and self.isolation.model_dump(),
            "impact": self.impact and self.impact.model_dump(),
            "situation": self.situation,
            "is_controlled": self.is_controlled,
            "is_down_at_heal": self.is_down_at_heal,
            "circumstances": self.circumstances.model_dump(mode="json", exclude_defaults=True),
            "remark": self.remark,
            "has_own_faults": self.has_own_faults,
            "has_missed_load": self.has_missed_load,
            "exits": list(self.exits),
            "refused": list(self.refused),
        }
        for name in _OMITTED_IF_EMPTY:
            if not entry.get(name):
                del entry[name]  # type: ignore[misc]  # mypy deletes only literal keys
        if self.attempt:
            entry["attempt"] = self.attempt.to_json()
        return entry

    @classmethod
    def from_json(cls, raw: Json, call: int) -> Run | None:
        """Parses the output of `to_json`. Returns None for invalid input."""
        try:
            return cls.of(reading.validate(RunEntry, raw, FILE), call)
        except UsageError:
            return None

    @classmethod
    def of(cls, entry: RunEntry, call: int) -> Run:
        return cls(
            seed=entry["seed"],
            target=_text(entry["target"]),
            workload=_text(entry["workload"]),
            nemeses=_texts(entry["nemeses"]),
            applied=_texts(entry["applied"]),
            nodes=entry["nodes"],
            verdict=Verdict(entry["verdict"]),
            claims={_text(claim): Verdict(verdict) for claim, verdict in entry["claims"].items()},
            limits={_text(claim): is_shown for claim, is_shown in entry["limits"].items()},
            failures=tuple(map(_failure, entry["failures"])),
            problem=_text(entry["problem"]),
            folder=_text(entry["folder"]),
            command=_text(entry["command"]),
            ops=entry["ops"],
            wall_s=float(entry["wall_s"]),
            at_s=float(entry["at_s"]),
            call=call,
            properties=tuple(map(_property, entry.get("properties", ()))),
            excused=_texts(entry.get("excused", ())),
            cpu_s=float(entry.get("cpu_s", 0)),
            logged={_text(key): _text(example) for key, example in entry.get("logged", {}).items()},
            skipped=tuple(entry.get("skipped", ())),
            is_measuring=entry.get("is_measuring", False),
            doubt=_text(entry.get("doubt", "")),
            is_outage=entry.get("is_outage", False),
            schedule=_text(entry.get("schedule", "")),
            calls=entry.get("calls", 0),
            attempt=Attempt.from_json(entry["attempt"]) if "attempt" in entry else None,
            ratios=tuple(_ratio(*ratio) for ratio in entry.get("ratios", ())),
            isolation=Reading.from_json(entry.get("isolation")),
            impact=Impact.from_json(entry.get("impact")),
            situation=_text(entry.get("situation", "")),
            is_controlled=entry.get("is_controlled", False),
            is_down_at_heal=entry.get("is_down_at_heal", False),
            circumstances=Circumstances.from_json(entry.get("circumstances")),
            remark=_text(entry.get("remark", "")),
            has_own_faults=entry.get("has_own_faults", False),
            has_missed_load=entry.get("has_missed_load", False),
            exits=tuple(Exits(_text(node), _text(error), times) for node, error, times in entry.get("exits", ())),
            refused=_texts(entry.get("refused", ())),
        )


class NamedFault(NamedTuple):
    """A fault family that the user asked for. `obstacle` is the reason why no run can inject it, if there is one."""

    target: str
    family: str
    obstacle: str


def without_repeats(runs: Sequence[Run]) -> list[Run]:
    """Leaves out the passing first runs that a later invocation has made again. Equal runs add no evidence."""
    latest = {_first_run_key(run): run.call for run in runs if run.is_measuring and run.searches}
    return [
        run
        for run in runs
        if not (run.is_measuring and run.verdict is Verdict.PASS and latest.get(_first_run_key(run), 0) > run.call)
    ]


def _first_run_key(run: Run) -> tuple[object, ...]:
    return run.target, run.schedule, run.workload, run.nemeses, run.seed


@dataclass(frozen=True, slots=True)
class Call:
    """An invocation of the command. It cannot pass unless all `claims` were checked, and all `faults` injected."""

    at_s: float
    targets: tuple[str, ...]
    from_seed: int
    bounds: JsonObject = field(default_factory=dict)
    claims: tuple[ClaimKey, ...] = ()
    faults: tuple[NamedFault, ...] = ()
    levels: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    """The rows of the isolation table, by target."""
    tours: Mapping[str, TourEntry] = field(default_factory=dict)
    """The targets that have a table of situations."""
    needs_fault: bool = False
    is_test: bool = False
    """Whether the command is `splitbrain test`."""
    repeats: tuple[str, ...] = ()
    """The folders of the earlier failures whose plans must pass."""
    stopped: Verdict | None = None
    """The best verdict that is left, if the invocation did not reach its end."""
    unrepeatable: tuple[str, ...] = ()
    """Those of `repeats` that were deleted, or whose plans no longer suit the target."""
    settings: Mapping[str, str] = field(default_factory=dict)
    """A hash of each target's options."""
    changes: Mapping[str, str] = field(default_factory=dict)
    """What has changed in each target since the previous invocation (see `builds`)."""
    essentials: tuple[Essential, ...] = ()
    """The work that a pass of `splitbrain test` needs."""

    @classmethod
    def from_json(cls, raw: Json) -> Call | None:
        """Parses the `call` object of a line. Returns None for invalid input."""
        try:
            return cls.of(reading.validate(CallEntry, raw, FILE))
        except UsageError:
            return None

    @classmethod
    def of(cls, entry: CallEntry) -> Call:
        return cls(
            float(entry["at_s"]),
            _texts(entry["targets"]),
            entry["from_seed"],
            entry.get("bounds", {}),
            tuple((_text(target), _text(workload), _text(id)) for target, workload, id in entry.get("claims", ())),
            tuple(NamedFault(*_texts(fault)) for fault in entry.get("faults", ())),
            {_text(target): _texts(levels) for target, levels in entry.get("levels", {}).items()},
            {_text(target): _tour(tour) for target, tour in entry.get("tours", {}).items()},
            entry.get("needs_fault", False),
            entry.get("is_test", False),
            _texts(entry.get("repeats", ())),
            unrepeatable=_texts(entry.get("unrepeatable", ())),
            settings={_text(target): _text(digest) for target, digest in entry.get("settings", {}).items()},
            changes={_text(target): _text(what) for target, what in entry.get("changes", {}).items()},
            essentials=tuple(map(_essential, entry.get("essentials", ()))),
        )


@dataclass(frozen=True, slots=True)
class Record:
    """The parsed record of a campaign.

    `torn` is the number of invalid lines. `seen` maps the seeds of recent runs to their observations. `profiles`
    holds the objects of the `profile` lines, oldest first. `scopes` has the latest scope of each target. `files` has
    the hashes of the files that each target's latest build has read.
    """

    calls: tuple[Call, ...] = ()
    runs: tuple[Run, ...] = ()
    torn: int = 0
    seen: Mapping[int, Observations] = field(default_factory=dict)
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
        seen: dict[int, Observations] = {}
        profiles: deque[ProfileEntry] = deque(maxlen=ITEMS_MAX)
        scope_lines: dict[str, list[Scope]] = {}
        files: dict[str, dict[str, str]] = {}
        torn, known = 0, False
        for number, line in enumerate(lines):
            fields = _parsed(line)
            if number == 0:
                _admit(fields, file)
                known = True
            elif "call" in fields:
                calls.append(Call.of(fields["call"]))
                files = {target: hashes for target, hashes in files.items() if target not in calls[-1].changes}
            elif len(runs) < RUNS_MAX and (entry := fields.get("run") or fields.get("measuring")):
                runs.append(Run.of(entry, max(len(calls) - 1, 0)))
                if "seen" in entry and (observations := Observations.from_json(entry["seen"])):
                    seen[entry["seed"]] = observations
                if len(seen) > KEPT:
                    del seen[next(iter(seen))]
            elif "profile" in fields and (scope := Scope.from_json(fields["profile"].get("scope"))):
                if scope.line == 0:
                    scope_lines[scope.target] = []
                scope_lines.setdefault(scope.target, []).append(scope)
            elif calls and "profile" in fields and (stopped := fields["profile"].get("stopped")):
                calls[-1] = replace(calls[-1], stopped=Verdict(stopped))
            elif calls and "profile" in fields and "essentials" in fields["profile"]:
                calls[-1] = replace(calls[-1], essentials=tuple(map(_essential, fields["profile"]["essentials"])))
            elif "profile" in fields and "files" in fields["profile"]:
                files.setdefault(fields["profile"].get("target", ""), {}).update(_hashes(fields["profile"]["files"]))
            elif "profile" in fields:
                profiles.append(fields["profile"])
            elif line.strip():
                torn += 1
        if not known:
            raise UsageError(f"{file} is empty: remove it to start the campaign again")
        scopes = {target: Scope.joined(parts) for target, parts in scope_lines.items()}
        return cls(tuple(calls), tuple(runs), torn, seen, tuple(profiles), scopes, files)

    def is_test(self, call: int) -> bool:
        """Returns whether invocation number `call` is one of `splitbrain test`."""
        return call < len(self.calls) and self.calls[call].is_test

    def seeds(self, first: int | None = None) -> Iterator[int]:
        """Yields an endless sequence of the seeds that have not been run yet.

        The sequence starts at `first`. By default, the sequence starts at the first seed of the most recent `splitbrain
        campaign` command.
        """
        done = {seed for run in self.runs if not run.is_measuring for seed in (run.seed, *run.skipped)}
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
        self.path = root / FOLDER / name / FILE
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
        return reading.parse(RecordLine, line, FILE)
    except UsageError:
        return {}


def _admit(head: RecordLine, file: str) -> None:
    form = head.get("format")
    if "campaign" not in head or form is None:
        raise UsageError(f"{file} is not a campaign record: expected a first line written by `splitbrain campaign`")
    if form != FORMAT:
        raise UsageError(f"{file} has format {form}, expected {FORMAT}: use the splitbrain version that wrote it")


def _failure(entry: FailureEntry) -> Failure:
    texts = entry["claim"], entry["anomaly"], entry["message"], entry["fingerprint"], entry["subject"], entry["cause"]
    return Failure(*_texts(texts))


def _essential(entry: EssentialEntry) -> Essential:
    text, family, role, variant = _texts((entry["text"], entry["family"], entry["role"], entry["variant"]))
    return Essential(entry["kind"], text, family, role, variant, entry["times"], _text(entry["obstacle"]))


def _hashes(stored: Mapping[str, str]) -> dict[str, str]:
    return {path: digest for path, digest in stored.items() if is_recordable(path)}


def _tour(entry: TourEntry) -> TourEntry:
    obstacles = {situation: _text(why) for situation, why in entry["obstacles"].items()}
    return {"workload": _text(entry["workload"]), "obstacles": obstacles}


def _ratio(caller: str, callee: str, family: str, sent: int, received: int) -> Ratio:
    return Ratio(_text(caller), _text(callee), _text(family), sent, max(received, 1))


def _property(entry: PropertyEntry) -> Property:
    return Property(_text(entry["kind"]), _text(entry["message"]), _text(entry["location"]), entry["hit"])


def _property_entry(tracked: Property) -> PropertyEntry:
    return {
        "kind": tracked.kind,
        "message": tracked.message,
        "location": tracked.location,
        "hit": tracked.hit,
        "violated": tracked.violated,
    }


def _text(stored: str) -> str:
    """Limits the length of a text, and replaces lone surrogates, which cannot be printed."""
    return stored.encode("utf-8", "replace").decode()[:CHARS_MAX]


def _texts(stored: Iterable[str]) -> tuple[str, ...]:
    return tuple(map(_text, stored))
