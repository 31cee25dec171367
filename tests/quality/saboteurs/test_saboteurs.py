"""No protocol's default claims pass a server that damages data, and none fails a server that is only a nuisance."""

from pathlib import Path
from random import Random

import pytest

from splitbrain import Verdict
from tests.quality.saboteurs import table
from tests.quality.saboteurs.gating import Gate
from tests.quality.saboteurs.saboteur import HARMFUL, HARMLESS, Scope
from tests.quality.saboteurs.table import Row

SEEDS = 40
"""A rare act can be overwritten before a read sees it. All these short runs have less load than a default gate."""


def mistake(gate: Gate, row: Row, scope: Scope, *, is_default: bool = False) -> str:
    """Describes the gate's result if it is wrong. Unless it `is_default`, the gate makes short runs."""
    must_fail = row.act in HARMFUL and not table.may_be_late(row, scope)
    gated = gate.run(row.workload, row.act, scope, seeds=None if is_default else SEEDS if must_fail else 1)
    if must_fail:
        is_right = Verdict.FAIL in gated.verdicts
    elif row.act in HARMLESS:
        is_right = gated.verdicts <= {Verdict.PASS, Verdict.INCONCLUSIVE}
    else:  # a claim that is not about the data, such as `no-crash`, may pass
        is_right = gated.verdicts - {Verdict.PASS} and Verdict.ERROR not in gated.verdicts
    return "" if is_right and gated.strikes else f"{row}, {', '.join(scope)}: {gated.strikes} strikes\n{gated.why}\n"


@pytest.mark.long
@pytest.mark.parametrize("row", table.ROWS, ids=str)
def test_row(gate_of, row: Row) -> None:
    mistakes = "".join(mistake(gate_of(row.protocol), row, scope) for scope in table.decidable_scopes(row))
    if mistakes:
        pytest.fail(mistakes)


@pytest.mark.system
@pytest.mark.parametrize("protocol", table.PROTOCOLS)
def test_a_seeded_sample(gate_of, protocol: str) -> None:
    random = Random(protocol)
    for acts in (HARMFUL, HARMFUL, HARMLESS):
        row = random.choice([row for row in table.ROWS if row.protocol == protocol and row.act in acts])
        assert not mistake(gate_of(protocol), row, random.choice(table.decidable_scopes(row)))


@pytest.mark.long
@pytest.mark.parametrize(
    ("protocol", "kind"), [*((protocol, "harmful") for protocol in table.PROTOCOLS), ("nats", "harmless")]
)
def test_a_seeded_sample_under_a_default_gate(gate_of, protocol: str, kind: str) -> None:
    random, acts = Random(f"default/{protocol}"), HARMFUL if kind == "harmful" else HARMLESS
    row = random.choice([row for row in table.ROWS if row.protocol == protocol and row.act in acts])
    assert not mistake(gate_of(protocol), row, random.choice(table.decidable_scopes(row)), is_default=True)


@pytest.mark.system
@pytest.mark.parametrize("workload", ["bank", "long-fork"])
def test_transactions_that_are_dropped_whole_fail_the_claim_about_losses(gate_of, workload: str) -> None:
    gated = gate_of("postgresql").run(workload, "drop", Scope(), seeds=1)
    assert "fail lost_writes" in gated.why


@pytest.mark.system
@pytest.mark.parametrize(("act", "how_often"), [("duplicate", "that often"), ("forge", "at all")])
def test_an_exclusive_insert_examines_the_rows_that_it_finds(gate_of, act: str, how_often: str) -> None:
    gated = gate_of("postgresql").run("exclusive-inserts", act, Scope(), seeds=1)
    assert f"was not inserted {how_often}" in gated.why


@pytest.mark.system
@pytest.mark.parametrize("protocol", table.PROTOCOLS)
def test_correct_servers_pass(gate_of, protocol: str) -> None:
    for workload in (workload for name, workload in table.LOADS if name == protocol):
        gated = gate_of(protocol).run(workload, None, Scope(), seeds=1)
        assert gated.verdicts == {Verdict.PASS}, gated.why


def test_the_manual_explains_every_blind_spot() -> None:
    lines = (Path(__file__).parents[3] / "docs" / "databases.md").read_text().splitlines()
    for spot in table.BLIND_SPOTS:
        [line] = [line for line in lines if spot.reason in line]
        assert all(f"`{workload}`" in line for workload in spot.workloads)
