"""The operations of a run as a pandas frame."""

import os
from bisect import bisect_right
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from splitbrain.harness.compare.evidence import load_span_ns
from splitbrain.harness.compare.measure import staleness_of_reads
from splitbrain.harness.contracts.checker import Budget
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.history.answers import client_answers
from splitbrain.harness.history.faults import Effect, Status, fault_spans
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import Type
from splitbrain.harness.plans import stored
from splitbrain.harness.plans.factories import make
from splitbrain.harness.verdicts.judge import Checks
from splitbrain.harness.verdicts.partition_sides import Regime, Side, regimes

if TYPE_CHECKING:
    import pandas

_COLUMNS = {
    "f": "string",
    "key": "string",
    "node": "string",
    "value": "object",
    "result": "object",
    "sent_s": "Float64",
    "latency_ms": "Float64",
    "outcome": "string",
    "served": "boolean",
    "stale": "boolean",
    "in_load": "boolean",
    "side": "string",
}
"""The columns of the frame. Their types can hold a missing value."""

_LABELLED = (Side.MAJORITY, Side.MINORITY)


def operations(run: str | os.PathLike[str]) -> pandas.DataFrame:
    """Returns a frame with one row for each client operation of a stored run, indexed by its invocation's event.

    `value` is what was asked, and `result` what an `ok` operation returned. `outcome` is `ok`, `fail` or `info`.
    `served` also covers a refusal that reports the data, such as "sold out". `in_load` is false for probes and final
    reads. `side` is `majority` or `minority` if the operation was sent during a partition.

    What is unknown is missing: the latency of an operation without a definite outcome, the side outside partitions, and
    `stale` for anything but a successful read of the load that the workload can judge.

    Raises `UsageError` if the directory holds no run, and `HistoryError` if its history is damaged.
    """
    import numpy as np
    import pandas as pd

    folder = RunFolder.find(Path(run))
    plan, history = stored.read_plan(folder), History.read(folder.history)
    answers = client_answers(history)
    workload = make("workloads", plan.workload, concurrency=plan.concurrency)
    stale = staleness_of_reads(Checks(history, workload, Budget())) or {}
    cuts = [fault for fault in fault_spans(history) if fault.has(Effect.CUTS) and fault.status is not Status.SKIPPED]
    load_start_ns, load_end_ns = load_span_ns(history)

    events = history.to_pandas()
    sent = events.loc[np.asarray(answers.index)].rename_axis("event")
    completions = np.asarray(history.column("completion"))[events.index.get_indexer(sent.index)]
    ended = events.iloc[completions].set_axis(sent.index)  # a row is arbitrary unless its operation `has_ended`
    has_ended = pd.Series(completions >= 0, sent.index)
    columns = {
        "f": sent["f"],
        "key": sent["key"],
        "node": sent["node"],
        "value": sent["value"],
        "result": ended["value"].where(has_ended & (ended["type"] == Type.OK.label), None),
        "sent_s": sent["time"] / 1e9,
        "latency_ms": ((ended["time"] - sent["time"]) / 1e6).where(has_ended & (ended["type"] != Type.INFO.label)),
        "outcome": ended["type"].where(has_ended),
        "served": np.asarray(answers.served, dtype=bool),
        "stale": pd.Series(stale, dtype="boolean"),
        "in_load": sent["time"].between(load_start_ns, load_end_ns, inclusive="left"),
        "side": _sides(sent, regimes(cuts, plan.node_names)),
    }
    return pd.DataFrame(columns, sent.index).astype(_COLUMNS)


def _sides(sent: pandas.DataFrame, timeline: Sequence[Regime]) -> list[str | None]:
    starts_ns = [regime.start_ns for regime in timeline]
    labels = [
        {node: side.value for node, side in regime.sides.items() if regime.faults and side in _LABELLED}
        for regime in timeline
    ]
    requests = zip(sent["time"], sent["node"], strict=True)
    return [labels[bisect_right(starts_ns, time_ns) - 1].get(node) for time_ns, node in requests]
