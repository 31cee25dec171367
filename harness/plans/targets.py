"""Resolves targets that are not installed plugins: a target file, an executable, a Python object or a test.

    splitbrain run kv.yaml
    splitbrain run kv.yaml:count=3
    splitbrain run ./server
    splitbrain run mypackage.target:make
    splitbrain run tests/test_kv.py::test_a_restart

The plan embeds the contents of a target file, so that the run can be replayed without the file. Secrets are not
embedded. For example:

    target: {name: kv, program: {command: [/home/me/kv, "--listen", "{address}:{port}"], client: ...}}

A test that is the load of a run is called a *scenario* (docs/scenarios.md).
"""

import json
import os
import re
import shlex
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from importlib.util import find_spec
from pathlib import Path
from typing import Any

from pydantic import BaseModel, ConfigDict, Field, ValidationError

from splitbrain.harness.basics import passwords, plugins, yaml_files
from splitbrain.harness.basics.errors import PlanError, UsageError
from splitbrain.harness.basics.options import Numeral, Record, json_text
from splitbrain.harness.basics.text import name_list, printable
from splitbrain.harness.basics.yaml_files import Document, Duration, Location
from splitbrain.harness.contracts.target import Target
from splitbrain.harness.plans import capacity, inputs, syntax
from splitbrain.harness.secrets import confidential, literals, references
from splitbrain.harness.secrets.literals import replace_secrets, with_references

PROGRAM = "program"
"""The name of the target option that describes a program directly in the plan."""

COMPOSE = "compose"
"""The name of the target option that holds the services read from a compose file."""

SUFFIXES = syntax.FILE_SUFFIXES

_COMPOSED = re.compile(r"""^["']?(services|compose|x-splitbrain)["']?[ \t]*:""", re.MULTILINE)

_VARIANT = "variant"
"""The option with which a campaign selects one of a target file's `variants`."""


def expand_target(target: Any, folder: Path, document: Document | None = None, location: Location = ()) -> Any:
    """Returns a plan's `target`, replacing the name of a target file with the file's contents.

    Relative paths are resolved against `folder`. If the target is described inline, `document` and `location` give the
    position of the description. Raises `PlanError` with the line in the target file.
    """
    if document:
        _refuse_secrets_from_a_pipe(target, document, location)
    with passwords.redacted_errors():
        described = _expanded(target, folder, document, location)
    if document and inputs.recorded_inputs(document):  # the plan of a run already refers to its secrets
        return described
    if isinstance(described, Mapping) and isinstance(fields := described.get(PROGRAM), Mapping):
        described = confidential.with_secrets(described, confidential.named_in(fields))
    if document:
        described = with_references(described, [Path(document.file)])
    if isinstance(described, Mapping):
        return _without_passwords(described, target, folder, document)
    return described


def _without_passwords(described: Mapping[str, Any], target: Any, folder: Path, document: Document | None) -> Any:
    """Withholds the passwords in the description of `target`, unless splitbrain itself has written the plan."""
    try:
        word, options = syntax.name_and_options(target)
    except ValueError:  # reported when the plan is validated
        return described
    files = [Path(document.file)] if document and not yaml_files.is_pipe(Path(document.file)) else []
    is_stored = document is not None and syntax.is_complete_plan(document.value)
    if not defining_option(described):
        return described if is_stored else _plugin_without_passwords(described, [*files, folder])
    if defining_option(options) and not is_target_file(word):
        return described if is_stored else confidential.without_passwords(described, [*files, folder])
    if COMPOSE in described:
        files[:0] = map(Path, described[COMPOSE]["files"])
    elif not is_test(word):
        name, _ = syntax.target_and_options(target)
        if is_target_file(name) and not yaml_files.is_pipe(folder / name):
            files.insert(0, folder / name)
    return confidential.without_passwords(described, [*files, folder], typed=target)


def _plugin_without_passwords(described: Mapping[str, Any], files: Sequence[Path]) -> Any:
    name, options = syntax.name_and_options(described)
    withheld_options = options | confidential.withheld_from_options(system_options(options), files)
    return described if withheld_options == options else syntax.shortest_spelling(name, withheld_options)


def _refuse_secrets_from_a_pipe(settings: Any, document: Document, location: Location = ()) -> None:
    """A stored plan refers to the file that holds a secret. Without such a file, it would have to hold the secret."""
    if yaml_files.is_pipe(Path(document.file)) and replace_secrets(settings, lambda _secret, _location: "") != settings:
        advice = "put it in an environment variable and write ${NAME}, or use a file"
        raise document.error(f"a document from a pipe cannot contain a secret: {advice}", location)


