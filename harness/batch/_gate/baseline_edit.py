"""Changes the entries of a baseline file in place, so that its comments and layout survive."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

import yaml

Entry = Mapping[str, Any]
_Edit = tuple[int, int, str]
"""The start and the end of a part of the text, and its replacement."""

_MEASURED = ("message", "rate", "severity")


def edited(text: str, standing: Sequence[Entry | None], added: Sequence[Entry]) -> str | None:
    """Returns `text` with other entries, or None if its layout is too unusual to edit.

    `standing` has one item for each entry in the text: its new fields, or None to remove it. Only `expires` and
    the `_MEASURED` fields may differ.
    """
    text = text if text.endswith("\n") or not text else text + "\n"
    try:
        edits = _edits(text, standing, added)
        for start, end, replacement in sorted(edits, reverse=True):
            text = text[:start] + replacement + text[end:]
        result = yaml.safe_load(text)
    except yaml.YAMLError, ValueError:  # such as an expiry that a merge key supplies
        return None
    wanted = [entry for entry in [*standing, *added] if entry is not None]
    return text if isinstance(result, dict) and _identities(result.get("accepted")) == _identities(wanted) else None


def _identities(entries: object) -> list[tuple[str, ...]] | None:
    if not isinstance(entries, list) or not all(isinstance(entry, Mapping) for entry in entries):
        return None
    fields = ("claim", "anomaly", "expires", *_MEASURED)
    return [tuple(str(entry.get(name)).replace("_", "-") for name in fields) for entry in entries]


def _edits(text: str, standing: Sequence[Entry | None], added: Sequence[Entry]) -> list[_Edit]:
    kept = [entry for entry in standing if entry is not None]
    root: Any = yaml.compose(text, yaml.SafeLoader)
    if root is None or not root.value:
        return [(len(text), len(text), f"accepted:{_as_value(added)}")]
    [(key, entries)] = root.value
    after_colon = text.index(":", key.end_mark.index) + 1
    if entries.flow_style:
        return [(after_colon, entries.end_mark.index, _as_value([*kept, *added]).removesuffix("\n"))]

    edits: list[_Edit] = []
    for node, entry in zip(entries.value, standing, strict=True):
        if entry is None:
            edits.append((_line_start(text, node), _line_end(text, node), ""))
            continue
        edits += [_field_edit(node, name, entry[name]) for name in _MEASURED if name in entry]
        if "expires" in entry:
            [expiry] = [value for name, value in node.value if name.value == "expires"]
            edits.append((expiry.start_mark.index, expiry.end_mark.index, str(entry["expires"])))
    end = _line_end(text, entries.value[-1])
    edits.append((end, end, _block_list(added, indent=entries.start_mark.column)))
    if not kept and not added:
        edits.append((after_colon, after_colon, " []"))
    return edits


def _field_edit(node: yaml.MappingNode, field: str, new_value: object) -> _Edit:
    """Replaces a field of an entry, or inserts it before the reason."""
    written = _on_one_line({field: new_value})[1:-1]
    for name, value in node.value:
        if name.value == field:
            last = value.value[-1][1] if isinstance(value, yaml.MappingNode) and not value.flow_style else value
            return name.start_mark.index, last.end_mark.index, written
    [reason] = [name.start_mark for name, _ in node.value if name.value == "reason"]
    separator = ", " if node.flow_style else "\n" + " " * reason.column
    return reason.index, reason.index, written + separator


def _line_start(text: str, node: yaml.Node) -> int:
    return text.rfind("\n", 0, node.start_mark.index) + 1


def _line_end(text: str, node: yaml.MappingNode) -> int:
    """Returns the position after the entry's last line. A block mapping's own end lies after the following comments."""
    last: yaml.Node = node
    while isinstance(last, yaml.MappingNode) and not last.flow_style:
        last = last.value[-1][1]
    return text.index("\n", last.end_mark.index - 1) + 1


def _block_list(entries: Sequence[Entry], *, indent: int) -> str:
    return "".join(f"{' ' * indent}- {_on_one_line(entry)}\n" for entry in entries)


def _as_value(entries: Sequence[Entry]) -> str:
    """Returns the text that follows `accepted:`."""
    return "\n" + _block_list(entries, indent=2) if entries else " []\n"


def _on_one_line(entry: Entry) -> str:
    return yaml.safe_dump(dict(entry), default_flow_style=True, sort_keys=False, allow_unicode=True, width=1e9).strip()
