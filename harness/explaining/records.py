"""The material of stories: what a run has recorded, the clues in a violation, and plain words for both.

Each file of a run is read once, and only on demand.
"""

import json
import posixpath
import re
import sys
from bisect import bisect_left, bisect_right
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cached_property, lru_cache
from operator import attrgetter

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.contracts.abilities import CLIENTS, HELD_CALL, REPLACED
from splitbrain.harness.contracts.aimed_faults import IN_FIRST_START, is_at_request
from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.explaining.diagnosis import DiskLoss, disk_losses
from splitbrain.harness.history.faults import Effect, FaultSpan, fault_spans, phase_marks
from splitbrain.harness.history.history import History
from splitbrain.harness.plans import stored
from splitbrain.harness.test_output.logs import failed_checks, outline
from splitbrain.harness.test_output.results import SEPARATOR
from splitbrain.harness.timeline import exchanges, logs
from splitbrain.harness.timeline.entries import LOG, PROGRAM, RANDOM_WORD, SOURCE_LINE, Entry, affected_nodes, sides_of
from splitbrain.harness.timeline.exchanges import CHARS_MAX, IDLE, words_of
from splitbrain.harness.timeline.logs import NAMELESS, DiskCall, DiskCalls, LogLines
from splitbrain.harness.timeline.packets import CLIENT
from splitbrain.harness.timeline.values import is_counter

# The exchanges of a run as a story needs them: without framing, and with the faults that hit them.

LATE_NS = 100_000_000
"""The delay from which the arrival of a message is an event of its own."""

TASK_NS = 50_000_000
"""The longest pause between two calls that a node makes for one piece of work."""

_HIT_NS = 1_000_000_000
"""The longest time from the start of a request to the record of the fault that hit it."""

CUT = "…"
"""The end of a text of which only the beginning was recorded."""

CONNECT = "(connect)"
"""The text of an attempt to connect that failed or was slow."""

RECORDING_NS = 1_000_000
"""A stalled thread resumes up to this long before the end of its fault is recorded."""

_READ = re.compile(r"(?i)(?:[HM]?GET|HGETALL|SMEMBERS|[LZ]RANGE|EXISTS|HEAD|SELECT|XREAD\w*) |\W+type\W+(?:read|get)")
_WORD = re.compile(r"\W*\w*\W*")
_ERROR = re.compile(r"5\d\d [A-Z]|ERR")
_REFUSAL = re.compile(r"4\d\d [A-Z]")
_ATTEMPT = re.compile(r"""((?:idempotency[\w-]*|request[-_]?id|nonce|attempt)["']?[:=] ?["']?)[\w.:-]+""", re.I)
"""Matches a field that may differ between two attempts at one request."""

_BODY = re.compile(r" [\[{]")
_KIND_CHARS = 80

_TIME = attrgetter("time_ns")


