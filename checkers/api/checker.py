"""The checker `api`."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Annotated, Any

from splitbrain.checkers.api import anomalies, bug_report, deferred_writes, evidence
from splitbrain.checkers.api.extent import PREREQUISITES, Extent
from splitbrain.checkers.api.operations import CREATE, LIST, Usage, parse, shows_service
from splitbrain.checkers.api.registers import Undecided
from splitbrain.checkers.api.server_errors import ServerErrors
from splitbrain.checkers.api.violation import Violation
from splitbrain.checkers.api.violations import Violations
from splitbrain.checkers.common.requests import Request
from splitbrain.harness.basics.options import Kind, Takes, declared
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Budget, Checker, Result
from splitbrain.harness.contracts.target import OUTDATED
from splitbrain.harness.history.faults import FaultSpan, Status, fault_spans

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History

_REASONS_SHOWN = 3


def _are_anomalies(value: Any) -> bool:
    names = value if isinstance(value, list | tuple) else [value]
    return bool(names) and all(name in anomalies.ALL for name in names)


_ANOMALIES = Kind(f"one or more of {', '.join(anomalies.ALL)}", _are_anomalies, words=lambda: anomalies.ALL)
_ACCEPTED = Kind(
    "a map from anomalies to lists of resources",
    lambda value: isinstance(value, Mapping) and all(isinstance(names, list | tuple) for names in value.values()),
)
_EXTENT = Kind(
    "left to the workload", lambda value: isinstance(value, Mapping) and value.keys() <= vars(Extent()).keys()
)


class Api(Checker):
    """The resources of an HTTP API keep their acknowledged creates, updates and deletes.

    The anomalies `lost-item`, `wrong-list`, `revived-item`, `lost-update` and `partial-write` count only if they remain
    after the system has settled. `stale-read` is a read that was wrong for a while, and `server-error` the status 500
    without a fault.

    Args:
        check: the anomalies to look for; all except `stale-read` by default.
        accepted: for each anomaly, the resources in which it is accepted; the workload sets it.
        extent: what was learned of the API; the workload sets it.
    """

    @declared("api")
    def __init__(
        self,
        *,
        check: Annotated[str | Sequence[str] | None, Takes(_ANOMALIES)] = None,
        accepted: Annotated[Mapping[str, Sequence[str]] | None, Takes(_ACCEPTED)] = None,
        extent: Annotated[Mapping[str, Any] | None, Takes(_EXTENT)] = None,
    ) -> None:
        self._extent = Extent(**(extent or {}))
        check = check or anomalies.USUAL
        self._anomalies = (check,) if isinstance(check, str) else tuple(dict.fromkeys(check))
        self._accepted = accepted or {}

    def check(self, history: History, *, budget: Budget) -> Result:
        """Checks each resource. `stats` has `items`, `resources`, and the violating items of each anomaly."""
        parsed = parse(history)
        usages = parsed.usages
        faults = [fault for fault in fault_spans(history) if fault.status is not Status.SKIPPED]
        judged = _judged(history, usages, faults, budget)
        of_items = [anomaly for anomaly in self._anomalies if anomaly != anomalies.SERVER_ERROR]
        try:
            found = {(anomaly, name): judged[name].of(anomaly) for anomaly in of_items for name in judged}
        except Undecided as problem:
            return Result(Verdict.INCONCLUSIVE, "api", why=str(problem))
        errors = ServerErrors(history, faults, usages.values())
        failing = {
            name: errors.unprovoked(usages[name]) for name in judged if anomalies.SERVER_ERROR in self._anomalies
        }
        occurring = [subject for subject in found if found[subject]]
        occurring += [(anomalies.SERVER_ERROR, name) for name in failing if failing[name]]
        accepted = [(anomaly, name) for anomaly, name in occurring if name in self._accepted.get(anomaly, ())]
        remarks = [f"`allow` accepts {anomaly} in {name}" for anomaly, name in accepted]
        is_first_claim = anomalies.LOST_ITEM in self._anomalies  # facts about the whole run are stated once
        change = self._extent.change(parsed.digest)
        remarks += [change] if is_first_claim else []
        stats = self._stats(usages, found) | ({OUTDATED: change} if change else {})
        stats |= {"server_error": sum(map(len, failing.values()))} if failing else {}
        found = {subject: violations for subject, violations in found.items() if subject not in accepted}
        reported = [
            bug_report.anomaly_of(history, faults, name, settled)
            for (_, name), violations in found.items()
            if (settled := [violation for violation in violations if violation.is_settled])
        ]
        reported += [
            errors.anomaly(usages[name]) for name in self._bound(anomalies.SERVER_ERROR, failing) if failing[name]
        ]
        if reported:
            subjects = [anomaly.details["subject"] for anomaly in reported]
            return Result(Verdict.FAIL, "api", reported, stats, _joined(*_first(subjects), *remarks))
        if gaps := list(self._gaps(history, usages, judged, found)):
            is_outage = any(map(_has_stopped, usages.values()))
            return Result(Verdict.INCONCLUSIVE, "api", (), stats, _joined(*_first(gaps), *remarks), is_outage)
        shown = [part for anomaly in self._anomalies for part in self._tested(anomaly, usages, judged, errors)]
        if is_first_claim:
            shown += [self._extent.uncompared(usages), self._extent.share(usages)]
        return Result(Verdict.PASS, "api", (), stats, _joined(*shown, *remarks))

    def _bound(self, anomaly: str, names: Iterable[str]) -> list[str]:
        """Returns those resources in which an anomaly is not accepted."""
        return [name for name in names if name not in self._accepted.get(anomaly, ())]

    def _tested(
        self, anomaly: str, usages: Mapping[str, Usage], judged: Mapping[str, Violations], errors: ServerErrors
    ) -> Iterator[str]:
        names = self._bound(anomaly, usages)
        exemptions = self._extent.exemptions(anomaly, names)
        if not any(self._extent.can_show(anomaly, name) for name in names):
            yield "" if exemptions else f"{anomaly} was checked for no resource of this run"
        elif anomaly == anomalies.SERVER_ERROR:
            yield errors.tested([usages[name] for name in names])
        else:
            lives = [life for name in names for life in judged[name].lives]
            yield evidence.tested(anomaly, lives, [one for name in names for one in _final_lists(usages[name])])
        yield from (exemptions, self._omissions(anomaly))

    def _omissions(self, anomaly: str) -> str:
        return self._extent.omissions(anomaly, self._accepted.get(anomaly, ()))

    def _impossible_checks(self) -> Iterator[str]:
        """Yields the anomalies that no run can show. Among several, one that the API cannot have needs no check."""
        known = self._extent.functions
        for anomaly in self._anomalies:
            if not known or any(self._extent.applies(anomaly, name) for name in known):
                continue
            lack = f"no resource has {PREREQUISITES[anomaly]}"
            if omissions := self._omissions(anomaly):
                yield f"{lack}: {omissions}. Repair the service and learn again, correct that file, or use `allow`"
            elif len(self._anomalies) == 1:
                yield f"{lack}, so {anomaly} cannot be checked"

    def _suspicions(self, usages: Mapping[str, Usage]) -> Iterator[str]:
        for anomaly in self._anomalies:
            suspected = self._extent.suspected.get(anomaly, {})
            for name in self._bound(anomaly, (name for name in usages if name in suspected)):
                yield (
                    f"{name}: learning suspected {anomaly}, because {suspected[name]}. Repair the service and learn "
                    f"again; if it is meant to do that, delete the note in {self._extent.file}"
                )

    def _unexercised(self, usages: Mapping[str, Usage], judged: Mapping[str, Violations]) -> Iterator[str]:
        extent = self._extent
        for anomaly in self._anomalies:
            for name in self._bound(anomaly, usages):
                applies = name in extent.functions and extent.applies(anomaly, name)
                if applies and (why := evidence.unexercised(anomaly, judged[name].lives, _final_lists(usages[name]))):
                    yield f"{name}: {why}"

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
        yield from self._suspicions(usages)
        yield from self._impossible_checks()
        for name, usage in usages.items():
            functions = self._extent.functions.get(name, (CREATE,))
            yield from list(evidence.gaps(history, usage, functions))[:1]  # the first causes the others
            if anomalies.WRONG_LIST in self._anomalies and LIST in functions and not _final_lists(usage):
                yield f"{name} could not be listed in the end"
        for (_, name), violations in unsettled.items():
            if fields := sorted({violation.unseen_field for violation in violations} - {""}):
                yield (
                    f"{name}: no read has ever shown a written value of {', '.join(fields)}. Either its entry in the "
                    "learned file is wrong, or the service ignores the value"
                )
            elif violations:
                yield f"{name}: perhaps {violations[0].sentence}, but the audit could not confirm that"
        yield from filter(None, self._unexercised(usages, judged))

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
