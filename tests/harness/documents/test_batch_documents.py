"""What the commands for many runs, and those that run nothing, print and store has the declared fields."""

import json
import shutil
from pathlib import Path

import pytest
from pydantic import TypeAdapter

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.failure_identity import KnownFailure
from splitbrain.harness.cli import clean, declarations, reference
from splitbrain.harness.cli.reference import KINDS
from splitbrain.harness.documents import campaign, commands
from splitbrain.harness.documents.campaign_record import RecordLine
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.failures.record import Continuation, ExplainDocument, Explanation, FailureRate, TellingLine
from splitbrain.harness.search.record import Call, Essential
from splitbrain.harness.search.recorded_run import Run
from splitbrain.harness.selftest import published
from splitbrain.harness.selftest.published import Reproduction
from tests.harness.cli.conftest import Splitbrain
from tests.harness.cli.test_explain_and_verify import BUG, PLAN, build
from tests.harness.documents.declared import assert_declared
from tests.harness.selftest.test_scorecard import run_with

RUN_WITH_RATE = Path(__file__).parents[2] / "stored" / "a717559" / "runs" / "quorum" / "20261229T110619-1"
BUGGY = ("primary-backup", "--bug", "acknowledges-alone")


@pytest.fixture
def splitbrain(tmp_path: Path) -> Splitbrain:
    return Splitbrain(tmp_path)


@pytest.fixture
def stored(tmp_path: Path) -> RunFolder:
    return RunFolder(shutil.copytree(RUN_WITH_RATE, tmp_path / "run"))


@pytest.mark.system
def test_a_campaign_and_its_findings(splitbrain: Splitbrain) -> None:
    bounds = ("--workload", "read-write", "--nemesis", "partition", "--time", "2s", "--nodes", "3")
    result = splitbrain.json("campaign", *BUGGY, *bounds, "--seeds", "2", "--blind", "--jobs", "1")
    assert result["failures"]
    assert_declared(campaign.CampaignDocument, result)
    assert_declared(campaign.FindingsDocument, splitbrain.json("findings", "--tries", "0"))
    [record] = splitbrain.folder.rglob("campaign.jsonl")
    adapter = TypeAdapter(RecordLine[Call, Run, Essential])
    for line in record.read_text().splitlines():
        assert adapter.validate_python(json.loads(line), extra="forbid")


@pytest.mark.system
@pytest.mark.parametrize(
    ("command", "kind"),
    [("shrink", commands.ShrinkDocument), ("explain", ExplainDocument), ("verify", commands.VerifyDocument)],
)
def test_the_commands_about_a_failed_run(splitbrain: Splitbrain, command: str, kind: type) -> None:
    build(splitbrain, BUG)
    (splitbrain.folder / "plan.yaml").write_text(PLAN)
    run = splitbrain.json("run", "--plan", "plan.yaml")
    assert_declared(kind, splitbrain.json(command, run["run"], "--budget", "0s"))


@pytest.mark.system
@pytest.mark.parametrize(
    ("words", "kind"),
    [
        (("selftest", *BUGGY, "--seeds", "1", "--clean-seeds", "1"), commands.SelftestDocument),
        (("lint", "absent.yaml"), commands.LintDocument),
        (("list",), commands.PluginNamesDocument),
        (("list", "bugs", "raft"), commands.PlantedBugsDocument),
    ],
    ids=["selftest", "lint", "list", "list-bugs"],
)
def test_the_other_commands(splitbrain: Splitbrain, words: tuple[str, ...], kind: type) -> None:
    assert_declared(kind, splitbrain.json(*words))


def test_clean(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    monkeypatch.setattr(clean, "_sweep", lambda _: ["a network"])  # a real sweep would disturb other tests
    declarations.clean.main(["--json"], standalone_mode=False)
    assert_declared(commands.CleanDocument, json.loads(capsys.readouterr().out))


@pytest.mark.parametrize("kind", KINDS)
def test_the_description_of_every_plugin(kind: str) -> None:
    described = [reference.describe_plugin(kind, name).to_json() for name in reference.plugin_names(kind)]
    assert_declared(list[commands.PluginDocument], json.loads(json.dumps(described, default=str)))


def test_a_reproduction() -> None:
    bug = published.load_bug(published.bug_names()[0])
    reproduction = Reproduction(bug, (run_with(Verdict.FAIL, bug.shows_as[0]),), (run_with(Verdict.PASS),), 2.0)
    assert_declared(commands.ReproductionDocument, reproduction.to_json())


def test_an_explanation_is_read_back_and_a_damaged_one_is_ignored(stored: RunFolder) -> None:
    line = TellingLine(source="n1", text="disk error", failing=2)
    explanation = Explanation(claim="held", continuations=[Continuation(at_s=1)], lines=[line])
    explanation.write(stored)
    file = stored.path / "explanation.json"
    assert Explanation.read(stored) == explanation
    file.write_text('{"claim": 1}')
    assert Explanation.read(stored) is None


def test_a_released_failure_rate_gets_its_revision(stored: RunFolder) -> None:
    rate = FailureRate.read(stored, KnownFailure.of(stored, None, "verify"))
    assert rate is not None and rate.revision == 3


@pytest.mark.parametrize(
    ("damage", "defect"),
    [({"failed": -1}, "failed is -1"), ({"format": 2}, "format is 2"), ({"plan": {"time": []}}, "an invalid plan")],
)
def test_a_damaged_failure_rate_gives_one_message(stored: RunFolder, damage: dict[str, object], defect: str) -> None:
    file = stored.path / "failure-rate.json"
    file.write_text(json.dumps(json.loads(file.read_bytes()) | damage))
    with pytest.raises(UsageError, match=f"^.*failure-rate.json.*{defect}.*; remove it .* again$"):
        FailureRate.read(stored, KnownFailure.of(stored, None, "verify"))


@pytest.mark.parametrize("command", ["shrink", "explain", "verify"])
def test_a_damaged_verdict_gives_one_message(splitbrain: Splitbrain, stored: RunFolder, command: str) -> None:
    stored.verdict.write_text(json.dumps(json.loads(stored.verdict.read_bytes()) | {"stats": {"wall_s": "long"}}))
    done = splitbrain(command, "run")
    [message] = done.stderr.splitlines()
    assert done.returncode == 2
    assert 'verdict.json: stats.wall_s is "long"; expected a number' in message
