# mypy: disallow-any-explicit
"""Writes what held in each situation as a claims file, so that a gate can keep it that way.

A claim repeats its situation's fault and load, because its figures mean nothing under others. A situation has had few
runs, so the file claims nothing that a run with a related fault has refuted: the gate would soon refute it too.
"""

import os
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from math import ceil
from pathlib import Path
from typing import NamedTuple

import yaml

from splitbrain.harness.basics import files
from splitbrain.harness.basics.json_types import Json, JsonObject
from splitbrain.harness.basics.units import format_duration
from splitbrain.harness.batch import judged_run
from splitbrain.harness.campaign import situations
from splitbrain.harness.campaign.isolation import SURVEY_SCHEDULE
from splitbrain.harness.campaign.recording import MISHAP
from splitbrain.harness.campaign.situations import Sample
from splitbrain.harness.impact.figures import seconds_in_words
from splitbrain.harness.impact.models import CONVERGES
from splitbrain.harness.impact.outage import OUTAGE
from splitbrain.harness.plans import syntax, targets
from splitbrain.harness.plans.factories import make
from splitbrain.harness.plans.plan import PluginSpec
from splitbrain.harness.plans.stored import StandIns
from splitbrain.harness.search import survey
from splitbrain.harness.search.profile import Profile
from splitbrain.harness.search.record import Record
from splitbrain.harness.search.recorded_run import Run
from splitbrain.harness.search.situations import NO_FAULT, OTHER, ROWS, Situation
from splitbrain.harness.search.space import CLIENTS
from splitbrain.harness.search.survey import Tour
from splitbrain.harness.verdicts.models import expectations_of

FILE = "claims.yaml"

_LOSS = "lost-writes"

_SEEDS = 1
"""Only a claim's own plan runs, which all claims of a situation share. Another load would have other figures."""

_LOSS_FACTOR, _LOSS_SLACK = 2, 10
"""What a bound on the loss allows. A fault may meet a timer of the system early or late, and a small count is noisy."""

_LOST_SHARE_MAX = 0.8
"""If more of the writes were lost, no bound tells chance apart from the loss of all."""

_OUTAGE_SLACK_S = 2
"""What a bound on the outage allows beyond its factor. One more election, or one request's timeout, takes that long."""

_HEAD = """\
# What held in a campaign, as claims for `splitbrain gate`. The next invocation of the campaign replaces this file.
# To keep it, copy it into your project, and adjust `target`: its path is relative to this file.
# The bounds leave room for other seeds. A comment gives the worst figure that was measured.
"""


class Generated(NamedTuple):
    """A claims file, and the variables that stand for passwords in it."""

    path: Path
    variables: list[str]


class _Claim(NamedTuple):
    """`name` ends its ID. `measured` is the figure from which its bound follows, if it has one."""

    name: str
    expect: Json
    measured: str = ""


class _Section(NamedTuple):
    """The claims of one target in one situation, which share their `fields`."""

    title: str
    prefix: str
    claims: Sequence[_Claim]
    fields: JsonObject


def write(
    folder: Path,
    tours: Sequence[Tour],
    written: Mapping[str, tuple[JsonObject, PluginSpec]],
    profiles: Mapping[str, Profile],
    record: Record,
) -> Generated | None:
    """Writes the file into a campaign's folder, unless nothing held. Raises `RecordingError`.

    `written` has each target as the user has named it, and as a plan describes it.
    """
    sections = []
    stand_ins = StandIns(spec.options for _, spec in written.values())
    for number, tour in enumerate((tour for tour in tours if tour.has_scripts), start=1):
        runs = [run for run in record.runs if run.target == tour.target]
        samples = situations.samples_of(runs, *ROWS, OTHER)
        target, spec = written[tour.target]
        for situation in ROWS:
            if claims := list(_held(tour, situation, samples)):
                prefix = situation.name if len(tours) == 1 else f"{_id_of(tour.target, number)}-{situation.name}"
                shared = {"target": _seen_from(folder, stand_ins.in_target(target, spec.options)), "seeds": _SEEDS}
                # A gate would wait in vain, too, and could then not pass.
                repeated = (
                    replace(situation, awaits_failover=False) if _has_no_failover(situation, samples) else situation
                )
                fields = shared | tour.fields(repeated, profiles.get(tour.target) or Profile())
                sections.append(_Section(situations.label_of(situation, runs).capitalize(), prefix, claims, fields))
    if not sections:
        with suppress(OSError):
            (folder / FILE).unlink()
        return None
    head = _HEAD + (f"# This file holds no password: {stand_ins.advice}.\n" if stand_ins.variables else "")
    path = files.write(folder / FILE, head + "".join(f"{line}\n" for line in _lines(sections)))
    return Generated(path, stand_ins.variables)


