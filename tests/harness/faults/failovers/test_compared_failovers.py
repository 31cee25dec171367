"""`compare` holds the leader's cut until a failover, and shows what that cost."""

import json
import os
from pathlib import Path

import pytest

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.batch.runner import runner_for
from splitbrain.harness.compare import method, plans
from splitbrain.harness.plans import targets
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.search import overload


@pytest.mark.system
@pytest.mark.parametrize("waits", [False, True])
def test_the_default_cuts_outlast_a_slow_failover(waits: bool, tmp_path: Path) -> None:
    target = {"name": "standby_store:pair", "timer_s": 50, "waits": waits}
    written = Plan.build({"target": target, "nodes": 2, "workload": {"name": "set", "rate": 5}, "seed": 1})
    [entrant] = plans.entrants([overload.for_measuring(written)], (), has_own_faults=False)
    with runner_for([written], tmp_path, jobs=1) as runner:
        [found] = method.measure(runner, {method.Pair("pair", "set"): entrant}, [1]).values()
    run = found["runs"][-1]
    assert found["consistent_in_plan"]["status"] == "refuted", "the new primary never waits for its standby"
    assert (run["failovers"], run["converged"], run["gap"]) == (1, True, None)
    assert run["outage_s"] == pytest.approx(50, abs=3)
    assert bool(run["lost_writes"]) != waits


def test_a_target_file_takes_the_values_of_its_variables_as_an_option(tmp_path: Path) -> None:
    (tmp_path / "db.conf").write_text("mode ${MODE:-fast}\n")
    (tmp_path / "db.yaml").write_text(
        "command: /bin/sleep ${SECONDS_TO_SLEEP:-1}\nfiles: {db.conf: {from: db.conf}}\n"
        'environment: {SYNC: "${SYNC:-false}"}\n'
    )
    given = "db.yaml:variables={SYNC: true, MODE: safe, SECONDS_TO_SLEEP: 5}"
    program = targets.expand_target(given, tmp_path)["program"]
    assert (program["environment"], program["command"][1]) == ({"SYNC": "true"}, "5")
    assert "mode safe" in json.dumps(program["files"]) and "SYNC" not in os.environ
    assert targets.expand_target("db.yaml", tmp_path)["program"]["environment"] == {"SYNC": "false"}
    with pytest.raises(UsageError, match=r"does not refer to \$\{SYNK\}"):
        targets.expand_target("db.yaml:variables={SYNK: true}", tmp_path)
    with pytest.raises(UsageError, match="expected names with values"):
        targets.expand_target("db.yaml:variables=[SYNC]", tmp_path)


@pytest.mark.parametrize(
    ("fields", "name"),
    [
        ('client: {redis: {password: "${PW}"}}', "PW"),
        ('environment: {URL: "redis://app:${PW}@db"}', "PW"),
        ('environment: {X: "${DB_PASSWORD}"}', "DB_PASSWORD"),
    ],
)
def test_a_variable_that_holds_a_password_is_refused(tmp_path: Path, fields: str, name: str) -> None:
    (tmp_path / "db.yaml").write_text(f"command: /bin/sleep 1\n{fields}\n")
    with pytest.raises(UsageError, match=f"{name} is a secret") as refusal:
        targets.expand_target(f"db.yaml:variables={{{name}: hunter2}}", tmp_path)
    assert "hunter2" not in str(refusal.value)
