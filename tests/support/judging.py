"""Executes a plan in the test's own process, as a worker of a batch would."""

from splitbrain.harness.batch.judged_run import Job, execute


def run_and_judge(plan, expects, runs_root, keeping, observe=None):
    return execute(Job(plan, expects, keeping, observe), runs_root)
