"""Plain words for faults: what splitbrain does, and a noun phrase for the result.

Both are derived from the action in a fault's description, so the faults of any nemesis have them.
"""

import re
from collections.abc import Mapping, Sequence
from operator import attrgetter

from splitbrain.harness.contracts.abilities import HELD_CALL, REPLACED, WAITED_S
from splitbrain.harness.contracts.aimed_faults import IN_FIRST_START, is_at_request
from splitbrain.harness.explaining.words import joined
from splitbrain.harness.history.faults import Effect, FaultSpan
from splitbrain.harness.timeline.entries import PROMPT_NS, affected_nodes, seconds, sides_of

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
    "Toggle the clock of": "toggling of the clock of",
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


def fault_sentence(fault: FaultSpan) -> tuple[int, str]:
    """Returns when splitbrain injects a fault, and what it does then. It never says that this caused the failure."""
    sentence = f"splitbrain {_third_person(_filled(_action(fault), fault))}{_moment(fault)}{_ending(fault)}"
    # A stop without a signal may have waited for its moment, and begins when it is confirmed.
    is_stop = fault.has(Effect.RESTARTS) and not fault.has(Effect.IMPAIRS) and "signal" not in fault.resolved
    if is_stop or HELD_CALL in fault.resolved:
        return fault.start_ns - round(fault.resolved.get(WAITED_S, 0) * 1e9), sentence
    if not fault.has(Effect.RESTARTS) and fault.start_ns - fault.injected_at_ns > PROMPT_NS:
        sentence += f" (in effect by {seconds(fault.start_ns)})"
    return fault.injected_at_ns, sentence


def _ending(fault: FaultSpan) -> str:
    if fault.has(Effect.IMPAIRS) and fault.has(Effect.RESTARTS):
        return f", and cuts the power at {seconds(fault.end_ns)}"
    if fault.has(Effect.SKEWS) and fault.draw.get("kind") == "reset":
        return ""
    if fault.has(Effect.SKEWS) and fault.description.undo and "period_ms" not in fault.resolved:
        return f"; the time jumps to its true value at {seconds(fault.end_ns)}"  # that is often the jump that matters
    if not fault.has(Effect.RESTARTS):
        return f", until {seconds(fault.end_ns)}" if fault.description.undo else ""
    nodes = nodes_of(fault)
    if killed := fault.resolved.get("killed_after_grace"):
        return f", and kills {joined(killed)} at {seconds(fault.start_ns)}"
    if "signal" in fault.resolved:
        return f"; {'it has' if len(nodes) == 1 else 'they have'} exited by {seconds(fault.start_ns)}"
    if REPLACED in fault.resolved:
        return _ending_of_one_process(fault)
    restart = f", and restarts {'it' if len(nodes) == 1 else 'them'} at {seconds(fault.end_ns)}"
    moved = [evidence.measured for evidence in fault.nodes.values() if "former_address" in evidence.measured]
    moves = [f"{move['address']} instead of {move['former_address']}" for move in moved]
    return f"{restart} with the address {joined(moves)}" if moves else restart


def _ending_of_one_process(fault: FaultSpan) -> str:
    stopped = [node for node in nodes_of(fault) if node not in fault.resolved[REPLACED]]
    if not stopped:
        return f"; a new process has replaced it by {seconds(fault.start_ns)}"
    down = f"from {seconds(fault.start_ns)} until a restart at {seconds(fault.end_ns)}"
    return f"; it is not replaced on {joined(stopped)}, where all processes are down {down}"


def nodes_of(fault: FaultSpan) -> list[str]:
    return affected_nodes(fault.resolved, fault.nodes)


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
    if fault.has(Effect.SKEWS) and (toggling := _toggling(fault)):
        return toggling
    if action == _CLOCK_ACTION and len(offsets_ms := fault.resolved.get("offsets_ms", {})) == 1:
        return "".join(f"{action} by {offset_ms / 1000:+,.3f} s" for offset_ms in offsets_ms.values())
    if action == _PARTITION_ACTION:
        return _cut(fault.resolved.get("drops"))
    plainer = next((words for field, words in _PACKET_ACTIONS.items() if field in _shape(fault)), _PACKET_ACTION)
    return action.replace(_PACKET_ACTION, plainer)


def _toggling(fault: FaultSpan) -> str:
    """Describes a clock that does not stay wrong: it jumps to and fro, or returns at once."""
    offsets = ", ".join(f"{offset_ms / 1000:+,.3f} s" for offset_ms in fault.resolved.get("offsets_ms", {}).values())
    if "period_ms" in fault.resolved:
        return f"Toggle the clock of {{nodes}} between the true time and {offsets} every {{period_ms}} ms"
    return f"Change the clock of {{nodes}} by {offsets} for an instant" if fault.draw.get("kind") == "reset" else ""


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
