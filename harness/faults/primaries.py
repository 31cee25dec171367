"""Finds out which node is the primary, records its changes, and aims faults at it."""

import asyncio
from collections.abc import Mapping, Sequence
from itertools import count
from typing import TYPE_CHECKING, Any

from splitbrain.harness.contracts.abilities import probing
from splitbrain.harness.contracts.cluster import Cluster, Shape
from splitbrain.harness.contracts.nemesis import LED, is_led
from splitbrain.harness.contracts.target import Target
from splitbrain.harness.faults.injector import FaultInjector, InForce
from splitbrain.harness.faults.schedules import draw_of
from splitbrain.harness.interpreter.journal import Journal, Spawn
from splitbrain.harness.plans.experiment import Experiment
from splitbrain.harness.plans.script import TURNS
from splitbrain.harness.verdicts.failovers import NO_LEADER, PRIMARY
from splitbrain.harness.verdicts.rule import INFERRED, LEADER, RANDOM, UNKNOWN

if TYPE_CHECKING:
    from splitbrain.harness.contracts.nemesis import Nemesis
    from splitbrain.harness.history.operation import Operation
    from splitbrain.harness.plans.plan import Plan


# Follows the primary of a run, and records each change in the history (see `harness.verdicts.failovers`).
#
# Only the target's own reports count, never a guess from the traffic. They come from the faults that are aimed by the
# leader, and from questions at the start of the load, at each heal, beside the final reads and at the end of the run.

_ANSWER_S_MAX = 10.0
_ANSWER_CHARS_MAX = 200

_LONG_FAULT_S = 3.0
"""Simulated programs are questioned during a load only if its faults last this long, or if it has none.

A question takes their virtual time, and so changes all later events. Shorter faults seldom outlast an election.
"""


class Succession:
    """Decides which reports of the primaries show that another node has taken over.

    A replaced primary may go on claiming its role. It takes over again only once the faults that it suffered have
    ended, and only if it has stepped down meanwhile or its successor no longer claims the role. Beside a successor
    that claims the role and suffers no fault, it is only a rival, as a primary is that restarts after its replacement.
    """

    def __init__(self, in_force: InForce) -> None:
        self.primaries: list[str] = []
        self._in_force = in_force
        self._formers: dict[str, int] = {}
        """The place in `primaries` that each former primary had. Each shard has its own place."""
        self._replaced: dict[str, set[str]] = {}
        """The faults that affected each former primary when it was replaced, until it is seen to have stepped down."""

    def follow(self, claimants: Sequence[str]) -> list[tuple[str, str]]:
        """Returns the former primary and the successor of each takeover that a report shows."""
        self.primaries = self.primaries or list(claimants)
        active = set(self._in_force.faults)
        released = [node for node, faults in self._replaced.items() if faults.isdisjoint(active)]
        takeovers = []
        for node in claimants:
            silent = [primary for primary in self.primaries if primary not in claimants]
            is_stale = node in self._replaced and not (node in released and silent)
            is_rival = node in self._formers and not silent and not any(map(self._in_force.affecting, self.primaries))
            if node in self.primaries or is_stale or is_rival:
                continue
            former = max(silent or self.primaries, key=self._isolation)
            self._formers[former] = self.primaries.index(former)
            self.primaries[self._formers[former]] = node
            self._replaced.pop(node, None)
            self._replaced[former] = self._in_force.affecting(former)
            takeovers.append((former, node))
        for node in released:
            if claimants and node not in claimants:
                del self._replaced[node]
        return takeovers

    def rivals(self, claimants: Sequence[str]) -> list[str]:
        """Returns each replaced primary that claims the role beside the current one of its shard, and that one."""
        deposed = (node for node in claimants if node in self._formers and node not in self.primaries)
        pairs = ((node, self.primaries[self._formers[node]]) for node in deposed)
        return sorted({node for former, current in pairs if current in claimants for node in (former, current)})

    def _isolation(self, node: str) -> int:
        """Counts the nodes that cannot reach a node. Of several primaries, the most isolated one was replaced."""
        return sum(self._in_force.is_cut(other, node) for other in self._in_force.nodes)


