"""The reduction of a failure, on made-up systems whose failures have a known probability."""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace
from random import Random

import pytest

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.attempts import Attempt
from splitbrain.harness.batch.evidence import RunTimes
from splitbrain.harness.batch.failure_identity import KnownFailure
from splitbrain.harness.explaining.cause import conclusion, controls_needed, replays_in_words
from splitbrain.harness.failures.failing_run import FailingRun
from splitbrain.harness.failures.reduction import Reduction
from splitbrain.harness.history.faults import FaultDocument, family_of
from splitbrain.harness.plans.plan import Plan, PluginSpec
from tests.support.supervised import needs_supervisor
from tests.support.tiers import examples

SECOND = 10**9
FAILURE = KnownFailure("linearizable", "linearizable")

Fails = Callable[[Plan, Sequence[str]], bool]


def plan_with(faults: int) -> Plan:
    """The faults begin a second apart."""
    families = ("kill", "pause", "clock")
    script = [{"at": at + 1, "lasts": 0.5, families[at % 3]: {"targets": ["n1"]}} for at in range(faults)]
    return Plan.build({"target": "raft", "script": script, "time": faults + 2, "seed": 1})


PLAN = plan_with(24)


def faults_of(plan: Plan) -> list[FaultDocument]:
    selected = ((id, time) for id, time in plan.timed_faults.items() if not plan.faults or id in plan.faults)
    return [fault(id, round(time.at * SECOND)) for id, time in selected]


