"""Raft snapshots. A snapshot replaces the first entries of the log with the state that those entries produced.

Without snapshots, the log grows without bound and a restart replays the whole log. Committed entries are the same
everywhere, so each server snapshots its applied state independently (section 7 of the Raft paper; "memory-based state
machines" in chapter 5 of Ongaro's thesis). A snapshot contains everything that later entries depend on:

- the state machine and its deduplication table, without which a duplicate command would be reapplied (thesis, 6.3);
- the members as of the snapshot's index;
- the term of the last entry, for the consistency check on the leader's next message.

If a follower needs entries that were compacted, the leader sends its snapshot. Unlike in the paper, the snapshot is
sent as one message, so the state must fit within the message size limit (`harness.node.wire`).
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from splitbrain.targets.bundled.servers.raft_members import Names


@dataclass(frozen=True, slots=True)
class Snapshot:
    """The state that results from applying all entries up to `index`.

    `term` is the term of the entry at `index`. `state` is a JSON value that is never modified, or None if nothing has
    been applied.
    """

    index: int
    term: int
    members: Names
    state: Any

    def to_json(self) -> list[Any]:
        return [self.index, self.term, [*self.members], self.state]

    @classmethod
    def from_json(cls, raw: Sequence[Any]) -> Snapshot:
        index, term, members, state = raw
        return cls(index, term, tuple(members), state)
