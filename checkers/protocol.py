# mypy: disallow-any-explicit
"""The Maelstrom protocol: nodes write only valid messages, responses are well-formed, and no node exits unexpectedly.

The checker applies only to nodes that speak the Maelstrom protocol on standard output. The run records invalid output,
and clients record malformed responses. Late and duplicate responses are counted but are not violations.
"""

from pathlib import Path
from typing import TYPE_CHECKING, Annotated

from splitbrain.checkers.common.collection import ANOMALIES_MAX, count
from splitbrain.harness.basics.options import Kind, Takes, declared
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.clusters.maelstrom import FOLDER, SUMMARY
from splitbrain.harness.contracts.checker import Anomaly, Budget, Checker, Result
from splitbrain.harness.documents import reading
from splitbrain.harness.documents.run_files import NetworkSummary, ProtocolProblem
from splitbrain.harness.history.answers import client_answers
from splitbrain.harness.history.operation import Type
from splitbrain.harness.verdicts.crashes import Crash, crashes

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History

LINE_BYTES_MAX = 300

MALFORMED = "malformed answer"
"""The error `type` of an operation whose response was malformed."""

_FOLDER = Kind("a folder", lambda value: isinstance(value, str | Path) and value != "")


class Protocol(Checker):
    """The Maelstrom protocol: nodes write only valid messages, and no node exits unexpectedly.

    The checker also reports the number of messages between nodes per client operation.

    Args:
        logs: directory of the run's logs; by default, the logs that the run collected.
    """

    @declared("protocol")
    def __init__(self, *, logs: Annotated[str | Path | None, Takes(_FOLDER)] = None) -> None:
        self.logs = None if logs is None else Path(logs)

    def with_logs(self, folder: Path) -> Protocol:
        """Returns a checker that reads the logs in `folder`, unless the option `logs` is set."""
        return self if self.logs is not None else Protocol(logs=folder)

    def check(self, history: History, *, budget: Budget) -> Result:
        """Checks the run's message summary, malformed responses and crashes.

        `stats` has `messages` (between nodes), `messages_per_operation`, `late_answers` and `malformed`. The result is
        inconclusive if the run saved no message summary. Raises `UsageError` if the summary cannot be read.
        """
        summary = reading.read_if_present(NetworkSummary, self.logs / FOLDER / SUMMARY) if self.logs else None
        if summary is None:
            return Result(Verdict.INCONCLUSIVE, "protocol", (), {}, "the run has no record of the nodes' messages")
        found = [_noted(problem) for problem in summary["problems"]] + _malformed(history) + self._crashes(history)
        operations = len(client_answers(history))
        each = summary["between_nodes"] / max(1, operations)
        stats = {
            "messages": summary["between_nodes"],
            "messages_per_operation": round(each, 3),
            "late_answers": summary["late_answers"],
            "malformed": len(found),
        }
        if found:
            return Result(Verdict.FAIL, "protocol", found[:ANOMALIES_MAX], stats, found[0].message)
        late = f"; {count(summary['late_answers'], 'answer')} came late or twice" if summary["late_answers"] else ""
        why = f"{summary['between_nodes']:,} messages between nodes, {each:.4g} for each operation, all of them valid"
        return Result(Verdict.PASS, "protocol", (), stats, why + late)

    def _crashes(self, history: History) -> list[Anomaly]:
        """Returns an anomaly for each node that crashed on its own. The message quotes the node's last log line."""
        assert self.logs is not None, "the message summary was read from the logs directory"
        return [_crashed(crash, self.logs) for crash in crashes(history)]


def _crashed(crash: Crash, logs: Path) -> Anomaly:
    details = {"node": crash.node, "time_s": crash.found_ns / 1e9}
    return Anomaly("crash", f"{crash}{_last_line(logs / crash.node)}", (), details=details)


def _last_line(logs: Path) -> str:
    for log in sorted(logs.glob("*.log")):
        lines = log.read_bytes()[-LINE_BYTES_MAX:].decode("utf-8", "replace").split("\n")
        if last := next((line.strip() for line in reversed(lines) if line.strip()), ""):
            return f"; the last line of its log is: {last}"
    return "; its log is empty"


def _noted(problem: ProtocolProblem) -> Anomaly:
    often = f" ({problem['count']:,} times)" if problem["count"] > 1 else ""
    return Anomaly("malformed-message", f"{problem['node']}: {problem['text']}{often}", ())


def _malformed(history: History) -> list[Anomaly]:
    """Returns the first malformed response for each node and operation type."""
    found: dict[str, Anomaly] = {}
    for op in (history[row] for row, kind in enumerate(history.types()) if kind == Type.INFO):
        if isinstance(op.error, dict) and op.error.get("type") == MALFORMED:
            kind = f"{op.node} {op.f}"
            found.setdefault(kind, Anomaly("malformed-answer", f"{op.node}: {op.error.get('text')}", (op.index,)))
    return list(found.values())
