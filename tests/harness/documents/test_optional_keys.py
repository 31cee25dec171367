"""Checks the keys that mypy does not: those in `.get("key")`, in `"key" in`, and in the paths of figures."""

import ast
import re
from collections.abc import Iterator
from importlib import import_module
from pathlib import Path
from typing import is_typeddict

import pytest

pytestmark = pytest.mark.system

ROOT = Path(__file__).parents[3]
PACKAGES = ("checkers", "harness", "nemeses", "reports", "targets", "workloads")
DOCUMENTS = "splitbrain.harness.documents"
TAKING_PATHS = {"at", "number_at", "object_at", "extremes_at", "of", "share", "median", "measuring"}
FIELD = re.compile(r"[a-z][a-z0-9_]*")

WRITTEN_ELSEWHERE = {
    *("is_rare", "stable_latency_ms"),  # by the core
    *("extra_reads", "systematic_crashes"),  # by earlier releases
    *("rejected_by_source", "require_hits", "soft_wrap"),  # by formatting, or as keyword arguments
    *("asyncio", "upgrad"),  # a module and a substring
}


@pytest.fixture(scope="module")
def modules() -> dict[Path, ast.Module]:
    files = (file for package in PACKAGES for file in (ROOT / package).rglob("*.py"))
    return {file: ast.parse(file.read_text(encoding="utf-8")) for file in files}


def unchecked_keys(tree: ast.AST) -> Iterator[tuple[ast.expr | None, str]]:
    """Yields each key with the mapping in which it is looked up. The mapping is None for a step of a path."""
    for node in ast.walk(tree):
        match node:
            case ast.Call(func=ast.Attribute(value=mapping, attr="get"), args=[ast.Constant(str(key)), *_]):
                yield mapping, key
            case ast.Compare(left=ast.Constant(str(key)), ops=[ast.In() | ast.NotIn()], comparators=[mapping]):
                yield mapping, key
            case ast.Call(func=ast.Attribute(attr=name) | ast.Name(id=name), args=[_, *path]) if name in TAKING_PATHS:
                yield from ((None, str(step.value)) for step in path if isinstance(step, ast.Constant))


def written_keys(tree: ast.AST) -> Iterator[object]:
    for node in ast.walk(tree):
        match node:
            case ast.ClassDef(body=body):
                yield from (ast.unparse(field.target) for field in body if isinstance(field, ast.AnnAssign))
            case ast.Dict(keys=keys):
                yield from (key.value for key in keys if isinstance(key, ast.Constant))
            case ast.Subscript(slice=ast.Constant(key), ctx=ast.Store()):
                yield key


def imports_from_documents(tree: ast.AST) -> dict[str, object]:
    imports = (node for node in ast.walk(tree) if isinstance(node, ast.ImportFrom))
    return {
        alias.asname or alias.name: getattr(import_module(node.module), alias.name, None)
        for node in imports
        if node.module and node.module.startswith(DOCUMENTS)
        for alias in node.names
    }


def test_every_key_is_written_somewhere(modules: dict[Path, ast.Module]) -> None:
    written = {key for tree in modules.values() for key in written_keys(tree)}
    readers = (tree for file, tree in modules.items() if file.is_relative_to(ROOT / "reports") or uses_documents(file))
    used = {key for tree in readers for _, key in unchecked_keys(tree) if FIELD.fullmatch(key)}
    assert used - written == WRITTEN_ELSEWHERE


def uses_documents(file: Path) -> bool:
    return file.parent.name == "documents" or DOCUMENTS in file.read_text(encoding="utf-8")


def test_the_type_of_a_parameter_declares_its_keys(modules: dict[Path, ast.Module]) -> None:
    is_declared = {}
    for file in filter(uses_documents, modules):
        types = {name: kind for name, kind in imports_from_documents(modules[file]).items() if is_typeddict(kind)}
        functions = (n for n in ast.walk(modules[file]) if isinstance(n, ast.FunctionDef | ast.AsyncFunctionDef))
        for function in functions:
            parameters = (one for one in (*function.args.args, *function.args.kwonlyargs) if one.annotation)
            kinds = {one.arg: types.get(ast.unparse(one.annotation).removesuffix(" | None")) for one in parameters}
            for mapping, key in unchecked_keys(function):
                if isinstance(mapping, ast.Name) and (kind := kinds.get(mapping.id)):
                    is_declared[f"{file}:{mapping.lineno}: {key}"] = key in kind.__annotations__
    assert is_declared
    assert [place for place, declared in is_declared.items() if not declared] == []