class PrimaryWatch:
    """Records the primaries that the target reports."""

    def __init__(self, experiment: Experiment, cluster: Cluster, in_force: InForce) -> None:
        self._experiment = experiment
        self._cluster = cluster
        self._succession = Succession(in_force)
        self._is_on = len(cluster.nodes) > 1 and not experiment.target.infers_leader
        self._asks_under_load = not cluster.is_supervised or not _has_only_short_faults(experiment)
        self._asking: asyncio.Task[None] | None = None
        self._journal: Journal
        self._spawn: Spawn
        self._in_force = in_force
        self._claimants: Sequence[str] = ()
        self._has_report = False
        self._asking_finally: asyncio.Task[None] | None = None
        self.replaced: list[str] = []
        """The former primary of each takeover."""

    @property
    def takeovers(self) -> int:
        return len(self.replaced)

    @property
    def rivals(self) -> list[str]:
        """The nodes that contend for one role in the latest report."""
        return self._succession.rivals(self._claimants)

    @property
    def primaries(self) -> Sequence[str]:
        """The nodes that took the role last. It is empty until the target has reported one."""
        return self._succession.primaries

    @property
    def is_asking_finally(self) -> bool:
        """Whether the question that accompanies the final reads is still open."""
        return self._asking_finally is not None and not self._asking_finally.done()

    def begin(self, journal: Journal, spawn: Spawn) -> None:
        self._journal, self._spawn = journal, spawn

    async def follow_phase(self, phase: object) -> None:
        if phase == "load" and self._is_on and self._experiment.target.promotion:
            self._asking = self._spawn(self.ask())  # an operator must know the primary, however short the faults are
        elif phase == "load" and not _first_fault_asks(self._experiment):
            self.ask_aside()
        elif phase == "final" and self.primaries and self._in_force.changes and not self._asking_finally:
            self._asking_finally = self._spawn(self.ask())  # the primary's final reads decide which writes were lost
        elif phase == "end":
            if self.primaries:  # a first report would say nothing about the run
                await self.ask()
            self._is_on = False
            if not self._has_report and (answer := self._experiment.target.unknown_leader):
                self._journal.mark(NO_LEADER, {"answer": answer[:_ANSWER_CHARS_MAX]})

    def note(self, claimants: Sequence[str]) -> None:
        """Receives a report of the target."""
        self._has_report |= bool(claimants)
        claimants = [node for node in claimants if node not in self._in_force.retired]
        if not (self._is_on and claimants):
            return
        self._claimants = claimants
        if not self.primaries:
            self._journal.mark(PRIMARY, {"primaries": list(claimants)})
        for former, successor in self._succession.follow(claimants):
            self.replaced.append(former)
            self._journal.mark(PRIMARY, {"former": former, "successor": successor}, successor)

    def record_rivals(self) -> None:
        if self.rivals:
            self._journal.mark(PRIMARY, {"rivals": self.rivals})

    async def ask(self) -> None:
        if self._is_on:
            self.note(await self.report())

    async def report(self) -> Sequence[str]:
        """Asks the target. A question that fails only leaves the primary unknown, so it does not end the run."""
        try:
            async with asyncio.timeout(_ANSWER_S_MAX):
                with probing():
                    return await self._experiment.target.primaries(self._cluster)
        except Exception:
            return ()

    def ask_aside(self) -> None:
        """Asks in the background, so that no fault is delayed."""
        if self._is_on and self._asks_under_load and (self._asking is None or self._asking.done()):
            self._asking = self._spawn(self.ask())


def _has_only_short_faults(experiment: Experiment) -> bool:
    plan = experiment.plan
    scripted = {entry.family for entry in plan.script}
    lengths_s = [time.lasts for time in plan.timed_faults.values()]
    lengths_s += [nemesis.interval_s for nemesis in experiment.nemeses if nemesis.family not in scripted]
    return not plan.failover_waits and max(lengths_s, default=_LONG_FAULT_S) < _LONG_FAULT_S


def _first_fault_asks(experiment: Experiment) -> bool:
    """Returns whether the plan has one nemesis, whose first fault is aimed by the leader."""
    if len(experiment.nemeses) != 1 or experiment.plan.faults:
        return False
    return is_led(draw_of(experiment.nemeses[0], experiment.streams, 1))


# Records how well the leader was known, for a nemesis that the plan aims at leaders or followers.
#
# Without a leader, a random node stands in. The rule for a pass must know that, because it is not what was asked for.


def asks_for_leader(family: str, plan: Plan) -> bool:
    """Returns whether the plan's author, and not a search or a recording, aims a fault of a family by the leader."""
    if plan.extend or len(plan.node_names) == 1:
        return _needs_leader(family, plan)
    return any(group in LED for group in groups_of(family, plan, with_recorded=False))


def groups_of(family: str, plan: Plan, *, with_recorded: bool = True) -> list[Any]:
    """Returns the choices of nodes, such as `minority`, that a plan gives the faults of a family."""
    listed = [nemesis.options for nemesis in plan.nemeses if nemesis.name == family]
    turns = [turn for options in listed for turn in options.get(TURNS) or ()]
    entries = [entry for entry in plan.script if entry.family == family]
    scripted = [entry.options for entry in entries if with_recorded or entry.draw is None]
    aims = [options.get(name) for options in (*listed, *turns, *scripted) for name in ("targets", "grudges")]
    return [group for aim in aims for group in (aim if isinstance(aim, list | tuple) else [aim])]


