"""Finds the items that cannot be judged, because the server gave them the identifier of an earlier item.

SQLite, for example, reuses the highest row ID. A late update or delete of the earlier item then reaches the new one.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from splitbrain.checkers._api.operations import Life, Usage, error_of
from splitbrain.checkers.requests import Request

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History


def undisturbed(history: History, usage: Usage) -> list[Life]:
    """Returns the items that no write for another item can have reached."""
    written_until_ns: dict[str, int] = {}
    lives = []
    for life in sorted(usage.lives.values(), key=lambda life: life.creates[0].end):
        address = _address(life)
        earlier_ns = written_until_ns.get(address, -1)
        if earlier_ns < life.creates[0].start_ns:
            lives.append(life)
        if address:
            ends_ns = [_end_ns(history, write) for write in (*life.updates, *life.deletes)]
            written_until_ns[address] = max([earlier_ns, *ends_ns])
    return lives


def _address(life: Life) -> str:
    reads = [*life.reads, *life.audits]
    return f"{reads[0].asked['request']} {reads[0].asked.get('body')}" if reads else ""


def _end_ns(history: History, write: Request) -> int:
    """A server that has refused a write as the client's error is done with it. Any other may still be pending."""
    is_refused = 400 <= error_of(history, write).get("status", 0) < 500
    return history[write.end].time if is_refused else write.end_ns