@dataclass(eq=False)
class Call:
    """An exchange. `hit` is the fault that was aimed at it, and `pause` one that kept its receiver from handling it.

    `unanswered` counts the requests just before it on its connection that got no reply. Its reply may be theirs too.
    """

    time_ns: int
    entry: Entry
    text: str
    reply: str
    hit: FaultSpan | None = None
    pause: FaultSpan | None = None
    unanswered: int = 0

    @property
    def node(self) -> str:
        return self.entry.node

    @property
    def peer(self) -> str:
        return self.entry.peer

    @cached_property
    def values(self) -> frozenset[str]:
        return values_in(f"{self.text} {self.reply}") - {self.node, self.peer}

    @cached_property
    def words(self) -> frozenset[str]:
        return words_in(f"{self.text} {self.reply}")

    @cached_property
    def request(self) -> tuple[str, str]:
        """A key that is equal for a request and its repeats, even those to another replica."""
        return role_of(self.peer), _ATTEMPT.sub(r"\1", self.text)

    @property
    def attempt(self) -> set[tuple[str, str]]:
        """The names and values of the fields that may differ between two attempts at one request."""
        return {(field[1].rstrip("\"':= "), field[0]) for field in _ATTEMPT.finditer(self.text)}

    @cached_property
    def kind(self) -> tuple[str, str]:
        """A key that is equal for requests that differ only in their values and bodies."""
        return self.request[0], outline(_BODY.split(self.request[1][:_KIND_CHARS], maxsplit=1)[0] or self.text)

    @property
    def target(self) -> tuple[str, ...]:
        """The receiver's role, and the path or key that follows the request's command."""
        return role_of(self.peer), *self.text.split(" ", 2)[1:2]

    @property
    def connection(self) -> tuple[str, str, str]:
        return self.node, self.peer, self.entry.source

    @property
    def is_internal(self) -> bool:
        """Whether the call goes from one node to another."""
        return CLIENT not in (self.node, self.peer) and self.node != self.peer

    @property
    def is_among_replicas(self) -> bool:
        return role_of(self.node) == role_of(self.peer)

    @property
    def is_read(self) -> bool:
        return bool(_READ.match(self.text))

    @property
    def is_change(self) -> bool:
        """Whether the request may change data. A single word, such as COMMIT, names none."""
        return not (self.is_read or _WORD.fullmatch(self.text))

    @property
    def is_delayed(self) -> bool:
        return self.end_ns - self.time_ns > LATE_NS

    @property
    def is_late(self) -> bool:
        return (self.entry.arrived_ns or 0) - self.time_ns > LATE_NS

    @property
    def is_stalled(self) -> bool:
        return self.hit is not None and self.hit.has(Effect.PAUSES)

    @property
    def is_rejected(self) -> bool:
        """Whether the callee itself answered with an error."""
        return not self.hit and bool(_ERROR.match(self.reply))

    @property
    def is_handled(self) -> bool:
        """Whether the request arrived and was not rejected, even if the caller never learned that."""
        return self.entry.arrived_ns is not None and not (_ERROR.match(self.reply) or _REFUSAL.match(self.reply))

    @property
    def is_disturbed(self) -> bool:
        return bool(self.hit or self.pause or self.entry.is_error or self.is_late or self.is_rejected)

    @property
    def effect_ns(self) -> int:
        """The time at which the receiver could handle the request, or else that at which it was sent."""
        return self.pause.end_ns if self.pause else self.entry.arrived_ns or self.time_ns

    @property
    def end_ns(self) -> int:
        """The time of the call's last effect."""
        resumed_ns = self.hit.end_ns - RECORDING_NS if self.hit and self.is_stalled else 0
        return max(self.effect_ns, self.entry.answered_ns or 0, resumed_ns)


def calls_of(entries: Iterable[Entry], faults: Iterable[FaultSpan], load_start_ns: int) -> list[Call]:
    """Returns the calls since the start of the run, in order."""
    calls = [
        Call(one.time_ns, one, _text(one.plain_text, one.text), _text(one.plain_reply, one.reply))
        for one in entries
        if one.time_ns is not None and one.time_ns >= 0 and one.text != IDLE
    ]
    calls = [call for call in calls if (call.node, call.text) != (CLIENT, CONNECT)]  # mostly probes of readiness
    calls.sort(key=_TIME)
    _count_unanswered(calls)
    for fault in faults:
        if call := _hit_by(fault, calls, load_start_ns):
            call.hit = fault
        elif pauses_nodes(fault) and "request" not in fault.resolved:
            _hold(calls_between(calls, fault.start_ns - LATE_NS, fault.end_ns), fault)
    return calls


def _count_unanswered(calls: Iterable[Call]) -> None:
    waiting = Counter[tuple[str, str, str]]()
    for call in calls:
        if call.entry.source and call.text != CONNECT:
            call.unanswered = waiting[call.connection]
            waiting[call.connection] = 0 if call.entry.reply else call.unanswered + 1


def _text(plain: str, raw: str) -> str:
    return f"{plain} {CUT}" if len(plain) >= CHARS_MAX else plain or words_of(raw)


def role_of(node: str) -> str:
    """Returns a name that the replicas of a node share."""
    return node.rstrip("0123456789")


def with_key(calls: Iterable[Call], key: str | None) -> list[Call]:
    """Returns the calls between nodes whose requests mention a key."""
    if key is None:
        return []
    pattern = token_pattern(key)

    def has_key(text: str) -> bool:
        return any(not is_counter(text.encode(), found.start()) for found in pattern.finditer(text))

    return [call for call in calls if key in call.text and call.is_internal and has_key(call.text)]


def calls_between(calls: Sequence[Call], start_ns: int, end_ns: int) -> Sequence[Call]:
    return calls[bisect_left(calls, start_ns, key=_TIME) : bisect_right(calls, end_ns, key=_TIME)]