def _needs_leader(family: str, plan: Plan) -> bool:
    """Returns whether the plan aims every fault of a family by the leader, and there is a choice of nodes.

    A search, whose plans have `extend`, draws random lists of choices also for systems that have no leader.
    """
    aims: list[Any] = list(LED)
    if not plan.extend:
        aims += [[group] for group in LED]
    options = next((nemesis.options for nemesis in plan.nemeses if nemesis.name == family), {})
    return len(plan.node_names) > 1 and (options.get("targets") in aims or options.get("grudges") in aims)


class KnownLeaders:
    """A callable that returns the current leaders. `doubt` is empty from the target's first report of one.

    `watch` receives the target's reports.
    """

    def __init__(self, target: Target, cluster: Cluster, inferred: InferredLeaders | None, watch: PrimaryWatch) -> None:
        self._watch = watch
        self._target = target
        self._cluster = cluster
        self._inferred = inferred
        self.doubt = UNKNOWN

    async def __call__(self) -> Sequence[str]:
        leaders = await (self._inferred() if self._inferred else self._target.primaries(self._cluster))
        if leaders:
            is_inferred = self._inferred is not None and not self._inferred.is_reported
            self.doubt = INFERRED if is_inferred or self._target.infers_leader else ""
            if not self.doubt:
                self._watch.note(leaders)
        return leaders


class LeaderInjector(FaultInjector):
    """An injector that records any doubt about the leader with each fault."""

    def __init__(
        self, nemesis: Nemesis, cluster: Cluster, experiment: Experiment, in_force: InForce, leaders: KnownLeaders
    ) -> None:
        super().__init__(nemesis, cluster, experiment.target, in_force, leaders, experiment.plan.await_recovery)
        self._known = leaders
        self._accepts_any_node = not _needs_leader(nemesis.family, experiment.plan)

    async def perform(self, op: Operation) -> dict[str, Any]:
        done = await super().perform(op)
        drawn = op.value.get("draw", {})  # a script or a turn may have replaced the nemesis's targets
        if self._known.doubt and is_led(drawn) and done.get("resolved"):
            is_random = self._known.doubt == UNKNOWN and self._accepts_any_node
            done["resolved"][LEADER] = RANDOM if is_random else self._known.doubt
        return done


# Infers the leader from the traffic between nodes, for targets that cannot report their leader.
#
# A leader sends the most messages, because it sends to all other nodes while followers send only to the leader.

LEAD = 1.5
"""To count as the leader, a node must send more than `LEAD` times as many messages as the next busiest node."""

SAMPLE_S = 0.2
"""How long `InferredLeaders` counts messages. This is long enough for a leader under load to send many messages."""

_numbers = count(1)


async def busiest_sender(cluster: Cluster, seconds: float, candidates: Sequence[str] = ()) -> Sequence[str]:
    """Counts messages for `seconds`, and returns the node that sent the most, as a one-element list.

    The list is empty unless that node sent more than `LEAD` times as many messages as any other node. If there
    are `candidates`, the other nodes are ignored.
    """
    network = cluster.network
    if network is None or len(cluster.nodes) < 2:
        return ()
    # Links count the messages that a fault applies to, even if the fault has no effect.
    listening = f"listening-{next(_numbers)}"
    await network.shape(listening, candidates or cluster.nodes, Shape())
    try:
        await asyncio.sleep(seconds)
    finally:
        impacts = await network.mend(listening)
    written = {node: _messages(one.measured) for node, one in impacts.items()}
    second, most = sorted([0, 0, *written.values()])[-2:]
    return [node for node, messages in written.items() if messages == most and most > LEAD * second]


def _messages(measured: Mapping[str, Any]) -> int:
    """Returns how many messages a node sent, according to the measurements of a network fault.

    Different clusters store this number under different keys.
    """
    return int(measured.get("shaped_packets", measured.get("sent_packets", 0)))


class InferredLeaders:
    """A callable that returns the current leaders.

    Until the target first reports a leader, the leader is guessed from the network traffic. The guess is limited to
    `candidates`, because a proxy or a load generator may send even more messages than the leader.
    """

    def __init__(self, target: Target, cluster: Cluster, candidates: Sequence[str]) -> None:
        self._candidates = candidates
        self._target = target
        self._cluster = cluster
        self.is_reported = False

    async def __call__(self) -> Sequence[str]:
        reported = await self._target.primaries(self._cluster)
        self.is_reported = self.is_reported or bool(reported)
        return reported if self.is_reported else await busiest_sender(self._cluster, SAMPLE_S, self._candidates)
