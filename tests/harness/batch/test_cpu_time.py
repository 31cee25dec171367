"""Budgets and summaries count all CPU time of a command, and count it once."""

import resource
import subprocess
import sys
import time

import pytest

from splitbrain.harness.basics.process import CpuMeter
from splitbrain.harness.batch.pool import WorkerPool

TICKS_S = 0.05
"""The kernel rounds each of the four times of a process down to 10 ms."""

WORK = "import time\nwhile time.process_time() < 0.3: pass\n"

COMMAND = f"""{WORK}
from splitbrain.harness.basics import process as cpu_time
cpu_time.begin_command()
print(cpu_time.CpuMeter().used().cpu_s, cpu_time.CpuMeter().used().cpu_s, time.process_time())
"""


def counted_by_the_kernel_s() -> float:
    children = resource.getrusage(resource.RUSAGE_CHILDREN)
    return time.process_time() + children.ru_utime + children.ru_stime


@pytest.mark.system
@pytest.mark.spawned_workers
def test_a_worker_counts_while_it_lives_and_not_again_when_it_ends() -> None:
    meter, began_s = CpuMeter(), counted_by_the_kernel_s()
    with WorkerPool(1) as pool:
        for _ in range(2):
            pool.begin("work", exec, WORK, {})
            [done] = pool.done()
            assert done.failure is None
            assert meter.used().cpu_s > 0.3 - TICKS_S
    assert meter.used().cpu_s == pytest.approx(counted_by_the_kernel_s() - began_s, abs=TICKS_S)


@pytest.mark.system
def test_the_first_budget_pays_for_the_start_but_not_for_the_earlier_commands_of_a_shell() -> None:
    shell = ["sh", "-c", '"$0" -c "$1"; exec "$0" -c "$2"', sys.executable, WORK, COMMAND]
    first_s, second_s, process_s = map(float, subprocess.check_output(shell).split())
    assert first_s == pytest.approx(process_s, abs=TICKS_S)
    assert second_s < TICKS_S
