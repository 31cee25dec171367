"""pytest, the terminal, the report and a gate tell the same story of a failed scenario."""

import json
import sys

import pytest

from splitbrain.harness.batch.judged_run import Keep
from splitbrain.harness.plans.plan import Plan
from tests.harness.pytest_plugin.project import Project
from tests.support.judging import run_and_judge
from tests.support.supervised import needs_namespaces


@pytest.mark.long
@needs_namespaces
def test_pytest_and_the_terminal_print_the_same_story(project: Project) -> None:
    project.write_tests(
        """
        @pytest.mark.splitbrain(target="kv.yaml", settle=0, nemeses=["clock"])
        def test_retry(system):
            web(system).write("order-16", 1)
            with system.intercept("web", "db", containing="PUT", action="lose-reply"), pytest.raises(OSError):
                web(system).write("order-17", 1)
            web(system).write("order-17", 1)
            pytest.fail("order-17 was written twice")
        """
    )
    output = project.pytest().output
    run = project.only_run()
    checked = project.splitbrain("check", str(run), "--verbose").stdout
    steps = json.loads((run / "verdict.json").read_text())["finding"]["story"]
    assert all(step["sentence"] in output and step["sentence"] in checked for step in steps), output
    sent = (step["sentence"] for step in steps if step["peer"] == "db")
    lost, repeated = (sentence for sentence in sent if "PUT /kv/order-17 1" in sentence)
    assert "does not get through" in lost and "does not get through" not in repeated
    assert "does not get through" in (run / "report.html").read_text()
    assert "2 of 3 requests served" in checked


@pytest.mark.system
@needs_namespaces
def test_the_violation_of_a_gates_run_has_the_story(project: Project) -> None:
    project.write(
        "audit.py",
        """
        from client import Client

        Client("web", 8080).write("order-17", 1)
        raise SystemExit("FAILED order-17 is wrong")
        """,
    )
    target = json.loads((project.folder / "kv.yaml").read_text())
    audit = {"command": f"{sys.executable} -S {{folder}}/audit.py", "when": "once"}
    project.write("kv.yaml", json.dumps(target | {"test": [audit]}))
    fields = {"target": str(project.folder / "kv.yaml"), "workload": "commands", "nemeses": [], "time": 1, "settle": 0}
    [claim] = run_and_judge(Plan.build(fields), ["exit-codes"], project.folder / "runs", Keep.FAILURES).judged
    finding = claim.sightings[0].finding
    assert finding and finding["subject"] == "order-17"
    assert any(step["peer"] == "db" and "PUT /kv/order-17 1" in step["sentence"] for step in finding["story"])
