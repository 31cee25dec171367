"""Keeps the import paths of earlier releases working: `harness.node`, `splitbrain.harness.many` and so on.

`MOVED` lists the modules that have another name now, and `RENAMED` the functions, classes and constants. Importing
`splitbrain` installs a finder that applies both. Version 0.1.0 also had top-level packages (`FOLDERS`); for those,
`tools/startup` installs a stub finder when Python starts, which imports this module on first use.
"""

from __future__ import annotations

import sys
from importlib import import_module
from typing import TYPE_CHECKING, Any

from splitbrain._compat.imports.moved import MOVED as MOVED
from splitbrain._compat.imports.renamed import RENAMED as RENAMED

if TYPE_CHECKING:
    from collections.abc import Sequence
    from importlib.machinery import ModuleSpec
    from types import CodeType, ModuleType

PACKAGE = "splitbrain"

FOLDERS = frozenset({"harness", "checkers", "workloads", "nemeses", "targets", "reports"})
"""The top-level packages of version 0.1.0, which were imported without the prefix `splitbrain.`."""


def install() -> OldNames:
    """Installs the import finder for old names at the front of `sys.meta_path`. Idempotent."""
    finder = next((one for one in sys.meta_path if isinstance(one, OldNames)), None) or OldNames()
    others = [one for one in sys.meta_path if one is not finder and getattr(one, "__name__", "") != "AsksForOldNames"]
    sys.meta_path[:] = [finder, *others]
    return finder


def today(name: str) -> str:
    """Returns the current full name of a module that may have been renamed. `name` may omit `splitbrain.`."""
    current = ""
    for part in name.removeprefix(f"{PACKAGE}.").split("."):
        current = f"{current}.{part}" if current else part
        current = MOVED.get(current, current)
    return f"{PACKAGE}.{current}"


def resolve(name: str) -> str:
    """Returns the real name of the module that `import name` would load, or `name` if there is no such module."""
    from importlib.util import find_spec

    try:
        spec = find_spec(name)
    except ModuleNotFoundError:
        return name
    if spec is None:
        return name
    return spec.loader.spec.name if isinstance(spec.loader, Alias) else spec.name


class OldNames:
    """An import finder that resolves the module names of earlier releases.

    It must precede Python's own finders, which would load a second copy of a module from the package's directory or
    the working directory. A user's package named `harness`, `targets` and so on still takes precedence.
    """

    def find_spec(self, name: str, path: Sequence[str] | None = None, target: ModuleType | None = None) -> Any:
        top, _, below = name.partition(".")
        if top == PACKAGE and below:
            if today(name) != name:
                return _alias(name)
            spec = self._find_elsewhere(name, path) if below in RENAMED else None
            if spec is not None:
                spec.loader = _WithOldAttributes(spec.loader, RENAMED[below])
            return spec
        if top not in FOLDERS:
            return None
        if below and sys.modules[name.rpartition(".")[0]].__name__.startswith(f"{PACKAGE}."):
            return _alias(name)
        other = self._find_elsewhere(name, path)
        if other is None or _is_our_own(other, name):
            return _alias(name)
        if not below and other.origin is None:
            other.loader = Shared(other.loader)
        return other

    def _find_elsewhere(self, name: str, path: Sequence[str] | None) -> Any:
        # Old copies of `six` install a finder without `find_spec`.
        others = (finder for finder in sys.meta_path if finder is not self and hasattr(finder, "find_spec"))
        found = (finder.find_spec(name, path) for finder in others)
        return next((spec for spec in found if spec is not None), None)


def _is_our_own(spec: ModuleSpec, name: str) -> bool:
    """Returns whether `spec` refers to one of splitbrain's own packages, as it may in a source checkout."""
    from pathlib import Path

    init = Path(__file__).parents[2] / name / "__init__.py"
    return spec.origin is not None and init.exists() and init.samefile(spec.origin)


class Shared:
    """The loader for a user's namespace package that has the same name as a splitbrain package.

    An example is `workloads`. If the user's package lacks an attribute, the attribute is looked up in splitbrain's
    package.
    """

    def __init__(self, loader: Any) -> None:
        self.loader = loader

    def create_module(self, spec: ModuleSpec) -> None:
        """Returns None, so that Python creates the module object as usual."""

    def exec_module(self, module: Any) -> None:
        module.__getattr__ = lambda name: getattr(import_module(f"{PACKAGE}.{module.__name__}"), name)


class _WithOldAttributes:
    """A loader wrapper that makes a module's former attribute names available. Names are resolved on first use."""

    def __init__(self, loader: Any, places: dict[str, str]) -> None:
        self._loader = loader
        self._places = places

    def __getattr__(self, name: str) -> Any:
        return getattr(self._loader, name)

    def exec_module(self, module: Any) -> None:
        def missing(name: str) -> object:
            if name == "__all__":  # for `from module import *`
                return [*(each for each in vars(module) if not each.startswith("_")), *self._places]
            if name not in self._places:
                raise AttributeError(f"module {module.__name__!r} has no attribute {name!r}")
            where, _, attribute = self._places[name].partition(":")
            return getattr(import_module(f"{PACKAGE}.{where}"), attribute)

        module.__getattr__ = missing
        self._loader.exec_module(module)


def _alias(name: str) -> ModuleSpec | None:
    from importlib.machinery import ModuleSpec
    from importlib.util import find_spec

    try:
        found = find_spec(today(name))
    except ModuleNotFoundError:
        return None
    if found is None:
        return None
    loader: Any = Alias(name, found)
    spec = ModuleSpec(name, loader, origin=found.origin)
    spec.submodule_search_locations = found.submodule_search_locations
    return spec


class Alias:
    """A loader that imports a module by its old name. The old and current names share one module object."""

    def __init__(self, name: str, spec: ModuleSpec) -> None:
        self.name = name
        self.spec = spec

    def create_module(self, spec: ModuleSpec) -> ModuleType:
        return import_module(self.spec.name)

    def exec_module(self, module: ModuleType) -> None:
        """Restores the module's real `__spec__`, which Python overwrites when the module is imported by an old name."""
        module.__spec__ = self.spec

    def get_code(self, name: str) -> CodeType | None:
        """Returns the module's code, so that `python -m` works with an old module name."""
        loader: Any = self.spec.loader
        code: CodeType | None = loader.get_code(self.spec.name)
        return code
