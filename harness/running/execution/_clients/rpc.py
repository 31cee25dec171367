"""Classifies errors from bundled stores and Maelstrom nodes as definite failures or indeterminate outcomes.

The protocol defines error codes below 1000. All but two of the defined codes mean that the request was not executed.
Every other code is indeterminate. A refused connection is a definite failure, because the request was never delivered.
A broken connection is indeterminate.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from splitbrain.harness.contracts.client import Failed, Indeterminate
from splitbrain.harness.contracts.cluster import Connection
from splitbrain.harness.node.errors import (
    ABORT,
    KEY_ALREADY_EXISTS,
    KEY_DOES_NOT_EXIST,
    MALFORMED_REQUEST,
    NODE_NOT_FOUND,
    NOT_SUPPORTED,
    PRECONDITION_FAILED,
    TEMPORARILY_UNAVAILABLE,
    TXN_CONFLICT,
    RpcError,
)

DEFINITE = frozenset(
    (
        NODE_NOT_FOUND,
        NOT_SUPPORTED,
        TEMPORARILY_UNAVAILABLE,
        MALFORMED_REQUEST,
        ABORT,
        KEY_DOES_NOT_EXIST,
        KEY_ALREADY_EXISTS,
        PRECONDITION_FAILED,
        TXN_CONFLICT,
    )
)
"""The error codes that guarantee that an operation was not executed.

All other codes are indeterminate, including 0 (timeout) and 13 (crash).
"""


def failure(error: Exception) -> Failed | Indeterminate:
    """Converts an error to the `Failed` or `Indeterminate` exception that a client should raise.

    Extra fields of an error body are preserved, such as `current` for a rejected compare-and-set.
    """
    if isinstance(error, RpcError):
        details = {"code": error.code, "text": error.text, **error.extra}
        return Failed(details) if error.code in DEFINITE else Indeterminate(details)
    details = {"error": type(error).__name__, "text": str(error)}
    return Failed(details) if isinstance(error, ConnectionRefusedError) else Indeterminate(details)


async def call(connection: Connection, body: Mapping[str, Any]) -> dict[str, Any]:
    """Calls `connection.call`, converting every error to `Failed` or `Indeterminate`."""
    try:
        return await connection.call(body)
    except Exception as error:
        raise failure(error) from error
