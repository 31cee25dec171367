"""Exports a run to a single file, which the `importing` module can restore on another machine.

The file is a ZIP archive. It holds `export.json`, the run directory below `run/`, and the contents of the included
files below `files/`, named by their hashes. `run/inputs.json` records where those files belong.
"""

from __future__ import annotations

import json
import os
import zipfile
from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from splitbrain.harness.contracts.errors import RecordingError, UsageError
from splitbrain.harness.running.planning import file_records, plan_file
from splitbrain.harness.running.planning.confidential import Confidential
from splitbrain.harness.running.planning.inputs import File, Inputs
from splitbrain.harness.running.replay import secret_files
from splitbrain.harness.running.run_directory import RunFolder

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
    "messages.jsonl",
    "trace.txt",
)
"""The files to export from a run directory, in addition to the logs.

Snapshots are left out, because secrets are not redacted from them.
"""

SMALL_BYTES_MAX = 16 << 20
"""The maximum size of a target's script or data file that is exported by default."""


@dataclass(frozen=True, slots=True)
class Export:
    """A summary of an export.

    `withheld` lists the files that were left out because they may hold a secret, and gives the reason for each file.
    `included` and `programs_left_out` are numbers of files.
    """

    file: Path
    size: int
    included: int
    programs_left_out: int
    withheld: Mapping[str, str]
    images: Collection[str]

    def to_json(self) -> dict[str, Any]:
        """Returns the object that `export --json` prints."""
        counts = {"bytes": self.size, "included": self.included, "programs_left_out": self.programs_left_out}
        return {"file": str(self.file), **counts, "withheld": dict(self.withheld), "images": sorted(self.images)}


def export(run: RunFolder, file: Path, *, programs: bool, public: Collection[Path] = ()) -> Export:
    """Exports a run to `file`, together with the target's scripts and data.

    If `programs` is true, the export also includes every other file that the run used.
    The files in `public` are included even if they seem to hold secrets. Raises `UsageError` if a file to include has
    changed since the run, and `RecordingError` if writing fails.
    """
    if not run.history.is_file():
        raise UsageError(f"{run.path} cannot be exported: it has no history")
    plan, inputs = plan_file.read(run), Inputs.read(run)
    if inputs is None and programs:
        raise UsageError(f"{run.path} does not record its programs: an earlier version of splitbrain created the run")
    confidential = Confidential.of(plan.model_dump())
    readable = {
        path: one for path, one in (inputs.files if inputs else {}).items() if one.sha256 and one.origin != "image"
    }
    sources = {path: _source(path, one, inputs, run) for path, one in readable.items() if inputs}
    allowed = {os.path.realpath(path) for path in public}
    withheld = {
        path: why
        for path, source in sources.items()
        if source and os.path.realpath(source) not in allowed
        if (why := secret_files.reason(source, readable[path], confidential))
    }
    wanted = [path for path, one in readable.items() if (programs or _is_small(one)) and path not in withheld]
    if changed := [path for path in wanted if not sources[path]]:
        more = f" and {len(changed) - 1} more files have" if changed[1:] else " has"
        raise UsageError(f"{changed[0]}{more} changed or vanished since the run: replay the run, and export the replay")
    contents = {f"{FILES}/{readable[path].sha256}": str(sources[path]) for path in wanted}
    # A weak password could be guessed from the hash of the file that contains it.
    private = {path for path in readable if path in withheld or (not sources[path] and readable[path].kind == "data")}
    shown = {path: why for path, why in withheld.items() if programs or _is_small(readable[path])}
    manifest = {"format": FORMAT, "target": plan.target.name, "seed": plan.seed, "withheld": sorted(shown)}
    texts = {MANIFEST: json.dumps(manifest)}
    if inputs:
        files = {
            path: one.model_copy(update={"sha256": None}) if path in private else one
            for path, one in inputs.files.items()
        }
        texts[f"{RUN}/{run.inputs.name}"] = inputs.model_copy(update={"files": files}).model_dump_json(indent=1)
    _write(file, run, texts, contents, confidential)
    left_out = sum(one.kind != "data" for path, one in readable.items() if path not in {*wanted, *withheld})
    return Export(
        file, file.stat().st_size, len(wanted), left_out, shown, set(inputs.images.values() if inputs else ())
    )


def _is_small(file: File) -> bool:
    return file.origin == "target" and file.kind != "binary" and file.size <= SMALL_BYTES_MAX


def _source(path: str, file: File, inputs: Inputs, run: RunFolder) -> str | None:
    """Looks for a file that has the hash recorded for `path`. Returns the path of that file, or None."""
    moved = os.path.normpath(run.path.resolve() / os.path.relpath(path, inputs.run or "/"))
    for place in (path, f"{run.files}{path}", moved):
        with suppress(OSError):
            if Path(place).is_file() and file_records.sha256(Path(place)) == file.sha256:
                return place
    return None


def _write(
    file: Path, run: RunFolder, texts: Mapping[str, str], contents: Mapping[str, str], confidential: Confidential
) -> None:
    draft = file.with_name(f"{file.name}.{os.getpid()}.part")
    try:
        with zipfile.ZipFile(draft, "x", zipfile.ZIP_DEFLATED, compresslevel=1, strict_timestamps=False) as archive:
            for name, text in texts.items():
                archive.writestr(name, confidential.hide(text))
            for path in _run_files(run):
                name = f"{RUN}/{path.relative_to(run.path).as_posix()}"
                if (
                    confidential.values and path != run.history
                ):  # a controller that was killed leaves its logs as they are
                    archive.writestr(name, os.fsencode(confidential.hide(os.fsdecode(path.read_bytes()))))
                else:
                    archive.write(path, name)
            for name, source in contents.items():
                archive.write(source, name)
        draft.replace(file)
    except OSError as problem:
        raise RecordingError(f"cannot write {file}: {problem.strerror}") from problem
    finally:
        with suppress(OSError):
            draft.unlink()


def _run_files(run: RunFolder) -> Iterator[Path]:
    paths = [*(run.path / name for name in RUN_FILES if name != run.inputs.name), *sorted(run.logs.rglob("*"))]
    return (path for path in paths if path.is_file() and not path.is_symlink())