def _expanded(target: Any, folder: Path, document: Document | None, location: Location) -> Any:
    try:
        word, beside = syntax.name_and_options(target)
    except ValueError:  # reported when the plan is validated
        return target
    if is_test(word):
        marked = target_of_test(word, folder)
        return _expanded(syntax.shortest_spelling(marked["name"], marked["options"] | beside), folder, None, ())
    if isinstance(described := beside.get(PROGRAM), Mapping):
        part = _part_of(document, (*location, PROGRAM), described) if document else None
        if part:
            syntax.descriptions_of_targets[word] = part
        return {"name": word, **beside, PROGRAM: _checked(described, folder, part)}
    if COMPOSE in beside and not is_target_file(word):
        return target
    if ":" in word:  # the module may be beside the document, or in the working directory
        sys.path += [place for place in dict.fromkeys(map(str, (folder, Path.cwd()))) if place not in sys.path]
    try:
        name, options = syntax.target_and_options(target)
    except UsageError as problem:
        raise document.error(str(problem), location) if document else problem from None
    if is_target_file(name):
        if document and not os.path.exists(folder / name):  # noqa: PTH110 - no errors
            raise document.error(f"target: there is no file {folder / name}", location)
        return _with_options(_of_file(folder / name, _without_level(options)), options)
    if "/" in name.partition(" ")[0]:
        return _with_options(_of_program(name, _without_level(system_options(options)), folder), options)
    return target if name == word else syntax.shortest_spelling(name, options)


