"""The requests that a target file describes, and the way in which a message blames one of them.

Stored results have only the text of an error. A message therefore names the field in fixed words, by which a campaign
knows that further runs are useless.
"""

from __future__ import annotations

import re
from typing import NamedTuple, Protocol, runtime_checkable

from splitbrain.harness.contracts.operation import Operation

BLAMED_FIELD = re.compile(r"the target file's (client(?:\.[\w-]+)+)")


class SentRequest(NamedTuple):
    """The request for an operation.

    Attributes:
        field: The field that describes it, as `field_of` names it.
        text: Its method, path and body.
        hint: A sentence about a mistake that is easily made in such a request, or "".
    """

    field: str
    text: str
    hint: str = ""

    def rejected(self, status: int, reply: str) -> str:
        """Returns the lines that quote the request and its reply."""
        lines = [f"request: {self.text}", f"reply:   {status} {reply}".rstrip()]
        if self.hint and status in (400, 422):
            lines.append(f"hint:    {self.hint}")
        return "\n".join(lines)


@runtime_checkable
class DescribesRequests(Protocol):
    """A target whose file may describe the HTTP requests of its clients."""

    def describes_requests(self, workload: str) -> bool: ...

    def sent_request(self, workload: str, op: Operation) -> SentRequest: ...


def field_of(workload: str, f: str) -> str:
    """Returns the words that blame the request for an operation. `BLAMED_FIELD` matches them."""
    return f"the target file's client.http.{workload}.{f}"


def is_rejection(status: object) -> bool:
    """Returns whether an HTTP status objects to the request itself. Others say that the server cannot serve it now."""
    return isinstance(status, int) and status not in (408, 425, 429) and (300 <= status < 500 or status == 501)
