"""What a pass needs, and how much of the API it covers."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import permutations
from typing import TYPE_CHECKING

from splitbrain.checkers._api import anomalies
from splitbrain.checkers._api.operations import (
    CREATE,
    DELETE,
    LIST,
    UPDATE,
    Life,
    Usage,
    error_of,
    overlap,
    shows_service,
)
from splitbrain.checkers.collection import count
from splitbrain.checkers.requests import Request

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History

NEEDED = {anomalies.WRONG_LIST: LIST, anomalies.REVIVED_ITEM: DELETE, anomalies.LOST_UPDATE: UPDATE}
"""The kind of operation without which a resource cannot show an anomaly."""

_NAMES_SHOWN = 3
_UNAUTHORIZED = (401, 403)


@dataclass(frozen=True)
class Extent:
    """What was learned of an API, and the size of its description.

    `functions` has the kinds of operation of each resource, and `writes` its writing operations in the description.
    `concurrent` lists the resources with several fields. `unchecked` has, for each anomaly, the resources in which a
    failed experiment keeps it from being looked for.
    """

    functions: Mapping[str, Sequence[str]] = field(default_factory=dict)
    writes: Mapping[str, Sequence[str]] = field(default_factory=dict)
    concurrent: Sequence[str] = ()
    unchecked: Mapping[str, Sequence[str]] = field(default_factory=dict)
    candidates: int = 0
    operations: int = 0
    digest: str = ""
    file: str = ""

    def operations_of(self, names: Collection[str]) -> int:
        return len({write for name in names for write in self.writes.get(name, ())})

    def share(self, names: Collection[str]) -> str:
        """Returns how much of the API the resources of a run are."""
        if not self.candidates:
            return ""
        unreached = len(self.functions) - len(names)
        rest = f" ({unreached} more were learned, but not reached)" if unreached > 0 else ""
        return f"the run covers {self.reach(names, rest)}"

    def reach(self, names: Collection[str], remark: str = "") -> str:
        resources = f"{len(names)} of {count(self.candidates, 'resource')}{remark}"
        return f"{resources} and {self.operations_of(names)} of {count(self.operations, 'writing operation')}"

    def can_show(self, anomaly: str, name: str) -> bool:
        return anomaly not in NEEDED or name not in self.functions or NEEDED[anomaly] in self.functions[name]

    def omissions(self, anomaly: str, accepted: Collection[str]) -> str:
        """Names the resources in which a failed experiment hides an anomaly that is not accepted there."""
        names = [name for name in self.unchecked.get(anomaly, ()) if name not in accepted]
        if not names:
            return ""
        shown = ", ".join(f"part of {name}" if self.can_show(anomaly, name) else name for name in names[:_NAMES_SHOWN])
        more = f" and {len(names) - _NAMES_SHOWN} more" if names[_NAMES_SHOWN:] else ""
        return f"{anomaly} was not checked for {shown}{more}, which failed while learning (see `notes` in {self.file})"

    def change(self, digest: str | None) -> str:
        """Returns what to do if the service's description is not the one that was learned."""
        if not digest or not self.digest or digest == self.digest:
            return ""
        return f"the description has changed: to learn again and keep your corrections, delete `digest` in {self.file}"


def gaps(history: History, usage: Usage, functions: Sequence[str]) -> Iterator[str]:
    """Yields the evidence that is missing for one resource."""
    operations = [request for request in usage.operations if "step" not in request.asked]
    for f in functions:
        tried = [request for request in operations if request.f == f]
        if not any(map(shows_service, tried)):
            yield f"no {f} of {usage.name} succeeded{_last_error(history, tried)}"
    closing = [request for request in operations if request.f == CREATE and request.final]
    if not any(request.ok for request in closing):
        yield f"no create of {usage.name} succeeded after the load{_last_error(history, closing)}"
    audited = [life for life in usage.lives.values() if life.is_acknowledged and life.audits]
    if not audited:
        yield f"no item of {usage.name} was read after the load"
    if unread := [life.audits[-1] for life in audited if not life.audits[-1].ok]:
        yield f"{count(len(unread), 'item')} of {usage.name} could not be read in the end{_last_error(history, unread)}"


