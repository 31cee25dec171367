"""The work of `splitbrain new`, which generates a project from the parts in `starter`."""

import os
import re
import shlex
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import click
from click.core import ParameterSource

from splitbrain.harness.basics import files, plugins
from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.plugins import printed_checker_name
from splitbrain.harness.basics.text import no_such
from splitbrain.harness.cli.completion import OWN_CLIENTS, client_kinds
from splitbrain.harness.cli.starter import (
    DATABASE_BUDGET,
    DATABASE_CLAIMS,
    FaultTest,
    as_yaml,
    chosen_database,
    database_hints,
    database_questions,
    database_settings,
    fault_test_for_compose,
    fault_test_for_server,
    is_protocol,
    template,
    write_ci_job,
)
from splitbrain.harness.history.events import EXIT_CODES, HEALTHY, NO_CRASH, WORKS_AGAIN
from splitbrain.harness.plans import targets
from splitbrain.harness.plans.stored import StandIns
from splitbrain.harness.plans.targets import Starter
from splitbrain.harness.terminal.output import say


@dataclass(frozen=True, slots=True)
class Program:
    """A program template: its source file, build command and start command."""

    source: str
    build: str
    start: str


SERVERS: Mapping[str, Program] = {
    "go": Program("server.go", "go build -o server server.go", "./server"),
    "rust": Program("server.rs", "rustc -O -o server server.rs", "./server"),
    "java": Program("Server.java", "javac Server.java", "java -cp {folder} Server"),
    "node": Program("server.js", "", "node server.js"),
    "python": Program("server.py", "", "python3 server.py"),
}

CLIENTS: Mapping[str, Program] = {
    "go": Program("client.go", "go build -o client client.go", "./client"),
    "rust": Program("client.rs", "rustc -O -o client client.rs", "./client"),
    "java": Program("Client.java", "javac Client.java", "java -cp {folder} Client"),
    "node": Program("client.js", "", "node client.js"),
    "python": Program("client.py", "", "python3 client.py"),
}

HTTP = """\
  http:
    read-write:
      read:
        request: GET /kv/{key}
        done: {200: body, 404: null}
      write:
        request: PUT /kv/{key}
        body: "{value}"
        done: 200
"""

CLAIMS = """\
# splitbrain gate claims.yaml
defaults: {{target: {name}.yaml, time: 10s, seeds: 5, nemeses: [[partition], [kill, power]]}}
claims:
  - linearizable
  - no-crash
  - works-again
"""

_SINGLE_CLAIMS = CLAIMS.replace("[partition], ", "")
"""The claims of a single node, which no partition can separate from another."""

_OWN_CLAIMS = """\
# splitbrain gate claims.yaml
defaults: {{target: {name}.yaml, time: 10s, seeds: 5}}
claims:
  # The claims of the target file, `no-crash` and `works-again`, under every fault that applies.
  - default-claims
"""
"""The claims file of a project whose user will choose the workload and the nodes. It fits any choice."""

_PEER = re.compile(r"\{(?:peers|nodes|first|lists\.[^}]+)\}|\$\{?(?:PEERS|NODES)\b|(?<![^\s=,@/'\"])n[1-9](?![\w.-])")
"""Matches what refers to another node in a command: a placeholder, a variable, or a host name such as `n1`."""

_ONE_NODE = """\
# The command names no peers. For a cluster, remove `count`, and pass {peers} or read the variable PEERS.
count: 1
"""

COMPOSE = """
# Every run reports crashes, violated assertions, and services that do not become healthy again after the faults.
# Antithesis test templates run by themselves. A run can pass only if it has a load: an API, a test command or a
# client.
"""

_API = """
# If the service has an OpenAPI description, splitbrain learns its resources and tests them (docs/openapi.md).
# Uncomment these lines, and the claims that expect `api` in claims.yaml. Then uncomment `clients` and `port` at the end
# of this file, and check that they name the service with the API.
# api:
#   openapi: /openapi.json  # a path on the service, or a file
#   headers: {Authorization: Bearer TOKEN}
"""

