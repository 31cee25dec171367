"""What a correct deployment may lack: evicted keys, and the writes of a standby or a primary that was left behind."""

from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.running.outcome import Outcome
from splitbrain.harness.verdicts.failovers import retirements
from tests.support.supervised import needs_namespaces
from tests.support.tiers import needs
from tests.targets.promises import servers
from tests.targets.promises.running import Probed

pytestmark = [pytest.mark.long, needs_namespaces, pytest.mark.timeout(600)]

_LARGE = {"workload": {"name": "register", "rate": 100, "keys": 40}, "value_size": 100_000, "time": 0.8, "settle": 0.3}


def cache(limit: str, *options: str, **fields: Any) -> servers.Server:
    server = servers.redis("redis-server", "--maxmemory", limit, "--maxmemory-policy", "allkeys-lru", *options)
    return replace(server, fields={**server.fields, **fields})


def reasons(outcome: Outcome) -> str:
    return " ".join([*(claim.why for claim in outcome.claims), *outcome.notes])


@needs("redis-server")
@pytest.mark.parametrize(("claims", "verdict"), [([], Verdict.INCONCLUSIVE), (["linearizable"], Verdict.FAIL)])
def test_an_eviction_violates_only_a_stated_claim(tmp_path: Path, claims: list[str], verdict: Verdict) -> None:
    stated = [{"expect": claim, "workload": "register"} for claim in claims]
    outcome = Probed(cache("3mb", claims=stated), tmp_path).run(**_LARGE)
    assert outcome.verdict is verdict
    assert "n1 has evicted keys, as `maxmemory 3145728` and `maxmemory-policy allkeys-lru` allow" in reasons(outcome)


@needs("redis-server", "redis-cli")
def test_a_limit_that_is_not_reached_excuses_no_loss(tmp_path: Path) -> None:
    defect = {"defect": {"command": "sh -c 'while sleep 1; do redis-cli -h $ADDRESS del splitbrain:set/0; done'"}}
    outcome = Probed(cache("1gb", programs=defect, port=6379), tmp_path).run(time=2.5, patience=1)
    assert outcome.verdict is Verdict.FAIL and "evicted" not in reasons(outcome)


_LAGGING = {"at": 0.2, "lasts": 0.95, "partition": {"targets": ["n2"]}}
_FAILOVER = {"at": 1.2, "until": "failover", "lasts": 0.5, "power": {"targets": ["n1"]}}
"""n2 is connected again when n1 fails, but has not caught up. After a kill, the kernel would still send it the rest."""


@needs("redis-server", "redis-cli")
@pytest.mark.parametrize("workload", ["set", "register"])
def test_the_standby_with_the_most_writes_is_promoted(tmp_path: Path, workload: str) -> None:
    alone = servers.redis("redis-server", "--repl-diskless-sync-delay", "0", settings="replicaof {first} 6379\n")
    replicated = {"count": 3, "overrides": {"n1": {"files": {"redis.conf": ""}}}}
    promotion = {"operator": {"take-over": "redis-cli -h {address} replicaof no one"}, "promote": "take-over"}
    server = replace(alone, fields={**alone.fields, **replicated, **promotion}, workload=workload)
    expect = ["replicas-agree"]  # nothing points n2 at its new primary, which is not the fault of Redis
    outcome = Probed(server, tmp_path).run(script=[_LAGGING, _FAILOVER], time=2.5, patience=3, expect=expect)
    assert [(change.former, change.successor) for change in retirements(outcome.history)] == [("n1", "n3")]
    assert outcome.verdict is Verdict.INCONCLUSIVE and "is not claimed after a promotion" in reasons(outcome)


@needs("pgpool", "psql")
def test_a_primary_that_pgpool_has_detached_is_a_note(tmp_path: Path) -> None:
    """The wait for the copies outlasts the usual limit of a step, as it does after a slow failover."""
    cut = {"at": 1, "until": "failover", "lasts": 1, "partition": {"targets": "one_primary"}}
    outcome = Probed(servers.pgpool(), tmp_path).run(script=[cut], time=4, patience=130)
    assert outcome.verdict is Verdict.PASS, reasons(outcome)
    assert "pg1 is detached: pg2 has replaced it, it has not rejoined, and it serves no client" in outcome.notes
    figures = outcome.impact.figures
    assert (figures.failovers, figures.rival_primaries, figures.is_loss_exact) == (1, (), True)
    assert [side["lasts_until_heal"] for side in figures.refused_clients] == [False]
