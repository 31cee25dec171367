"""Recognizes the lines with which a test program names the checks that failed."""

from __future__ import annotations

import re
from collections.abc import Iterable

_FAILED_CHECK = re.compile(r"^\W*(?:FAILED|FAIL|VIOLATED|VIOLATION|not ok)\b\W+\w")


def failed_checks(lines: Iterable[str]) -> list[str]:
    return [line for line in lines if _FAILED_CHECK.match(line)]
