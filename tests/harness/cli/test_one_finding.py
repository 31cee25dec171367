"""Every view of a generated failure shows the same finding, field by field."""

import json
import re
from collections.abc import Iterable
from pathlib import Path
from random import Random
from typing import Any, NamedTuple
from xml.etree import ElementTree

import pytest

from splitbrain.harness.basics.plugins import printed_checker_name
from splitbrain.harness.cli.campaign import with_page
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.explaining.finding import Reduced, update
from splitbrain.harness.gate.outline import outline
from splitbrain.harness.pytest_plugin.claim_tests import proof
from splitbrain.reports.finding import write_finding
from tests.harness.cli.conftest import Splitbrain
from tests.harness.terminal.snapshots import campaign_screen, printed
from tests.reports.markup import Element, parse
from tests.reports.serve.folders import Server
from tests.support.tiers import examples

pytestmark = pytest.mark.system

FAILING = (
    ({"name": "quorum", "bug": "flushes-later"}, "read-write", "power", "linearizable"),
    ({"name": "multi-leader"}, "register", "partition", "linearizable"),
    ({"name": "multi-leader"}, "append", "partition", "strict-serializable"),
    ({"name": "multi-leader"}, "cart", "partition", "cart"),
    ({"name": "multi-leader"}, "append", "partition", "lost-writes"),
    ({"name": "raft"}, "register", "kill", {"availability": {"min": 1}}),
)
"""A target, a workload, a fault, and a claim that they violate with any seed."""

STEP = re.compile(r" *(-?\d+\.\d{3}) s  ([✗ ]) (.*)")


class View(NamedTuple):
    """What a reader learns from one view. Backquotes are left out, because the page turns them into markup."""

    headline: str
    conclusion: str
    steps: list[tuple[str, bool, str]]
    tested: str
    loss: str
    claim: str
    time: str
    next: str


def generated(seed: int) -> dict[str, Any]:
    """Returns the plan of a short run that fails."""
    random = Random(seed)
    target, workload, fault, expect = FAILING[seed % len(FAILING)]
    targets = {} if fault == "partition" else {"targets": "all"}
    script = [{"at": f"{at_ms + random.randrange(200)}ms", "lasts": "600ms", fault: targets} for at_ms in (500, 1800)]
    load = {"name": workload, "rate": random.choice([60, 100])}
    return {"target": target, "workload": load, "nodes": 3, "script": script, "time": 3, "expect": [expect]}


def failed_run(splitbrain: Splitbrain, seed: int) -> tuple[str, Path]:
    """Returns what `run` has printed, and the run's folder."""
    (splitbrain.folder / "plan.yaml").write_text(json.dumps(generated(seed)))
    done = splitbrain("run", "--plan", "plan.yaml", "--seed", str(seed), "--runs", str(splitbrain.folder / "runs"))
    assert done.returncode == 1, done.stdout + done.stderr
    [verdict] = splitbrain.folder.glob("runs/*/*/verdict.json")
    return done.stdout, verdict.parent


def stored(run: Path) -> Any:
    return json.loads((run / "verdict.json").read_text(encoding="utf-8"))["finding"]


def plain(text: str) -> str:
    return " ".join(text.replace("`", "").split())


def of_document(finding: Any) -> View:
    steps = [(f"{step['time_ns'] / 1e9:.3f}", step["is_trouble"], plain(step["sentence"])) for step in finding["story"]]
    time = f"{finding['time_ns'] / 1e9:.3f}" if finding["anomaly"] else ""
    texts = (plain(finding["headline"]), plain(finding["conclusion"]))
    return View(
        *texts, steps, finding["tested"], finding["loss"], printed_checker_name(finding["claim"]), time, finding["next"]
    )


def of_lines(lines: Iterable[str]) -> View:
    """Reads a view in text, which begins with the headline."""
    headline, *rest = lines
    steps = [(step[1], step[2] == "✗", plain(step[3])) for line in rest if (step := STEP.fullmatch(line))]
    rows = dict(row.groups() for line in rest if (row := re.fullmatch(r" *(tested|loss|claim|next):? +(.*)", line)))
    conclusion = next(
        (line for line in rest if re.match(r" *(Cause:|No fault is|No replay has|The cause is)", line)), ""
    )
    time = re.search(r" at (\d+\.\d{3}) s\)$", rows["claim"])
    claim = re.split(r": | \(", rows["claim"])[0]
    figures = rows.get("tested", ""), rows.get("loss", ""), claim, time[1] if time else ""
    return View(plain(headline), plain(conclusion), steps, *figures, rows.get("next", ""))


