"""The results of gates and their remembered failures: stored, fresh and damaged."""

import json
from pathlib import Path

import pytest
from click.testing import CliRunner

from splitbrain.harness.cli.declarations import gate as command
from splitbrain.harness.documents import reading
from splitbrain.harness.documents.gate import GateDocument
from splitbrain.harness.gate import claims_file
from splitbrain.harness.gate.memory import Memory
from splitbrain.reports.junit import junit
from splitbrain.reports.markdown import markdown
from splitbrain.reports.serve import gates
from splitbrain.reports.serve.store import Store
from tests.harness.documents.declared import assert_declared
from tests.reports.answers import answer, case, shown

STORED = Path(__file__).parents[2] / "stored"
CLAIMS = "claims: [{id: lww, target: multi-leader, nemeses: [partition], time: 2s, expect: linearizable}]"


@pytest.fixture
def claims(tmp_path):
    file = tmp_path / "claims.yaml"
    file.write_text(CLAIMS)
    return file


def memory_of(claims):
    return Memory(claims.parent, claims, claims_file.load(claims))


@pytest.mark.parametrize("file", sorted(STORED.rglob("gates/*.json")), ids=lambda file: str(file.relative_to(STORED)))
def test_a_stored_gate_is_read_unchanged_and_rendered(file):
    gate = reading.read(GateDocument, file)
    assert json.dumps(gate) == json.dumps(json.loads(file.read_text()))
    assert_declared(GateDocument, gate)
    for result in gate["cases"]:
        assert result["name"] in junit(gate)
        assert result["name"] in markdown(gate)


@pytest.mark.system
def test_a_failing_gate_writes_only_declared_fields(claims, tmp_path):
    words = [str(claims), "--json", "--no-github", "--jobs", "1", "--runs", str(tmp_path)]
    done = CliRunner().invoke(command, words, standalone_mode=False, catch_exceptions=False)
    gate = json.loads(done.stdout)
    assert_declared(GateDocument, gate)
    assert gate["cases"][0]["follow_up"]
    assert reading.read(GateDocument, tmp_path / "gates/claims.json") == gate
    [file] = tmp_path.glob("gates/failures/*.json")
    assert [failure.model_dump() for failure in memory_of(claims).failures] == [json.loads(file.read_text())]


@pytest.mark.parametrize(
    ("document", "message"),
    [
        ([], "the document is a list; expected an object"),
        ({"verdict": "pass"}, "the document lacks the field exit_code"),
        (answer(case("fail", shown=shown(seed="7"))), 'cases[0].shown.seed is "7"; expected an integer'),
    ],
    ids=["list", "missing", "mistyped"],
)
def test_a_damaged_gate_has_one_message_and_is_not_adopted(claims, tmp_path, document, message):
    record = tmp_path / "gates/claims.json"
    record.parent.mkdir()
    record.write_text(json.dumps(document))
    assert [gate.problem for gate in gates.every(Store(tmp_path))] == [f"claims.json: {message}"]
    memory = memory_of(claims)
    memory.adopt(record)
    assert memory.failures == []


@pytest.mark.parametrize(
    ("damage", "message"),
    [
        ({"format": 2}, "format is 2; expected 1"),
        ({"found": "today"}, 'found is "today"; expected a date'),
        ({"needed": 0}, "needed is 0; expected"),
        ({"violation_s": float("inf")}, "violation_s is Infinity; expected"),
        ({"choice": {"claim": ""}}, "choice lacks the field plan"),
    ],
    ids=["format", "date", "range", "infinite", "nested"],
)
def test_a_damaged_failure_has_one_message(claims, tmp_path, damage, message):
    record = tmp_path / "earlier.json"
    record.write_text(json.dumps(answer(case("fail", name="lww"))))
    memory_of(claims).adopt(record)
    [failure] = memory_of(claims).failures
    [file] = tmp_path.glob("gates/failures/*.json")
    file.write_text(json.dumps(failure.model_dump() | damage))
    memory = memory_of(claims)
    [problem] = memory.damaged.values()
    assert problem.startswith(f"{file}: {message}")
    assert memory.failures == []


def test_a_failure_with_a_lone_surrogate_is_remembered(claims, tmp_path):
    record = tmp_path / "earlier.json"
    record.write_text(json.dumps(answer(case("fail", name="lww", shown=shown(subject="caf\udce9")))))
    memory_of(claims).adopt(record)
    assert [failure.subject for failure in memory_of(claims).failures] == ["caf\udce9"]