def nested_in(outer: Call, calls: Sequence[Call]) -> list[Call]:
    """Returns the calls that the callee of `outer` made before its reply arrived."""
    during = calls_between(calls, outer.time_ns + 1, outer.entry.answered_ns or outer.time_ns)
    return [call for call in during if call.node == outer.peer]


def _hold(calls: Sequence[Call], pause: FaultSpan) -> None:
    paused = nodes_of(pause)
    for call in calls:
        if call.peer in paused and pause.start_ns <= (call.entry.arrived_ns or -1) < pause.end_ns - RECORDING_NS:
            call.pause = pause


def _hit_by(fault: FaultSpan, calls: Sequence[Call], load_start_ns: int) -> Call | None:
    """Returns the call that a fault was aimed at. Only a sweep records the request's time, from the load's start."""
    if "request" not in fault.resolved:
        return None
    at_ns = load_start_ns + round(fault.draw["at_s"] * 1e9) if "at_s" in fault.draw else fault.injected_at_ns
    caller, callee = fault.resolved.get("caller"), fault.resolved.get("callee")
    link = CLIENT if caller == CLIENTS else caller, callee
    near = calls_between(calls, at_ns - _HIT_NS, at_ns + 1)
    words = words_in(str(fault.resolved["request"]))

    def fit(call: Call) -> tuple[int, bool, int]:  # several threads may send at one instant
        return call.time_ns, call.entry.is_error or call.is_delayed, len(words & call.words)

    return max((call for call in near if (call.node, call.peer) == link), key=fit, default=None)


_LOG_BYTES_MAX = 8 << 20

_POINTS_AT_NAMES = ("after-create", "before-rename", "after-rename", "after-remove")
"""The crash points at calls that name their file. The other calls use a file that is already open."""