def system_options(options: Mapping[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in options.items() if name != SCENARIO}


def _without_level(options: Mapping[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in options.items() if name != ISOLATION}


def _with_options(described: Mapping[str, Any], options: Mapping[str, Any]) -> dict[str, Any]:
    """Adds the options that were given to a file or a program, of which a run needs the scenario and the level."""
    needed = {name: options[name] for name in (SCENARIO, ISOLATION) if name in options}
    return with_given_options(described, _without_level(system_options(options))) | needed


def defining_option(options: Mapping[str, Any]) -> str | None:
    """Returns the option that defines the target, `program` or `compose`. Returns None if neither is set."""
    return next((name for name in (PROGRAM, COMPOSE) if name in options), None)


def make_described(name: str, options: Mapping[str, Any]) -> Target:
    """Creates a target from the description in the option `program` or `compose`. Raises `UsageError`."""
    kind = defining_option(options) or PROGRAM
    if others := [option for option in options if option not in (kind, _VARIANT, ISOLATION, GIVEN_OPTIONS)]:
        raise UsageError(f"{name} has no option {others[0]!r}: it is configured by its target file")
    chosen = {_VARIANT: options[_VARIANT]} if _VARIANT in options else {}
    described = {**options[kind], **chosen} if chosen else options[kind]
    if ISOLATION in options:
        described = with_protocol_option(described, ISOLATION, options[ISOLATION])
    target: Target = plugins.load("definitions", kind)(name, described)
    return target


def is_target_file(word: str) -> bool:
    """Returns whether `word` has a YAML file suffix, or names an open file such as /dev/stdin."""
    return word.lower().endswith(SUFFIXES) or yaml_files.is_descriptor(word)


def field_types() -> dict[str, Any]:
    fields = plugins.load("definitions", PROGRAM).fields.model_fields
    return {"name": str} | {name: field.rebuild_annotation() for name, field in fields.items()}


def _of_file(file: Path, options: Mapping[str, Any]) -> dict[str, Any]:
    if _COMPOSED.search(yaml_files.read_text(file)):  # compose files are YAML 1.2, which `documents` does not read
        return _of_compose_file(file, options)
    document = yaml_files.read(file, Record(field_types()))
    if not isinstance(document.value, dict):
        raise document.error("a target file is a mapping of fields, such as command: ./server --port {port}")
    if not document.value.keys().isdisjoint(("services", COMPOSE, "x-splitbrain")):
        return _of_compose_file(file, options)
    if "target" in document.value:
        raise document.error("this is a plan, not a target file: try splitbrain run --plan")
    if "claims" in document.value and document.value.keys().isdisjoint(("command", "programs", "roles")):
        raise document.error("this is a claims file, not a target file: try splitbrain gate")
    _refuse_secrets_from_a_pipe(document.value, document)
    given = system_options(options)
    variables = parse_variables(given.pop(VARIABLES_OPTION, {}))
    fields = document.value | given
    name = fields.pop("name", "target" if yaml_files.is_descriptor(file) else file.stem)
    if not isinstance(name, str) or not name or name != Path(name).name:
        raise document.error(f"invalid name {name!r}; expected one like `kv`", ("name",))
    capacity.origins_in_targets[name] = capacity.Origin.within(document)
    syntax.descriptions_of_targets[name] = document
    with variables_in_environment(variables):
        checked = _checked(fields, document.folder, document)
    if variables:
        checked = substitute_variables(checked, variables, repr(fields | {"files": None}))
    return {"name": name, PROGRAM: with_references(checked, [file])}


def _of_compose_file(file: Path, options: Mapping[str, Any]) -> dict[str, Any]:
    if yaml_files.is_descriptor(file):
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
        raise yaml_files.as_plan_error(problem, document, model) from None
    dumped = _with_numerals(checked.model_dump(mode="json", exclude_unset=True), fields)
    kept: dict[str, Any] = with_references(dumped, [folder / name for name in copied_files(fields)])
    return kept


def copied_files(fields: Mapping[str, Any]) -> Iterator[str]:
    """Yields the names of the files that `{from: NAME}` entries refer to. Also searches roles and overrides."""
    yield from (str(file["from"]) for file in fields.get("files", {}).values() if isinstance(file, Mapping))
    yield from _copied_by_client(fields.get("client"))
    for inner in (*fields.get("roles", {}).values(), *fields.get("overrides", {}).values()):
        yield from copied_files(inner)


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


# The option `variables` of a target file, with which each contender of a comparison can have its own settings.
#
#     splitbrain compare db.yaml 'db.yaml:variables={SYNCHRONOUS: true}'
#
# The values take the place of splitbrain's environment variables, and are stored in the plan.

VARIABLES_OPTION = "variables"

_MARK = "valueOfTheVariable"
"""Stands in for a value, and is long enough to be taken for a secret where one is expected."""


def parse_variables(raw: object) -> dict[str, str]:
    """Returns the text of each variable. Raises `UsageError`."""
    expected = f"{VARIABLES_OPTION}: expected names with values, such as {{SYNCHRONOUS: true}}, read {raw!r:.80}"
    if not isinstance(raw, Mapping) or not all(isinstance(value, str | int | float) for value in raw.values()):
        raise UsageError(expected)
    texts = {str(name): value if isinstance(value, str) else json_text(value) for name, value in raw.items()}
    if not all(name.isascii() and name.isidentifier() and "\0" not in text for name, text in texts.items()):
        raise UsageError(expected)
    return texts


@contextmanager
def variables_in_environment(variables: Mapping[str, str]) -> Iterator[None]:
    """Sets the variables while a file is read, so that their references keep no default."""
    earlier = {name: os.environ[name] for name in variables if name in os.environ}
    os.environ.update(variables)
    try:
        yield
    finally:
        for name in variables:
            del os.environ[name]
        os.environ.update(earlier)


def substitute_variables(fields: Mapping[str, Any], variables: Mapping[str, str], written: str) -> dict[str, Any]:
    """Replaces the references to the variables. Raises `UsageError` for one that is unused or secret.

    A reference in a count or a port has already been replaced, and remains only in the `written` fields.
    """
    _refuse_secrets(fields, variables)
    unused = {name for name in variables if f"${{{name}}}" not in written and f"${{{name}:-" not in written}

    def replaced(text: str) -> str:
        for name, value in variables.items():
            if (reference := f"${{{name}}}") in text:
                unused.discard(name)
                text = text.replace(reference, value)
        return text

    filled = dict(references.map_texts(fields, replaced))
    if unused:
        raise UsageError(f"{VARIABLES_OPTION}: the target file does not refer to ${{{min(unused)}}}")
    return filled


def _refuse_secrets(fields: Mapping[str, Any], variables: Mapping[str, str]) -> None:
    """The plan stores the values, and so does every file that names the target. None may therefore be a password."""
    for name in variables:
        marked = references.map_texts(fields, partial(_with_mark, name))
        without_secrets = literals.replace_secrets(marked, lambda _secret, _location: "")
        if literals.is_secret_name(name) or repr(without_secrets).count(_MARK) < repr(marked).count(_MARK):
            raise UsageError(
                f"{VARIABLES_OPTION}: {name} is a secret, which would be stored: set it in the environment instead"
            )


def _with_mark(name: str, text: str) -> str:
    return text.replace(f"${{{name}}}", _MARK)


# The target option `scenario`, which names a pytest function and says how to execute it.

SCENARIO = "scenario"
"""The name of the option, and of the workload."""

SIMULATED_LIMIT_S = 2 * 3600.0
"""The default limit of a test on virtual time. It lets a test wait out a lease or a cache entry of an hour."""

REAL_LIMIT_S = 20 * 60.0
"""The default limit of a test in real time, where a hang must not block a CI job for hours."""


class Scenario(BaseModel):
    """A pytest function, and the settings of the pytest session that executes it.

    - `folder`: pytest's root directory. `config` is its configuration file, if any.
    - `file`, `test`: the two parts of the test's node ID, without the seed.
    - `nodes`: the number of nodes for which the test is written.
    - `limit`: the time that the test may take, not counting the time under the plan's faults.
    - `prepare`: the nemeses, written as in a plan, for which the cluster is prepared before it starts.
    - `env`, `plugins`, `python_path`: the environment variables, pytest plugins and module directories of the session.
    - `env_file`: a JSON file with further variables, for a run that must not store them.
    - `installed`: the entry points of the other plugins of the user's session, in their order.
    - `warnings`: the warning filters of the user's interpreter.
    - `parameters`: a digest of the value that each parameter must have, if a missing variable may change it.
    - `arguments`: further arguments for pytest. `options` are the values of the project's own command-line options.
    - `xfail`: whether each conditional `xfail` marker applied in the user's session.
    """

    model_config = ConfigDict(frozen=True, extra="forbid", defer_build=True)

    folder: str
    file: str
    test: str
    config: str | None = None
    nodes: int | None = Field(None, ge=1)
    limit: Duration | None = None
    prepare: list[Any] = []
    env: dict[str, str] = {}
    env_file: str | None = None
    plugins: list[str] = []
    installed: list[str] = []
    warnings: list[str] = []
    parameters: dict[str, int] = {}
    python_path: list[str] = []
    arguments: list[str] = []
    options: dict[str, Any] = {}
    xfail: list[bool] = []

    @classmethod
    def of(cls, raw: object) -> Scenario:
        """Validates the value of the option. Raises `PlanError`."""
        try:
            return cls.model_validate(raw)
        except ValidationError as problem:
            first = problem.errors()[0]
            where = ": ".join(map(str, (SCENARIO, *first["loc"])))
            raise PlanError(f"{where}: {first['msg']}; read {first['input']!r:.80}") from None

    def limit_s(self, *, is_simulated: bool) -> float:
        return self.limit or (SIMULATED_LIMIT_S if is_simulated else REAL_LIMIT_S)


# Turns the node ID of a test, such as `tests/test_orders.py::test_shipping`, into a target.
#
# Only pytest can evaluate the test's marker. It runs in another process, because it imports the project's modules.

DESCRIBE = "--splitbrain-describe"
"""The option with which pytest appends the target of each scenario to a file, instead of executing the scenario."""

REFUSAL = "refusal"
"""The field beside those of a described target that says why the test must not run, unless it is empty."""

_NODE_ID = re.compile(r"(?P<file>[^:]+\.py)::.+", re.DOTALL)

_COLLECTING_S_MAX = 600.0
_LINES_SHOWN = 20


def is_test(word: str) -> bool:
    return bool(_NODE_ID.fullmatch(word))


def target_of_test(word: str, folder: Path) -> dict[str, Any]:
    """Returns the target of a test, as a plan writes it. `word` is relative to `folder`. Raises `UsageError`."""
    file, _, _ = word.partition("::")
    if not (folder / file).is_file():
        raise UsageError(f"there is no test file {file}")
    if find_spec("pytest") is None:
        raise UsageError(f"{word} needs pytest: install it beside splitbrain, with the libraries that the test imports")
    lines, output = _described(word, folder)
    targets: list[dict[str, Any]] = list(map(json.loads, lines))
    if not targets:
        last = printable("\n".join(output.strip().splitlines()[-_LINES_SHOWN:]), keep="\n")
        raise UsageError(f"{word} selects no test that uses the `system` fixture and is not skipped:\n{last}")
    if len(targets) > 1:
        tests = [target["options"][SCENARIO]["test"] for target in targets]
        raise UsageError(f"{word} selects {len(tests)} tests: name one of {name_list(tests)}")
    if refusal := targets[0].pop(REFUSAL, ""):
        raise UsageError(printable(refusal, keep="\n"))
    return targets[0]


def _described(word: str, folder: Path) -> tuple[list[str], str]:
    """Returns the lines that pytest writes about the selected scenarios, and its output."""
    with tempfile.NamedTemporaryFile("r", encoding="utf-8", prefix="splitbrain-") as file:
        words = [sys.executable, "-m", "pytest", word, f"{DESCRIBE}={file.name}", "-rsE"]
        try:
            done = subprocess.run(
                words,
                cwd=folder,
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
                timeout=_COLLECTING_S_MAX,
                check=False,
            )
        except subprocess.TimeoutExpired:
            raise UsageError(f"pytest did not collect {word} within {_COLLECTING_S_MAX:g} s") from None
        return file.read().splitlines(), done.stdout.decode(errors="replace")


# What the reader of compose files tells `splitbrain new target --from`.


@dataclass(frozen=True, slots=True)
class Front:
    """The node that clients are most likely to use."""

    node: str
    port: int | None
    networks: Sequence[str]


@dataclass(frozen=True, slots=True)
class Database:
    """The roles through which clients reach the servers of a protocol.

    `ports` has the port of each of their nodes, if it is known. `is_whole_system` means that no service is an
    application. `questions` name the choices that the user must check, and `unread` the settings that were not read.
    """

    protocol: str
    clients: Sequence[str]
    ports: Mapping[str, int]
    is_whole_system: bool
    questions: Sequence[str] = ()
    unread: Sequence[str] = ()


@dataclass(frozen=True, slots=True)
class Starter:
    """The starting point for a test of a compose file.

    `settings` are the fields of a separate settings file, and `ports` has the declared ports of each role. The
    roles that clients are most likely to use come last.
    `can_partition` is true if the system has enough nodes for partitions, and `may_partition` if it has unless its
    images show otherwise. `guessed` lists the services that were taken for test services because of their names.
    `files` has the compose file and all of its overrides.
    """

    settings: Mapping[str, Any]
    ports: Mapping[str, Sequence[int]]
    can_partition: bool
    guessed: Sequence[str]
    files: Sequence[str] = ()
    front: Front | None = None
    databases: Sequence[Database] = ()
    may_partition: bool = False


# The options of the protocol that a target file names, as they are set from outside the file.
#
# `db.yaml:isolation=read-committed` is stored beside the file's description, and applied when the target is created.
# The description, with what its servers accept, is therefore the same for all levels.

ISOLATION = "isolation"
"""The target option that selects an isolation level, and the option of the protocol that it sets."""


def with_protocol_option(described: Mapping[str, Any], option: str, value: Any) -> dict[str, Any]:
    """Returns a target's description with an option of its protocol. Raises `UsageError` if it names no protocol."""
    client = described.get("client")
    client = {client: {}} if isinstance(client, str) else dict(client or {})
    protocols = plugins.names("protocols")
    protocol = next((name for name in client if plugins.spelled("protocols", name) in protocols), None)
    if protocol is None:
        raise UsageError(f"the option {option} needs a `client` that names a protocol, such as `client: postgresql`")
    return {**described, "client": client | {protocol: {**(client[protocol] or {}), option: value}}}


# Keeps the options that were given to a target file, as in `{name: compose.yaml, variables: {BUILD: old}}`.
#
# A plan holds the description that results from them. `verify` reads the file again, and needs the options themselves.

GIVEN_OPTIONS = "given"
"""The target option that holds them. A run ignores it."""

_OPENING, _ESCAPED = "${", "$\\{"
"""A variable in an option is stored as plain text, so that a replay does not need its value."""


def with_given_options(target: Mapping[str, Any], options: Mapping[str, Any]) -> dict[str, Any]:
    """Adds the options to the target that a file describes."""
    escaped = references.map_texts(options, lambda text: text.replace(_OPENING, _ESCAPED))
    return {**target, GIVEN_OPTIONS: escaped} if options else dict(target)


def restore_given_options(target_options: Mapping[str, Any]) -> dict[str, Any]:
    """Reverses `with_given_options`. A password that was withheld stays a reference."""
    return dict(
        references.map_texts(target_options.get(GIVEN_OPTIONS, {}), lambda text: text.replace(_ESCAPED, _OPENING))
    )