def of_terminal(printed: str) -> View:
    return of_lines(printed.removeprefix("✗ fail  ").splitlines())


def of_page(run: Path) -> View:
    banner = parse((run / "report.html").read_text(encoding="utf-8")).one("section", id="verdict")

    def field(name: str) -> str:
        return "".join(element.text for element in banner if element.attributes.get("data-finding") == name)

    rows = [row for story in banner.all("div", class_="story") for row in story.all("li") if row.all("a")]
    cells = [(row.all("span"), "troubled" in row.classes) for row in rows]
    steps = [(time.text[:-2], is_trouble, plain(text.text).removeprefix("✗ ")) for (_, time, text), is_trouble in cells]
    texts = plain(field("headline")), plain(field("conclusion"))
    return View(*texts, steps, field("tested"), field("loss"), field("claim"), field("time")[:-2], field("next"))


def of_markdown(text: str) -> View:
    headline = re.sub(r"\\(.)", r"\1", text.splitlines()[2])
    return of_lines([headline, *text.split("```text\n")[1].split("\n```")[0].splitlines()])


def of_campaign_page(page: Element) -> View:
    def line(row: Element) -> str:
        label = "".join(span.text for span in row.all("span", class_="row-label"))
        text = row.text.removeprefix(label).strip()
        if "row-step" in row.classes:
            return f"{label}    {text}"
        return f"{label.replace(' ✗', '  ✗')} {text}"

    return of_lines([page.one("h1").text, *map(line, page.one("article", id="failure-1").all("div", class_="row"))])


def after(marker: str, text: str) -> list[str]:
    """Returns the lines that follow the first line with `marker`."""
    return text[text.index(marker) :].splitlines()[1:]


def assert_stored_views_agree(splitbrain: Splitbrain, run: Path) -> View:
    """Checks the views that a run directory gives, and returns their finding."""
    finding = stored(run)
    expected = of_document(finding)
    assert of_page(run) == expected
    assert of_markdown(write_finding(run).read_text(encoding="utf-8")) == expected
    assert of_terminal(splitbrain("check", str(run)).stdout) == expected
    assert splitbrain.json("check", str(run))["finding"] == finding
    return expected


@pytest.mark.parametrize("seed", range(examples(len(FAILING), 60)))
def test_all_views_of_a_run_show_its_finding(splitbrain: Splitbrain, seed: int) -> None:
    terminal, run = failed_run(splitbrain, seed)
    expected = assert_stored_views_agree(splitbrain, run)
    assert of_terminal(terminal) == expected
    assert terminal.count("report.html") == 1
    assert not re.search(r"[Pp]rocess \d|\d ms\b", expected.headline)

    finding, verdict = stored(run), json.loads((run / "verdict.json").read_text(encoding="utf-8"))
    [claim] = (claim for claim in verdict["claims"] if claim["id"] == finding["claim"])
    assert not claim["anomalies"] or finding["proof"] in [anomaly["ops"] for anomaly in claim["anomalies"]]
    assert bool(finding["loss"]) == bool(verdict["impact"]["lost_writes"])
    assert set(re.findall(r"\d+", finding["subject"])[:1]) <= set(re.findall(r"\d+", expected.headline))

    del verdict["finding"]  # as an earlier release stored it
    (run / "verdict.json").write_text(json.dumps(verdict))
    assert splitbrain("report", str(run)).returncode == 0
    assert of_page(run) == expected
    assert of_markdown(write_finding(run).read_text(encoding="utf-8")) == expected


def test_json_has_the_finding_that_was_stored(splitbrain: Splitbrain) -> None:
    (splitbrain.folder / "plan.yaml").write_text(json.dumps(generated(0)))
    answer = splitbrain.json("run", "--plan", "plan.yaml", "--seed", "0")
    assert answer["finding"] == stored(splitbrain.folder / answer["run"])
    assert answer["finding"]["story"] and not answer["finding"]["cause"]["faults"], "no replay has blamed a fault"


