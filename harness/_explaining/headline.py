# mypy: disallow-any-explicit
"""Describes a violation in one sentence.

A checker's message is exact, but hard to read: it has transactions as JSON, the numbers of processes, and milliseconds.
"""

from __future__ import annotations

import json
import re

from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.contracts.history import History
from splitbrain.harness.judging.witness import invocations_of
from splitbrain.harness.running._timeline.history_entries import cycle_steps, transaction_names
from splitbrain.harness.running._timeline.missed import MissedValue, missed_value

STEPS_MAX = 3
"""A sentence describes each edge of a cycle only if the cycle has at most this many edges."""

MESSAGE_CHARS_MAX = 4000
"""Maximum length of a message that `plain` rewrites."""

_TRANSACTION = re.compile(r'\[\["[^"]{1,40}",.{1,400}?\] \((process -?\d+)\)', re.DOTALL)

_NAMED = re.compile(r"(T1 = \[\[.{1,4000}?\(process -?\d+\))\. (T\d+ comes before .+)", re.DOTALL)
"""Matches a message that first names its transactions ("T1 = ...") and then explains their order."""

_PROCESS = re.compile(r"\b([Pp])rocess (\d{1,10})\b")
_MILLISECONDS = re.compile(r"(?<![\w.,])(\d[\d,]{0,20}(?:\.\d+)?) ms\b")
_WAITED = re.compile(r"; splitbrain waited \d+ s for the system to settle$")

_EDGES = {
    "ww": "{start} wrote{key} before {end}",
    "wr": "{end} read what {start} wrote{key}",
    "rw": "{start} did not see what {end} wrote{key}",
    "process": "{start} came before {end} in the same process",
    "realtime": "{start} ended before {end} began",
}
_OTHER_EDGE = "{start} comes before {end}"


def headline(history: History, anomaly: Anomaly) -> str:
    """Says what went wrong. If a read has missed a value, it names the one that the violation's story follows."""
    if (missed := missed_value(history, anomaly)) and missed.read.is_read:
        return _of_missed_value(missed)
    text = sentence(history, anomaly)
    if "command" in anomaly.details or not anomaly.ops:
        return text  # it quotes the user's test or program
    text = in_seconds(_naming_clients(_WAITED.sub("", text), history, anomaly))
    is_key_named = anomaly.key is None or re.search(rf"[a-z] [\"`]?{re.escape(anomaly.key)}(?![\w.,]\d|\w)", text)
    return re.sub(r"^key ", "Key ", text) if is_key_named else f"Key {anomaly.key}: {text}"


def sentence(history: History, anomaly: Anomaly) -> str:
    """Describes an anomaly in one sentence. Transactions in a cycle are named T1, T2, as in the diagram."""
    steps = cycle_steps(history, anomaly)
    if not steps:
        return plain(anomaly.message)
    if len(steps) > STEPS_MAX:
        return f"{len(steps)} transactions depend on one another in a cycle, so no order of them explains the history."
    names, edges = transaction_names(steps), []
    for start, end, step in steps:
        key = "" if step.get("key") is None else f" to key {step['key']}"
        edge = _EDGES.get(str(step.get("kind")), _OTHER_EDGE)
        edges.append(edge.format(start=names[start], end=names.get(end, "?"), key=key))
    return f"{', and '.join(edges)}: a cycle, so no order of these transactions explains the history."


def plain(text: str) -> str:
    """Shortens a checker's message. Each transaction is identified by its process instead of its full JSON."""
    if len(text) > MESSAGE_CHARS_MAX:
        return text
    found = _TRANSACTION.sub(r"\1", _NAMED.sub(r"\2 \1.", text))
    return found[:1].upper() + found[1:] if text.startswith("[[") else found


def _of_missed_value(missed: MissedValue) -> str:
    """Calls the value lost only if the run counts it as a lost write."""
    write, read = missed.write, missed.read
    key = "" if write.key is None else f" of key {write.key}"
    subject = f"The deletion{key}" if write.value is None else f"The value {write.value}{key}"
    reader = read.node or "a read"
    answer = "nothing" if read.value is None else f"the older {json.dumps(read.value, default=str)}"
    reply = f"returned {answer}" if write.replaces else "answered a read without it"
    if missed.is_lost:
        return f"{subject} was acknowledged, and then lost: {reader} {reply}."
    return f"{subject} had been {'acknowledged' if write.is_ok else 'read'}, but {reader} then {reply}."


def _naming_clients(text: str, history: History, anomaly: Anomaly) -> str:
    """Names each client of the proof by its node, because its number tells a reader nothing."""
    nodes = {str(history[row].process): history[row].node for row in invocations_of(history, anomaly)}
    mentioned: list[str] = []

    def named(process: re.Match[str]) -> str:
        number = process[2]
        if not nodes.get(number):
            return process[0]
        if mentioned[-1:] == [number]:
            name = "the same client"
        elif number in mentioned:
            name = "the first client" if number == mentioned[0] else f"that client of {nodes[number]}"
        else:
            is_second = any(nodes[other] == nodes[number] for other in mentioned)
            name = f"{'another' if is_second else 'a'} client of {nodes[number]}"
        mentioned.append(number)
        return name[0].upper() + name[1:] if process[1] == "P" else name

    return _PROCESS.sub(named, text)


def in_seconds(text: str) -> str:
    """Converts milliseconds to seconds with three decimals, as in a story. A shorter time keeps its digits."""

    def converted(time: re.Match[str]) -> str:
        milliseconds = float(time[1].replace(",", ""))
        return f"{milliseconds / 1000:.{6 if 0 < milliseconds < 1 else 3}f} s"

    return _MILLISECONDS.sub(converted, text)