class Records:
    """The faults, losses, exchanges, disk calls and log lines of one run. A period includes both of its ends."""

    def __init__(self, run: RunFolder | None, history: History) -> None:
        self.run = run
        self.history = history
        self._stops: dict[str, list[FaultSpan]] = {}

    @cached_property
    def all_faults(self) -> list[FaultSpan]:
        """The faults of the history, including those that were not applied."""
        return [self._with_current_file_name(fault) for fault in fault_spans(self.history)]

    @cached_property
    def faults(self) -> list[FaultSpan]:
        return sorted((fault for fault in self.all_faults if fault.applied), key=attrgetter("start_ns"))

    def _with_current_file_name(self, fault: FaultSpan) -> FaultSpan:
        """Follows the renames of the open file at which a fault was aimed. Its record has the name at the opening."""
        opened, point = str(fault.resolved.get("file", "")), str(fault.resolved.get("point", ""))
        if not opened or point.startswith(_POINTS_AT_NAMES):
            return fault
        name = opened
        for call in self._calls_by_node[fault.draw.get("trigger_node") or next(iter(nodes_of(fault)), "")]:
            if call.time_ns > fault.injected_at_ns:
                break
            if call.action == "rename" and call.file == name:
                name = call.new_name
            elif opened in (call.file, call.new_name):  # another file has taken the name
                name = opened
        moment = str(fault.resolved.get("moment", "")).replace(f"`{opened}`", f"`{name}`", 1)
        return fault if name == opened else replace(fault, resolved={**fault.resolved, "moment": moment})

    @cached_property
    def value_size(self) -> int:
        """The number of bytes to which the workload's values were padded, or 0."""
        with suppress(UsageError, OSError):
            return stored.read_plan(self.run).value_size if self.run else 0
        return 0

    @cached_property
    def losses(self) -> list[DiskLoss]:
        return sorted(disk_losses(self.history), key=_TIME)

    @cached_property
    def calls(self) -> list[Call]:
        load = phase_marks(self.history).get("load")
        return calls_of(self._recording[0], self.faults, load_start_ns=load.time if load else 0)

    def hit_by(self, fault: FaultSpan) -> Call | None:
        """Returns the call at which a fault was aimed, if any."""
        return next((call for call in self.calls if call.hit and call.hit.id == fault.id), None)

    @property
    def has_gaps(self) -> bool:
        """Whether some exchanges were left out, so that the absence of one shows nothing."""
        return any(exchanges.OMITTED_NOTE in note for note in self._recording[1])

    @cached_property
    def log(self) -> list[Entry]:
        return LogLines(self.run, _LOG_BYTES_MAX).entries if self.run else []

    def logged(self, start_ns: int, end_ns: int) -> list[Entry]:
        lines = (line for line in self.log if line.time_ns is not None and start_ns <= line.time_ns <= end_ns)
        return sorted((line for line in lines if line.kind == LOG), key=_TIME)

    def stops(self, node: str, start_ns: int, end_ns: int) -> list[FaultSpan]:
        """Returns the faults that stopped a node within a period, after which it started from its disk.

        A fault that impairs a node stops it later, if at all. Such a fault is returned with that time as its start.
        """
        if node not in self._stops:
            own = (self._as_stop(fault, node) for fault in self.faults if node in nodes_of(fault))
            self._stops[node] = sorted(filter(None, own), key=attrgetter("start_ns"))
        return [fault for fault in self._stops[node] if start_ns <= fault.start_ns <= end_ns]

    def _as_stop(self, fault: FaultSpan, node: str) -> FaultSpan | None:
        if node in fault.resolved.get(REPLACED, ()):
            return None
        if not fault.has(Effect.IMPAIRS):
            return fault if fault.has(Effect.RESTARTS) else None
        exits_ns = [line.time_ns or 0 for line in self._exits if line.node == node]
        during = [time_ns for time_ns in exits_ns if fault.injected_at_ns <= time_ns <= (fault.healed_at_ns or 0)]
        if during or fault.has(Effect.RESTARTS):
            return replace(fault, start_ns=during[-1] if during else fault.end_ns)
        return None

    @cached_property
    def _exits(self) -> list[Entry]:
        return [line for line in self.log if line.kind == PROGRAM and line.is_error]

    def disk_calls(self, node: str, start_ns: int, end_ns: int) -> list[DiskCall]:
        calls = self._calls_by_node[node]
        return calls[bisect_left(calls, start_ns, key=_TIME) : bisect_right(calls, end_ns, key=_TIME)]

    def has_disk_calls(self, start_ns: int, end_ns: int) -> bool:
        """Returns whether all disk calls of a period were recorded."""
        return self.disk.start_ns <= start_ns and end_ns <= self.disk.end_ns

    @cached_property
    def storing_nodes(self) -> set[str]:
        return {call.node for call in self.disk.calls if call.action == "write"}

    def stop_at(self, node: str, time_ns: int) -> FaultSpan | None:
        """Returns the fault that stopped a node at a time. A fault starts when its injection has been confirmed."""
        return next(iter(self.stops(node, time_ns, sys.maxsize)), None)

    @cached_property
    def disk(self) -> DiskCalls:
        return logs.read_disk_calls(self.run) if self.run else DiskCalls()

    @cached_property
    def _calls_by_node(self) -> defaultdict[str, list[DiskCall]]:
        calls = defaultdict(list)
        for call in self.disk.calls:
            calls[call.node].append(call)
        return calls

    @cached_property
    def _recording(self) -> tuple[list[Entry], list[str]]:
        return exchanges.read_exchanges(self.run) if self.run else ([], [])


# Plain words for faults: what splitbrain does, and a noun phrase for the result.
#
# Both are derived from the action in a fault's description, so the faults of any nemesis have them.

_FIELD = re.compile(r"\{(\w+)\}")
_VERB = re.compile(r"^\w+|(?<= and )[a-z]+(?= (?:the|it|them) )")

_DISK_ACTION = "Impair the disk of {nodes}"
_DISK_ACTIONS = {
    "full": "Fill the disk of {nodes}",
    "filling": "Fill the disk of {nodes}",
    "read-only": "Make the disk of {nodes} read-only",
    "hang": "Block the disk of {nodes}",
    "slow": "Slow down the disk of {nodes}",
    "error": "Fail the syncs of {nodes}",
}

_PACKET_ACTION = "Disturb the packets that {nodes} sends"
_PACKET_ACTIONS = {
    "loss": "Drop some packets from {nodes}",
    "duplicate": "Duplicate some packets from {nodes}",
    "reorder": "Reorder some packets from {nodes}",
    "rate_kbit": "Limit the bandwidth of {nodes}",
    "delay_ms": "Delay the packets from {nodes} by {delay_ms} ms",
}
"""The first field that a shape has names it. A reordering also has a delay."""

_PARTITION_ACTION = "Partition the network ({nodes})"
_CLOCK_ACTION = "Change the clock of {nodes}"

