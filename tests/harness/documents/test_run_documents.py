"""Stored and fresh documents of a run match their types, and the commands refuse damaged ones."""

import json
import shutil
import zipfile
from pathlib import Path

import pytest

from splitbrain.checkers.protocol import Protocol
from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.contracts.checker import Budget
from splitbrain.harness.documents import commands, reading, run_files
from splitbrain.harness.documents.run import RunDocument
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.history.faults import FaultDocument
from splitbrain.harness.history.history import History
from splitbrain.harness.timeline import exchanges
from splitbrain.harness.traffic.recording import Heard
from tests.harness.cli.conftest import ROOT, Splitbrain
from tests.harness.documents.declared import assert_declared
from tests.harness.documents.validation import defect

STORED = ROOT / "tests" / "stored"
SAMPLES = [*sorted(STORED.rglob("verdict.json")), *sorted(STORED.rglob("*.zip"))]
PASSED = STORED / "bc1f9d4" / "runs" / "raft" / "20261231T170025-1"


@pytest.mark.parametrize("sample", SAMPLES, ids=lambda sample: str(sample.relative_to(STORED)))
def test_every_stored_run_is_valid(sample: Path, tmp_path: Path) -> None:
    folder = RunFolder(sample.parent)
    if sample.suffix == ".zip":
        shutil.unpack_archive(sample, tmp_path)
        folder = RunFolder(tmp_path / "run")
        assert reading.read(run_files.ExportManifest, tmp_path / "export.json")["format"] == 1
    verdict = reading.read(RunDocument, folder.verdict)
    assert_declared(RunDocument, verdict)
    assert list(reading.read_lines(FaultDocument, folder.faults)) == verdict["faults"]
    assert folder.epoch()
    if simulated := folder.simulated():
        assert_declared(run_files.SimulationDocument, reading.read(run_files.SimulationDocument, folder.simulation))
        assert verdict["stats"]["simulation"].items() <= simulated.items()
    if folder.messages.exists():
        with folder.messages.open(encoding="utf-8") as lines:
            assert not Heard.read(lines).why
    if folder.exchanges.exists():
        header, *records = map(json.loads, folder.exchanges.read_bytes().splitlines())
        entries, notes = exchanges.read_exchanges(folder)
        assert ([entry.to_json() for entry in entries], notes) == (records, header["notes"])


@pytest.fixture(scope="module")
def failed(tmp_path_factory: pytest.TempPathFactory) -> RunFolder:
    splitbrain = Splitbrain(tmp_path_factory.mktemp("documents"))
    faults = ("--nemesis", "partition", "--interval", "1s")
    printed = splitbrain.json("run", "multi-leader", *faults, "--time", "2s", "--seed", "4", "--expect", "linearizable")
    assert printed["faults"] and printed["claims"][0]["anomalies"]
    return RunFolder(splitbrain.folder / printed["run"])


def test_fresh_files_have_only_declared_fields(failed: RunFolder, tmp_path: Path) -> None:
    assert_declared(RunDocument, json.loads(failed.verdict.read_bytes()))
    for file, kind in (
        (failed.faults, FaultDocument),
        (failed.path / "epoch.json", run_files.EpochDocument),
    ):
        assert_declared(list[kind], [json.loads(line) for line in file.read_bytes().splitlines()])
    exported = Splitbrain(tmp_path).json("export", str(failed.path))
    assert not defect("export", exported)
    with zipfile.ZipFile(tmp_path / exported["file"]) as archive:
        assert_declared(run_files.ExportManifest, json.loads(archive.read("export.json")))


OUTPUTS = {
    "check": RunDocument,
    "check --model cas-register --lenient": commands.CheckDocument,
    "logs": commands.LogsDocument,
    "replay": commands.ReplayDocument,
}


@pytest.mark.system
@pytest.mark.parametrize("command", OUTPUTS)
def test_fresh_output_has_only_declared_fields(failed: RunFolder, tmp_path: Path, command: str) -> None:
    assert_declared(OUTPUTS[command], Splitbrain(tmp_path).json(*command.split(), str(failed.path)))


@pytest.mark.system
def test_a_snapshot_has_the_fields_of_its_schema(failed: RunFolder, tmp_path: Path) -> None:
    snapshot = Splitbrain(tmp_path).json("replay", "--until", "1s", str(failed.path))
    assert snapshot["last"] and not defect("replay", snapshot)


@pytest.mark.parametrize(
    ("command", "name", "text", "message"),
    [
        ("report", "verdict.json", "", ":1: invalid JSON at the end of the text"),
        ("report", "faults.jsonl", '{"id": 1}', ":1: id is 1; expected a string"),
        ("logs", "verdict.json", '{\n"verdict": "pa', ":2: invalid JSON"),
        ("logs", "verdict.json", "\N{BYTE ORDER MARK}[]", ": the document is a list; expected an object"),
        ("check", "simulation.json", "[]", ": the document is a list; expected an object"),
    ],
    ids=["empty", "wrong-type", "truncated", "byte-order-mark", "simulation"],
)
def test_a_damaged_file_gives_one_message(tmp_path: Path, command: str, name: str, text: str, message: str) -> None:
    (shutil.copytree(PASSED, tmp_path / "run") / name).write_text(text, encoding="utf-8")
    done = Splitbrain(tmp_path)(command, "run")
    [line] = done.stderr.splitlines()
    assert done.returncode == 2
    assert f"run/{name}{message}" in line


@pytest.mark.system
def test_check_repairs_a_verdict_and_keeps_its_problem(tmp_path: Path) -> None:
    folder = RunFolder(shutil.copytree(PASSED, tmp_path / "run"))
    folder.verdict.write_text('{"claims": 7, "stats": 7, "problem": "the disk was full"}', encoding="utf-8")
    assert Splitbrain(tmp_path)("check", "run").returncode == 4
    assert reading.read(RunDocument, folder.verdict)["problem"] == "the disk was full"


def test_the_stored_result_of_a_scenario_is_valid() -> None:
    [file] = (STORED / "a377c7f").rglob("pytest.json")
    assert_declared(run_files.ScenarioResult, reading.read(run_files.ScenarioResult, file))


def test_an_early_network_summary_is_judged_and_a_damaged_one_is_not(tmp_path: Path) -> None:
    history = History.read(RunFolder(PASSED).history)
    file = tmp_path / "network" / "messages.json"
    file.parent.mkdir()
    problem = {"node": "n1", "text": "not JSON", "count": 2}
    summary = {"between_nodes": 4, "late_answers": 0, "services": [], "problems": [problem]}
    file.write_text(json.dumps(summary), encoding="utf-8")
    assert Protocol(logs=tmp_path).check(history, budget=Budget()).why == "n1: not JSON (2 times)"
    file.write_text(json.dumps(summary | {"problems": {}}), encoding="utf-8")
    with pytest.raises(UsageError, match="problems is an object; expected a list"):
        Protocol(logs=tmp_path).check(history, budget=Budget())
