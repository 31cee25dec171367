"""A campaign does not aim its sweeps at a dependency whose callee only streams."""

import sys
from pathlib import Path

import pytest

from splitbrain.harness.batch.judged_run import Keep
from splitbrain.harness.contracts.system import System, SystemNode
from splitbrain.harness.search.candidates import Candidate, Candidates
from splitbrain.harness.search.measuring import measuring_runs
from splitbrain.harness.search.profile import Profile, RoleDependency
from splitbrain.harness.search.readings import Instruments, Readings, profile_of
from tests.harness.search.planning import described
from tests.support.judging import run_and_judge
from tests.support.supervised import needs_supervisor

SOURCE = """
import socket, threading, time
def serve(link):
    while request := link.recv(100):
        link.sendall(b"entry")
        while request == b"follow":
            time.sleep(0.3)
            link.sendall(b"entry")
listener = socket.create_server(("", 7000))
while True:
    threading.Thread(target=serve, args=listener.accept()[:1]).start()
"""

REPLICA = """
import socket, sys, time
link = socket.create_connection(("source1", 7000))
link.sendall(sys.argv[1].encode())
while link.recv(100):
    if sys.argv[1] == "poll":
        time.sleep(0.3)
        link.sendall(b"poll")
"""

SWEEPS = ("sweep", "rare-requests", "lost-replies", "sweep-of-crashes")


@pytest.mark.system
@needs_supervisor
def test_a_subscription_is_quiet_and_a_poll_is_not(tmp_path: Path) -> None:
    python = [str(Path(sys.executable).resolve()), "-IS", "-c"]
    roles = {
        "source": {"count": 1, "command": [*python, SOURCE], "port": 7000},
        "follower": {"command": [*python, REPLICA, "follow"], "after": ["source"]},
        "poller": {"command": [*python, REPLICA, "poll"], "after": ["source"]},
        "tester": {"idle": True},
    }
    space = described(tmp_path, roles=roles, test=[{"command": "sleep 1", "node": "tester"}])
    [plan] = next(measuring_runs(space, 1)).plans
    readings = run_and_judge(plan, [], tmp_path, Keep.FAILURES, Instruments).seen
    profile = profile_of([readings], 1)
    assert {link.caller: link.is_quiet for link in profile.dependencies} == {"follower": True, "poller": False}
    assert "follower sends source no requests during the load" in profile.lines()


@pytest.mark.parametrize(
    ("busy_links", "is_quiet"),
    [
        ([[("harness", "db")]], True),
        ([[("harness", "db")], [("job", "db")]], False),
        ([[]], False),  # the requests were not counted
    ],
)
def test_a_dependency_is_quiet_if_only_others_had_requests(
    busy_links: list[list[tuple[str, str]]], is_quiet: bool
) -> None:
    system = System(tuple(SystemNode(name, name) for name in ("job", "db")))
    runs = [Readings(system, True, 1.0, [{"caller": "job", "callee": "db"}], busy_links=busy) for busy in busy_links]
    assert [link.is_quiet for link in profile_of(runs, 1).dependencies] == [is_quiet]


def candidates_of(folder: Path, **is_quiet: bool) -> Candidates:
    """Returns the candidates for a system in which each of the given roles calls `source`."""
    roles = {role: {"command": ["sleep", "1"], "count": 1, "port": 80} for role in ("source", *is_quiet)}
    client = {"command": ["cat"], "workloads": ["register"]}
    space = described(folder, roles=roles, client=client, claims=["linearizable"])
    links = tuple(RoleDependency(caller=role, callee="source", is_quiet=quiet) for role, quiet in is_quiet.items())
    return Candidates(space, Profile(dependencies=links, groups=()))


def first_sweeps(folder: Path, **is_quiet: bool) -> list[Candidate]:
    candidates = candidates_of(folder, **is_quiet)
    return [candidates.first[name, 0][0] for name in SWEEPS]


@pytest.mark.system
@needs_supervisor
def test_the_clients_are_swept_if_all_dependencies_are_quiet(tmp_path: Path) -> None:
    for candidate in first_sweeps(tmp_path, replica=True):
        [fault] = candidate.draft.faults
        assert fault.options["callers"] == ["clients", "source", "replica"], "the source may call someone later"
        assert not any(aim.place.is_link for aim in candidate.aims.disturbances)
    assert "sweep" not in candidates_of(tmp_path, replica=True).main_names
    assert "sweep" in candidates_of(tmp_path, replica=False).main_names


@needs_supervisor
def test_the_sweeps_of_an_application_aim_only_at_its_busy_dependencies(tmp_path: Path) -> None:
    sweeps = first_sweeps(tmp_path, replica=True, api=False)
    assert not any("callers" in fault.options for candidate in sweeps for fault in candidate.draft.faults)
    assert {aim.place.role for candidate in sweeps for aim in candidate.aims.disturbances} == {"api"}


@needs_supervisor
def test_callers_that_are_quiet_under_load_restart_while_their_requests_are_swept(tmp_path: Path) -> None:
    quiet = candidates_of(tmp_path, replica=True)
    [candidate, *_] = quiet.first["sweep-of-starts", 0]
    sweep, *kills = candidate.draft.schedule.script
    assert sweep.fault.options["callers"] == ["replica"] and "sweep-of-starts" in quiet.main_names
    assert kills and all(sweep.at_s < kill.at_s < kill.end_s < sweep.end_s for kill in kills)
    assert {tuple(kill.fault.options["targets"]) for kill in kills} == {tuple(quiet.space.system.roles["replica"])}
    assert ("sweep-of-starts", 0) not in candidates_of(tmp_path, replica=False).first
