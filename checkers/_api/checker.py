"""The checker `api`."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Annotated, Any

from splitbrain.checkers._api import anomalies, bug_report, deferred_writes, evidence
from splitbrain.checkers._api.evidence import Extent
from splitbrain.checkers._api.operations import CREATE, LIST, Usage, parse, shows_service
from splitbrain.checkers._api.registers import Undecided
from splitbrain.checkers._api.violations import Violation, Violations
from splitbrain.checkers.requests import Request
from splitbrain.harness.contracts._load.learning import OUTDATED
from splitbrain.harness.contracts.checker import Budget, Result
from splitbrain.harness.contracts.faults import FaultSpan, Status, spans
from splitbrain.harness.contracts.option_signatures import Kind, Takes, declared
from splitbrain.harness.contracts.verdict import Verdict

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History

_REASONS_SHOWN = 3


def _are_anomalies(value: Any) -> bool:
    names = value if isinstance(value, list | tuple) else [value]
    return bool(names) and all(name in anomalies.ALL for name in names)


_ANOMALIES = Kind(f"one or more of {', '.join(anomalies.ALL)}", _are_anomalies)
_ACCEPTED = Kind(
    "a map from anomalies to lists of resources",
    lambda value: isinstance(value, Mapping) and all(isinstance(names, list | tuple) for names in value.values()),
)
_EXTENT = Kind(
    "left to the workload", lambda value: isinstance(value, Mapping) and value.keys() == vars(Extent()).keys()
)


class Api:
    """The resources of an HTTP API keep their acknowledged creates, updates and deletes.

    The anomalies are `lost-item`, `wrong-list`, `revived-item`, `lost-update` and `partial-write`. They count only if
    they remain after the system has settled. `stale-read` is a read that was wrong for a while. Each resource has at
    most one anomaly of each kind.

    Args:
        check: the anomalies to look for; all except `stale-read` by default.
        accepted: for each anomaly, the resources in which it is accepted; the workload sets it.
        extent: what was learned of the API; the workload sets it.
    """

    @declared("api")
    def __init__(
        self,
        *,
        check: Annotated[str | Sequence[str], Takes(_ANOMALIES)] = anomalies.LASTING,
        accepted: Annotated[Mapping[str, Sequence[str]] | None, Takes(_ACCEPTED)] = None,
        extent: Annotated[Mapping[str, Any] | None, Takes(_EXTENT)] = None,
    ) -> None:
        self._anomalies = (check,) if isinstance(check, str) else tuple(dict.fromkeys(check))
        self._accepted = accepted or {}
        self._extent = Extent(**(extent or {}))

    def check(self, history: History, *, budget: Budget) -> Result:
        """Checks each resource. `stats` has `items`, `resources`, and the violating items of each anomaly."""
        parsed = parse(history)
        usages = parsed.usages
        faults = [fault for fault in spans(history) if fault.status is not Status.SKIPPED]
        judged = _judged(history, usages, faults, budget)
        try:
            found = {(anomaly, name): judged[name].of(anomaly) for anomaly in self._anomalies for name in judged}
        except Undecided as problem:
            return Result(Verdict.INCONCLUSIVE, "api", why=str(problem))
        accepted = [(anomaly, name) for anomaly, name in found if name in self._accepted.get(anomaly, ())]
        remarks = [f"`allow` accepts {anomaly} in {name}" for anomaly, name in accepted if found[anomaly, name]]
        is_first_claim = anomalies.LOST_ITEM in self._anomalies  # facts about the whole run are stated once
        change = self._extent.change(parsed.digest)
        remarks += [change] if is_first_claim else []
        stats = self._stats(usages, found) | ({OUTDATED: change} if change else {})
        found = {subject: violations for subject, violations in found.items() if subject not in accepted}
        reported = [
            bug_report.anomaly_of(history, faults, name, settled)
            for (_, name), violations in found.items()
            if (settled := [violation for violation in violations if violation.is_settled])
        ]
        if reported:
            subjects = [anomaly.details["subject"] for anomaly in reported]
            return Result(Verdict.FAIL, "api", reported, stats, _joined(*_first(subjects), *remarks))
        if gaps := list(self._gaps(history, usages, judged, found)):
            is_outage = any(map(_has_stopped, usages.values()))
            return Result(Verdict.INCONCLUSIVE, "api", (), stats, _joined(*_first(gaps), *remarks), is_outage)
        shown = [self._tested(anomaly, usages, judged) for anomaly in self._anomalies]
        share = self._extent.share(usages) if is_first_claim else ""
        return Result(Verdict.PASS, "api", (), stats, _joined(*shown, share, *remarks))

    def _tested(self, anomaly: str, usages: Mapping[str, Usage], judged: Mapping[str, Violations]) -> str:
        names = [name for name in usages if name not in self._accepted.get(anomaly, ())]
        omissions = self._omissions(anomaly)
        if not any(self._extent.can_show(anomaly, name) for name in names):
            return _joined(f"{anomaly} was checked for no resource of this run", omissions)
        lives = [life for name in names for life in judged[name].lives]
        lists = [listing for name in names for listing in _final_lists(usages[name])]
        return _joined(evidence.tested(anomaly, lives, lists), omissions)

    def _omissions(self, anomaly: str) -> str:
        return self._extent.omissions(anomaly, self._accepted.get(anomaly, ()))

    def _impossible_checks(self) -> Iterator[str]:
        """Yields the anomalies that no run can show. Among several, one that the API cannot have needs no check."""
        known = self._extent.functions
        for anomaly in self._anomalies:
            if not known or any(self._extent.can_show(anomaly, name) for name in known):
                continue
            lack = f"no resource has a usable {evidence.NEEDED[anomaly]}"
            if omissions := self._omissions(anomaly):
                yield f"{lack}: {omissions}. Repair the service and learn again, correct that file, or use `allow`"
            elif len(self._anomalies) == 1:
                yield f"{lack}, so {anomaly} cannot be checked"

    def _gaps(
        self,
        history: History,
        usages: Mapping[str, Usage],
        judged: Mapping[str, Violations],
        unsettled: Mapping[tuple[str, str], Sequence[Violation]],
    ) -> Iterator[str]:
        if not usages:
            yield "there is no operation to judge"
        if lockout := evidence.lockout(history, usages.values()):
            yield lockout
            return  # it causes all other gaps
        yield from self._impossible_checks()
        for name, usage in usages.items():
            functions = self._extent.functions.get(name, (CREATE,))
            yield from list(evidence.gaps(history, usage, functions))[:1]  # the first causes the others
            if anomalies.WRONG_LIST in self._anomalies and LIST in functions and not _final_lists(usage):
                yield f"{name} could not be listed in the end"
        for (_, name), violations in unsettled.items():
            if fields := sorted({violation.unseen_field for violation in violations} - {""}):
                yield (
                    f"{name}: no read has ever shown a written value of {', '.join(fields)}. Either the name, `update` "
                    f"or `reads` is wrong in the learned file, or the service ignores the update"
                )
            elif violations:
                yield f"{name}: perhaps {violations[0].sentence}, but the audit could not confirm that"
        concurrent = [life for name in judged if name in self._extent.concurrent for life in judged[name].lives]
        if anomalies.LOST_UPDATE in self._anomalies and concurrent and not evidence.concurrent_updates(concurrent):
            yield "no two updates of an item overlapped: raise --time or --concurrency"

    def _stats(
        self, usages: Mapping[str, Usage], found: Mapping[tuple[str, str], Sequence[Violation]]
    ) -> dict[str, Any]:
        stats: dict[str, Any] = {
            "items": sum(len(usage.lives) for usage in usages.values()),
            "resources": len(usages),
            "resources_described": self._extent.candidates,
            "writing_operations": self._extent.operations_of(usages),
            "writing_operations_described": self._extent.operations,
        }
        for wanted in self._anomalies:
            violations = (violation for (anomaly, _), some in found.items() if anomaly == wanted for violation in some)
            stats[wanted.replace("-", "_")] = len({found.life.number for found in violations if found.is_settled})
        return stats


def _judged(
    history: History, usages: Mapping[str, Usage], faults: Sequence[FaultSpan], budget: Budget
) -> dict[str, Violations]:
    for life in (life for usage in usages.values() for life in usage.lives.values()):
        deferred_writes.withdraw(life, faults)
    closing = (request for usage in usages.values() for request in usage.operations if request.final)
    rows = [request.start for request in closing if shows_service(request)]
    serving = range(min(rows, default=0), max(rows, default=0))
    return {name: Violations(history, usage, budget, serving) for name, usage in sorted(usages.items())}


def _final_lists(usage: Usage) -> list[Request]:
    """Returns the last list of the audit under each parent."""
    audited = (listing for listing in usage.lists if listing.asked.get("audit"))
    return list({str(listing.asked.get("parents")): listing for listing in audited}.values())


def _has_stopped(usage: Usage) -> bool:
    """Returns whether creates once worked, and kept failing in the end. Other runs cannot make up for that."""
    creates = [request for request in usage.operations if request.f == CREATE and "step" not in request.asked]
    closing = [create.ok for create in creates if create.final]
    return bool(closing) and not any(closing) and any(create.ok for create in creates)


def _first(reasons: Sequence[str]) -> list[str]:
    more = len(reasons) - _REASONS_SHOWN
    return [*reasons[:_REASONS_SHOWN], f"and {more} more" if more > 0 else ""]


def _joined(*parts: str) -> str:
    return "; ".join(filter(None, parts))
