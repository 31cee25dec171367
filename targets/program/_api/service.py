"""Connects the setting `api` to a target: its claims, its clients and its learned file."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from pydantic import ValidationError

from splitbrain.checkers._api import anomalies
from splitbrain.harness.contracts import _issued_token
from splitbrain.harness.contracts.client import Client
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.suggestions import no_such
from splitbrain.harness.contracts.workload import Workload
from splitbrain.harness.running.planning._reading import documents
from splitbrain.harness.running.planning._secrets.secret_references import map_texts
from splitbrain.targets.program import templates
from splitbrain.targets.program._api.client import ApiClient, used_values
from splitbrain.targets.program._api.notebook import ApiNotebook
from splitbrain.targets.program._api.sending import Sender
from splitbrain.targets.program._api.settings import EVERYWHERE, TOKEN, WORKLOAD, ApiFields
from splitbrain.targets.program.http import Requests
from splitbrain.workloads._api.learned.model import Learned
from splitbrain.workloads._api.learning.options import Options, names
from splitbrain.workloads._api.load.extent import extent_of
from splitbrain.workloads._api.load.workload import Api


class ApiService:
    """The API of the target `name`, whose file is in `folder`. Raises `UsageError`."""

    def __init__(self, name: str, settings: ApiFields, folder: Path) -> None:
        self._settings = settings
        self._file = folder / (settings.file or f"{name}.learned.yaml")
        self._description = None if settings.is_served else folder / settings.openapi
        try:
            self._learned = Learned.model_validate(_unescaped(settings.learned or {}))
        except ValidationError as problem:
            raise documents.explain(problem, None, Learned) from None
        self._used = used_values(self._learned)
        self._servers: set[str] = set()
        self._accepted = self._accepted_resources()
        self.notebook = None if settings.learned else ApiNotebook(self._file, settings, self._description)

    def _accepted_resources(self) -> dict[str, list[str]]:
        accepted: dict[str, list[str]] = {}
        known = [*self._learned.resources, *self._learned.skipped]
        for anomaly, paths in (entry for allowance in self._settings.allow for entry in allowance.items()):
            for path in paths:
                named = [name for name in known if path == EVERYWHERE or names(path, name)]
                named = [path] if path in known else named  # /labels could otherwise never be accepted alone
                if known and not named:
                    raise UsageError(f"api.allow: {no_such('resource', path, known)}")
                accepted.setdefault(anomaly, []).extend(named)
        return accepted

    def expectations(self) -> dict[str, Any]:
        """Returns the expectation of each claim, by its ID. An API without deletes, say, claims nothing about them.

        The first claim then names that anomaly, and still fails if a run happens to show it. If the deletes failed
        while learning, their claim stays, so that each run reports that it cannot be checked.
        """
        extent = extent_of(self._learned, self._file.name)
        checked = [*anomalies.USUAL, *([anomalies.STALE_READ] if self._settings.fresh_reads else [])]
        claimed = [anomaly for anomaly in checked if extent.is_claimed(anomaly, self._accepted.get(anomaly, ()))]
        checks: dict[str, str | list[str]] = {anomaly: anomaly for anomaly in claimed}
        if claimed != checked:
            checks[anomalies.LOST_ITEM] = [anomalies.LOST_ITEM, *(one for one in checked if one not in claimed)]
        return {f"no-{anomaly}": {WORKLOAD: {"check": check}} for anomaly, check in checks.items()}

    def meet(self, workload: Workload) -> None:
        if isinstance(workload, Api) and self._settings.learned:
            description = self._settings.openapi if self._settings.is_served else ""
            workload.use(self._learned, description=description, accepted=self._accepted, file=self._file.name)

    def client(self, connection: Requests, server: str) -> Client:
        """Returns the client that learns, or the one that tests once that is done."""
        settings = self._settings
        token = {TOKEN: _issued_token.current()}
        headers = {name: templates.fill(text, token) for name, text in settings.headers.items()}
        sender = Sender(connection, server, headers, self._learned.host)
        if settings.learned:
            self._servers.add(server)
            return ApiClient(sender, self._learned, self._used, self._servers)
        from splitbrain.targets.program._api.learner import Learner  # large, and needed only once

        options = Options(settings.base, _unescaped(settings.examples), tuple(settings.skip))
        return Learner(sender, self._description or settings.openapi, options)


def _unescaped(value: Mapping[str, Any]) -> Any:
    return map_texts(value, lambda text: templates.fill(text, {}))