def lockout(history: History, usages: Collection[Usage]) -> str:
    """Returns what happened and what to do, if the service has stopped accepting the run's credentials."""
    creates = [request for usage in usages for request in usage.operations if request.f == CREATE]
    closing = sorted((create for create in creates if create.final), key=lambda create: create.start)
    if not closing or any(create.ok for create in closing) or not any(create.ok for create in creates):
        return ""
    if error_of(history, closing[-1]).get("status") not in _UNAUTHORIZED:
        return ""
    return (
        f"the service accepted the credentials at first, but refused them after the load{_last_error(history, closing)}"
        ", so its items could not be checked. Either the token has expired, or the service has lost it, perhaps with "
        "all its data: see its log. Use a token that lasts and is not stored with the data, such as one from the "
        "service's configuration"
    )


def _last_error(history: History, tried: Sequence[Request]) -> str:
    error = error_of(history, tried[-1]) if tried else {}
    words = [str(error[name]) for name in ("status" if "status" in error else "type", "text") if error.get(name)]
    return f" ({' '.join(' '.join(words).split())[:120]})" if words else ""


def concurrent_updates(lives: Sequence[Life]) -> int:
    """Returns the number of items on which an acknowledged update overlapped another, and that were then found.

    The other need not be acknowledged: a server may rightly refuse it as a conflict.
    """
    return sum(
        any(
            first.ok and overlap(first, second) and _is_found_after(life, first)
            for first, second in permutations(life.updates, 2)
        )
        for life in lives
    )


def _is_found_after(life: Life, write: Request) -> bool:
    return any(read.got["found"] and read.start > write.end for read in life.reads)


def tested(anomaly: str, lives: Sequence[Life], lists: Sequence[Request]) -> str:
    """Returns what a run without the anomaly has shown."""
    if anomaly == anomalies.LOST_ITEM:
        audited = sum(life.is_acknowledged and _is_examined(life, lists) for life in lives)
        return f"{count(audited, 'acknowledged item')}, none lost"
    if anomaly == anomalies.REVIVED_ITEM:
        return f"{count(sum(life.is_deleted for life in lives), 'deleted item')}, none came back"
    if anomaly == anomalies.WRONG_LIST:
        cut = sum(not listing.got["complete"] for listing in lists)
        limit = f" ({cut} may have been cut off, and so cannot show that an item is missing)" if cut else ""
        return f"{count(len(lists), 'final list')} showed each item once, and no deleted one{limit}"
    if anomaly == anomalies.LOST_UPDATE:
        updates = count(sum(update.ok for life in lives for update in life.updates), "acknowledged update")
        return f"{updates}, none lost; updates overlapped on {count(concurrent_updates(lives), 'item')}"
    if anomaly == anomalies.PARTIAL_WRITE:
        return _interruptions([life for life in lives if life.interrupted], lists)
    return f"{count(sum(len(life.reads) for life in lives), 'read')}, none outdated"


def _interruptions(lives: Sequence[Life], lists: Sequence[Request]) -> str:
    if not lives:
        return "no create or delete was interrupted"
    examined = sum(_is_examined(life, lists) for life in lives)
    rest = f" ({len(lives) - examined} more could be neither read nor listed)" if examined < len(lives) else ""
    return f"{count(examined, 'interrupted write')} left nothing half done{rest}"


def _is_examined(life: Life, lists: Sequence[Request]) -> bool:
    """Returns whether the audit saw if an item exists. One whose create got no response may have no address."""
    own = (listing for listing in lists if (listing.key, listing.asked.get("parents")) == (life.resource, life.parents))
    return any(read.ok for read in life.audits) or any(listing.got["complete"] for listing in own)
