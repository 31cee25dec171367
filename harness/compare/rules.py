# mypy: disallow-any-explicit
"""The terms of a comparison: its figures and findings, and what "consistent" and "available" mean."""

from collections.abc import Callable, Mapping, Sequence, Set
from dataclasses import dataclass
from enum import StrEnum

from splitbrain.harness.basics.json_types import Json, JsonObject
from splitbrain.harness.basics.text import listed
from splitbrain.harness.compare.evidence import ASKED_MIN, is_write
from splitbrain.harness.contracts.checker import Expectation, checker_attributes
from splitbrain.harness.contracts.workload import LOST_WRITES, Workload
from splitbrain.harness.documents.comparison import FindingDocument, RunFigures, Share
from splitbrain.harness.plans.factories import checker_factory
from splitbrain.harness.verdicts.models import LADDER

# What "consistent" means under a workload: an application's invariants, or else the strongest model that applies.

STRICT_MODELS = ("strict serializable", "linearizable")
"""The models that imply every weaker one. Serializability is not among them, because it allows stale reads."""

NEEDING_AGREEMENT = (
    "serializable",
    "snapshot isolation",
    "parallel snapshot isolation",
    "repeatable read",
    "sequential",
)
"""The weaker models that a store cannot keep while it serves both sides of a partition."""

APPLICATION = "invariant"
"""The name of a rule that an application's workload states."""

GUARANTEES = {
    "strict serializable": "no stale reads, and no interleaved transactions",
    "linearizable": "no stale reads, and no lost writes",
    "siblings": "no write is lost, but concurrent writes must be merged",
    "set-full": "no element is lost, but it may appear late",
    "counter-bounds": "every read counts all acknowledged additions",
    "log": "no message is lost, doubled or reordered",
    "stream": "transactions are atomic, and each record is processed once",
    "fencing": "no write with an outdated token is accepted",
    "watches": "every watch reports each change once and in order",
    "long-fork": "all reads see writes in one order, but they may be stale",
    "adya-g2": "at most one insert of each key succeeds",
    "replica-reads": "replicas may lag, but follow one order of commits",
    "unique-ids": "no identifier is issued twice",
    "echo": "every response equals its request",
    "api": "no update or item is lost, doubled or brought back",
    "protocol": "the nodes send only valid messages",
    "exit-codes": "every test passes",
}
"""What each strict model, and the first checker of each other bundled workload, guarantees."""


@dataclass(frozen=True, slots=True)
class Rule:
    """`name` is a model, a checker or `APPLICATION`. `words` is the name of a model, or states the guarantee."""

    name: str
    words: str
    checkers: Sequence[str]
    is_invariant: bool = True


def rule_of(workload: Workload) -> Rule:
    """Returns the rule. A workload without invariants or a strict model is judged by its first checker of data."""
    if invariants := workload.invariants:
        return Rule(APPLICATION, "; ".join(invariants.values()), list(invariants))
    for rung in LADDER:
        if rung.name in STRICT_MODELS and set(rung.checkers) <= set(workload.expectations):
            return Rule(rung.name, rung.name, rung.checkers, is_invariant=False)
    for name in workload.expectations:
        if not Expectation.parse(name).measures_time:
            return Rule(name, GUARANTEES.get(name) or _summary_of(name), [name])
    return Rule("no rule", "the workload has no rule", [])


def _summary_of(checker: str) -> str:
    """Returns the first line of a plugin's docstring, in which a checker states what it requires."""
    summary = (checker_factory(checker).__doc__ or "").strip().partition("\n")[0].rstrip(".")
    return summary or f"the checker {checker} finds no violation"


def shows_losses(workload: Workload) -> bool:
    """Returns whether a lost write would break the workload's rule, even if no client read it in time."""
    keeps_every_write = getattr(workload, "model", None) == "list-append"  # a plugin may lack a model
    if keeps_every_write or LOST_WRITES in workload.detects:
        return True
    return any(checker_attributes(name).judges_final_reads for name in rule_of(workload).checkers)


def needs_loss_workload(workload: Workload) -> bool:
    """Returns whether a store that drops every write would keep the application's invariants, as a bank's total."""
    return bool(workload.invariants) and not shows_losses(workload)


# A number of a comparison that knows whether it was measured, is a lower bound, or was not measured.


class Certainty(StrEnum):
    MEASURED = "measured"
    LOWER_BOUND = "lower bound"
    NOT_MEASURED = "not measured"


