"""The clients of real databases perform the operations of each workload, on a single server."""

import asyncio
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.basics.plugins import load
from splitbrain.harness.contracts.client import Client, Failed
from splitbrain.harness.history.operation import Operation
from splitbrain.workloads.register import Register
from tests.targets.installed import NEEDS, SYSTEM_PYTHON
from tests.targets.local import running
from tests.targets.outcomes import outcomes

Script = Sequence[tuple[Operation, Any]]
"""Operations, each with its expected outcome."""


def register(mismatch: dict[str, str] | None) -> Script:
    """`mismatch` is the error of a compare-and-set where it does not report the current value."""

    def refused(current: int | None) -> Any:
        return Failed, mismatch or {"current": current}

    return (
        (Operation("read", 1), None),
        (Operation("cas", 1, [4, 5]), refused(None)),
        (Operation("write", 1, 5), 5),
        (Operation("cas", 1, [5, 6]), [5, 6]),
        (Operation("cas", 1, [5, 7]), refused(6)),
        (Operation("read", 1), 6),
        (Operation("write", 1, 8), 8),
        (Operation("read", 1), 8),
        (Operation("write", 1), None),
        (Operation("read", 1), None),
        (Operation("cas", 1, [8, 9]), refused(None)),
        (Operation("write", 1), None),
        (Operation("write", 1, 10), 10),
        (Operation("read", 11), None),
        (
            Operation("swap", 1),
            (Failed, {"type": "unknown", "text": "this client does not support the operation 'swap'"}),
        ),
    )


def txn(*steps: list[Any]) -> tuple[Operation, Any]:
    """A transaction, given by its completed steps."""
    return Operation("txn", None, [[f, key, None if f == "r" else value] for f, key, value in steps]), list(steps)


SCRIPTS: dict[str, Script] = {
    "set": (
        (Operation("read", 2), []),
        (Operation("add", 2, 5), 5),
        (Operation("add", 2, 70), 70),
        (Operation("add", 22, 6), 6),
        (Operation("add", 2, 90), 90),
        (Operation("read", 2), [5, 70, 90]),
        (Operation("read", 3), []),
    ),
    "append": (
        txn(["r", 1, []], ["append", 1, 3], ["r", 1, [3]], ["append", 2, 4]),
        txn(["append", 1, 5]),
        txn(["append", 1, 6], ["r", 1, [3, 5, 6]], ["r", 2, [4]]),
        txn(["r", 1, [3, 5, 6]], ["r", 2, [4]], ["r", 3, []], ["r", 1, [3, 5, 6]]),
    ),
    "txn": (txn(["w", 31, 3], ["r", 31, 3]), txn(["r", 31, 3], ["r", 32, None])),
    "lock": (
        (Operation("acquire", 1, 7), 7),
        (Operation("acquire", 1, 8), (Failed, {"current": 7})),
        (Operation("release", 1, 8), (Failed, {"current": 7})),
        (Operation("release", 1, 7), 7),
        (Operation("release", 1, 7), (Failed, {"current": None})),
        (Operation("acquire", 1, 9), 9),
    ),
    "exclusive-inserts": (
        (Operation("insert", 1, [5, None]), [5, None]),
        (
            Operation("insert", 1, [None, 6]),
            (Failed, {"type": "refused", "text": "a row with this key already exists", "rows": [[5, None]]}),
        ),
        (Operation("insert", 2, [None, 7]), [None, 7]),
    ),
    "bank": (
        (Operation("transfer", None, {"from": 20, "to": 21, "amount": 4}), {"from": 20, "to": 21, "amount": 4}),
        (Operation("transfer", None, {"from": 20, "to": 21, "amount": 7}), (Failed, {"current": 6})),
        (Operation("read", None, [20, 21, 22]), {"20": 6, "21": 14, "22": 10}),
    ),
    "log": (  # in NATS, the elements of the sets have taken the offsets 1 to 4
        (Operation("assign", None, [1, 2]), [1, 2]),
        (Operation("send", None, [["send", 1, 8]]), [["send", 1, [5, 8]]]),
        (Operation("send", None, [["send", 2, 9]]), [["send", 2, [6, 9]]]),
        (Operation("send", None, [["send", 3, 7]]), [["send", 3, [7, 7]]]),
        (Operation("poll", None, [["poll"]]), [["poll", {"1": [[5, 8]], "2": [[6, 9]]}]]),
        (Operation("poll", None, [["poll"]]), [["poll", {}]]),
        (
            Operation("pop", 1),
            (Failed, {"type": "unknown", "text": "this client does not support the operation 'pop'"}),
        ),
    ),
}

OPTIONS: dict[str, dict[str, Any]] = {
    "etcd": {},
    "hashicorp-raft": {},
    "mariadb": {},
    "mongodb": {"write_concern": "majority", "read_concern": "linearizable"},
    "nats": {},
    "postgresql": {},
    "pysyncobj": {"python": SYSTEM_PYTHON},
    "redis": {"lock": "1h"},
    "zookeeper": {},
}

MISMATCH = {"mongodb": {"type": "differs", "text": "the register has another value"}}


@pytest.mark.parametrize("name", [pytest.param(name, marks=NEEDS[name]) for name in OPTIONS])
def test_each_workload_is_served(tmp_path: Path, name: str) -> None:
    target = load("targets", name)(**OPTIONS[name])
    target.build()
    target.meet(Register(mix={"write": 1, "cas": 1, "delete": 1}))
    scripts = {**SCRIPTS, "register": register(MISMATCH.get(name))}

    async def main() -> None:
        async with running(target, tmp_path, ["n1"]) as cluster:
            for workload in (workload for workload in scripts if workload in target.workloads):
                client = target.client(workload, cluster, "n1")
                assert isinstance(client, Client)
                await client.open()
                found = await outcomes(client, *(op for op, _ in scripts[workload]))
                await client.close()
                assert found == [expected for _, expected in scripts[workload]], workload

    asyncio.run(main())
