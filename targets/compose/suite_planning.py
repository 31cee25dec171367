"""Finds the tests that a compose file's services provide: Antithesis test templates, and test services."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from typing import Any

from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.images._offline import image_with
from splitbrain.harness.running.planning._reading.documents import Document
from splitbrain.targets.compose import references, suite_services, words
from splitbrain.targets.compose.planned import PlannedService
from splitbrain.targets.compose.project import Project
from splitbrain.targets.compose.settings import Settings
from splitbrain.targets.program import suite_templates


def with_templates(project: Project, services: Mapping[str, PlannedService]) -> dict[str, PlannedService]:
    """Returns the services with the test templates of their images and mounts. Raises `PlanError`."""
    users = Counter(volume for one in services.values() for volume in {mount.volume for mount in one.mounts})
    found = {}
    for name, service in project.content.services.items():
        for node in references.nodes_of(name, service):
            planned = services[node]
            shared = [] if planned.one_shot else [volume for volume, count in users.items() if count > service.replicas]
            try:
                tests = suite_templates.listing(image_with(planned.image), planned.mounts, shared)
            except UsageError as problem:
                raise references.error(project.document, ("services", name, *problem.fields), str(problem)) from None
            found[node] = planned.model_copy(update={"tests": tests})
    return found


def check_services(chosen: Settings, project: Project, document: Document) -> None:
    """Raises `PlanError` if a service that the `test` list names cannot run as a test command."""
    written: Mapping[str, Any] = project.document.value["services"]
    active = project.content.services
    for place, entry in enumerate(chosen.test):
        for field, name in (("service", entry.service), ("node", entry.node)):
            if name and name in written and name not in active and (profiles := written[name].get("profiles")):
                message = f"{name} is not active: add `profiles: [{profiles[0]}]` to the settings"
                raise references.error(document, ("test", place, field), message)
    tests = set(suite_services.nodes(chosen, (node for one in active.items() for node in references.nodes_of(*one))))
    for name in (name for name, service in active.items() if tests.intersection(references.nodes_of(name, service))):
        for field in ("entrypoint", "command"):
            if isinstance(text := written[name].get(field), str) and (rest := words.discarded(text)):
                message = f"Compose discards everything from `{rest[:2].strip()}`, so those tests never run: use sh -c"
                raise references.error(project.document, ("services", name, field), message)
        if name in chosen.one_shot:
            raise references.error(document, ("one_shot",), f"{name} is a test service, and runs after the start")
        for other, service in active.items():
            if name in service.depends_on and service.depends_on[name].condition != "service_started":
                message = f"{name} is a test service, which runs only after all services have started"
                location = ("services", other, "depends_on", name)
                raise references.error(
                    project.document, location, f"{message}: add `ignore: [services.{other}]` to the settings"
                )
