"""What the runs of other versions of splitbrain did, as far as neither their plans nor their histories show it.

This is needed to judge and to describe such a run, and to read the tests that were derived from it. Every
new execution behaves in today's way.
"""

from __future__ import annotations

from collections.abc import Collection
from contextlib import suppress
from dataclasses import replace

from splitbrain.harness import __version__
from splitbrain.harness.contracts._documents import reading
from splitbrain.harness.contracts._documents.run import RunDocument
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.history import History
from splitbrain.harness.judging._impact.measuring import has_waited
from splitbrain.harness.running.planning._resolving.experiment import Experiment, resolve
from splitbrain.harness.running.planning._resolving.time_to_recover import time_to_recover_s
from splitbrain.harness.running.planning.inputs import REVISION, Inputs
from splitbrain.harness.running.planning.plan import Plan, load
from splitbrain.harness.running.run_directory import RunFolder

_BEFORE_THE_FIELD = {
    "arrivals": "adaptive",
    "patience": 0.0,
    "track_primary": False,
    "extra_reads": False,
    "systematic_crashes": False,
    "statements": [],
}
"""The value that describes what a run did before plans had the field."""

_EVERY_NODE_REVISION = 8
"""The first revision in which a run waits for a lagging node even without `extra_reads`."""

_FIXED_PROBES_REVISION = 9
"""The first revision in which a run records how its system has recovered."""


def as_recorded(experiment: Experiment, folder: RunFolder) -> Experiment:
    """Returns the experiment by which a stored run is judged. Raises `UsageError` or `HistoryError`."""
    inputs = Inputs.read(folder)
    revision = inputs.revision if inputs else 0
    if revision < _EVERY_NODE_REVISION and folder.plan.exists():
        experiment = _with_earlier_defaults(experiment, folder)
    if revision < _FIXED_PROBES_REVISION:
        with suppress(UsageError):  # judging again is the remedy for a missing or damaged file
            experiment = replace(experiment, recorded_claims=reading.read(RunDocument, folder.verdict)["claims"])
    return experiment


def _with_earlier_defaults(experiment: Experiment, folder: RunFolder) -> Experiment:
    stated = load(folder.plan).model_fields_set
    if lacking := {name: value for name, value in _BEFORE_THE_FIELD.items() if name not in stated}:
        experiment = resolve(experiment.plan.model_copy(update=lacking))
    return replace(experiment, awaits_every_node=experiment.plan.extra_reads or _has_waited(experiment, folder))


def _has_waited(experiment: Experiment, folder: RunFolder) -> bool:
    """Returns whether the history shows that the last final reads came after the whole time to recover."""
    allowed_s = time_to_recover_s(experiment.plan, experiment.target)
    return folder.history.exists() and has_waited(History.read(folder.history), allowed_s)


def lacks_fields(stated: Collection[str]) -> bool:
    """Returns whether a complete plan with these fields now runs in another way than when it was stored."""
    return not _BEFORE_THE_FIELD.keys() <= set(stated)


def with_todays_wait(plan: Plan) -> Plan:
    """Returns the plan of a stored test without a `patience` of 0 that nobody has chosen.

    Releases 0.6.0 and 0.7.0 wrote it, together with a `served_min` of 0, into every test that they derived from an
    older run. Today, every final read counts, so that plan would fail a correct system whose standby lags.
    """
    is_inherited = plan.patience == 0 and plan.served_min == 0
    return plan.model_copy(update={"patience": None}) if is_inherited else plan


def other_version(folder: RunFolder) -> str:
    """Names the splitbrain that recorded a run, or returns "" if it is this one. Raises `UsageError`."""
    inputs = Inputs.read(folder)
    if inputs is None:
        return "an earlier version of splitbrain"
    return "" if (inputs.version, inputs.revision) == (__version__, REVISION) else inputs.recorder
