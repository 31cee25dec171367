# mypy: disallow-any-explicit
"""Exports a run to a single file without its secrets, and imports such a file on another machine.

The file is a ZIP archive. It holds `export.json`, the run directory below `run/`, and the contents of the included
files below `files/`, named by their hashes. `run/inputs.json` records where those files belong.
"""

import hashlib
import json
import lzma
import mmap
import os
import re
import shutil
import stat
import zipfile
import zlib
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from dataclasses import dataclass
from pathlib import Path
from tempfile import NamedTemporaryFile
from typing import IO

from splitbrain.harness.basics import invocation
from splitbrain.harness.basics.errors import RecordingError, UsageError
from splitbrain.harness.basics.text import no_such
from splitbrain.harness.clusters.linux.namespaces import TEMPORARY_DIRECTORIES
from splitbrain.harness.clusters.programs.configuration import TOP
from splitbrain.harness.documents import reading
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.documents.run_files import ExportManifest
from splitbrain.harness.history.history import History
from splitbrain.harness.plans import plan as plans
from splitbrain.harness.plans.experiment import secrets_of
from splitbrain.harness.plans.inputs import File, Inputs, is_below, sha256
from splitbrain.harness.running import own_files, simulation
from splitbrain.harness.secrets import literals, masks, references
from splitbrain.harness.secrets.confidential import Confidential
from splitbrain.harness.secrets.masks import Masks

# Unpacks an exported run into a new run directory.
#
# The file is untrusted. Everything is written below the new directory: names are validated, files are created
# exclusively, and links are created last and point only into that directory.

BYTES_MAX = 16 << 30
FILES_MAX = 200_000
TEXT_BYTES_MAX = 64 << 20
"""The size limit for the manifest, the plan and the inputs, which are read into memory."""

IMPORTED = "imported"
_REPLACED = "replaced.json"
"""The name of a file that lists top-level host paths. The imported copies replace these paths.

The file is written only if the import has every program that the run used.
"""

_NEVER_REPLACED = ("/proc", "/sys", "/dev", TOP, *TEMPORARY_DIRECTORIES)
_DAMAGED = (zipfile.BadZipFile, zlib.error, lzma.LZMAError, EOFError, KeyError, RuntimeError, ValueError)
_CONFLICTS = (FileExistsError, NotADirectoryError, IsADirectoryError)


@dataclass(frozen=True, slots=True)
class Imported:
    """An imported run.

    `missing` lists the target's files and withheld files that are neither in the export nor local.
    """

    run: RunFolder
    missing: Collection[str]


def is_export(path: Path) -> bool:
    """Returns whether `path` is an exported run. Returns False for a run directory and for the files in it."""
    if not path.is_file():
        return False
    with path.open("rb") as file:
        return file.read(2) == b"PK" or not RunFolder(path.parent).plan.is_file()


def unpack(file: Path, runs_root: Path) -> Imported:
    """Unpacks an export into a new directory below `runs_root`. Raises `UsageError` or `RecordingError`.

    If the export lacks one of the target's files, that file is taken from the current directory, or else from its
    recorded path.
    """
    with _explaining(file), zipfile.ZipFile(file) as archive:
        _check(archive)
        manifest = reading.parse(ExportManifest, archive.read(MANIFEST), MANIFEST)
        if manifest["format"] != FORMAT:
            raise ValueError(f"the archive has format {manifest['format']}, but this version reads format {FORMAT}")
        run = RunFolder.create(runs_root, IMPORTED, manifest["seed"])
        try:
            _require_space(sum(member.file_size for member in archive.infolist()), run)
            for name in archive.namelist():
                if name.startswith(f"{RUN}/"):
                    with archive.open(name) as content:
                        _create(run.path / name.removeprefix(f"{RUN}/"), content)
            own_files.note(run, run.plan, run.logs, run.trace)
            invocation.store_origin(run.path)
            inputs = Inputs.read(run)
            missing = _Tree(archive, inputs, run).build() if inputs and (inputs.files or inputs.folders) else []
            _keep_secrets(manifest, inputs, run)
        except BaseException:
            shutil.rmtree(run.path, ignore_errors=True)
            raise
    own = [
        path for path in missing if inputs and (inputs.files[path].origin == "target" or path in manifest["withheld"])
    ]
    return Imported(run, [path for path in own if path not in manifest["origins"]])  # variables can replace those


