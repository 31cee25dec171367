"""A checker for the assertions that the system under test reports through the Antithesis SDKs.

An `always` assertion that is false and an `unreachable` assertion that is reached are violations. A single run cannot
violate a `sometimes` or `reachable` assertion. Campaigns and gates list the assertions that no run hit.
"""

from collections.abc import Mapping
from dataclasses import asdict
from typing import TYPE_CHECKING, Annotated, Any

from splitbrain.checkers.common.collection import ANOMALIES_MAX, count
from splitbrain.checkers.common.findings import at
from splitbrain.harness.basics.options import FLAG, Kind, Takes, declared
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Anomaly, Budget, Checker, Result
from splitbrain.harness.history import events
from splitbrain.harness.history.events import ASSERTION, ASSERTIONS, SDK, is_false_assertion, markers
from splitbrain.harness.history.operation import Operation

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History

LISTED_MAX = 1000
DETAILS_CHARS_SHOWN = 300

_MESSAGE = Kind("the message of an assertion", lambda value: isinstance(value, str))


class Assertions(Checker):
    """Assertions in the system's own code: no invariant is false, and no code that is marked unreachable runs.

    Args:
        require_hits: whether a gate is inconclusive if its runs miss an `always`, `sometimes` or `reachable` assertion.
        must_reach: the message of an assertion that each run must reach, or it is inconclusive.
    """

    @declared(ASSERTIONS)
    def __init__(
        self, *, require_hits: Annotated[bool, Takes(FLAG)] = True, must_reach: Annotated[str, Takes(_MESSAGE)] = ""
    ) -> None:
        self.require_hits = require_hits
        self.must_reach = must_reach

    def check(self, history: History, *, budget: Budget) -> Result:
        """Checks the assertions recorded in the history. `stats["assertions"]` lists them, violated ones first."""
        known = sorted(events.assertions(history), key=lambda one: (not one.violated, not one.hit))
        messages = list(markers(history, SDK))
        reached, missed = sum(one.hit for one in known), sum(one.is_missed for one in known)
        stats = {"reached": reached, "not_hit": missed, "assertions": [asdict(one) for one in known[:LISTED_MAX]]}
        violations: dict[tuple[Any, Any], Operation] = {}
        for op in markers(history, ASSERTION):
            if is_false_assertion(op.value):
                violations.setdefault((op.value.get("kind"), op.value.get("message")), op)
        if violations:
            anomalies = [_anomaly(op) for op in list(violations.values())[:ANOMALIES_MAX]]
            why = f"{len(violations):,} of {count(len(known), 'assertion')} violated"
            return Result(Verdict.FAIL, ASSERTIONS, anomalies, stats, why)
        if unreadable := [op for op in messages if op.value.get("type") == "unreadable"]:
            why = (
                f"an assertion of {unreadable[0].node or 'a node'} could not be read: {unreadable[0].value.get('text')}"
            )
            return Result(Verdict.INCONCLUSIVE, ASSERTIONS, (), stats, why)
        if nodes := dict.fromkeys(str(op.node) for op in messages if op.value.get("type") == "truncated"):
            why = f"a process on {', '.join(nodes)} overwrote another's output, so assertions may be missing"
            return Result(Verdict.INCONCLUSIVE, ASSERTIONS, (), stats, f"{why}: use an SDK that appends to its file")
        if not known and not messages:
            why = "no program reported anything through an Antithesis SDK"
            return Result(Verdict.INCONCLUSIVE, ASSERTIONS, (), stats, why)
        if self.require_hits and messages and not reached and any(one.kind == "always" for one in known):
            why = "the SDK declared assertions, but none was reached: give the system a load that reaches them"
            return Result(Verdict.INCONCLUSIVE, ASSERTIONS, (), stats, why)
        if self.must_reach and not any(assertion.hit and assertion.message == self.must_reach for assertion in known):
            why = f"the assertion {self.must_reach!r} was not reached"
            return Result(Verdict.INCONCLUSIVE, ASSERTIONS, (), stats, why)
        why = f"{count(reached, 'assertion')} held" + (f"; {missed:,} not hit in this run" if missed else "")
        return Result(Verdict.PASS, ASSERTIONS, (), stats, why)


def _anomaly(op: Operation) -> Anomaly:
    value: Mapping[str, Any] = op.value
    is_unreachable = value.get("kind") == "unreachable"
    where = f" at {value['location']}" if value.get("location") else ""
    text = str(value.get("details") or "")
    shown = text if len(text) <= DETAILS_CHARS_SHOWN else f"{text[:DETAILS_CHARS_SHOWN]}..."
    message = (
        f"{value.get('message')!r}{where} was {'reached' if is_unreachable else 'false'} on {op.node} at {at(op.time)}"
        + (f", with the details {shown}" if shown else "")
    )
    details = {
        name: value[name] for name in ("message", "location", "function", "program", "details") if value.get(name)
    }
    type = "unreachable-reached" if is_unreachable else "always-violated"
    return Anomaly(type, message, (op.index,), None, details | {"node": op.node, "time_s": op.time / 1e9})
