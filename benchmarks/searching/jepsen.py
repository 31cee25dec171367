"""The cases of `benchmarks/systems/jepsen/`: the findings of Jepsen's analyses since 2019.

Many findings are behaviour that the vendor documents, so that no default claim forbids it. A finding counts if the
first screen names it, as a failure or as a surprise. An entry in a table does not count. The group `jepsen` runs
`campaign`, and `jepsen-test` runs `test`.
"""

from pathlib import Path

import yaml

from benchmarks.searching.case import JEPSEN, JEPSEN_TEST, Case
from benchmarks.systems.jepsen import findings
from benchmarks.systems.jepsen.findings import FINDINGS, Finding

BUDGET_S, TEST_BUDGET_S = 450, 180
"""With these budgets, the eleven deployments take at most 83 and 33 CPU minutes."""

UNMEASURED = Path(findings.__file__).with_name("unmeasured.yaml")


def cases() -> list[Case]:
    return [
        *(_case_of(finding, JEPSEN_TEST, "test", TEST_BUDGET_S) for finding in FINDINGS),
        *(_case_of(finding, JEPSEN, "campaign", BUDGET_S) for finding in FINDINGS),
    ]


def _case_of(finding: Finding, group: str, command: str, budget_s: int) -> Case:
    deployment = finding.deployment
    return Case(
        name=f"{group}/{finding.name}",
        group=group,
        system=deployment.name,
        definition=finding.definition,
        install=deployment.install,
        is_shown=finding.is_reported,
        budget_s=budget_s,
        shared_campaign=f"{group}/{deployment.name}",
        command=command,
    )


def scope() -> str:
    """Returns a line that puts the measured findings in relation to all."""
    unmeasured = yaml.safe_load(UNMEASURED.read_text(encoding="utf-8"))
    counts = {kind: sum(len(entry["findings"]) for entry in entries) for kind, entries in unmeasured.items()}
    return (
        f"of Jepsen's {len(FINDINGS) + sum(counts.values())} findings, {len(FINDINGS)} get a campaign, "
        f"{counts['out_of_reach']} are out of reach of a target file alone, "
        f"and {counts['not_installable']} cannot be installed"
    )
