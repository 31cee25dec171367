"""A baseline tells failures apart by their codes and their constant values, but not by IDs, ports and times."""

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import pytest

from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.contracts.system import Finished
from splitbrain.harness.gate import baseline, case_runs
from splitbrain.harness.gate.memory import _new_failures
from tests.harness.test_output.baselines import Checked, Gate, checked
from tests.harness.test_output.test_accepted_messages import failing


def script(*messages: str) -> Checked:
    return checked(*(Finished(1, f"starting\nRuntimeError: the shop said {message}\n") for message in messages))


def crash(*messages: str) -> Checked:
    run = failing("late")
    crashes = tuple(Anomaly("crash", "n1 crashed", details={"log": [f"FATAL: {message}"]}) for message in messages)
    return replace(run, result=replace(run.result, anomalies=crashes))


KINDS = pytest.mark.parametrize("fails", [failing, script, crash], ids=["test", "script", "crash"])


@KINDS
@pytest.mark.parametrize(
    ("text", "known", "other"),
    [
        ("status {}", 409, 500),
        ("expected status 200, got {}", 409, 500),
        ("assert {} == 200", 409, 500),
        ("expected: <201> but was: <{}>", 409, 503),
        ("POST /orders returned {}", 409, 500),
        ("PUT /orders/7: {}", 409, 500),
        ("statusCode={}", 409, 500),
        ('{{"code": {}}}', 11, 22),
        ("E{} in the index", 11000, 11001),
        ("Error {}: try again", 1062, 1213),
        ("SQLSTATE {}", "40001", "40P01"),
        ("[Errno {}]", 104, 111),
        ("{} Client Error: None for url", 409, 404),
        ("curl: ({}) failed", 7, 28),
        ("rpc error: code = {}", 14, 5),
        ("got {}, want 200", 302, 500),
        ("the two payments gave [200, {}]", 409, 500),
        ("the statuses are [200 {}]", 200, 500),
        ("got [{0}, {0}], want [200, 409]", 200, 409),
        ("create: status {0[0]}, delete: status {0[1]}", (409, 500), (500, 409)),
    ],
)
def test_one_run_shows_that_a_code_matters(
    tmp_path: Path, fails: Callable[..., Checked], text: str, known: object, other: object
) -> None:
    gate = Gate(tmp_path)
    accepted = gate.baseline_of(fails(text.format(known)))
    assert gate.accepts(accepted, fails(text.format(known)))
    assert not gate.accepts(accepted, fails(text.format(other)))
    assert not gate.accepts(accepted, fails(text.format(known), text.format(other)))


@KINDS
@pytest.mark.parametrize(
    "text",
    ["order {} has status 409", "status 409 on port {}", "status 409 was {} ms late", "status 409 lost {} orders"],
)
def test_other_numbers_may_change_although_they_were_constant(
    tmp_path: Path, fails: Callable[..., Checked], text: str
) -> None:
    gate = Gate(tmp_path)
    accepted = gate.baseline_of([fails(text.format(404))] * 5)
    assert gate.accepts(accepted, fails(text.format(500)))


@KINDS
@pytest.mark.parametrize(
    ("text", "known", "other"),
    [("charged {} times", 2, 0), ("the balance is {}", 5, -5), ("orders: got {}, want 1", 2, 0)],
)
def test_a_value_matters_if_five_runs_agree_on_it(
    tmp_path: Path, fails: Callable[..., Checked], text: str, known: int, other: int
) -> None:
    gate, same, changed = Gate(tmp_path), fails(text.format(known)), fails(text.format(other))
    constant = gate.baseline_of([same] * 5)
    assert gate.accepts(constant, same)
    assert not gate.accepts(constant, changed)
    assert gate.accepts(gate.baseline_of([same] * 4), changed)
    assert gate.accepts(gate.baseline_of([same] * 5 + [fails(text.format(7))]), changed)
    assert gate.accepts(gate.baseline_of([same] * 5 + [fails(text.format(known), text.format(7))]), changed)