_TESTS = """
# Each of these commands runs in a service while faults are injected, and must exit with 0.
test:
  # - {{{node}, command: /path/to/load-test}}
  # - {{{node}, command: /path/to/check-results, when: final}}
  # - {{service: NAME}}  # a service whose own command runs the tests
"""

_CLIENT = """
# A client sends generated operations to these services, and the results must be linearizable.
"""

COMPOSE_CLAIMS = """\
# splitbrain gate claims.yaml
defaults: {{target: {name}.yaml, time: 10s, seeds: 5}}
claims:
"""

_PARTITIONS_IF_POSSIBLE = (
    "# Only the images show whether two services can be partitioned. If they cannot, the gate says so.",
    "- {id: after-partition, nemeses: [partition], expect: default-claims}",
)

_GATE = "splitbrain gate claims.yaml"


def write_project(
    folder: Path, language: str, client: str, own: str | None, *, with_test: bool = False, kind: str = "http"
) -> str:
    """Creates the project directory and returns instructions for the next steps.

    `own` is the command of an existing server, if any. `with_test` adds a fault test in `language`.
    Only the `kind` of system `http` has a choice of language, client and test.
    Raises `UsageError` if the directory already exists.
    """
    if kind == "tcp":
        return _write_tcp(folder, own)
    if kind == "job-queue":
        return _write_job_queue(folder)
    server = SERVERS[language]
    described, sources, builds = _client(language, client)
    if not own:
        sources = {server.source: f"{language}/{server.source}", **sources}
        builds = [*filter(None, [server.build]), *builds]
    nodes = _nodes(_from(folder, own) if own else f"{server.start} {{address}} {{port}} {{first}} {{data}}/log")
    test = fault_test_for_server(folder, language, nodes.command) if with_test else None
    claims = (CLAIMS if nodes.is_cluster else _SINGLE_CLAIMS).format(name=folder.name)
    if is_protocol(client):
        claims = DATABASE_CLAIMS.format(name=folder.name)
    elif test and test.target:
        claims += "".join(f"  {line}\n" for line in _fault_test_claims(f"target: {test.target}, "))
    return nodes.advice + _write(
        folder, nodes.settings + described, claims, sources, builds, test=test, is_own=bool(own)
    )


def _write_tcp(folder: Path, own: str | None) -> str:
    """Creates a project for a server with its own protocol or client library, and returns the instructions."""
    nodes = _nodes(_from(folder, own) if own else "python3 server.py {address} {port} {data}/log")
    sources = {"client.py": "tcp/client.py"} | ({} if own else {"server.py": "tcp/server.py"})
    settings = f"{nodes.settings}\n{template('tcp/settings.yaml')}"
    claims = _OWN_CLAIMS.format(name=folder.name)
    return nodes.advice + _write(folder, settings, claims, sources, [], is_own=bool(own))


def _write_job_queue(folder: Path) -> str:
    """Creates a project with a broker, two workers and a client that submits jobs, and returns the instructions."""
    sources = {name.removesuffix(".in"): f"job_queue/{name}" for name in ("tasks.py.in", "jobqueue.py", "broker.py")}
    return _write(folder, template("job_queue/settings.yaml"), _OWN_CLAIMS.format(name=folder.name), sources, [])


@dataclass(frozen=True, slots=True)
class _Nodes:
    """The nodes that one command starts: the command without its passwords, their settings, and the lines to print."""

    command: str
    is_cluster: bool
    settings: str
    advice: str


def _nodes(command: str) -> _Nodes:
    stand_ins = StandIns([{"command": command}])
    command = stand_ins.in_settings({"command": command})["command"]
    settings, advice = as_yaml(command=command), _advice(stand_ins)
    is_cluster = bool(_PEER.search(command))
    if not is_cluster:
        settings += _ONE_NODE
        advice += "the command names no peers, so the target has one node: see `count`\n"
    return _Nodes(command, is_cluster, settings, advice)


