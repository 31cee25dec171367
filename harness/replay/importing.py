# mypy: disallow-any-explicit
"""Unpacks an exported run into a new run directory.

The file is untrusted. Everything is written below the new directory: names are validated, files are created
exclusively, and links are created last and point only into that directory.
"""

import hashlib
import json
import lzma
import os
import shutil
import stat
import zipfile
import zlib
from collections.abc import Collection, Iterable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import IO

from splitbrain.harness.basics import invocation
from splitbrain.harness.basics.errors import RecordingError, UsageError
from splitbrain.harness.clusters.linux.namespaces import TEMPORARY_DIRECTORIES
from splitbrain.harness.clusters.programs.configuration import TOP
from splitbrain.harness.documents import reading
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.documents.run_files import ExportManifest
from splitbrain.harness.plans import plan as plans
from splitbrain.harness.plans.experiment import secrets_of
from splitbrain.harness.plans.inputs import File, Inputs, is_below, sha256
from splitbrain.harness.replay.export import FILES, FORMAT, LOGS, MANIFEST, RUN, RUN_FILES
from splitbrain.harness.running import own_files, simulation
from splitbrain.harness.secrets import references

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
