# mypy: disallow-any-explicit
"""Exports a run to a single file without its secrets.

The file is a ZIP archive. It holds `export.json`, the run directory below `run/`, and the contents of the included
files below `files/`, named by their hashes. `run/inputs.json` records where those files belong.
"""

import hashlib
import json
import os
import zipfile
from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from tempfile import NamedTemporaryFile

from splitbrain.harness.basics.errors import RecordingError, UsageError
from splitbrain.harness.basics.text import no_such
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.documents.run_files import ExportManifest
from splitbrain.harness.history.history import History
from splitbrain.harness.plans import plan as plans
from splitbrain.harness.plans.experiment import secrets_of
from splitbrain.harness.plans.inputs import File, Inputs, is_below, sha256
from splitbrain.harness.replay.exported_files import is_small_file, masked_contents, reason_to_omit, secret_origins
from splitbrain.harness.secrets import literals, masks, pieces, references, restoring
from splitbrain.harness.secrets.confidential import Confidential
from splitbrain.harness.secrets.masks import Masks

FORMAT = 1
MANIFEST, RUN, FILES, LOGS = "export.json", "run", "files", "logs"

RUN_FILES = (
    "plan.yaml",
    "inputs.json",
    "history.arrow",
    "faults.jsonl",
    "verdict.json",
    "simulation.json",
    "epoch.json",
    "unconnected.json",
    "control.json",
    "statements.jsonl",
    "messages.jsonl",
    "output.tsv",
    "exchanges.jsonl",
    "disk-calls.jsonl",
    "traffic.pcapng",
    "explanation.json",
    "failure-rate.json",
    "failures.json",
    "trace.txt",
)
"""The files to export from a run directory, in addition to the logs.

Snapshots are left out, because secrets are not masked in them.
"""


@dataclass(frozen=True, slots=True)
class Export:
    """A summary of an export.

    `withheld` lists the files that were left out because they may hold a secret, and gives the reason for each file.
    `included` and `programs_left_out` are numbers of files. `variables` must be set for a replay on another machine.
    `visible` are the passwords whose text the plan also has elsewhere, for example as the name of a service.
    """

    file: Path
    bytes: int
    included: int
    programs_left_out: int
    withheld: Mapping[str, str]
    images: list[str]
    variables: list[str]
    visible: list[str]


def export(
    run: RunFolder, file: Path, *, programs: bool, public: Collection[Path] = (), variables: Collection[str] = ()
) -> Export:
    """Exports a run to `file`, together with the target's scripts and data.

    If `programs` is true, the export also includes every other file that the run used. Secrets are left out, except for
    the files in `public`, the secrets that come from those files, and the values of `variables`. Raises `UsageError` if
    a file to include has changed since the run, and `RecordingError` if writing fails.
    """
    if not run.history.is_file():
        raise UsageError(f"{run.path} cannot be exported: it has no history")
    plan, inputs = plans.load(run.plan), Inputs.read(run)
    if inputs is None and programs:
        raise UsageError(f"{run.path} does not record its programs: an earlier version of splitbrain created the run")
    confidential = secrets_of(plan)
    values, allowed = _included(confidential, public, variables)
    chosen = _Files(run, inputs or Inputs(), confidential, allowed, programs=programs)
    manifest: ExportManifest = {
        "format": FORMAT,
        "target": plan.target.name,
        "seed": plan.seed,
        "withheld": sorted(chosen.withheld),
        "masked": sorted(chosen.masked),
        "origins": sorted(chosen.origins),
        "variables": values,
    }
    members: dict[str, bytes | Path] = {MANIFEST: json.dumps(manifest).encode(), **chosen.members}
    if inputs:
        shared = inputs.model_copy(update={"files": chosen.records, "secrets": {}})
        members[f"{RUN}/{run.inputs.name}"] = shared.model_dump_json(indent=1).encode()
    _write_archive(file, run, members, confidential)
    needed = [
        name for source, name in confidential.names.items() if name not in values and _file(source) not in allowed
    ]
    counts = len(chosen.wanted), chosen.programs_left_out
    images = sorted(set(inputs.images.values() if inputs else ()))
    return Export(file, file.stat().st_size, *counts, chosen.withheld, images, needed, _visible(confidential, needed))


