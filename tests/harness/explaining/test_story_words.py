"""Faults have plain names, and a message is quoted by the fields that matter."""

import json
from typing import Any

import pytest

from splitbrain.harness.contracts.aimed_faults import description_of_hit
from splitbrain.harness.explaining.fault_words import faults_in_words
from splitbrain.harness.explaining.words import quoted
from splitbrain.harness.history.faults import FaultDescription, FaultSpan, Status


def fault(family: str, at_ns: int = 0, description: FaultDescription | None = None, **resolved: Any) -> FaultSpan:
    resolved = {"nodes": ["n1"]} | resolved
    return FaultSpan(
        f"{family}-1", family, at_ns, at_ns, at_ns, at_ns, {}, resolved, {}, Status.APPLIED, "", (), description
    )


HIT = {"caller": "worker1", "callee": "redis", "request": "EVALSHA", "behaviour": "lose-reply", "summary": "lost"}
OWN = FaultDescription(action="Flush the cache of {nodes}")

NAMES = {
    "a full disk on n1, then a kill of n1": [fault("kill", 2), fault("disk", 1, kind="filling")],
    "3 power losses on n1": [fault("power", at_ns) for at_ns in range(3)],
    "a power loss on n1 just after a rename to `db`": [
        fault("power", moment="just after a rename to `db`, soon after `tmp` was created")
    ],
    "a power loss on n1 just after `db` was created in the first start": [
        fault("power", moment="just after `db` was created, in the first start (the disk kept every change)")
    ],
    "a partition that cut n3 off from n1 and n2": [
        fault("partition", drops={"n3": ["n1", "n2"], "n1": ["n3"], "n2": ["n3"]})
    ],
    "a partition that cut the way from n2 to n1": [fault("partition", drops={"n1": ["n2"]})],
    "a delay of the packets from n1 by 450 ms": [fault("packet", shape={"delay_ms": 450.0})],
    "a change of the clock of n1 by -1.500 s": [fault("clock", offsets_ms={"n1": -1500})],
    "a lost reply from redis to worker1's `EVALSHA`": [fault("sweep", 0, description_of_hit("lose-reply"), **HIT)],
    "a fault that flushes the cache of n1": [fault("flush", 0, OWN)],
    "a fault that flushes the cache of n1 (2 times)": [fault("flush", 0, OWN), fault("flush", 1, OWN)],
    "a fault that injects gremlin into n1": [fault("gremlin")],
}


@pytest.mark.parametrize("name", NAMES)
def test_faults_are_named_in_order_of_time(name: str) -> None:
    assert faults_in_words(NAMES[name]) == name


QUOTATIONS = {
    "short": ('200 OK {"id":57}', "`{id: 57}`"),
    "record": (
        json.dumps({"term": 4, "entries": [{"item": item, "removed": True} for item in range(50, 70)]}),
        "`{term: 4, entries: […, {item: 57, removed: true}, …]}`",
    ),
    "fields": (
        '{"index":3,"comment":"nothing that matters in this story","more":"neither","last":"no","value":57}',
        "`{index: 3, comment: nothing that matters in this story, more: neither, …, value: 57}`",
    ),
    "list": (f"PUT /guests {list(range(20, 50))}", "`PUT /guests […, 38, 39, 40, 41, 42, 43, 44, 45, 46, 47, 48, 49]`"),
    "padded": (f"PUT /kv/4 v57-0{'a' * 500}", "`PUT /kv/4 v57-…`"),
}


@pytest.mark.parametrize(("text", "expected"), QUOTATIONS.values(), ids=QUOTATIONS)
def test_a_quotation_keeps_whole_fields_and_the_value(text: str, expected: str) -> None:
    assert quoted(text, 60, ["57"]) == expected


@pytest.mark.parametrize("text", ["[" * 900, "{" + "a" * 900, "x" * 900, "]}, " * 200, '{"a":' * 150], ids=range(5))
def test_a_malformed_message_is_quoted_briefly(text: str) -> None:
    assert len(quoted(text, 60, ["57"])) <= 120
