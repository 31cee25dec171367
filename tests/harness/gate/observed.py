"""What the observer of a gate's run would return if each fault took effect where it was aimed."""

from splitbrain.harness.gate.plans import Purpose
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.search.effects import AppliedFault, Effects
from splitbrain.harness.search.readings import Readings


def observed(run):
    if run.purpose not in (Purpose.MEASURING, Purpose.ESSENTIAL):
        return None
    plan, aims = run.plan, run.intent.aims.disturbances if run.intent else ()
    ids = [(id, id.rpartition("-")[0]) for id in plan.timed_faults] or [(f"{name}-1", name) for name in plan.families]
    applied = [AppliedFault(id, name, tuple(aim.place for aim in aims if aim.family == name)) for id, name in ids]
    return Effects(tuple(applied), seen=Readings(resolve(plan).system, is_flawless=True, wall_s=1))
