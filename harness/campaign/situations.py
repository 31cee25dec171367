# mypy: disallow-any-explicit
"""The table that says what each fault costs: failovers, outage, lost writes, consistency and agreement.

`harness.search.situations` defines the rows, and `harness.search.survey` plans their runs.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import takewhile
from typing import NamedTuple

from splitbrain.harness.basics.text import shortened
from splitbrain.harness.contracts.nemesis import ONE_PRIMARY
from splitbrain.harness.documents.campaign import (
    AgreementCell,
    FailoverCell,
    LossCell,
    OutageCell,
    ProvingRun,
    RefusalCell,
    Remark,
    SituationRow,
    StrongestModelCell,
)
from splitbrain.harness.documents.campaign_record import TourEntry
from splitbrain.harness.impact.figures import (
    Impact,
    affected_in_words,
    lasting_in_words,
    refusals_in_words,
    seconds_in_words,
    strongest_model,
)
from splitbrain.harness.search.excursions import EXCUSE, GAP, LONG
from splitbrain.harness.search.record import Record
from splitbrain.harness.search.recorded_run import Run
from splitbrain.harness.search.situations import BY_NAME, FAILOVERS, NO_FAILOVER, NO_FAULT, OTHER, ROWS, Situation
from splitbrain.harness.verdicts.models import LADDER, Rung

# The table of situations, computed from all runs in a campaign's record. Each cell is that of the worst run.

_REMARKS_MAX, _REMARK_CHARS_MAX = 3, 200

_LUCKY = "it may be chance that no write was lost, because another failover has lost some"
_IMPLIED = "its model has held under a fault, and no run has tested a stronger one without faults"


class Sample(NamedTuple):
    """A run that has measured something."""

    run: Run
    impact: Impact

    @property
    def has_waited_in_vain(self) -> bool:
        """Whether the fault was held for a failover that did not come, even if served writes have ended the wait."""
        has_waited = self.run.is_controlled and BY_NAME[self.run.situation].awaits_failover
        return self.run.circumstances.vain_wait_s is not None or (has_waited and self.impact.failovers == 0)

    @property
    def shows_loss(self) -> bool:
        """Whether the run lost writes, or violated a claim with a loss that it could not count."""
        anomalies = {failure.anomaly for failure in self.run.failures} - {"lost-update"}  # that is about isolation
        return bool(self.impact.lost_writes) or any(name.startswith("lost") for name in anomalies)

    @property
    def may_have_failed_over(self) -> bool:
        failovers = self.impact.failovers
        return BY_NAME[self.run.situation].awaits_failover if failovers is None else failovers > 0

    @property
    def lacks_failover(self) -> bool:
        """Whether the run belongs to a row about a failover, and had none. It then says nothing about one."""
        return BY_NAME[self.run.situation] in FAILOVERS and (self.has_waited_in_vain or self.impact.failovers == 0)


def situation_table(record: Record) -> list[SituationRow]:
    """Returns the rows of each target whose situations an invocation was to cover."""
    tours = {target: tour for call in record.calls for target, tour in call.tours.items()}
    rows = []
    for target, tour in tours.items():
        runs = [run for run in record.runs if run.target == target]
        has_other_faults = any(run.situation == OTHER.name for run in runs)
        own = [_row(target, tour, situation, runs) for situation in (*ROWS, *[OTHER] * has_other_faults)]
        rows += [_with_implied_model(row, own) if row["situation"] == NO_FAULT.name else row for row in own]
    return rows


def _with_implied_model(calm: SituationRow, rows: Sequence[SituationRow]) -> SituationRow:
    """Gives the row without faults the strongest model of the others, if its own runs have supported none."""
    cells = {cell["model"]: cell for row in rows if (cell := row["model"])}
    strongest = next((cells[rung.name] for rung in LADDER if rung.name in cells), None)
    if strongest is None or not calm["runs"] or (calm["model"] and calm["model"]["model"]):
        return calm
    may_be_stronger = strongest["is_undecided"] or strongest["refuted"] is not None
    implied: StrongestModelCell = {**strongest, "refuted": None, "is_undecided": may_be_stronger}
    return {**calm, "model": implied, "notes": [*calm["notes"], *[_IMPLIED] * may_be_stronger]}


def samples_of(runs: Sequence[Run], *situations: Situation) -> list[Sample]:
    names = {situation.name for situation in situations}
    return [Sample(run, run.impact) for run in runs if run.impact and run.situation in names]


def _row(target: str, tour: TourEntry, situation: Situation, runs: Sequence[Run]) -> SituationRow:
    own = [run for run in runs if run.situation == situation.name]
    samples = samples_of(own, situation)
    failed_over = [sample for sample in samples if not sample.lacks_failover]
    # A failover loses only the writes that it happens to meet, so one that lost none says little after one that did.
    lossy = [sample for sample in samples_of(runs, *FAILOVERS) if sample.impact.lost_writes]
    related = [sample for sample in lossy if sample.may_have_failed_over and has_failover(samples)]
    losses = losses_of([sample for sample in samples if sample.shows_loss] or failed_over or samples)
    is_lucky = bool(related and losses and not losses["count"]) and situation is not OTHER
    return {
        "target": target,
        "situation": situation.name,
        "label": label_of(situation, runs),
        "notes": [*_notes(situation, samples), *[_LUCKY] * is_lucky],
        "workload": tour["workload"],
        "runs": len(own),
        "combined_runs": sum(situation.name in run.circumstances.combined for run in runs if situation is not OTHER),
        "obstacle": "" if own else tour["obstacles"].get(situation.name) or _why_missed(situation, runs),
        "faults": sorted({family for run in own for family in run.applied}),
        "failovers": _failovers(samples),
        "outage": outage_of(situation, samples),
        "refused_clients": refusals_of(samples),
        "lost_writes": losses,
        # A model that holds under a fault must also hold before it.
        "model": model_of(tour["workload"], samples, refuting=[*related, *samples_of(runs, situation, NO_FAULT)]),
        "replicas": agreement_of(samples),
        "remarks": _remarks(own),
    }


def has_failover(samples: Sequence[Sample]) -> bool:
    return any(sample.may_have_failed_over for sample in samples)


def label_of(situation: Situation, runs: Sequence[Run]) -> str:
    """Names what the situation's fault has hit, given all runs of the target."""
    if situation not in FAILOVERS:
        return situation.label
    faulty = [sample for sample in samples_of(runs, *ROWS, OTHER) if sample.run.applied]
    primaries = max((run.circumstances.primaries for run in runs if run.situation == situation.name), default=0)
    label = situation.label
    if primaries > 1:
        label = label.replace("primary", f"1 of {primaries} primaries")
    elif faulty and all(sample.impact.failovers is None for sample in samples_of(runs, situation) or faulty):
        label = label.replace("primary", "one node")
    own = samples_of(runs, situation)
    return label + NO_FAILOVER if own and all(sample.lacks_failover for sample in own) else label


