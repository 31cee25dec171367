"""Ends a run early, and says why, if its file names no client and the server does not have the default API."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING

from splitbrain.harness.contracts.generators.context import Context
from splitbrain.harness.contracts.generators.protocol import Answer, Generator, node
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.judging.answers import client_answers

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History

_NO_SUCH_API = (401, 404, 405, 501)
"""The HTTP statuses that waiting does not change."""

_REJECTIONS_MAX = 5
"""A few writes, so that a route that is registered just after the server has started does not end the run."""

_ADVICE = (
    "the file has no `client` and no `test`, so the load was GET and PUT /kv/KEY, and no PUT succeeded. "
    "Describe the system's requests under `client`, or name its tests under `test`"
)


def is_guessed(target: object) -> bool:
    """Returns whether the load of a run is the default API, which the target's file does not mention."""
    return bool(getattr(target, "guesses_client", False))


def advice(target: object, history: History) -> str:
    """Returns what to change if the server has accepted no write of a guessed client, or else an empty string."""
    if not is_guessed(target):
        return ""
    writes = client_answers(history).of("write")
    return _ADVICE if len(writes) and not any(writes.served) else ""


@node
class UntilRejected(Generator):
    """A generator that runs `load`, but ends once the server has rejected several writes and has accepted none."""

    load: Generator
    rejections: int = 0

    def op(self, ctx: Context) -> Answer:
        if self.rejections >= _REJECTIONS_MAX:
            return None, None
        op, load = self.load.op(ctx)
        return op, None if load is None else UntilRejected(load, self.rejections)

    def update(self, ctx: Context, event: Operation) -> Generator:
        load = self.load.update(ctx, event)
        if event.f == "write" and event.type is Type.OK:
            return load
        is_rejected = isinstance(event.error, Mapping) and event.error.get("status") in _NO_SUCH_API
        return UntilRejected(load, self.rejections + (event.f == "write" and is_rejected))
