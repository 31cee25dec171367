"""`splitbrain test` stops at a failure, keeps it until it is fixed, and says what a pass has left untried."""

import json
import shutil
from typing import Any

import pytest

from splitbrain.harness.basics.units import size_bytes
from splitbrain.harness.campaign.caveats import with_own_options
from splitbrain.harness.campaign.coverage import Coverage
from splitbrain.harness.plans import plan
from splitbrain.harness.search.candidates import TOO_HARSH
from splitbrain.reports.serve.campaigns import Campaigns
from splitbrain.reports.serve.store import Store

CARTS = ("test", "crdt", "--workload", "cart", "--name", "carts", "--jobs", "1")
BUG = ("--bug", "forgets-removals")


def recorded(splitbrain: Any, name: str, call: int) -> list[dict[str, Any]]:
    calls: list[list[dict[str, Any]]] = []
    for line in (splitbrain.folder / "runs/campaigns" / name / "campaign.jsonl").read_text().splitlines():
        entry = json.loads(line)
        if "call" in entry:
            calls.append([])
        elif run := entry.get("run") or entry.get("measuring"):
            calls[-1].append(run)
    return calls[call]


@pytest.mark.long
def test_a_failure_is_explained_and_recurs_until_it_is_fixed(splitbrain: Any) -> None:
    done = splitbrain(*CARTS, *BUG, "--budget", "1h")
    headline, *rest = done.stdout.splitlines()
    assert done.returncode == 1 and headline.startswith("✗ fail  ") and "but is back" in headline, done.stderr
    assert "  claim:  crdt-cart-keeps" in done.stdout and rest[-1].split()[:2] == ["next", "splitbrain"]
    assert (splitbrain.folder / rest[-2].split()[1]).is_file()
    assert [run["verdict"] for run in recorded(splitbrain, "carts", 0)].count("fail") == 1

    again = splitbrain(*CARTS, *BUG, "--budget", "1h")
    assert again.returncode == 1 and "found    again" in again.stdout
    assert [run["schedule"] for run in recorded(splitbrain, "carts", 1)] == ["last-failure"]

    fixed = splitbrain(*CARTS, "--seeds", "1")
    assert fixed.returncode == 0 and "splitbrain verify" in fixed.stdout, fixed.stdout
    first = recorded(splitbrain, "carts", 2)[0]
    assert (first["schedule"], first["verdict"]) == ("last-failure", "pass")
    assert sum(not run.get("is_measuring") for run in recorded(splitbrain, "carts", 2)) == 1


@pytest.mark.long
def test_a_failure_whose_run_was_deleted_prevents_a_pass(splitbrain: Any) -> None:
    assert splitbrain(*CARTS, *BUG, "--budget", "1h").returncode == 1
    shutil.rmtree(splitbrain.folder / "runs/crdt")
    done = splitbrain(*CARTS, "--seeds", "1")
    assert done.returncode == 3 and "its plan failed earlier" in done.stdout, done.stdout
    assert "splitbrain verify" not in done.stdout
    served = Campaigns(Store(splitbrain.folder / "runs")).one("carts")
    assert [served.verdict, *(call.verdict for call in served.calls)] == ["inconclusive", "inconclusive", "fail"]


@pytest.mark.system
def test_a_change_that_breaks_a_system_is_found_by_the_repeated_command(splitbrain: Any) -> None:
    store = ("test", "quorum", "--workload", "read-write", "--name", "store", "--jobs", "1")
    assert splitbrain(*store, "--seeds", "1").returncode == 0
    assert splitbrain(*store, "--bug", "timestamps-by-clock", "--budget", "1h").returncode == 1
    assert recorded(splitbrain, "store", 1)[0]["schedule"] == "contention"
    page = (splitbrain.folder / "runs/campaigns/store/campaign.html").read_text()
    assert "so the earlier runs no longer count" in page