def _notes(situation: Situation, samples: Sequence[Sample]) -> Iterator[str]:
    controlled = [sample for sample in samples if sample.run.is_controlled]
    done = [sample.run.circumstances for sample in controlled]
    if situation in FAILOVERS and controlled and all(sample.impact.failovers is None for sample in controlled):
        yield "the fault hit one node, because the target reports no primary"
    primaries = max((circumstances.primaries for circumstances in done), default=0)
    if situation not in FAILOVERS and primaries > 1 and situation.forms[0].get("targets") == ONE_PRIMARY:
        yield f"the fault hit one node of a system with {primaries} primaries"
    if any(circumstances.is_promoted for circumstances in done):
        yield "the operator's command promoted a standby, and the outage includes no time for a person to react"
    yield from [sample.run.circumstances.stayed_down for sample in samples if sample.run.circumstances.stayed_down][-1:]
    if vain := [sample.run.circumstances for sample in controlled if sample.has_waited_in_vain]:
        within = f" within {vain[-1].vain_wait_s:.0f} s" if vain[-1].vain_wait_s else ""
        share = f" in {len(vain)} of {len(controlled)} runs that waited" if len(vain) < len(controlled) else ""
        yield f"no failover{within}{share}" + (f": {vain[-1].problem}" if vain[-1].problem else "")


def _why_missed(situation: Situation, runs: Sequence[Run]) -> str:
    """The search's runs are left out, because the situation's own run is still to come."""
    missed = [run.circumstances for run in runs if run.is_measuring and run.circumstances.missed == situation.name]
    if not missed:
        return ""
    return "the fault had no effect" + (f" ({missed[-1].problem})" if missed[-1].problem else "")


