"""Tells the user's corrections in a learned file from what was learned, and keeps them when learning is repeated.

The file has a checksum of each resource as it was learned. A resource that differs from its checksum was corrected, one
without a checksum was added, and a checksum without a resource means that the resource was removed.
"""

from __future__ import annotations

import hashlib
import json
from typing import Any

from splitbrain.workloads._api.learned.model import Learned, Resource

SETTINGS = "settings"
"""The checksum of the settings. The names of resources begin with a slash, so none is called that."""


def checksum(value: Any) -> str:
    """The letter keeps YAML from reading the result as a number."""
    return "c" + hashlib.sha256(json.dumps(value, sort_keys=True, default=str).encode()).hexdigest()[:11]


def merged(old: Learned, new: Learned, settings: str) -> tuple[Learned, list[str]]:
    """Returns `new` with the corrections in `old` and with checksums. Also returns the corrected resources."""
    corrected = {
        name: resource for name, resource in old.resources.items() if _sum(resource) != old.checksums.get(name)
    }
    removed = removed_from(old)
    kept = {name for child in corrected for name in old.ancestors(child)} - new.resources.keys() | corrected.keys()
    resources = _parents_first(
        {name: resource for name, resource in new.resources.items() if name not in removed}
        | {name: resource for name, resource in old.resources.items() if name in kept}
    )
    checksums = {name: _sum(resource) for name, resource in resources.items() if name not in kept}
    checksums |= {name: value for name, value in old.checksums.items() if name in kept or name in removed}
    changes = {
        "resources": resources,
        "unusable": {name: why for name, why in new.unusable.items() if name not in resources},
        "skipped": (*new.skipped, *(name for name in new.resources if name not in resources)),
        "checksums": {SETTINGS: settings} | checksums,
    }
    return new.model_copy(update=changes), [*corrected, *removed]


def removed_from(learned: Learned) -> list[str]:
    """Returns the resources that the user has removed from the file."""
    return [name for name in learned.checksums if name != SETTINGS and name not in learned.resources]


def _sum(resource: Resource) -> str:
    return checksum(resource.model_dump(mode="json", exclude_defaults=True))


def _parents_first(resources: dict[str, Resource]) -> dict[str, Resource]:
    """Orders the resources, and leaves out those whose parents are missing."""
    ordered: dict[str, Resource] = {}
    for _ in resources:
        for name, resource in resources.items():
            if ordered.keys() >= set(resource.parents.values()):
                ordered.setdefault(name, resource)
    return ordered
