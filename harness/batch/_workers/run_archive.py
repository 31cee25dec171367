"""Archives of run directories, for transfer between machines."""

from __future__ import annotations

import io
import zipfile
from pathlib import Path, PurePosixPath

from splitbrain.harness.contracts.errors import HarnessError, RecordingError

BYTES_MAX = 256 << 20
"""The limit on the total size of a run's files."""


def pack(folder: Path) -> bytes:
    """Returns a ZIP archive of a directory. Adds the smallest files first, up to a total size of `BYTES_MAX`."""
    files = sorted(
        (path.stat().st_size, path) for path in folder.rglob("*") if path.is_file() and not path.is_symlink()
    )
    packed, left = io.BytesIO(), BYTES_MAX
    with zipfile.ZipFile(packed, "w", zipfile.ZIP_DEFLATED) as archive:
        for size, path in files:
            left -= size
            if left < 0:
                break
            archive.writestr(path.relative_to(folder).as_posix(), path.read_bytes())
    return packed.getvalue()


def unpack(packed: bytes, folder: Path) -> None:
    """Extracts an archive into `folder`. Never writes outside `folder`.

    Raises `HarnessError` for an invalid archive, and `RecordingError` if writing fails.
    """
    try:
        with zipfile.ZipFile(io.BytesIO(packed)) as archive:
            if sum(member.file_size for member in archive.infolist()) > BYTES_MAX:
                raise HarnessError(f"the run archive is larger than {BYTES_MAX >> 20} MB")
            for member in archive.infolist():
                path = _below(folder, member.filename)
                path.parent.mkdir(parents=True, exist_ok=True)
                path.write_bytes(archive.read(member))
    except zipfile.BadZipFile as problem:
        raise HarnessError(f"cannot unpack the run archive: {problem}") from problem
    except OSError as problem:
        raise RecordingError(f"cannot extract the run archive to {folder}: {problem.strerror}") from problem


def _below(folder: Path, name: str) -> Path:
    parts = PurePosixPath(name).parts
    if not parts or name.startswith("/") or ".." in parts or "\0" in name:
        raise HarnessError(f"the run archive has a path outside its directory: {name!r}")
    return folder.joinpath(*parts)
