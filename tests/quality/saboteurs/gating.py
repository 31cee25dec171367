"""Gates a protocol's default claims against sabotaged servers, in this process."""

from __future__ import annotations

import inspect
import json
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from unittest.mock import patch

from splitbrain.harness.basics import plugins
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.pool import Done, Pool
from splitbrain.harness.clusters.sim.cluster import SimCluster
from splitbrain.harness.gate import claims_file, scheduler
from splitbrain.harness.plans.factories import offer_of
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.terminal.progress import probed_plan
from tests.quality.saboteurs.cluster import WireCluster
from tests.quality.saboteurs.saboteur import Saboteur, Scope
from tests.quality.saboteurs.servers.session import server_of
from tests.quality.saboteurs.table import SQL

_LOAD = {"rate": 80, "keys": 2}
"""Few keys let a load of two seconds read each of them often."""

_LIST_LENGTH_MAX = 300
"""Two seconds stay below it. A load that goes on for minutes would otherwise read ever longer lists."""


@dataclass
class Gated:
    verdicts: set[Verdict]
    why: str
    strikes: int


class Gate:
    """The gate of one protocol on three nodes. The servers are probed once, while they are correct."""

    def __init__(self, protocol: str, folder: Path) -> None:
        self._protocol = protocol
        self._folder = folder
        self._cases = {}
        self._file = folder / "db.yaml"
        self._file.write_text(json.dumps({"command": ["true"], "count": 3, "client": protocol}))
        with self._servers(None, Scope()):
            self._target = probed_plan(Plan.build({"target": str(self._file)}), folder).target

    def run(self, workload: str, act: str | None, scope: Scope, *, seeds: int | None, server=None) -> Gated:
        """Runs the gate until a claim fails, which decides its exit code, or until each has `seeds` passing short runs.

        Without `seeds`, the claims state only their workload and faults, so the gate has its default effort.
        """
        settings = scheduler.Settings(self._folder, workers=1, pool=_InThisProcess, saves_runs=False)
        standings = []

        def watch(current, _plans):
            standings[:] = current
            if any(standing.verdict is Verdict.FAIL for standing in current):
                raise _Decided

        with self._servers(act, scope, server) as saboteurs, suppress(_Decided):
            if (workload, seeds) not in self._cases:
                self._cases[workload, seeds] = self._default_cases(workload, seeds)
            scheduler.run_cases(self._cases[workload, seeds], settings, watch)
        why = "\n".join(f"{standing.verdict.value} {standing.case.name}: {standing.why}" for standing in standings)
        return Gated({standing.verdict for standing in standings}, why, sum(saboteur.strikes for saboteur in saboteurs))

    def _default_cases(self, workload: str, seeds: int | None):
        """All claims get the same fault, so that they share their runs."""
        claims = [claim for claim in offer_of(self._target).claims if claim.workload == workload]
        fault = "kill" if all("kill" in claim.nemeses for claim in claims) else "pause"
        usual = {"workload": workload, "nemeses": [fault]}
        load = _short_load(self._protocol, workload, fault, seeds) if seeds else usual
        defaults = {"target": str(self._file), "statements": [], **load}  # `forms.py` sabotages the other forms
        entries = [{"id": claim.id, "expect": claim.expect.to_json()} for claim in claims if fault in claim.nemeses]
        file = self._folder / "claims.yaml"
        file.write_text(json.dumps({"defaults": defaults, "claims": entries}))
        return claims_file.load(file, probe=lambda _id, plan, _named: plan.model_copy(update={"target": self._target}))

    @contextmanager
    def _servers(self, act, scope, server=None):
        """Replaces the simulator for real programs. Yields a list that gains the saboteur of each run."""
        saboteurs = []

        def new_saboteur():
            saboteurs.append(Saboteur(act, scope))
            return saboteurs[-1]

        port = plugins.load("protocols", self._protocol)().port
        settings = {"server": server or server_of(self._protocol), "port": port, "new_saboteur": new_saboteur}
        kinds = {"programs": type("Cluster", (WireCluster,), settings)}
        try:
            with patch.object(SimCluster, "kinds", staticmethod(lambda: kinds)):
                yield saboteurs
        finally:
            for saboteur in saboteurs:
                if saboteur.defects:
                    raise saboteur.defects[0]


def _short_load(protocol: str, workload: str, fault: str, seeds: int):
    accepted = set(inspect.signature(plugins.load("workloads", workload)).parameters)
    if protocol in SQL and workload in ("register", "txn"):  # with fixed keys, later writes would hide the lost ones
        accepted.remove("keys")
    options = {name: value for name, value in _LOAD.items() if name in accepted}
    if workload == "append":
        options["writes_per_key"] = _LIST_LENGTH_MAX
    return {
        "workload": {"name": workload, **options},
        "script": [{"at": "1s", "lasts": "200ms", fault: {"targets": ["n3"]}}],
        "time": "2s",
        "concurrency": 6,
        "seeds": seeds,
    }


class _Decided(Exception):
    pass


class _InThisProcess(Pool):
    def __enter__(self):
        self._tasks = []
        return self

    def __exit__(self, *_):
        pass

    @property
    def tags(self):
        return [tag for tag, _, _ in self._tasks]

    def begin(self, tag, function, *arguments):
        self._tasks.append((tag, function, arguments))

    def done(self, timeout_s=None):
        tag, function, arguments = self._tasks.pop(0)
        yield Done(tag, function(*arguments))
