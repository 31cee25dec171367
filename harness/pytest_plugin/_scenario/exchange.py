"""What both pytest sessions must do alike: name a test, pass an option, and extend a report."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

_PATH = "path"


def name_in_file(item: pytest.Item) -> str:
    """Returns the part of a node ID that follows the file, such as `TestOrders::test_shipping[express]`."""
    return "::".join(node.name for node in item.listchain() if isinstance(node, pytest.Class) or node is item)


def encoded_option(value: object) -> Any:
    """Returns the value of a command-line option as JSON. Raises `TypeError` for a value of any other type."""
    if isinstance(value, Path):
        return {_PATH: str(value.absolute())}
    if isinstance(value, list | tuple):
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
