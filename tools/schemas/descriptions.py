"""Finds the description of each field where it is already written: in a docstring, or in a table of the manual."""

import ast
import inspect
import re
import sys
from collections.abc import Collection
from functools import cache
from itertools import pairwise
from pathlib import Path

_MANUAL = Path(__file__).parents[2] / "docs"

ATTRIBUTES = "\nAttributes:"

_ATTRIBUTE = re.compile(r"^ {4}(\w+): (.*(?:\n {8}.*)*)", re.MULTILINE)
_TABLE = re.compile(r"^\| (?:field|setting) \|.*\n((?:\|.*\n)+)", re.MULTILINE)
_LINK = re.compile(r"\[([^\]`]+|`[^`]+`)\]\([^)]+\)")
_NAME = re.compile(r"`(\w+)`")
_SENTENCE_END = re.compile(r"(?<=\.) (?=[A-Z`])")


def unwrapped(text: str) -> str:
    return " ".join(text.split())


def from_docstrings(kind: type, names: Collection[str]) -> dict[str, str]:
    """Returns each field's own docstring, or else its item in a list, or else the sentences that mention it."""
    texts: dict[str, str] = {}
    for base in vars(kind).get("__orig_bases__", kind.__bases__):
        if base.__module__.startswith("splitbrain."):
            texts |= from_docstrings(base, getattr(base, "model_fields", names))
    own = _attribute_docstrings(kind.__module__).get(kind.__name__, {})
    general, _, attributes = inspect.cleandoc(kind.__doc__ or "").partition(ATTRIBUTES)
    prose, *items = map(unwrapped, general.split("\n- "))
    texts |= {name: unwrapped(text) for name, text in _ATTRIBUTE.findall(attributes)}
    sentences = [sentence for text in (prose, *own.values()) for sentence in _SENTENCE_END.split(text)]
    for name in names:
        if mentions := [sentence for sentence in sentences if f"`{name}`" in sentence]:
            texts.setdefault(name, " ".join(mentions))
    for item in items:
        heading, _, text = item.partition(": ")
        texts |= dict.fromkeys(_NAME.findall(heading), text[:1].upper() + text[1:])
    return texts | own


def from_manual(page: str, names: Collection[str]) -> dict[str, str]:
    """Returns the rows of those tables of a page that are about a record with these fields."""
    texts: dict[str, str] = {}
    for table in _TABLE.findall((_MANUAL / page).read_text(encoding="utf-8")):
        rows = [line.strip("| ").split(" | ") for line in table.splitlines()]
        meanings = {name: _LINK.sub(r"\1", row[-1]).lstrip("| ") for row in rows for name in _NAME.findall(row[0])}
        if 2 * len(meanings.keys() & set(names)) >= len(meanings):
            texts = meanings | texts
    return texts


@cache
def _attribute_docstrings(module: str) -> dict[str, dict[str, str]]:
    """Returns the strings that follow annotated names, by class and name."""
    texts: dict[str, dict[str, str]] = {}
    for node in ast.parse(inspect.getsource(sys.modules[module])).body:
        if not isinstance(node, ast.ClassDef):
            continue
        for statements in pairwise(node.body):
            match statements:
                case ast.AnnAssign(target=ast.Name(name)), ast.Expr(ast.Constant(str(text))):
                    texts.setdefault(node.name, {})[name] = unwrapped(text)
    return texts
