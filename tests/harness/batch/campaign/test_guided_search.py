"""A guided search: the same whatever the order in which runs end, and made of plans that can be run."""

from __future__ import annotations

from collections.abc import Iterable
from random import Random
from typing import Any
from zlib import crc32

import pytest

from splitbrain._compat.campaign.guided.guide import UNGUIDED, Blind, Guided, distance
from splitbrain._compat.campaign.random_plan import draw, draw_or_try
from splitbrain.harness.batch.campaign._recording.observations import Derivation, Observations
from splitbrain.harness.batch.campaign._search.search_space import Bounds, SearchSpace, menu
from splitbrain.harness.running.planning._resolving.experiment import resolve
from splitbrain.harness.running.planning.plan import Plan, PluginSpec

RUNS = 60


def of(target: str, **bounds: Any) -> SearchSpace:
    return menu(PluginSpec(name=target), Bounds(**bounds))


def ran(plan: Plan, varied: Derivation | None) -> Observations:
    """What a run of that plan did: not the truth, but the same each time."""
    random = Random(crc32(plan.to_yaml().encode()))
    families = [*plan.families, *plan.families]
    numbers = {f"{family}-{random.randrange(1, 9)}": None for family in families}
    faults = tuple((id, random.randrange(5000), random.randrange(1, 900)) for id in numbers)
    features = tuple(sorted({random.randrange(200) for _ in range(20)}))
    return Observations(features, tuple(sorted(random.randrange(5000) for _ in range(4))), faults, varied)


def search(
    menus: list[SearchSpace], seeds: Iterable[int], workers: int, known: dict[int, Observations], order: int = 0
) -> list[str]:
    """Plays a campaign in which runs end in any order; `known` is its record. Returns the plans."""
    random, plans, under_way = Random(order), [], dict[int, Observations]()
    waiting = list(seeds)
    guided = Guided(menus, waiting[0], set(known), known)
    while waiting or under_way:
        free = waiting and len(under_way) < workers
        if free and all(seed >= guided.needs(waiting[0]) for seed in under_way):
            seed = waiting.pop(0)
            plan, varied = guided.plan(seed)
            plans.append(plan.to_yaml())
            under_way[seed] = ran(plan, varied)
        else:
            seed = random.choice(list(under_way))
            known[seed] = under_way.pop(seed)
            guided.learn(seed, known[seed])
    return plans


def test_the_search_is_the_same_for_any_number_of_workers_and_when_it_is_continued() -> None:
    menus = [of("raft"), of("crdt")]
    alone = search(menus, range(1, RUNS), 1, {})
    assert search(menus, range(1, RUNS), 7, {}, order=1) == alone
    record: dict[int, Observations] = {}
    first = search(menus, range(1, 31), 4, record, order=2)
    again = {seed: read for seed, seen in record.items() if (read := Observations.from_json(plain(seen.to_json())))}
    assert first + search(menus, range(31, RUNS), 3, again, order=3) == alone
    assert any("fault_times: {}" not in plan for plan in alone), "no plan depended on an earlier run"


def plain(value: Any) -> Any:
    """As JSON gives it back."""
    if isinstance(value, dict):
        return {name: plain(inner) for name, inner in value.items()}
    return [plain(inner) for inner in value] if isinstance(value, tuple | list) else value


@pytest.mark.parametrize("target", ["paxos", "outbox", "etcd"])
def test_what_is_varied_can_be_run_and_is_judged_on_nothing_new(target: str) -> None:
    offered = of(target)
    guided = Guided([offered], 1, (), {})
    varied = 0
    for seed in range(1, RUNS):
        plan, made = guided.plan(seed)
        guided.learn(seed, ran(plan, made))
        experiment = resolve(plan)
        assert any(not claim.expect.negated for claim in experiment.claims)
        assert all(time.at < plan.time for time in plan.fault_times.values())
        if made:
            varied += 1
            assert {claim.id for claim in experiment.claims} <= {
                claim.id for claim in resolve(draw_or_try(offered, made.base)).claims
            }
    derived_share = 1 / 4 if offered.runs_programs else 1 / 2
    assert varied > (RUNS - UNGUIDED) * derived_share / 2


def test_a_blind_search_draws_every_plan_by_its_seed() -> None:
    menus = [of("outbox"), of("paxos", workloads=("register",))]
    blind = Blind(menus)
    drawn = [(draw(menus[seed % 2], seed), None) for seed in range(9)]
    assert [blind.plan(seed) for seed in range(9)] == drawn
    guided = Guided(menus, 0, (), {})
    assert [guided.plan(seed) for seed in range(4)] == drawn[:4], "it begins with these, too"


def test_more_may_be_under_way_the_longer_a_campaign_is() -> None:
    assert [distance(place) for place in (0, 32, 100, 10_000)] == [8, 8, 25, 256]


@pytest.mark.parametrize(
    "raw",
    [
        None,
        [],
        {"features": [1], "moments": []},
        {"features": [-1], "moments": [], "faults": []},
        {"features": [1] * 1000, "moments": [], "faults": []},
        {"features": [], "moments": [], "faults": [["kill", 1, 1]]},
        {"features": [], "moments": [], "faults": [], "varied": ["raft", [], 1, 1]},
    ],
)
def test_a_broken_record_teaches_nothing(raw: Any) -> None:
    assert Observations.from_json(raw) is None
