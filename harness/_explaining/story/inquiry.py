"""What is known of one subject, from which all facts are drawn."""

from __future__ import annotations

from collections.abc import Sequence
from functools import cached_property

from splitbrain.harness._explaining.story.calls import LATE_NS, TASK_NS, Call, between, role_of
from splitbrain.harness._explaining.story.clues import values_in
from splitbrain.harness._explaining.story.records import Records, nodes_of
from splitbrain.harness._explaining.story.subject import Cited, Subject
from splitbrain.harness._explaining.story.trail import Mention, trails_of, with_key
from splitbrain.harness.contracts.faults import Effect, FaultSpan
from splitbrain.harness.running._timeline.accesses import Access
from splitbrain.harness.running._timeline.packets import CLIENT

_DISTURBED_MAX = 3
_FOLLOWED_MAX = 200
_HANDLE_CHARS_MIN = 8


class Inquiry:
    """A subject, its trails, and the nodes that had to do with it."""

    def __init__(self, records: Records, subject: Subject) -> None:
        self.records = records
        self.subject = subject
        trails = trails_of(records, subject)
        self.trail, self.similar, self.older = trails.own, trails.similar, trails.older

    @property
    def name(self) -> str:
        """What a sentence calls the subject. It is empty unless that is one value or ID."""
        return self.trail.name

    @cached_property
    def since_ns(self) -> int:
        """The time until which all was well. One wrong answer may show what the latest fault did long before."""
        subject = self.subject
        begun = [fault for fault in self.records.faults if fault.injected_at_ns <= subject.end_ns]
        is_one_answer = not self.name and sum(cited.is_needed for cited in subject.cited) == 1
        if is_one_answer and begun and not any(fault.end_ns >= subject.good_ns for fault in begun):
            return begun[-1].injected_at_ns
        return subject.good_ns

    @property
    def begun_ns(self) -> int:
        """The time at which the subject first appeared."""
        return min(self.reached_ns.values()) if self.name and self.reached_ns else self.since_ns

    @cached_property
    def reached_ns(self) -> dict[str, int]:
        """The time from which each node has had the subject, by its messages or by its files."""
        reached = self.trail.reached_ns(self.subject.end_ns)
        name = self.trail.sought.name if self.trail.sought else None
        for call in self.records.disk.calls:
            if call.time_ns <= self.subject.end_ns and any(mark.value == name for mark in call.values):
                reached[call.node] = min(call.time_ns, reached.get(call.node, call.time_ns))
        return reached

    @cached_property
    def answering(self) -> list[str]:
        """The nodes on whose state the wrong answer rests: those that its node asked last, and that node itself."""
        wrong = [cited for cited in self.subject.cited if cited.is_wrong]
        calls = [call for cited in wrong for call in self.made_for(cited) if call.end_ns <= cited.end_ns]
        asked = [call.entry.peer for call in reversed(calls) if call.entry.arrived_ns and not call.entry.is_error]
        reporter = [] if self.subject.is_test else [self.subject.node]
        return [node for node in dict.fromkeys([*asked, *(cited.node for cited in wrong), *reporter]) if node]

    @cached_property
    def nodes(self) -> list[str]:
        """All nodes that had to do with the subject, the answering ones first. Without a name, any stopped one."""
        cited = self.subject.cited
        asked = (call.entry.peer for operation in cited for call in self.made_for(operation))
        nodes = [*self.answering, *self.reached_ns, *(operation.node for operation in cited), *asked]
        faults = (fault for fault in self.records.faults[::-1] if fault.has(Effect.RESTARTS))
        restarted = (node for fault in faults for node in nodes_of(fault) if self.stops(node))
        return list(dict.fromkeys(nodes if self.name else [*nodes, *restarted]))

    @cached_property
    def followers(self) -> list[Call]:
        """The calls that continue the work on the subject without naming it, such as a commit or an acknowledgement.

        Such a call is the next on a connection, quotes a long ID from a reply, or went wrong just afterwards.
        """
        calls, end_ns = self.records.calls, self.subject.end_ns
        usual = {call.kind for trail in (self.trail, *self.similar) for call in trail.calls}
        followers: list[Call] = []
        for call in self.trail.calls[:_FOLLOWED_MAX] if self.name else ():
            handles = {value for value in values_in(call.reply) if len(value) >= _HANDLE_CHARS_MIN}
            for other in between(calls, call.time_ns + 1, min(call.end_ns + TASK_NS, end_ns)):
                is_next = other.connection == call.connection and other.entry.source and not other.values
                is_aimed = other.hit and other.entry.node in (call.entry.node, call.entry.peer)
                is_in_task = other.entry.node == (call.entry.peer if call.is_rejected else call.entry.node)
                is_to_service = role_of(other.entry.node) != role_of(other.entry.peer) and not other.is_read
                has_failed = is_in_task and is_to_service and other.is_disturbed and not self.subject.write
                is_quoting = other.entry.node == call.entry.node and other.is_change and handles & other.values
                if (is_next or is_aimed or has_failed or is_quoting) and other.kind not in usual:
                    followers.append(other)
        return list(dict.fromkeys(followers))

    @cached_property
    def disturbed(self) -> list[Mention]:
        """The first disturbed call of each kind on each link. Changes, aimed hits and arrivals come first."""
        own = {mention.call: mention for mention in self.trail.mentions}
        holders = self.reached_ns if self.subject.is_unique else {}
        first: dict[object, Mention] = {}
        for call in (call for call in (*own, *self.followers) if call.is_disturbed or self.records.disturber(call)):
            mention = own.get(call, Mention(call))
            is_redundant = holders.get(mention.receiver, call.time_ns) < call.time_ns - LATE_NS
            is_recent = bool(self.name) or call.end_ns + LATE_NS >= self.since_ns
            if is_recent and (call.hit or not is_redundant):
                first.setdefault((call.entry.node, call.entry.peer, call.kind, call.hit and call.hit.id), mention)

        def harmlessness(mention: Mention) -> tuple[bool, bool, bool]:
            call = mention.call
            return call in own and not call.is_change, call.hit is None, call.entry.arrived_ns is None

        return sorted(first.values(), key=harmlessness)[:_DISTURBED_MAX]

    def stops(self, node: str) -> list[FaultSpan]:
        """Returns the faults that stopped a node after all was well, and after it had got the subject."""
        since_ns = max(self.since_ns, self.reached_ns.get(node, 0) if self.name else 0)
        return self.records.stops(node, since_ns, self.subject.end_ns)

    def made_for(self, operation: Cited | Access) -> Sequence[Call]:
        """Returns the calls about its key that an operation's node, or a node that this asked, made for it.

        Without a key, all calls count, unless the node had other requests meanwhile.
        """
        during = between(self.records.calls, operation.start_ns, operation.end_ns)
        requests = [call for call in during if (call.entry.node, call.entry.peer) == (CLIENT, operation.node)]
        is_alone = self.subject.key is None and len(requests) == 1
        candidates = during if is_alone else with_key(during, self.subject.key)
        busy, calls = {operation.node}, []
        for call in candidates:
            if call.entry.node in busy and call.entry.peer not in (CLIENT, call.entry.node):
                calls.append(call)
                busy.add(call.entry.peer)
        return calls
