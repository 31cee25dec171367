# mypy: disallow-any-explicit
"""What to do after `splitbrain test` has found no violation. A larger budget is advised only if it can help."""

from __future__ import annotations

import math
from pathlib import Path
from typing import NamedTuple

from splitbrain.harness.batch.campaign._results.own_evidence import UNREPEATABLE
from splitbrain.harness.batch.campaign._results.uninjected import is_impossible
from splitbrain.harness.batch.campaign.runner import Settings
from splitbrain.harness.cli._campaign import summary
from splitbrain.harness.contracts._documents.campaign import CampaignDocument
from splitbrain.harness.contracts.verdict import Verdict

_LONGER, _LONG_S = 10, 600
"""A suggested limit is this many times the present one, and a suggested budget is at least this long."""


class Continuation(NamedTuple):
    """How the search can go further.

    Attributes:
        larger_limit: The options with which it would have done so.
        redoes_essentials: Whether a repetition after a pass begins the list anew, as on a real cluster.
    """

    larger_limit: str = "--budget 10m"
    redoes_essentials: bool = False


def larger_limit(settings: Settings, seeded_runs: int) -> str:
    """Returns larger values for the limits that may have ended the search."""
    budgets_s = {"--budget": settings.budget_s, "--cpu-budget": settings.cpu_budget_s}
    given = {option: limit_s for option, limit_s in budgets_s.items() if math.isfinite(limit_s)}
    if not given:
        return Continuation().larger_limit
    if seeded_runs >= settings.runs_max:
        return f"--seeds {_LONGER * int(settings.runs_max)}"
    return " ".join(f"{option} {_longer_minutes(limit_s)}m" for option, limit_s in given.items())


def _longer_minutes(limit_s: float) -> int:
    return math.ceil(max(_LONG_S, _LONGER * limit_s) / 60)


def next_step(found: CampaignDocument, runs_root: Path, continuation: Continuation) -> str:
    larger = continuation.larger_limit
    undecided = found["problems"] or found["unproven"]
    if "mistake" in found or any(run["run"] for run in undecided):
        return summary.next_step(found, (), runs_root)
    if any(run["why"] == UNREPEATABLE for run in undecided):
        return "restore that run, or give a new --name to forget its failure"
    if any(map(is_impossible, found["uninjected"])):
        return "remove the fault that cannot be injected from --nemesis"
    missing = [essential for essential in found.get("essentials", ()) if not essential["is_done"]]
    if found["problems"] or _has_inconclusive_runs(found) or any(essential["obstacle"] for essential in missing):
        return "`splitbrain campaign` with this target and --keep all saves every run, and their reports say more"
    if missing:
        return f"repeat the command, which begins with what is missing and finishes at least one run; or give {larger}"
    if continuation.redoes_essentials:
        return f"{larger} leaves time for the untried; a repetition on a real cluster begins with the essentials again"
    accounts = found["experiments"].values()
    is_all_tried = bool(accounts) and not any(account["untried"] for account in accounts)
    rest = "other seeds" if is_all_tried else "the untried"
    return f"the same command goes on with {rest}; {larger} searches for longer"


def _has_inconclusive_runs(found: CampaignDocument) -> bool:
    """A first run was planned blindly, so its doubt counts only if none of them has passed."""
    first = found["measuring"]["verdicts"]
    has_only_doubts = first[Verdict.INCONCLUSIVE.value] and not first[Verdict.PASS.value] and found["unproven"]
    is_doubted = found["verdicts"][Verdict.INCONCLUSIVE.value] or has_only_doubts
    return bool(is_doubted) and found["verdict"] != Verdict.PASS.value
