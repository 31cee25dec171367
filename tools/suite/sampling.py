"""Chooses the system tests for a change, within a time limit. The choice depends only on the recorded durations."""

from __future__ import annotations

import hashlib
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass

from tools.suite.durations import file_of
from tools.suite.relevance import Relevance

ONE_RUN_ON_EACH_CLUSTER = (
    "tests/cli/test_containers.py::test_raft_passes_under_all_faults_on_containers",
    "tests/cli/test_every_store.py::test_a_store_keeps_its_promises_on_real_nodes[raft-process]",
    "tests/cli/test_ssh_command.py::test_raft_keeps_its_promise_over_ssh_under_faults_that_happened",
)
"""Runs with faults, which every sample includes."""

CLUSTERS_OF_SOURCES = {
    "harness/clusters/docker/": ["docker"],
    "harness/clusters/process/": ["process"],
    "harness/clusters/ssh/": ["ssh"],
    "harness/clusters/linux/": ["docker", "process", "ssh"],
}
"""The real clusters that a folder implements. Their tests are spread over the folders of all subjects."""

ROTATING_SHARE = 1 / 10
"""The part of the tier that runs although it is unrelated to the change: about four minutes of two cores."""

RESERVED_SHARE = 1 / 5
"""The part of the time that the changed subjects must leave to the rotating share."""


@dataclass(frozen=True)
class Case:
    id: str
    seconds: float
    cluster: str | None = None
    is_alone: bool = False


@dataclass(frozen=True)
class Sample:
    """The cases of the system tier, by the reason for which they run or do not."""

    required: list[Case]
    changed: list[Case]
    rotating: list[Case]
    omitted_changed: list[Case]
    omitted_unrelated: list[Case]

    @property
    def chosen(self) -> list[Case]:
        return self.required + self.changed + self.rotating


def choose(
    cases: Sequence[Case],
    changed_files: Collection[str],
    ranks: Mapping[str, Relevance],
    *,
    commit: str,
    seconds: float,
    cores: int,
) -> Sample:
    """Returns the required cases, and as many others as fit into `seconds` of wall time."""
    required = [case for case in cases if case.id in ONE_RUN_ON_EACH_CLUSTER]
    clusters = _changed_clusters(changed_files)

    def relevance(group: list[Case]) -> Relevance:
        of_file = ranks[file_of(group[0].id)]
        return min(of_file, Relevance.SAME_SUBJECT) if group[0].cluster in clusters else of_file

    groups = _groups(case for case in cases if case not in required)
    related = [group for group in groups if relevance(group) is not Relevance.UNRELATED]
    related.sort(key=lambda group: (relevance(group), _total_s(group) / len(group)))
    changed = _fitting(related, required, seconds * (1 - RESERVED_SHARE), cores)

    # A related group that has not fitted gets the same chance as the others, so that no group is always left out.
    others = [group for group in groups if group[0] not in changed]
    others.sort(key=lambda group: hashlib.sha256(f"{commit} {group[0].id}".encode()).digest())
    rotation_ends_s = wall_s(required + changed, cores) + ROTATING_SHARE * _total_s(cases) / cores
    rotating = _fitting(others, required + changed, min(seconds, rotation_ends_s), cores)

    omitted = [group for group in groups if group[0] not in changed and group[0] not in rotating]
    return Sample(
        required,
        changed,
        rotating,
        omitted_changed=[case for group in omitted if group in related for case in group],
        omitted_unrelated=[case for group in omitted if group not in related for case in group],
    )


def wall_s(cases: Iterable[Case], cores: int) -> float:
    """Estimates the time that `sessions` needs: a real cluster runs one case at a time, and `alone` cases run last."""
    alone_s = parallel_s = 0.0
    clusters_s: dict[str, float] = defaultdict(float)
    for case in cases:
        if case.is_alone:
            alone_s += case.seconds
            continue
        parallel_s += case.seconds
        if case.cluster:
            clusters_s[case.cluster] += case.seconds
    return max([parallel_s / cores, *clusters_s.values()]) + alone_s


def _changed_clusters(changed_files: Collection[str]) -> set[str]:
    changed = set()
    for folder, clusters in CLUSTERS_OF_SOURCES.items():
        if any(file.startswith(folder) for file in changed_files):
            changed.update(clusters)
    return changed


def _groups(cases: Iterable[Case]) -> list[list[Case]]:
    """Groups the cases of one file on one cluster. They share fixtures, whose cost only the first has recorded."""
    groups = defaultdict(list)
    for case in cases:
        groups[file_of(case.id), case.cluster].append(case)
    return list(groups.values())


def _fitting(groups: Iterable[list[Case]], chosen: list[Case], seconds: float, cores: int) -> list[Case]:
    """Returns the cases of each group, in order, that still fits beside the chosen cases and the earlier groups."""
    added: list[Case] = []
    for group in groups:
        if wall_s(chosen + added + group, cores) <= seconds:
            added += group
    return added


def _total_s(cases: Iterable[Case]) -> float:
    return sum(case.seconds for case in cases)
