"""Planned restarts: the stop signal, the grace period, and then a kill, as in Docker and systemd.

A kill never runs a program's shutdown code. A restart does, and so finds programs that drop acknowledged work, save a
stale state or stop draining requests while they shut down.
"""

import signal as _signal
from collections.abc import Mapping
from typing import Any

from splitbrain.harness.basics import options
from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.nemesis import ROLLING, Source
from splitbrain.harness.contracts.target import Target
from splitbrain.harness.history.faults import Effect, Evidence, Fault, FaultDescription, Injection
from splitbrain.nemeses import down, fault_timing, graceful
from splitbrain.nemeses.stopping import Stopping
from splitbrain.nemeses.victims import resolve

_SIGNALS = ("TERM", "INT", "QUIT", "HUP", "USR1", "USR2", "WINCH", "KILL")


class Restart(Stopping):
    """Planned restarts: nodes get their stop signal, are killed after the grace period, and start again.

    Args:
        when: `scheduled`, `election` or `command`, as for `kill`; or `rolling` to restart every node in turn.
        signal: the stop signal, such as `SIGINT`; by default the node's own, or else `SIGTERM`.
        grace: the time between the signal and the kill, up to 100 s; by default the node's own, or else 10 s.
        patience: the longest time that a rolling restart waits for a node to be ready, up to 60 s.
    """

    family = "restart"
    description = FaultDescription(
        {Effect.RESTARTS},
        "Stop {nodes} with {signal}",
        "start again",
        like=["kill"],
        on_request=True,
        variations={"targets": ("one", "minority", "all", "primaries", "followers")},
    )
    needs = frozenset({"kill", "signal"})
    moments = (*fault_timing.MOMENTS, ROLLING)

    def __init__(
        self,
        *,
        interval: float | str = 10,
        targets: Any = None,
        when: Any = "scheduled",
        signal: str | None = None,
        grace: float | str | None = None,
        patience: float | str = 30,
    ) -> None:
        own = self.family
        super().__init__(interval=interval, targets=targets, when=when)
        name = str(signal).upper().removeprefix("SIG")
        if signal is not None and name not in _SIGNALS:
            raise UsageError(f"{own}: signal must be one of SIG{', SIG'.join(_SIGNALS)}, not {signal!r}")
        self._number = None if signal is None else _signal.Signals[f"SIG{name}"].value
        self._grace_s = (
            None if grace is None else options.duration(own, "grace", grace, min_s=0, max_s=graceful.GRACE_S_MAX)
        )
        self._patience_s = options.duration(own, "patience", patience, min_s=0.1, max_s=60)
        self._target: Target

    def meet(self, target: Target) -> None:
        self._target = target

    def unused_options(self, source: Source) -> Mapping[str, str]:
        unused = dict(super().unused_options(source))
        if self.when.get("when") != ROLLING:
            unused["patience"] = "without `when: rolling`"
        if self._number == _signal.SIGKILL:
            unused["grace"] = "with SIGKILL, which ends a program at once"
        return unused

    async def inject(self, cluster: Cluster, fault: Fault) -> Injection:
        nodes = resolve(fault.draw, cluster.nodes)
        found = await graceful.stop(cluster, self._target, fault.id, nodes, number=self._number, grace_s=self._grace_s)
        sent = dict.fromkeys(one.measured.get("signal", "SIGKILL") for one in found.values() if one.measured)
        late = [node for node, one in found.items() if one.measured.get("killed_after_grace")]
        resolved = {"nodes": nodes, "signal": " and ".join(sent) or "the stop signal"}
        return Injection(resolved | ({"killed_after_grace": late} if late else {}), found)

    async def heal(self, cluster: Cluster, fault: Fault) -> Mapping[str, Evidence]:
        if fault.draw.get("when") == ROLLING:
            return await graceful.start(cluster, self._target, fault.id, self._patience_s)
        return await down.release(cluster, fault.id)

    async def teardown(self, cluster: Cluster) -> None:
        await down.release_all(cluster, self.family)
