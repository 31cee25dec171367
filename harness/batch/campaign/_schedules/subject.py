"""What the schedules need to know about a target."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property
from random import Random
from typing import TypeVar

from splitbrain.harness.batch.campaign._costs import Allowance
from splitbrain.harness.batch.campaign._profiling.profile import Profile, RoleDependency
from splitbrain.harness.batch.campaign._search.failover_waits import pacing_failover_s
from splitbrain.harness.batch.campaign._search.search_space import SearchSpace
from splitbrain.harness.contracts.system import System

T = TypeVar("T")

USUAL_NODES = 3
"""The size of the cluster in a script that names nodes, unless the target or the user has fixed the size."""

_REAL_S_MAX = 30.0
"""The longest outage or quiet time on a real cluster, where waiting takes real time."""

_RECOVERY_S = 2.0
"""The recovery time of a target that neither declares one nor was seen to fail over."""


def groups_of(space: SearchSpace, profile: Profile) -> list[tuple[str, ...]]:
    """Returns the roles of each replicated group. Without observations, any role with enough nodes counts as one."""
    roles = space.system_with(USUAL_NODES).roles
    if len(roles) == 1:
        return [(role,) for role, nodes in roles.items() if len(nodes) > 1]
    if profile.groups is None:
        return [(role,) for role, nodes in roles.items() if len(nodes) > 2]
    return [group for group in profile.groups if all(role in roles for role in group)]


@dataclass(frozen=True)
class Subject:
    """A target with its measurements. `depth` is the number of earlier runs of the schedule that is being made."""

    space: SearchSpace
    profile: Profile
    depth: int
    random: Random

    @cached_property
    def system(self) -> System:
        return self.space.system_with(USUAL_NODES)

    @cached_property
    def groups(self) -> list[tuple[str, ...]]:
        return groups_of(self.space, self.profile)

    @cached_property
    def dependencies(self) -> list[RoleDependency]:
        """The dependencies that faults may disturb."""
        roles = [role for role in self.system.roles if self.space.exposed("dependency", role) != 0]
        return [link for link in self.profile.dependencies if link.caller in roles and link.callee in roles]

    @property
    def has_roles(self) -> bool:
        """Whether the system has several roles, as an application does."""
        return len(self.system.roles) > 1

    @property
    def recovery_s(self) -> float:
        """The time by which faults are paced. One that needs a slow failover must wait for it (`until_failover`)."""
        return self.space.recovery_s or max(pacing_failover_s(self.profile), _RECOVERY_S)

    @property
    def restart_s(self) -> float:
        """The time from a restart until the system serves again, or 0 if it is unknown."""
        return self.profile.expected_restart_s

    @cached_property
    def crashing_roles(self) -> list[str]:
        """The roles whose nodes may be killed, with callers before their callees.

        In this order, no later restart revives a caller that an earlier one has left stuck.
        """
        roles = [role for role in self.system.roles if self.space.exposed("kill", role) != 0]
        return sorted(roles, key=lambda role: len(self._callers(role)))

    @property
    def stores(self) -> list[str]:
        """The roles that were seen to sync files."""
        return [role for role in self.profile.syncing or () if role in self.system.roles]

    def first_or_any(self, values: Sequence[T]) -> T:
        """Returns the first value in a schedule's first run, and a random one in later runs."""
        return self.random.choice(values) if self.depth else values[0]

    def script_s(self, rate: float, at_most_s: float, restarts: int = 0) -> float:
        """Returns how long one run's faults may last. This is the same in all rounds, so scripts split alike."""
        if self.space.bounds.time_s:
            return min(self.space.bounds.time_s, at_most_s)
        at_most_s = min(self.profile.load_s or at_most_s, at_most_s)
        return Allowance.of(self.profile, 0).loaded_s(rate, at_most_s, restarts)

    def waiting_s(self, wanted_s: float) -> float:
        """Returns the longest wait that the cluster allows, if `wanted_s` costs little CPU time."""
        return wanted_s if self.space.bounds.cluster == "sim" else min(wanted_s, _REAL_S_MAX)

    def _callers(self, role: str) -> set[str]:
        """Returns the roles that call a role, directly or through others."""
        callers: set[str] = set()
        for _ in self.system.roles:
            callers |= {link.caller for link in self.dependencies if link.callee == role or link.callee in callers}
        return callers