def write_for_compose(
    folder: Path, compose: Path, language: str, client: str | None, *, with_test: bool = False
) -> str:
    """Creates a test project for the system in a compose file, and returns instructions for the next steps.

    The compose file is not changed, and the settings that it has are copied. If `client` is None, the client settings
    are commented out, unless the system is a database. `client` may also be the name of a protocol.
    `with_test` adds a fault test in `language`, which is the whole project unless there is another load.
    Raises `PlanError` if the compose file is invalid.
    """
    starter: Starter = plugins.load("definitions", targets.COMPOSE).starter(compose, folder, finds_tests=not client)
    stand_ins = StandIns([starter.settings])
    kept = stand_ins.in_settings(_plain(starter.settings), is_interpolated=bool(starter.settings.get("interpolate")))
    instructions = _write_for_starter(folder, compose, replace(starter, settings=kept), language, client, with_test)
    return _advice(stand_ins) + instructions


def _advice(stand_ins: StandIns) -> str:
    return f"the new files hold no password: {stand_ins.advice}, also in the CI job\n" if stand_ins.variables else ""


def _write_for_starter(
    folder: Path, compose: Path, starter: Starter, language: str, client: str | None, with_test: bool
) -> str:
    kept, ports = dict(starter.settings), starter.ports
    if client and "client" in kept:
        raise UsageError(f"{compose} already has a client: leave out --client")
    test = fault_test_for_compose(folder, language, starter, kept) if with_test else None
    if tested := chosen_database(starter, client, compose, with_test=with_test):
        settings = as_yaml(**kept) + database_settings(tested, kept)
        claims = DATABASE_CLAIMS.format(name=folder.name)
        told = f"the system is taken to be a database, which clients reach with the protocol {tested.protocol}\n"
        told += database_questions(tested, kept)
        return told + _write(folder, settings, claims, {}, [], compose, test=test)
    has_other_load = client or any(kept.get(name) for name in ("test", "client", "api"))
    if test and test.target and not has_other_load:
        return database_hints(starter) + _write_fault_test(folder, test, test.target, compose)
    role = next((role for role in reversed(list(ports)) if ports[role]), list(ports)[-1])
    described, sources, builds = _client(language, client or "http")
    usual = {"clients": role, "port": next(iter(ports[role]), 8080)}
    described = "".join(as_yaml(**{name: one}) for name, one in usual.items() if name not in kept) + described
    settings = as_yaml(**{name: one for name, one in kept.items() if one or name != "test"}) + COMPOSE
    if "api" not in kept and "client" not in kept and not client:
        settings += _API
    if not kept.get("test"):
        settings += _TESTS.format(node=as_yaml(node=list(ports)[-1]).strip())
    if "client" not in kept:
        settings += _CLIENT + (described if client else "".join(f"# {line}\n" for line in described.splitlines()))
    if is_protocol(kept.get("client")):
        claims = DATABASE_CLAIMS.format(name=folder.name)
    else:
        expectations = _expectations(kept | ({"client": {}} if client else {}))
        claims = _compose_claims(folder.name, starter, expectations, test.target if test else None)
    guessed = "".join(f"the service {name} is taken to be the test: see `test`\n" for name in starter.guessed)
    hints = "" if client or "client" in kept else database_hints(starter)
    if test and not has_other_load:  # a scenario, which needs the settings but not a run of them
        contents = {f"{folder.name}.yaml": settings, "claims.yaml": claims, **test.files}
        written = _create(folder, contents, _job_steps(test, claims), compose)
        return hints + _instructions(folder, written, [test.run])
    return guessed + hints + _write(folder, settings, claims, sources, builds, compose, test=test)


def _write_fault_test(folder: Path, test: FaultTest, target: str, compose: Path) -> str:
    claims = COMPOSE_CLAIMS.format(name=target.removesuffix(".yaml"))
    claims += "".join(f"  {line}\n" for line in _fault_test_claims(""))
    written = _create(folder, {**test.files, "claims.yaml": claims}, test.builds, compose, test.outputs)
    return _instructions(folder, written, [*test.builds, test.run, _GATE])


def _fault_test_claims(fields: str) -> list[str]:
    return [
        f"- {{id: {expect}-in-fault-tests, {fields}nemeses: [], expect: {expect}}}"
        for expect in (EXIT_CODES, NO_CRASH, HEALTHY)
    ]


