"""The runs that take a database beyond its promises."""

from dataclasses import replace

import pytest

from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.plan import PluginSpec
from splitbrain.harness.search.excursions import EXCUSE, GAP, LONG, Excursion, Explorer
from splitbrain.harness.search.ideals import is_unclaimed
from splitbrain.harness.search.profile import Profile
from splitbrain.harness.search.recorded_run import Failure, Run
from splitbrain.harness.search.situations import DAMAGED_FILES, NO_FAULT
from splitbrain.harness.search.space import Bounds, menu
from splitbrain.harness.search.survey import Tour
from tests.harness.campaign.runs import FAIL, ran
from tests.support.supervised import needs_supervisor

pytestmark = [pytest.mark.system, needs_supervisor]


def explorer(name: str, *earlier: Run, families: tuple[str, ...] | None = None, **options: object) -> Explorer:
    space = menu(PluginSpec(name=name, options=options), Bounds(families=families))
    return Explorer(Tour.of(space, families), {}, Profile(), earlier)


def as_run(excursion: Excursion, wall_s: float = 10) -> Run:
    plan = excursion.plan
    fields = {"workload": plan.workload.name, "nemeses": tuple(plan.families), "schedule": excursion.schedule}
    return ran(target=excursion.target, ideal=FAIL, wall_s=wall_s, **fields)


def next_gap(exploring: Explorer) -> Excursion:
    [excursion] = [one for one in exploring.due([ran()]) if one.schedule == GAP]
    exploring.begin(excursion)
    return excursion


def test_a_predicted_loss_is_tested_on_all_nodes_and_then_on_one() -> None:
    excursions = explorer("nats").first_runs()
    assert [(one.schedule, one.plan.families) for one in excursions] == [
        (EXCUSE, ["power"]),
        (EXCUSE, ["power", "partition"]),
    ]
    assert all(is_unclaimed(one.plan) and one.plan.expect == [{"lost_writes": 0}] for one in excursions)
    assert not explorer("nats", *map(as_run, excursions)).first_runs()
    assert len(explorer("nats", families=("kill", "power")).first_runs()) == 1


def test_a_crashed_node_returns_to_find_only_the_replica_that_has_missed_its_writes() -> None:
    crash, lag, swap = explorer("nats").first_runs()[1].plan.script
    assert [entry.options["targets"] for entry in (crash, lag, swap)] == [["n1"], ["n2"], ["n3"]]
    assert lag.at < crash.at < lag.at + lag.lasts == swap.at < crash.at + crash.lasts


def test_no_excuse_is_tested_if_the_settings_or_the_options_rule_it_out() -> None:
    assert not explorer("nats", sync="always").first_runs()
    assert not explorer("nats", families=("kill",)).first_runs()
    assert not explorer("etcd").first_runs()


def test_the_excuse_of_a_workload_is_tested_beside_its_claims() -> None:
    [(plan, _, _)] = explorer("etcd", fencing=False).first_runs()
    assert (plan.workload.name, plan.families, plan.ideals, plan.expect) == ("fenced-lock", [], ["fencing"], [])


def test_excuses_that_share_a_run_keep_their_ideals() -> None:
    [(plan, _, _)] = explorer("mongodb", read_concern="linearizable").first_runs()
    assert (plan.families, plan.ideals) == (["partition"], ["snapshot-isolation", {"lost_writes": 0}])


def test_a_level_is_held_to_the_model_of_its_name() -> None:
    [(plan, _, _)] = explorer("postgresql", isolation="repeatable-read").first_runs()
    assert (plan.workload.name, plan.families, plan.ideals) == ("append", [], ["repeatable-read", "read-atomic"])


def test_long_runs_have_many_clients_on_fresh_keys_and_a_third_of_the_time() -> None:
    exploring = explorer("postgresql")
    long = exploring.first_long_run()
    plan = long.plan
    assert (long.schedule, plan.families, plan.concurrency, plan.workload.options["writes_per_key"]) == (
        LONG,
        [],
        20,
        4,
    )
    for others_s, is_due in ((19, False), (21, True)):
        due = exploring.due([as_run(long, wall_s=10), ran(wall_s=others_s)])
        assert any(excursion.schedule == LONG for excursion in due) == is_due


def test_the_runs_before_the_search_earn_no_excursions() -> None:
    assert not list(explorer("nats").due([ran(wall_s=60)], opening=1))
    assert [one.schedule for one in explorer("nats").due([ran(wall_s=60), ran()], opening=1)] == [LONG, GAP]


def test_only_the_first_long_run_of_a_build_precedes_the_essentials() -> None:
    first = explorer("postgresql").first_long_run()
    assert first.schedule == LONG
    assert explorer("postgresql", as_run(first)).first_long_run() is None


def test_a_long_run_grows_only_after_a_cheap_one() -> None:
    first = explorer("postgresql").first_long_run()
    for cpu_s, factor in ((3, 2), (30, 1)):
        second = next(explorer("postgresql", replace(as_run(first), cpu_s=cpu_s)).due([ran()]))
        assert second.plan.time == factor * first.plan.time


def test_every_workload_gets_every_unclaimed_fault() -> None:
    exploring = explorer("nats")
    gaps = {(workload, family) for workload, families in exploring.to_json()["gaps"].items() for family in families}
    assert gaps >= {(workload, family) for workload in ("set", "log") for family in ("power", "corruption")}
    plans = [next_gap(exploring).plan for _ in gaps]
    assert {(plan.workload.name, plan.families[0]) for plan in plans} == gaps


def test_an_ideal_that_fails_without_faults_gets_no_runs_with_faults() -> None:
    [excursion] = explorer("etcd", fencing=False).first_runs()
    known = replace(as_run(excursion), surprises=(Failure("fencing", "old-token", "", ""),))
    exploring = explorer("etcd", known, fencing=False)
    assert all(next_gap(exploring).plan.workload.name != "fenced-lock" for _ in range(8))


@pytest.mark.parametrize(
    "name", ["etcd", "galera", "kafka", "mariadb", "mongodb", "nats", "postgresql", "rabbitmq", "redis", "zookeeper"]
)
def test_every_ideal_of_a_bundled_database_suits_its_workload(name: str) -> None:
    tour = Tour.of(menu(PluginSpec(name=name), Bounds()), None)
    assert tour.workload in tour.standards.ideals
    for workload, ideals in tour.standards.ideals.items():
        plan = replace(tour, workload=workload).plan(NO_FAULT, Profile(), turn=0, ideals=ideals)
        assert len(resolve(plan).claims) >= len(ideals)
        assert resolve(replace(tour, workload=workload).plan(DAMAGED_FILES, Profile(), turn=0)).plan.ideals
    assert resolve(tour.plan(DAMAGED_FILES, Profile(), turn=0)).plan.ideals == [{"lost_writes": 0}]