def _failovers(samples: Sequence[Sample]) -> FailoverCell | None:
    counted = [sample for sample in samples if sample.impact.failovers is not None]
    if not counted:
        return None
    count = sum(sample.impact.failovers or 0 for sample in counted)
    return {"count": count, **_address(_worst(counted, lambda impact: impact.failovers))}


def outage_of(situation: Situation, samples: Sequence[Sample]) -> OutageCell | None:
    """Leaves out the runs of the search, whose outages follow from the pace of their faults and their conditions."""
    controlled = [sample for sample in samples if sample.run.is_controlled]
    measured = [sample for sample in controlled if sample.impact.outage_s is not None]
    if not measured:
        return None
    worst = _worst(measured, lambda impact: impact.outage_s)
    cell: OutageCell = {
        "seconds": worst.impact.outage_s or 0,
        "is_lower_bound": not worst.impact.is_outage_exact,
        "lasts_until_heal": situation.awaits_failover and worst.run.is_down_at_heal,
        "seed": worst.run.seed,
        "run": worst.run.folder,
    }
    if worst.impact.outage_share is not None:
        cell["share"] = worst.impact.outage_share
    return cell


def refusals_of(samples: Sequence[Sample]) -> RefusalCell | None:
    """Leaves out the runs of the search, as `outage_of` does."""
    measured = [sample for sample in samples if sample.run.is_controlled and sample.impact.refused_clients is not None]
    if not measured:
        return None
    worst = _worst(measured, weight_of_refusals)
    return {"sides": worst.impact.refused_clients or [], **_address(worst)}


def weight_of_refusals(impact: Impact) -> float:
    """Orders runs by the sum of the times for which their sides were refused."""
    return sum(refused["seconds"] for refused in impact.refused_clients or ())


def losses_of(samples: Sequence[Sample]) -> LossCell | None:
    """Prefers the loss of a single fault. That of a search's run grows with the number of its faults, and its load."""
    measured = [sample for sample in samples if sample.impact.lost_writes is not None]
    measured = [sample for sample in measured if sample.impact.acknowledged_writes or sample.impact.lost_writes]
    if not any(sample.impact.lost_writes for sample in measured) and any(sample.shows_loss for sample in samples):
        return None  # a zero would contradict the violation
    if not measured:
        return None
    is_violation = any(sample.run.failures for sample in samples if sample.shows_loss)
    measured = [sample for sample in measured if sample.run.is_controlled and sample.impact.lost_writes] or measured
    worst = _worst(sorted(measured, key=lambda sample: sample.impact.acknowledged_writes or 0), weight_of_loss)
    cell: LossCell = {
        "count": worst.impact.lost_writes or 0,
        "acknowledged": worst.impact.acknowledged_writes or 0,
        "is_lower_bound": not worst.impact.is_loss_exact,
        "is_violation": is_violation,
        "seed": worst.run.seed,
        "run": worst.run.folder,
    }
    if worst.impact.loss_duration_s is not None:
        cell["duration_s"] = worst.impact.loss_duration_s
    return cell


def weight_of_loss(impact: Impact) -> float:
    """Orders runs by their losses. Of two zeros, that of a failover says more, and then one that is exact."""
    return (impact.lost_writes or 0) + bool(impact.failovers) / 2 + impact.is_loss_exact / 4


def model_of(workload: str, samples: Sequence[Sample], refuting: Sequence[Sample]) -> StrongestModelCell | None:
    """Only runs of `workload` support a model, because data types are not comparable. Any run refutes one."""
    testing = [sample for sample in samples if sample.run.workload == workload and _has_checked_all_models(sample)]
    testing = [sample for sample in testing if not (sample.has_waited_in_vain or sample.lacks_failover)]
    if not testing or any(sample.impact.rival_primaries for sample in samples):  # two primaries go on diverging
        return None
    refutations = [_without_support(sample.impact) for sample in refuting]
    model = strongest_model([*(sample.impact for sample in testing), *refutations])
    offered = (rung for rung in LADDER if any(rung.name in sample.impact.models for sample in testing))
    stronger = takewhile(lambda rung: rung.name != model, offered)
    disproofs = {rung.name: [sample for sample in refuting if _refutes(sample.impact, rung)] for rung in stronger}
    refuted = [name for name in disproofs if disproofs[name]]
    supporting = [sample for sample in testing if sample.impact.models.get(model or "")]
    shown = disproofs[refuted[-1]] if refuted else supporting or testing
    return {
        "model": model,
        "refuted": refuted[-1] if refuted else None,
        "is_undecided": not all(disproofs.values()),
        **_address(_worst(shown, lambda _: 0)),
    }


