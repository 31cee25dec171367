# mypy: disallow-any-explicit
"""What `splitbrain test` demands beyond a campaign. It is repeated after changes, which outdate earlier passes."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from splitbrain.harness.batch.campaign._recording.record import Record, Run
from splitbrain.harness.batch.campaign._search.last_failures import unresolved
from splitbrain.harness.batch.campaign._search.search_space import SearchSpace
from splitbrain.harness.contracts._documents.campaign import CampaignDocument
from splitbrain.harness.contracts.verdict import Verdict

_NOT_REPEATED = "its plan failed earlier, and has not passed since; raise --budget, or give a new --name to forget it"
_NO_FAULT = "no run with a fault has passed this time; raise --budget"


def passes(record: Record) -> list[Run]:
    """Returns the runs of the latest invocation in which claims were checked, and held."""
    here = (run for run in record.runs if run.call == len(record.calls) - 1)
    return [run for run in here if run.searches and run.verdict is Verdict.PASS]


def on_own_evidence(found: CampaignDocument, spaces: Sequence[SearchSpace], record: Record) -> CampaignDocument:
    """Returns the answer, which is inconclusive instead of a pass if only earlier invocations support it."""
    if found["verdict"] != Verdict.PASS.value:
        return found
    answer = found.copy()
    answer["unproven"] = [
        {"target": run.target, "seed": run.seed, "why": why, "run": ""} for run, why in _doubts(spaces, record)
    ]
    if answer["unproven"]:
        answer["verdict"], answer["exit_code"] = Verdict.INCONCLUSIVE.value, Verdict.INCONCLUSIVE.exit_code
    return answer


def _doubts(spaces: Sequence[SearchSpace], record: Record) -> Iterator[tuple[Run, str]]:
    yield from ((run, _NOT_REPEATED) for space in spaces for run in unresolved(space, record))
    passed = passes(record)
    if passed and record.calls[-1].needs_fault and not any(run.applied or run.has_own_faults for run in passed):
        yield passed[-1], _NO_FAULT