def _file(source: str) -> str | None:
    file, _ = references.location_of(source)
    return os.path.realpath(file) if file else None


def _included(
    confidential: Confidential, public: Collection[Path], variables: Collection[str]
) -> tuple[dict[str, str], set[str]]:
    """Returns the values by variable, and the files, that the user includes. Raises `UsageError`."""
    sources = {name: source for source, name in confidential.names.items()}
    for name in variables:
        if name not in sources:
            raise UsageError(f"--include: there is no file {name!r}, and {no_such('variable', name, sources)}")
        if sources[name] in confidential.absent:
            raise UsageError(f"--include: the variable {name} is not set, and this machine has no record of its value")
    known, allowed = confidential.variables, {os.path.realpath(path) for path in public}
    values = {
        name: known[source]
        for name, source in sources.items()
        if source in known and (name in variables or _file(source) in allowed)
    }
    return values, allowed | {str(_file(sources[name])) for name in variables if name not in values}


def _visible(confidential: Confidential, names: Collection[str]) -> list[str]:
    text = json.dumps(references.replace_references(confidential.texts, lambda _: " "), default=str)
    values = {confidential.names[source]: value for source, value in confidential.variables.items()}
    passwords = (name for name in names if name in values and literals.is_secret_name(name))
    return [name for name in passwords if len(values[name]) >= literals.CHARS_MIN and values[name] in text]


class _Files:
    """The input files of an export. The constructor raises `UsageError` if a wanted file has changed since the run.

    `members` are the entries of the archive, and `records` replace the files in inputs.json.
    """

    def __init__(
        self, run: RunFolder, inputs: Inputs, confidential: Confidential, allowed: Collection[str], *, programs: bool
    ) -> None:
        readable = {path: one for path, one in inputs.files.items() if one.sha256 and one.origin != "image"}
        sources = {path: _source(path, one, inputs, run) for path, one in readable.items()}
        real = {path: os.path.realpath(source or path) for path, source in sources.items()}
        guarded = {path: source for path, source in sources.items() if real[path] not in allowed}
        origins = secret_origins(confidential)
        self.origins = [path for path in guarded if real[path] in origins]
        reasons = dict.fromkeys(self.origins, "secrets of the plan come from it")
        for path, source in guarded.items():
            if source and path not in reasons:
                projects = (source.removesuffix(path[len(one) :]) for one in inputs.folders if is_below(path, [one]))
                project = min(map(Path, projects), default=None)
                reasons |= {path: why} if (why := reason_to_omit(source, readable[path], confidential, project)) else {}
        selected = [path for path, one in readable.items() if programs or is_small_file(one)]
        self.withheld = {path: reasons[path] for path in selected if path in reasons}
        self.wanted = [path for path in selected if path not in reasons]
        if changed := [path for path in self.wanted if not sources[path]]:
            more = f" and {len(changed) - 1} more files have" if changed[1:] else " has"
            raise UsageError(
                f"{changed[0]}{more} changed or vanished since the run: replay the run, and export the replay"
            )
        self.programs_left_out = sum(readable[path].kind != "data" for path in readable.keys() - {*selected, *reasons})
        # A weak password could be guessed from the hash of the file that contains it.
        private = {
            path for path in readable if path in reasons or (not sources[path] and readable[path].kind == "data")
        }
        self.records = inputs.files | {path: readable[path].model_copy(update={"sha256": None}) for path in private}
        self.masked: list[str] = []
        self.members: dict[str, bytes | Path] = {}
        for path in self.wanted:
            source = str(sources[path])
            if content := path in guarded and masked_contents(source, readable[path], confidential):
                self.masked.append(path)
                update = {"sha256": hashlib.sha256(content).hexdigest(), "size": len(content)}
                self.records[path] = readable[path].model_copy(update=update)
            self.members[f"{FILES}/{self.records[path].sha256}"] = content or Path(source)


