"""The cases of `benchmarks/systems/jepsen/`: the findings of Jepsen's analyses since 2019.

Many findings are behaviour that the vendor documents, so that no default claim forbids it. Each finding is therefore a
case of three groups. `jepsen` demands a failure, `jepsen-surprises` a surprise on the first screen, and
`jepsen-reported` either of the two. An entry in a table does not count.
"""

from collections.abc import Callable
from pathlib import Path

import yaml

from benchmarks.searching.case import JEPSEN, JEPSEN_REPORTED, JEPSEN_SURPRISES, Case
from benchmarks.systems.jepsen import findings
from benchmarks.systems.jepsen.findings import FINDINGS, Finding
from splitbrain.harness.search.recorded_run import Run

BUDGET_S = 450
"""With this budget, one campaign for each of the eleven deployments takes about 83 CPU minutes."""

UNMEASURED = Path(findings.__file__).with_name("unmeasured.yaml")


def cases() -> list[Case]:
    return [
        *(_case_of(finding, JEPSEN, finding.is_failure) for finding in FINDINGS),
        *(_case_of(finding, JEPSEN_SURPRISES, finding.is_surprise) for finding in FINDINGS),
        *(_case_of(finding, JEPSEN_REPORTED, finding.is_reported) for finding in FINDINGS),
    ]


def _case_of(finding: Finding, group: str, is_shown: Callable[[Path, Run], bool]) -> Case:
    deployment = finding.deployment
    return Case(
        name=f"{group}/{finding.name}",
        group=group,
        system=deployment.name,
        definition=finding.definition,
        install=deployment.install,
        is_shown=is_shown,
        budget_s=BUDGET_S,
        shared_campaign=deployment.name,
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
