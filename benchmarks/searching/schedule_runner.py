"""The program that runs single schedules: `schedule_runner.py TARGET NAME FIRST_SEED RUNS SALT`.

It measures the target as a campaign does, and then runs the first plan of each of up to RUNS suitable schedules. It is
a program of its own because a mutant's target can be imported only with the mutant's environment.

The current directory receives the record of the campaign NAME, and `keys.json`: the key of each schedule's plan, most
promising first. Each key is added before its run, and the file `complete` is created after the last run.
A plan is skipped if its key is among the words of the environment variable `KNOWN_KEYS`. If the variable `ONLY` names
a schedule, no other runs.
"""

from __future__ import annotations

import json
import os
import sys
from hashlib import sha256
from itertools import count
from pathlib import Path
from zlib import crc32

from splitbrain.harness.batch._selftest.selftest import APART
from splitbrain.harness.batch._workers.worker_processes import WorkerPool
from splitbrain.harness.batch.campaign._profiling import stored_profiles
from splitbrain.harness.batch.campaign._recording.record import Recorder
from splitbrain.harness.batch.campaign._search.candidates import Candidates
from splitbrain.harness.batch.campaign._search.chooser import Chooser
from splitbrain.harness.batch.campaign._search.search_space import Bounds, menu
from splitbrain.harness.batch.campaign.runner import Runner, Settings
from splitbrain.harness.running.planning._targets import target_files
from splitbrain.harness.running.planning.plan import PluginSpec


def by_promise(candidates: Candidates) -> list[str]:
    """Returns the names of the suitable schedules, ordered by their prior per unit of cost."""
    firsts = [candidate for part in candidates.parts for candidate in candidates.first[part]]
    firsts.sort(key=lambda candidate: candidate.promise, reverse=True)
    return list(dict.fromkeys(candidate.part[0] for candidate in firsts))


def main(target: str, name: str, first_seed: int, runs_max: int, salt: str) -> None:
    runs = Path.cwd()
    space = menu(PluginSpec.of(target_files.expanded({"name": target}, runs)), Bounds("sim"))
    known = os.environ.get("KNOWN_KEYS", "").split()
    keys = {}
    with Recorder(runs, name) as recorder, WorkerPool(1) as workers:
        runner = Runner([space], recorder, Settings(runs, workers=1, runs_max=1), lambda *_: None, workers)
        profiles = stored_profiles.completed([space], recorder, runner, first_seed)
        schedules = os.environ.get("ONLY", "").split() or by_promise(Candidates(space, profiles[space.target.name]))
        for schedule in schedules[:runs_max]:
            seed = first_seed + crc32(schedule.encode()) % APART  # a new schedule must not shift the other seeds
            chooser = Chooser([space], profiles, only=schedule)
            plan, _ = chooser.plan(seed)
            keys[schedule] = sha256(f"{salt} {schedule} {plan.model_dump_json()}".encode()).hexdigest()[:10]
            (runs / "keys.new").write_text(json.dumps(keys))
            (runs / "keys.new").replace(runs / "keys.json")
            if keys[schedule] not in known:
                runner.search(count(seed), chooser)
    (runs / "complete").touch()


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2], int(sys.argv[3]), int(sys.argv[4]), sys.argv[5])
