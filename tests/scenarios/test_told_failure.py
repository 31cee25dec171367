"""pytest, the terminal and the report tell the same story of a failed scenario."""

from __future__ import annotations

from tests.scenarios.project import Project
from tests.supervised import needs_namespaces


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
    checked = project.splitbrain("check", str(project.only_run())).stdout
    *steps, report = checked.partition("What happened to order-17:\n")[2].splitlines()
    assert all(step.strip() in output for step in steps), output
    lost, repeated = (step for step in steps if "web → db" in step and "PUT /kv/order-17 1" in step)
    assert lost.endswith("✗ sweep-1: the reply is lost") and "↻ repeats" in repeated
    assert "sweep-1: the reply is lost" in (project.folder / report.strip()).read_text()
    assert "2 of 3 requests served" in checked