def _keep_secrets(manifest: ExportManifest, inputs: Inputs | None, run: RunFolder) -> None:
    """Records the values that the export includes. An export never gets at the other values in this machine's store."""
    if inputs and (manifest["variables"] or inputs.secrets):
        keys = {name: references.store_secret(value) for name, value in manifest["variables"].items()}
        inputs.model_copy(update={"secrets": keys}).write(run)
    if manifest["masked"]:
        run.write(run.path / MASKED, json.dumps(manifest["masked"]))


def with_imported_files(run: RunFolder) -> AbstractContextManager[None]:
    """Returns a context manager that makes an imported run's files, if any, visible to the simulated nodes."""
    inputs, marker = Inputs.read(run), run.path / _REPLACED
    if inputs and run.files.is_dir():
        restore_secrets(run, inputs)
    if not inputs or not inputs.layout or not marker.is_file():
        return nullcontext()
    replaced = reading.read(list[str], marker)
    return simulation.restored_layout(simulation.Copies(run.files.resolve(), inputs.layout, replaced))


@contextmanager
def _explaining(file: Path) -> Iterator[None]:
    start = f"{file} is neither a run directory nor a valid archive from `splitbrain export`"
    try:
        yield
    except _DAMAGED as problem:
        raise UsageError(f"{start}: {problem.args[0] if problem.args else 'the archive is truncated'}") from None
    except _CONFLICTS:
        raise UsageError(f"{start}: the archive has two entries for one path") from None
    except OSError as problem:
        raise RecordingError(f"cannot unpack {file}: {problem.strerror or problem}") from None


def _check(archive: zipfile.ZipFile) -> None:
    """Raises `ValueError` unless all members are regular files with expected names and sizes."""
    if len(archive.infolist()) > FILES_MAX:
        raise ValueError(f"the archive has more than {FILES_MAX:,} entries")
    for member in archive.infolist():
        name = member.filename
        top, *parts = name.split("/")
        is_of_run = top == RUN and ("/".join(parts) in RUN_FILES or (len(parts) > 1 and parts[0] == LOGS))
        if not (name == MANIFEST or is_of_run or top == FILES) or not {"", ".", ".."}.isdisjoint(parts):
            raise ValueError(f"the archive has the unexpected entry {name!r}")
        if stat.S_IFMT(member.external_attr >> 16) not in (0, stat.S_IFREG):
            raise ValueError(f"the archive entry {name!r} is not a regular file")
        if name in (MANIFEST, f"{RUN}/plan.yaml", f"{RUN}/inputs.json") and member.file_size > TEXT_BYTES_MAX:
            raise ValueError(f"the archive entry {name!r} is larger than {TEXT_BYTES_MAX >> 20} MiB")
    for name in ("plan.yaml", "history.arrow"):
        archive.getinfo(f"{RUN}/{name}")


def _require_space(size: int, run: RunFolder) -> None:
    if size > BYTES_MAX:
        raise ValueError(f"the archive unpacks to more than {BYTES_MAX >> 30} GiB")
    if size > shutil.disk_usage(run.path).free:
        raise RecordingError(
            f"unpacking the export needs {size >> 20:,} MiB, which exceeds the free space in {run.path.parent}"
        )


def _create(path: Path, content: IO[bytes] | None) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    with path.open("xb") as file:
        if content:
            shutil.copyfileobj(content, file)


