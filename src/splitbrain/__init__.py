"""splitbrain injects faults into a distributed system and checks the system's guarantees.

    from splitbrain import History, Node, check, run

`__init__.pyi` lists the stable public names, and docs/api.md explains them. Each is imported on first use, because
this file is also copied to nodes, where only the standard library is available.

PYTEST_DONT_REWRITE keeps pytest from warning if this package is imported before a session starts.
"""

from functools import cache
from importlib import import_module

__version__ = "0.10.0"


@cache
def _exports() -> dict[str, str]:
    """Maps each public name to its defining module, according to the imports in `__init__.pyi`."""
    import ast
    from importlib.resources import files

    stub = ast.parse((files(__name__) / "__init__.pyi").read_bytes())
    imports = [node for node in stub.body if isinstance(node, ast.ImportFrom)]
    return {alias.name: node.module for node in imports for alias in node.names if node.module}


def __getattr__(name: str) -> object:
    if name == "__all__":
        return sorted(_exports())
    if name.startswith("_") or name not in _exports():
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    module = import_module(_exports()[name])
    return getattr(module, name) if hasattr(module, name) else import_module(f"{module.__name__}.{name}")


def __dir__() -> list[str]:
    return [*globals(), *_exports()]
