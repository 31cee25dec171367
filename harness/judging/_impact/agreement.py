# mypy: disallow-any-explicit
"""Whether the copies of the data were equal at the end of a run."""

from __future__ import annotations

from collections import defaultdict

from splitbrain.harness.contracts._copies import recorded_comparison
from splitbrain.harness.contracts.checker import Result
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.observations import markers
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging._impact.checks import Checks
from splitbrain.harness.judging._impact.final_reads import final_reads
from splitbrain.harness.judging._impact.survivors import answered_final_reads
from splitbrain.harness.judging._models.consistency_models import has_levels
from splitbrain.harness.judging._pass_rule import extra_reads

CONVERGES, _REPLICAS_AGREE = "converges", "replicas-agree"

_ONE_COPY = Result(Verdict.INCONCLUSIVE, CONVERGES, why="one server answered all final reads")


def agreement_of(checks: Checks, *, has_waited: bool) -> Result:
    """Compares the final reads, and the nodes' own copies. A difference counts only if the run waited for it to end."""
    names = [*checks.names, *([CONVERGES] if has_levels(checks.workload) else [])]
    results = {name: checks.result(name) for name in (CONVERGES, _REPLICAS_AGREE) if name in names}
    has_awaited_copies = (recorded_comparison(checks.history) or {}).get("has_waited")
    if CONVERGES in results and results[CONVERGES].verdict is Verdict.FAIL and _has_equal_sets(checks):
        results[CONVERGES] = Result(Verdict.PASS, CONVERGES)
    differences = {name: result for name, result in results.items() if result.verdict is Verdict.FAIL}
    for name, result in differences.items():
        if has_waited or name in checks.claimed or (name == _REPLICAS_AGREE and has_awaited_copies):
            return result
    if _REPLICAS_AGREE in results and results[_REPLICAS_AGREE].verdict is Verdict.PASS:
        return Result(Verdict.PASS, CONVERGES)
    if differences:
        return Result(Verdict.INCONCLUSIVE, CONVERGES, why="the copies differed, but the run did not wait for them")
    if any(result.verdict is Verdict.PASS for result in results.values()):
        return Result(Verdict.PASS, CONVERGES) if _has_read_several(checks.history) else _ONE_COPY
    why = next((result.why for result in results.values()), f"the workload {checks.workload.name} cannot test it")
    return Result(Verdict.INCONCLUSIVE, CONVERGES, why=why)


def _has_read_several(history: History) -> bool:
    """Clients that find the primary by themselves all read the same copy."""
    servers = {read.answer.node for read in answered_final_reads(history)}
    return len(servers) != 1 or any(markers(history, extra_reads.MARKER))


def _has_equal_sets(checks: Checks) -> bool:
    """Returns whether the nodes' last reads of each set differ at most in the order of the elements."""
    if "set-full" not in checks.names:
        return False
    last_reads: dict[object, dict[str | None, tuple[str, ...]]] = defaultdict(dict)
    for _, op in final_reads(checks.history, "read"):
        last_reads[str(op.key)][op.node] = tuple(sorted(map(repr, op.value or ())))
    return all(len(set(by_node.values())) == 1 for by_node in last_reads.values())