class _Tree:
    """Builds the directory `run.files`, in which each file that the run used is copied to its recorded path."""

    def __init__(self, archive: zipfile.ZipFile, inputs: Inputs, run: RunFolder) -> None:
        self._archive, self._inputs, self._run = archive, inputs, run
        self._files = {path: file for path, file in inputs.files.items() if file.origin != "image"}
        names = set(archive.namelist())
        self._included = {path for path, file in self._files.items() if f"{FILES}/{file.sha256}" in names}

    def build(self) -> list[str]:
        """Copies the run's files. Returns the paths of any files that are neither in the export nor on this machine."""
        inputs = self._inputs
        if len(inputs.files) + len(inputs.links) + len(inputs.directories) > FILES_MAX:
            raise ValueError(f"the archive lists more than {FILES_MAX:,} files")
        mounted = [mount["from"] for mount in inputs.layout.mounts if "from" in mount] if inputs.layout else []
        replaced = self._differing_top_levels() if inputs.layout else []
        places = [*inputs.folders, *mounted, *replaced]
        files = {path: file for path, file in self._files.items() if is_below(path, places)}
        sources = {path: self._on_this_machine(path) for path in files if path not in self._included}
        missing = [path for path, source in sources.items() if source is None and files[path].kind != "examined"]
        # The recorded layout works only with the recorded programs. Other versions would load other files.
        is_complete = all(
            source and _has_contents(source, files[path])
            for path, source in sources.items()
            if files[path].kind in ("binary", "script") and files[path].sha256
        )
        if not is_complete:
            places = inputs.folders
            files = {path: file for path, file in files.items() if is_below(path, places) and file.origin == "target"}
        _require_space(sum(file.size for file in files.values() if file.kind != "examined"), self._run)

        self._run.files.mkdir()
        for path in files.keys() - missing:
            self._add_file(path, files[path], sources.get(path))
        for path in (*inputs.directories, *places):
            if is_below(path, places) and not is_below(path, inputs.links) and path not in inputs.files:
                self._copy_of(path).mkdir(parents=True, exist_ok=True)
        self._add_links([path for path in inputs.links if is_below(path, places)])
        if is_complete and inputs.layout:
            self._run.write(self._run.path / _REPLACED, json.dumps(replaced))
        return missing

    def _copy_of(self, path: str) -> Path:
        """Returns the location of the copy of `path`. `Inputs` must have validated `path`."""
        return Path(f"{self._run.files}{path}")

    def _differing_top_levels(self) -> list[str]:
        """Returns the top-level directories in which local files differ from the exported files."""
        differing = [path for path in self._included if not _has_contents(path, self._files[path])]
        if not any(self._files[path].origin == "installed" for path in self._included):
            return sorted(_top_levels(differing))
        differing += [
            path for path, file in self._files.items() if file.kind == "examined" and not _has_metadata(path, file)
        ]
        differing += [path for path, target in self._inputs.links.items() if not _links_to(path, target)]
        tops = _top_levels(differing)
        # Both ends of a link are replaced together, so that it leads to the same file inside and outside the nodes.
        pairs = {frozenset(_top_levels(ends)) for ends in self._inputs.links.items()}
        while joined := {pair for pair in pairs if pair & tops}:
            tops, pairs = tops.union(*joined), pairs - joined
        return sorted(tops)

    def _on_this_machine(self, path: str) -> str | None:
        folders = [folder for folder in self._inputs.folders if is_below(path, [folder])]
        nearby = [os.path.relpath(path, folder) if path != folder else Path(path).name for folder in folders]
        found = [place for place in (*nearby, path) if os.access(place, os.R_OK) and Path(place).is_file()]
        return next((place for place in found if _has_contents(place, self._files[path])), found[0] if found else None)

    def _add_file(self, path: str, file: File, source: str | None) -> None:
        copy = self._copy_of(path)
        if path in self._included:
            member = self._archive.getinfo(f"{FILES}/{file.sha256}")
            if member.file_size != file.size:
                raise ValueError(f"the archived copy of {path} does not have the recorded size")
            with self._archive.open(member) as content:
                _create(copy, content)
            with copy.open("rb") as written:
                if hashlib.file_digest(written, "sha256").hexdigest() != file.sha256:
                    raise ValueError(f"the archived copy of {path} does not have the recorded hash")
        elif source and file.kind != "examined":
            with Path(source).open("rb") as content:
                _create(copy, content)
        else:
            _create(copy, None)
            os.truncate(copy, min(file.size, BYTES_MAX))  # a hole, because no program read the contents
        # A copy of this machine's file must not be readable by more users than the original.
        copy.chmod((file.mode & Path(source).stat().st_mode if source else file.mode) | stat.S_IRUSR)
        if path in self._included or file.kind == "examined" or _has_contents(str(copy), file):
            os.utime(copy, ns=(file.mtime_ns, file.mtime_ns))

    def _add_links(self, paths: Collection[str]) -> None:
        for path in paths:  # first, so that no directory is created through a link
            self._copy_of(path).parent.mkdir(parents=True, exist_ok=True)
        for path in paths:
            if not os.path.lexists(self._copy_of(path)):  # a file that the plan names is recorded under that name
                self._copy_of(path).symlink_to(os.path.relpath(self._inputs.links[path], Path(path).parent))


