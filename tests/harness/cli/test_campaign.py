"""`splitbrain campaign` as a nightly job meets it: what it finds and keeps, and how it goes on after being killed."""

import json
import shlex
import signal
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.explaining.cause import violation_id
from tests.harness.cli.conftest import wait_until

SHORT = ("--workload", "set", "--nemesis", "packet", "--time", "2s", "--jobs", "1")
ENDLESS = ("campaign", "raft", *SHORT[:-2], "--jobs", "2", "--budget", "1h")
FORGETFUL = ("campaign", "crdt", "--bug", "forgets-removals", "--workload", "cart", "--time", "4s", "--jobs", "1")
RECORD = Path("runs/campaigns/raft/campaign.jsonl")


@pytest.fixture
def folder(splitbrain: Any) -> Path:
    return splitbrain.folder


def test_a_clean_store_passes_leaves_a_line_a_run_and_goes_on(splitbrain: Any, folder: Path) -> None:
    done = splitbrain("campaign", "raft", "--seeds", "3", "--verbose", *SHORT)
    assert done.returncode == 0, done.stdout + done.stderr
    assert "3 passing runs: under 64 % of runs violate it, at 95 % confidence" in done.stdout
    assert "packet 3/3" in done.stdout
    assert all(f"runs/raft/{run.name}/report.html" in done.stdout for run in folder.glob("runs/raft/*")), "proofs"
    found = splitbrain.json("campaign", "raft", "--seeds", "2", *SHORT)
    assert (found["verdict"], found["runs"], found["total"]["runs"], found["call"]) == ("pass", 2, 5, 1)
    lines = [json.loads(line) for line in (folder / RECORD).read_text().splitlines()]
    assert sorted(runs_in(folder / RECORD)) == [1, 2, 3, 4, 5]
    assert sum("measured" in line.get("profile", ()) for line in lines) == 1, "the target is measured once"
    assert found["profiles"]["raft"]["lines"][0] in done.stdout


@pytest.mark.long
def test_the_search_is_the_same_on_more_cores_and_in_more_calls(splitbrain: Any, folder: Path) -> None:
    options = ("--workload", "set", "--nemesis", "kill,partition", "--time", "2s")
    for name, jobs, calls in (("one", "1", (24,)), ("many", "4", (17, 7))):
        for seeds in calls:
            splitbrain.json("campaign", "raft", "--name", name, "--jobs", jobs, "--seeds", str(seeds), *options)
    one, many = (results(folder / "runs/campaigns" / name / "campaign.jsonl") for name in ("one", "many"))
    assert one == many
    assert not splitbrain.json("campaign", "raft", "--name", "blind", "--blind", "--seeds", "3", *options)["profiles"]


def results(record: Path) -> dict[int, dict[str, Any]]:
    """What a record has of each run, without times and folders."""
    runs = [json.loads(line)["run"] for line in record.read_text().splitlines() if line.startswith('{"run"')]
    left_out = ("cpu_s", "logged", "wall_s", "at_s", "folder", "command")
    return {run["seed"]: {name: value for name, value in run.items() if name not in left_out} for run in runs}


@pytest.mark.system
def test_a_planted_bug_is_told_once_kept_and_repeated(splitbrain: Any, folder: Path) -> None:
    done = splitbrain(*FORGETFUL, "--seeds", "3")
    assert done.returncode == 1, done.stdout + done.stderr
    assert done.stdout.count("crdt-cart-keeps: ") == 1
    assert "splitbrain findings crdt+forgets-removals" in done.stdout
    assert "confidence" not in done.stdout
    found = splitbrain.json(*FORGETFUL, "--seeds", "2", "--from-seed", "100")
    [failure] = found["failures"]
    assert splitbrain(*shlex.split(failure["command"])[1:]).returncode == 1
    assert failure["new"] is False
    assert failure["times"] >= 2
    assert (folder / "runs" / failure["run"] / "report.html").exists()
    place = f"finding={violation_id(failure['finding']['message'], failure['finding']['proof'])}"
    assert f'href="../../{failure["run"]}/report.html#{place}"' in (folder / found["page"]).read_text()
    kept = {str(path.parent.relative_to(folder / "runs")) for path in folder.glob("runs/crdt/*/verdict.json")}
    assert failure["first_run"] in kept