_NOUNS = {
    "Kill": "kill of",
    "Stop": "stop of",
    "Pause": "pause of",
    "Stall": "stall of",
    "Delay": "delay of",
    "Reset the": "reset of the",
    "Drop the": "lost",
    "Drop some": "loss of some",
    "Run the": "run of the",
    "Hold the": "late",
    "Cut the power of": "power loss on",
    "Change the clock of": "change of the clock of",
    "Set the clock of": "step of the clock of",
    "Fill the disk of": "full disk on",
    "Block the disk of": "hanging disk on",
    "Slow down the disk of": "slow disk on",
    "Fail the syncs of": "sync failure on",
    "Fail one disk call of": "failed disk call on",
}
"""The nouns for the first words of actions. Any other action is told as `a fault that …`."""


_OTHER_NOUN = "fault that"

_HIT_ACTIONS = {
    "lose-request": "Drop the request `{request}` from {caller} to {callee}",
    "lose-reply": "Drop the reply from {callee} to {caller}'s `{request}`",
    "hold-request": "Hold the request `{request}` from {caller} to {callee}",
    "hold-reply": "Hold the reply from {callee} to {caller}'s `{request}`",
    "stall-thread": "Stall a thread of {caller} after its `{request}` to {callee}",
} | {
    f"{verb.lower()}-{side}": f"{verb} {moment}"
    for verb in ("Kill", "Stop", "Pause", "Isolate")
    for side, moment in (
        ("caller", "{caller} before it gets {callee}'s reply to its `{request}`"),
        ("callee", "{callee} just after its reply to {caller}'s `{request}`"),
    )
}
"""The actions of a fault that has hit one request, by its behaviour."""

_HEAD_NOUN = re.compile(r"^.*?(?= (?:of|on|from|that|between|`))")


def faults_in_words(faults: Sequence[FaultSpan]) -> str:
    """Returns a noun phrase such as `a full disk on n1, then 3 kills of n1`. Faults that alternate have no order."""
    in_order = sorted(faults, key=attrgetter("injected_at_ns"))
    groups: dict[str, list[FaultSpan]] = {}
    for fault in in_order:
        groups.setdefault(_noun(fault), []).append(fault)
    phrases = [_counted(noun, group) for noun, group in groups.items()]
    is_in_order = in_order == [fault for group in groups.values() for fault in group]
    return ", then ".join(phrases) if is_in_order else joined(phrases)


def _counted(noun: str, faults: Sequence[FaultSpan]) -> str:
    if len(faults) == 1:
        return f"a {noun}{_moment(faults[0])}"
    if noun.startswith(_OTHER_NOUN):
        return f"a {noun} ({len(faults)} times)"
    return f"{len(faults)} {_HEAD_NOUN.sub(lambda head: _with_s(head[0]), noun, count=1)}"


def action_in_words(fault: FaultSpan) -> str:
    """Returns what splitbrain does, as in `cuts the power of n1`."""
    return _third_person(_filled(_action(fault), fault)) + _moment(fault)


def nodes_of(fault: FaultSpan) -> list[str]:
    return affected_nodes(fault.resolved, fault.nodes)


def pauses_nodes(fault: FaultSpan) -> bool:
    """Returns whether a fault is a pause, other than that of one thread at a file call."""
    return fault.has(Effect.PAUSES) and HELD_CALL not in fault.resolved


def _noun(fault: FaultSpan) -> str:
    """Names a fault, without an article and without the moment at which it was aimed."""
    action = _filled(_action(fault), fault)
    if any("former_address" in evidence.measured for evidence in fault.nodes.values()):
        action += " with a change of address"
    if fault.description.action.startswith(_PARTITION_ACTION):
        return f"partition that {action[0].lower()}{action[1:]}"
    for words, noun in _NOUNS.items():
        if action.startswith(f"{words} ") and len(_VERB.findall(action)) == 1:
            return noun + action.removeprefix(words)
    return f"{_OTHER_NOUN} {_third_person(action)}"


