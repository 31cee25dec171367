"""The keys and values involved in a violation, and a test of whether a message mentions them."""

from __future__ import annotations

import re
from collections import deque
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import islice
from typing import Any
from urllib.parse import unquote

ITEMS_MAX, RECORD_MAX = 100, 16
"""Limits for searching a message body for keys and values.

At most `ITEMS_MAX` items are searched. An array or object is tested for containing both a key and a value only if it
has at most `RECORD_MAX` items.
"""

_HTTP_REQUEST = re.compile(r"[A-Z]{3,7} (/\S*)")


@dataclass(frozen=True, slots=True)
class Topic:
    """The keys and values of a violation. They are used to find the network messages related to that violation.

    `values` holds the values used with `keys`, both by the violation's operations and by concurrent operations.
    """

    keys: frozenset[str]
    values: frozenset[str]

    def named_in(self, body: Any) -> bool:
        """Returns whether a message body mentions the violation's keys.

        A body matches if one of `keys` appears as a string, as a part of an HTTP request's path or query, as a field
        name, or as the value of a field named `key`. A body also matches if a short object or array holds both one of
        `keys` and one of `values`, such as `[18, 96, "n2"]`. A numeric key alone does not match, because the number
        could be a Raft term or a length. Only the first `ITEMS_MAX` items are searched, breadth first.
        """
        waiting: deque[Any] = deque([body])
        left = ITEMS_MAX
        while waiting and left > 0:
            item = waiting.popleft()
            left -= 1
            if isinstance(item, str) and (item in self.keys or self._is_in_url(item)):
                return True
            if isinstance(item, dict):
                if not self.keys.isdisjoint(item) or ("key" in item and plain(item["key"]) in self.keys):
                    return True
                item = list(islice(item.values(), left))
            if isinstance(item, list):
                item = item[:left]
                if len(item) <= RECORD_MAX and self._is_record(item):
                    return True
                waiting.extend(inner for inner in item if isinstance(inner, dict | list | str))
        return False

    def _is_in_url(self, text: str) -> bool:
        request = _HTTP_REQUEST.fullmatch(text)
        return request is not None and not self.keys.isdisjoint(map(unquote, re.split("[/?&=]", request[1])))

    def _is_record(self, items: Sequence[Any]) -> bool:
        texts = [plain(item) for item in items]
        keys = {place for place, text in enumerate(texts) if text in self.keys}
        values = {place for place, text in enumerate(texts) if text in self.values}
        return bool(keys and values) and len(keys | values) > 1


def plain(item: Any) -> str | None:
    """Returns a string or number as a string, and None for any other value."""
    return str(item) if type(item) in (str, int, float) else None