def fault(id: str, start_ns: int) -> FaultDocument:
    times = {"injected_at_ns": start_ns, "start_ns": start_ns, "end_ns": start_ns + SECOND // 2, "healed_at_ns": None}
    details = {"draw": {}, "resolved": {}, "nodes": {}, "ops": []}
    return {"id": id, "family": family_of(id), "status": "applied", "why": "", **times, **details}


def seen_by_final_reads(plan: Plan) -> RunTimes:
    return RunTimes(0, round(plan.time * SECOND), round((plan.time + 5) * SECOND))


class System:
    """A pool of workers for which those plans fail that `fails` accepts with their faults."""

    unfinished = 0

    def __init__(self, fails: Fails, doubt: Callable[[Sequence[str]], str] = lambda ids: "") -> None:
        self._fails, self._doubt = fails, doubt
        self.plans: list[Plan] = []

    def of(self, plans: Iterable[Plan]) -> Iterator[Attempt]:
        for plan in plans:
            self.plans.append(plan)
            faults = faults_of(plan)
            ids = [fault["id"] for fault in faults]
            failed = self._fails(plan, ids)
            verdict = Verdict.FAIL if failed else Verdict.PASS
            yield Attempt(plan, verdict, failed, faults=faults, times=seen_by_final_reads(plan), doubt=self._doubt(ids))


def needing(*guilty: str) -> System:
    return System(lambda _, ids: set(guilty) <= set(ids))


def reduction_of(plan: Plan = PLAN, failure: KnownFailure = FAILURE, **options: bool) -> Reduction:
    return Reduction(failure, FailingRun.of(plan, faults_of(plan), seen_by_final_reads(plan)), **options)


def reduced(system: System, reduction: Reduction | None = None, replays: int = 1000) -> Reduction:
    reduction = reduction or reduction_of()
    reduction.run(system, lambda _share: len(system.plans) < replays)
    return reduction


def test_exact_replays_find_the_last_fault_and_other_seeds_confirm_it() -> None:
    system = needing("pause-4")
    cause = reduced(system).cause
    assert (cause["standing"], cause["faults"]) == ("confirmed", ["pause-4"])
    first_faults = [len(faults_of(plan)) for plan in system.plans[:6]]
    assert first_faults == [0, 12, 6, 9, 10, 11]
    recorded = faults_of(PLAN)
    assert all(faults_of(plan) == recorded[: len(faults_of(plan))] and not plan.load_seed for plan in system.plans[:6])
    assert replays_in_words(cause) == (
        "19 replays reduced the 24 faults to 1; 6 of 6 runs failed with such faults, and 0 of 4 without them"
    )


def test_the_replay_without_faults_checks_a_default_claim() -> None:
    system, expect = needing("pause-4"), {"works-again": {"within": "10s"}}
    reduced(system, reduction_of(failure=KnownFailure("works-again", expect)), replays=2)
    assert [(bool(plan.families), plan.expect) for plan in system.plans] == [(False, [expect]), (True, [])]


def test_the_smallest_run_has_a_short_load_and_few_clients_on_one_key() -> None:
    plan = reduced(needing("pause-4")).smallest.plan
    assert (plan.time, plan.concurrency, plan.workload.options["keys"]) == (2, 2, 1)


def test_the_keys_stay_if_one_key_would_show_another_anomaly() -> None:
    class WithMixedUpReplies(System):
        def of(self, plans: Iterable[Plan]) -> Iterator[Attempt]:
            for attempt in super().of(plans):
                has_one_key = attempt.plan.workload.options.get("keys") == 1
                yield replace(attempt, anomalies=frozenset(["stale-read" if has_one_key else "unwritten-value"]))

    system = WithMixedUpReplies(lambda _, ids: "pause-4" in ids)
    plan = reduced(system, reduction_of(failure=replace(FAILURE, anomaly="unwritten-value"))).smallest.plan
    assert (plan.concurrency, plan.workload.options.get("keys")) == (2, None)


@pytest.mark.parametrize("guilty", [["kill-1", "clock-8"], ["pause-2", "clock-2", "kill-5"]])
def test_each_of_several_faults_is_compared_with_its_absence(guilty: list[str]) -> None:
    cause = reduced(needing(*guilty)).cause
    assert (cause["standing"], cause["faults"]) == ("confirmed", guilty)
    assert cause["without"] == {family_of(id): {"failed": 0, "runs": 4} for id in guilty}


def test_a_fault_that_harms_only_at_its_recorded_moment_keeps_those_before_it_and_is_not_blamed() -> None:
    first = [fault["id"] for fault in faults_of(PLAN)[:7]]
    system = System(lambda _, ids: set(first) <= set(ids) and "clock-7" in ids)
    cause = reduced(system).cause
    assert (cause["standing"], cause["fewest"]) == ("unknown", [*first, "clock-7"])
    assert conclusion(cause, 8 * [None], []).startswith("The cause is not confirmed. The failure needs faults of the")


def test_a_loss_that_later_writes_hide_is_found_by_ending_the_load_early() -> None:
    def fails(plan: Plan, ids: Sequence[str]) -> bool:
        return "kill-2" in ids and plan.time - plan.timed_faults[ids[-1]].at < 3

    assert reduced(System(fails)).cause["faults"] == ["kill-2"]


def test_a_fault_that_only_prolongs_the_load_is_dropped() -> None:
    cause = reduced(System(lambda plan, ids: "kill-1" in ids and plan.time >= 5), reduction_of(plan_with(3))).cause
    assert cause["fewest"] == ["kill-1"]


def test_a_race_without_faults_gets_a_busier_load() -> None:
    reduction = reduced(System(lambda plan, _: plan.load_seed is None or "rate" in plan.workload.options))
    assert (reduction.cause["standing"], reduction.cause["rate"]) == ("no-fault", {"failed": 6, "runs": 6})


def test_a_failure_without_faults_blames_none() -> None:
    cause = reduced(needing()).cause
    assert (cause["standing"], cause["faults"], cause["trials"][0]) == ("no-fault", [], {"faults": [], "failed": True})
    assert cause["rate"] == {"failed": 6, "runs": 6}


SLOW = PluginSpec(name="sim", options={"latency_ms_min": 1, "latency_ms_max": 40, "sync_ms_max": 10, "stall_reads": 0})
SLOW_DISK, SLOW_NETWORK = "a slow disk (syncs take up to 10 ms)", "a slow network (messages take up to 40 ms)"


@pytest.mark.parametrize(
    ("options", "guilty", "sentence"),
    [
        ([], [], "No fault is needed: the failure also occurs without any."),
        (["sync_ms_max"], [], f"Cause: {SLOW_DISK}. No other fault is needed."),
        (["sync_ms_max", "latency_ms_max"], [], f"Cause: {SLOW_NETWORK} and {SLOW_DISK}. No other fault is needed."),
        ([], ["kill-1"], "Cause: kill-1."),
        (["latency_ms_max"], ["kill-1"], f"Cause: kill-1, with {SLOW_NETWORK}."),
    ],
)
def test_only_the_conditions_that_a_failure_needs_are_named(options, guilty, sentence) -> None:
    system = System(lambda plan, ids: set(guilty) <= set(ids) and set(options) <= set(plan.cluster.options))
    cause = reduced(system, reduction_of(plan_with(1).model_copy(update={"cluster": SLOW}))).cause
    assert conclusion(cause, [], []) == sentence
    assert replays_in_words(cause).endswith("0 of 4 under usual conditions") == bool(options)
    assert all(plan.cluster.options["stall_reads"] == 0 for plan in system.plans)


@pytest.mark.parametrize("runs_of_disk", [0, 4], ids=["the budget has ended", "a third condition"])
def test_conditions_are_not_blamed_together_unless_each_is_needed(runs_of_disk: int) -> None:
    words = {"network": SLOW_NETWORK, "disk": SLOW_DISK} | ({"stalls": "stalls"} if runs_of_disk else {})
    passed = {name: {"failed": 0, "runs": runs_of_disk if name == "disk" else 4} for name in ("none", *words)}
    cause = {"standing": "no-fault", "faults": [], "trials": [], "rate": {"failed": 6, "runs": 6}}
    sentence = conclusion(cause | {"conditions": words, "under_only": passed}, [], [])
    assert sentence.startswith("The failure needs no fault, but one or more of these: ")


NOISY = PluginSpec(name="sim", options={"stall_threads": True, "split_writes": True, "stagger_held": True})


class Stalling(System):
    """A system whose runs have 200 stalls, one every millisecond. It fails from the 37th on."""

    def __init__(self, passes_are_counted: bool) -> None:
        super().__init__(lambda plan, _: self._stalls(plan) >= 37)
        self._passes_are_counted = passes_are_counted

    def _stalls(self, plan: Plan) -> int:
        limit = plan.cluster.options.get("stall_threads", 0)
        return 200 if limit is True else limit

    def of(self, plans: Iterable[Plan]) -> Iterator[Attempt]:
        for attempt in super().of(plans):
            count = self._stalls(attempt.plan)
            last = {"node": "n1", "after_ns": count * 10**6, "lasted_ns": 10**6, "data": None, "call": "fsync"}
            doubt = "ended in an outage" if count == 36 and not self._passes_are_counted else ""
            yield replace(attempt, noise={"stall_threads": {"count": count, "last": last}}, doubt=doubt)


@pytest.mark.parametrize(
    ("passes_are_counted", "words"),
    [
        (True, "a stall of 1 ms in a thread of n1, before a `fsync` (at 0.037 s)"),
        (False, "threads that stall for a moment"),
    ],
)
def test_a_stall_is_named_only_if_the_replay_without_it_passed(passes_are_counted, words) -> None:
    reduction = reduced(Stalling(passes_are_counted), reduction_of(plan_with(1).model_copy(update={"cluster": NOISY})))
    assert conclusion(reduction.cause, [], []) == f"Cause: {words}. No other fault is needed."
    assert reduction.smallest.plan.cluster.options == {"stall_threads": 37}
    assert reduction.rate.plan_of(reduction.recorded.plan).cluster.options == {"stall_threads": True}


def test_needless_noise_is_left_out_of_the_smallest_run() -> None:
    reduction = reduced(needing("kill-1"), reduction_of(plan_with(1).model_copy(update={"cluster": NOISY})))
    assert (conclusion(reduction.cause, [], []), reduction.smallest.plan.cluster.options) == ("Cause: kill-1.", {})


def test_a_condition_that_no_replay_has_left_out_is_neither_blamed_nor_hidden() -> None:
    cause = reduced(needing(), reduction_of(plan_with(1).model_copy(update={"cluster": SLOW})), replays=3).cause
    assert conclusion(cause, [], []).startswith(f"The run had {SLOW_NETWORK} and {SLOW_DISK}, and no replay has shown")


def test_a_fault_that_must_meet_a_request_gets_a_busier_load() -> None:
    system = System(lambda plan, ids: bool(ids) and (plan.load_seed is None or "rate" in plan.workload.options))
    cause = reduced(system, reduction_of(plan_with(1))).cause
    assert (cause["faults"], cause["rate"]) == (["kill-1"], {"failed": 6, "runs": 6})


def test_a_fault_that_must_meet_a_request_in_flight_gets_a_burst() -> None:
    def is_in_burst(plan: Plan) -> bool:
        return any(step.span_s[0] < plan.script[0].at < step.span_s[1] for step in plan.operations or ())

    system = System(lambda plan, ids: bool(ids) and (plan.load_seed is None or is_in_burst(plan)))
    cause = reduced(system, reduction_of(plan_with(1))).cause
    assert (cause["faults"], cause["rate"]) == (["kill-1"], {"failed": 6, "runs": 6})


def test_one_passing_replay_without_faults_convicts_no_fault() -> None:
    cause = reduced(System(lambda plan, ids: bool(ids) or plan.load_seed is not None)).cause
    assert (cause["standing"], cause["faults"]) == ("no-fault", [])


def test_the_rate_of_a_plan_with_other_faults_is_kept_but_not_presented() -> None:
    system, reduction = System(lambda plan, ids: bool(ids) or plan.load_seed is not None), reduction_of(plan_with(1))
    reduction.run(system, lambda _share: reduction.cause["standing"] != "no-fault")
    assert reduction.rate.failed == 6 and not reduction.smallest.faults
    assert replays_in_words(reduction.cause).endswith("reduced it to a run without faults")


def test_a_fault_that_only_shifts_the_timing_is_not_blamed() -> None:
    reduction = reduced(System(lambda plan, ids: "pause-4" in ids and plan.load_seed is None))
    assert (reduction.cause["standing"], reduction.cause["faults"], reduction.cause["fewest"]) == (
        "unknown",
        [],
        ["pause-4"],
    )
    assert conclusion(reduction.cause, [], []) == "The cause is not confirmed."


def test_a_second_fault_that_only_the_first_seed_needs_is_acquitted() -> None:
    def fails(plan: Plan, ids: Sequence[str]) -> bool:
        is_variation = (plan.load_seed or 0) > 1000 or 0 < (plan.load_seed or 0) < 100
        return "kill-1" in ids and ("pause-1" in ids or is_variation)

    cause = reduced(System(fails), reduction_of(plan_with(3))).cause
    assert (cause["standing"], cause["faults"]) == ("confirmed", ["kill-1"])


def test_a_fault_that_rarely_does_harm_is_repeated_in_the_reliable_plan() -> None:
    def fails(plan: Plan, ids: Sequence[str]) -> bool:
        kills = [id for id in ids if family_of(id) == "kill"]
        return len(kills) > 2 or (bool(kills) and plan.load_seed is None)

    reduction = reduced(System(fails))
    assert (reduction.cause["faults"], reduction.cause["rate"]) == (["kill-1"], {"failed": 6, "runs": 6})
    assert [entry.family for entry in reduction.rate.plan_of(PLAN).script] == 4 * ["kill"]


@pytest.mark.parametrize("probability", [0.2, 0.6])
def test_a_failure_that_comes_by_chance_is_hardly_ever_blamed_on_a_fault(probability: float) -> None:
    def standing(random: Random) -> str:
        return reduced(System(lambda *_: random.random() < probability), reduction_of(plan_with(2))).cause["standing"]

    seeds = examples(3, 500)
    standings = Counter(standing(Random(seed)) for seed in range(seeds))
    assert standings["confirmed"] <= seeds / 100
    assert standings["no-fault"] >= seeds / 2


@pytest.mark.system
def test_an_interrupted_reduction_blames_nothing_and_continues_without_a_repeat() -> None:
    system, reduction = needing("pause-4"), reduction_of()
    for replays in range(1, 17):
        cause = reduced(system, reduction, replays).cause
        assert (cause["standing"], cause["faults"], len(cause["trials"])) == ("unknown", [], replays)
    assert reduced(system, reduction).cause["faults"] == ["pause-4"]
    assert len({plan.to_yaml() for plan in system.plans}) == len(system.plans)
    made = len(system.plans)
    assert reduced(system, reduction).is_finished and len(system.plans) == made


def test_a_fix_during_the_comparison_convicts_no_fault() -> None:
    """The failure needs no fault, but the build is fixed just before the replays that would show that."""
    system = System(lambda plan, ids: bool(ids) or (plan.load_seed is not None and not is_fixed()))
    reduction = reduction_of(plan_with(1))

    def is_fixed() -> bool:
        return any(not faults_of(plan) for plan in system.plans[1:])

    reduction.is_same_build = lambda: not is_fixed()
    assert (reduced(system, reduction).cause["standing"], reduction.without["kill"]["runs"]) == ("unknown", 0)


def test_a_rate_that_was_measured_further_gets_further_replays_without_the_fault() -> None:
    system = needing("kill-1")
    reduction = reduced(system, reduction_of(plan_with(1)))
    reduction.rate.failed, reduction.rate.tried = 12, 24
    assert not reduction.is_finished
    assert reduced(system, reduction).cause["standing"] == "confirmed" and reduction.without["kill"]["runs"] > 4


def test_a_long_search_leaves_room_for_the_rate() -> None:
    system, reduction = needing("kill-1", "pause-3", "clock-5", "kill-7"), reduction_of()
    reduction.run(system, lambda share: len(system.plans) < 20 * share)
    assert (reduction.cause["standing"], reduction.cause["rate"]["failed"]) == ("unknown", 6)


def test_a_real_cluster_confirms_no_cause() -> None:
    reduction = reduction_of()
    real = replace(reduction.recorded, plan=PLAN.model_copy(update={"cluster": PluginSpec(name="process")}))
    simulated = reduced(needing("pause-4"), reduction)
    simulated.recorded = real
    assert (simulated.cause["standing"], simulated.cause["faults"]) == ("unknown", [])


@pytest.mark.parametrize("always_fails", [True, False])
def test_a_doubtful_replay_neither_acquits_nor_convicts(always_fails: bool) -> None:
    system = System(lambda _, ids: always_fails or bool(ids), doubt=lambda ids: "" if ids else "hung")
    cause = reduced(system, reduction_of(plan_with(1))).cause
    assert (cause["standing"], cause["faults"]) == ("unknown", [])
    assert replays_in_words(cause).endswith("6 of 6 runs failed with such faults; 3 replays without faults hung")


def test_the_faults_that_a_test_injects_itself_are_not_acquitted() -> None:
    assert reduced(needing(), reduction_of(has_own_faults=True)).cause["standing"] == "unknown"


def test_a_claim_about_availability_keeps_the_length_of_its_load() -> None:
    system = needing("pause-4")
    reduction = reduced(system, reduction_of(failure=KnownFailure("available", {"availability": {"min": 0.9}})))
    assert reduction.cause["faults"] == ["pause-4"]
    assert min(plan.time for plan in system.plans) == PLAN.time


@pytest.mark.parametrize(
    ("failed", "runs", "controls"), [(6, 6, 4), (6, 12, 14), (6, 40, 54), (2, 20, None), (0, 9, None)]
)
def test_a_rarer_failure_needs_more_replays_without_its_fault(failed: int, runs: int, controls: int | None) -> None:
    assert controls_needed(failed, runs) == controls


def test_a_lone_fault_at_a_crash_point_may_wait_for_it_as_long_as_the_recorded_load() -> None:
    hits = [{**fault, "draw": {"when": "trigger"}} for fault in faults_of(PLAN)[:1]]
    run = FailingRun.of(PLAN, [*hits, *faults_of(PLAN)[1:]], seen_by_final_reads(PLAN))
    short = run.ending_at(PLAN, 2)
    assert (run.awaiting(short, ["kill-1"]).extend, run.awaiting(short, ["pause-1"]).extend) == (PLAN.time, 0)


def test_an_innocent_fault_of_the_guilty_type_is_dropped_although_most_runs_without_it_pass() -> None:
    def fails(plan: Plan, ids: Sequence[str]) -> bool:
        is_lucky = "kill-1" in ids or (plan.load_seed or 0) % 4 == 3
        return "kill-2" in ids and is_lucky

    assert reduced(System(fails)).cause["fewest"] == ["kill-2"]


PROGRAM = {"name": "db", "program": {"command": "sleep 9", "port": 6379, "count": 1, "client": "redis"}}


@needs_supervisor
@pytest.mark.parametrize(
    ("target", "guilty", "suffices"),
    [(PROGRAM, {"power-1", "kill-1"}, True), (PROGRAM, {"power-1"}, False), ("raft", {"power-1", "kill-1"}, False)],
    ids=["any restart", "lost data", "a Python store"],
)
def test_a_power_loss_of_a_program_is_replayed_as_a_kill(target: object, guilty: set[str], suffices: bool) -> None:
    power_loss = {"at": 1, "lasts": 0.5, "power": {"targets": ["n1"], "loses": "all"}}
    plan = Plan.build({"target": target, "script": [power_loss], "time": 3, "seed": 1, "expect": ["linearizable"]})
    cause = reduced(System(lambda _, ids: not guilty.isdisjoint(ids)), reduction_of(plan)).cause
    assert cause["faults"] == ["power-1"]
    assert ("A kill in place of a power loss suffices." in conclusion(cause, [], [])) is suffices
