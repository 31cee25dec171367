# mypy: disallow-any-explicit
"""Explains why a replay differs from the recorded run, by their histories, inputs and system calls."""

import json
import os
import re
from collections import deque
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import chain, zip_longest
from pathlib import Path, PurePosixPath
from tempfile import TemporaryDirectory

from splitbrain.harness.basics.errors import Unsupported
from splitbrain.harness.clusters.programs.configuration import HARNESS, View
from splitbrain.harness.documents.commands import DifferenceDocument
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.history.history import History
from splitbrain.harness.plans.experiment import Experiment
from splitbrain.harness.plans.inputs import File, Inputs, field_hashes
from splitbrain.harness.running import own_files
from splitbrain.harness.running.admission import admit
from splitbrain.harness.running.lifecycle import Progress
from splitbrain.harness.running.simulation import simulate

FILES_SHOWN = 10
EVENT_CHARS_MAX = 400
_UNDETECTABLE = (
    "causes that splitbrain cannot detect: a program that uses RDRAND, RDSEED or RDPID without asking CPUID; a client "
    "library of another version; a host file that changed without being recorded; memory addresses on another kernel"
)
_KINDS = ("binary", "script", "data")


@dataclass(frozen=True, slots=True)
class Difference:
    """The first event at which a replay diverges from the recorded run, and the possible causes.

    `recorded` and `replayed` are the event in JSON Lines format, or None if that history has ended. `causes` lists the
    changed inputs that can affect a history. If there are no such inputs, `circumstances` lists other hints.
    """

    event: int
    recorded: str | None
    replayed: str | None
    causes: Sequence[str]
    circumstances: Sequence[str]

    def to_json(self) -> DifferenceDocument:
        """Returns the field `difference` of `replay --json`."""
        return {
            "event": self.event,
            "recorded": self.recorded and json.loads(self.recorded),
            "replayed": self.replayed and json.loads(self.replayed),
            "causes": list(self.causes),
            "circumstances": list(self.circumstances),
        }

    def lines(self) -> Iterator[str]:
        """Yields the explanation that `replay` prints."""
        yield f"the first difference is event {self.event}:"
        for name, text in self._events():
            shown = text if text is None or len(text) <= EVENT_CHARS_MAX else f"{text[:EVENT_CHARS_MAX]}..."
            yield f"  {name}: {shown or 'none, the history has ended'}"
        yield "what is not as recorded:" if self.causes else "the plan, the simulator and all files are as recorded"
        yield from (f"  {line}" for line in (*self.causes, *self.circumstances))

    def _events(self) -> tuple[tuple[str, str | None], ...]:
        return ("recorded", self.recorded), ("replayed", self.replayed)


def explain_difference(run: RunFolder, replay: RunFolder) -> Difference | None:
    """Compares the histories of two runs. Returns None if they are identical."""
    pairs = enumerate(zip_longest(_events(run), _events(replay)))
    first = next(((index, one, other) for index, (one, other) in pairs if one != other), None)
    if first is None:
        return None
    found = causes(run, replay)
    return Difference(*first, found, [] if found else list(_circumstances(run, replay)))


def _events(run: RunFolder) -> Iterator[str]:
    parts = History.read(run.history).text("jsonl") if run.history.exists() else ()
    return (line.decode() for part in parts for line in part.splitlines())


def causes(run: RunFolder, replay: RunFolder) -> list[str]:
    """Describes each input that differs between the recorded run and the replay, most significant first."""
    then, now = Inputs.read(run), Inputs.read(replay) or Inputs()
    if then is None:
        return ["the simulator has changed since an earlier version of splitbrain recorded this run; use that version"]
    found = []
    if (then.version, then.revision) != (now.version, now.revision):
        found.append(f"the simulator has changed: the run was recorded by {then.recorder}, this is {now.recorder}")
    fields = field_hashes(run.plan.read_text(encoding="utf-8")) if then.plan else {}
    found += [f"the setting `{name}` in plan.yaml was edited" for name, *_ in _changes(then.plan, fields)]
    found += [f"the image of {node} was {old} and is {new}" for node, old, new in _changes(then.images, now.images)]
    files = list(_files(then.files, now.files))
    found += [*files[:FILES_SHOWN], *([f"and {len(files) - FILES_SHOWN} more files"] if files[FILES_SHOWN:] else [])]
    if then.layout and now.layout:
        changes = _changes(_variables(then), _variables(now))
        found += [f"the nodes' {name} was {old or 'empty'} and is {new or 'empty'}" for name, old, new in changes]
    return found


