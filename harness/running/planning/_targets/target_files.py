"""Resolves targets that are not installed plugins: a target file, an executable, a Python object or a test.

    splitbrain run kv.yaml
    splitbrain run kv.yaml:count=3
    splitbrain run ./server
    splitbrain run mypackage.target:make
    splitbrain run tests/test_kv.py::test_a_restart

The plan embeds the contents of a target file, so that the run can be replayed without the file. Secrets are not
embedded. For example:

    target: {name: kv, program: {command: [/home/me/kv, "--listen", "{address}:{port}"], client: ...}}
"""

from __future__ import annotations

import os
import re
import shlex
import sys
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

from pydantic import ValidationError

from splitbrain.harness.contracts import plugins
from splitbrain.harness.contracts.errors import PlanError, UsageError
from splitbrain.harness.contracts.scalars import Numeral, Record
from splitbrain.harness.running.planning._loads import capacity
from splitbrain.harness.running.planning._loads.scenario import collecting
from splitbrain.harness.running.planning._loads.scenario.description import SCENARIO
from splitbrain.harness.running.planning._reading import documents, generated_plans, pipes, spellings
from splitbrain.harness.running.planning._reading.documents import Document, Location
from splitbrain.harness.running.planning._secrets import password_patterns, used_passwords, withholding
from splitbrain.harness.running.planning._secrets.literal_secrets import replaced, withheld
from splitbrain.harness.running.planning._suitability import origins
from splitbrain.harness.running.planning._targets import given_options, given_variables, target_paths
from splitbrain.harness.running.planning._targets.protocol_options import ISOLATION, with_option

PROGRAM = "program"
"""The name of the target option that describes a program directly in the plan."""

COMPOSE = "compose"
"""The name of the target option that holds the services read from a compose file."""

SUFFIXES = spellings.FILE_SUFFIXES

_COMPOSED = re.compile(r"""^["']?(services|compose|x-splitbrain)["']?[ \t]*:""", re.MULTILINE)

_VARIANT = "variant"
"""The option with which a campaign selects one of a target file's `variants`."""


def expanded(target: Any, folder: Path, document: Document | None = None, location: Location = ()) -> Any:
    """Returns a plan's `target`, replacing the name of a target file with the file's contents.

    Relative paths are resolved against `folder`. If the target is described inline, `document` and `location` give the
    position of the description. Raises `PlanError` with the line in the target file.
    """
    if document:
        _refuse_secrets_from_a_pipe(target, document, location)
    with password_patterns.redacted_errors():
        described = _expanded(target, folder, document, location)
    if document and target_paths.recorded_inputs(document):  # the plan of a run already refers to its secrets
        return described
    if isinstance(described, Mapping) and isinstance(fields := described.get(PROGRAM), Mapping):
        described = withholding.with_secrets(described, withholding.named_in(fields))
    if document:
        described = withheld(described, [Path(document.file)])
    if isinstance(described, Mapping):
        return _without_passwords(described, target, folder, document)
    return described


def _without_passwords(described: Mapping[str, Any], target: Any, folder: Path, document: Document | None) -> Any:
    """Withholds the passwords in the description of `target`, unless splitbrain itself has written the plan."""
    try:
        word, options = spellings.name_and_options(target)
    except ValueError:  # reported when the plan is validated
        return described
    files = [Path(document.file)] if document and not pipes.is_pipe(Path(document.file)) else []
    is_stored = document is not None and generated_plans.is_complete(document.value)
    if not definition(described):
        return described if is_stored else _plugin_without_passwords(described, [*files, folder])
    if definition(options) and not is_file(word):
        return described if is_stored else used_passwords.withheld(described, [*files, folder])
    if COMPOSE in described:
        files[:0] = map(Path, described[COMPOSE]["files"])
    elif not collecting.is_test(word):
        name, _ = spellings.target_and_options(target)
        if is_file(name) and not pipes.is_pipe(folder / name):
            files.insert(0, folder / name)
    return used_passwords.withheld(described, [*files, folder], typed=target)


def _plugin_without_passwords(described: Mapping[str, Any], files: Sequence[Path]) -> Any:
    name, options = spellings.name_and_options(described)
    withheld_options = options | used_passwords.withheld_from_options(of_system(options), files)
    return described if withheld_options == options else spellings.written(name, withheld_options)


