"""Rate limits and read-only periods: a store passes if they end, and has an outage if they do not."""

import json
from pathlib import Path
from random import Random
from typing import Any

import pytest

from splitbrain.harness.basics.verdict import Verdict
from tests.harness.cli.conftest import Splitbrain
from tests.quality.verdicts import stores
from tests.quality.verdicts.test_generated import LOAD_S, PATIENCE_S, WITHOUT_READS, WORKLOADS, judged
from tests.support.tiers import examples

FOR_EVER = 1e6

WORDS = {"quota": stores.TOO_MANY, "read-only": stores.READ_ONLY}


def limited(limit: str, seed: int, load_s: float, requests: int, *, ends: bool = True) -> dict[str, Any]:
    """Returns a store whose limit sets in during a load of `load_s` with `requests` for each node."""
    random = Random(f"{limit}/{seed}")
    if limit == "quota":
        window_s = random.choice([load_s / 2, 30, 60]) if ends else FOR_EVER
        return {"quota": round(requests * min(window_s / load_s, 1) * random.uniform(0.55, 0.8)), "window_s": window_s}
    begins_s = load_s * random.uniform(0.1, 0.3)
    return {"read_only_s": [begins_s, random.uniform(0.8 * load_s, load_s + 50) if ends else FOR_EVER]}


def sample(size: int) -> list[tuple[str, str, int]]:
    cases = [(limit, workload, seed) for seed, workload in enumerate(WORKLOADS) for limit in WORDS]
    Random(1).shuffle(cases)
    return cases[: examples(size, len(cases))]


@pytest.mark.parametrize("has_fault", [False, pytest.param(True, marks=pytest.mark.system)])
@pytest.mark.parametrize(("limit", "workload", "seed"), sample(5))
def test_a_limit_that_ends_passes(tmp_path: Path, limit: str, workload: str, seed: int, has_fault: bool) -> None:
    is_served_meanwhile = workload not in WITHOUT_READS  # or else nothing would be tested with the fault
    fields: dict[str, Any] = {} if has_fault and is_served_meanwhile else {"script": []}
    if limit == "read-only" and not is_served_meanwhile:  # it may refuse everything after a tenth of the load
        fields["served_min"] = 0.05
    store = limited(limit, seed, LOAD_S, requests=130)
    [claim] = judged(tmp_path, workload, store, options={"rate": 100}, seed=seed, **fields)
    assert claim.verdict is Verdict.PASS, claim.why


@pytest.mark.system
@pytest.mark.parametrize(("limit", "workload", "seed"), sample(4))
def test_a_limit_that_never_ends_is_an_outage(tmp_path: Path, limit: str, workload: str, seed: int) -> None:
    store = limited(limit, seed, LOAD_S, requests=130, ends=False)
    [claim] = judged(tmp_path, workload, store, options={"rate": 100}, seed=seed, patience=PATIENCE_S)
    assert claim.is_outage, claim.why
    assert WORDS[limit] in claim.why


@pytest.mark.system
@pytest.mark.parametrize("store", [{"quota": 30}, {"read_only_s": [0.5, 70]}])
def test_a_pass_names_the_refusals(tmp_path: Path, store: dict[str, Any]) -> None:
    [claim] = judged(tmp_path, "read-write", store, options={"rate": 100}, script=[])
    assert claim.verdict is Verdict.PASS, claim.why
    assert (stores.TOO_MANY if "quota" in store else stores.READ_ONLY) in claim.coverage["refusals"]


@pytest.mark.system
def test_a_quota_that_leaves_the_faults_untested_names_the_rate(tmp_path: Path) -> None:
    [claim] = judged(tmp_path, "read-write", {"quota": 20}, options={"rate": 100})
    assert (claim.verdict, claim.is_outage) == (Verdict.INCONCLUSIVE, False), claim.why
    assert stores.TOO_MANY in claim.why
    assert "lower the workload's `rate`" in claim.why


@pytest.mark.system
@pytest.mark.parametrize("seed", range(examples(2, 20)))
def test_a_quota_that_the_final_reads_and_probes_use_up_is_no_outage(tmp_path: Path, seed: int) -> None:
    random = Random(seed)
    workload = random.choice(["read-write", "set"])
    fields = {"options": {"keys": 20, "rate": 10}, "time": 12, "timeout": 2, "concurrency": 6, "seed": seed}
    expect = [WORKLOADS[workload][0], {"works-again": {"within": 90}}]
    for claim in judged(tmp_path, workload, {"quota": random.randrange(8, 30)}, expect=expect, **fields):
        assert claim.verdict is not Verdict.FAIL and not claim.is_outage, claim.why
        assert claim.coverage["ok_ops"]


