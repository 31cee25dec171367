"""A system has recovered if it does again what it did before the faults."""

import json
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.history.events import PROBE, PROBING, markers
from splitbrain.harness.history.faults import phase_marks
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.inputs import Inputs
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.running.outcome import Outcome
from splitbrain.harness.running.run import assess_again, record_and_judge
from splitbrain.harness.verdicts import recovery
from splitbrain.workloads.read_write import ReadWrite
from splitbrain.workloads.register import Register
from tests.quality.verdicts import ailing_stores
from tests.support.tiers import examples

pytestmark = pytest.mark.system

SEEDS = range(1, examples(2, 17))

PATIENCE_S = 15
"""A store that never recovers costs time until this wait is over."""


def kill(at_s: float, lasts_s: float = 0.5, node: str = "n1") -> dict[str, Any]:
    return {"at": at_s, "lasts": lasts_s, "kill": {"targets": [node]}}


def run(folder: Path, ailment: str, workload: Any = "read-write", *, target: Any = None, **fields: Any) -> Outcome:
    """By default, the load ends during the fault, so that only the steps after it can see the ailment."""
    load = {"name": workload} if isinstance(workload, str) else workload
    claim = "strict-serializable" if load["name"] == "append" else "linearizable"
    named = {"name": f"{ailing_stores.__name__}:target", "ailment": ailment or "nothing"}
    usual = {"target": named, "nodes": 3, "concurrency": 6, "time": 3.4, "seed": 1, "script": [kill(3)]}
    usual |= {"workload": {"rate": 30, "keys": 4, **load}, "expect": [claim, "works-again"], "patience": PATIENCE_S}
    experiment = resolve(Plan.build(usual | fields))
    experiment = replace(experiment, target=target) if target else experiment
    outcome = record_and_judge(experiment, RunFolder.create(folder, "ailing", 1))
    assert not outcome.problem
    return outcome


def assert_outage(outcome: Outcome, *words: str) -> None:
    data, works_again = outcome.claims
    assert (data.is_outage, works_again.verdict) == (True, Verdict.FAIL), works_again.why
    assert all(word in data.why for word in words), data.why


