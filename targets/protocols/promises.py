"""Applies the tables of promises in `products` to the facts of some servers, to derive their default claims.

The weakest server decides, and nothing unknown counts as safe. This module and the tables do no I/O: protocols ask
the running servers for their facts, and bundled targets know their own.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Any

from splitbrain.harness.basics.text import name_list
from splitbrain.harness.contracts.excuse import Excuse
from splitbrain.targets.protocols.products import UNKNOWN, product_of
from splitbrain.targets.protocols.promise_rows import (
    CRASHES,
    OWN_CLAIMS,
    PRODUCT,
    STORAGE,
    SYNCS,
    VERSION,
    Facts,
    Product,
    Row,
    Trait,
    defect_warning,
    except_under,
    lost_under,
    reason,
    without,
)

_ASSUMED = ""
"""The name of a server that has not been asked."""

_MODELS = ("read-uncommitted", "read-committed", "repeatable-read", "snapshot-isolation", "serializable")
"""The weakest comes first."""

_PLURALS = {"kill": "kills", "power": "power losses", "disk": "disk faults", "clock": "clock faults"}

_DEMAND = "to fail on the losses, state your own `claims`"


@dataclass(frozen=True, slots=True)
class _Concession:
    """What one server does not promise, and why. `evidence` holds the facts that decide."""

    cause: str
    evidence: str
    loses: tuple[str, ...] = ()
    damages: tuple[str, ...] = ()
    trait: Trait | None = None
    advice: str = OWN_CLAIMS
    excuse: str = ""
    remedy: str = ""
    source: str = ""


@dataclass(frozen=True)
class Terms:
    """What some servers promise together. `servers` holds the facts of each by its name."""

    servers: Mapping[str, Facts]

    @classmethod
    def assumed(cls, product: Product, settings: Facts | None = None) -> Terms:
        """Returns the terms of a server that has not been asked, and differs from the defaults by `settings`."""
        return cls({_ASSUMED: product.facts(settings or {})})

    def given(self, more: Facts) -> Terms:
        """Adds facts that hold for all servers, such as the options of the clients."""
        return Terms({name: {**facts, **more} for name, facts in self.servers.items()})

    @property
    def is_known(self) -> bool:
        """Whether each server has a table."""
        return all(product_of(facts) is not UNKNOWN for facts in self.servers.values())

    @property
    def damaging(self) -> set[str]:
        """The faults that no claim may cover."""
        return {fault for concession in self._concessions for fault in concession.damages}

    @property
    def unsafe(self) -> set[str]:
        """The faults under which acknowledged writes may be lost."""
        return self.damaging.union(*(concession.loses for concession in self._concessions))

    def has(self, trait: Trait) -> bool:
        """Returns whether a trait may apply to some server."""
        return any(concession.trait is trait for concession in self._concessions)

    def model(self, level: str) -> str:
        """Returns the model that an isolation level gives on every server."""
        return min((_model(facts, level) for facts in self.servers.values()), key=_MODELS.index)

    def weakening(self, level: str) -> list[str]:
        """Returns a sentence for each row by which an isolation level gives less than the model of its name."""
        rows = filter(None, (_row_about(level, facts) for facts in self.servers.values()))
        weaker = (row for row in rows if _MODELS.index(row.isolation[level]) < _MODELS.index(level))
        sentences = (reason(f"check {level} only as {row.isolation[level]}", row.says, row.advice) for row in weaker)
        return list(dict.fromkeys(sentences))

    def limit(self, claims: Sequence[Mapping[str, Any]]) -> list[Mapping[str, Any]]:
        """Returns what remains of the claims of a server that keeps its writes under all their faults."""
        return except_under(without(claims, self.damaging), self.unsafe)

    @property
    def reasons(self) -> list[str]:
        """A sentence for each row that gives up durability. Those for observations that may be defects come first."""
        warnings, reasons = [], []
        for concession, names in self._concessions.items():
            cause = _with_evidence(concession, names)
            if concession.excuse:
                observed = f"no sync was observed on {name_list(names)} while writes were acknowledged"
                cause = f"{observed}, which is a defect unless {concession.excuse} is set"
                warnings.append(defect_warning(cause, _DEMAND))
            if concession.damages:
                reasons.append(reason(f"omit {_plural(concession.damages)}", cause, concession.advice))
            if lost := set(concession.loses) - set(concession.damages):
                reasons.append(lost_under(_occasion(lost), cause, concession.advice))
        return [*warnings, *reasons]

    @property
    def excuses(self) -> list[Excuse]:
        """An excuse for each row that predicts a loss of writes."""
        excuses = (
            Excuse(one.cause, one.remedy, faults=(*one.loses, *one.damages), source=one.source)
            for one in self._concessions
            if one.loses or one.damages
        )
        return list(dict.fromkeys(excuses))

    def excuses_of_trait(self, trait: Trait, workload: str, faults: Sequence[str]) -> list[Excuse]:
        """Returns an excuse for each row that gives a trait, which shows with the workload and one of the faults."""
        own = (one for one in self._concessions if one.trait is trait)
        return list(dict.fromkeys(Excuse(one.cause, one.remedy, workload, tuple(faults), one.source) for one in own))

    def excuses_of_level(self, level: str, workload: str) -> list[Excuse]:
        """Returns an excuse for each row by which an isolation level gives another model than that of its name."""
        rows = filter(None, (_row_about(level, facts) for facts in self.servers.values()))
        return list(dict.fromkeys(Excuse(row.says, row.remedy, workload, source=row.source) for row in rows))

    def explained(self, trait: Trait) -> list[str]:
        """Returns a sentence for each row that gives a trait."""
        return [
            reason(trait.value, _with_evidence(concession, names), concession.advice)
            for concession, names in self._concessions.items()
            if concession.trait is trait
        ]

    @property
    def settings(self) -> str:
        """Each server's product, and the facts that decided which rows apply to it."""
        described: dict[str, list[str]] = {}
        for name, facts in self.servers.items():
            described.setdefault(_described(facts), []).append(name)
        return "; ".join(f"{text} ({name_list(names)})" if any(names) else text for text, names in described.items())

    @property
    def basis(self) -> str:
        """The `settings`, and the sources of the promises."""
        promising = (row for facts in self.servers.values() for row in _applying(facts) if row.keeps or row.isolation)
        sources = dict.fromkeys(row.source for row in promising)
        return f"{self.settings}; see {name_list(sources)}" if sources else self.settings

    @cached_property
    def _concessions(self) -> dict[_Concession, list[str]]:
        """The names of the servers that make each concession."""
        concessions: dict[_Concession, list[str]] = {}
        for name, facts in self.servers.items():
            for concession in _concessions_of(facts):
                concessions.setdefault(concession, []).append(name)
        return concessions


