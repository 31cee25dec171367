"""What the final reads wait for: the checks that a slow replica would fail, and the nodes that do not answer yet."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Sequence
from dataclasses import replace
from itertools import compress

from splitbrain.harness.contracts import plugins
from splitbrain.harness.contracts._copies import TRANSACTIONAL
from splitbrain.harness.contracts._no_claim import NO_CLAIM
from splitbrain.harness.contracts.claims import Claim, Expectation
from splitbrain.harness.contracts.faults import spans
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.operation import Type
from splitbrain.harness.contracts.optional_attributes import OfChecker
from splitbrain.harness.contracts.units import duration_s
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging._pass_rule import attempts
from splitbrain.harness.judging._pass_rule.members import removed_nodes
from splitbrain.harness.judging.answers import Answers, client_answers
from splitbrain.harness.judging.judge import ClaimVerdict
from splitbrain.harness.running.planning._resolving.experiment import Experiment
from splitbrain.harness.running.planning._resolving.factories import checker_factory

_Nodes = defaultdict[tuple[int, int], set[int]]
"""The nodes of each request, which is a kind of operation and a key. All are indices into `Answers`."""

_CONVERGES = "converges"

Responses = frozenset[tuple[Type, str]]
"""The distinct completions of a round: the outcome, and a text of the node, the request and the value."""


def awaited_claims(experiment: Experiment) -> list[Claim]:
    """Returns the claims that judge the final reads, without negation: slowness does not confirm a known loss either.

    A plan that states its `patience` also waits for the workload's other checks, from which a comparison takes figures.
    One that claims nothing waits at least until the nodes agree.
    """
    plan, checks = experiment.plan, set(experiment.workload.expectations)
    if plan.workload.name in TRANSACTIONAL:
        checks.add(_CONVERGES)
    if not plan.patience:
        checks &= {_CONVERGES} if plan.expect == [NO_CLAIM] else set()
    claims = [replace(claim, expect=replace(claim.expect, negated=False)) for claim in experiment.claims]
    unclaimed = checks.intersection(plugins.names("checkers")) - {claim.expect.name for claim in claims}
    claims += [Claim.of(name, name, workload=plan.workload.name, nemeses=()) for name in sorted(unclaimed)]
    return [claim for claim in claims if _checker(claim).judges_final_reads or _checker(claim).unseen_writes]


def is_unsettled(claim: Claim, judged: ClaimVerdict) -> bool:
    """Returns whether the final reads so far violate an awaited claim, or have yet to show an acknowledged write."""
    checker = _checker(claim)
    is_violated = checker.judges_final_reads and judged.verdict is Verdict.FAIL
    return is_violated or bool(judged.stats.get(checker.unseen_writes))


def _checker(claim: Claim) -> OfChecker:
    return OfChecker(checker_factory(claim.expect.name))


def stated_bound_s(expect: Expectation) -> float | None:
    """Returns the time after the last heal by which a claim expects the nodes to agree, if it states one."""
    within = expect.options.get("within") if expect.name == _CONVERGES else None
    return None if within is None else duration_s(within)


def without_bound(claim: Claim) -> Claim:
    """Returns the claim that the nodes agree now. With its bound, a difference is no violation until the deadline."""
    if stated_bound_s(claim.expect) is None:
        return claim
    options = {name: value for name, value in claim.expect.options.items() if name != "within"}
    return replace(claim, expect=replace(claim.expect, options=options))


def responses(history: History, first_row: int) -> Responses:
    events = (history[row] for row in range(first_row, len(history)))
    completions = (op for op in events if op.type is not Type.INVOKE and op.process is not None and op.process >= 0)
    return frozenset((op.type, repr((op.node, op.f, op.key, op.value))) for op in completions)


def has_failures(responses: Responses) -> bool:
    return any(outcome is not Type.OK for outcome, _ in responses)


def is_silent(history: History, since_ns: int) -> bool:
    """Returns whether requests were made since a time, and none was served."""
    answers = client_answers(history)
    rows = answers.between(since_ns, None)
    return bool(rows) and not any(answers.served[rows.start :])


def lacks_answers(history: History, since_ns: int, servers: Callable[[str], int], *, needs_every_node: bool) -> bool:
    """Returns whether a member has failed a request since a time, and may yet serve it.

    Unless the caller `needs_every_node`, a failure is put down to the node's role if as many nodes serve the request
    as before the faults. `servers` returns that number for a kind of operation.
    """
    answers, removed = client_answers(history), removed_nodes(history)
    members = {node for node, name in enumerate(answers.nodes) if name not in removed}
    rows = answers.between(since_ns, None)
    asked, serving = _nodes(answers, rows), _serving(answers, rows)
    failing = [request for request, nodes in asked.items() if (nodes & members) - serving[request]]
    if not failing or needs_every_node:
        return bool(failing)
    first_fault_ns = min((fault.injected_at_ns for fault in spans(history)), default=since_ns)
    before = _serving(answers, answers.between(0, first_fault_ns))
    if any(len(serving[request]) < max(len(before[request] & members), 1) for request in failing):
        return True
    row_of = {(answers.f[row], answers.key[row]): row for row in rows}
    kinds = {request: attempts.subject_in(history, row_of[request])[0] for request in failing}
    return any(len(serving[request]) < servers(kind) - len(removed) for request, kind in kinds.items())


def _serving(answers: Answers, rows: range) -> _Nodes:
    return _nodes(answers, list(compress(rows, answers.served[rows.start : rows.stop])))


def _nodes(answers: Answers, rows: Sequence[int]) -> _Nodes:
    nodes: _Nodes = defaultdict(set)
    for row in rows:
        nodes[answers.f[row], answers.key[row]].add(answers.node[row])
    return nodes