def _top_levels(paths: Iterable[str]) -> set[str]:
    return {f"/{path.split('/')[1]}" for path in paths if not is_below(path, _NEVER_REPLACED)}


def _has_contents(path: str, file: File) -> bool:
    with suppress(OSError):
        status = Path(path).stat()
        is_possible = stat.S_ISREG(status.st_mode) and status.st_size == file.size
        return is_possible and sha256(Path(path)) == file.sha256
    return False


def _has_metadata(path: str, file: File) -> bool:
    """Returns whether the file at `path` has the recorded size and modification time."""
    with suppress(OSError):
        return (Path(path).stat().st_size, Path(path).stat().st_mtime_ns) == (file.size, file.mtime_ns)
    return False


def _links_to(link: str, target: str) -> bool:
    return os.path.islink(link) and os.path.realpath(link) == os.path.realpath(target)  # noqa: PTH114 - never raises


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
    if (masked := masks.masked_history(stored, secrets)) is stored:
        return path.read_bytes()
    with NamedTemporaryFile(prefix="splitbrain-history-") as copy:
        masked.write(copy.name, "arrow")
        return Path(copy.name).read_bytes()


def _masked_capture(content: bytes, secrets: Masks) -> bytes:
    """Every packet keeps its length. A short piece may be part of a header."""
    masked = bytearray(content)
    for start, stop, _ in secrets.find(content):
        if stop - start >= masks.PIECE_CHARS_MIN:
            masked[start:stop] = b"*" * (stop - start)
    return bytes(masked)


# Decides how each of a run's files is exported: as it is, with its secrets masked, or not at all.

SCANNED_BYTES = 1 << 20

SMALL_BYTES_MAX = 16 << 20
"""The maximum size of a target's script or data file that is exported by default."""

_ACCOUNTS = re.compile(r"/etc/(g?shadow|passwd|group|machine-id)-?")


def is_small_file(file: File) -> bool:
    """Returns whether a file is one of the target's scripts or data files, which every export includes."""
    return file.origin == "target" and file.kind != "binary" and file.size <= SMALL_BYTES_MAX


def secret_origins(confidential: Confidential) -> set[str]:
    """Returns the files from which the secrets of a plan come."""
    return {os.path.realpath(file) for source in confidential.names if (file := references.location_of(source)[0])}


def reason_to_omit(path: str, file: File, confidential: Confidential, project: Path | None = None) -> str | None:
    """Returns the reason to leave a file out of an export, or None. Raises `OSError`.

    `project` is the directory of the target. Installed software is public, unless it contains a secret of the plan.
    """
    is_public = file.origin != "target" and (file.kind != "data" or "/lib/" in path or path.startswith("/usr/"))
    if _ACCOUNTS.fullmatch(path) or literals.is_credentials_file(Path(path)):
        return "files of this name hold accounts or keys"
    if not is_public and literals.is_secrets_file(Path(path), project or Path(path).parent):
        return "its path marks it as a secrets file"
    if file.origin != "target" and file.kind == "data" and not file.mode & stat.S_IROTH:
        return "other users cannot read it"
    if _has_secret_of_plan(Path(path), file, confidential):
        return "it contains a secret of the plan"
    if not is_public and _has_piece_of_secret(Path(path), file, confidential):
        return "it contains a part of a secret of the plan"
    if not is_public and _has_literal_secret(Path(path), file, confidential):
        return "it seems to contain a password or a key"
    return None


def masked_contents(path: str, file: File, confidential: Confidential) -> bytes | None:
    """Returns the contents of a text file with the plan's secrets masked, or None if there are none in it."""
    text = _text(Path(path), file) if confidential.masks else None
    return None if text is None or (changed := confidential.masks.encode(text)) == text else os.fsencode(changed)


def _text(path: Path, file: File) -> str | None:
    """Returns the contents of a file in which secrets can be masked."""
    return os.fsdecode(content) if is_small_file(file) and b"\0" not in (content := path.read_bytes()) else None


