"""Replicas: after all faults are healed, the nodes' own copies of the data are equal.

After the final reads, the harness polls every node for its local data until the copies agree or a timeout expires. The
harness then records the remaining differences (see `harness.running.execution._observing.replicas`). Final reads miss
most such differences for two reasons: reads go through the store's protocol, and a later write hides the loss of an
earlier write.
"""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any

from splitbrain.harness.contracts.checker import Anomaly, Budget, Result
from splitbrain.harness.contracts.faults import nemesis_ops
from splitbrain.harness.contracts.operation import REPLICAS
from splitbrain.harness.contracts.option_signatures import declared
from splitbrain.harness.contracts.verdict import Verdict

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History


class ReplicasAgree:
    """Replicas: after all faults are healed, the nodes' own copies of the data are equal."""

    @declared("replicas-agree")
    def __init__(self) -> None:
        pass

    def check(self, history: History, *, budget: Budget) -> Result:
        """Checks whether the nodes' local data was equal when the harness compared it at the end of the run.

        `stats` has `same` and `different`: the numbers of entries on which the nodes agree and disagree.
        """
        recorded = [op for op in nemesis_ops(history) if op.f == REPLICAS and isinstance(op.value, Mapping)]
        if not recorded:
            why = "no comparison is recorded: the target cannot read a node's local copy, or the run ended early"
            return Result(Verdict.INCONCLUSIVE, "replicas-agree", why=why)
        value: Mapping[str, Any] = recorded[-1].value
        different = len(value["different"]) + value["left_out"]
        stats = {"same": value["same"], "different": different}
        if different:
            anomalies = _anomalies(value["different"])
            why = f"{different:,} of {value['same'] + different:,} entries differ between nodes; {anomalies[0].message}"
            return Result(Verdict.FAIL, "replicas-agree", anomalies, stats, why)
        if value["unanswered"] or len(value["answered"]) < 2:
            silent = ", ".join(value["unanswered"]) or "all nodes but one"
            why = f"no copy to compare from {silent}"
            return Result(Verdict.INCONCLUSIVE, "replicas-agree", (), stats, why)
        why = f"all {len(value['answered'])} nodes hold the same {value['same']:,} entries"
        return Result(Verdict.PASS, "replicas-agree", (), stats, why)


def _anomalies(different: Mapping[str, Mapping[str, str | None]]) -> list[Anomaly]:
    """Returns the anomalies for the entries on which the nodes disagree.

    One node often differs in many entries. Entries therefore share an anomaly if the same groups of nodes disagree
    about them.
    """
    entries: dict[tuple[tuple[str, ...], ...], list[str]] = {}
    for name, held in sorted(different.items()):
        entries.setdefault(_groups(held), []).append(name)
    return [_anomaly(groups, names, different) for groups, names in entries.items()]


def _groups(held: Mapping[str, str | None]) -> tuple[tuple[str, ...], ...]:
    by_text: dict[str | None, list[str]] = {}
    for node, text in sorted(held.items()):
        by_text.setdefault(text, []).append(node)
    return tuple(map(tuple, by_text.values()))


def _anomaly(
    groups: tuple[tuple[str, ...], ...], names: Sequence[str], different: Mapping[str, Mapping[str, str | None]]
) -> Anomaly:
    name, more = names[0], len(names) - 1
    held = "; ".join(f"{_text(different[name][nodes[0]])} on {', '.join(nodes)}" for nodes in groups)
    others = f" (and {more:,} more {'entry differs' if more == 1 else 'entries differ'} likewise)" if more else ""
    details = {"values": {name: dict(different[name]) for name in names}}
    return Anomaly("different-replicas", f"after healing, {_text(name)} is {held}{others}", details=details)


def _text(text: str | None) -> str:
    """Formats a name or value for a message.

    Text is quoted if it would otherwise be invisible or look like an absent entry.
    """
    if text is None:
        return "missing"
    return json.dumps(text, ensure_ascii=False) if text in ("", "missing") or text != text.strip() else text