def _refuse_secrets_from_a_pipe(settings: Any, document: Document, location: Location = ()) -> None:
    """A stored plan refers to the file that holds a secret. Without such a file, it would have to hold the secret."""
    if pipes.is_pipe(Path(document.file)) and replaced(settings, lambda _secret, _location: "") != settings:
        advice = "put it in an environment variable and write ${NAME}, or use a file"
        raise document.error(f"a document from a pipe cannot contain a secret: {advice}", location)


def _expanded(target: Any, folder: Path, document: Document | None, location: Location) -> Any:
    try:
        word, beside = spellings.name_and_options(target)
    except ValueError:  # reported when the plan is validated
        return target
    if collecting.is_test(word):
        marked = collecting.target_of(word, folder)
        return _expanded(spellings.written(marked["name"], marked["options"] | beside), folder, None, ())
    if isinstance(described := beside.get(PROGRAM), Mapping):
        part = _part_of(document, (*location, PROGRAM), described) if document else None
        if part:
            origins.descriptions_of_targets[word] = part
        return {"name": word, **beside, PROGRAM: _checked(described, folder, part)}
    if COMPOSE in beside and not is_file(word):
        return target
    if ":" in word:  # the module may be beside the document, or in the working directory
        sys.path += [place for place in dict.fromkeys(map(str, (folder, Path.cwd()))) if place not in sys.path]
    try:
        name, options = spellings.target_and_options(target)
    except UsageError as problem:
        raise document.error(str(problem), location) if document else problem from None
    if is_file(name):
        if document and not os.path.exists(folder / name):  # noqa: PTH110 - no errors
            raise document.error(f"target: there is no file {folder / name}", location)
        return _with_options(_of_file(folder / name, _without_level(options)), options)
    if "/" in name.partition(" ")[0]:
        return _with_options(_of_program(name, _without_level(of_system(options)), folder), options)
    return target if name == word else spellings.written(name, options)