def _source(path: str, file: File, inputs: Inputs, run: RunFolder) -> str | None:
    """Looks for a file that has the hash recorded for `path`. Returns the path of that file, or None."""
    moved = os.path.normpath(run.path.resolve() / os.path.relpath(path, inputs.run or "/"))
    for place in (path, f"{run.files}{path}", moved):
        with suppress(OSError):
            if Path(place).is_file() and sha256(Path(place)) == file.sha256:
                return place
    return None


def _write_archive(file: Path, run: RunFolder, members: Mapping[str, bytes | Path], confidential: Confidential) -> None:
    draft = file.with_name(f"{file.name}.{os.getpid()}.part")
    try:
        with zipfile.ZipFile(draft, "x", zipfile.ZIP_DEFLATED, compresslevel=1, strict_timestamps=False) as archive:
            for name, content in members.items():
                archive.writestr(name, content) if isinstance(content, bytes) else archive.write(content, name)
            for path in _run_files(run):
                name = f"{RUN}/{path.relative_to(run.path).as_posix()}"
                if confidential.masks and path != run.plan:
                    with archive.open(name, "w", force_zip64=True) as member:
                        member.writelines(_masked(path, run, confidential.masks))
                else:
                    archive.write(path, name)
        draft.replace(file)
    except OSError as problem:
        raise RecordingError(f"cannot write {file}: {problem.strerror}") from problem
    finally:
        with suppress(OSError):
            draft.unlink()


def _run_files(run: RunFolder) -> Iterator[Path]:
    paths = [*(run.path / name for name in RUN_FILES if name != run.inputs.name), *sorted(run.logs.rglob("*"))]
    return (path for path in paths if path.is_file() and not path.is_symlink())


# Masks a run's own files once more. A killed controller has not masked the logs, and earlier releases have left pieces
# of secrets everywhere. A record without such a piece stays as it is.


def _masked(path: Path, run: RunFolder, secrets: Masks) -> Iterator[bytes]:
    if path == run.history:
        yield _masked_history(path, secrets)
    elif path == run.capture:
        yield _masked_capture(path.read_bytes(), secrets)
    elif path.parent == run.path and path.suffix == ".json":
        yield _masked_record(path.read_bytes(), secrets)
    elif path.parent == run.path and path.suffix == ".jsonl":
        with path.open("rb") as lines:
            yield from (_masked_record(line, secrets) for line in lines)
    else:
        yield from (os.fsencode(secrets.hide(block)) for block in masks.blocks(path))


def _masked_record(content: bytes, secrets: Masks) -> bytes:
    try:
        record = json.loads(content)
    except ValueError:  # a killed controller has cut it off
        return os.fsencode(secrets.hide(os.fsdecode(content)))
    masked = secrets.hide_in_record(record)
    return content if masked == record else f"{json.dumps(masked)}\n".encode()


def _masked_history(path: Path, secrets: Masks) -> bytes:
    stored = History.read(path)
    if (masked := restoring.masked_history(stored, secrets)) is stored:
        return path.read_bytes()
    with NamedTemporaryFile(prefix="splitbrain-history-") as copy:
        masked.write(copy.name, "arrow")
        return Path(copy.name).read_bytes()


def _masked_capture(content: bytes, secrets: Masks) -> bytes:
    """Every packet keeps its length. A short piece may be part of a header."""
    masked = bytearray(content)
    for start, stop, _ in secrets.find(content):
        if stop - start >= pieces.PIECE_CHARS_MIN:
            masked[start:stop] = b"*" * (stop - start)
    return bytes(masked)