@pytest.mark.system
def test_an_earlier_failure_is_repeated_with_its_own_size_of_values(splitbrain: Any) -> None:
    store = ("test", "quorum", "--bug", "timestamps-by-clock", "--workload", "read-write", "--name", "store")
    for size in ("2KB", "1KB"):
        assert splitbrain(*store, "--value-size", size, "--budget", "1h", "--jobs", "1").returncode == 1
    repeated = recorded(splitbrain, "store", 1)[0]
    assert repeated["schedule"] == "last-failure"
    assert plan.load(splitbrain.folder / "runs" / repeated["folder"] / "plan.yaml").value_size == size_bytes("2KB")


@pytest.mark.long
def test_a_pass_says_what_is_untried_and_the_next_command_goes_on(splitbrain: Any) -> None:
    done = splitbrain("test", "raft", "--seeds", "1", "--jobs", "1")
    assert done.returncode == 0 and done.stdout.startswith("✓ pass  raft: no claim was violated in"), done.stdout
    rows = {line.split()[0]: line for line in done.stdout.splitlines()[2:]}
    assert (
        "concurrent writes, 3 kills, 3 SIGTERMs, a pause, 3 power losses, a partition until a failover" in rows["tried"]
    )
    assert "every fault for these claims: " in done.stdout and "goes on" in rows["next"]
    assert "what each fault costs" not in done.stdout
    runs = len(recorded(splitbrain, "raft", 0))
    page = (splitbrain.folder / rows["page"].split()[1]).read_text()
    assert f"violated in {runs} runs" in done.stdout and f"violated in {runs} runs" in page

    found = splitbrain.json("test", "raft", "--seeds", "1", "--jobs", "1")
    assert (found["verdict"], found["call"]) == ("pass", 1)
    earlier, later = (
        {run["seed"] for run in recorded(splitbrain, "raft", call) if "is_measuring" not in run} for call in (0, 1)
    )
    assert earlier.isdisjoint(later)
    assert not any(run.get("is_measuring") for run in recorded(splitbrain, "raft", 1)), "nothing has changed"


@pytest.mark.system
def test_a_budget_that_holds_no_run_never_passes_and_its_repetition_ends_in_the_failure(splitbrain: Any) -> None:
    store = ("test", "quorum", "--bug", "flushes-later", "--workload", "read-write", "--name", "store")
    tiny = (*store, "--cpu-budget", "1ms", "--jobs", "1")
    first = splitbrain(*tiny)
    assert first.returncode == 3 and "  missing  the short runs that measure the system" in first.stdout
    answers = (splitbrain.json(*tiny) for _ in range(8))
    decided = next(answer for answer in answers if answer["verdict"] != "inconclusive")
    assert decided["verdict"] == "fail" and decided["call"] > 2
    assert all(len(recorded(splitbrain, "store", call + 1)) == 1 for call in range(decided["call"]))


@pytest.mark.parametrize(
    ("advice", "told"),
    [
        ("raise `time`, or lower the faults' `interval`", "raise --time, or lower --interval"),
        ("raise `settle` or `recovery`", "raise `settle` or --recovery (only a gate or a single run can set `settle`)"),
        ("raise `test_timeout`", "raise `test_timeout`"),
    ],
    ids=["time", "recovery", "test_timeout"],
)
def test_advice_names_the_options_of_the_search(advice: str, told: str) -> None:
    assert with_own_options(advice) == told


def test_a_pass_names_the_faults_that_a_claim_about_time_never_gets() -> None:
    impossible = [{"family": family, "why": TOO_HARSH} for family in ("sweep", "kill")]
    impossible.append({"family": "disk", "why": "no claim covers it"})
    account = {"each": [{"family": "kill", "claim": "available", "state": "tried"}], "impossible": impossible}
    found = {"experiments": {"cache": account}, "unchecked": [], "claims": [], "failures": [], "situations": []}
    assert Coverage.of(found).too_harsh == ["sweep"]
