"""The failures in a gate's result of release 0.5 survive damage to its other parts."""

import json
from pathlib import Path

from splitbrain.harness.gate.memory import Memory

STORED = Path(__file__).parents[2] / "stored" / "bc1f9d4" / "gates" / "searched.json"


def test_a_damaged_case_is_reported_and_hides_no_other(tmp_path: Path) -> None:
    result = json.loads(STORED.read_bytes())
    failed = next(case for case in result["cases"] if case["verdict"] == "fail")
    record = tmp_path / "claims.json"
    record.write_text(json.dumps(result | {"seconds": None, "cases": [failed | {"line": "7"}, failed]}), "utf-8")
    memory = Memory(tmp_path, tmp_path / "claims.yaml", [])
    memory.adopt(record)
    assert [failure.seed for failure in memory.failures] == [failed["shown"]["seed"]]
    assert memory.unadopted == [f'{record}, case 1: line is "7"; expected an integer']