def test_verbose_adds_the_claims_and_figures(splitbrain: Splitbrain) -> None:
    brief, run = failed_run(splitbrain, 0)
    verbose = splitbrain("check", str(run), "--verbose").stdout
    assert of_terminal(verbose) == of_terminal(brief)
    assert all(row in verbose and row not in brief for row in ("✗ fail  linearizable: ", "  faults: ", "  impact: "))
    assert verbose.count("report.html") == 1


def test_a_failure_that_recurs_without_a_fault_says_so_in_every_view(splitbrain: Splitbrain) -> None:
    _, run = failed_run(splitbrain, 0)
    markdown = write_finding(run)
    update(RunFolder(run), Reduced({"standing": "no-fault", "faults": [], "trials": [{"faults": [], "failed": True}]}))

    assert of_markdown(markdown.read_text(encoding="utf-8")) == of_document(stored(run))
    finding = assert_stored_views_agree(splitbrain, run)
    assert finding.conclusion.startswith("No fault is needed") and finding.tested


@pytest.mark.parametrize("seed", range(examples(2, 12)))
def test_all_views_of_a_gate_show_the_finding_of_its_run(splitbrain: Splitbrain, seed: int) -> None:
    folder, plan = splitbrain.folder, generated(seed)
    (folder / "plan.yaml").write_text(json.dumps({**plan, "seed": seed}))
    claim = {"id": "kept", "plan": "plan.yaml", "target": plan["target"], "expect": plan["expect"][0]}
    (folder / "claims.yaml").write_text(json.dumps({"claims": [claim]}))
    outputs = ("--junit", "junit.xml", "--sarif", "gate.sarif", "--markdown", "gate.md", "--runs", str(folder / "runs"))
    answer = splitbrain.json("gate", "claims.yaml", "--jobs", "1", *outputs)
    [case] = answer["cases"]
    run = Path(case["shown"]["run"])
    assert case["shown"]["finding"] == stored(run)
    assert case["shown"]["message"] == stored(run)["message"]

    expected = of_page(run)
    assert of_lines(after("was violated", printed(outline(answer)))) == expected
    assert of_lines(after("```", (folder / "gate.md").read_text(encoding="utf-8"))) == expected
    assert (
        of_lines(after("is violated", ElementTree.parse(folder / "junit.xml").findtext(".//failure", ""))) == expected
    )
    assert of_lines(proof(case).split(f"\n\n{case['shown']['anomaly']}: ")[1].splitlines()) == expected
    [result] = json.loads((folder / "gate.sarif").read_text(encoding="utf-8"))["runs"][0]["results"]
    flow = [step["location"]["message"]["text"] for step in result["codeFlows"][0]["threadFlows"][0]["locations"]]
    assert of_lines([result["message"]["text"].removeprefix("kept: ").splitlines()[0], *flow]) == expected


@pytest.mark.parametrize("seed", range(examples(1, 4)))
def test_all_views_of_a_search_show_the_finding_of_its_run(splitbrain: Splitbrain, seed: int) -> None:
    runs = splitbrain.folder / "runs"
    search = ("quorum", "--bug", "timestamps-by-clock", "--workload", "read-write", "--nemesis", "clock")
    options = ("--from-seed", str(1 + 100 * seed), "--jobs", "1", "--budget", "1h", "--runs", str(runs))
    answer = splitbrain.json("test", *search, *options)
    [failure] = answer["failures"]
    assert failure["finding"] == stored(runs / failure["run"])

    expected = of_page(runs / failure["run"])
    assert of_terminal(campaign_screen(answer)) == of_terminal(campaign_screen(answer, verbose=True)) == expected
    expected = expected._replace(next="")  # the paths of a command are those of the terminal
    assert of_campaign_page(parse(Path(answer["page"]).read_text(encoding="utf-8"))) == expected
    with Server(runs) as server:
        assert of_campaign_page(server.get(f"/campaigns/{answer['name']}").page) == expected

    no_fault = {"standing": "no-fault", "faults": [], "trials": [{"faults": [], "failed": True}]}
    revised = update(RunFolder(runs / failure["run"]), Reduced(no_fault))
    assert with_page(answer, runs)["failures"][0]["finding"] == revised
