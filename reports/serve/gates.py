"""The saved results of `splitbrain gate`, read from `gates/<claims file>.json`.

A file that is not a gate result is listed with an error.
"""

from __future__ import annotations

import os
import stat
from contextlib import suppress
from dataclasses import dataclass

from splitbrain.harness._explaining.headline import plain
from splitbrain.harness.batch._gate import wording
from splitbrain.harness.contracts._documents import reading
from splitbrain.harness.contracts._documents.gate import CaseDocument, GateDocument, ViolationDocument
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.reports.serve.query import WORST
from splitbrain.reports.serve.store import Missing, RunName, Store, entries, named, whole
from splitbrain.reports.text import show

FOLDER = "gates"
BYTES_MAX = 8 << 20
GATES_MAX = 200
CASES_MAX = 2000
WITNESS_MAX = 40


@dataclass(frozen=True, slots=True)
class Shown:
    """The violation reported for a claim. `run` names the run that found the violation, if that run still exists."""

    seed: str
    anomaly: str
    message: str
    witness: tuple[str, ...]
    command: str
    run: RunName | None


@dataclass(frozen=True, slots=True)
class CaseFacts:
    """The result of testing one claim against one target."""

    name: str
    target: str
    workload: str
    nemeses: str
    verdict: str
    why: str
    runs: int
    shown: Shown | None
    known: int
    faults: str = ""
    """The `nemeses`, and the faults that the tests have injected."""


@dataclass(frozen=True, slots=True)
class GateFacts:
    """The result of a gate. If the result file is invalid, `problem` gives the reason and the data is empty."""

    name: str
    written_s: float
    file: str = ""
    verdict: str = "unreadable"
    runs: int = 0
    seconds: float = 0.0
    cases: tuple[CaseFacts, ...] = ()
    problem: str = ""

    def count(self, verdict: str) -> int:
        return sum(case.verdict == verdict for case in self.cases)


def every(store: Store) -> list[GateFacts]:
    """Returns all saved gate results, newest first."""
    with suppress(Missing), store.folder(FOLDER) as folder:
        names = [name for name in entries(folder) if name.endswith(".json")]
        found = []
        for name in names[:GATES_MAX]:
            with suppress(Missing, OSError):
                if stat.S_ISREG(os.stat(name, dir_fd=folder, follow_symlinks=False).st_mode):
                    found.append(one(store, name.removesuffix(".json")))
        return sorted(found, key=lambda gate: gate.written_s, reverse=True)
    return []


def one(store: Store, name: str) -> GateFacts:
    """Returns the named gate result. Raises `Missing` if there is no such result."""
    file = f"{named(name)}.json"
    with store.file(FOLDER, file) as descriptor:
        written_s = os.fstat(descriptor).st_mtime
        try:
            gate = reading.parse(GateDocument, whole(descriptor, f"{FOLDER}/{file}", BYTES_MAX), file)
        except (Missing, UsageError) as problem:
            return GateFacts(name, written_s, problem=str(problem))
    cases = [_case(case, store) for case in gate["cases"][:CASES_MAX]]
    cases.sort(key=lambda case: WORST.index(case.verdict))
    return GateFacts(name, written_s, _name(gate["file"]), gate["verdict"], gate["runs"], gate["seconds"], tuple(cases))


def _case(case: CaseDocument, store: Store) -> CaseFacts:
    return CaseFacts(
        _name(case["name"]),
        _name(case["target"]),
        _name(case["workload"]),
        ", ".join(map(_name, case["nemeses"][:16])),
        case["verdict"],
        plain(show(case["why"], 2000)),
        case["runs"],
        _shown(case["shown"], store) if case["shown"] else None,
        len(case["known"]),
        _name(wording.faults(case)),
    )


def _shown(violation: ViolationDocument, store: Store) -> Shown:
    run = None
    with suppress(Missing, ValueError):
        name = RunName.of("/".join(violation["run"][:1000].replace("\\", "/").rstrip("/").split("/")[-2:]))
        with store.folder(name.target, name.run):
            run = name
    headline, *details = wording.explanation(violation)
    witness = tuple(show(line, 400) for line in details[:WITNESS_MAX])
    anomaly, message = _name(violation["anomaly"]), plain(show(headline, 2000))
    return Shown(str(violation["seed"]), anomaly, message, witness, show(violation["command"], 1000), run)


def _name(text: str) -> str:
    return show(text, 120)