def _has_checked_all_models(sample: Sample) -> bool:
    """Any other run has only the models that its violations refute."""
    results = sample.impact.models.values()
    has_measured_models = sample.run.is_measuring and sample.run.schedule not in (EXCUSE, LONG, GAP)
    return bool(results) and (has_measured_models or any(holds is not False for holds in results))


def _without_support(impact: Impact) -> Impact:
    return impact.model_copy(
        update={"models": {name: False for name, holds in impact.models.items() if holds is False}}
    )


def _refutes(impact: Impact, rung: Rung) -> bool:
    return impact.models.get(rung.name) is False or (rung.keeps_writes and bool(impact.lost_writes))


def agreement_of(samples: Sequence[Sample]) -> AgreementCell | None:
    if split := [sample for sample in samples if sample.impact.rival_primaries]:
        last = _worst(split, lambda _: 0)
        rivals = list(last.impact.rival_primaries)
        return {"agreed": False, "rival_primaries": rivals, "seed": last.run.seed, "run": last.run.folder}
    compared = [sample for sample in samples if sample.impact.replicas_agree is not None]
    if not compared:
        return None
    worst = _worst(compared, lambda impact: not impact.replicas_agree)
    return {"agreed": bool(worst.impact.replicas_agree), "seed": worst.run.seed, "run": worst.run.folder}


def _remarks(runs: Sequence[Run]) -> list[Remark]:
    latest = {run.remark: run for run in runs if run.remark}
    return [{"text": run.remark, "seed": run.seed, "run": run.folder} for run in list(latest.values())[-_REMARKS_MAX:]]


def _worst(samples: Sequence[Sample], size: Callable[[Impact], float | None]) -> Sample:
    """Among equals, returns the last run that was saved, which is the least likely to have been deleted since."""
    return max(reversed(samples), key=lambda sample: (size(sample.impact) or 0, bool(sample.run.folder)))


def _address(sample: Sample) -> ProvingRun:
    return {"seed": sample.run.seed, "run": sample.run.folder}


# A table of a campaign in words. The terminal, the page and the write-up only lay it out.


class Proof(NamedTuple):
    """A statement, and the directory of a run that shows it. `run` is "" if none was saved."""

    text: str
    run: str


class Cell(NamedTuple):
    """`is_known` is false if nothing was tested or measured. A cell `is_damage` if it reports harm."""

    text: str
    proofs: Sequence[Proof] = ()
    is_known: bool = True
    is_damage: bool = False


REPORT = "report"
"""The words of a proof that adds nothing to its cell."""

Rows = Sequence[Sequence[Cell]]
"""The first cell of each row names it."""

NOT_TESTED = Cell("not tested", is_known=False)
NOT_MEASURED = Cell("not measured", is_known=False)


# The cells of the table of situations in words, and the sentences below it.

HEADINGS = ("situation", "total failovers", "writes refused", "writes lost", "strongest model", "replicas agreed")

ONLY_COMBINED = Cell("only with other faults", is_known=False)


class Table(NamedTuple):
    """The table of one target.

    Attributes:
        rows: The situations that the campaign can bring about. Each has a cell for each of `HEADINGS`.
        impossible: A sentence for each reason why situations have no row.
        notes: A sentence for each circumstance that the labels leave out.
    """

    workload: str
    rows: Rows
    impossible: Sequence[str]
    notes: Sequence[str]


def by_target(rows: Sequence[SituationRow]) -> dict[str, Table]:
    """Returns the table of each target, given the rows of the JSON document."""
    targets = dict.fromkeys(row["target"] for row in rows)
    return {target: _table([row for row in rows if row["target"] == target]) for target in targets}


def _table(rows: Sequence[SituationRow]) -> Table:
    labels = {row["situation"]: row.get("label") or BY_NAME[row["situation"]].label for row in rows}
    possible = [row for row in rows if not row["obstacle"] or row.get("combined_runs")]
    return Table(
        workload=rows[0]["workload"],
        rows=[[Cell(labels[row["situation"]]), *_cells(row)] for row in possible],
        impossible=_by_statement((labels[row["situation"]], row["obstacle"]) for row in rows if row not in possible),
        notes=_by_statement((labels[row["situation"]], note) for row in rows for note in _all_notes(row)),
    )