def test_an_update_makes_more_runs_to_see_whether_a_value_is_constant(tmp_path: Path) -> None:
    gate, twice = Gate(tmp_path), failing("order 7 was charged 2 times")

    def wanted(*runs: Checked) -> int:
        return case_runs.runs_wanted_for_claim(gate.in_progress(runs, [], collects=True))

    assert [wanted(*[twice] * count) for count in (1, 4, 5)] == [1, 1, 0]
    assert wanted(twice, failing("order 7 was charged 3 times")) == 0
    assert [entry.message for entry in gate.baseline_of([twice] * 5)] == ["order # was charged 2 times"]


def test_a_code_that_never_repeats_is_an_id(tmp_path: Path) -> None:
    gate = Gate(tmp_path)
    accepted = gate.baseline_of([failing(f"voucher code={number} is lost") for number in range(4821, 4826)])
    assert len(accepted) == 1
    assert gate.accepts(accepted, failing("voucher code=7310 is lost"))


def test_the_gate_names_both_codes(tmp_path: Path) -> None:
    gate = Gate(tmp_path)
    status = gate.status(failing("order 8: status 500"), gate.baseline_of(failing("order 7: status 409")))
    assert status.why.endswith("with the message 'order #: status 409', but not 'order #: status 500'")
    [failure] = _new_failures(status)
    [conflict], [error] = (
        gate.status(failing(f"order 9: status {code}"), []).acceptance.new.values() for code in (409, 500)
    )
    assert failure.known.is_shown_by(error.sighting)
    assert not failure.known.is_shown_by(conflict.sighting)


def test_an_entry_of_an_earlier_release_accepts_any_code_until_it_is_updated(tmp_path: Path) -> None:
    gate, conflict, error = Gate(tmp_path), failing("order 7: status 409"), failing("order 7: status 500")
    fields = "claim: suite, anomaly: command-failed, cause: pays, message: 'order #: status #', rate: 1 of 1"
    gate.file.write_text(f"accepted:\n  - {{{fields}, reason: mine}}\n")
    old = baseline.load(gate.file)
    answer = gate.answer(gate.status(conflict, old))
    assert answer["exit_code"] == 0
    assert "accepts any code" in answer["baseline"][0]["warning"]
    [entry] = gate.baseline_of(conflict, old)
    assert (entry.message, entry.reason) == ("order #: status 409", "mine")
    assert not gate.accepts([entry], error)


@pytest.mark.parametrize("text", ["the request got {} bytes", "expected 200 rows, got {}"])
def test_a_count_is_no_status(tmp_path: Path, text: str) -> None:
    gate = Gate(tmp_path)
    assert gate.accepts(gate.baseline_of(failing(text.format(404))), failing(text.format(390)))


@pytest.mark.parametrize(
    ("known", "again"),
    [
        ("gave [200, 409]", "gave [409, 200, 409]"),
        ("gave [200, 409]", "gave [409, 200]"),
        ("order 1: status 409, order 2: status 500", "order 3: status 500, order 4: status 409"),
        ("{ann: status 409, bob: status 500}", "{bob: status 500, ann: status 409}"),
        ("lost orders [200, 404, 117]", "lost orders [118, 500]"),
        ("[404] the request is late", "[500] the request is late"),
        ("lost orders [200, 201]", "lost orders [202]"),
    ],
)
def test_the_order_of_a_list_and_its_ids_may_change(tmp_path: Path, known: str, again: str) -> None:
    gate = Gate(tmp_path)
    assert gate.accepts(gate.baseline_of([failing(known)] * 5), failing(again))


def test_values_that_change_places_are_not_constant(tmp_path: Path) -> None:
    gate, one, other = Gate(tmp_path), failing("ann got 1 and bob got 2"), failing("ann got 2 and bob got 1")
    accepted = gate.baseline_of([one, other] * 3)
    assert gate.accepts(accepted, one) and gate.accepts(accepted, other)