def _changes(then: Mapping[str, str], now: Mapping[str, str]) -> list[tuple[str, str | None, str | None]]:
    return [(name, then.get(name), now.get(name)) for name in {**then, **now} if then.get(name) != now.get(name)]


def _variables(inputs: Inputs) -> dict[str, str]:
    """Returns the search paths, such as `PATH`, as they appeared inside the nodes."""
    assert inputs.layout
    view, names = View(True, {}, inputs.layout.paths), ("PATH", "LD_LIBRARY_PATH")
    return {name: view.inside(value) for name, value in inputs.layout.variables.items() if name in names}


def _files(then: Mapping[str, File], now: Mapping[str, File]) -> Iterator[str]:
    """Describes the files that differ between two runs.

    Files are compared by their contents, because their paths depend on the machine.
    """
    gone, new = _only_in(then, now), _only_in(now, then)
    unhashed = {PurePosixPath(path).name for path, file in then.items() if not file.sha256 and file.kind != "examined"}
    new = [path for path in new if PurePosixPath(path).name not in unhashed]
    unmatched = []
    for path in gone:
        namesakes = [other for other in new if PurePosixPath(other).name == PurePosixPath(path).name]
        if other := path if path in new else next(iter(namesakes), None):
            new.remove(other)
            hashes = f"SHA-256 {str(now[other].sha256)[:12]} instead of {str(then[path].sha256)[:12]}"
            yield f"{other} is not the recorded file{'' if other == path else f' {path}'}: {hashes}"
        else:
            unmatched.append(path)
    lines = chain(
        ((then[path].kind, f"only the recorded run loaded {path}") for path in unmatched),
        ((now[path].kind, f"only the replay loaded {path}") for path in new),
    )
    yield from (line for _, line in sorted(lines, key=lambda pair: _KINDS.index(pair[0])))


def _only_in(files: Mapping[str, File], others: Mapping[str, File]) -> list[str]:
    hashes = {None, *(file.sha256 for file in others.values())}
    paths = [path for path, file in files.items() if file.sha256 not in hashes and file.kind in _KINDS]
    return sorted(paths, key=lambda path: (files[path].origin != "target", _KINDS.index(files[path].kind)))


def _circumstances(run: RunFolder, replay: RunFolder) -> Iterator[str]:
    then, now = Inputs.read(run) or Inputs(), Inputs.read(replay) or Inputs()
    if then.folders and now.folders and then.folders[0] != now.folders[0] and not run.files.is_dir():
        yield f"the target was in {then.folders[0]} and is in {now.folders[0]}, so the paths that it prints differ"
    changes = _changes(then.machine, now.machine) if now.machine else []
    yield from (f"{name}: recorded with {old}, replayed with {new}" for name, old, new in changes)
    for name, folder, inputs in (("the recorded run", run, then), ("the replay", replay, now)):
        simulated = folder.simulated()
        yield from (
            f"in {name}, {reason}" for reason in (*(simulated["chance"] if simulated else ()), *inputs.limitations)
        )
    if run.simulation.exists():
        yield _UNDETECTABLE
        yield "`splitbrain replay --trace` finds the first system call in which two executions differ"


# Finds the first system call in which two executions of a simulated run differ.
#
# A trace has one line per call, such as `1000250000 n1.etcd.3 read(5, c000, 400, 0) = 17`: the virtual time, the
# program and thread, the first arguments and the result. Indented lines give the path or the data of the following
# call.

