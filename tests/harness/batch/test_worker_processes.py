"""Worker processes: what they answer, what their death costs, and that none is left behind."""

import logging
import os
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import pytest

from splitbrain.harness.basics.errors import HarnessError
from splitbrain.harness.batch.pool import WorkerDied, WorkerPool, tell

pytestmark = [pytest.mark.system, pytest.mark.spawned_workers]

WAIT_S = 60.0


def double(number: int) -> int:
    return 2 * number


def own_pid() -> int:
    return os.getpid()


def die(with_signal: int) -> None:
    os.kill(os.getpid(), with_signal)


def leave() -> None:
    os._exit(7)


def refuse() -> None:
    raise HarnessError("no such luck")


def stumble() -> None:
    raise ZeroDivisionError("oh")


def linger(began: str, ended: str) -> None:
    """Works for a long time, and cleans up when it is interrupted."""
    try:
        Path(began).touch()
        time.sleep(3600)
    finally:
        Path(ended).touch()


def miss_the_interrupt(began: str, ended: str) -> None:
    """Like `linger`, but SIGINT does not end the system call, as if it had arrived just before the call."""
    signal.siginterrupt(signal.SIGINT, False)
    silent, _ = os.pipe()
    try:
        Path(began).touch()
        os.read(silent, 1)
    finally:
        Path(ended).touch()


def until(path: Path) -> bool:
    deadline = time.monotonic() + WAIT_S
    while not path.exists() and time.monotonic() < deadline:
        time.sleep(0.02)
    return path.exists()


def test_every_task_is_answered_by_as_few_processes_as_there_are_workers() -> None:
    with WorkerPool(2) as workers:
        answers: dict[int, int] = {}
        waiting = list(range(6))
        while waiting or workers.busy:
            while waiting and workers.free:
                number = waiting.pop()
                workers.begin(number, double, number)
            answers |= {done.tag: done.result for done in workers.done(WAIT_S)}
    assert answers == {number: 2 * number for number in range(6)}


def test_a_worker_serves_again_and_again() -> None:
    with WorkerPool(1) as workers:
        pids = set()
        for _ in range(3):
            workers.begin("pid", own_pid)
            pids |= {done.result for done in workers.done(WAIT_S)}
    assert len(pids) == 1
    assert pids != {os.getpid()}


@pytest.mark.parametrize(
    "task, args, words",
    [(die, (signal.SIGKILL,), "the worker was killed by SIGKILL"), (leave, (), "the worker exited with code 7")],
)
def test_a_worker_that_dies_costs_its_own_task_alone(task: object, args: tuple[int, ...], words: str) -> None:
    with WorkerPool(1) as workers:
        workers.begin("dies", task, *args)  # type: ignore[arg-type]
        [done] = workers.done(WAIT_S)
        assert isinstance(done.failure, WorkerDied)
        assert words in str(done.failure)
        workers.begin("lives", double, 4)
        [done] = workers.done(WAIT_S)
        assert done.result == 8


def test_failures_come_back_as_they_are_with_where_they_arose() -> None:
    with WorkerPool(1) as workers:
        workers.begin("refused", refuse)
        [done] = workers.done(WAIT_S)
        assert isinstance(done.failure, HarnessError)
        assert str(done.failure) == "no such luck"
        workers.begin("stumbled", stumble)
        [done] = workers.done(WAIT_S)
        assert isinstance(done.failure, ZeroDivisionError)
        assert "in stumble" in done.traceback


def test_leaving_early_interrupts_what_is_in_hand_and_lets_it_clean_up(tmp_path: Path) -> None:
    began, ended = tmp_path / "began", tmp_path / "ended"
    with WorkerPool(1) as workers:
        workers.begin("long", linger, str(began), str(ended))
        assert until(began)
    assert ended.exists()


def test_a_worker_that_is_not_wanted_as_soon_as_it_starts_ends_in_silence(capfd: pytest.CaptureFixture[str]) -> None:
    for _ in range(3):
        with WorkerPool(1) as workers:
            workers.begin("never", time.sleep, 30)
    assert capfd.readouterr().err == ""


def test_a_worker_that_missed_its_interrupt_still_cleans_up(tmp_path: Path) -> None:
    began, ended = tmp_path / "began", tmp_path / "ended"
    with WorkerPool(1) as workers:
        workers.begin("deaf", miss_the_interrupt, str(began), str(ended))
        assert until(began)
    assert ended.exists()


def make_noise() -> str:
    logging.getLogger("splitbrain").warning("a mere remark")
    print("hear, hear", flush=True)  # noqa: T201
    tell("half done")
    return tempfile.mkdtemp()


def test_a_task_tells_its_progress_and_leaves_neither_output_nor_files(capfd: pytest.CaptureFixture[str]) -> None:
    heard = []
    with WorkerPool(1) as workers:
        workers.hear = lambda *news: heard.append(news)
        workers.begin("noisy", make_noise)
        assert (list(workers.done(WAIT_S)), heard) == ([], [("noisy", "half done")])
        [done] = workers.done(WAIT_S)
    assert capfd.readouterr() == ("", "hear, hear\n")
    assert not Path(done.result).parent.exists()


def test_waiting_ends_in_time() -> None:
    with WorkerPool(1) as workers:
        workers.begin("long", time.sleep, 3600)
        assert list(workers.done(0.05)) == []


CONTROLLER = """
import sys
from splitbrain.harness.batch.pool import WorkerPool
from test_worker_processes import linger
if __name__ == "__main__":
    with WorkerPool(1) as workers:
        workers.begin("long", linger, *sys.argv[1:])
        list(workers.done())
"""


@pytest.mark.parametrize("how", [signal.SIGKILL, signal.SIGINT])
def test_workers_do_not_outlive_a_controller_that_is_ended(tmp_path: Path, how: signal.Signals) -> None:
    began, ended, script = tmp_path / "began", tmp_path / "ended", tmp_path / "controller.py"
    script.write_text(CONTROLLER)
    paths = os.pathsep.join([str(Path(__file__).parents[3]), str(Path(__file__).parent)])
    controller = subprocess.Popen(
        [sys.executable, str(script), str(began), str(ended)],
        env={**os.environ, "PYTHONPATH": paths},
        stderr=subprocess.DEVNULL,
    )
    try:
        assert until(began)
        controller.send_signal(how)
        controller.wait(WAIT_S)
    finally:
        controller.kill()
        controller.wait()
    assert until(ended)


def search_paths() -> tuple[list[str], str | None]:
    return sys.path, os.environ.get("PYTHONPATH")


def test_a_worker_finds_the_same_modules_but_passes_only_the_users_path_on(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Nodes inherit PYTHONPATH, so a run would otherwise differ between a worker and its replay."""
    monkeypatch.setenv("PYTHONPATH", "/of/the/user")
    monkeypatch.syspath_prepend(tmp_path / "añadido's")
    with WorkerPool(1) as workers:
        workers.begin("paths", search_paths)
        [done] = workers.done(WAIT_S)
    path, variable = done.result
    assert str(tmp_path / "añadido's") in path
    assert variable == "/of/the/user"
