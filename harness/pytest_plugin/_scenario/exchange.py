"""What both pytest sessions must do alike: name a test, read its `xfail`, pass an option, and extend a report."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import Any

import pytest

_PATH = "path"

USES = "uses"
"""The key of an option that is passed as its words (`option_words`), and not as its value."""


def name_in_file(item: pytest.Item) -> str:
    """Returns the part of a node ID that follows the file, such as `TestOrders::test_shipping[express]`."""
    return "::".join(node.name for node in item.listchain() if isinstance(node, pytest.Class) or node is item)


def xfail_conditions(item: pytest.Item) -> list[bool]:
    """Returns whether each conditional `xfail` marker applies. That may depend on the environment."""
    return [any(_conditions(marker)) for marker in item.iter_markers("xfail") if _is_conditional(marker)]


def impose_xfail(item: pytest.Item, conditions: Sequence[bool]) -> None:
    """Gives the conditional `xfail` markers the `conditions` that they had in the user's session."""
    found = [(node, marker) for node, marker in item.iter_markers_with_node("xfail") if _is_conditional(marker)]
    for (node, marker), applies in zip(found, conditions, strict=False):  # the file may have been edited since
        place = next(place for place, own in enumerate(node.own_markers) if own is marker)
        node.own_markers[place] = pytest.mark.xfail(**{**marker.kwargs, "condition": applies}).mark


def _conditions(marker: pytest.Mark) -> Sequence[object]:
    return [marker.kwargs["condition"]] if "condition" in marker.kwargs else marker.args


def _is_conditional(marker: pytest.Mark) -> bool:
    """Returns whether a marker has conditions that were evaluated on import. pytest evaluates a string later."""
    conditions = _conditions(marker)
    return bool(conditions) and not any(isinstance(condition, str) for condition in conditions)


def encoded_option(value: object) -> Any:
    """Returns the value of a command-line option as JSON. Raises `TypeError` for a value of any other type."""
    if isinstance(value, Path):
        return {_PATH: str(value.absolute())}
    if type(value) is list:
        return list(map(encoded_option, value))
    if value is None or type(value) in (str, int, float, bool):
        return value
    raise TypeError(f"{type(value).__name__} is not a type of JSON")


def decoded_option(value: Any) -> object:
    if isinstance(value, dict):
        return Path(value[_PATH])
    return list(map(decoded_option, value)) if isinstance(value, list) else value


def add_section(report: pytest.TestReport, title: str, text: str) -> None:
    """Appends text to a failure, where both the terminal and the JUnit file show it."""
    if add := getattr(report.longrepr, "addsection", None):
        add(title, text)
    else:
        report.longrepr = f"{report.longreprtext}\n\n{text}"