def _compose_claims(name: str, starter: Starter, expectations: Sequence[str], tests: str | None) -> str:
    """Returns the claims file. If there is no load yet, the claims about each kind of load are comments.

    `tests` is the file with the settings of a fault test, which injects its own faults.
    """
    faults = ["partition", "kill"] if starter.can_partition else ["kill"]

    def entries(checkers: Sequence[str]) -> list[str]:
        return [
            f"- {{id: {expect}-after-{fault}, nemeses: [{fault}], expect: {expect}}}"
            for fault in faults
            for expect in checkers
        ]

    lines = entries(expectations)
    if starter.may_partition and not starter.can_partition:
        lines += _PARTITIONS_IF_POSSIBLE
    if set(expectations) <= {NO_CRASH, HEALTHY}:
        advice = "# A gate checks only the claims in this file. Uncomment those of the load that you add."
        lines = [advice, *(f"# {line}" for line in lines)] if tests else [*lines, advice]
        lines += [f"# {entry}" for checker in ("api", EXIT_CODES, "linearizable") for entry in entries([checker])]
    if tests:
        lines = [*_fault_test_claims(f"target: {tests}, "), *lines]
    return COMPOSE_CLAIMS.format(name=name) + "".join(f"  {line}\n" for line in lines)


def _expectations(settings: Mapping[str, Any]) -> list[str]:
    """Returns the checkers that a gate can apply to the default workload of a compose file with these settings."""
    found, tests = [NO_CRASH, HEALTHY], settings.get("test") or []
    client = settings.get("client")
    if isinstance(client, Mapping):
        workload = next(iter(client.get("http") or client.get("workloads") or ["read-write"]))
        own = [one for one in settings.get("claims") or () if isinstance(one, str)]
        usual = plugins.load("workloads", workload).expectations[: 0 if settings.get("claims") else 1]
        found += own or map(printed_checker_name, usual)
        found.append(WORKS_AGAIN)
        tests = [one for one in tests if isinstance(one, Mapping) and one.get("when") == "final"]
    elif settings.get("api"):
        found += ["api", WORKS_AGAIN]
        tests = [one for one in tests if isinstance(one, Mapping) and one.get("when") == "final"]
    found += [EXIT_CODES] if tests else []
    return [name for name in dict.fromkeys(found) if name not in (settings.get("drop_claims") or ())]


def _plain(value: Any) -> Any:
    """Returns a value that was read from YAML with only the built-in types, which can be written again."""
    if isinstance(value, Mapping):
        return {_plain(name): _plain(inner) for name, inner in value.items()}
    if isinstance(value, list | tuple):
        return list(map(_plain, value))
    return next((kind(value) for kind in (bool, int, float, str) if isinstance(value, kind)), value)


def _client(language: str, kind: str) -> tuple[str, dict[str, str], list[str]]:
    """Returns the target file's `client` field as YAML, the client's source templates, and its build commands."""
    if kind == "python":
        return "client:\n  python: client.py:Client\n", {"client.py": "python/class_client.py"}, []
    if kind == "json-lines":
        program = CLIENTS[language]
        described = f"client:\n  command: {program.start} {{address}} {{port}}\n"
        return described, {program.source: f"{language}/{program.source}"}, [*filter(None, [program.build])]
    return f"client:\n{HTTP}" if kind == "http" else as_yaml(client=kind), {}, []


def _write(
    folder: Path,
    target: str,
    claims: str,
    sources: Mapping[str, str],
    builds: list[str],
    compose: Path | None = None,
    *,
    test: FaultTest | None = None,
    is_own: bool = False,
) -> str:
    search = f"splitbrain test {shlex.quote(f'{folder.name}.yaml')}"
    contents = {
        f"{folder.name}.yaml": "".join(f"# {line}\n" for line in (*builds, search)) + target,
        "claims.yaml": claims,
    }
    contents |= {name: template(source) for name, source in sources.items()}
    contents |= test.files if test else {}
    test_steps = _job_steps(test, claims) if test else []
    outputs = [*filter(None, map(_built_from, sources)), *(test.outputs if test else ())]
    written = _create(folder, contents, [*builds, *test_steps], compose, outputs, is_own=is_own)
    if test:
        written.append("`tests` has a first fault test; after the next steps, run it with:")
        written += [f"    {step}" for step in [*test.builds, test.run]]
    return _instructions(folder, written, [*builds, search])


