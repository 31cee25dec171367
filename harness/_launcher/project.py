"""The user's project: its directory, and the table `[tool.splitbrain.linux]` of its pyproject.toml."""

from __future__ import annotations

import re
import tomllib
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from splitbrain.harness.contracts.errors import PlanError
from splitbrain.harness.contracts.suggestions import no_such

_FILE = "pyproject.toml"
_TABLE = "tool.splitbrain.linux"
_LISTS = ("requirements", "packages", "mounts")


@dataclass(frozen=True, slots=True)
class Project:
    """`root` is mounted in the container. The paths in `requirements` and `mounts` are relative to `folder`."""

    root: Path
    folder: Path
    image: str | None = None
    requirements: tuple[str, ...] = ()
    packages: tuple[str, ...] = ()
    mounts: tuple[str, ...] = ()

    @classmethod
    def around(cls, directory: Path) -> Project:
        """Returns the project that contains a directory, with the nearest settings. Raises `PlanError`."""
        # A repository of dotfiles must not make a project of the whole home directory.
        places = [directory, *(place for place in directory.parents if not Path.home().is_relative_to(place))]
        marked = (place for marker in (".git", _FILE) for place in places if (place / marker).exists())
        root = next(marked, directory)
        for place in places[: places.index(root) + 1]:
            if settings := _settings(place / _FILE):
                return cls(root, place, **settings)
        return cls(root, root)


def _settings(file: Path) -> dict[str, Any]:
    try:
        text = file.read_text(encoding="utf-8-sig")
        table: Any = tomllib.loads(text)
    except FileNotFoundError:
        return {}
    except (OSError, ValueError) as problem:
        raise PlanError(str(problem), file=str(file)) from None
    for key in _TABLE.split("."):
        table = table.get(key, {})
        if not isinstance(table, dict):
            raise PlanError(f"{_TABLE} must be a table", file=str(file), line=_line(text, key))
    for name, value in table.items():
        if mistake := _mistake(name, value):
            raise PlanError(f"{_TABLE}: {mistake}", file=str(file), line=_line(text, name))
    return {name: tuple(value) if name in _LISTS else value for name, value in table.items()}


def _mistake(name: str, value: object) -> str | None:
    if name == "image":
        return None if _is_text(value) else f"image must be the name of an image, not {value!r}"
    if name not in _LISTS:
        return no_such("setting", name, ("image", *_LISTS))
    if not isinstance(value, list) or not all(map(_is_text, value)):
        return f"{name} must be a list of strings, not {value!r}"
    return None


def _is_text(value: object) -> bool:
    return isinstance(value, str) and value.isprintable() and bool(value)


def _line(text: str, key: str) -> int | None:
    """Returns the line that sets a key of the table. tomllib reports no positions."""
    found = re.compile(rf"^[ \t]*{re.escape(key)}\s*=", re.MULTILINE).search(text, max(0, text.find(_TABLE)))
    return text.count("\n", 0, found.start()) + 1 if found else None