def _held(tour: Tour, situation: Situation, samples: Sequence[Sample]) -> Iterator[_Claim]:
    own = [sample for sample in samples if sample.run.situation == situation.name]
    alike = [sample for sample in own if sample.run.is_controlled and sample.run.workload == tour.workload]
    if situation is NO_FAULT:  # the short runs that measure the system have another load
        alike = [sample for sample in alike if sample.run.schedule == survey.SCHEDULE]
    # A gate cannot pass a run whose system does not come back.
    if not alike or any(_has_broken_down(one.run) for one in own):
        return
    related = [sample for sample in samples if _is_related(sample, situation, own)]
    if any(sample.has_waited_in_vain for sample in own):
        # The outage, and any loss, would depend on the length of the fault. A failover that comes only sometimes
        # leaves nothing to claim.
        if _has_no_failover(situation, own) and not any(sample.shows_loss for sample in related):
            yield from _bound_on_losses(alike, related)
        return
    workload = make("workloads", PluginSpec(name=tour.workload), concurrency=CLIENTS)
    outage = situations.outage_of(situation, alike)
    is_exact = all(sample.impact.is_outage_exact for sample in alike)
    if outage and is_exact and not outage["lasts_until_heal"]:
        bound_s = ceil(judged_run.tolerated_severity("outage_s", outage["seconds"])) + _OUTAGE_SLACK_S
        yield _Claim(OUTAGE, {OUTAGE: format_duration(bound_s)}, seconds_in_words(outage["seconds"]))
    if any(sample.impact.rival_primaries for sample in own):
        return  # every write that the former primary still accepts is lost, and no model holds
    yield from _bound_on_losses(alike, related)
    # The light load of a fault's run seldom refutes a model. The contended run without a fault must have tried too.
    is_contended = any(_is_contended(sample.run) for sample in samples)
    model = situations.model_of(tour.workload, alike, refuting=related) if is_contended else None
    # The weakest models consist of the bound on the loss and the agreement of the replicas.
    if model and model["model"] and CONVERGES not in (expectations := expectations_of(model["model"], workload)):
        yield _Claim(model["model"].replace(" ", "-"), expectations[0])
    agreement = situations.agreement_of(related)
    if situations.agreement_of(alike) and agreement and agreement["agreed"] and CONVERGES in workload.expectations:
        yield _Claim(CONVERGES, CONVERGES)


def _has_broken_down(run: Run) -> bool:
    has_mishap = any(surprise.claim == MISHAP for surprise in run.surprises)
    return has_mishap or run.is_outage or bool(run.remark or run.circumstances.stayed_down)


def _has_no_failover(situation: Situation, samples: Sequence[Sample]) -> bool:
    """Returns whether every wait of a situation ran out, and not because the command that promotes a standby failed."""
    own = [sample for sample in samples if sample.run.situation == situation.name]
    waiting = [sample for sample in own if sample.run.is_controlled]
    has_run_out = all(sample.has_waited_in_vain and not sample.run.circumstances.problem for sample in waiting)
    return bool(waiting) and has_run_out and not any(sample.impact.failovers for sample in own)


def _is_contended(run: Run) -> bool:
    return not run.nemeses and run.schedule in (survey.SCHEDULE, SURVEY_SCHEDULE)


def _bound_on_losses(alike: Sequence[Sample], related: Sequence[Sample]) -> Iterator[_Claim]:
    """A failover may lose nothing by chance. It then gets the bound of a related situation that has lost writes."""
    own = situations.losses_of(alike)
    if own is None:
        return
    if not any(sample.shows_loss for sample in related):
        yield _Claim(_LOSS, {_LOSS: 0})
        return
    worst = own if own["count"] else situations.losses_of([sample for sample in related if sample.run.is_controlled])
    if worst and 0 < worst["count"] <= _LOST_SHARE_MAX * own["acknowledged"]:
        halfway_to_all = (worst["count"] + own["acknowledged"]) // 2
        bound = min(_LOSS_FACTOR * worst["count"] + _LOSS_SLACK, halfway_to_all)
        figure = f"{worst['count']:,} of {worst['acknowledged']:,}" + " under a related fault" * (worst is not own)
        yield _Claim(_LOSS, {_LOSS: bound}, figure)


def _is_related(sample: Sample, situation: Situation, own: Sequence[Sample]) -> bool:
    """Returns whether a run had no other kind of fault than a situation, or may have failed over as that has."""
    has_failovers = sample.may_have_failed_over and situations.has_failover(own)
    return has_failovers or set(sample.run.applied) <= {situation.family}


def _lines(sections: Sequence[_Section]) -> Iterator[str]:
    first, *others = (section.fields for section in sections)
    defaults = {name: value for name, value in first.items() if all(fields.get(name) == value for fields in others)}
    yield "defaults:"
    yield from (f"  {name}: {_flow(value)}" for name, value in defaults.items())
    yield "claims:"
    for section in sections:
        yield f"  # {section.title}"
        for claim in section.claims:
            yield f"  - id: {section.prefix}-{claim.name}"
            yield f"    expect: {_flow(claim.expect)}" + (f"  # measured: {claim.measured}" if claim.measured else "")
            yield from (f"    {name}: {_flow(value)}" for name, value in section.fields.items() if name not in defaults)


def _flow(value: Json) -> str:
    """Returns YAML on one line. Inside a list, even a plain text has no end marker."""
    return yaml.safe_dump([value], default_flow_style=True, sort_keys=False, allow_unicode=True, width=1 << 30)[1:-2]


def _seen_from(folder: Path, target: JsonObject) -> Json:
    """Returns a target with the path of its file or its program relative to a folder."""
    name, options = syntax.target_and_options(target)
    if targets.is_target_file(name) or "/" in name.partition(" ")[0]:
        name = os.path.join(os.path.relpath(Path.cwd(), folder.resolve()), name)  # noqa: PTH118 - it may be a command
    relocated: Json = syntax.shortest_spelling(name, options)
    return relocated


def _id_of(target: str, number: int) -> str:
    """Returns the name of a target if an ID may contain it, and otherwise its number."""
    return target if re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9._-]*", target) else f"target-{number}"
