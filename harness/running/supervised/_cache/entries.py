"""Reads and writes the cache's entry for one simulation. No defect of the cache is an error.

An entry has two sections. The list of the dependencies is sealed with the simulation's key. The result is sealed with
that key and the states of the dependencies, so an outdated result cannot even be decrypted.
"""

from __future__ import annotations

import json
import logging
import time
from collections.abc import Callable, Mapping
from contextlib import ExitStack, suppress
from dataclasses import dataclass, replace
from itertools import chain
from typing import Any

from splitbrain.harness.running.planning.file_records import is_below
from splitbrain.harness.running.supervised import inner_harness
from splitbrain.harness.running.supervised._cache import store
from splitbrain.harness.running.supervised._cache.dependencies import Listing, dependencies_of, digest_of, unsteady
from splitbrain.harness.running.supervised._cache.disk_copy import DiskCopy
from splitbrain.harness.running.supervised._cache.key import Simulation, key_of
from splitbrain.harness.running.supervised._cache.sealing import Seal

Supervise = Callable[[Simulation], dict[str, Any]]
"""Executes a simulation, and returns the supervisor's report."""

_log = logging.getLogger("splitbrain")


@dataclass(frozen=True, slots=True)
class Result:
    """The supervisor's report on a simulation, and the files that it has left. The receiver closes `files`."""

    report: dict[str, Any]
    files: DiskCopy


@dataclass(frozen=True, slots=True)
class _Draft:
    """The parts of an entry as they were when its simulation ended."""

    dependencies: bytes
    states: bytes
    report: bytes


class Entry:
    """The place in the cache of a simulation that has not started yet. Raises `UsageError` for an invalid setting."""

    def __init__(self, simulation: Simulation) -> None:
        self._simulation = simulation
        self._draft: _Draft | None = None
        self.is_stored = False
        """Whether the result was found in the cache, or has been added to it."""
        self._key = b""
        with suppress(OSError):  # without a key, the cache is not used
            self._key = key_of(simulation) if store.bytes_max() else b""

    def find(self, stack: ExitStack) -> Result | None:
        """Returns the cached result. If there is none, other processes wait for this one until `stack` is closed."""
        if not self._key:
            return None
        if result := self._read():
            return result
        stack.enter_context(store.claimed(Seal(self._key).name))
        return self._read()

    def simulate(self, supervise: Supervise) -> dict[str, Any]:
        """Executes the simulation, notes its dependencies, and returns its report."""
        if not self._key:
            return supervise(self._simulation)
        began_ns = time.time_ns()
        configuration = {**self._simulation.configuration, "lookups": True}
        report = supervise(replace(self._simulation, configuration=configuration))
        lookups = report.pop("lookups")
        if lookups is not None and not report["foreign_changes"]:
            with suppress(OSError):  # a dependency is being removed
                self._draft = self._draft_of(report, lookups, began_ns)
        return report

    def save(self, files: DiskCopy) -> None:
        """Stores the result of `simulate`, if all of its dependencies are known."""
        if (draft := self._draft) is None:
            return
        outer, inner = Seal(self._key), Seal(self._key + draft.states)
        result = chain([draft.report], files.to_parts())
        try:
            self.is_stored = store.write(outer.name, chain(outer.sealed([draft.dependencies]), inner.sealed(result)))
        except OSError as problem:
            _log.debug("the simulation was not cached: %s", problem)

    def _draft_of(self, report: Mapping[str, Any], lookups: Mapping[str, Any], began_ns: int) -> _Draft | None:
        home = self._simulation.home
        own = [str(home), str((home / inner_harness.RUN).resolve())]
        dependencies = dependencies_of(self._simulation.configuration["nodes"], lookups, own)
        states = digest_of(dependencies)
        if path := next(unsteady(dependencies, began_ns), None):
            _log.debug("the simulation was not cached: %s may have changed meanwhile", path)
            return None
        # A later run would take the files of this one for its inputs.
        paths = {
            node: {path: usage for path, usage in used.items() if not is_below(path, own)}
            for node, used in report["paths"].items()
        }
        return _Draft(json.dumps(dependencies).encode(), states, json.dumps({**report, "paths": paths}).encode())

    def _read(self) -> Result | None:
        outer = Seal(self._key)
        try:
            with store.open_entry(outer.name) as file:
                [listed] = outer.opened(file)
                dependencies = {path: Listing(listing) for path, listing in json.loads(listed).items()}
                parts = Seal(self._key + digest_of(dependencies)).opened(file)
                result = Result(json.loads(next(parts)), DiskCopy.from_parts(self._simulation.home, parts))
        except (OSError, ValueError) as problem:
            _log.debug("the simulation is not in the cache: %s", problem)
            return None
        self.is_stored = True
        return result
