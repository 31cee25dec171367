"""Decides whether one of splitbrain's commands must start again in a container. See `contracts._placement`."""

from __future__ import annotations

import os
import sys
from contextlib import suppress

from splitbrain.harness.contracts import _placement
from splitbrain.harness.contracts._placement import Move, Needs
from splitbrain.harness.contracts.errors import ClusterError

MAY_MOVE = "_SPLITBRAIN_MAY_MOVE"
"""Set for the command that the launcher has started, if the launcher may start it again. A script is never repeated."""


class Mover:
    """A listener that raises `Move` for a need that this place does not meet, if a container would."""

    def __init__(self, *, executes_runs: bool) -> None:
        self._executes_runs = executes_runs
        self._may_ask = bool(os.environ.pop(MAY_MOVE, None))
        self._met: set[Needs] = set()

    def __call__(self, needs: Needs, only_to_run: bool) -> None:
        if needs in self._met or (only_to_run and not self._executes_runs):
            return
        if reason := self._reason(needs):
            raise Move(needs, reason)
        self._met.add(needs)

    def _reason(self, needs: Needs) -> str | None:
        if _placement.is_launched():
            return "it needs another container" if self._may_ask and not _launcher_meets(needs) else None
        if os.environ.get("SPLITBRAIN_LINUX") == "never":
            return None
        if sys.platform != "linux":
            return "this command needs Linux"
        if needs.cluster == "docker" and _is_engine_elsewhere():
            return "the Docker engine is in other namespaces"
        return None


def _launcher_meets(needs: Needs) -> bool:
    from splitbrain.harness._launcher.inside import places

    launcher = places.launcher()
    launcher.send({"kind": "needs", "cluster": needs.cluster, "packages": [*needs.packages], "paths": [*needs.paths]})
    answer = launcher.receive()
    return bool(answer and answer["is_met"])


def _is_engine_elsewhere() -> bool:
    from splitbrain.harness.clusters.docker import engine
    from splitbrain.harness.clusters.docker._access import location

    with suppress(ClusterError, ImportError):  # the cluster reports these
        if engine.endpoint().startswith(location.UNIX):
            with engine.connected() as client, engine.explained("examining the engine"):
                return location.is_elsewhere(engine.endpoint(), client.info())
    return False