def of_system(options: Mapping[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in options.items() if name != SCENARIO}


def _without_level(options: Mapping[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in options.items() if name != ISOLATION}


def _with_options(described: Mapping[str, Any], options: Mapping[str, Any]) -> dict[str, Any]:
    """Adds the options that were given to a file or a program, of which a run needs the scenario and the level."""
    needed = {name: options[name] for name in (SCENARIO, ISOLATION) if name in options}
    return given_options.kept(described, _without_level(of_system(options))) | needed


def definition(options: Mapping[str, Any]) -> str | None:
    """Returns the option that defines the target, `program` or `compose`. Returns None if neither is set."""
    return next((name for name in (PROGRAM, COMPOSE) if name in options), None)


def make(name: str, options: Mapping[str, Any]) -> Any:
    """Creates a target from the description in the option `program` or `compose`. Raises `UsageError`."""
    kind = definition(options) or PROGRAM
    if others := [option for option in options if option not in (kind, _VARIANT, ISOLATION, given_options.GIVEN)]:
        raise UsageError(f"{name} has no option {others[0]!r}: it is configured by its target file")
    chosen = {_VARIANT: options[_VARIANT]} if _VARIANT in options else {}
    described = {**options[kind], **chosen} if chosen else options[kind]
    if ISOLATION in options:
        described = with_option(described, ISOLATION, options[ISOLATION])
    return plugins.load("definitions", kind)(name, described)


def is_file(word: str) -> bool:
    """Returns whether `word` has a YAML file suffix, or names an open file such as /dev/stdin."""
    return word.lower().endswith(SUFFIXES) or pipes.is_descriptor(word)


def field_types() -> dict[str, Any]:
    fields = plugins.load("definitions", PROGRAM).fields.model_fields
    return {"name": str} | {name: field.rebuild_annotation() for name, field in fields.items()}


def _of_file(file: Path, options: Mapping[str, Any]) -> dict[str, Any]:
    if _COMPOSED.search(documents.read_text(file)):  # compose files are YAML 1.2, which `documents` does not read
        return _of_compose_file(file, options)
    document = documents.read(file, Record(field_types()))
    if not isinstance(document.value, dict):
        raise document.error("a target file is a mapping of fields, such as command: ./server --port {port}")
    if not document.value.keys().isdisjoint(("services", COMPOSE, "x-splitbrain")):
        return _of_compose_file(file, options)
    if "target" in document.value:
        raise document.error("this is a plan, not a target file: try splitbrain run --plan")
    if "claims" in document.value and document.value.keys().isdisjoint(("command", "programs", "roles")):
        raise document.error("this is a claims file, not a target file: try splitbrain gate")
    _refuse_secrets_from_a_pipe(document.value, document)
    given = of_system(options)
    variables = given_variables.parsed(given.pop(given_variables.OPTION, {}))
    fields = document.value | given
    name = fields.pop("name", "target" if pipes.is_descriptor(file) else file.stem)
    if not isinstance(name, str) or not name or name != Path(name).name:
        raise document.error(f"invalid name {name!r}; expected one like `kv`", ("name",))
    capacity.origins_in_targets[name] = capacity.Origin.within(document)
    origins.descriptions_of_targets[name] = document
    with given_variables.in_environment(variables):
        checked = _checked(fields, document.folder, document)
    if variables:
        checked = given_variables.substituted(checked, variables, repr(fields | {"files": None}))
    return {"name": name, PROGRAM: withheld(checked, [file])}


def _of_compose_file(file: Path, options: Mapping[str, Any]) -> dict[str, Any]:
    if pipes.is_descriptor(file):
        raise PlanError("a compose file cannot come from a pipe, because its directory is its project", file=str(file))
    composed: dict[str, Any] = plugins.load("definitions", COMPOSE).read(file, options)
    return composed


def _of_program(command: str, options: Mapping[str, Any], folder: Path) -> dict[str, Any]:
    try:
        words = shlex.split(command)
    except ValueError as problem:
        raise UsageError(f"cannot split the command {command!r} into words: {str(problem).lower()}") from None
    program = folder / words[0]
    if not program.is_file():
        raise UsageError(f"there is no program {words[0]}; `splitbrain new target NAME` creates an example")
    if not os.access(program, os.X_OK):
        raise UsageError(
            f"{words[0]} is not executable: describe how to start it in a target file (docs/your-store.md)"
        )
    return {"name": program.stem, PROGRAM: _checked({"command": command, **options}, folder, None)}


def _checked(fields: Mapping[str, Any], folder: Path, document: Document | None) -> dict[str, Any]:
    """Validates the fields of a target file and returns them with absolute paths. Raises `PlanError`."""
    model = plugins.load("definitions", PROGRAM).fields
    folder = (folder / str(fields.get("folder") or "")).resolve()
    try:
        context = {"folder": folder, "as_typed": "folder" not in fields}  # a stored plan always names the folder
        checked = model.model_validate({**fields, "folder": str(folder)}, context=context)
    except ValidationError as problem:
        raise documents.explain(problem, document, model) from None
    dumped = _with_numerals(checked.model_dump(mode="json", exclude_unset=True), fields)
    kept: dict[str, Any] = withheld(dumped, [folder / name for name in copied(fields)])
    return kept


def copied(fields: Mapping[str, Any]) -> Iterator[str]:
    """Yields the names of the files that `{from: NAME}` entries refer to. Also searches roles and overrides."""
    yield from (str(file["from"]) for file in fields.get("files", {}).values() if isinstance(file, Mapping))
    yield from _copied_by_client(fields.get("client"))
    for inner in (*fields.get("roles", {}).values(), *fields.get("overrides", {}).values()):
        yield from copied(inner)


def _copied_by_client(client: Any) -> Iterator[str]:
    """Yields the names of the files that `{from: NAME}` entries in the options of a protocol refer to."""
    if isinstance(client, Mapping) and list(client) == ["from"]:
        yield str(client["from"])
    elif isinstance(client, Mapping) and "http" not in client:
        for inner in client.values():
            yield from _copied_by_client(inner)


def _with_numerals(dumped: Any, given: Any) -> Any:
    """Restores the original spelling of the numbers in `dumped`, taking it from `given`.

    This is needed because pydantic turns 1.10 into 1.1.
    """
    if isinstance(dumped, dict) and isinstance(given, Mapping):
        return {name: _with_numerals(inner, given.get(name)) for name, inner in dumped.items()}
    if isinstance(dumped, list) and isinstance(given, list) and len(dumped) == len(given):
        return list(map(_with_numerals, dumped, given, strict=True))
    return given if isinstance(given, Numeral) and not isinstance(dumped, str) else dumped


def _part_of(document: Document, location: Location, value: Any) -> Document:
    """Returns the subtree of a document at `location` as a separate document."""
    depth = len(location)
    lines = {path[depth:]: line for path, line in document.lines.items() if path[:depth] == location}
    return Document(document.file, value, lines)
