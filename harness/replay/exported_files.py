# mypy: disallow-any-explicit
"""Decides how each of a run's files is exported: as it is, with its secrets masked, or not at all."""

import mmap
import os
import re
import stat
from pathlib import Path

from splitbrain.harness.plans.inputs import File
from splitbrain.harness.secrets import literals, masks, references
from splitbrain.harness.secrets.confidential import Confidential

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
