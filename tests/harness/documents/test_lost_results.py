"""A violation is not lost on its way to the disk."""

import json

import pytest
from click.testing import CliRunner

from splitbrain.checkers.linearizable import Linearizable
from splitbrain.harness.basics.errors import RecordingError
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.campaign import recording
from splitbrain.harness.cli import declarations, run
from splitbrain.harness.contracts.checker import Anomaly, Result
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.search.record import Recorder
from tests.harness.campaign.runs import ran


def invoke(command, words, runs):
    return CliRunner().invoke(command, [*words.split(), "--json", "--runs", str(runs)], standalone_mode=False)


@pytest.mark.system
def test_a_verdict_with_a_lone_surrogate_is_saved(tmp_path, monkeypatch):
    message = "expected café, read caf\udce9 and \\\ud800"
    result = Result(Verdict.FAIL, model="register", anomalies=(Anomaly("garbled", message),))
    monkeypatch.setattr(Linearizable, "check", lambda *_, **__: result)
    done = invoke(run.command, "raft --time 1s --seed 1 --expect linearizable", tmp_path)
    assert done.return_value == 1, done.exception
    folder = RunFolder(tmp_path / json.loads(done.stdout)["run"])
    stored = folder.verdict.read_text(encoding="utf-8")
    assert "café" in stored
    assert json.loads(stored)["claims"][0]["anomalies"][0]["message"] == message
    assert "expected café" in folder.report.read_text(encoding="utf-8")


@pytest.mark.system
def test_a_campaign_whose_failure_is_damaged_in_the_record_ends_with_an_error(tmp_path, monkeypatch):
    append = Recorder.append

    def append_and_damage(recorder, line):
        append(recorder, line)
        recorder.path.write_bytes(recorder.path.read_bytes().replace(b'"verdict":"fail"', b'"verdict":"f#il"'))

    words = "raft --workload set --nemesis packet --time 2s --seeds 1 --jobs 1 --blind"
    monkeypatch.setattr(recording, "summary", lambda plan, *_: ran(plan.seed, verdict=Verdict.FAIL))
    monkeypatch.setattr(Recorder, "append", append_and_damage)
    done = invoke(declarations.campaign, words, tmp_path)
    assert isinstance(done.exception, RecordingError)
    assert "run the campaign again" in str(done.exception)
    assert json.loads(done.stdout)["verdict"] == "error"
    monkeypatch.setattr(Recorder, "append", append)
    assert invoke(declarations.campaign, words, tmp_path).return_value == 1
    with Recorder(tmp_path, "raft") as recorder:
        assert [run.seed for run in recorder.read().runs] == [1], "the lost seed is repeated"
