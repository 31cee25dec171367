"""Records which variables the project's code looks for in the empty environment of a scenario.

A default then takes the place of the user's value without a sign. What libraries read for themselves, such as the
variables for proxies, describes the user's machine, and is left out on purpose.
"""

from __future__ import annotations

import os
import sys
import traceback
from collections.abc import Collection, Iterator
from types import CodeType, FrameType
from typing import Any, NamedTuple

from splitbrain.harness.pytest_plugin._scenario.sameness.parameters import digest
from splitbrain.harness.pytest_plugin._scenario.sameness.project_code import is_of_project

PLUGIN_VARIABLES = ("PYTEST_PLUGINS", "DJANGO_SETTINGS_MODULE", "DJANGO_CONFIGURATION")
"""The variables that stand for options of pytest or its plugins. They hold the names of modules, and no secrets."""

OWN_VARIABLES = ("HOME", "TMPDIR", "LANG", "TZ", "PATH")
"""The variables for which a scenario has values of its own."""

_MAPPING_MODULES = ("os", "collections.abc", "_collections_abc", __name__)

_WRITERS = ("setdefault", "pop", "setitem", "delitem")
"""The methods of mappings and of `monkeypatch` that read a variable only to change it."""


class Read(NamedTuple):
    """A look at a variable. `value` is the digest of what the project has set it to, or None if it was not set."""

    name: str
    value: int | None
    file: str
    line: int


def watch(folder: str, withheld: Collection[str] = ()) -> list[Read]:
    """Returns a list that receives the reads of the code in `folder`, for the rest of the process's life.

    The variables in `withheld` are set in this process, but are recorded as if they were not.
    """
    log = _Log(folder)

    class Watched(os._Environ[str]):
        def __getitem__(self, name: str) -> str:
            try:
                value = super().__getitem__(name)
            except KeyError:
                log.note(name, None)
                raise
            log.note(name, None if name in withheld else value)
            return value

        def __iter__(self) -> Iterator[str]:
            log.note_listing(set(super().__iter__()).difference(withheld))
            return super().__iter__()

    os.environ.__class__ = Watched  # other modules already hold this object
    return log.reads


class _Log:
    def __init__(self, folder: str) -> None:
        self.reads: list[Read] = []
        self._folder = folder
        self._missed: set[str] = set()
        """The variables that somebody found unset. A loader of `.env` files sets just these."""

    def note(self, name: str, value: str | None) -> None:
        if value is not None and name not in self._missed:
            return
        libraries, own = self._callers()
        writer = next((frame.f_code.co_name for frame in libraries if frame.f_code.co_name in _WRITERS), None)
        if writer in (None, "setdefault"):
            self._missed.add(name)
        else:  # the user's value would be gone too
            self._missed.discard(name)
        # A library reads on behalf of the project if that names the variable, as in `env.int("WORKERS", 4)`.
        if own and not writer and (_is_direct(libraries) or name in own.f_code.co_consts):
            self._add(name, value, own)

    def note_listing(self, present: set[str]) -> None:
        """Notes the variables that the project or pydantic-settings may look up in a copy of the environment."""
        libraries, own = self._callers()
        sources = (one for one in libraries if one.f_globals.get("__name__", "").startswith("pydantic_settings."))
        settings = next(filter(None, (frame.f_locals.get("settings_cls") for frame in sources)), None)
        if own and settings:
            for name in sorted(set(_variables_of(settings)) - present):
                self._add(name, None, own)
        elif own and _is_direct(libraries):
            for name in sorted(set(_names_in(own.f_code)) - present):
                self._add(name, None, own)

    def _callers(self) -> tuple[list[FrameType], FrameType | None]:
        """Returns the frames that the project's innermost frame has called, and that frame."""
        libraries: list[FrameType] = []
        for frame, _ in traceback.walk_stack(sys._getframe(1)):
            if is_of_project(frame.f_code.co_filename, self._folder):
                return libraries, frame
            libraries.append(frame)
        return libraries, None

    def _add(self, name: str, value: str | None, frame: FrameType) -> None:
        read = Read(name, None if value is None else digest(value), frame.f_code.co_filename, frame.f_lineno)
        if read not in self.reads:
            self.reads.append(read)


def _is_direct(libraries: list[FrameType]) -> bool:
    return all(frame.f_globals.get("__name__") in _MAPPING_MODULES for frame in libraries)


def _names_in(code: CodeType) -> Iterator[str]:
    """Yields the strings that look like names of variables, including those in nested functions."""
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _names_in(constant)
        elif isinstance(constant, str) and constant.isidentifier() and constant.isupper():
            yield constant


def _variables_of(settings: Any) -> Iterator[str]:
    for field, details in settings.model_fields.items():
        alias = details.validation_alias
        name = alias if isinstance(alias, str) else settings.model_config.get("env_prefix", "") + field
        yield from (name, name.upper())
