"""`verify`, a regression test and the gate's memory give the same answer about a change.

Each build is simulated once. That history stands for all of its runs, and everything after the recording is real.
"""

import json
import re
import shutil

import pytest

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.attempts import Attempts
from splitbrain.harness.batch.failure_identity import KnownFailure
from splitbrain.harness.batch.pool import Done, Pool
from splitbrain.harness.failures import record
from splitbrain.harness.failures.verify import Verification
from splitbrain.harness.gate import claims_file, scheduler
from splitbrain.harness.gate.memory import Memory
from splitbrain.harness.gate.recheck import State
from splitbrain.harness.running import run as launching
from tests.support.supervised import needs_supervisor
from tests.targets.test_own_commands import run, system

pytestmark = needs_supervisor


def report(*tests):
    return f"echo 1..{len(tests) + 1}; " + "; ".join(f"echo '{test}'" for test in ("ok - starts", *tests))


def assertion(message, holds):
    line = json.dumps({"antithesis_assert": {"assert_type": "always", "message": message, "condition": holds}})
    return f"echo '{line}' >>$ANTITHESIS_SDK_LOCAL_OUTPUT"


BUGS = {"exit-codes": report("not ok - pays"), "assertions": assertion("pays", False)}
FIX = report("ok - pays")
SERVER, CRASHING_SERVER = "sleep 1000", "sleep 3; exit 9"

CHANGES = {
    # The claim, the script of the tests, the server, and the reason why the change is no fix.
    "fix": ("exit-codes", FIX, SERVER, None),
    "no-fix": ("exit-codes", BUGS["exit-codes"], SERVER, "failed|still shows it"),
    "deleted": ("exit-codes", report(), SERVER, "pays did not run|deleted or renamed"),
    "renamed": ("exit-codes", report("ok - charges"), SERVER, "pays did not run|deleted or renamed"),
    "skipped": ("exit-codes", report("ok - pays # SKIP"), SERVER, "pays was skipped"),
    "crash": ("exit-codes", FIX, CRASHING_SERVER, "crash"),
    "hang": ("exit-codes", f"[ -e ran ] && sleep 9999; touch ran; {FIX}", SERVER, "suite hung"),
    "fixed-assertion": ("assertions", assertion("pays", True), SERVER, None),
    "unreached-assertion": ("assertions", assertion("starts", True), SERVER, "'pays' was not reached"),
}


class InProcess(Pool):
    def __init__(self, count):
        super().__init__(count)
        self._ended = []

    def __enter__(self):
        return self

    def __exit__(self, *_):
        pass

    @property
    def tags(self):
        return [done.tag for done in self._ended]

    def begin(self, tag, function, *arguments):
        self._ended.append(Done(tag, function(*arguments)))

    def done(self, timeout_s=None):
        yield self._ended.pop(0)


def simulated(folder, claim, script, server=SERVER):
    test = {"command": "./suite", "report": "output"} if claim == "exit-codes" else "./suite"
    scripts = {"suite": f"sleep 1; {script}", "server": server}
    return run(folder, system(test, db="./server"), scripts, time=5, expect=[claim])


@pytest.fixture(scope="module")
def failed_runs(tmp_path_factory):
    return {claim: simulated(tmp_path_factory.mktemp(claim), claim, script) for claim, script in BUGS.items()}


def gate(file):
    cases, runs_root = claims_file.load(file), file.parent / file.stem
    memory = Memory(runs_root, file, cases)
    for failure in memory.failures:
        failure.needed = 2
    settings = scheduler.Settings(runs_root, 1, pool=InProcess, saves_runs=False, memory=memory)
    [status] = scheduler.run_cases(cases, settings)
    return status


def verify(failed, failure):
    plan = failed.experiment.plan
    rate = record.FailureRate.of(failure, plan).model_copy(update={"tried": 12, "failed": 12})
    (failed.folder.path / "failure-rate.json").write_text(rate.model_dump_json())
    verification = Verification(failed.folder, failure, plan, confidence=0.5)
    verification.run(Attempts(InProcess(1), failure, others=[]), budget_s=3600)
    return verification


@pytest.mark.system
@pytest.mark.parametrize("change", CHANGES)
def test_all_three_agree_on_whether_a_change_is_a_fix(change, failed_runs, tmp_path, monkeypatch):
    def record_as(outcome):
        def record(_experiment, folder, *_):
            shutil.copy(outcome.folder.history, folder.history)

        monkeypatch.setattr(launching, "record", record)

    claim, script, server, reason = CHANGES[change]
    failed, changed = failed_runs[claim], simulated(tmp_path, claim, script, server)
    failure = KnownFailure.of(failed.folder, None, "verify")
    claims_file.add(tmp_path / "regression.yaml", failure, failed.experiment.plan, str(tmp_path / "db.yaml"), seeds=1)
    claims = tmp_path / "claims.yaml"
    claims.write_text(f"claims: [{{target: db.yaml, expect: {claim}, time: 5s, settle: 0s, seeds: 1}}]")
    record_as(failed)
    assert gate(claims).verdict is Verdict.FAIL

    record_as(changed)
    verification, regression_test = verify(failed, failure), gate(tmp_path / "regression.yaml")
    [recheck] = gate(claims).rechecks
    answers = {
        "verify": (verification.verdict is Verdict.PASS, " ".join(verification.lines())),
        "regression test": (regression_test.verdict is Verdict.PASS, regression_test.why),
        "memory": (recheck.state is State.GONE, recheck.why),
    }
    for is_fixed, why in answers.values():
        assert is_fixed == (reason is None), answers
        assert is_fixed or re.search(reason, why), answers
    assert recheck.is_closed == (reason is None or change in ("deleted", "renamed"))