SECOND = "trace-again.txt"
CONTEXT = 5
"""The number of matching system calls to show before the first difference."""

_OF_HARNESS = re.compile(rf"\d+ {HARNESS}\.\d+ ")
_ARGUMENTS = re.compile(r"\([0-9a-f, ]*\) = ")


@dataclass(frozen=True, slots=True)
class Call:
    """A system call in a trace, with its path or data. `line` is the line number at which the entry ends."""

    line: int
    text: str


@dataclass(frozen=True, slots=True)
class TraceComparison:
    """The result of comparing the nodes' system calls in two trace files.

    `equal` counts the calls before the first difference, and `before` holds the last of them. `differing` is the first
    pair that differs in time, thread, name, result or data; a trace that has ended contributes None. Arguments are not
    compared, because they include registers that the call does not use.
    """

    files: tuple[str, str]
    equal: int
    before: Sequence[str]
    differing: tuple[Call | None, Call | None] | None
    identical: bool

    def lines(self) -> Iterator[str]:
        """Yields the lines that `replay --trace` prints."""
        if self.differing is None:
            yield f"the nodes made the same {self.equal:,} system calls in {' and '.join(self.files)}"
            return
        yield f"the first {self.equal:,} system calls of the nodes are the same; the last of them:"
        yield from (f"  {line}" for text in self.before for line in text.splitlines())
        yield "the first call that differs:"
        for file, call in zip(self.files, self.differing, strict=True):
            yield f"  {file}:{call.line}" if call else f"  {file} has no more calls"
            yield from (f"    {line}" for line in (call.text.splitlines() if call else ()))


def compare_executions(experiment: Experiment, run: RunFolder, progress: Progress | None = None) -> TraceComparison:
    """Replays a run with system call tracing, and compares the new trace with the stored one.

    If the run has no trace yet, it is replayed twice and the first trace is stored. Raises `Unsupported` unless the run
    is a simulation of real programs, and the errors of `simulate`.
    """
    if not experiment.cluster_class.is_supervised:
        raise Unsupported("system calls can be traced only for real programs in the simulator")
    admit(experiment)
    if not run.trace.exists():
        _trace(experiment, run, run.trace, progress)
    _trace(experiment, run, run.path / SECOND, progress)
    return compare_traces(run.trace, run.path / SECOND)


def _trace(experiment: Experiment, run: RunFolder, file: Path, progress: Progress | None) -> None:
    with TemporaryDirectory(prefix="trace-", dir=file.parent) as place:
        scratch = RunFolder(Path(place).resolve())
        simulate(experiment, scratch, progress, trace=str(scratch.trace))[0].check()
        experiment.confidential.hide_in_files(scratch.path)
        with own_files.replacing(run, file):
            scratch.trace.replace(file)


def compare_traces(one: str | os.PathLike[str], other: str | os.PathLike[str]) -> TraceComparison:
    """Compares two trace files. Ignores the harness's system calls, which depend on how splitbrain is installed."""
    files = (str(one), str(other))
    before: deque[str] = deque(maxlen=CONTEXT)
    equal = 0
    for first, second in zip_longest(_calls(Path(one)), _calls(Path(other))):
        if first is None or second is None or _without_arguments(first) != _without_arguments(second):
            return TraceComparison(files, equal, list(before), (first, second), identical=False)
        before.append(first.text)
        equal += 1
    return TraceComparison(files, equal, list(before), None, identical=True)


def _without_arguments(call: Call) -> tuple[str, str]:
    data, _, last = call.text.rpartition("\n")
    return data, _ARGUMENTS.sub("", last, count=1)


def _calls(trace: Path) -> Iterator[Call]:
    data = ""
    with trace.open(encoding="utf-8", errors="replace", newline="\n") as file:
        for number, line in enumerate(file, 1):
            if line.startswith(" "):
                data += line if line.startswith(("  received ", "  opens ")) else ""
                continue
            if not _OF_HARNESS.match(line):
                yield Call(number, data + line.rstrip("\n"))
            data = ""
