"""Records the public names of the installed release: `python -m tests.released_names tests/released/COMMIT`.

`tests/test_old_names.py` checks that every later version still offers them.
"""

from __future__ import annotations

import ast
import sys
from pathlib import Path

import splitbrain

PACKAGES = ("checkers", "harness", "nemeses", "reports", "targets", "workloads")
PROGRAMS = (".__main__", ".pysyncobj.server")
"""The modules that are executed, not imported."""
FUNCTIONS = (ast.FunctionDef, ast.AsyncFunctionDef)


def modules():
    """Yields the name and the statements of each public module. Templates are copied, not imported."""
    root = Path(splitbrain.__file__).parent
    for package in PACKAGES:
        for path in sorted((root / package).rglob("*.py")):
            parts = path.relative_to(root).with_suffix("").parts
            name = ".".join(("splitbrain", *parts)).removesuffix(".__init__")
            is_private = any(part.startswith("_") for part in name.split("."))
            if not is_private and "templates" not in parts[:-1] and not name.endswith(PROGRAMS):
                yield name, ast.parse(path.read_text(encoding="utf-8")).body


def defined(statement):
    """Returns the public names that a statement defines."""
    if isinstance(statement, (*FUNCTIONS, ast.ClassDef)):
        names = [statement.name]
    elif isinstance(statement, ast.Assign | ast.AnnAssign):
        targets = statement.targets if isinstance(statement, ast.Assign) else [statement.target]
        names = [node.id for target in targets for node in ast.walk(target) if is_assigned(node)]
    else:
        names = []
    return [name for name in names if not name.startswith("_") or name == "__init__"]


def is_assigned(node):
    return isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store)


def exported(statement):
    """Returns the names in `__all__`, if the statement assigns a literal list to it."""
    if isinstance(statement, ast.Assign) and ast.unparse(statement.targets[0]) == "__all__":
        return [each.value for each in getattr(statement.value, "elts", ()) if isinstance(each, ast.Constant)]
    return []


def described(statement):
    """Returns `name` for each attribute and `name(argument argument)` for a function."""
    if not isinstance(statement, FUNCTIONS):
        return defined(statement)
    arguments = [each.arg for each in (*statement.args.args, *statement.args.kwonlyargs)]
    words = " ".join(each for each in arguments if each not in ("self", "cls"))
    return [f"{name}({words})" if words else name for name in defined(statement)]


def members(statement):
    """Returns the lines of `members.txt` for a top-level statement."""
    if isinstance(statement, FUNCTIONS):
        return [line for line in described(statement) if "(" in line]
    if isinstance(statement, ast.ClassDef) and defined(statement):
        found = dict.fromkeys(member for each in statement.body for member in described(each))
        return [f"{statement.name}: {', '.join(found)}"] if found else []
    return []


def public_names(body):
    """Returns the public names that a module with these statements defines or exports."""
    return sorted({name for statement in body for name in defined(statement) + exported(statement)})


def record(folder):
    names, lines = [], []
    for module, body in modules():
        names.append(" ".join([f"{module}:", *public_names(body)]))
        if found := [line for statement in body for line in members(statement)]:
            lines += [f"[{module}]", *found]
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "names.txt").write_text("\n".join(names) + "\n", encoding="utf-8")
    (folder / "members.txt").write_text("\n".join(lines) + "\n", encoding="utf-8")


if __name__ == "__main__":
    record(Path(sys.argv[1]))
