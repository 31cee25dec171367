"""Splits a node's standard output into lines."""

from __future__ import annotations

from collections.abc import Callable

from splitbrain.harness.node.wire import LINE_BYTES_MAX

SHOWN_BYTES = 2000


class Output:
    """A line splitter for a node's output. It passes each line to `take`, without the newline. `begun` holds the
    incomplete last line."""

    def __init__(self, take: Callable[[bytes], None]) -> None:
        self._take = take
        self.begun = b""

    def feed(self, data: bytes) -> None:
        *lines, self.begun = (self.begun + data).split(b"\n")
        for line in lines:
            self._take(line)
        if len(self.begun) > LINE_BYTES_MAX:
            self.begun = self.begun[:SHOWN_BYTES]


def unfinished(outputs: dict[str, Output]) -> dict[str, str]:
    """Returns the incomplete last line of each node whose output does not end in a newline."""
    return {node: output.begun.decode("utf-8", "replace") for node, output in outputs.items() if output.begun}