def _concessions_of(facts: Facts) -> list[_Concession]:
    """A row that cannot be ruled out counts too, but excuses no damage, so that its faults are still measured."""
    product = product_of(facts)
    possible = [row for row in product.rows if (row.loses or row.damages or row.trait) and not row.mismatches(facts)]
    concessions = [_certain(row, facts) for row in possible if row.applies(facts)]
    given_up = {fault for concession in concessions for fault in (*concession.loses, *concession.damages)}
    concessions += _uncertain([row for row in possible if not row.applies(facts)], facts, given_up)
    explained = {fault for concession in concessions for fault in (*concession.loses, *concession.damages)}
    kept = {fault for row in _applying(facts) for fault in row.keeps}
    if unpromised := tuple(fault for fault in CRASHES if fault not in kept | explained):
        concessions.append(_unpromised(product, facts, unpromised))
    return concessions


def _certain(row: Row, facts: Facts) -> _Concession:
    evidence = _assignments(facts, row.when)
    faults = tuple(row.loses), tuple(row.damages)
    return _Concession(row.says, evidence, *faults, row.trait, row.advice, row.excuse, row.remedy, row.source)


def _uncertain(rows: Sequence[Row], facts: Facts, given_up: Collection[str]) -> Iterator[_Concession]:
    """Yields one concession for all unanswered settings that could give up more faults, and one for each trait."""
    losing = [row for row in rows if not {*row.loses, *row.damages}.issubset(given_up)]
    if losing:
        faults = dict.fromkeys(fault for row in losing for fault in (*row.loses, *row.damages))
        yield _Concession(_unanswered(losing, facts), "", loses=tuple(faults))
    for row in rows:
        if row.trait:
            yield _Concession(_unanswered([row], facts), "", trait=row.trait, advice=row.advice)


def _unanswered(rows: Sequence[Row], facts: Facts) -> str:
    names = dict.fromkeys(name for row in rows for name in row.unanswered(facts))
    settings = [f"`{name}`" for name in names if name != SYNCS]
    causes = [f"{facts[PRODUCT]} did not report {name_list(settings)}"] * bool(settings)
    causes += [f"only the cluster `sim` can observe whether {facts[PRODUCT]} syncs"] * (SYNCS in names)
    return ", and ".join(causes)


def _unpromised(product: Product, facts: Facts, faults: tuple[str, ...]) -> _Concession:
    if product is UNKNOWN:
        identity = " ".join(facts[name] for name in (PRODUCT, VERSION) if facts.get(name))
        evidence = f"it calls itself {identity}" if identity else "it does not identify itself"
        return _Concession("the server is not a product whose promises splitbrain knows", evidence, faults)
    promising = [row for row in product.rows if row.keeps]
    if undecided := [row for row in promising if not row.mismatches(facts) and row.unanswered(facts)]:
        return _Concession(_unanswered(undecided, facts), "", faults)
    deciding = dict.fromkeys(name for row in promising for name in row.mismatches(facts))
    cause = f"splitbrain knows no promise of {product.name} for these settings"
    return _Concession(cause, _assignments(facts, deciding), faults)


def _applying(facts: Facts) -> list[Row]:
    return [row for row in product_of(facts).rows if row.applies(facts)]


def _model(facts: Facts, level: str) -> str:
    row = _row_about(level, facts)
    return row.isolation[level] if row else level


def _row_about(level: str, facts: Facts) -> Row | None:
    return next((row for row in reversed(_applying(facts)) if level in row.isolation), None)


def _described(facts: Facts) -> str:
    deciding = (name for row in product_of(facts).rows for name in row.mismatches(facts) or row.when)
    names = dict.fromkeys(name for name in (*deciding, STORAGE) if name != VERSION)
    identity = " ".join(filter(None, (facts.get(PRODUCT) or "an unknown product", facts.get(VERSION))))
    settings = _assignments(facts, names)
    return f"{identity} with {settings}" if settings else identity


def _assignments(facts: Facts, names: Collection[str]) -> str:
    return ", ".join(f"{name} = {facts[name]}" for name in names if facts.get(name))


def _with_evidence(concession: _Concession, names: Sequence[str]) -> str:
    parts = list(filter(None, (", ".join(names), concession.evidence)))
    return f"{concession.cause} ({': '.join(parts)})" if parts else concession.cause


def _occasion(faults: Collection[str]) -> str:
    if "partition" in faults:
        return "under any fault"
    if "kill" in faults:
        return "in a crash"
    return "in a power loss"


def _plural(faults: Collection[str]) -> str:
    return " and ".join(words for fault, words in _PLURALS.items() if fault in faults)