@pytest.mark.long
def test_it_goes_on_after_being_killed_in_the_middle_of_a_line(splitbrain: Any, folder: Path) -> None:
    with splitbrain.started(*ENDLESS) as running:
        wait_until(lambda: len(runs_in(folder / RECORD)) >= 2)
        running.send_signal(signal.SIGKILL)
        running.communicate(timeout=120)
    record = folder / RECORD
    whole = record.read_bytes()
    last = max(whole.rstrip(b"\n").rfind(b"\n") + 1, 0)
    record.write_bytes(whole[: last + 20])  # as if it had been in the middle of writing
    lost = json.loads(whole[last:])["run"]["seed"]
    recorded = runs_in(record)
    found = splitbrain.json("campaign", "raft", "--seeds", "2", *SHORT)
    assert (found["verdict"], found["torn"]) == ("pass", 1)
    assert found["total"]["runs"] == len(recorded) + 2
    assert lost in set(runs_in(record)) - set(recorded)


@pytest.mark.long
@pytest.mark.parametrize("how", [signal.SIGINT, signal.SIGTERM])
def test_an_interrupted_one_tells_what_it_has_and_leaves_its_record(
    splitbrain: Any, folder: Path, how: signal.Signals
) -> None:
    with splitbrain.started(*ENDLESS, "--json") as running:
        wait_until(lambda: len(runs_in(folder / RECORD)) >= 2)
        running.send_signal(how)
        printed, told = running.communicate(timeout=120)
    assert (running.returncode, "Traceback" in told) == (130, False), told
    found = json.loads(printed)
    assert (found["verdict"], found["exit_code"], found["stopped"]) == ("inconclusive", 130, True)
    assert found["runs"] == len(runs_in(folder / RECORD)) >= 2
    assert all((run / "report.html").is_file() for run in folder.glob("runs/raft/*")), "only the table's proofs remain"


def runs_in(record: Path) -> list[int]:
    """The seeds of its whole lines."""
    if not record.exists():
        return []
    lines = [line for line in record.read_bytes().splitlines(keepends=True) if line.endswith(b"\n")]
    runs = [json.loads(line)["run"] for line in lines if line.startswith(b'{"run"') and b'"cpu_s"' in line]
    return [run["seed"] for run in runs if not run.get("is_measuring")]


@pytest.mark.parametrize(
    ("words", "told"),
    [
        ((), "Missing argument 'TARGET...'"),
        (("rafft",), "did you mean raft?"),
        (("raft", "--seeds", "0"), "'--seeds': 0 is not in the range"),
        (("raft", "--seeds", "many"), "'many' is not a valid integer"),
        (("raft", "--budget", "soon"), "'soon' is not a duration"),
        (("raft", "--workload", "regster"), "no client for workload 'regster'"),
        (("raft", "--nemesis", "limits"), "cluster sim cannot inject limits"),
        (("raft", "--nemesis", "kill@store"), "a search aims at every role"),
        (("raft", "paxos", "--essentials"), "--essentials needs one TARGET"),
        (("raft", "--essentials", "--blind"), "cannot be combined"),
        (("raft", "--time", "0s"), "too short to inject faults"),
        (("raft", "--bug", "nonesuch"), "nonesuch"),
        (("raft", "paxos", "--bug", "votes-twice"), "--bug needs one TARGET"),
        (("raft", "--name", "../x"), "--name '../x'"),
        (("raft", "--cluster", "ssh"), "campaigns do not support the ssh cluster"),
        (("raft", "--keep", "some"), "'some' is not one of"),
    ],
)
def test_mistakes_are_a_two_and_nothing_is_run(
    splitbrain: Any, refused: Any, words: tuple[str, ...], told: str
) -> None:
    assert told in refused(splitbrain("campaign", *words), 2)
    assert not [*splitbrain.folder.iterdir()]


@pytest.mark.system
def test_many_targets_need_no_name(splitbrain: Any) -> None:
    found = splitbrain.json("campaign", *["raft", "primary-backup"] * 6, "--seeds", "1", *SHORT)
    assert found["name"].startswith("raft+primary-backup+") and len(found["name"]) <= 100


@pytest.mark.system
def test_only_the_smallest_run_of_a_failure_is_replayed_for_its_messages(splitbrain: Any) -> None:
    options = ("--workload", "cart", "--nemesis", "partition", "--nodes", "3", "--time", "3s", "--interval", "1s")
    found = splitbrain.json("campaign", "crdt", "--bug", "forgets-removals", *options, "--seeds", "3", "--blind")
    messages = {file.parent.name: file.read_text() for file in splitbrain.folder.glob("runs/*/*/messages.jsonl")}
    replayed = {name for name, text in messages.items() if "was not replayed" not in text}
    assert replayed == {failure["run"].rpartition("/")[2] for failure in found["failures"]}
    assert 0 < len(replayed) < len(messages)
    assert all('"source"' in messages[name] for name in replayed)
