"""Explains the errors of a test that would not occur outside a scenario."""

from __future__ import annotations

import re
import traceback
from collections.abc import Iterator

_LOOPBACK = re.compile(r"localhost|127\.0\.0\.1")
_REFUSED = re.compile(r"refused|Connect call failed", re.IGNORECASE)
_CAUSES_MAX = 10


def for_error(error: BaseException) -> str:
    """Returns a hint, or an empty string."""
    for cause in _causes(error):
        if isinstance(cause, KeyError) and _is_from_environment(cause):
            return f"A scenario has an empty environment. Name the variable in the marker, as in env=[{cause}]."
        if _REFUSED.search(str(cause)) and _LOOPBACK.search(f"{cause} {_addresses(cause)}"):
            return (
                "A scenario reaches a node at system[NAME].host, on the port on which the node itself listens. "
                "Published ports do not exist, and servers of this machine are out of reach."
            )
    return ""


def _causes(error: BaseException) -> Iterator[BaseException]:
    cause: BaseException | None = error
    for _ in range(_CAUSES_MAX):
        if cause is None:
            return
        yield cause
        cause = cause.__cause__ or cause.__context__


def _addresses(error: BaseException) -> list[object]:
    """Returns the addresses that `socket.create_connection` tried. Its error does not name them."""
    frames = (frame for frame, _ in traceback.walk_tb(error.__traceback__))
    return [frame.f_locals.get("address") for frame in frames if frame.f_code.co_name == "create_connection"]


def _is_from_environment(error: KeyError) -> bool:
    frames = [frame for frame, _ in traceback.walk_tb(error.__traceback__)]
    return bool(frames) and frames[-1].f_globals.get("__name__") == "os"