def _has_secret_of_plan(path: Path, file: File, confidential: Confidential) -> bool:
    """Returns whether a file consists of a secret, or contains one that cannot be masked."""
    if not file.size or not confidential.masks:
        return False
    if (text := _text(path, file)) is not None:
        return confidential.masks.is_mask(confidential.masks.hide(text.strip())) and text.strip()[:1] != "$"
    with path.open("rb") as opened, mmap.mmap(opened.fileno(), 0, access=mmap.ACCESS_READ) as content:
        return confidential.masks.occur_in(content, confidential.names.values())


def _has_piece_of_secret(path: Path, file: File, confidential: Confidential) -> bool:
    """Returns whether a file has a piece that cannot be masked. Any program has words, such as `password`."""
    if not confidential.masks or _text(path, file) is not None:
        return False
    names = confidential.names.values()
    pieces = (piece for block in masks.blocks(path) for piece in confidential.masks.pieces_in(block, names))
    if file.origin == "target" and file.kind == "data":
        return any(pieces)
    return any(not masks.is_word(word) for piece in pieces for word in re.split(r"[\W_]", piece))


def _has_literal_secret(path: Path, file: File, confidential: Confidential) -> bool:
    """Returns whether a file seems to contain a password or a key that the plan does not know."""
    # A compiled module has the literals of its source.
    is_compiled = path.parent.name == "__pycache__"
    if is_compiled:
        path = path.parent.with_name(f"{path.name.partition('.')[0]}.py")
    if file.kind == "binary" or not path.is_file():
        return False
    with path.open("rb") as opened:
        text = opened.read(SCANNED_BYTES).decode("utf-8", "replace")
    if "\0" in text:  # an archive or a database, in which the patterns would give false matches
        return "PRIVATE KEY-----" in text
    text = confidential.masks.hide_whole(text)
    is_code = file.kind != "data" and path.suffix != ".sh" and not re.match(r"#!.*sh\b", text)
    known = {value.strip() for value in confidential.values.values()}
    return ("PRIVATE KEY-----" in text and not is_code) or any(
        # In source code, `password = options.password` is no secret.
        text[start:stop].rstrip(";,") not in known and (not is_code or _is_quoted(text, start, stop))
        for start, stop in literals.secret_spans(text)
    )


def _is_quoted(text: str, start: int, stop: int) -> bool:
    """Returns whether a span of source code is a PEM block, a string literal, or the password of a URL."""
    return text.startswith("-----", start) or text[start - 1 : start] + text[stop : stop + 1] in ('""', "''", ":@")


# Puts the secrets back into the files of an imported run, from the variables of this machine.

MASKED = "masked.json"
"""The name of a file that lists the recorded paths whose copies still contain masks."""


def restore_secrets(run: RunFolder, inputs: Inputs) -> None:
    """Creates each missing secrets file from its variable. Then, if no secret is missing, decodes the masked files.

    Raises `UsageError` or `RecordingError`.
    """
    plan, root = plans.load(run.plan), run.files.resolve()
    recorded = {Path(f"{root}{path}"): file for path, file in inputs.files.items()}
    try:
        for source, name in secrets_of(plan).absent.items():
            copy, label = references.location_of(source)
            if label == references.FILE and copy and copy in recorded and name in os.environ:
                content = os.fsencode(os.environ[name])
                # A shell drops the final newline of `$(cat FILE)`.
                _write_restored(copy, content + b"\n" * (len(content) + 1 == recorded[copy].size), recorded[copy], root)
        confidential, pending = secrets_of(plan), run.path / MASKED
        if pending.is_file() and not confidential.absent:
            for copy in recorded.keys() & (Path(f"{root}{path}") for path in reading.read(list[str], pending)):
                text = confidential.masks.decode(os.fsdecode(copy.read_bytes()))
                _write_restored(copy, os.fsencode(text), recorded[copy], root)
            pending.unlink()
    except OSError as problem:
        raise RecordingError(f"cannot restore {problem.filename}: {problem.strerror}") from problem


def _write_restored(copy: Path, content: bytes, file: File, root: Path) -> None:
    if not copy.resolve().is_relative_to(root):
        return
    copy.parent.mkdir(parents=True, exist_ok=True)
    copy.unlink(missing_ok=True)
    copy.write_bytes(content)
    copy.chmod(file.mode | 0o400)
    os.utime(copy, ns=(file.mtime_ns, file.mtime_ns))
