"""The template cache of earlier releases, which Jinja's own has replaced."""

from __future__ import annotations

import hashlib

from jinja2 import FileSystemBytecodeCache


class CompiledTemplates(FileSystemBytecodeCache):
    """A Jinja bytecode cache that keeps separate files for each combination of Jinja `options`."""

    def __init__(self, options: object) -> None:
        super().__init__(pattern=f"splitbrain-{hashlib.sha256(repr(options).encode()).hexdigest()[:16]}-%s.cache")
