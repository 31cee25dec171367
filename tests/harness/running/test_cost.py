"""What a simulation of real programs costs, in forwarded system calls. Their number repeats exactly."""

import json
import sys
from pathlib import Path

import pytest

import splitbrain
from splitbrain import Verdict
from splitbrain.harness.batch import judged_run
from splitbrain.harness.batch.judged_run import Job, Keep
from splitbrain.harness.cli.replay import command as replay
from splitbrain.harness.clusters.programs import supervisor
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.running import simulation
from tests.support.supervised import needs_supervisor

pytestmark = [pytest.mark.system, needs_supervisor]

WEEK_S = 7 * 86_400
TESTS = Path(__file__).parents[2]


def simulate(folder: Path, final: str, load: str = "true", **plan):
    test = [{"name": "load", "command": load, "when": "once"}, {"name": "final", "command": final, "when": "final"}]
    roles = {"idler": {"count": 4, "command": "sleep 10000000"}}
    (folder / "idle.yaml").write_text(json.dumps({"roles": roles, "test_timeout": WEEK_S, "test": test}))
    return splitbrain.run(str(folder / "idle.yaml"), runs=folder / "runs", seed=1, **{"time": 1} | plan)


def report(outcome):
    assert outcome.verdict is Verdict.PASS, (outcome.problem, outcome.claims)
    return json.loads(outcome.folder.simulation.read_text())


def test_waiting_for_days_adds_almost_no_calls(tmp_path, monkeypatch):
    # pytest adds each directory of tests to the path, and the harness looks for its extension modules in all of them.
    monkeypatch.setattr(sys, "path", [entry for entry in sys.path if not Path(entry).is_relative_to(TESTS)])
    short = report(simulate(tmp_path, "sleep 1"))
    long = report(simulate(tmp_path, f"sleep {WEEK_S - 1}"))
    assert short["virtual_ns"] < 10e9 < (WEEK_S - 1) * 1e9 < long["virtual_ns"]
    assert long["calls"] - short["calls"] < 200
    assert short["calls"] < 6000, "without cached code, the harness alone makes over 8,000 calls"


def test_a_long_outage_costs_no_more_calls_than_a_short_one(tmp_path):
    def calls(outage_s):
        script = [{"at": "1s", "lasts": outage_s, "kill": {"targets": ["idler2"]}}]
        outcome = simulate(tmp_path, "true", f"sleep {outage_s + 2}", script=script, time=outage_s + 3)
        assert [fault["status"] for fault in outcome.faults] == ["applied"]
        return json.loads(outcome.folder.simulation.read_text())["calls"]

    assert calls(3600) - calls(10) < 200


def test_a_repeated_command_costs_a_bounded_number_of_calls(tmp_path):
    def measure(time_s):
        test = [{"command": "sleep 0.3", "node": "tests"}]
        (tmp_path / "load.yaml").write_text(json.dumps({"roles": {"tests": {"idle": True}}, "test": test}))
        outcome = splitbrain.run(str(tmp_path / "load.yaml"), runs=tmp_path, seed=1, time=time_s)
        return report(outcome)["calls"], outcome.stats["ops"]

    (calls, commands), (more_calls, more_commands) = measure(1), measure(10)
    assert (more_calls - calls) / (more_commands - commands) < 180, "most of them start the program"


def test_the_cpu_time_of_commands_that_have_ended_is_counted(tmp_path):
    outcome = simulate(tmp_path, "sh -c 'i=0; while [ $i -lt 100000 ]; do i=$((i+1)); done'")
    programs_s = sum(program["cpu_s"] for program in report(outcome)["programs"])
    assert sum(report(outcome)["cpu_s"].values()) > programs_s + 0.02


def test_a_failed_run_is_replayed_with_one_simulation(tmp_path, monkeypatch):
    outcome = simulate(tmp_path, "false")
    assert outcome.verdict is Verdict.FAIL
    simulations, start = [], supervisor.Supervisor
    monkeypatch.setattr(simulation, "Supervisor", lambda *arguments: simulations.append(1) or start(*arguments))
    assert replay.main([str(outcome.folder.path), "--runs", str(tmp_path / "again")], standalone_mode=False) == 1
    [again] = tmp_path.glob("again/*/*/exchanges.jsonl")
    assert (len(simulations), again.read_text()) == (1, (outcome.folder.path / "exchanges.jsonl").read_text())


def test_a_crash_is_noticed_while_everything_else_sleeps(tmp_path):
    roles = {"crasher": {"command": "sh -c 'sleep 500; exit 3'"}, "tests": {"idle": True}}
    test = [{"command": "sleep 600", "node": "tests", "when": "once"}]
    (tmp_path / "crash.yaml").write_text(json.dumps({"roles": roles, "test_timeout": 700, "test": test}))
    outcome = splitbrain.run(str(tmp_path / "crash.yaml"), runs=tmp_path, seed=1, time=700, watchdog=True)
    [crash] = outcome.stats["crashes"]
    assert 499 < crash["found_s"] <= crash["up_s"] < 501


def test_a_run_is_abandoned_at_the_limit_of_its_campaign(tmp_path):
    test = [{"command": "sh -c 'while :; do sleep 0.001; done'", "when": "once"}]
    (tmp_path / "busy.yaml").write_text(json.dumps({"command": "sleep 10000", "port": None, "count": 1, "test": test}))
    plan = Plan.build({"target": str(tmp_path / "busy.yaml"), "time": 3600, "seed": 1})
    run = judged_run.execute(Job(plan, (), Keep.ALL), tmp_path / "runs", cpu_limit_s=1.0)
    assert (run.is_abandoned, run.folder) == (True, "")