@dataclass(frozen=True, slots=True)
class Figure:
    """`why` says why there is no value, or why the true value may be greater. A measured figure has no such reason."""

    value: float | None
    why: str = ""

    @property
    def certainty(self) -> Certainty:
        if self.value is None:
            return Certainty.NOT_MEASURED
        return Certainty.LOWER_BOUND if self.why else Certainty.MEASURED

    @classmethod
    def of(cls, column: JsonObject, *path: str) -> Figure:
        """Reads a figure of a target's results. The reason for a group, such as `latency_ms.calm`, covers its parts."""
        value = number_at(column, *path)
        reasons = object_at(column, "unmeasured" if value is None else "lower_bounds")
        names = (".".join(path[:length]) for length in range(len(path), 0, -1))
        why = next((str(reasons[name]) for name in names if name in reasons), "")
        if value is None:
            return cls(None, why or str(column.get("problem") or "the runs had no such request"))
        return cls(value, why)

    def at_least(self, why: str) -> Figure:
        """Returns a measured figure as a lower bound, if there is a reason. Any other figure keeps its own reason."""
        return Figure(self.value, self.why or why)

    def text(self, formatted: Callable[[float], str] = "{:,}".format, zero: str = "0") -> str:
        if self.value is None:
            return Certainty.NOT_MEASURED.value
        if self.certainty is Certainty.LOWER_BOUND:
            return f"at least {formatted(self.value)}" if self.value else "none seen"
        return formatted(self.value) if self.value else zero


def as_fields(measures: Mapping[str, Figure], counts: Mapping[str, Figure]) -> RunFigures:
    """Returns the JSON fields from which `Figure.of` reads the standard measures and a workload's own counts."""
    named = {**measures, **{f"figures.{words}": figure for words, figure in counts.items()}}

    def reasons(certainty: Certainty) -> dict[str, str]:
        return {name: figure.why for name, figure in named.items() if figure.certainty is certainty}

    return {
        "failovers": measures["failovers"].value,
        "outage_s": measures["outage_s"].value,
        "recovery_s": measures["recovery_s"].value,
        "convergence_s": measures["convergence_s"].value,
        "staleness_ms": measures["staleness_ms"].value,
        "lost_writes": measures["lost_writes"].value,
        "acknowledged_writes": measures["acknowledged_writes"].value,
        "figures": {words: figure.value for words, figure in counts.items()},
        "unmeasured": reasons(Certainty.NOT_MEASURED),
        "lower_bounds": reasons(Certainty.LOWER_BOUND),
    }


def value_at(figures: Json, *path: str) -> Json:
    """Returns the value at a path of keys, or None if there is none."""
    for key in path:
        figures = figures.get(key) if isinstance(figures, Mapping) else None
    return figures


def number_at(figures: Json, *path: str) -> float | None:
    value = value_at(figures, *path)
    return value if isinstance(value, int | float) else None


def object_at(figures: Json, *path: str) -> JsonObject:
    value = value_at(figures, *path)
    return value if isinstance(value, Mapping) else {}


# What the runs of a comparison showed about one property of a target, and the labels that follow from that.


class Status(StrEnum):
    REFUTED = "refuted"
    TESTED = "tested"
    """Not refuted by an experiment that could have refuted it."""
    UNTESTED = "untested"


@dataclass(frozen=True, slots=True)
class Finding:
    """`why` describes the violation, or the evidence that is missing."""

    status: Status
    why: str = ""

    @classmethod
    def of(cls, stored: FindingDocument) -> Finding:
        """Reads a finding of a target's results."""
        return cls(Status(stored["status"]), stored["why"])

    @property
    def holds(self) -> bool:
        return self.status is Status.TESTED

    @property
    def is_refuted(self) -> bool:
        return self.status is Status.REFUTED

    @property
    def word(self) -> str:
        return {Status.REFUTED: "violated", Status.TESTED: "held", Status.UNTESTED: "not tested"}[self.status]

    def to_json(self) -> FindingDocument:
        return {"status": self.status.value, "why": self.why}


# Judges availability for each kind of operation, from the field `sides` of a target's runs.

Kinds = Mapping[str, Share]
"""The numbers of `asked` and `served` requests of each kind, and the `share` that was served."""

AVAILABLE_MIN = 0.9
"""The share of each kind of operation that an available target serves on each side of a partition."""

SINGLE_SERVER = "it is a single server"
"""The reason why nothing that concerns partitions was tested."""

SIDES_IN_WORDS = {"minority": "while cut off", "majority": "on the majority side"}


def judge_availability(sides: Mapping[str, Kinds], nouns: Mapping[str, str]) -> Finding:
    """Returns whether both sides were served. `nouns` has an application's names for its kinds of operation."""
    lacking = {side: _lacking(sides[side]) for side in SIDES_IN_WORDS}
    refusing = [side for side, kinds in lacking.items() if _asked(kinds) >= ASKED_MIN]
    if refusing:
        parts = [f"{SIDES_IN_WORDS[side]}, {_refusals(sides[side], lacking[side], nouns)}" for side in refusing]
        return Finding(Status.REFUTED, "; ".join(parts))
    cut_off = sides["minority"]
    if not cut_off:
        return Finding(Status.UNTESTED, "no request was sent to a node that was certainly cut off")
    writes = {kind: counts for kind, counts in cut_off.items() if is_write(kind)}
    if _asked(writes) < ASKED_MIN or any(lacking.values()) or sides["majority"].keys() - cut_off.keys():
        return Finding(Status.UNTESTED, "too few requests of some kind were sent during partitions")
    return Finding(Status.TESTED)