def assert_pass(outcome: Outcome) -> None:
    for claim in outcome.claims:
        assert claim.verdict is Verdict.PASS, claim.why


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize(
    ("ailment", "workload", "words"),
    [
        ("locked-keys", "read-write", ["write of key 1: 3 nodes before, 0 now", "the key is locked"]),
        ("dead-connections", "read-write", ["under load: 0 of ", "(n2, n3: ", "connection is closed"]),
        ("one-in-five-hangs", "read-write", ["under load: 0 of ", "timeout"]),
        ("no-coordinator", "append", ["writing txn under load: 0 of ", "transaction conflict"]),
        ("growing-errors", "read-write", ["under load: ", "unavailable"]),
        ("failing-leader", "read-write", ["under load: ", "connection is closed"]),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_a_lasting_partial_failure_is_an_outage(
    tmp_path: Path, ailment: str, workload: str, words: list[str], seed: int
) -> None:
    script, time = ([kill(6)], 6.4) if ailment in ("no-coordinator", "failing-leader") else ([kill(3)], 3.4)
    # In a short wait, a probe may fail each time by chance, so that the load is never compared.
    patience_s = 90 if ailment == "dead-connections" or seed > 1 else PATIENCE_S
    assert_outage(run(tmp_path, ailment, workload, seed=seed, script=script, time=time, patience=patience_s), *words)


@pytest.mark.parametrize("time", [3.4, 3.8, 9])
def test_the_load_goes_on_for_a_store_that_would_recover_when_idle(tmp_path: Path, time: float) -> None:
    outcome = run(tmp_path, "recovery-when-idle", time=time)
    assert_outage(outcome, "under load", "recovering")
    assert outcome.history
    times_ns = {shortfall.time for shortfall in markers(outcome.history, recovery.SHORTFALL)}
    assert times_ns == {phase_marks(outcome.history)["settle"].time}


@pytest.mark.parametrize(
    ("ailment", "workload", "fields", "words"),
    [
        ("locked-database", "read-write", {}, "database is locked"),
        ("one-in-five-hangs", "read-write", {"timeout": 0.2, "time": 7}, "took over 0.1 s now"),
        ("false-conflicts", {"name": "lock", "keys": 6, "rate": 60}, {}, "held"),
    ],
    ids=["a conflict without a rival", "a short timeout", "a refusal of a free lock"],
)
def test_an_excuse_of_the_load_is_tested(
    tmp_path: Path, ailment: str, workload: Any, fields: dict[str, Any], words: str
) -> None:
    _, works_again = run(tmp_path, ailment, workload, **fields).claims
    assert works_again.verdict is Verdict.FAIL and "under load" in works_again.why and words in works_again.why


def test_conflicts_that_need_a_rival_are_no_outage(tmp_path: Path) -> None:
    assert_pass(run(tmp_path, "true-conflicts", time=7))


def test_a_lock_of_the_load_is_released_for_its_probe(tmp_path: Path) -> None:
    load = {"name": "lock", "keys": 1}
    _, works_again = run(tmp_path, "no-acquire-on-one-node", load, script=[kill(3, node="n2")]).claims
    assert works_again.verdict is Verdict.FAIL and "acquire of key 0: 3 nodes before, 2 now, 0 of " in works_again.why


def test_an_outage_quotes_the_error_that_remains(tmp_path: Path) -> None:
    outcome = run(tmp_path, "expiring-lease", script=[kill(1), kill(8, 3, "n3")], time=11)
    assert_outage(outcome, "no write succeeded after kill-2", "the lease has expired")
    assert "refuses connections" not in outcome.claims[0].why


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize(
    ("ailment", "workload", "words"),
    [
        ("one-key-on-one-node", "lock", "acquire of key 1: 3 nodes before, 2 now, 0 of "),
        ("no-cas-on-one-node", {"name": "register", "mix": {"read": 9, "write": 9, "cas": 1}}, "cas of key 0: 3 nodes"),
        ("one-key-on-one-node", "read-write", "write of key 1: 3 nodes before, 2 now, 0 of "),
    ],
    ids=["one lock", "a rare compare-and-set", "one key"],
)
def test_a_node_must_serve_what_the_load_never_asked_it(
    tmp_path: Path, ailment: str, workload: Any, words: str, seed: int
) -> None:
    data, works_again = run(tmp_path, ailment, workload, script=[kill(0.05, 3)], time=3, seed=seed).claims
    assert works_again.verdict is Verdict.FAIL and words in works_again.why
    assert data.is_outage or "was refused" in data.why, "a false refusal in the load also violates the claim on data"


def test_a_node_that_starts_slowly_is_no_standby(tmp_path: Path) -> None:
    load = {"name": "read-write", "keys": 7, "rate": 10}
    outcome = run(tmp_path, "slow-start-and-one-key", load, script=[kill(4)], time=4.4)
    assert_outage(outcome, "write of key 1: 3 nodes before, 2 now")


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("time", [3.4, 10], ids=["fault at the end", "calm at the end"])
@pytest.mark.parametrize(
    ("ailment", "workload"),
    [
        ("random-aborts", "append"),
        ("long-timer", "read-write"),
        ("deposed-leader", "register"),
        ("rotating-leader", "register"),
        ("moving-shard", "lock"),
        ("uneven-replication", "register"),
        ("token-bucket", "read-write"),
    ],
)
def test_an_awkward_store_passes(tmp_path: Path, ailment: str, workload: str, time: float, seed: int) -> None:
    assert_pass(run(tmp_path, ailment, workload, time=time, seed=seed, patience=90))


def test_a_fault_at_the_start_of_the_load_is_compared_with_a_control_run(tmp_path: Path) -> None:
    assert_outage(run(tmp_path, "dead-connections", script=[kill(0.25, 3)], time=3, seed=2), "without faults")


@pytest.mark.parametrize("time", [3.4, 10])
def test_the_idle_clients_of_the_load_do_not_block_the_probes(tmp_path: Path, time: float) -> None:
    assert_pass(run(tmp_path, "pooled", concurrency=18, time=time))


@pytest.mark.parametrize("declares", [False, True])
def test_only_a_target_with_unknown_roles_is_probed_before_the_load(tmp_path: Path, declares: bool) -> None:
    target = replace(ailing_stores.target("one-key-on-one-node"), every_node_serves=declares)
    outcome = run(tmp_path, "one-key-on-one-node", target=target)
    assert_outage(outcome, "write of key 1: ", "(n3: ")
    assert outcome.history
    assert any(process in PROBING for process in outcome.history.column("process")) is not declares


def test_a_pass_says_that_keys_were_left_out(tmp_path: Path) -> None:
    outcome = run(tmp_path, "nothing", {"name": "read-write", "keys": 40})
    assert outcome.claims[1].why.endswith("; 32 of 40 keys were probed")


def test_a_key_without_a_baseline_is_probed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ReadWrite, "probe_keys", lambda self: range(19, -1, -1))
    assert_outage(run(tmp_path, "locked-keys", {"name": "read-write", "keys": 20}), "write of key ", "is locked")


@pytest.mark.parametrize("ailment", ["nothing", "dead-connections"])
def test_without_a_probe_only_the_load_is_compared(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, ailment: str
) -> None:
    monkeypatch.delattr(Register, "probe")
    outcome = run(tmp_path, ailment)
    if ailment == "nothing":
        assert_pass(outcome)
        assert "the workload has no probe, so single nodes and keys were not compared" in outcome.claims[0].why
    else:
        assert_outage(outcome, "under load")


def test_a_replica_that_starts_slowly_must_serve_its_reads_again(tmp_path: Path) -> None:
    load = {"name": "read-write", "keys": 7, "rate": 10}
    outcome = run(tmp_path, "slow-replica-and-one-key", load, script=[kill(4)], time=4.4)
    assert_outage(outcome, "read of key 1: 3 nodes before, 2 now")


def test_the_load_goes_on_until_a_rare_operation_is_served(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delattr(Register, "probe")
    load = {"name": "read-write", "rate": 100, "mix": {"read": 150, "write": 1}}
    assert_pass(run(tmp_path, "nothing", load, expect=[{"works-again": {"within": 60}}], seed=2))


def test_the_load_does_not_go_on_for_an_operation_that_it_never_makes(tmp_path: Path) -> None:
    load = {"name": "read-write", "mix": {"read": 0, "write": 1}}
    target = replace(ailing_stores.target("nothing"), every_node_serves=False)
    assert_pass(run(tmp_path, "", load, target=target, expect=[{"works-again": {"within": PATIENCE_S}}]))


def test_a_single_key_on_a_single_node_needs_no_probe(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delattr(Register, "probe")
    outcome = run(tmp_path, "nothing", {"name": "read-write", "keys": 1}, nodes=1, script=[kill(1)], time=2)
    assert_pass(outcome)
    assert "no probe" not in outcome.claims[0].why


def test_a_key_that_was_never_served_is_no_violation(tmp_path: Path) -> None:
    data, works_again = run(tmp_path, "one-key-nowhere").claims
    assert (data.is_outage, works_again.verdict) == (True, Verdict.INCONCLUSIVE)
    assert "write of key 1: served by 0 of 3 nodes" in works_again.why


def test_a_system_that_has_served_nothing_is_not_probed(tmp_path: Path) -> None:
    outcome = run(tmp_path, "down", time=1, script=[kill(0.2)], patience=1)
    assert outcome.history and not any(markers(outcome.history, recovery.RECOVERY))


def test_a_key_that_failed_last_is_probed_among_many(tmp_path: Path) -> None:
    load = {"name": "read-write", "keys": 40, "rate": 200}
    outcome = run(tmp_path, "last-key-locked", load, script=[kill(0.5, 0.1)], time=2)
    assert_outage(outcome, "write of key 39: ")


def test_the_times_of_a_recovery_count_from_its_beginning(tmp_path: Path) -> None:
    outcome = run(tmp_path, "read-only-for-a-while", script=[kill(1)], time=2, settle=0)
    assert outcome.history
    [shortfall] = recovery.shortfalls(outcome.history).values()
    assert shortfall.has_ended and shortfall.at_ns - shortfall.since_ns > 2e9
    assert outcome.claims[1].stats["works_after_s"]["read"] < 0.5


def test_a_kind_that_no_node_serves_is_named(tmp_path: Path) -> None:
    _, works_again = run(tmp_path, "read-only", "register").claims
    assert works_again.verdict is Verdict.FAIL and works_again.why.startswith("no node served write from ")


def test_a_kind_that_only_a_probe_has_tried_works_from_the_reply_of_that_probe(tmp_path: Path) -> None:
    outcome = run(tmp_path, "nothing", settle=5, expect=["linearizable", {"works-again": {"within": 60}}])
    assert outcome.history
    reply = next(op for op in markers(outcome.history, PROBE) if op.value["f"] == "write" and op.value["served"])
    after_s = (reply.time - recovery.last_heal_ns(outcome.history)) / 1e9
    assert outcome.claims[1].stats["works_after_s"]["write"] == pytest.approx(after_s, abs=0.01)


def test_a_refusal_is_no_longer_justified_once_another_node_has_served(tmp_path: Path) -> None:
    """An acquire that never ends may hold the lock, until a probe has acquired it."""
    outcome = run(tmp_path, "lost-acquire", {"name": "lock", "keys": 1}, concurrency=3, script=[kill(1, 2)], time=2)
    assert "acquire of key 0: 3 nodes before, 2 now, 0 of " in outcome.claims[1].why


def test_a_run_of_an_earlier_release_keeps_its_result(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    outcome = run(tmp_path, "nothing")
    folder, stored = outcome.folder, outcome.to_json()
    data, works_again = stored["claims"]
    data["coverage"] |= {"outage": True, "why": "n3 no longer served write"}
    works_again |= {"verdict": "fail", "why": "n3 no longer served write in time"}
    folder.verdict.write_text(json.dumps(stored))
    monkeypatch.setattr(Inputs, "read", lambda _: None)
    data_again, works = assess_again(outcome.experiment, folder).claims
    assert data_again.is_outage and "n3 no longer served write" in data_again.why
    assert (works.verdict, works.why) == (Verdict.FAIL, "n3 no longer served write in time")