def _job_steps(test: FaultTest, claims: str) -> list[str]:
    """Returns the CI job's commands for a fault test. The gate runs the test only if a claim names it."""
    if not test.target:
        return ["python -m pip install pytest", test.run]
    if f"target: {test.target}," in claims:
        return list(test.builds)
    return [*test.builds, test.run]


def _create(
    folder: Path,
    contents: Mapping[str, str],
    builds: Sequence[str],
    compose: Path | None,
    outputs: Sequence[str] = (),
    *,
    is_own: bool = False,
) -> list[str]:
    """Writes the files and the CI job, and returns the lines to print. Git ignores the runs and the `outputs`.

    `is_own` says that the server is the user's, as the system of a `compose` file always is.
    """
    if folder.exists():
        raise UsageError(f"{folder} already exists: choose another name")
    contents = {**contents, ".gitignore": "".join(f"/{path}\n" for path in dict.fromkeys(["runs", *outputs]))}
    for file, text in contents.items():
        (folder / file).parent.mkdir(parents=True, exist_ok=True)
        files.write(folder / file, text)
    is_of_database = contents["claims.yaml"] == DATABASE_CLAIMS.format(name=folder.name)
    budget = DATABASE_BUDGET if is_of_database else None
    job = write_ci_job(folder, builds, compose, budget=budget, is_own_system=is_own or compose is not None)
    return [f"wrote {folder}/ with {', '.join(contents)}", *job]


def _built_from(source: str) -> str | None:
    """Returns the pattern of the files that the build makes of a program's source."""
    name, _, suffix = source.partition(".")
    return {"go": name, "rs": name, "java": "*.class"}.get(suffix)


def _from(folder: Path, command: str) -> str:
    """Rewrites the file paths in a command so that they are relative to `folder`."""
    return " ".join(os.path.relpath(word, folder) if os.path.isfile(word) else word for word in command.split(" "))  # noqa: PTH113


def _instructions(folder: Path, written: Sequence[str], steps: Sequence[str]) -> str:
    steps = [f"cd {shlex.quote(str(folder))}", *steps]
    return "\n".join([*written, "next steps:", "", *(f"  {step}" for step in steps)])


def write_target(name: str | None, language: str, client: str, own: str | None, compose: Path | None, kind: str) -> int:
    """Checks that the options fit together, and writes the project."""
    if client not in client_kinds():
        raise click.BadParameter(no_such("client", client, client_kinds()), param_hint="'--client'")
    if kind != "http":
        _check_options_of(kind, language, client, own, compose)
    if client not in OWN_CLIENTS and compose is None and own is None:
        raise click.UsageError(f"--client {client} needs your own server: add --from or --command")
    with_test = _is_given("language") or (compose is None and own is None)
    if compose is not None:
        if own is not None:
            raise click.UsageError("--from and --command cannot be combined: each specifies how to start the system")
        chosen = client if _is_given("client") else None
        say(write_for_compose(Path(name or "fault-test"), compose, language, chosen, with_test=with_test))
    elif name is None:
        raise click.MissingParameter(param_hint="'NAME'", param_type="argument")
    else:
        say(write_project(Path(name), language, client, own, with_test=with_test, kind=kind))
    return 0


def _check_options_of(kind: str, language: str, client: str, own: str | None, compose: Path | None) -> None:
    """Raises `click.UsageError` for an option that a kind of system with a client class cannot follow."""
    if compose is not None:
        raise click.UsageError(f"--kind {kind} cannot start a compose file: for a client class, use --client python")
    if language != "python":
        raise click.UsageError(
            f"--kind {kind} writes Python, although it tests programs in any language: leave out --language. "
            f"For a client in {language}, use --client json-lines instead of --kind"
        )
    if _is_given("client") and client != "python":
        raise click.UsageError(f"--kind {kind} writes its own client: leave out --client")
    if kind == "job-queue" and own is not None:
        raise click.UsageError(
            "a job queue has a command for its broker and one for its workers: leave out --command, "
            "and enter both in the new target file"
        )


def _is_given(option: str) -> bool:
    return click.get_current_context().get_parameter_source(option) is not ParameterSource.DEFAULT