def total_of_sides(of_runs: Sequence[Mapping[str, Kinds]]) -> dict[str, dict[str, Share]]:
    """Adds up the field `sides` of several runs."""
    return {
        side: {
            kind: sum_of_shares([sides[side][kind] for sides in of_runs if kind in sides[side]])
            for kind in dict.fromkeys(kind for sides in of_runs for kind in sides[side])
        }
        for side in ("majority", "minority")
    }


def sum_of_shares(parts: Sequence[Share]) -> Share:
    asked = sum(counts["asked"] for counts in parts)
    served = sum(counts["served"] for counts in parts)
    return {"asked": asked, "served": served, "share": round(served / asked, 6)}


def _lacking(kinds: Kinds) -> Kinds:
    return {kind: counts for kind, counts in kinds.items() if counts["share"] < AVAILABLE_MIN}


def _asked(kinds: Kinds) -> int:
    return sum(counts["asked"] for counts in kinds.values())


def _refusals(kinds: Kinds, lacking: Kinds, nouns: Mapping[str, str]) -> str:
    names = {kind: nouns.get(kind, f"{kind} requests") for kind in kinds}
    served = [names[kind] for kind in kinds if kind not in lacking]
    unserved = [f"{of['asked'] - of['served']:,} of {of['asked']:,} {names[kind]}" for kind, of in lacking.items()]
    refused = f"refused or left unanswered {listed(unserved, 'and')}"
    if not served:
        return f"it {refused}"
    only = "" if any(counts["served"] for counts in lacking.values()) else "only "
    return f"it served {only}{listed(served, 'and')}, and {refused}"


# The counts of one run, each with its total. Every view of a comparison reads them from here.

STALE_READS, LOST = "stale reads", "acknowledged writes lost"

_HIDDEN_BY_A_CUT = "audits that found an account overdrawn"
"""No side sees what the other spends, so this count falls while the damage grows. Only JSON and CSV have it."""


@dataclass(frozen=True, slots=True)
class Count:
    """`figure` is a part of `total`. Without a total, it is set against the `requests` of the load."""

    figure: Figure
    total: float | None
    requests: int | None = None

    @property
    def text(self) -> str:
        if self.figure.value is None or self.total is None:
            has_requests = self.figure.value is not None and self.requests is not None
            return self.figure.text() + (f" in {self.requests:,} requests" if has_requests else "")
        return f"{self.figure.text()} {'among' if self.figure.why and not self.figure.value else 'of'} {self.total:,}"

    def named(self, words: str) -> str:
        """Formats the count with its label, as in `12 of 340 orders turned away`."""
        return f"{self.figure.text()} {words}" if self.total is None else f"{self.text} {words}"


def turned_away(run: RunFigures) -> dict[str, Count]:
    """Counts the requests that were refused or left unanswered."""
    return {
        f"{noun} turned away": Count(Figure(of["refused"] + of["unanswered"]), of["asked"])
        for noun, of in run.get("refusals", {}).items()
    }


def damage(run: RunFigures) -> dict[str, Count]:
    """Counts the damage, the worst first. Losses that the workload names are not counted twice."""
    totals, requests = run.get("totals", {}), run.get("requests")
    own = (words for words in run["figures"] if words not in (STALE_READS, _HIDDEN_BY_A_CUT))
    counts = {words: Count(Figure.of(run, "figures", words), totals.get(words), requests) for words in own}
    named_losses = [count.figure.value or 0 for words, count in counts.items() if "lost" in words.split()]
    if not named_losses or (run["lost_writes"] or 0) > sum(named_losses):
        counts = {LOST: Count(Figure.of(run, "lost_writes"), run["acknowledged_writes"]), **counts}
    if stale := run.get("stale_reads"):
        counts[STALE_READS] = Count(Figure(stale["stale"]), stale["reads"])
    return counts


def in_words(counts: Mapping[str, Count]) -> list[str]:
    """Formats the counts that are not zero."""
    return [count.named(words) for words, count in counts.items() if count.figure.value]


def under_faults(families: Set[str]) -> str:
    """Names families of faults, as in `under kill faults and partitions`."""
    ordered = sorted(families, key=lambda name: (name == "partition", name))
    named = ["partitions" if family == "partition" else f"{family} faults" for family in ordered]
    return f"under {listed(named, 'and')}" if named else "without faults"


def why_no_model(column: RunFigures) -> str:
    if column["undecided"]:
        return f"no model was confirmed: {column['undecided']}"
    if column["models"]:
        return "every applicable model was violated"
    return f"the workload {column['workload']} tests no model"
