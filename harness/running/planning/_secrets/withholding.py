"""Refers to the secrets files of a target from its description in a plan."""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any

from splitbrain.harness.running.planning._secrets import secret_paths
from splitbrain.harness.running.planning._secrets import secret_references as references

SECRETS = "secrets"
"""The target option that lists the secrets which the nodes can see, but which the description does not contain."""

_PATH = re.compile(r"""(?<![\w./])/[^\s:,;='"`()<>|&#]+""")


def with_secrets(target: Mapping[str, Any], files: Iterable[Path], more: Iterable[str] = ()) -> dict[str, Any]:
    """Adds references to the secrets `files`, and the references in `more`, to a target's option `secrets`."""
    own = (f"${{{references.in_file(file, references.FILE)}}}" for file in files)
    listed = list(dict.fromkeys([*target.get(SECRETS, ()), *own, *more]))
    return {**target, SECRETS: listed} if listed else dict(target)


def named_in(fields: Mapping[str, Any]) -> list[Path]:
    """Returns the secrets files that the fields of a target file name, as in `--key-file={folder}/tls.key`."""
    folder, found = str(fields["folder"]), list[Path]()

    def note(text: str) -> str:
        text = references.PATTERN.sub(" ", text).replace("{folder}", folder)
        paths = (Path(path) for path in (text, *_PATH.findall(text)) if path.startswith("/") and os.path.isfile(path))  # noqa: PTH113 - never raises
        found.extend(path for path in paths if secret_paths.is_secret(path, Path(folder)))
        return text

    references.map_texts(fields, note)
    return found


def embedded(file: Path, folder: Path, text: str | None = None) -> str:
    """Returns the `text` of a file for a plan: a reference for a secrets file, and otherwise the contents.

    A file that refers to variables is a template, whatever its name.
    """
    text = file.read_text(encoding="utf-8") if text is None else text
    is_secret = secret_paths.is_secret(file, folder) and "${" not in text
    return f"${{{references.in_file(file, references.TEXT)}}}" if is_secret else text
