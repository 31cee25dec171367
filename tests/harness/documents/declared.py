"""Checks that a document has exactly the fields that its type declares."""

from __future__ import annotations

import json
from typing import Any

from pydantic import TypeAdapter


def assert_declared(kind: Any, document: Any) -> None:
    """Fails if fresh output is invalid, has an undeclared key at any depth, or relies on a default."""
    written = json.loads(json.dumps(document))
    adapter = TypeAdapter(kind)
    declared = adapter.dump_python(adapter.validate_json(json.dumps(written), strict=True, extra="forbid"), mode="json")
    assert declared == written, "a field that has a default for earlier releases was not written"
