"""Raft cluster membership. The last membership entry in the log defines the members, even before it is committed.

Follows chapter 4 of Ongaro's thesis. A change adds or removes one server, so old and new majorities always intersect.
Joint consensus, which the Raft paper uses, allows arbitrary changes but needs two steps for each. A change takes effect
on a server as soon as the entry is in that server's log. The leader therefore commits the entry with a majority of the
new members. If the entry is overwritten, the server reverts to the previous membership.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import Any

Names = tuple[str, ...]


def naming(members: Sequence[str]) -> dict[str, Any]:
    """Returns the log command that sets the membership to `members`."""
    return {"members": [*members]}


def named_by(command: Any) -> Names | None:
    """Returns the members that a membership command sets, or None for any other command."""
    return tuple(command["members"]) if isinstance(command, dict) else None


def is_majority(some: Collection[str], members: Names) -> bool:
    return 2 * sum(name in some for name in members) > len(members)


class Members:
    def __init__(self, members: Names) -> None:
        self._known = [(0, members)]

    @property
    def latest(self) -> Names:
        return self._known[-1][1]

    @property
    def since(self) -> int:
        return self._known[-1][0]

    def at(self, index: int) -> Names:
        """Returns the members in effect at a log index. The index must not precede the start of the log."""
        return next(members for since, members in reversed(self._known) if since <= index)

    def add(self, index: int, members: Names) -> None:
        self._known.append((index, members))

    def cut(self, index: int) -> None:
        """Discards the membership changes at or after `index`."""
        while self._known[-1][0] >= index:
            self._known.pop()

    def begin(self, index: int, members: Names) -> None:
        """Records the member list of a snapshot at `index`, and discards the membership changes up to that index."""
        self._known = [(index, members), *(known for known in self._known if known[0] > index)]
