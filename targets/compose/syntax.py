"""Reads the YAML of a compose file the way Compose does, and records the line of every value.

Compose follows YAML 1.2: `no`, `on` and `22:22` are strings, and an anchor may be defined again. PyYAML constructs
values by YAML 1.1, so only its parser is used here.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass
from decimal import Decimal
from pathlib import Path
from typing import Any

import yaml

from splitbrain.harness.contracts.errors import PlanError
from splitbrain.harness.running.planning import documents
from splitbrain.harness.running.planning.documents import DEPTH_MAX, NODES_MAX, Document, Location

_PARSER = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
"""The binding to libyaml, if it is installed. Compose's parser is a port of that library."""

_WORDS = {
    **dict.fromkeys(("", "~", "null", "Null", "NULL")),
    **dict.fromkeys(("true", "True", "TRUE"), True),
    **dict.fromkeys(("false", "False", "FALSE"), False),
}
_INTEGER = re.compile(r"[-+]?(?:0[xX][0-9a-fA-F]{1,16}|0[oO]?[0-7]{1,22}|0[bB][01]{1,64}|[1-9][0-9]{0,19}|0)")
_FLOAT = re.compile(r"[-+]?(?:\.[0-9]+|[0-9]+(?:\.[0-9]*)?)(?:[eE][-+]?[0-9]{1,2})?")
_STANDARD = "tag:yaml.org,2002:"
_MERGE = "<<"


@dataclass(frozen=True, slots=True)
class _Node:
    """A YAML scalar, list or mapping.

    `line` is the line of the value's key, or the value's own line if there is no key.
    """

    value: Any
    line: int


def read(path: Path) -> Document:
    """Parses a compose file, with its aliases and merge keys expanded. Raises `PlanError` with file and line."""
    text, file = documents.read_text(path), str(path)
    try:
        events = yaml.parse(text, _PARSER)
        roots = [_node(events, next(events), {}, 0) for event in events if isinstance(event, yaml.DocumentStartEvent)]
        roots = [root for root in roots if root.value is not None] or [_Node(None, 1)]
        if len(roots) > 1:
            raise _Invalid("a second YAML document is not supported: merge it into the first", roots[1].line)
        lines: dict[Location, int] = {}
        return Document(file, _plain(roots[0], (), lines), lines)
    except _Invalid as problem:
        raise PlanError(problem.args[0], file=file, line=problem.args[1]) from None
    except yaml.YAMLError as problem:
        raise documents.not_yaml(problem, text, file) from None


def text_of(value: object) -> object:
    """Converts a Boolean or a number to the text that Compose passes to a program. Other values are unchanged."""
    if isinstance(value, bool | int):
        return str(value).lower()
    if not isinstance(value, float):
        return value
    number = Decimal(repr(value)).normalize()
    if -4 <= number.adjusted() < 6:  # the rule of Go's %v
        return f"{number:f}"
    return f"{number.scaleb(-number.adjusted()):f}e{number.adjusted():+03}"


class _Invalid(Exception):
    """An error in the YAML text. The arguments are the message and the line number."""


def _node(events: Iterator[Any], event: Any, anchors: dict[str, _Node], depth: int) -> _Node:
    line = event.start_mark.line + 1
    if depth > DEPTH_MAX:
        raise _Invalid(f"the file is nested more than {DEPTH_MAX} levels deep", line)
    if isinstance(event, yaml.AliasEvent):
        if event.anchor not in anchors:
            raise _Invalid(f"the anchor &{event.anchor} is not defined above its use", line)
        return anchors[event.anchor]
    if event.tag and not event.tag.startswith(_STANDARD):
        raise _Invalid(f"the tag {event.tag} is not supported", line)
    if isinstance(event, yaml.ScalarEvent):
        is_text = event.tag == f"{_STANDARD}str" if event.tag else bool(event.style)
        node = _Node(event.value if is_text else _scalar(event.value), line)
    else:
        items, lines = [], []
        while not isinstance(inner := next(events), yaml.CollectionEndEvent):
            items.append(_node(events, inner, anchors, depth + 1))
            lines.append(inner.start_mark.line + 1)
        node = _Node(items if isinstance(event, yaml.SequenceStartEvent) else _mapping(items, lines), line)
    if event.anchor:
        anchors[event.anchor] = node
    return node


def _scalar(text: str) -> Any:
    if text in _WORDS:
        return _WORDS[text]
    digits = text if text.startswith("_") else text.replace("_", "")
    if _INTEGER.fullmatch(digits):
        return int(digits, 8 if re.fullmatch(r"[-+]?0[0-7]+", digits) else 0)
    return float(digits) if _FLOAT.fullmatch(digits) and len(digits) < 200 else text


def _mapping(items: list[_Node], lines: list[int]) -> dict[str, _Node]:
    own: dict[str, _Node] = {}
    for key, value, line in zip(items[::2], items[1::2], lines[::2], strict=True):
        if not isinstance(name := text_of(key.value), str):
            raise _Invalid("a key must be text; quote a value that begins with a brace", line)
        if name in own:
            raise _Invalid(f"the key {name!r} is given twice", line)
        own[name] = _Node(value.value, line)
    merged: dict[str, _Node] = {}
    if merge := own.pop(_MERGE, None):
        for source in merge.value if isinstance(merge.value, list) else [merge]:
            if not isinstance(source.value, dict):
                raise _Invalid(f"{_MERGE} needs a mapping or a list of mappings, such as *defaults", merge.line)
            merged |= {name: node for name, node in source.value.items() if name not in merged}
    return merged | own


def _plain(node: _Node, location: Location, lines: dict[Location, int]) -> Any:
    lines[location] = node.line
    if len(lines) > NODES_MAX or len(location) > DEPTH_MAX:
        limits = f"more than {NODES_MAX} values or {DEPTH_MAX} levels"
        raise _Invalid(f"the file has {limits} after expanding aliases", node.line)
    if isinstance(node.value, list):
        return [_plain(inner, (*location, place), lines) for place, inner in enumerate(node.value)]
    if isinstance(node.value, dict):
        return {name: _plain(inner, (*location, name), lines) for name, inner in node.value.items()}
    return node.value
