"""Leaves out the reads that a round has already had answered, so that they cannot use up a rate limit again."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from splitbrain.harness.contracts._data_effects import READ
from splitbrain.harness.contracts.generators import Answer, Context, Generator
from splitbrain.harness.contracts.generators.protocol import node
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.operation import Operation, Type

_SKIPS_MAX = 10_000
"""Ends a poll of a generator that would repeat an answered read until some time, which does not pass during a poll."""

_Request = tuple[str | None, str, str, str]


def only_unanswered(reads: Generator, history: History, first_row: int, nodes: Sequence[str]) -> Generator:
    """Returns `reads` without those that a node has answered since `first_row`. `nodes` are those of the clients."""
    answers = {}
    for row in range(first_row, len(history)):
        if history.types()[row] == Type.OK and (invocation := history.invocation(row)) is not None:
            read = history[invocation]
            answers[_request(read.node, read)] = history[row].value
    return _Unanswered(answers, nodes, reads) if answers else reads


def _request(node: str | None, read: Operation) -> _Request:
    return node, read.f, str(read.key), repr(read.value)


@node
class _Unanswered(Generator):
    """Tells `child` the earlier answer to a read, instead of making it."""

    answers: Mapping[_Request, Any]
    nodes: Sequence[str]
    child: Generator

    def op(self, ctx: Context) -> Answer:
        op, child = self.child.op(ctx)
        for _ in range(_SKIPS_MAX):
            if child is None or not isinstance(op, Operation) or op.process is None:
                break
            request = _request(self.nodes[ctx.thread(op.process) % len(self.nodes)], op)
            if request not in self.answers or ctx.crew.effect_of(op) is not READ:
                break
            answer = op._replace(type=Type.OK, value=self.answers[request])
            op, child = child.update(ctx, op).update(ctx, answer).op(ctx)
        return op, child and _Unanswered(self.answers, self.nodes, child)

    def update(self, ctx: Context, event: Operation) -> Generator:
        return _Unanswered(self.answers, self.nodes, self.child.update(ctx, event))
