"""Reads the settings in the usual formats of servers: XML, YAML, JSON, INI, blocks in braces, and plain lines."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import lru_cache
from itertools import count, islice
from pathlib import PurePosixPath
from typing import NamedTuple
from xml.etree import ElementTree

import yaml

_YAML_SUFFIXES = (".yaml", ".yml", ".json")
_SUFFIXES = (".conf", ".cnf", ".cfg", ".config", ".ini", ".properties", ".toml", ".xml", *_YAML_SUFFIXES)

_SETTINGS_MAX = 100_000
"""Stops the aliases of a YAML file from expanding without end."""

_DEPTH_MAX = 100
"""Each name repeats the blocks around it, so unclosed braces would take quadratic time."""

_NESTED_YAML = re.compile(r"^[\w.-]+:[ \t]*\n\s*?^[ \t]+[\w.-]+:", re.MULTILINE)
"""Matches a mapping inside a mapping, as in MongoDB's `mongod.conf`."""

_QUOTED = r""""(?:\\.|[^"\\\n])*"|'[^'\n]*'"""
_COMMENT = re.compile(rf"({_QUOTED})|(?<!\S)(?:#|//).*|^[ \t]*(?:[;!].*|/\*(?s:.*?)\*/)", re.MULTILINE)

_SECTION = re.compile(r"\[([^\]\n]*)\]")
_BLOCK = re.compile(r"""(?:"?([\w.-]+)"?\s*(?:[:=]\s*)?)?\{""")
_LIST_OF_BLOCKS = re.compile(r""""?([\w.-]+)"?\s*(?:[:=]\s*)?\[(?=\s*\{)""")
_NAME = r""""?([\w.-]+)"?[ \t]*[:=]?[ \t]*"""
_LINE = re.compile(rf"{_NAME}(.*)")
_IN_BLOCK = re.compile(rf"{_NAME}({_QUOTED}|(?:\$\{{\w+\}}|[^\s,;{{}}])*)")
_DIRECTIVE = re.compile(r"^[ \t]*([\w.-]+)[ \t]+(.*)", re.MULTILINE)


class Setting(NamedTuple):
    """`name` begins with the sections or blocks around the setting, as in `mysqld.port`."""

    name: str
    value: str


def is_settings_file(path: str) -> bool:
    return path.lower().endswith(_SUFFIXES)


@lru_cache(maxsize=64)
def settings_in(path: str, text: str) -> tuple[Setting, ...]:
    """Returns the settings of a file in order, without those in comments. Raises ValueError for invalid syntax."""
    suffix = PurePosixPath(path).suffix.lower()
    if suffix == ".xml":
        return _of_xml(text)
    with suppress(ValueError, RecursionError):  # any file may be JSON, whose tabs YAML would reject
        return _of_yaml(json.dumps(json.loads(text), ensure_ascii=False))
    if suffix in _YAML_SUFFIXES:
        return _of_yaml(text)
    bare = _COMMENT.sub(lambda match: match[1] or "", text.replace("\r\n", "\n"))
    if _NESTED_YAML.search(bare):
        with suppress(ValueError):
            return _of_yaml(text)
    return tuple(_of_lines(bare.replace("\\\n", "")))


def directives_in(_path: str, text: str) -> tuple[Setting, ...]:
    """Returns the settings of a file in Redis's syntax, in which `=` and `#` are ordinary characters of a value."""
    return tuple(Setting(name, _unquoted(value.strip())) for name, value in _DIRECTIVE.findall(text))


def with_own_variables(settings: Sequence[Setting]) -> Iterator[Setting]:
    """Replaces a value `$NAME` with that of an earlier setting in the same block or one around it, as NATS does."""
    earlier: dict[str, str] = {}
    for name, value in settings:
        depths = range(name.count("."), -1, -1) if value.startswith("$") else ()
        candidates = (".".join([*name.split(".")[:depth], value[1:]]) for depth in depths)
        earlier[name] = next((earlier[candidate] for candidate in candidates if candidate in earlier), value)
        yield Setting(name, earlier[name])


def _of_xml(text: str) -> tuple[Setting, ...]:
    try:
        root = ElementTree.fromstring(text.lstrip())
        return tuple(setting for element in root for setting in _of_element(element, ""))
    except (ElementTree.ParseError, RecursionError):
        raise ValueError("it is not valid XML") from None


def _of_element(element: ElementTree.Element, prefix: str) -> Iterator[Setting]:
    """ClickHouse takes the value of an element with the attribute `from_env` from a variable."""
    name, variable = prefix + element.tag, element.get("from_env")
    yield Setting(name, f"${variable}" if variable else (element.text or "").strip())
    for child in element:
        yield from _of_element(child, f"{name}.")


def _of_yaml(text: str) -> tuple[Setting, ...]:
    try:
        documents = yaml.compose_all(text, yaml.BaseLoader)
        settings = (setting for document in documents for setting in _of_node(document, ""))
        return tuple(islice(settings, _SETTINGS_MAX))
    except (yaml.YAMLError, RecursionError):
        raise ValueError("it is not valid YAML or JSON") from None


def _of_node(node: yaml.Node, name: str) -> Iterator[Setting]:
    if isinstance(node, yaml.MappingNode):
        yield Setting(name, "")
        for key, inner in node.value:
            own = key.value if isinstance(key, yaml.ScalarNode) else "?"
            yield from _of_node(inner, f"{name}.{own}" if name else own)
    elif isinstance(node, yaml.SequenceNode):
        yield Setting(name, ",".join(item.value for item in node.value if isinstance(item, yaml.ScalarNode)))
        for number, item in enumerate(node.value):
            yield from _of_node(item, f"{name}.{number}")
    else:
        yield Setting(name, node.value)


class _Block(NamedTuple):
    """A block in braces, or a list of such blocks, which takes their names from `numbers`."""

    name: str
    numbers: Iterator[int] | None = None


def _of_lines(text: str) -> Iterator[Setting]:
    section, blocks, place = "", list[_Block](), 0
    if text.lstrip().startswith("{"):  # braces around the whole file add nothing to the names
        blocks, place = [_Block("")], text.index("{") + 1
    while place < len(text):
        if len(blocks) > _DEPTH_MAX:
            raise ValueError(f"its blocks are nested more than {_DEPTH_MAX} deep")
        numbers = blocks[-1].numbers if blocks else None
        if not blocks and (match := _SECTION.match(text, place)):
            section = match[1].strip()
        elif match := _LIST_OF_BLOCKS.match(text, place):
            blocks.append(_Block(match[1], count()))
        elif match := _BLOCK.match(text, place):
            blocks.append(_Block(match[1] or (str(next(numbers)) if numbers else "item")))
            yield Setting(_name_in(section, blocks), "")
        elif not numbers and (match := (_IN_BLOCK if blocks else _LINE).match(text, place)):
            yield Setting(_name_in(section, blocks, match[1]), _unquoted(match[2].strip()))
        elif blocks and text[place] == ("]" if numbers else "}"):
            blocks.pop()
        place = match.end() if match else place + 1


def _name_in(section: str, blocks: Sequence[_Block], name: str = "") -> str:
    return ".".join(filter(None, (section, *(block.name for block in blocks), name)))


def _unquoted(value: str) -> str:
    if not re.fullmatch(_QUOTED, value):
        return value
    return re.sub(r'\\(["\\])', r"\1", value[1:-1]) if value.startswith('"') else value[1:-1]
