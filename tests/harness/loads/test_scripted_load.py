"""A plan's `operations` are sent at their times, and the workload draws what they leave out."""

from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.generators import clients, simulate, time_limit
from splitbrain.harness.history.operation import Operation, Type
from splitbrain.harness.loads.scripted import scripted
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.plans.variations import rotated_keys, variation
from splitbrain.harness.running.run import side_run

SECOND = 10**9
WRITE = {"at": "1s", "node": "n2", "f": "write", "key": 3, "value": 7}
READ = {"at": "2.000001s", "node": "n3", "client": 2, "f": "read", "key": 3, "value": None}


def plan_of(*steps: dict[str, Any], **fields: Any) -> Plan:
    usual = {"target": "raft", "nodes": 3, "concurrency": 6, "time": 5, "seed": 1, "expect": ["linearizable"]}
    return Plan.build(usual | {"workload": {"name": "register", "keys": 5}, "operations": steps} | fields)


def sent(plan: Plan, latency_ns: int = 10) -> list[Operation]:
    def complete(op: Operation) -> Operation:
        return op._replace(type=Type.OK, time=op.time + latency_ns)

    load = time_limit(plan.time, clients(scripted(resolve(plan))))
    return [op for op in simulate(load, concurrency=plan.concurrency, complete=complete) if op.type is Type.INVOKE]


def requests(plan: Plan, latency_ns: int = 10) -> list[tuple[object, ...]]:
    return [(op.time, op.process, op.f, op.key, op.value) for op in sent(plan, latency_ns)]


def test_each_step_has_its_time_and_its_client_whichever_others_there_are() -> None:
    both = requests(plan_of(WRITE, READ))
    assert both == [(SECOND, 1, "write", 3, 7), (2 * SECOND + 1000, 5, "read", 3, None)]
    assert requests(plan_of(READ)) == both[1:]


def test_a_step_that_waits_for_its_client_delays_no_other() -> None:
    blocked = WRITE | {"at": "1.5s", "client": 1, "value": 8}
    times = [(op.time, op.f) for op in sent(plan_of(WRITE, blocked, READ), latency_ns=2 * SECOND)]
    assert times == [(SECOND, "write"), (2 * SECOND + 1000, "read"), (3 * SECOND, "write")]


def test_a_series_repeats_neither_the_values_nor_the_keys_of_other_steps() -> None:
    *bulk, last = sent(plan_of({"at": 0, "times": 30, "every": "10ms", "f": "write"}, WRITE))
    assert [op.time for op in bulk] == [number * 10**7 for number in range(30)]
    assert {op.key for op in bulk} == {0, 1, 2, 4}
    assert len({op.value for op in (*bulk, last)}) == 31


def test_a_series_without_an_end_lasts_as_long_as_the_load() -> None:
    assert len(sent(plan_of({"at": 1, "every": "100ms"}))) == 40


def test_a_dependent_operation_gets_its_value_from_the_workload_or_is_skipped() -> None:
    acquire, release = ({"at": at, "node": "n1", "f": f, "key": 2} for at, f in ((1, "acquire"), (2, "release")))
    lock = {"name": "lock", "keys": 5}
    assert [op[:3] for op in sent(plan_of(acquire, release, workload=lock))] == [("acquire", 2, 1), ("release", 2, 1)]
    assert sent(plan_of(release, workload=lock)) == []


def test_variations_go_through_all_keys_and_keep_the_order_of_steps_and_faults() -> None:
    plan = plan_of(WRITE, READ, script=[{"at": "1.0002s", "lasts": "1s", "kill": {"targets": ["n2"]}}])
    varied = [variation(plan, number) for number in range(1000, 1000 + rotated_keys(plan))]
    assert sorted(one.operations[0].key for one in varied) == [0, 1, 2, 3, 4]
    assert len({one.operations[0].at for one in varied}) == 5
    for one in varied:
        (write, read), [kill] = one.operations, one.script
        assert write.key == read.key and write.at < kill.at < read.at < kill.at + kill.lasts


def test_a_stored_plan_sends_the_same_operations(tmp_path: Path) -> None:
    plan = plan_of({"at": 0, "times": 3, "every": "10ms"}, WRITE, READ)
    (tmp_path / "plan.yaml").write_text(plan.to_yaml())
    assert "- {at: 1s, node: n2, f: write, key: 3, value: 7}\n" in plan.to_yaml()
    assert requests(Plan.build({}, tmp_path / "plan.yaml")) == requests(plan)


def test_a_run_sends_nothing_but_its_steps_before_the_final_reads() -> None:
    with side_run(plan_of(WRITE, READ, time=3, settle=0.1)) as outcome:
        load = [op for op in outcome.history if op.type is Type.INVOKE and op.process >= 0 and op.time < 3 * SECOND]
        assert [(op.node, op.f) for op in load] == [("n2", "write"), ("n3", "read")]
        assert outcome.verdict is Verdict.PASS


@pytest.mark.parametrize(
    ("step", "fields", "message"),
    [
        (WRITE | {"node": "n9"}, {}, "names the node 'n9', but clients connect to n1, n2"),
        (WRITE | {"client": 3}, {}, "needs a client that n2 does not have"),
        (WRITE | {"key": 5}, {}, "has the key 5, but the workload has 0 to 4"),
        (WRITE | {"at": 5}, {}, "comes after the load"),
        (WRITE | {"every": 1}, {}, "a series cannot have a `value`"),
        (WRITE | {"times": 2}, {}, "`times` needs `every`"),
        ({"at": 1, "client": 1}, {}, "it needs `node`"),
        ({"at": 1, "value": 1}, {}, "`value` needs `f`"),
        (WRITE, {"workload": "lock"}, "the workload lock must choose it"),
        (WRITE, {"arrivals": "fixed"}, "cannot have `arrivals: fixed`"),
    ],
)
def test_a_step_that_cannot_be_sent_is_refused(step: dict[str, Any], fields: dict[str, Any], message: str) -> None:
    with pytest.raises(UsageError, match=message):
        resolve(plan_of(step, **fields))