def _all_notes(row: SituationRow) -> list[str]:
    return [*row.get("notes", ()), *(shortened(remark["text"], _REMARK_CHARS_MAX) for remark in row["remarks"])]


def _by_statement(statements: Iterable[tuple[str, str]]) -> list[str]:
    """Makes each statement once, after the labels of all rows to which it applies."""
    labels: dict[str, list[str]] = {}
    for label, statement in statements:
        labels.setdefault(statement, []).append(label.removesuffix(NO_FAILOVER))
    return [f"{', '.join(situations)}: {statement}" for statement, situations in labels.items()]


def _cells(row: SituationRow) -> list[Cell]:
    if not row["runs"]:
        return [ONLY_COMBINED if row.get("combined_runs") else NOT_TESTED] * (len(HEADINGS) - 1)
    return [
        _failovers_in_words(row["failovers"], row),
        _refusals(row),
        _losses(row["lost_writes"]),
        _model(row["model"]),
        _agreement(row["replicas"]),
    ]


def _shown(text: str, cell: ProvingRun, detail: str = REPORT, *, is_damage: bool = False) -> Cell:
    return Cell(text, [Proof(detail, cell["run"])], is_damage=is_damage)


def _failovers_in_words(cell: FailoverCell | None, row: SituationRow) -> Cell:
    if cell is None:
        return NOT_MEASURED
    runs = "1 run" if row["runs"] == 1 else f"{row['runs']:,} runs"
    under = f" under {', '.join(row['faults'])}" if row["situation"] == OTHER.name else ""
    return _shown(f"{cell['count']:,}", cell, f"in {runs}{under}")


def _refusals(row: SituationRow) -> Cell:
    """Falls back on the outage if the sides were not measured, and adds that of a shard, which no side shows."""
    cell, outage = row.get("refused_clients"), row["outage"]
    if cell is None:
        return _outage(outage)
    sides = cell["sides"]
    is_damage = any(side["side"] == "connected" and side["lasts_until_heal"] for side in sides)
    if outage is None or "share" not in outage:
        return _shown(refusals_in_words(sides), cell, is_damage=is_damage)
    of_shard = _outage(outage)
    longer = [side for side in sides if side["seconds"] > outage["seconds"]]
    return of_shard._replace(text=f"{refusals_in_words(longer)}, {of_shard.text}") if longer else of_shard


def _outage(cell: OutageCell | None) -> Cell:
    if cell is None:
        return NOT_MEASURED
    duration, part = seconds_in_words(cell["seconds"]), affected_in_words(cell.get("share"))
    if cell["lasts_until_heal"]:
        return _shown(f"until the heal{part}", cell, f"for {duration}", is_damage=True)
    return _shown(f"at least {duration}{part}" if cell["is_lower_bound"] else duration + part, cell)


def _losses(cell: LossCell | None) -> Cell:
    if cell is None:
        return NOT_MEASURED
    if cell["is_lower_bound"] and not cell["count"]:
        return _shown("none seen", cell)
    return _shown(_share(cell) + lasting_in_words(cell.get("duration_s")), cell, is_damage=bool(cell["count"]))


def _share(cell: LossCell) -> str:
    return "at least " * cell["is_lower_bound"] + f"{cell['count']:,} of {cell['acknowledged']:,}"


def _model(cell: StrongestModelCell | None) -> Cell:
    if cell is None:
        return NOT_MEASURED
    detail = f"not {cell['refuted']}" if cell["refuted"] else REPORT
    if cell["model"] is None and cell["is_undecided"]:
        return _shown("undecided" if cell["refuted"] else NOT_MEASURED.text, cell, detail)._replace(is_known=False)
    return _shown(cell["model"] or "none", cell, detail)


def _agreement(cell: AgreementCell | None) -> Cell:
    if cell is None:
        return NOT_MEASURED
    if rivals := cell.get("rival_primaries"):
        return _shown(f"no: {len(rivals)} primaries", cell, ", ".join(rivals), is_damage=True)
    return _shown("yes" if cell["agreed"] else "no", cell, is_damage=not cell["agreed"])
