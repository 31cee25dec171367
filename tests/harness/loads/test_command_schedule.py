"""The scheduling rules of test commands, on a cluster whose commands only take virtual time."""

import asyncio
from collections.abc import Sequence
from itertools import combinations
from random import Random
from typing import Any, NamedTuple

import pytest

from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.system import Command, Finished
from splitbrain.harness.contracts.target import Kind, SuiteCommand
from splitbrain.harness.history.events import command_executions
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import Type
from splitbrain.harness.interpreter.journal import Journal, background
from splitbrain.harness.loads.commands import Launcher, Runner, select_commands
from splitbrain.harness.native import Recorder
from tests.support.simulated import in_virtual_time

KINDS: Sequence[Kind] = ("first", "parallel", "serial", "singleton", "anytime", "eventually", "finally")
MAY_OVERLAP = [{"parallel"}, {"parallel", "anytime"}, {"serial", "anytime"}, {"singleton", "anytime"}]


class Ran(NamedTuple):
    template: str
    kind: str
    start_ns: int
    end_ns: int
    type: Type


class Nodes(Cluster):
    """Commands take a random time. Those with the argument `killed` or `endless` behave accordingly."""

    runs_programs = True

    def __init__(self, random: Random) -> None:
        self._random = random

    async def execute(self, node: str, command: Command) -> Finished:
        await asyncio.sleep(1e6 if "endless" in command.argv else self._random.uniform(0.01, 2))
        return Finished(137, killed=True) if "killed" in command.argv else Finished(0)


def one(kind: Kind, template: str = "t", *arguments: str) -> SuiteCommand:
    return SuiteCommand(f"{template}/{kind}", kind, ("n1", "n2"), Command(("x", *arguments)), template)


def play(suite: Sequence[SuiteCommand], seed: int = 0) -> list[Ran]:
    recorder, random = Recorder(None), Random(seed)

    async def main() -> None:
        journal = Journal(recorder, lambda: round(asyncio.get_running_loop().time() * 1e9), lambda value: value, -1)
        nodes: Any = Nodes(random)
        async with background() as spawn:
            selection, launcher = (
                select_commands(suite, random, is_workload=True),
                Launcher(nodes, journal, as_clients=True),
            )
            runner = Runner(selection, launcher, spawn, random, rate=5, concurrency=3, timeout_s=60)
            await runner.first()
            runner.start_load(10)
            await asyncio.sleep(10)
            runner.end_load()
            await runner.finish()

    in_virtual_time(main())
    history = History(recorder.history())
    assert not history.problems()
    return [Ran(*str(a.key).split("/"), a.time, b.time, b.type) for a, b in command_executions(history) if b]  # type: ignore[call-arg]


@pytest.mark.system
def test_templates_follow_their_rules() -> None:
    suite = [one(kind, template) for template in "ab" for kind in KINDS for _ in range(2)]
    used = set()
    for seed in range(40):
        ran = play(suite, seed)
        kinds = [each.kind for each in ran]
        used |= {each[:2] for each in ran}
        assert len({each.template for each in ran}) == 1
        assert kinds[0] == "first" and kinds[-1] in ("eventually", "finally")
        assert not {"first", "eventually", "finally"} & set(kinds[1:-1])
        assert kinds.count("singleton") == (0 if {"parallel", "serial"} & set(kinds) else 1)
        for a, b in combinations(ran, 2):
            assert a.end_ns <= b.start_ns or {a.kind, b.kind} in MAY_OVERLAP
        parallel = [each for each in ran if each.kind == "parallel"]
        assert all(sum(a.start_ns <= b.start_ns < a.end_ns for a in parallel) <= 3 for b in parallel)
        assert kinds[-1] == "eventually" or all(each.type is Type.OK for each in ran)
        assert play(suite, seed) == ran
    assert len(used) == 2 * len(KINDS)


@pytest.mark.parametrize("fate", ["killed", "endless"])
def test_finally_runs_only_if_no_command_was_killed(fate: str) -> None:
    suite = [one("singleton", "t", fate), one("finally")]
    assert [(each.kind, each.type) for each in play(suite)] == [("singleton", Type.INFO)]
    assert {play([*suite, one("eventually")], seed)[-1].kind for seed in range(8)} == {"eventually"}


def test_commands_outside_templates_all_run() -> None:
    ran = play([one("singleton", ""), one("singleton", ""), one("serial", ""), one("check", ""), one("check", "")])
    kinds = [each.kind for each in ran]
    assert kinds[:3] == ["singleton", "singleton", "serial"] and kinds[-3:] == ["serial", "check", "check"]


def test_a_failed_background_task_ends_the_block_with_its_error() -> None:
    async def fail() -> None:
        raise OSError("disk full")

    async def main() -> None:
        async with background() as spawn:
            spawn(fail())
            await asyncio.sleep(1e6)

    with pytest.raises(OSError, match="disk full"):
        in_virtual_time(main())
