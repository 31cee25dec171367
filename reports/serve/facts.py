"""The summary of one run, read from the run's `verdict.json`. Lists, filters and trends use these summaries.

The file is untrusted, so its structure is validated. If the file is invalid, the run is listed with an error message.
Strings are truncated, so that ten thousand summaries take only a few megabytes.
"""

from __future__ import annotations

import json
import os
import re
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any

import yaml

from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.reports.serve.store import Missing, RunName, regular, whole
from splitbrain.reports.text import show

VERDICT_BYTES_MAX = 8 << 20
PLAN_BYTES_MAX = 64 << 10
CLAIMS_MAX = 64
FAMILIES_MAX = 16
GOING_S_MAX = 15.0
"""A run without a verdict counts as running if its files changed within this many seconds.

The recorder flushes every second, but checkers can run for longer without writing.
"""

_BUG = re.compile(r" --bug ([A-Za-z0-9_.-]+)")
_PLANNED_BUG = re.compile(r"^  bug: ([A-Za-z0-9_.-]+)$", re.MULTILINE)
_STAMP = re.compile(r"(\d{8}T\d{6})-")
STATES = (*(verdict.value for verdict in Verdict), "running", "unfinished", "unreadable")
"""The possible states of a run.

The state is the run's verdict, or a status such as `running` if there is no verdict.
"""

Signature = tuple[int, int, int, bool]
"""A value that changes when a run's files change.

The tuple describes `verdict.json` or, if that file is missing, the history or the plan. Its elements are the
modification time, the size, the inode, and whether the file is `verdict.json`.
"""


@dataclass(frozen=True, slots=True)
class ClaimFacts:
    """The result of one claim in one run.

    `why` explains the verdict. `share` is the availability from 0 to 1, if it was measured.
    """

    id: str
    expect: str
    verdict: str
    share: float | None = None
    why: str = ""


@dataclass(frozen=True, slots=True)
class RunFacts:
    """The summary of one run.

    `began_s` is the Unix time at which the run started. `touched_s` is the Unix time at which its files last changed.
    `ops` counts client operations. `problem` describes a harness failure or an invalid file. `bug` names the planted
    bug, if any.
    """

    name: RunName
    target: str
    workload: str = ""
    cluster: str = ""
    seed: str = ""
    began_s: float = 0.0
    touched_s: float = 0.0
    verdict: str = ""
    claims: tuple[ClaimFacts, ...] = ()
    families: tuple[str, ...] = ()
    ops: int | None = None
    problem: str = ""
    text: str = ""
    bug: str = ""

    def state(self, now_s: float) -> str:
        """Returns the run's state, one of `STATES`. A run without a verdict is `running` if it changed recently."""
        return self.verdict or ("running" if now_s - self.touched_s < GOING_S_MAX else "unfinished")

    @property
    def broken(self) -> int:
        """The number of violated claims."""
        return sum(claim.verdict == "fail" for claim in self.claims)

    @property
    def kept(self) -> int:
        """The number of claims that held."""
        return sum(claim.verdict == "pass" for claim in self.claims)

    def claim(self, id: str) -> ClaimFacts | None:
        return next((claim for claim in self.claims if claim.id == id), None)


def signature(path: str, *, dir_fd: int | None = None) -> Signature | None:
    """Returns the `Signature` of a run directory, or None if the directory holds no run.

    `path` is relative to the open directory `dir_fd`.
    """
    for name in ("verdict.json", "history.arrow", "plan.yaml"):
        try:
            found = os.lstat(f"{path}/{name}", dir_fd=dir_fd)
        except OSError:
            continue
        return found.st_mtime_ns, found.st_size, found.st_ino, name == "verdict.json"
    return None


def read(folder: int, name: RunName, sign: Signature) -> RunFacts:
    touched_s = sign[0] / 1e9
    bare = RunFacts(
        name, show(name.target, 120), seed=_seed(name), began_s=_began(name, touched_s), touched_s=touched_s
    )
    try:
        facts = _judged(_json(folder), bare, folder) if sign[3] else _planned(folder, bare)
    except (Missing, ValueError, RecursionError, yaml.YAMLError) as problem:
        facts = _replace(bare, verdict="unreadable", problem=show(str(problem), 240))
    words = [str(name), facts.target, facts.workload, facts.cluster, facts.seed, facts.verdict, facts.problem]
    words += [facts.bug, *facts.families, *(f"{claim.id} {claim.expect}" for claim in facts.claims)]
    return _replace(facts, text=" ".join(words).casefold())


def _replace(facts: RunFacts, **changes: Any) -> RunFacts:
    fields: dict[str, Any] = {name: getattr(facts, name) for name in RunFacts.__slots__}
    return RunFacts(**fields | changes)


