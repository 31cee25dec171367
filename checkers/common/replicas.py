"""Replicas: after all faults are healed, the nodes' own copies of the data are equal.

After the final reads, the harness polls every node for its local data until the copies agree or a timeout expires. The
harness then records the remaining differences (see `harness.observers.replicas`). Final reads miss
most such differences for two reasons: reads go through the store's protocol, and a later write hides the loss of an
earlier write. A database's copies are read key by key instead (`harness.observers.replicas`), standbys included.
"""

import json
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from splitbrain.harness.basics.options import declared
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Anomaly, Budget, Checker, Result
from splitbrain.harness.contracts.target import is_by_reads, recorded_comparison

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History


class ReplicasAgree(Checker):
    """Replicas: after all faults are healed, the nodes' own copies of the data are equal."""

    @declared("replicas-agree")
    def __init__(self) -> None:
        pass

    def check(self, history: History, *, budget: Budget) -> Result:
        """Checks whether the nodes' local data was equal when the harness compared it at the end of the run.

        `stats` has `same` and `different`: the numbers of entries on which the nodes agree and disagree.
        """
        value = recorded_comparison(history)
        if value is None:
            why = (
                "no comparison is recorded: the target cannot read a node's local copy, "
                "the plan turns `extra_reads` off, or the run ended early"
            )
            return Result(Verdict.INCONCLUSIVE, "replicas-agree", why=why)
        result = _judged(value)
        unread = [f"{node} was not read, because {why}" for node, why in value.get("unread", {}).items()]
        return replace(result, why="; ".join([result.why, *unread]))


def _judged(value: Mapping[str, Any]) -> Result:
    different = len(value["different"]) + value["left_out"]
    stats = {"same": value["same"], "different": different}
    entries = "keys" if is_by_reads(value) else "entries"
    if different:
        anomalies = _anomalies(value["different"])
        share = f"{different:,} of {value['same'] + different:,} {entries}"
        if value.get("changing"):
            why = f"the copies were still changing when the wait ended, and differed in {share}: raise `patience`"
            return Result(Verdict.INCONCLUSIVE, "replicas-agree", (), stats, why)
        why = f"{share} differ between nodes"
        if is_by_reads(value):
            why = f"the nodes still differ after the time to recover, in {share}: {_sides(value['different'])}"
        return Result(Verdict.FAIL, "replicas-agree", anomalies, stats, f"{why}; {anomalies[0].message}")
    if value["unanswered"] or len(value["answered"]) < 2:
        errors = value.get("errors", {})
        silent = [f"{node} ({errors[node]})" if node in errors else node for node in value["unanswered"]]
        why = f"no copy to compare from {', '.join(silent)}" if silent else "fewer than two copies were read"
        return Result(Verdict.INCONCLUSIVE, "replicas-agree", (), stats, why, is_outage=bool(errors))
    if not value["same"]:
        return Result(Verdict.INCONCLUSIVE, "replicas-agree", (), stats, "no two nodes hold an entry to compare")
    why = f"all {len(value['answered'])} nodes hold the same {value['same']:,} {entries}"
    return Result(Verdict.PASS, "replicas-agree", (), stats, why)


def _sides(different: Mapping[str, Mapping[str, str | None]]) -> str:
    """Names the groups of nodes that disagree most often, as in `n1, n3 against n2`."""
    [(groups, _)] = Counter(map(_groups, different.values())).most_common(1)
    return " against ".join(", ".join(nodes) for nodes in groups)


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