@pytest.mark.system
@pytest.mark.parametrize("extent", ["writes", "node-writes"])
def test_a_refusal_that_ends_just_after_the_bound_violates_it(tmp_path: Path, extent: str) -> None:
    store = {"effect": "refuses", "extent": extent, "beginning": "last-fault", "lasts_s": 30}
    [claim] = judged(tmp_path, "read-write", store, settle=10, expect=[{"works-again": {"within": 25}}])
    assert claim.verdict is Verdict.FAIL, claim.why


@pytest.mark.system
@pytest.mark.parametrize(("back_s", "is_outage"), [(20, False), (FOR_EVER, True)])
def test_a_collapse_must_end_while_the_load_goes_on(tmp_path: Path, back_s: float, is_outage: bool) -> None:
    script = [{"at": at, "lasts": 1, "partition": {"targets": ["n1"]}} for at in (1.5, 5, 9)]
    fields = {"script": script, "time": 14, "timeout": 2, "arrivals": "adaptive", "concurrency": 9, "patience": 15}
    [claim] = judged(tmp_path, "read-write", {"stalled_s": [2, back_s]}, **fields)
    assert claim.is_outage is is_outage, claim.why


def executed(folder: Path, command: str, store: dict[str, Any], seed: int) -> tuple[int, str]:
    """Runs a command with its default settings, or a campaign of four runs."""
    target = {"name": f"{stores.__name__}:target", "store": store}
    stated = {"target": target, "workload": "read-write", "nemeses": ["partition"], "seed": seed}
    (folder / "claims.yaml").write_text(json.dumps({"claims": [stated | {"expect": "linearizable"}]}))
    (folder / "plan.yaml").write_text(json.dumps(stated | {"expect": ["linearizable"]}))
    (folder / "limited.py").write_text(_MODULE.format(module=stores.__name__, store=store))
    words = {
        "run": ["--plan", "plan.yaml"],
        "gate": ["claims.yaml", "--jobs", "1"],
        "campaign": ["limited:target", "--seeds", "4", "--from-seed", str(seed), "--jobs", "1"],
    }
    done = Splitbrain(folder)(command, *words[command])
    return done.returncode, done.stdout


_MODULE = """
from dataclasses import replace
from splitbrain import Claim
import {module}

def target():
    claim = Claim.of("linearizable", "linearizable", workload="read-write", nemeses=["partition"])
    return replace({module}.target({store}), claims=(claim,), workloads=("read-write",))
"""

COMMANDS = ("run", "campaign", "gate")


@pytest.mark.system
@pytest.mark.long(but=["run-quota-0", "run-read-only-0", "campaign-quota-0"])
@pytest.mark.parametrize("seed", [0])
@pytest.mark.parametrize("limit", WORDS)
@pytest.mark.parametrize("command", COMMANDS)
def test_every_command_passes_a_limit_that_ends(tmp_path: Path, command: str, limit: str, seed: int) -> None:
    exit_code, output = executed(tmp_path, command, limited(limit, seed, 30, requests=600), seed)
    assert exit_code == Verdict.PASS.exit_code, output


@pytest.mark.system
@pytest.mark.long(but=["run-quota", "run-read-only", "campaign-quota"])
@pytest.mark.parametrize("limit", WORDS)
@pytest.mark.parametrize("command", COMMANDS)
def test_no_command_passes_a_limit_that_never_ends(tmp_path: Path, command: str, limit: str) -> None:
    store = limited(limit, 0, 10, requests=100, ends=False)
    exit_code, output = executed(tmp_path, command, store, 0)
    assert exit_code in (Verdict.FAIL.exit_code, Verdict.INCONCLUSIVE.exit_code), output


def test_the_final_reads_of_a_quota_add_up_over_its_windows(tmp_path: Path) -> None:
    store, options = {"quota": 25, "window_s": 20}, {"rate": 15, "keys": 30}
    [claim] = judged(tmp_path, "read-write", store, options=options, expect=["converges"])
    assert claim.verdict is Verdict.PASS, claim.why


def test_a_key_that_no_final_read_reaches_is_not_known_to_be_kept(tmp_path: Path) -> None:
    store, options = {"stalled_s": [LOAD_S, FOR_EVER]}, {"keys": 1}
    [claim] = judged(tmp_path, "read-write", store, options=options, expect=["lost-writes"], patience=2)
    assert claim.verdict is Verdict.INCONCLUSIVE
    assert claim.why.startswith("no final read of 1 key was answered")