def _json(folder: int) -> Mapping[str, Any]:
    with regular(folder, "verdict.json", "verdict.json") as descriptor:
        raw = whole(descriptor, "verdict.json", VERDICT_BYTES_MAX)
    try:
        found = json.loads(raw)
    except (ValueError, RecursionError) as problem:
        raise ValueError(f"verdict.json is not JSON: {problem}") from problem
    if not isinstance(found, dict):
        raise ValueError("verdict.json is not a JSON object")
    return found


def _judged(found: Mapping[str, Any], bare: RunFacts, folder: int) -> RunFacts:
    verdict = found.get("verdict")
    if verdict not in STATES[:4]:
        raise ValueError("verdict.json has no valid verdict")
    stats = found.get("stats")
    ops = stats.get("ops") if isinstance(stats, dict) else None
    return _replace(
        bare,
        verdict=verdict,
        target=_text(found.get("target")) or bare.target,
        workload=_text(found.get("workload")),
        cluster=_text(found.get("cluster")),
        seed=_text(found.get("seed")) or bare.seed,
        claims=tuple(_claim(one) for one in _list(found.get("claims"))[:CLAIMS_MAX] if isinstance(one, dict)),
        families=_families(_list(found.get("faults"))),
        ops=ops if isinstance(ops, int) and 0 <= ops < 1 << 53 else None,
        problem=_text(found.get("problem"), 240),
        bug=_bug(found.get("command"), folder),
    )


def _bug(command: object, folder: int) -> str:
    """Returns the name of a run's planted bug.

    The name comes from the replay command. If that command has `--plan` and names no bug, the name comes from
    `plan.yaml`.
    """
    if not isinstance(command, str):
        return ""
    found = _BUG.search(command[:4000])
    if found is None and " --plan " in command[:4000]:
        with suppress(Missing), regular(folder, "plan.yaml", "plan.yaml") as descriptor:
            found = _PLANNED_BUG.search(whole(descriptor, "plan.yaml", PLAN_BYTES_MAX).decode(errors="replace"))
    return show(found[1], 120) if found else ""


def _claim(raw: Mapping[str, Any]) -> ClaimFacts:
    verdict, stats = raw.get("verdict"), raw.get("stats")
    judged = stats.get("judged") if isinstance(stats, dict) else None
    share = judged.get("share") if isinstance(judged, dict) else None
    known = isinstance(share, int | float) and not isinstance(share, bool) and 0 <= share <= 1
    return ClaimFacts(
        _text(raw.get("id")) or "?",
        show(raw["expect"], 120) if raw.get("expect") else "",
        verdict if verdict in STATES[:4] else "error",
        float(share) if known and share is not None else None,
        _text(raw.get("why"), 300),
    )


def _families(faults: list[Any]) -> tuple[str, ...]:
    found = {_text(one.get("family"), 40): None for one in faults[:10_000] if isinstance(one, dict)}
    return tuple(name for name in list(found)[:FAMILIES_MAX] if name)


def _planned(folder: int, bare: RunFacts) -> RunFacts:
    """Summarizes a run that has no verdict yet, using its `plan.yaml`."""
    with regular(folder, "plan.yaml", "plan.yaml") as descriptor:
        plan = yaml.safe_load(whole(descriptor, "plan.yaml", PLAN_BYTES_MAX))
    if not isinstance(plan, dict):
        raise ValueError("plan.yaml is not a valid plan")
    named = {field: _named(plan.get(field)) for field in ("target", "workload", "cluster")}
    families = tuple(filter(None, (_named(one)[:40] for one in _list(plan.get("nemeses"))[:FAMILIES_MAX])))
    seed = _text(plan.get("seed")) or bare.seed
    return _replace(bare, **named | {"target": named["target"] or bare.target, "families": families, "seed": seed})


def _named(value: Any) -> str:
    """Returns a plugin's name from a plan entry of the form `NAME`, `{name: NAME}` or `{NAME: options}`."""
    if isinstance(value, dict):
        return _text(value["name"] if "name" in value else next(iter(value), None))
    return _text(value)


def _text(value: Any, chars_max: int = 120) -> str:
    """Formats a string or number as text, truncated to `chars_max` characters.

    Returns an empty string for any other value, because YAML aliases can make a list or map enormous.
    """
    return "" if isinstance(value, bool) or not isinstance(value, str | int | float) else show(value, chars_max)


def _list(value: Any) -> list[Any]:
    return value if isinstance(value, list) else []


def _seed(name: RunName) -> str:
    found = re.fullmatch(r"\d{8}T\d{6}-(\d{1,20})(?:-\d+)?", name.run)
    return found[1] if found else ""


def _began(name: RunName, otherwise_s: float) -> float:
    """Returns a run's start time from its directory name, or `otherwise_s` if the name has no timestamp."""
    try:
        found = _STAMP.match(name.run)
        return datetime.strptime(found[1], "%Y%m%dT%H%M%S").replace(tzinfo=UTC).timestamp() if found else otherwise_s
    except (ValueError, OverflowError):
        return otherwise_s
