# mypy: disallow-any-explicit
"""Labels a target from all its runs of one workload, and chooses the run whose figures stand for it.

One violation in any run refutes a property, also in a control run. Only runs that cut off the primary confirm the rule.
Figures are never added up, so each describes one cut, and has one run to show for it.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import cast

from splitbrain.harness.basics.json_types import Json, VerdictName
from splitbrain.harness.basics.text import listed
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.compare import rules
from splitbrain.harness.compare.evidence import ASKED_MIN, is_write
from splitbrain.harness.compare.measure import NEVER_VISIBLE
from splitbrain.harness.compare.rules import NEEDING_AGREEMENT, SINGLE_SERVER, STRICT_MODELS, Finding, Status
from splitbrain.harness.documents.comparison import Damage, Harm, RunFigures, StanceName, TargetFigures
from splitbrain.harness.impact.isolation import Reading, combined_reading, reading_to_json
from splitbrain.harness.impact.models import WRITES_LOST
from splitbrain.harness.verdicts.models import LADDER, Rung
from splitbrain.harness.verdicts.rule import RunResult, Tally

NUMERIC = (
    "availability",
    "asked",
    "availability_by_f",
    "sides",
    "latency_ms",
    "latency_ms_by_f",
    "failovers",
    "outage_s",
    "recovery_s",
    "convergence_s",
    "staleness_ms",
    "stale_reads",
    "lost_writes",
    "loss_duration_s",
    "acknowledged_writes",
    "refusals",
    "figures",
    "totals",
    "served",
    "regions",
)
"""The fields that hold measurements."""

_OF_THE_TARGET = ("picture", "target", "options", "has_claims", "rule", "nouns", "is_single_server", "limits")
"""The fields that a target does not repeat for each of its runs."""

DIVERGED = "its copies did not agree again"
_MAY_HAVE_DIVERGED = "its nodes' final reads differed, so its copies may not agree again"

_OVERLOADED = 0.75
"""The share of refusals without faults beyond which a store does not work. Conflicts alone can refuse half."""

_STOPPED = 0.1
"""The share of served writes below which a side has stopped. Proposers that outbid each other get one in by luck."""


@dataclass(frozen=True)
class Runs:
    """All runs of one target under one workload.

    Attributes:
        controls: For each seed, the run without faults.
        planned: The plan's runs with faults.
        extra: The runs that tested what the plan left out.
        nodes: The nodes that must be cut off if the primary is unknown.
        obstacle: The reason why the target cannot be cut, if there is one.
        omitted: The reason why an extra run that was needed is missing.
    """

    controls: Sequence[RunFigures]
    planned: Sequence[RunFigures]
    extra: Sequence[RunFigures] = ()
    nodes: Collection[str] = ()
    obstacle: str = ""
    omitted: str = ""

    @cached_property
    def of_plan(self) -> Sequence[RunFigures]:
        """A plan without faults has only its controls."""
        return self.planned or self.controls

    @cached_property
    def recorded(self) -> list[RunFigures]:
        return [run for run in (*self.controls, *self.planned, *self.extra) if run["models"] is not None]

    @cached_property
    def own(self) -> list[RunFigures]:
        """The recorded runs of the workload itself. Another one runs only to show lost writes."""
        return [run for run in self.recorded if run["workload"] == self.of_plan[0]["workload"]]

    @property
    def is_led(self) -> bool:
        """Whether the target reports its primary."""
        return any(run["primaries"] for run in self.recorded)

    @property
    def fails_over_quickly(self) -> bool:
        """Whether another node took over in a cut that did not wait for that."""
        return any(run["failovers"] and not run["awaits_failover"] for run in self.recorded)

    # Whether the runs were a test.

    def gap(self, runs: Sequence[RunFigures]) -> str:
        """Returns why some runs did not put the rule to the test, or "" if they did."""
        if self.obstacle:
            return self.obstacle
        tests = [run for run in runs if run["is_partitioned"] and not run["gap"]]
        if self.is_led:
            primaries = max(len(run["primaries"] or ()) for run in self.recorded)
            long = [run for run in tests if run["failovers"] or run["awaits_failover"]]
            is_tested = len(_primaries_cut_off(long)) >= primaries
            is_hit = len(_primaries_cut_off(tests)) >= primaries
            missing = "no cut waited for another node to take over" if is_hit else "no cut hit its primary"
        else:
            spared = [node for node in self.nodes if not any(node in run["cut_off"] for run in tests)]
            is_tested = bool(tests) and not spared
            missing = f"its primary is unknown, and no cut hit {listed(spared or ['a node'], 'or')}"
        reasons = [run["gap"] for run in reversed(runs) if run["gap"]]
        return "" if is_tested else next(iter(reasons), missing)

    @property
    def lacks_own_test(self) -> bool:
        """Whether a further run of the workload could change the label."""
        if self.consistent.is_refuted and self.available.is_refuted:
            return False
        return self.is_suspect or bool(self.gap(self.own)) or self.available.status is Status.UNTESTED

    @property
    def is_suspect(self) -> bool:
        """Whether the rule has held although nodes answered while they were cut off, which deserves further tests."""
        answers = (sum(counts["served"] for counts in run["sides"]["minority"].values()) for run in self.own)
        return not self.consistent.is_refuted and max(answers, default=0) >= ASKED_MIN

    # The findings.

    def breach(self, run: RunFigures) -> str:
        """Returns how a run broke the workload's rule, or "" if it did not."""
        rule = self.of_plan[0]["rule"]
        is_own = run["workload"] == self.of_plan[0]["workload"]
        if is_own and run["invariant"] and run["invariant"]["verdict"] == Verdict.FAIL.value:
            return run["invariant"]["why"]
        refuted = [name for name in STRICT_MODELS if (run["models"] or {}).get(name) == Verdict.FAIL.value]
        if refuted and not rule["is_invariant"]:
            return run["anomalies"].get(refuted[0], "a violation")
        if run["lost_writes"] and (rule["hides_losses"] or not rule["is_invariant"]):
            return WRITES_LOST
        return DIVERGED if run["converged"] is False and not rule["is_invariant"] else ""

    @cached_property
    def consistent(self) -> Finding:
        gaps = [self.gap(self.own)]
        if self.of_plan[0]["rule"]["hides_losses"]:
            others = [run for run in self.recorded if run not in self.own]
            gaps.append(
                self.gap(others)
                if others
                else "the rule would survive a lost write, and no run of `set` looked for one"
            )
        return self._kept([f"{gap}; {self.omitted}" if self.omitted else gap for gap in gaps if gap])

    @property
    def consistent_in_plan(self) -> Finding:
        """Confirms the rule only for the faults that the plan applied, and so needs no partition."""
        with_faults = [run for run in self.planned if run["faults"]]
        gaps = []
        if not with_faults:
            gaps.append("no fault was confirmed")
        if sum(run["served_writes"] for run in with_faults) < ASKED_MIN:
            gaps.append("too few writes were served")
        for family, nodes in self._unrestarted.items():
            if nodes:
                gaps.append(f"no {family} fault hit {', '.join(nodes)} after the first writes: raise --time or --seeds")
        if self.of_plan[0]["rule"]["hides_losses"]:
            gaps.append("the rule would survive a lost write, so compare with --workload set")
        return replace(self, extra=())._kept(gaps)

    def _kept(self, gaps: Sequence[str]) -> Finding:
        breaches = (_placed(run, why) for run in self.recorded if (why := self.breach(run)))
        if why := next(breaches, self._emptiness):
            return Finding(Status.REFUTED, why)
        reasons = [*self._problems(), self._outage, *self._overloads(), *self._doubts(), self._divergence, *gaps]
        why = next(filter(None, reasons), "")
        return Finding(Status.UNTESTED, why) if why else Finding(Status.TESTED)

    def _overloads(self) -> Iterator[str]:
        """A store keeps almost any rule while it serves hardly any request of one kind."""
        for run in self.controls:
            for words, count in rules.turned_away(run).items():
                if count.total and count.total >= ASKED_MIN and (count.figure.value or 0) > _OVERLOADED * count.total:
                    yield _placed(run, f"it had {count.named(words)}")

    def _doubts(self) -> Iterator[str]:
        """Yields the reason for each run whose checkers could not decide the rule."""
        for run in self.own:
            if run["invariant"] and run["invariant"]["verdict"] != Verdict.PASS.value:
                yield _placed(run, run["invariant"]["why"])
            elif not run["invariant"] and (run["models"] or {}).get(run["rule"]["name"]) != Verdict.PASS.value:
                yield _placed(run, run["doubts"].get(run["rule"]["name"], "the rule could not be checked"))

    @cached_property
    def available(self) -> Finding:
        """Answers count only if they come from a store: one that keeps writes, and whose copies meet again."""
        if why := self._outage or self._emptiness:
            return Finding(Status.REFUTED, why)
        if self.of_plan[0]["is_single_server"]:
            return Finding(Status.UNTESTED, SINGLE_SERVER)
        nouns = self.of_plan[0]["nouns"]
        runs = [run for run in self.own if not (run["gap"] and run in self.extra)]  # a request can outlast a brief cut
        for run in runs:
            if (finding := rules.judge_availability(run["sides"], nouns)).is_refuted:
                return Finding(Status.REFUTED, _placed(run, finding.why))
        finding = rules.judge_availability(rules.total_of_sides([run["sides"] for run in runs]), nouns)
        if why := self._divergence:
            return Finding(Status.REFUTED, f"it served both sides, but {why}" if finding.holds else why)
        doubts = [
            *self._problems(),
            *(_placed(run, _MAY_HAVE_DIVERGED) for run in self.own if run["may_have_diverged"]),
        ]
        if finding.holds and not self.consistent.is_refuted and not self.of_plan[0]["rule"]["is_invariant"]:
            # No store is both, so its clients reached the other side, or the runs missed the price.
            doubts.append("both sides were served without a violation, so no client may have been cut off")
        return Finding(Status.UNTESTED, doubts[0]) if doubts else finding

    @property
    def stance(self) -> StanceName:
        if self._outage:
            return "outage"
        if self.available.holds:
            return "AP"
        if not self._divergence and Status.UNTESTED in (self.consistent.status, self.available.status):
            return "not tested"
        return "CP" if self.consistent.holds else "neither"

    def _problems(self) -> Iterator[str]:
        for run in (*self.controls, *self.planned, *self.extra):
            if run["problem"] or run["models"] is None:
                yield _placed(run, run["problem"] or "nothing was recorded")

    @property
    def _outage(self) -> str:
        return next((_placed(run, run["outage"]) for run in self.recorded if run["outage"]), "")

    @property
    def _divergence(self) -> str:
        return next((_placed(run, DIVERGED) for run in self.recorded if run["converged"] is False), "")

    @property
    def _emptiness(self) -> str:
        seen = {run["writes_became_visible"] for run in self.own}
        return NEVER_VISIBLE if False in seen and True not in seen and not self._outage else ""

    @property
    def _unrestarted(self) -> dict[str, list[str]]:
        of_runs = _by_key([run["unrestarted"] for run in self.planned])
        return {family: sorted(set.intersection(*map(set, missed))) for family, missed in of_runs.items()}

    # The models.

    @cached_property
    def _models(self) -> dict[str, VerdictName]:
        """The worst verdict of the runs on each model that they checked, strongest first."""
        of_runs = _by_key([run["models"] or {} for run in self.own])
        checked = (rung.name for rung in LADDER if rung.name in of_runs)
        return {name: Verdict.worst(map(Verdict, of_runs[name])).value for name in checked}

    def _model(self, rung: Rung) -> Finding:
        if rung.name not in self._models:
            return Finding(Status.UNTESTED, f"the workload {self.of_plan[0]['workload']} cannot test it")
        for run in self.own:
            if (run["models"] or {}).get(rung.name) == Verdict.FAIL.value:
                return Finding(Status.REFUTED, _placed(run, run["anomalies"].get(rung.name, "a violation")))
        why = self._doubt(rung) or next(self._problems(), "") or self._outage or self.gap(self.own)
        return Finding(Status.UNTESTED, why) if why else Finding(Status.TESTED)

    def _doubt(self, rung: Rung) -> str:
        """Returns why a model that no run refuted is undecided, whichever faults the runs had."""
        doubts = [self._emptiness, *(run["doubts"].get(rung.name, "") for run in self.own)]
        if not rung.allows_losses:
            doubts += [_placed(run, WRITES_LOST) for run in self.recorded if run["lost_writes"]]
        if rung.name in NEEDING_AGREEMENT and self.available.holds:
            doubts.append("no store that serves both sides keeps it, so the runs missed the violation")
        return next(filter(None, doubts), "")

    def _of_models(self) -> TargetFigures:
        unrefuted = [rung for rung in LADDER if self._models.get(rung.name, "fail") != Verdict.FAIL.value]
        strongest = next((rung.name for rung in unrefuted if not self._doubt(rung)), None)
        readings = [reading for run in self.recorded if (reading := Reading.from_json(run["isolation"]))]
        return {
            "models": self._models if self.own else None,
            "doubts": {name: why for run in self.own for name, why in run["doubts"].items()},
            "anomalies": {name: kind for run in reversed(self.own) for name, kind in run["anomalies"].items()},
            "strongest_model": strongest,
            "undecided": (self._doubt(unrefuted[0]) or None) if unrefuted else None,
            "model_results": {rung.name: self._model(rung).to_json() for rung in LADDER},
            "model_workload": self.of_plan[0]["workload"],
            "isolation": reading_to_json(combined_reading(readings)) if readings else None,
        }

    # The target's entry in the document.

    @cached_property
    def shown(self) -> RunFigures:
        """The first of the plan's runs, unless another was worse in kind."""

        def harm(run: RunFigures) -> tuple[bool, ...]:
            kinds = run["outage"], self.breach(run), run["lost_writes"], has_stopped_majority(run)
            return run["models"] is not None, *map(bool, kinds)

        return max(self.of_plan, key=harm)

    def to_json(self, label: str) -> TargetFigures:
        tally = Tally.of(RunResult(Verdict(run["verdict"]), is_outage=run["is_outage"]) for run in self.of_plan)
        shown, agreements = self.shown, {run["converged"] for run in self.recorded} - {None}
        invariants = {Verdict(run["invariant"]["verdict"]): run["invariant"] for run in self.own if run["invariant"]}
        costs = rules.in_words(rules.turned_away(shown) | rules.damage(shown))
        figures: TargetFigures = {
            **TargetFigures(),
            **shown,
            **self._without_faults(),
            **self._of_models(),
            "verdict": tally.verdict(is_enough=tally.passes == tally.runs).value,
            "is_outage": bool(tally.outages),
            "problem": next((run["problem"] for run in (*self.of_plan, *self.controls) if run["problem"]), None),
            "stance": self.stance,
            "consistent": self.consistent.to_json(),
            "consistent_in_plan": self.consistent_in_plan.to_json(),
            "available": self.available.to_json(),
            "obstacle": self.obstacle,
            "gap": self.gap(self.own) or None,
            "unrestarted": self._unrestarted,
            "outage": self._outage,
            "converged": all(agreements) if agreements else None,
            "invariant": invariants[Verdict.worst(invariants)] if invariants else None,
            "violation": None,
            "summary": f"{label}: {listed(costs, 'and')} {conditions(shown)}" if costs else "",
            "seeds": [run["seed"] for run in self.controls],
            "control_runs": list(map(_entry, self.controls)),
            "runs": list(map(_entry, self.of_plan)),
            "extra_runs": list(map(_entry, self.extra)),
            "spread": {field: _spread([run.get(field) for run in self.of_plan]) for field in NUMERIC},
            "conditions": dict.fromkeys(NUMERIC, conditions(shown)) | {"latency_ms_by_f": rules.under_faults(set())},
            "extra_run_of": {},
            "damage": [_damage(run) for run in self.recorded if rules.in_words(rules.damage(run))],
        }
        for run in sorted((shown, *self.recorded), key=lambda run: not self.breach(run)):
            if (violation := run["violation"]) and (run in self.own or self.breach(run)):
                figures["violation"] = {**violation, "seed": run["seed"], "is_extra": run in self.extra}
                break
        figures["unmeasured"] = {name: why for name, why in shown["unmeasured"].items() if name != "strongest_model"}
        if not figures["strongest_model"]:
            figures["unmeasured"]["strongest_model"] = rules.why_no_model(figures)
        return figures

    def _without_faults(self) -> RunFigures:
        """Returns the fields of the shown run, with the parts that its control measures from many more requests."""
        shown = self.shown
        control = next((run for run in self.controls if run["seed"] == shown["seed"]), shown)
        if control["models"] is None or shown["models"] is None:
            return {}
        return {
            "latency_ms": shown["latency_ms"] | {"calm": control["latency_ms"]["calm"]},
            "latency_ms_by_f": control["latency_ms_by_f"],
            "served": shown["served"] | {"calm": control["served"]["calm"]},
            "regions": {
                name: region | {"latency_ms": calm["latency_ms"], "calm": calm["calm"]}
                for (name, region), calm in zip(shown["regions"].items(), control["regions"].values(), strict=True)
            },
        }


