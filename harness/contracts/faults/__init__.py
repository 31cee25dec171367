"""Faults as recorded in the history: their time spans, evidence and affected nodes.

A nemesis records two operations per fault, `start-<family>` and `stop-<family>`. Both operations complete as `info`.
Their values are these JSON objects:

    start, invoked    {"fault": "partition-1", "draw": {"grudge": "majority"}, "description": {"effects": ["cuts"]}}
    start, completed  {"fault": ..., "draw": ..., "description": ..., "resolved": {"drops": {"n3": ["n1", "n2"]}},
                       "nodes": {"n3": EVIDENCE}}
    stop, invoked     {"fault": "partition-1"}
    stop, completed   {"fault": ..., "nodes": {"n3": EVIDENCE}}

EVIDENCE is `{"status": "applied" | "skipped" | "indeterminate", "measured": {...}, "why": "..."}`. `draw` holds the
randomly chosen parameters of the fault, and `resolved` names the affected nodes. For a partition, `resolved` has the
field `drops`, which maps each node to the senders that cannot reach it. For other faults, `resolved` has the field
`nodes`, a list of names. A fault is active from the completion of `start` to the invocation of `stop`.

`description` is the recorded part of a `FaultDescription`. It is left out if it equals the one that format 1 implies
(`description.implied`). faults.jsonl always has it.

A completion with an `error` means that injecting or healing failed, so the fault may be partly active. A fault may be
healed more than once. The fault counts as active until the first `stop`, and as possibly active until the first
successful `stop`.
"""

from splitbrain.harness.contracts.faults.description import Effect, FaultDescription
from splitbrain.harness.contracts.faults.evidence import Evidence, Status
from splitbrain.harness.contracts.faults.fault import Fault, FaultSpan, Injection, family_of
from splitbrain.harness.contracts.faults.marks import load_end_ns, nemesis_ops, phases
from splitbrain.harness.contracts.faults.reading import spans

__all__ = [
    "Effect",
    "Evidence",
    "Fault",
    "FaultDescription",
    "FaultSpan",
    "Injection",
    "Status",
    "family_of",
    "load_end_ns",
    "nemesis_ops",
    "phases",
    "spans",
]
