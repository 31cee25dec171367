"""Random plans: a seed determines the workload, the faults, their interval and the cluster size.

A target without trials always gets a plan of `harness.batch.campaign.scheduled_plan`. A trial is a predefined test that
a target declares. For a target with trials, every other random plan is derived from them instead. Half of those take
their faults from a trial of the chosen workload, and the others use one to four fault families that a single claim
covers. The fault interval, nodes, clients and rate are sampled for every plan.

Trials are tuned to expose defects, so a plan also takes its load and options from a trial. A trial is eligible only if
every claim to be checked covers the trial's faults. For example, a load that deliberately overflows queues must not be
checked for availability.

Generation is deterministic: a search space and a seed give the same plan on every machine.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from random import Random
from typing import Any

from splitbrain.harness.batch.campaign.scheduled_plan import CLIENTS, EXTENSION, ROOM, TIME_S, scheduled_plan
from splitbrain.harness.batch.campaign.schedules import FAMILIES_MAX
from splitbrain.harness.batch.campaign.search_space import SearchSpace, nodes_min
from splitbrain.harness.contracts.randomness import Streams, dealt
from splitbrain.harness.contracts.target import Trial
from splitbrain.harness.contracts.units import duration_s
from splitbrain.harness.running.planning.plan import Plan, PluginSpec

INTERVALS_MS = (500, 1000, 2000, 3000, 5000, 8000)
"""The possible mean intervals between nemesis events. `_interval` skips intervals that are too long for the run."""

NODES = (3, 5)
RATES = (50, 100, 200)

BLIND_SHARE = 4
"""Sets how often a target with predefined tests gets a fully random plan. With 4, one plan in four is random."""

DRAWS_PER_TRIAL = 80
"""`round_of_trials` tries up to this many seeds per predefined test. That is enough to find a seed for every test."""

PACES = (1, 1, 2, 4)
"""The possible speed-ups of the faults in a predefined test. With 2, faults occur twice as often."""


def draw(menu: SearchSpace, seed: int) -> Plan:
    """Returns the random plan for a seed. The plan is always valid. This function has no side effects."""
    return (dealt("sources", (scheduled_plan, _from_trials), seed) if menu.trials else scheduled_plan)(menu, seed)


def _from_trials(menu: SearchSpace, seed: int) -> Plan:
    random = Streams(seed).stream("campaign")
    workload = random.choice(sorted(menu.regimes))
    own = [trial for trial in menu.trials if trial.workload == workload]
    families = _families(own, random.choice(menu.regimes[workload]), random)
    judged = [promised for promised in menu.promised[workload] if promised.issuperset(families)]
    fitting = [trial for trial in own if all(promised.issuperset(trial.nemeses) for promised in judged)]
    base = random.choice(fitting) if fitting else _patient(menu.trials, workload)
    fields = dict(base.fields)
    time_s = menu.bounds.time_s or _time_s(menu.bounds.cluster, fields)
    usual = {part.name: part.options for part in map(PluginSpec.of, fields.pop("nemeses", ()))}
    load = PluginSpec.of(fields.pop("workload", workload))
    options = menu.target.options | {name: v for name, v in base.options.items() if name not in menu.target.options}
    drawn = {
        "target": PluginSpec(name=menu.target.name, options=options),
        "cluster": menu.bounds.cluster,
        "workload": PluginSpec(name=workload, options={**load.options, "rate": _rate(load.options, random)}),
        "nemeses": [
            PluginSpec(
                name=family,
                options={**usual.get(family, {}), "interval": _interval(menu.bounds.interval_s, time_s, random)},
            )
            for family in families
        ],
        "nodes": menu.bounds.nodes or _nodes(fields.get("nodes"), families, random),
        "concurrency": random.choice(CLIENTS),
        "time": time_s,
        "extend": EXTENSION * time_s,
        "seed": seed,
    }
    return Plan.build({**fields, **drawn})


def draw_or_try(menu: SearchSpace, seed: int) -> Plan:
    """Returns the plan for a seed: either one of the target's predefined tests (trials) or a random plan.

    One plan in `BLIND_SHARE` is random. Half of the trials are used unchanged, because some defects need the exact
    fault interval that the trial's author chose. The other half get more frequent faults.
    """
    random = Streams(seed).stream("trials")
    trial = _trial(menu, random)
    if trial is None:
        return draw(menu, seed)
    fields = dict(trial.fields)
    bounds = menu.bounds
    nemeses = [PluginSpec.of(one) for one in fields.pop("nemeses", trial.nemeses)]
    pace = random.choice(PACES)
    nemeses = [
        PluginSpec(name=part.name, options=part.options | _at_pace(part, pace, bounds.interval_s)) for part in nemeses
    ]
    time_s = bounds.time_s or _time_s(bounds.cluster, fields)
    drawn = {
        "target": PluginSpec(name=menu.target.name, options={**trial.options, **menu.target.options}),
        "cluster": bounds.cluster,
        "workload": fields.pop("workload", trial.workload),
        "nemeses": nemeses,
        "time": time_s,
        "extend": EXTENSION * time_s,
        "seed": seed,
    }
    if bounds.nodes:
        drawn["nodes"] = bounds.nodes
    return Plan.build({**fields, **drawn})


def round_of_trials(menu: SearchSpace, first: int) -> list[int]:
    """Returns one seed for each usable predefined test (trial). Given that seed, `draw_or_try` selects that test.

    The search for these seeds starts at `first`.
    """
    wanted = len(_usable(menu, first))
    found: dict[int, int] = {}
    for seed in range(first, first + DRAWS_PER_TRIAL * wanted):
        if len(found) < wanted and (trial := _trial(menu, Streams(seed).stream("trials"))):
            found.setdefault(menu.trials.index(trial), seed)
    return list(found.values())


def _trial(menu: SearchSpace, random: Random) -> Trial | None:
    usable = _usable(menu, random.randrange(1 << 32))
    return random.choice(usable) if usable and random.randrange(BLIND_SHARE) else None


def _usable(menu: SearchSpace, turn: int) -> list[Trial]:
    return [trial for trial in menu.trials if trial.has(turn) and _allowed(menu, trial)]


def _at_pace(part: PluginSpec, pace: int, asked_s: float | None) -> dict[str, str]:
    """Returns the `interval` option of a nemesis.

    The interval is `asked_s`, if given. Otherwise the nemesis's own interval is divided by `pace`. Returns no option if
    the divided interval would be too short.
    """
    if asked_s is not None:
        return {"interval": f"{asked_s * 1000:g}ms"}
    shorter_ms = duration_s(part.options.get("interval", 0)) * 1000 / pace
    return {"interval": f"{shorter_ms:g}ms"} if shorter_ms >= INTERVALS_MS[0] else {}


def _allowed(menu: SearchSpace, trial: Trial) -> bool:
    return any(set(trial.nemeses) <= set(regime) for regime in menu.regimes.get(trial.workload, ()))


def _families(own: Sequence[Trial], regime: Sequence[str], random: Random) -> list[str]:
    if own and random.randrange(2):
        usual = random.choice(own).nemeses
        if fitting := [family for family in usual if family in regime]:
            return fitting
    return random.sample(regime, random.randint(1, min(FAMILIES_MAX, len(regime)))) if regime else []


def _patient(trials: Sequence[Trial], workload: str) -> Trial:
    """Returns a trial without faults. The duration, settle time and timeout are copied from `trials[0]`."""
    patience = trials[0].fields
    return Trial(workload, (), {name: patience[name] for name in ("time", "settle", "timeout") if name in patience})


def _time_s(cluster: str, fields: Mapping[str, Any]) -> float:
    return duration_s(fields["time"]) if cluster == "sim" and "time" in fields else TIME_S


def _interval(asked_s: float | None, time_s: float, random: Random) -> str:
    if asked_s is not None:
        return f"{asked_s * 1000:g}ms"
    fitting = [ms for ms in INTERVALS_MS if ms * ROOM <= time_s * 1000] or [max(50, round(time_s * 1000 / ROOM))]
    return f"{random.choice(fitting)}ms"


def _nodes(usual: int | None, families: Sequence[str], random: Random) -> int:
    possible = sorted({*NODES, usual or NODES[-1]})
    least = max(map(nodes_min, families), default=1)
    return random.choice([nodes for nodes in possible if nodes >= least] or [least])


def _rate(options: Mapping[str, Any], random: Random) -> Any:
    """Returns a random request rate, no higher than the rate of the predefined test (trial).

    A target claims nothing about higher rates.
    """
    usual = options.get("rate")
    return random.choice(RATES if usual is None else (usual / 2, usual))
