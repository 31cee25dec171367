"""The base class of the nemeses whose faults affect a dependency. It implements the options `callers` and `callees`."""

import random as _random
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, ClassVar

from splitbrain.harness.basics import options
from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.text import did_you_mean, name_list
from splitbrain.harness.contracts.abilities import CLIENTS, Dependency
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.nemesis import AlwaysSkipped, Nemesis
from splitbrain.harness.contracts.system import System
from splitbrain.harness.history.faults import Evidence, Injection, Status

LINKS = "links"
"""The parameter of a fault that lists its dependencies. A nemesis chooses them just before the injection."""


class OnDependencies(Nemesis):
    """A nemesis whose faults affect the connections from some nodes to others.

    Args:
        interval: mean duration of a fault, and of the pause before the next one, such as `10s`.
        callers: the roles or nodes that open the connections, or `clients` for a scenario or the workload's clients; by
            default, any node.
        callees: the roles or nodes that accept the connections; by default, any node.
    """

    allows_clients: ClassVar[bool] = False
    """Whether `callers` may name the workload's clients."""

    def __init__(self, *, interval: float | str = 10, callers: Any = None, callees: Any = None) -> None:
        self.interval_s = options.interval(self.family, interval)
        self.callers, self.callees = self._names("callers", callers), self._names("callees", callees)
        self._others: Sequence[str] = ()
        self._clients: Sequence[str] = ()
        """The callers for which the name `clients` in `callers` stands."""

    def meet_system(self, system: System) -> None:
        """Resolves the roles in the options. Raises `UsageError` for an unknown name."""
        self.system = system
        if self.allows_clients and CLIENTS in self.callers:
            self._clients = [CLIENTS]
        for option, names in (("callers", self.callers), ("callees", self.callees)):
            clients = [CLIENTS] if option == "callers" and self.allows_clients else []
            known = list(dict.fromkeys([*filter(None, system.roles), *system.names, *clients]))
            if unknown := [name for name in names if name not in known]:
                raise UsageError(
                    f"{self.family}: {option}: there is no role or node {unknown[0]!r}: "
                    f"{did_you_mean(unknown[0], known)}expected one of {name_list(known)}"
                )

    def isolate_from(self, others: Sequence[str]) -> None:
        self._others = others

    def check_nodes(self, nodes: Sequence[str]) -> None:
        """Raises `AlwaysSkipped` if no fault could ever affect a dependency."""
        if not self.candidates(nodes):
            remedy = "change `callers` or `callees`" if self.callers else "set `callers` to `clients`"
            raise AlwaysSkipped(
                f"{self.family} needs a caller and a different callee, neither of which is spared: "
                f"add nodes, {remedy}, or choose another fault"
            )

    def candidates(self, nodes: Sequence[str]) -> list[Dependency]:
        """Returns the dependencies that a fault may affect. One end of each is among `nodes`."""
        allowed = {*nodes, *self._others}
        of_tests = {*self._clients, *self._test_nodes()}
        return [
            (caller, callee)
            for caller, callee in self.named_links()
            if (caller in allowed or caller in of_tests) and callee in allowed
            if caller in nodes or callee in nodes
        ]

    def named_links(self) -> list[Dependency]:
        """Returns the dependencies that the options `callers` and `callees` allow."""
        callers, callees = (self.system.select(names or self.system.names) for names in (self.callers, self.callees))
        callers += [client for client in self._clients if client not in callers]
        return [(caller, callee) for caller in callers for callee in callees if caller != callee]

    async def setup(self, cluster: Cluster) -> None:
        """Does nothing."""

    async def teardown(self, cluster: Cluster) -> None:
        """Does nothing, because the cluster removes any remaining network faults when it shuts down."""

    def _test_nodes(self) -> list[str]:
        """Returns the nodes that `callers` names, if all of them only run test commands. These are otherwise spared."""
        named = [] if self._clients else self.system.select(self.callers)
        return named if all(self.system.node(name).idle for name in named) else []

    def _names(self, option: str, raw: Any) -> tuple[str, ...]:
        names = [raw] if isinstance(raw, str) else raw
        if raw is not None and not (isinstance(names, list | tuple) and names and all(type(n) is str for n in names)):
            raise UsageError(f"{self.family}: {option} must be a role, a node or a list of them, not {raw!r}")
        return tuple(names or ())


def pick(candidates: Sequence[Dependency], in_use: Iterable[Dependency], seed: int) -> Dependency:
    """Returns a random candidate that is in use, or any candidate if none is."""
    used = set(in_use)
    return _random.Random(seed).choice([link for link in candidates if link in used] or candidates)


def links_of(draw: Mapping[str, Any]) -> list[Dependency]:
    return [(caller, callee) for caller, callee in draw.get(LINKS, ())]


def skipped(links: Sequence[Dependency], why: str) -> Injection:
    """Returns the result of a fault that found nothing to affect."""
    return Injection({"nodes": []}, {callee: Evidence(Status.SKIPPED, why=why) for _, callee in links})