def has_stopped_majority(run: RunFigures) -> bool:
    """Returns whether the majority served hardly a write, or none of some keys, in a cut that allowed a failover."""
    writes = [counts for kind, counts in run["sides"]["majority"].items() if is_write(kind)]
    asked, served = sum(counts["asked"] for counts in writes), sum(counts["served"] for counts in writes)
    is_stopped = asked >= ASKED_MIN and served < _STOPPED * asked
    return not run["gap"] and (is_stopped or bool(run.get("stranded_keys")))


def _primaries_cut_off(runs: Sequence[RunFigures]) -> set[str]:
    return {node for run in runs for node in run["primaries"] or () if node in run["cut_off"]}


def conditions(run: RunFigures) -> str:
    """Names the faults of a run, as in `with Hyderabad cut off` or `under kill faults`."""
    name = run.get("experiment", "")
    if run.get("unconfirmed_faults") and not run["faults"]:
        return "without confirmed faults"
    return f"with {name}" if name and run["faults"] else rules.under_faults(set(run["faults"]))


def _placed(run: RunFigures, fact: str) -> str:
    even = "" if run["faults"] or run["unconfirmed_faults"] else "even "
    return fact if run["models"] is None else f"{fact}, {even}{conditions(run)}"


def _entry(run: RunFigures) -> RunFigures:
    return cast("RunFigures", {name: value for name, value in run.items() if name not in _OF_THE_TARGET})


def _damage(run: RunFigures) -> Damage:
    harm = {name: value for name, value in run.items() if name in Harm.__annotations__}
    return cast("Damage", harm | {"conditions": conditions(run), "is_partitioned": run["is_partitioned"]})


def _spread(values: Sequence[Json]) -> Json:
    """Returns the range of the corresponding numbers of nested mappings. A number that no run measured stays None."""
    if mappings := [value for value in values if isinstance(value, Mapping)]:
        return {key: _spread(inner) for key, inner in _by_key(mappings).items()}
    numbers = [value for value in values if isinstance(value, int | float)]
    return {"min": min(numbers), "max": max(numbers)} if numbers else None


def _by_key[Value](mappings: Sequence[Mapping[str, Value]]) -> dict[str, list[Value]]:
    keys = dict.fromkeys(key for mapping in mappings for key in mapping)
    return {key: [mapping[key] for mapping in mappings if key in mapping] for key in keys}
