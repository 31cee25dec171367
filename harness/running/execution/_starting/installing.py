"""Makes the downloaded packages of a run available to its nodes."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace

from splitbrain.harness.downloads import fetching
from splitbrain.harness.downloads.package import Package
from splitbrain.harness.running.planning._resolving.experiment import Experiment, packages_of, resolve


@contextmanager
def installed(experiment: Experiment) -> Iterator[Experiment]:
    """Downloads the packages that a run needs, and yields an experiment that uses them.

    Processes started in the block find these packages first. Raises the errors of `fetching.fetch`.
    """
    named = packages_of(experiment.plan, experiment.target)
    if not named:
        yield experiment
        return
    with fetching.preferred([Package.model_validate(one) for one in named], fetching.cache()):
        # Targets may look for their programs when they are created.
        yield replace(experiment, target=resolve(experiment.plan).target)


def download(experiment: Experiment) -> None:
    """Downloads the packages of an experiment into the cache. Raises the errors of `fetching.fetch`."""
    with installed(experiment):
        pass