def _action(fault: FaultSpan) -> str:
    """Returns the action of a fault. A vague one is replaced with what the fault's parameters say."""
    if is_at_request(fault.resolved) and fault.resolved.get("behaviour") in _HIT_ACTIONS:
        return _HIT_ACTIONS[fault.resolved["behaviour"]]
    action = fault.description.action.removesuffix(" {moment}") or f"Inject {fault.family} into {{nodes}}"
    if action == _DISK_ACTION:
        return _DISK_ACTIONS.get(str(fault.resolved.get("kind")), action)
    if action == _CLOCK_ACTION and len(offsets_ms := fault.resolved.get("offsets_ms", {})) == 1:
        return "".join(f"{action} by {offset_ms / 1000:+,.3f} s" for offset_ms in offsets_ms.values())
    if action == _PARTITION_ACTION:
        return _cut(fault.resolved.get("drops"))
    plainer = next((words for field, words in _PACKET_ACTIONS.items() if field in _shape(fault)), _PACKET_ACTION)
    return action.replace(_PACKET_ACTION, plainer)


def _cut(drops: object) -> str:
    """Describes a partition. `drops` maps each node to the senders that cannot reach it."""
    if not isinstance(drops, Mapping) or not any(drops.values()):
        return "Cut the network"
    if sides := sides_of(drops):
        smallest, *others = sides
        rest = joined(node for side in others for node in side)
        return f"Cut {joined(smallest)} off from {rest}" + (" (which are split too)" if others[1:] else "")
    links = (f"from {joined(sorted(senders), 'or')} to {node}" for node, senders in sorted(drops.items()) if senders)
    return f"Cut the way {joined(links)}"


def _moment(fault: FaultSpan) -> str:
    """Returns the event for which a stop has waited, without the circumstances that follow it."""
    moment = str(fault.resolved.get("moment") or fault.resolved.get("aimed") or "")
    if not moment or moment.startswith("although no ") or not fault.has(Effect.RESTARTS):
        return ""
    event = re.split(r", | \(| and (?=just |while )", moment)[0]
    phase = IN_FIRST_START.removeprefix(",") if IN_FIRST_START in moment else ""  # no data is at stake then
    return f" {event}{phase}" + "".join(re.findall(r" \(on \S+\)$", moment))


def _filled(template: str, fault: FaultSpan) -> str:
    fields = {**_shape(fault), **fault.resolved, "nodes": nodes_of(fault) or ["no node"]}
    fields["request"] = str(fields.get("request")).partition(" HTTP")[0]  # the names of its fields follow
    return _FIELD.sub(lambda field: _plain(fields.get(field[1], field[0])), template)


def _shape(fault: FaultSpan) -> Mapping[str, object]:
    shape = fault.resolved.get("shape")
    return shape if isinstance(shape, Mapping) else {}


def _plain(value: object) -> str:
    if isinstance(value, list | tuple) and value:
        return joined(map(str, value))
    return f"{value:g}" if isinstance(value, float) else str(value)


def _third_person(action: str) -> str:
    return _VERB.sub(lambda verb: _with_s(verb[0].lower()), action)


def _with_s(word: str) -> str:
    if word.endswith("y") and word[-2:-1] not in "aeiou":
        return f"{word[:-1]}ies"
    return f"{word}es" if word.endswith(("s", "sh", "ch", "x")) else f"{word}s"


# Reads the IDs, the other values and the words in the message of a violation.

_CHARS_MAX = 1000
_IDS_MAX = 4
_SERIAL_DIGITS_MAX = 5

_TOKEN = re.compile(r"\w+(?:-\w+|(?<=\d)[.:]\d\w*)*")
_MEASURE = re.compile(r"\d+[.:]\d|\d+ ?(?:m?s|seconds|times|bytes)\b|\d{4}-\d\d-\d\d")
_NOUN = re.compile(r"([A-Za-z_]+)['\"]?[ :=#/]{1,2}$")
_COUNT = re.compile(r"(?<![su])(?<![Ii][Dd])s(?:: ?|=)$")  # as in "wrong prices: 1"
_CLUE_WORD = re.compile(r"[a-z]{3,}")
_FILLERS = frozenset({"the", "and", "are", "not", "for", "but", "from", "with", "failed", "assert", "error"})


@dataclass(frozen=True, slots=True)
class Clue:
    """A possible ID, with the `words` of its failure.

    A number in a sentence counts as an ID only in calls that have the same `noun`, as in "order 17".
    """

    id: str
    noun: str
    words: frozenset[str]

    @property
    def is_serial(self) -> bool:
        """Whether the ID is a small number, which may also be a quantity or the ID of something else."""
        return self.id.isdecimal() and len(self.id) <= _SERIAL_DIGITS_MAX

    @property
    def label(self) -> str:
        return f"{self.noun} {self.id}".lstrip()

    @property
    def pattern(self) -> re.Pattern[str]:
        return token_pattern(self.id)


