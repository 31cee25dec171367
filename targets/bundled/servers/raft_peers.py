"""A Raft leader's record of how much of the log each follower has replicated."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from operator import attrgetter

from splitbrain.harness.node import Body

_HEARD, _MATCH, _ROUND = map(attrgetter, ("heard_ns", "match", "round"))


@dataclass(slots=True)
class Progress:
    """The replication progress of one follower.

    Entries between `match` and `next` have been sent but not acknowledged.
    """

    next: int
    heard_ns: int
    match: int = 0
    round: int = 0
    probing: bool = False
    """True while the leader searches for the point where both logs match. No entries are sent meanwhile."""
    beaten: int = -1
    """The value of `match` at the last heartbeat. It is -1 if the follower had acknowledged every entry sent to it."""

    def skip_to(self, next: int) -> None:
        """Moves the follower's next index past the compacted entries. Probing restarts from that index."""
        self.next, self.probing = next, True


class Peers:
    """The replication progress of all servers that a leader sends entries to.

    These servers are the other members and any server that is about to join. `round` counts the leader's broadcasts.
    Each reply carries the number of the broadcast that it answers.
    """

    def __init__(self, name: str) -> None:
        self.round = 0
        self.sent = 0
        """The index of the last log entry that the leader has broadcast."""
        self.all: dict[str, Progress] = {}
        self._name = name
        self._members: Sequence[str] = ()
        self._others: Sequence[str] = ()

    def restart(self, members: Sequence[str], next: int, now_ns: int) -> None:
        """Resets all progress at the start of a term. Each follower is treated as having just responded."""
        self.all = {name: Progress(next, now_ns, round=self.round) for name in members if name != self._name}
        self._set_members(members)

    def teach(self, name: str, next: int) -> Progress:
        """Adds the server `name` as a learner, and returns that server's progress.

        A learner receives entries, but does not count towards a majority.
        """
        progress = self.all[name] = Progress(next, -(1 << 62), round=self.round, probing=True)
        return progress

    def dismiss(self, name: str) -> None:
        """Stops replicating to the server `name`."""
        self.all.pop(name, None)

    def count(self, members: Sequence[str]) -> None:
        """Sets the voting members, and stops replicating to servers that are not members.

        The caller must first add each new member with `teach`.
        """
        self.all = {name: progress for name, progress in self.all.items() if name in members}
        self._set_members(members)

    def _set_members(self, members: Sequence[str]) -> None:
        self._members = members
        self._others = [name for name in members if name != self._name]

    def hear(self, peer: str, reply: Body, now_ns: int) -> bool:
        """Updates a follower's progress from a reply of the current term.

        Returns whether the leader should immediately send that follower another message.
        """
        progress = self.all.get(peer)
        if progress is None:
            return False
        progress.heard_ns = now_ns
        progress.round = max(progress.round, reply["round"])
        if reply["ok"]:
            progress.match = max(progress.match, reply["next"] - 1)
            progress.next = max(progress.next, progress.match + 1)
            progress.probing = False
            return progress.next <= self.sent
        stale = reply["previous"] <= progress.match or (progress.probing and reply["previous"] != progress.next - 1)
        if stale:
            return False
        progress.next = max(progress.match + 1, min(reply["next"], reply["previous"]))
        progress.probing = True
        return True

    def retreat(self) -> None:
        """Makes the leader resend the unacknowledged entries to each stalled follower.

        A follower is stalled if it has acknowledged none of its outstanding entries since the last heartbeat.
        """
        for progress in self.all.values():
            outstanding = progress.match < progress.next - 1
            if outstanding and progress.match == progress.beaten:
                progress.next = progress.match + 1
                progress.probing = True
            progress.beaten = progress.match if outstanding else -1

    def quorum_since(self, since_ns: int) -> bool:
        """Returns whether a majority of the members, counting the leader, has responded since `since_ns`."""
        return self._of_majority(_HEARD, since_ns) >= since_ns

    def held_by_majority(self, own: int) -> int:
        """Returns the highest log index that a majority has written to disk.

        `own` is the leader's last durable index.
        """
        return self._of_majority(_MATCH, own)

    def confirmed_round(self) -> int:
        """Returns the number of the last broadcast that a majority has answered.

        The leader counts if it is a member.
        """
        return self._of_majority(_ROUND, self.round)

    def _of_majority(self, of: Callable[[Progress], int], own: int) -> int:
        """Returns the highest log index or round number that a majority of the members has reached.

        `of` gives a follower's value, and `own` is the leader's value.
        """
        reached = [*map(of, map(self.all.__getitem__, self._others))]
        if len(reached) < len(self._members):
            reached.append(own)
        reached.sort()
        return reached[-(len(reached) // 2 + 1)]
