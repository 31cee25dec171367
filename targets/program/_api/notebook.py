"""The learned file of a target: when it is up to date, how it is written, and how a plan takes it in."""

from __future__ import annotations

import json
import logging
import os
import re
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from splitbrain.harness.contracts.errors import PlanError, UsageError
from splitbrain.harness.contracts.foreign_text import printable
from splitbrain.harness.running.planning._secrets import secret_references as references
from splitbrain.targets.program import templates
from splitbrain.targets.program._api import corrections, summary
from splitbrain.targets.program._api.settings import WORKLOAD, ApiFields
from splitbrain.workloads._api.description.loading import read_file
from splitbrain.workloads._api.learned import file as learned_file
from splitbrain.workloads._api.learned.model import VERSION, Learned
from splitbrain.workloads._api.learned.templates import in_url

_LEARNING_SETTINGS = ("openapi", "base", "examples", "skip")

_LINE = re.compile(r"[A-Z]+ /")

_log = logging.getLogger("splitbrain")


class ApiNotebook:
    """Implements `harness.contracts._load.learning.Notebook`. `settings` have the values of their secrets."""

    def __init__(self, file: Path, settings: ApiFields, description: Path | None) -> None:
        self.file = file
        self._settings = settings
        self._description = description

    def recall(self, described: Mapping[str, Any]) -> dict[str, Any] | None:
        digest = read_file(self._description).digest if self._description else None
        if not self.file.exists():
            return None
        learned = learned_file.read(self.file)
        settings = _checksum(described[WORKLOAD])
        if not learned.digest or digest not in (None, learned.digest):
            return None
        if learned.checksums.get(corrections.SETTINGS, settings) != settings:
            return None
        if not learned.resources:
            raise PlanError("there is no resource to test: delete this file to learn again", file=str(self.file))
        return self._with(described, learned)

    def store(self, described: Mapping[str, Any], result: str, hide: Callable[[Any], Any]) -> dict[str, Any]:
        data = json.loads(result)
        for secret, label, _ in self._secret_examples(described):
            data["resources"] = _replaced(data.get("resources", {}), secret, label)
            data["resources"] = _replaced_in_paths(data["resources"], in_url(secret), in_url(label))
        for resource in data.get("resources", {}).values():
            resource["notes"] = hide(resource.get("notes", []))
        data["unusable"] = hide(data.get("unusable", {}))
        old = learned_file.read(self.file) if self.file.exists() else Learned()
        learned, corrected = corrections.merged(old, Learned.model_validate(data), _checksum(described[WORKLOAD]))
        if not learned.resources:
            raise UsageError(printable("\n".join(summary.nothing_usable(learned)), keep="\n"))
        _log.warning("%s", printable("\n".join(summary.lines(learned, corrected, self._write(learned))), keep="\n"))
        return self._with(described, learned)

    def _write(self, learned: Learned) -> str:
        """Replaces the file at once, and returns a sentence about it."""
        draft = self.file.with_name(f".{self.file.name}.part")
        try:
            draft.write_text(learned_file.dumps(learned), encoding="utf-8")
            draft.replace(self.file)
        except OSError as problem:
            return f"cannot write {self.file}: {problem.strerror}; the next command will learn again"
        finally:
            with suppress(OSError):
                draft.unlink()
        return f"wrote {os.path.relpath(self.file)}, which you can correct and commit"

    def _with(self, described: Mapping[str, Any], learned: Learned) -> dict[str, Any]:
        """Adds what runs need to the description of the target.

        A `${NAME}` that came from the service must not be taken for a variable of this machine, so all are escaped.
        """
        data = learned_file.as_data(learned.model_copy(update={"version": VERSION, "unusable": {}, "checksums": {}}))
        data["skipped"] = [*learned.skipped, *learned.unusable]
        data["skipped"] += [name for name in corrections.removed_from(learned) if name not in data["skipped"]]
        data = references.replaced(data, lambda found: f"${{{found[0][1:]}}}")
        for _, label, reference in self._secret_examples(described):
            data = _replaced_in_paths(_replaced(data, label, reference), in_url(label), reference)
        return {**described, WORKLOAD: {**described[WORKLOAD], "learned": data}}

    def _secret_examples(self, described: Mapping[str, Any]) -> Iterator[tuple[str, str, str]]:
        """Yields each example that has a secret: its value, the label that the file has instead, and its reference."""
        values = dict(templates.strings_in(self._settings.examples))
        for location, text in templates.strings_in(described[WORKLOAD].get("examples", {})):
            if references.PATTERN.search(text):
                label = f"(the secret in examples: {' '.join(map(str, location))})"
                yield templates.fill(values[location], {}), label, text


def _replaced(data: Any, old: str, new: str) -> Any:
    return references.map_texts(data, lambda text: new if text == old else text)


def _replaced_in_paths(data: Any, old: str, new: str) -> Any:
    """Replaces a segment in each request line. An example may be the value of a path parameter."""
    segment = re.compile(rf"(?<=/){re.escape(old)}(?=[/?]|$)")
    return references.map_texts(data, lambda text: segment.sub(lambda _: new, text) if _LINE.match(text) else text)


def _checksum(settings: Mapping[str, Any]) -> str:
    """Returns the checksum of the settings that learning depends on. Secrets may vary, and do not count."""
    given = {name: settings[name] for name in _LEARNING_SETTINGS if settings.get(name) not in (None, [], {})}
    return corrections.checksum(references.replaced(given, lambda _: ""))