def clues_of(anomaly: Anomaly) -> list[Clue]:
    """Returns the possible IDs, the most likely first."""
    details = anomaly.details
    if "test" in details:  # the log may be that of the whole command, with the failures of other tests
        title = str(details["test"]).rpartition(SEPARATOR)[2]
        own = (line for line in failed_checks(map(str, details.get("log") or ())) if title in line)
        lines = [anomaly.message.partition(" s: ")[2], *own]
    elif "command" in details:
        lines = [anomaly.message.partition(" s: ")[2], *failed_checks(map(str, details.get("log") or ()))]
    elif "message" in details:
        lines = [f"{details['message']} {details.get('details', '')}"]
    else:
        lines = [anomaly.message]
    texts = (SOURCE_LINE.sub("", line[:_CHARS_MAX]) for line in dict.fromkeys(lines))
    return [clue for text in texts for clue in _clues_in(text)][:_IDS_MAX]


def _clues_in(line: str) -> Iterator[Clue]:
    for token in _TOKEN.finditer(line):
        before, after = line[: token.start()], line[token.end() :]
        is_quoted = before.endswith(("'", '"')) and after.startswith(before[-1]) and after[1:2] != ":"
        is_id = is_quoted or values_in(token[0]) or RANDOM_WORD.match(line, token.start())
        if not is_id or _MEASURE.match(line, token.start()):
            continue
        clue = Clue(token[0], "", words_in(line) - _FILLERS)
        if not clue.is_serial or is_quoted or before.endswith(("[", "(", "{")):
            yield clue
        elif (noun := _NOUN.search(before)) and not _COUNT.search(before):
            yield Clue(clue.id, word_stem(noun[1]), clue.words)


def token_pattern(token: str) -> re.Pattern[str]:
    """Matches a token, unless it is a part of a longer word or number."""
    return re.compile(rf"(?<!\w)(?<!\d[-.:]){re.escape(token)}(?!\w|[-.:]\d)")


def tokens_in(text: str) -> list[str]:
    return _TOKEN.findall(text)


@lru_cache(maxsize=4096)  # most of the traffic is polls
def values_in(text: str) -> frozenset[str]:
    """Returns the tokens that contain a digit."""
    return frozenset(token for token in tokens_in(text) if not token.isalpha() and any(map(str.isdigit, token)))


def words_in(text: str) -> frozenset[str]:
    return frozenset(map(word_stem, _CLUE_WORD.findall(text.lower())))


def word_stem(name: str) -> str:
    """Returns `order` for `orders`, `order_id` and `orderId`. Returns nothing for `id`."""
    noun = re.sub(r"(?:^id|^ID|_id|Id|ID)s?$", "", name).lower()
    return re.sub(r"(?<=ss)es$|(?<!s)s$", "", noun)


# Puts values, lists and the names of files into a sentence.


def plain_value(value: object, chars_max: int) -> str:
    text = json.dumps(value, default=str).replace('"', "")
    return text if len(text) <= chars_max else f"{text[: chars_max - 1]}…"


def joined(parts: Iterable[str], word: str = "and") -> str:
    """Returns `a`, `a and b`, or `a, b and c`."""
    *first, last = parts
    return f"{', '.join(first)} {word} {last}" if first else last


def capitalized(text: str) -> str:
    return text[:1].upper() + text[1:]


def file_in_words(file: str) -> str:
    if file.endswith("/"):
        return {"/": "the whole disk"}.get(file, "the directory")
    if file.endswith(NAMELESS):
        return f"the removed file {file_in_words(file.removesuffix(NAMELESS))}"
    return f"`{posixpath.basename(file)}`"


@dataclass(frozen=True, slots=True)
class Step:
    """Something that happened. The `sentence` names its nodes itself; `node` and `peer` are for diagrams.

    `fault` is the ID of the fault that the step tells of.
    """

    time_ns: int
    sentence: str
    node: str = ""
    peer: str = ""
    is_trouble: bool = False
    fault: str = ""


@dataclass(frozen=True, slots=True)
class Story:
    """The steps that concern `subject`, in order.

    `headline` says what went wrong with the subject. It is empty if the violation's proof says that itself.
    """

    subject: str
    steps: Sequence[Step]
    headline: str = ""
